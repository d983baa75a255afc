//! Sequential specifications.

use std::fmt::Debug;
use std::hash::Hash;

use crate::event::Value;
use crate::operation::Operation;

/// The sequential specification of an object: an initial state and a transition function.
///
/// ```
/// use fencepost_linear::event::F;
/// use fencepost_linear::model::Model;
/// use fencepost_linear::operation::Operation;
///
/// /// A fetch-and-increment counter.
/// struct Counter;
///
/// impl Model for Counter {
///     type State = u64;
///     type Action = Option<u64>;
///
///     fn init(&self) -> u64 {
///         0
///     }
///
///     fn action(&self, operation: &Operation) -> Result<Option<Option<u64>>, String> {
///         let output = operation.outcome.as_ref().map(|outcome| format!("{}", outcome.value));
///         Ok(Some(output.and_then(|output| output.parse().ok())))
///     }
///
///     fn step(&self, count: &u64, output: &Option<u64>) -> Option<u64> {
///         output.is_none_or(|output| output == *count).then_some(count + 1)
///     }
/// }
/// ```
pub trait Model: Sync {
    /// The state of the object.
    type State: Clone + Eq + Hash + Debug + Send;
    /// An operation's input, together with its output if that is known.
    type Action: Clone + Eq + Hash + Debug + Send + Sync;

    /// Returns the initial state.
    fn init(&self) -> Self::State;

    /// Converts an operation to an action. Returns `None` if the operation does not constrain the object.
    ///
    /// # Errors
    /// Returns a description of the expected input if the operation or its value is unsupported.
    fn action(&self, operation: &Operation) -> Result<Option<Self::Action>, String>;

    /// Returns the successor state, or `None` if `action` is illegal in `state`.
    ///
    /// This must be a pure function, because the search caches its results.
    fn step(&self, state: &Self::State, action: &Self::Action) -> Option<Self::State>;

    /// Returns `true` if the action leaves every state unchanged. The default, `false`, is always sound.
    fn only_reads(&self, _: &Self::Action) -> bool {
        false
    }

    /// Returns the operation's partition key, by default [`Operation::key`].
    ///
    /// Each partition is checked separately, from the initial state. This is sound only if operations with
    /// different keys are independent.
    fn partition_key(&self, operation: &Operation) -> Value {
        operation.key.clone()
    }

    /// Returns the groups of operations, as indices, that [shrinking](crate::shrink) may remove.
    ///
    /// Removing any one group from a linearizable history must leave it linearizable. By default, each
    /// read-only operation is a group.
    fn units(&self, operations: &[Operation]) -> Vec<Vec<usize>> {
        let is_read = |index: &usize| matches!(self.action(&operations[*index]), Ok(Some(action)) if self.only_reads(&action));
        (0..operations.len()).filter(is_read).map(|index| vec![index]).collect()
    }

    /// Describes a state for use in a counterexample.
    fn describe_state(&self, state: &Self::State) -> String {
        format!("{state:?}")
    }
}
