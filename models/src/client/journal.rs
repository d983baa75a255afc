//! What a worker writes down outside of its process, so that it outlives it: at which of its jobs it is, and
//! what it has sent for that job without having heard what became of it.

use std::cell::{Cell, RefCell};

use fencepost_checker::history::{DebitId, JobId, Op, OpId};

/// The journal of one worker.
#[derive(Debug)]
pub(crate) struct Journal {
    jobs: Vec<JobId>,
    next: Cell<usize>,
    open: RefCell<Vec<Sent>>,
}

/// A write or charge that was sent, and not answered as far as the worker knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Sent {
    op: OpId,
    debit: DebitId,
}

impl Journal {
    pub(crate) fn new(jobs: Vec<JobId>) -> Self {
        Journal { jobs, next: Cell::new(0), open: RefCell::default() }
    }

    /// The job that the worker is at; nothing if it has been through all of them.
    pub(crate) fn job(&self) -> Option<JobId> {
        self.jobs.get(self.next.get()).copied()
    }

    /// The worker is through with its job.
    pub(crate) fn close(&self) {
        self.next.set(self.next.get() + 1);
        self.open.borrow_mut().clear();
    }

    /// A write or charge is about to be sent for the job.
    pub(crate) fn sending(&self, op: &Op, debit: DebitId) {
        self.open.borrow_mut().push(Sent { op: op.op, debit });
    }

    /// Of what was sent before, nobody will ask any more.
    pub(crate) fn forget(&self) {
        self.open.borrow_mut().clear();
    }

    /// It certainly was not and will not be carried out.
    pub(crate) fn was_refused(&self, op: OpId) {
        self.open.borrow_mut().retain(|sent| sent.op != op);
    }

    /// The last of those whose fate is not known.
    pub(crate) fn unanswered(&self) -> Option<OpId> {
        self.open.borrow().last().map(|sent| sent.op)
    }

    /// Whether one of those debits is among `debits`.
    pub(crate) fn is_done(&self, debits: &[DebitId]) -> bool {
        self.open.borrow().iter().any(|sent| debits.contains(&sent.debit))
    }
}
