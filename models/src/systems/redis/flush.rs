//! `FLUSHALL` on a server that holds the lock beside a cache, as when a deployment clears that cache.
//!
//! Source: `flushallCommand` in `db.c` of redis/redis. The deletions reach the AOF and the replicas like any other write.
//! Departure: the server does not also save an empty snapshot.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use fencepost_sim::system_fault::{self, Firing, SystemKind};
use fencepost_sim::{NodeId, World};

use crate::base::signal::Signal;
use crate::harness::config::RunConfig;
use crate::harness::system_fault::SystemFault;

/// The fault.
pub const FLUSH: SystemFault = SystemFault {
    kind: SystemKind::Flush,
    meaning: "deletes every key of a Redis server, including locks and token counters, like FLUSHALL",
    template: "flush of {target}",
    end: "at once",
    is_of: |system| system.points.contains(&super::COMMAND),
    role: None,
    is_routine: false,
};

/// The flushes that one server is told to carry out.
#[derive(Debug, Default)]
pub(super) struct Flushes {
    is_scheduled: Cell<bool>,
    pending: RefCell<Firing>,
    arrival: Signal,
}

impl Flushes {
    /// Passes the faults that hit `server` on to it.
    pub(super) fn listen(self: &Rc<Self>, world: &mut World, server: NodeId, config: &RunConfig) {
        self.is_scheduled.set(FLUSH.is_in(&config.faults));
        if !self.is_scheduled() {
            return;
        }
        let flushes = self.clone();
        system_fault::handle(world, FLUSH.kind, move |victim, firing| {
            if victim == server {
                flushes.pending.replace(firing);
                flushes.arrival.notify_all();
            }
        });
    }

    pub(super) fn is_scheduled(&self) -> bool {
        self.is_scheduled.get()
    }

    /// Waits for the next flush. One that comes while the server is down is lost.
    pub(super) async fn next(&self) -> Firing {
        self.arrival.next().await;
        self.pending.take()
    }
}
