//! The primary's side of replication.
//!
//! Sources: `syncCommand`, `replicationCron`, `refreshGoodSlavesCount`, `replicaPutOnline` in `replication.c`
//! of redis/redis 7. The primary acknowledges a write without waiting for replicas, possibly before sending
//! it to them.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Inbox, Incoming, Peer};

use super::Member;
use super::following::TIMEOUT;
use super::messages::{ToPrimary, ToReplica};
use crate::systems::redis::keyspace::Change;
use crate::systems::redis::server::Replication;

/// `repl-diskless-sync-delay`, which lets more replicas join a full resynchronization.
const COPY_DELAY: Duration = Duration::from_secs(5);
/// The time that a primary takes to notice a disconnected replica, as measured after a pause.
const NOTICE: Duration = Duration::from_millis(8);
/// `replicationCron`.
const CRON: Duration = Duration::from_secs(1);
/// A primary's replicas.
#[derive(Debug)]
pub(super) struct Followers {
    inbox: Inbox<ToPrimary, ToReplica>,
    all: RefCell<Vec<Follower>>,
}

#[derive(Debug)]
struct Follower {
    peer: Peer<ToReplica>,
    stage: Stage,
    /// The offset that the replica has acknowledged. `synced` is the offset that it has fsynced.
    acknowledged: u64,
    synced: u64,
    /// The wall-clock time of the last acknowledgement, in whole seconds.
    last_ack_s: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Waiting for a full resynchronization.
    Waits,
    /// Has a snapshot up to this offset. Streaming resumes on the replica's first acknowledgement, up to a
    /// second later. Until then it wrongly considers itself up to date.
    Copied(u64),
    /// Receiving the replication stream.
    Online,
}

impl Member {
    /// Handles messages from replicas.
    pub(super) async fn serve_followers(self: Rc<Self>) {
        loop {
            let (peer, incoming) = self.followers.inbox.recv().await;
            match incoming {
                Incoming::Message(ToPrimary::Psync { id, offset }) => self.on_psync(peer, id, offset),
                Incoming::Message(ToPrimary::Ack { offset, synced }) => {
                    self.on_ack(&peer, offset, synced);
                }
                Incoming::Ended(_) => drop(self.node.spawn(self.clone().on_disconnect(peer.connection()))),
            }
        }
    }

    /// Removes a disconnected replica. Commands that have already arrived run first, even if too few replicas
    /// remain.
    async fn on_disconnect(self: Rc<Self>, connection: u32) {
        self.node.idle(NOTICE).await;
        self.followers.all.borrow_mut().retain(|follower| follower.peer.connection() != connection);
        self.count_good_replicas();
    }

    /// `disconnectSlaves`: makes the replicas synchronize again, because this server's replication ID has changed. A
    /// demotion alone keeps them.
    pub(super) fn disconnect_followers(&self) {
        self.followers.inbox.disconnect_all();
        if !self.followers.all.take().is_empty() {
            self.count_good_replicas();
        }
    }

    /// Waits for the next `replicationCron`, letting commands that have already arrived run first.
    async fn next_cron(&self) {
        let into_period = self.node.monotonic_ns() % CRON.as_nanos() as u64;
        self.node.idle(CRON - Duration::from_nanos(into_period)).await;
        self.node.idle(Duration::ZERO).await;
    }

    fn on_psync(self: &Rc<Self>, peer: Peer<ToReplica>, id: u64, offset: u64) {
        let lineage = self.lineage.borrow();
        let rest = lineage.continued(id, offset);
        let stage = if rest.is_some() { Stage::Online } else { Stage::Waits };
        let (acknowledged, synced, last_ack_s) = (offset, 0, self.wall_s());
        let follower = Follower { peer: peer.clone(), stage, acknowledged, synced, last_ack_s };
        self.followers.all.borrow_mut().push(follower);
        match rest {
            Some(rest) => {
                peer.send(ToReplica::Continue { id: lineage.id });
                peer.send(ToReplica::Changes(rest));
            }
            None => drop(self.node.spawn(self.clone().full_resync(peer))),
        }
    }

    async fn full_resync(self: Rc<Self>, peer: Peer<ToReplica>) {
        self.node.idle(COPY_DELAY).await;
        self.next_cron().await;
        while self.server.is_loading() {
            self.next_cron().await;
        }
        let (id, offset) = self.position();
        let is_there =
            self.followers.change(&peer, |follower| follower.stage = Stage::Copied(offset)).is_some();
        if is_there {
            peer.send(ToReplica::Copy { id, offset, keys: self.server.keys.borrow().clone() });
        }
    }

    fn on_ack(self: &Rc<Self>, peer: &Peer<ToReplica>, offset: u64, synced: u64) {
        let last_ack_s = self.wall_s();
        let stage = self.followers.change(peer, |follower| {
            (follower.acknowledged, follower.synced, follower.last_ack_s) = (offset, synced, last_ack_s);
            follower.stage
        });
        if let Some(Stage::Copied(copied)) = stage {
            let rest = self.lineage.borrow().after(copied);
            let next = if rest.is_some() { Stage::Online } else { Stage::Waits };
            self.followers.change(peer, |follower| follower.stage = next);
            match rest {
                Some(rest) => peer.send(ToReplica::Changes(rest)),
                None => drop(self.node.spawn(self.clone().full_resync(peer.clone()))),
            }
        }
        self.server.unblock_satisfied_waiters();
    }

    /// Runs the part of `replicationCron` that enforces `min-replicas-to-write`, if it is set.
    pub(super) async fn count_replicas(self: Rc<Self>) {
        if self.config.min_replicas == 0 {
            return;
        }
        loop {
            if self.server.records.lull().is_still() {
                self.server.records.lull().next_event().await;
            }
            self.next_cron().await;
            self.count_good_replicas();
        }
    }

    /// Rejects writes unless `min-replicas-to-write` replicas have acknowledged within
    /// `min-replicas-max-lag`. Lag is measured in whole seconds on the wall clock, which can step. Runs once
    /// a second and when a replica disconnects.
    fn count_good_replicas(&self) {
        let now_s = self.wall_s();
        let is_good = |follower: &&Follower| {
            follower.stage == Stage::Online && now_s - follower.last_ack_s <= self.config.replica_lag_max_s
        };
        let good = self.followers.all.borrow().iter().filter(is_good).count() as u64;
        self.refuse_writes(good < self.config.min_replicas);
    }
}

impl Replication for Member {
    fn feed(&self, changes: &[Change]) {
        self.lineage.borrow_mut().append(changes);
        for follower in self.followers.all.borrow().iter().filter(|follower| follower.stage == Stage::Online)
        {
            follower.peer.send(ToReplica::Changes(changes.to_vec()));
        }
    }

    fn offset(&self) -> u64 {
        self.position().1
    }

    /// Redis disconnects a replica that is silent for `repl-timeout`. The model only stops counting it.
    fn connected(&self) -> u32 {
        let oldest_s = self.wall_s() - TIMEOUT.as_secs() as i64;
        self.followers.all.borrow().iter().filter(|follower| follower.last_ack_s >= oldest_s).count() as u32
    }

    fn request_acks(&self) {
        self.followers.all.borrow().iter().for_each(|follower| follower.peer.send(ToReplica::GetAck));
    }

    fn copies(&self, offset: u64, on_disk: bool) -> u32 {
        let has_offset = |follower: &&Follower| {
            let has = if on_disk { follower.synced } else { follower.acknowledged };
            follower.stage == Stage::Online && has >= offset
        };
        self.followers.all.borrow().iter().filter(has_offset).count() as u32
    }
}

impl Followers {
    pub(super) fn new(inbox: Inbox<ToPrimary, ToReplica>) -> Self {
        Followers { inbox, all: RefCell::default() }
    }

    fn change<R>(&self, peer: &Peer<ToReplica>, change: impl FnOnce(&mut Follower) -> R) -> Option<R> {
        let mut all = self.all.borrow_mut();
        all.iter_mut().find(|follower| follower.peer.connection() == peer.connection()).map(change)
    }
}
