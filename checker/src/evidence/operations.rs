//! Pending and indeterminate operations, which may still take effect.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use crate::evidence::acts::Act;
use crate::evidence::grants::{Lease, Slot};
use crate::evidence::moment::Moment;
use crate::history::{DebitId, LockId, OpId, WorkerId};

/// A pending or indeterminate operation.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) worker: WorkerId,
    pub(crate) invoked: Moment,
    pub(crate) lock: Option<LockId>,
    pub(crate) slot: Option<Slot>,
    pub(crate) debit: Option<DebitId>,
    /// The grant or renewal that the operation caused. It becomes a guarantee once acknowledged.
    pub(crate) lease: Option<Lease>,
    /// Whether the operation extended another client's tenure.
    pub(crate) extended_anothers: bool,
    /// The requested lease duration, in nanoseconds.
    pub(crate) ttl_ns: Option<u64>,
    /// The resource's version at invocation.
    pub(crate) version: Option<u64>,
    /// Whether the resource served this read from an older snapshot, which the worker itself had taken.
    pub(crate) is_from_snapshot: bool,
    /// The resource request, for a read, write or charge.
    pub(crate) act: Option<Act>,
}

/// Pending and indeterminate operations, by ID.
#[derive(Debug, Default)]
pub(crate) struct Operations {
    open: FxHashMap<OpId, Operation>,
    /// Completed resource requests, oldest first. Retained because the network may deliver one again.
    completed: VecDeque<Act>,
    /// The senders of completed lock operations, oldest first. A request of such an operation may still arrive.
    senders: VecDeque<(OpId, WorkerId)>,
}

/// Number of completed requests to retain.
const MAX_RETAINED: usize = 256;

impl Operations {
    pub(crate) fn insert(&mut self, op: OpId, operation: Operation) -> Option<Operation> {
        self.open.insert(op, operation)
    }

    pub(crate) fn remove(&mut self, op: OpId) -> Option<Operation> {
        let operation = self.open.remove(&op)?;
        if operation.lock.is_some() {
            if self.senders.len() == MAX_RETAINED {
                self.senders.pop_front();
            }
            self.senders.push_back((op, operation.worker));
        }
        Some(operation)
    }

    /// Returns the worker of a recently completed lock operation.
    pub(crate) fn past_sender(&self, op: OpId) -> Option<WorkerId> {
        self.senders.iter().rfind(|(other, _)| *other == op).map(|(_, worker)| *worker)
    }

    /// Retains a completed resource request, evicting the oldest if the queue is full.
    pub(crate) fn remember(&mut self, act: Act) {
        if self.completed.len() == MAX_RETAINED {
            self.completed.pop_front();
        }
        self.completed.push_back(Act { was_completed: true, ..act });
    }

    /// Returns the resource request of a pending or recently completed operation.
    pub(crate) fn act(&self, op: OpId) -> Option<Act> {
        let completed = || self.completed.iter().rfind(|act| act.op == op).copied();
        self.open.get(&op).and_then(|operation| operation.act).or_else(completed)
    }

    /// Returns the earliest pending or indeterminate request for `debit`.
    pub(crate) fn open_act(&self, debit: DebitId) -> Option<Act> {
        let requests = self.open.values().filter(|operation| operation.debit == Some(debit));
        requests.filter_map(|operation| operation.act).min_by_key(|act| act.invoked)
    }

    /// Returns the workers with a pending or indeterminate request for `lock`, in no particular order.
    pub(crate) fn requesters(&self, lock: Option<LockId>) -> impl Iterator<Item = WorkerId> {
        self.open.values().filter(move |operation| operation.lock == lock).map(|operation| operation.worker)
    }

    pub(crate) fn get(&self, op: OpId) -> Option<&Operation> {
        self.open.get(&op)
    }

    pub(crate) fn get_mut(&mut self, op: OpId) -> Option<&mut Operation> {
        self.open.get_mut(&op)
    }
}
