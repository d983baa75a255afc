//! Partitions a history and encodes each partition as integers for the search.

use rustc_hash::FxHashMap;
use thiserror::Error;

use super::erased::{ErasedModel, StateMachine};
use crate::event::Value;
use crate::operation::Operation;

/// An operation that the model does not support.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {why}")]
pub struct NotUnderstood {
    /// Line of the invocation.
    pub line: u64,
    /// A description of the input that the model expected.
    pub why: String,
}

/// One partition of a history, encoded for the search.
#[derive(Debug)]
pub(super) struct Problem {
    /// Whether each action is read-only, by action ID.
    pub(super) read_only: Vec<bool>,
    pub(super) steps: Vec<Step>,
    /// Maximum number of concurrent operations with a known outcome. Each occupies one slot, a bit of the
    /// configuration, while it is pending.
    pub(super) slots: usize,
    /// The first bit reserved for each action's indeterminate operations, by action ID.
    pub(super) indeterminate_offsets: Vec<usize>,
    /// Total number of bits in a configuration.
    pub(super) bits: usize,
}

/// An event of a partition.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    /// The invocation of an operation with a known outcome.
    Invoke(Pending),
    /// A completion at event index `at`. The operation must be linearized by this point.
    Complete { at: u64, pending: Pending },
    /// The invocation of an indeterminate operation.
    Indeterminate { operation: usize, action: u32 },
}

/// An in-flight operation with a known outcome.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pending {
    /// Index in the history.
    pub(super) operation: usize,
    pub(super) action: u32,
    pub(super) slot: usize,
}

/// Feeds the operations to `model` and groups their indices by partition key, in order of first appearance.
pub(super) fn partition(
    model: &mut dyn ErasedModel,
    operations: &[Operation],
) -> Result<Vec<Vec<usize>>, NotUnderstood> {
    let mut ids = FxHashMap::<Value, usize>::default();
    let mut partitions = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        let key = model.push(operation).map_err(|why| NotUnderstood { line: operation.invoked.line, why })?;
        let Some(key) = key else { continue };
        let id = *ids.entry(key).or_insert_with(|| {
            partitions.push(Vec::new());
            partitions.len() - 1
        });
        partitions[id].push(index);
    }
    Ok(partitions)
}

impl Problem {
    /// Encodes a partition, interning its actions in `machine`.
    pub(super) fn new(machine: &mut dyn StateMachine, operations: &[Operation], partition: &[usize]) -> Self {
        let outcomes = partition.iter().filter_map(|index| operations[*index].outcome.as_ref());
        let last_completion = outcomes.map(|outcome| outcome.at.index).max();
        let mut events = Vec::with_capacity(2 * partition.len());
        for &operation in partition {
            let action = machine.intern_action(operation);
            let Operation { invoked, outcome, .. } = &operations[operation];
            // An operation invoked after the last completion cannot affect the verdict.
            if last_completion.is_some_and(|last| invoked.index < last) {
                let completed = outcome.as_ref().map(|outcome| outcome.at.index);
                events.push((invoked.index, operation, action, completed.is_some(), true));
                events.extend(completed.map(|completed| (completed, operation, action, true, false)));
            }
        }
        events.sort_unstable();
        let (mut free, mut slots, mut slot_of) = (Vec::new(), 0, FxHashMap::default());
        let mut counts = vec![0; machine.action_count()];
        let steps = events.into_iter().map(|(at, operation, action, is_known, is_invocation)| {
            match (is_known, is_invocation) {
                (false, _) => {
                    counts[action as usize] += 1;
                    Step::Indeterminate { operation, action }
                }
                (true, true) => {
                    let slot = free.pop().unwrap_or_else(|| {
                        slots += 1;
                        slots - 1
                    });
                    slot_of.insert(operation, slot);
                    Step::Invoke(Pending { operation, action, slot })
                }
                (true, false) => {
                    let slot = slot_of.remove(&operation).expect("an invocation precedes its completion");
                    free.push(slot);
                    Step::Complete { at, pending: Pending { operation, action, slot } }
                }
            }
        });
        let steps = steps.collect();
        let mut bits = slots;
        let indeterminate_offsets = counts.iter().map(|count| {
            bits += count;
            bits - count
        });
        let indeterminate_offsets = indeterminate_offsets.collect();
        let read_only =
            (0..machine.action_count() as u32).map(|action| machine.is_read_only(action)).collect();
        Problem { read_only, steps, slots, indeterminate_offsets, bits }
    }
}
