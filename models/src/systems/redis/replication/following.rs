//! The replica's side of replication.
//!
//! Sources: `replicationCron`, `connectWithMaster`, `slaveTryPartialResynchronization` in `replication.c` of
//! redis/redis. A replica connects and sends its offset, then receives either the rest of the stream or a
//! snapshot that replaces its data. It acknowledges its offset once a second.
//!
//! Deviation: once the link is up, the one-minute `repl-timeout` is modelled as a TCP user timeout, so it does not
//! detect a paused primary.

use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

use fencepost_sim::{Connection, NodeId, Task};
use futures_util::future::{Either, select};

use super::lineage::Lineage;
use super::messages::{ToPrimary, ToReplica};
use super::{Member, REPLICATION};
use crate::systems::redis::sentinel::Link;
use crate::systems::redis::server::Replication;

type ToItsPrimary = Connection<ToPrimary, ToReplica>;

/// `replicationCron`.
const CRON: Duration = Duration::from_secs(1);
/// `repl-timeout`.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// A replica's link to its primary.
#[derive(Debug)]
pub(super) struct Following {
    primary: NodeId,
    task: Task,
    is_up: bool,
    was_up: bool,
    /// The time at which the link went down, or `None` if it never has.
    lost_ms: Option<i64>,
}

impl Following {
    pub(super) fn stop(self) {
        self.task.abort();
    }

    pub(super) fn is_of(&self, primary: NodeId) -> bool {
        self.primary == primary
    }

    /// Returns the link status for `INFO`.
    pub(super) fn link(&self, now_ms: i64) -> Link {
        // In whole seconds, as `INFO` gives it.
        let lost_ms = self.lost_ms.map_or(-1_000, |lost_ms| (now_ms - lost_ms) / 1_000 * 1_000);
        Link { primary: self.primary, down_ms: (!self.is_up).then_some(lost_ms) }
    }
}

impl Member {
    pub(super) fn follow(self: &Rc<Self>, primary: NodeId) {
        let task = self.node.spawn(self.clone().keep_following(primary));
        let following = Following { primary, task, is_up: false, was_up: false, lost_ms: None };
        self.following.replace(Some(following));
    }

    async fn keep_following(self: Rc<Self>, primary: NodeId) {
        loop {
            if !self.server.is_loading()
                && let Ok(connection) = self.node.connect_idly(primary, REPLICATION).await
            {
                self.synchronise(Rc::new(connection)).await;
                self.set_link_up(false);
            }
            self.server.records.lull().idle(&self.node, CRON).await;
        }
    }

    fn set_link_up(&self, is_up: bool) {
        if let Some(following) = self.following.borrow_mut().as_mut() {
            following.is_up = is_up;
            following.was_up |= is_up;
            following.lost_ms = (!is_up).then(|| self.wall_ms()).or(following.lost_ms);
        }
    }

    /// Applies the replication stream until the connection closes.
    async fn synchronise(self: &Rc<Self>, connection: Rc<ToItsPrimary>) {
        connection.set_user_timeout(Some(TIMEOUT));
        let (id, offset) = self.position();
        connection.send(ToPrimary::Psync { id, offset });
        self.node.spawn(self.clone().acknowledge(Rc::downgrade(&connection)));
        while let Some(message) = self.receive(&connection).await {
            match message {
                ToReplica::Continue { id } => {
                    if id != self.position().0 {
                        self.lineage.borrow_mut().branch(id);
                        self.disconnect_followers();
                    }
                    self.set_link_up(true);
                }
                ToReplica::Copy { id, offset, keys } => {
                    self.lineage.replace(Lineage::at(id, offset));
                    self.disconnect_followers();
                    self.server.take_over(keys);
                    self.set_link_up(true);
                }
                ToReplica::Changes(changes) => {
                    self.server.replicate(&changes).await;
                    self.feed(&changes);
                }
                ToReplica::GetAck => connection.send(self.ack()),
            }
        }
    }

    /// Returns the primary's next message, or `None` if the connection has ended or the handshake has timed out.
    async fn receive(&self, connection: &ToItsPrimary) -> Option<ToReplica> {
        if self.is_linked() {
            return connection.recv().await.ok();
        }
        // A replica sends nothing while it waits for a snapshot, so TCP would never notice a dead primary.
        match select(pin!(connection.recv()), pin!(self.node.idle(TIMEOUT))).await {
            Either::Left((message, _)) => message.ok(),
            Either::Right(_) => None,
        }
    }

    /// Acknowledges the offset once a second until the connection is dropped.
    async fn acknowledge(self: Rc<Self>, connection: Weak<ToItsPrimary>) {
        loop {
            self.server.records.lull().idle(&self.node, CRON).await;
            let Some(connection) = connection.upgrade() else { return };
            if self.is_linked() {
                connection.send(self.ack());
            }
        }
    }

    fn ack(&self) -> ToPrimary {
        ToPrimary::Ack { offset: self.position().1, synced: self.synced() }
    }

    /// Returns `true` if the link to the current primary has ever been up.
    pub(in crate::systems::redis) fn has_synchronised(&self) -> bool {
        self.following.borrow().as_ref().is_some_and(|following| following.was_up)
    }

    fn is_linked(&self) -> bool {
        self.following.borrow().as_ref().is_some_and(|following| following.is_up)
    }
}
