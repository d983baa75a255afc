//! Shrinks a non-linearizable history to a minimal counterexample.
//!
//! Shrinking must not introduce a violation, so it removes only whole [units](crate::model::Model::units),
//! whose removal preserves linearizability. For example, it never removes a release alone, or a write that
//! was read. The result is minimal in that no single unit can be removed from it.

use std::time::Instant;

use crate::engine::{Budget, CheckResult, check};
use crate::model::Model;
use crate::operation::{Moment, Operation};

/// A counterexample: a subhistory that is not linearizable on its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    /// The remaining operations. Those that completed after the failing operation are made indeterminate.
    pub operations: Vec<Operation>,
    /// Whether no further unit can be removed. `false` if the budget was exhausted first.
    pub is_minimal: bool,
}

/// Shrinks a non-linearizable history. `last` is the index of the operation that cannot be linearized.
pub fn shrink<M: Model>(model: &M, operations: &[Operation], last: usize, budget: Budget) -> Witness {
    let deadline = Instant::now() + budget.time;
    let (part, end) =
        (model.partition_key(&operations[last]), operations[last].outcome.as_ref().map(|outcome| outcome.at));
    let partition = operations.iter().filter(|operation| {
        model.partition_key(operation) == part && end.is_none_or(|end| operation.invoked < end)
    });
    // An operation still in flight at `end` may already have taken effect. Dropping it could create a
    // violation, so it becomes indeterminate instead.
    let mut remaining: Vec<Operation> = partition.map(|operation| truncate(operation, end)).collect();
    let check = |operations: &[Operation]| {
        let budget = Budget { time: deadline.saturating_duration_since(Instant::now()), ..budget };
        check(model, operations, budget)
    };
    if !matches!(check(&remaining), Ok(CheckResult::Illegal(_))) {
        return Witness { operations: operations.to_vec(), is_minimal: false };
    }
    let mut chunk_size = remaining.len().div_ceil(2).max(1);
    loop {
        let (mut has_changed, mut is_decided) = (false, true);
        let mut first = 0;
        loop {
            let units = model.units(&remaining);
            if first >= units.len() {
                break;
            }
            let removed: Vec<usize> = units[first..units.len().min(first + chunk_size)].concat();
            let candidate = without(&remaining, removed);
            let result = check(&candidate);
            is_decided &= !matches!(result, Ok(CheckResult::Unknown(_)));
            if matches!(result, Ok(CheckResult::Illegal(_))) {
                (remaining, has_changed) = (candidate, true);
            } else {
                first += chunk_size;
            }
            if Instant::now() > deadline {
                return Witness { operations: remaining, is_minimal: false };
            }
        }
        // Removing one unit can make an earlier one removable, so only a pass without changes ends the
        // search.
        if chunk_size == 1 && !has_changed {
            return Witness { operations: remaining, is_minimal: is_decided };
        }
        chunk_size = (chunk_size / 2).max(1);
    }
}

fn truncate(operation: &Operation, end: Option<Moment>) -> Operation {
    let mut operation = operation.clone();
    operation.outcome = operation.outcome.filter(|outcome| end.is_none_or(|end| outcome.at <= end));
    operation
}

fn without(operations: &[Operation], mut removed: Vec<usize>) -> Vec<Operation> {
    removed.sort_unstable();
    removed.dedup();
    let mut removed = removed.into_iter().peekable();
    let is_kept = |(index, _): &(usize, &Operation)| removed.next_if_eq(index).is_none();
    operations.iter().enumerate().filter(is_kept).map(|(_, operation)| operation.clone()).collect()
}
