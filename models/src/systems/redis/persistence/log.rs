//! A transaction log outside the servers, as in MemoryDB. The primary responds only once a change is in it, and its
//! successor starts from it.
//!
//! Deviation: a change is in the log as soon as it is executed, so one whose response is lost always survives.

use std::cell::{Cell, RefCell};
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};

use crate::base::setting::{Setting, Settings};
use crate::systems::redis::keyspace::{Change, Keyspace};

pub(in crate::systems::redis) const LATENCY: Setting = Setting::duration(
    "managed_log_latency",
    Duration::from_millis(3),
    "time that durable managed Redis takes to commit a write to its log",
)
.varying_up_to(Duration::from_millis(6))
.with_detail("Assumption: the vendor says \"single-digit milliseconds\".");

#[derive(Debug)]
pub(in crate::systems::redis) struct Log {
    /// The result of all changes.
    keys: RefCell<Keyspace>,
    /// The only node whose changes the log accepts.
    primary: Cell<Option<NodeId>>,
    latency: RangeInclusive<Duration>,
}

/// A process's connection to the log.
#[derive(Debug)]
pub(in crate::systems::redis) struct LogWriter {
    node: Node,
    log: Rc<Log>,
    is_committing: Cell<bool>,
}

impl Log {
    pub(in crate::systems::redis) fn new(settings: &Settings) -> Log {
        Log { keys: RefCell::default(), primary: Cell::new(None), latency: settings.durations(&LATENCY) }
    }

    pub(in crate::systems::redis) fn writer(self: &Rc<Self>, node: &Node) -> LogWriter {
        LogWriter { node: node.clone(), log: self.clone(), is_committing: Cell::new(false) }
    }

    /// Accepts changes from `node` alone, and returns the data from which it must start.
    pub(in crate::systems::redis) fn appoint(&self, node: NodeId) -> Keyspace {
        self.primary.set(Some(node));
        self.keys.borrow().clone()
    }

    pub(in crate::systems::redis) fn revoke(&self, node: NodeId) {
        self.primary.set(self.primary.get().filter(|primary| *primary != node));
    }
}

impl LogWriter {
    pub(super) fn load(&self) -> Keyspace {
        self.log.keys.borrow().clone()
    }

    pub(super) fn feed(&self, changes: &[Change]) {
        for change in changes.iter().filter(|_| self.log.primary.get() == Some(self.node.id())) {
            self.log.keys.borrow_mut().replicate(change);
            self.is_committing.set(true);
        }
    }

    /// Waits until the log has acknowledged the changes.
    pub(super) async fn commit(&self) {
        if self.is_committing.take() {
            self.node.idle(self.node.draw_duration(self.log.latency.clone())).await;
        }
    }
}
