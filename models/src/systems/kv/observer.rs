//! Derives grants, renewals and ends of tenures from the writes that the server commits.
//!
//! The owner of a record owns the lock until the record is replaced or deleted. Ending another client's tenure
//! early is attributed to the writer, unless the server's clock or disk misled it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{By, End, EndCause, Event, Hold, LockId, NodeId, Tenure};
use fencepost_sim::FaultEvent;

use super::api::{Phase, Record, Records, Version, Write};
use crate::recording::recorder::Recorder;

/// The recorded state of the server. It survives crashes and uses true time.
#[derive(Debug)]
pub(crate) struct Observer {
    recorder: Rc<Recorder>,
    /// The name of the server's node.
    server: &'static str,
    lease_ns: u64,
    tokens: bool,
    owners: RefCell<BTreeMap<LockId, Owner>>,
    pending: RefCell<Option<Pending>>,
    /// The time of the latest forward step of the server's clock.
    stepped_ns: Cell<Option<u64>>,
}

#[derive(Clone, Copy, Debug)]
struct Owner {
    hold: Hold,
    version: Version,
    /// The start of the lease, or `None` if data loss rolled the record back to this version.
    since_ns: Option<u64>,
}

/// A write that is waiting for its fsync.
#[derive(Debug)]
struct Pending {
    lock: LockId,
    record: Option<Record>,
    phase: Phase,
    seen_expired: Option<Version>,
    by: By,
}

impl Observer {
    pub(crate) fn new(recorder: &Rc<Recorder>, server: &'static str, lease: Duration, tokens: bool) -> Self {
        Observer {
            recorder: recorder.clone(),
            server,
            lease_ns: lease.as_nanos() as u64,
            tokens,
            owners: RefCell::default(),
            pending: RefCell::default(),
            stepped_ns: Cell::default(),
        }
    }

    /// Notes a write that is not durable yet. It leaves no trace in the history if a crash loses it.
    pub(crate) fn prepare(&self, lock: LockId, record: Option<Record>, write: &Write, by: By) {
        let Write { phase, seen_expired, .. } = *write;
        self.pending.replace(Some(Pending { lock, record, phase, seen_expired, by }));
    }

    /// Records the prepared write, if there is one.
    pub(crate) fn commit(&self) {
        let Some(write) = self.pending.take() else { return };
        let Pending { lock, by, .. } = write;
        let mut owners = self.owners.borrow_mut();
        let (old, new) = (owners.remove(&lock), write.record.as_ref().and_then(|record| record.owner));
        if let Some(old) = old.filter(|old| Some(old.hold) != new) {
            let (cause, by) = self.end_cause(old, &write);
            self.recorder.push(Event::End(End { server: self.server(), lock, hold: old.hold, cause, by }));
        }
        let Some(Record { owner: Some(hold), version, token, .. }) = write.record else { return };
        owners.insert(lock, Owner { hold, version, since_ns: Some(self.now_ns()) });
        let tenure = self.tenure(lock, hold, by);
        self.recorder.push(if old.is_some_and(|old| old.hold == hold) {
            Event::Renew(tenure)
        } else {
            // A holder that takes the lock back in a renewal keeps using its old token.
            Event::Grant(Tenure {
                token: (self.tokens && write.phase == Phase::Acquire).then_some(token),
                ..tenure
            })
        });
    }

    fn end_cause(&self, old: Owner, write: &Pending) -> (EndCause, By) {
        if write.by.hold == Some(old.hold) {
            return (EndCause::Released, write.by);
        }
        let Some(since_ns) = old.since_ns else { return (EndCause::Forgotten, By::default()) };
        if write.seen_expired == Some(old.version) {
            let was_stepped =
                self.stepped_ns.get() >= Some(since_ns) && self.now_ns() - since_ns < self.lease_ns;
            return (if was_stepped { EndCause::Clock } else { EndCause::Expired }, By::default());
        }
        let has_successor = write.record.as_ref().is_some_and(|record| record.owner.is_some());
        (if has_successor { EndCause::Extended } else { EndCause::Deleted }, write.by)
    }

    /// Reconciles the history with the records that survived a restart.
    ///
    /// Data loss can bring back the record of a former owner. That counts as a new tenure only once the owner
    /// renews it; otherwise the checker would blame the owner for having read before that tenure began.
    pub(crate) fn recover(&self, records: &Records) {
        self.pending.borrow_mut().take_if(|write| records.get(&write.lock) != write.record.as_ref());
        self.commit();
        self.owners.borrow_mut().retain(|&lock, owner| {
            let Some(record) = records.get(&lock).filter(|record| record.owner == Some(owner.hold)) else {
                let (server, cause, by) = (self.server(), EndCause::Forgotten, By::default());
                self.recorder.push(Event::End(End { server, lock, hold: owner.hold, cause, by }));
                return false;
            };
            if record.version != owner.version {
                (owner.version, owner.since_ns) = (record.version, None);
            }
            true
        });
    }

    pub(crate) fn on_fault(&self, notice: &FaultEvent) {
        if matches!(*notice, FaultEvent::ClockStep { node, by_ns: 1.. } if node.0 == self.server().0) {
            self.stepped_ns.set(Some(self.now_ns()));
        }
    }

    fn tenure(&self, lock: LockId, hold: Hold, by: By) -> Tenure {
        Tenure { server: self.server(), lock, hold, token: None, ttl_ns: Some(self.lease_ns), by }
    }

    fn server(&self) -> NodeId {
        NodeId(self.recorder.probe().node_id(self.server).expect("the server was added before the run").0)
    }

    fn now_ns(&self) -> u64 {
        self.recorder.probe().now_ns()
    }
}
