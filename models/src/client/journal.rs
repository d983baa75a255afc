//! Worker state that survives a restart: the current job and its indeterminate writes.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use fencepost_checker::history::{DebitId, JobId, Op, OpId, Value, compact};

/// The debit that precedes each debit in the record that added it. It stands in for the omitted part of an
/// [abbreviated](compact) record, so all workers of a run share it.
pub(crate) type Predecessors = Rc<RefCell<BTreeMap<DebitId, DebitId>>>;

/// The journal of one worker.
#[derive(Debug)]
pub(crate) struct Journal {
    jobs: Vec<JobId>,
    next: Cell<usize>,
    is_finished: Cell<bool>,
    pending: RefCell<Vec<PendingOp>>,
    predecessors: Predecessors,
}

/// A write or charge whose outcome the worker does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingOp {
    op: OpId,
    debit: DebitId,
}

impl Journal {
    pub(crate) fn new(jobs: Vec<JobId>, predecessors: Predecessors) -> Self {
        Journal {
            jobs,
            next: Cell::new(0),
            is_finished: Cell::new(false),
            pending: RefCell::default(),
            predecessors,
        }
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

    /// Records that the worker has no job left, of its own or in a shared queue.
    pub(crate) fn finish(&self) {
        self.is_finished.set(true);
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.is_finished.get()
    }

    /// Records a write or charge that is about to be sent.
    pub(crate) fn add_pending(&self, op: &Op, debit: DebitId) {
        self.pending.borrow_mut().push(PendingOp { op: op.op, debit });
        if let Some(Value::Write(write)) = &op.value
            && let [.., previous, _] = write.debits[..]
        {
            self.predecessors.borrow_mut().insert(debit, previous);
        }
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
        let predecessors = self.predecessors.borrow();
        let omitted = || {
            std::iter::successors(compact::tail(debits).and_then(<[_]>::first), |debit| {
                predecessors.get(debit)
            })
        };
        // IDs increase along a record.
        let contains = |debit: &DebitId| {
            debits.contains(debit) || omitted().find(|earlier| *earlier <= debit) == Some(debit)
        };
        self.pending.borrow().iter().any(|sent| contains(&sent.debit))
    }
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::{Debit, F, WorkerId, Write};

    use super::*;

    #[test]
    fn a_debit_is_found_in_the_omitted_part_of_a_record_unless_it_was_overwritten() {
        let (predecessors, mut record) = (Predecessors::default(), Vec::new());
        let send = |id: u64| {
            let debit = Debit { id: DebitId(id), invoice: JobId(id), amount: 0 };
            let debits = compact::appended(&record, debit.id);
            if !id.is_multiple_of(7) {
                record.clone_from(&debits);
            }
            let value = Some(Value::Write(Write { base_version: None, debit, balance: 0, debits }));
            let journal = Journal::new(Vec::new(), predecessors.clone());
            journal.add_pending(&Op { value, ..Op::new(OpId(id), WorkerId(0), F::Write) }, debit.id);
            (id, journal)
        };
        for (id, journal) in (1..400).map(send).collect::<Vec<_>>() {
            assert_eq!(journal.is_done(&record), !id.is_multiple_of(7), "debit {id} in {record:?}");
        }
    }
}
