//! How a replica follows its primary.
//!
//! Sources: `replicationCron`, `connectWithMaster`, `slaveTryPartialResynchronization` in `replication.c` of redis/redis.
//! It connects, says how far it is, and gets the rest of the stream, or else a copy that takes the place of all it has.
//! Once a second it says how much it has done.
//!
//! Departure: that a primary is silent for a minute (`repl-timeout`) is left to the kernel to find out, which does not
//! miss a process that is merely stopped.

use std::rc::{Rc, Weak};
use std::time::Duration;

use fencepost_sim::{Connection, NodeId, Task};

use super::lineage::Lineage;
use super::messages::{ToPrimary, ToReplica};
use super::{Member, REPLICATION};
use crate::systems::redis::sentinel::Link;
use crate::systems::redis::server::Replication;

type ToItsPrimary = Connection<ToPrimary, ToReplica>;

/// `replicationCron`.
const CRON: Duration = Duration::from_secs(1);
/// `repl-timeout`.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A replica's link.
#[derive(Debug)]
pub(super) struct Following {
    primary: NodeId,
    task: Task,
    is_up: bool,
    /// When it was lost; a replica that was never connected does not know.
    lost_ms: Option<i64>,
}

impl Following {
    pub(super) fn stop(self) {
        self.task.abort();
    }

    pub(super) fn is_of(&self, primary: NodeId) -> bool {
        self.primary == primary
    }

    /// What it says of itself.
    pub(super) fn link(&self, now_ms: i64) -> Link {
        // In whole seconds, as `INFO` gives it.
        let lost_ms = self.lost_ms.map_or(-1_000, |lost_ms| (now_ms - lost_ms) / 1_000 * 1_000);
        Link { primary: self.primary, down_ms: (!self.is_up).then_some(lost_ms) }
    }
}

impl Member {
    pub(super) fn follow(self: &Rc<Self>, primary: NodeId) {
        let task = self.node.spawn(self.clone().keep_following(primary));
        let following = Following { primary, task, is_up: false, lost_ms: None };
        self.following.replace(Some(following));
    }

    async fn keep_following(self: Rc<Self>, primary: NodeId) {
        loop {
            if !self.server.is_loading()
                && let Ok(connection) = self.node.connect_idly(primary, REPLICATION).await
            {
                self.synchronise(Rc::new(connection)).await;
                self.link_is(false);
            }
            self.node.idle(CRON).await;
        }
    }

    fn link_is(&self, is_up: bool) {
        if let Some(following) = self.following.borrow_mut().as_mut() {
            following.is_up = is_up;
            following.lost_ms = (!is_up).then(|| self.node.wall_ms()).or(following.lost_ms);
        }
    }

    /// Does what the primary does, until the connection is over.
    async fn synchronise(self: &Rc<Self>, connection: Rc<ToItsPrimary>) {
        connection.set_user_timeout(Some(TIMEOUT));
        let (id, offset) = self.place();
        connection.send(ToPrimary::Psync { id, offset });
        self.node.spawn(self.clone().acknowledge(Rc::downgrade(&connection)));
        while let Ok(told) = connection.recv().await {
            match told {
                ToReplica::Continue { id } => {
                    if id != self.place().0 {
                        self.lineage.borrow_mut().branches(id);
                    }
                    self.link_is(true);
                }
                ToReplica::Copy { id, offset, keys } => {
                    self.lineage.replace(Lineage::at(id, offset));
                    self.server.take_over(keys);
                    self.link_is(true);
                }
                ToReplica::Changes(changes) => {
                    self.server.replicate(&changes).await;
                    self.feed(&changes);
                }
                ToReplica::GetAck => connection.send(self.ack()),
            }
        }
    }

    /// Says once a second how far it is, for as long as the connection is there.
    async fn acknowledge(self: Rc<Self>, connection: Weak<ToItsPrimary>) {
        loop {
            self.node.idle(CRON).await;
            let Some(connection) = connection.upgrade() else { return };
            if self.is_linked() {
                connection.send(self.ack());
            }
        }
    }

    fn ack(&self) -> ToPrimary {
        ToPrimary::Ack { offset: self.place().1, synced: self.synced() }
    }

    fn is_linked(&self) -> bool {
        self.following.borrow().as_ref().is_some_and(|following| following.is_up)
    }
}
