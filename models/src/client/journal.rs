//! Worker state that survives a restart: the current job and its indeterminate writes.

use std::cell::{Cell, RefCell};

use fencepost_checker::history::{DebitId, JobId, Op, OpId};

/// The journal of one worker.
#[derive(Debug)]
pub(crate) struct Journal {
    jobs: Vec<JobId>,
    next: Cell<usize>,
    pending: RefCell<Vec<PendingOp>>,
}

/// A write or charge whose outcome the worker does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingOp {
    op: OpId,
    debit: DebitId,
}

impl Journal {
    pub(crate) fn new(jobs: Vec<JobId>) -> Self {
        Journal { jobs, next: Cell::new(0), pending: RefCell::default() }
    }

    /// Returns the current job, or `None` after the last one.
    pub(crate) fn job(&self) -> Option<JobId> {
        self.jobs.get(self.next.get()).copied()
    }

    /// Advances to the next job.
    pub(crate) fn advance(&self) {
        self.next.set(self.next.get() + 1);
        self.pending.borrow_mut().clear();
    }

    /// Records a write or charge that is about to be sent.
    pub(crate) fn add_pending(&self, op: &Op, debit: DebitId) {
        self.pending.borrow_mut().push(PendingOp { op: op.op, debit });
    }

    /// Stops tracking the pending operations.
    pub(crate) fn clear_pending(&self) {
        self.pending.borrow_mut().clear();
    }

    /// Removes an operation that definitely failed.
    pub(crate) fn remove_pending(&self, op: OpId) {
        self.pending.borrow_mut().retain(|sent| sent.op != op);
    }

    /// Returns the latest operation whose outcome is unknown.
    pub(crate) fn last_pending(&self) -> Option<OpId> {
        self.pending.borrow().last().map(|sent| sent.op)
    }

    /// Returns `true` if `debits` contains the debit of a pending operation.
    pub(crate) fn is_done(&self, debits: &[DebitId]) -> bool {
        self.pending.borrow().iter().any(|sent| debits.contains(&sent.debit))
    }
}
