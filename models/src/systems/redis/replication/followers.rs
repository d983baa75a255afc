//! What a primary knows of its replicas, and what it sends them.
//!
//! Sources: `syncCommand`, `replicationCron`, `refreshGoodSlavesCount`, `replicaPutOnline` in `replication.c` of
//! redis/redis 7. Nobody waits for a replica: a client has its answer when the stream has left, or before.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Inbox, Incoming, Peer};

use super::Member;
use super::messages::{ToPrimary, ToReplica};
use crate::systems::redis::keyspace::Change;
use crate::systems::redis::server::Replication;

/// `repl-diskless-sync-delay`: others may come who want a copy, too.
const COPY_DELAY: Duration = Duration::from_secs(5);
/// How long a primary takes to notice that a replica has left: measured after it had been stopped.
const NOTICE: Duration = Duration::from_millis(8);
/// `replicationCron`.
const CRON: Duration = Duration::from_secs(1);
/// A primary's replicas.
#[derive(Debug, Default)]
pub(super) struct Followers {
    all: RefCell<Vec<Follower>>,
}

#[derive(Debug)]
struct Follower {
    peer: Peer<ToReplica>,
    stage: Stage,
    /// How much it has said to have, and how much of that on its disk.
    acknowledged: u64,
    synced: u64,
    /// When it said so, in whole seconds of the wall clock.
    heard_s: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// It needs a copy, and will get one.
    Waits,
    /// It has a copy up to this offset. The stream goes on with its first acknowledgement, up to a second later; until
    /// then it believes itself up to date, and is not.
    Copied(u64),
    /// It gets the stream.
    Online,
}

impl Member {
    /// Listens to replicas.
    pub(super) async fn serve_followers(self: Rc<Self>, inbox: Inbox<ToPrimary, ToReplica>) {
        loop {
            let (peer, incoming) = inbox.recv().await;
            match incoming {
                Incoming::Message(ToPrimary::Psync { id, offset }) => self.is_followed(peer, id, offset),
                Incoming::Message(ToPrimary::Ack { offset, synced }) => {
                    self.is_acknowledged(&peer, offset, synced);
                }
                Incoming::Ended(_) => drop(self.node.spawn(self.clone().is_left(peer.connection()))),
            }
        }
    }

    /// A replica has closed its connection, or is dead. What has arrived before is executed first, though there are too
    /// few replicas already.
    async fn is_left(self: Rc<Self>, connection: u32) {
        self.node.idle(NOTICE).await;
        self.followers.all.borrow_mut().retain(|it| it.peer.connection() != connection);
        self.count_good_replicas();
    }

    /// Waits for the next run of `replicationCron`. What has arrived meanwhile is executed first.
    async fn next_cron(&self) {
        let into_period = self.node.monotonic_ns() % CRON.as_nanos() as u64;
        self.node.idle(CRON - Duration::from_nanos(into_period)).await;
        self.node.idle(Duration::ZERO).await;
    }

    fn is_followed(self: &Rc<Self>, peer: Peer<ToReplica>, id: u64, offset: u64) {
        let lineage = self.lineage.borrow();
        let rest = lineage.continued(id, offset);
        let stage = if rest.is_some() { Stage::Online } else { Stage::Waits };
        let (acknowledged, synced, heard_s) = (offset, 0, self.wall_s());
        let follower = Follower { peer: peer.clone(), stage, acknowledged, synced, heard_s };
        self.followers.all.borrow_mut().push(follower);
        match rest {
            Some(rest) => {
                peer.send(ToReplica::Continue { id: lineage.id });
                peer.send(ToReplica::Changes(rest));
            }
            None => drop(self.node.spawn(self.clone().copy_to(peer))),
        }
    }

    /// A full synchronisation.
    async fn copy_to(self: Rc<Self>, peer: Peer<ToReplica>) {
        self.node.idle(COPY_DELAY).await;
        self.next_cron().await;
        while self.server.is_loading() {
            self.next_cron().await;
        }
        let (id, offset) = self.place();
        let is_there = self.followers.change(&peer, |it| it.stage = Stage::Copied(offset)).is_some();
        if is_there {
            peer.send(ToReplica::Copy { id, offset, keys: self.server.keys.borrow().clone() });
        }
    }

    fn is_acknowledged(self: &Rc<Self>, peer: &Peer<ToReplica>, offset: u64, synced: u64) {
        let heard_s = self.wall_s();
        let stage = self.followers.change(peer, |it| {
            (it.acknowledged, it.synced, it.heard_s) = (offset, synced, heard_s);
            it.stage
        });
        if let Some(Stage::Copied(copied)) = stage {
            let rest = self.lineage.borrow().after(copied);
            let next = if rest.is_some() { Stage::Online } else { Stage::Waits };
            self.followers.change(peer, |it| it.stage = next);
            match rest {
                Some(rest) => peer.send(ToReplica::Changes(rest)),
                None => drop(self.node.spawn(self.clone().copy_to(peer.clone()))),
            }
        }
        self.server.answer_who_waits();
    }

    /// `replicationCron`, as far as a primary needs it: only if it must refuse writes without replicas.
    pub(super) async fn count_replicas(self: Rc<Self>) {
        if self.terms.min_replicas == 0 {
            return;
        }
        loop {
            self.next_cron().await;
            self.count_good_replicas();
        }
    }

    /// `min-replicas-to-write`: enough replicas must have been heard of within `min-replicas-max-lag`, in whole seconds
    /// of a wall clock that may have been stepped. It is counted once a second, and when a replica leaves.
    fn count_good_replicas(&self) {
        let now_s = self.wall_s();
        let is_good =
            |it: &&Follower| it.stage == Stage::Online && now_s - it.heard_s <= self.terms.replica_lag_max_s;
        let good = self.followers.all.borrow().iter().filter(is_good).count() as u64;
        self.refuse_writes(good < self.terms.min_replicas);
    }
}

impl Replication for Member {
    fn feed(&self, changes: &[Change]) {
        self.lineage.borrow_mut().append(changes);
        for follower in self.followers.all.borrow().iter().filter(|it| it.stage == Stage::Online) {
            follower.peer.send(ToReplica::Changes(changes.to_vec()));
        }
    }

    fn offset(&self) -> u64 {
        self.place().1
    }

    fn ask_for_acks(&self) {
        self.followers.all.borrow().iter().for_each(|it| it.peer.send(ToReplica::GetAck));
    }

    fn copies(&self, offset: u64, on_disk: bool) -> u32 {
        let has_it = |it: &&Follower| {
            let has = if on_disk { it.synced } else { it.acknowledged };
            it.stage == Stage::Online && has >= offset
        };
        self.followers.all.borrow().iter().filter(has_it).count() as u32
    }
}

impl Followers {
    fn change<R>(&self, peer: &Peer<ToReplica>, change: impl FnOnce(&mut Follower) -> R) -> Option<R> {
        let mut all = self.all.borrow_mut();
        all.iter_mut().find(|it| it.peer.connection() == peer.connection()).map(change)
    }

    /// The server is a primary no longer.
    pub(super) fn are_dismissed(&self) {
        self.all.borrow_mut().clear();
    }
}
