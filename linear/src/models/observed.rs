//! The key-value model, reduced to what the reads of one history can tell apart.

use std::sync::Arc;

use super::{Edit, KeyValue};
use crate::model::Model;
use crate::operation::Operation;

/// [`KeyValue`] with a single state, `None`, for all the strings that begin no read's result.
///
/// No read can succeed in such a state, whatever is appended, so they have the same future. Without this, concurrent
/// appends lead to one state for each of their orders, although reads confirm at most a few.
pub(crate) struct ObservedKeyValue {
    /// The results of all reads, sorted.
    results: Vec<Arc<str>>,
}

impl ObservedKeyValue {
    /// Returns a model that agrees with [`KeyValue`] on `operations` and on any part of them.
    pub(crate) fn new(operations: &[Operation]) -> Self {
        let result = |operation| match KeyValue.action(operation) {
            Ok(Some(Edit::Get(text))) => Some(text),
            _ => None,
        };
        let mut results: Vec<Arc<str>> = operations.iter().filter_map(result).collect();
        results.sort_unstable();
        results.dedup();
        ObservedKeyValue { results }
    }

    /// Identifies a string by the first result that it begins, and its length.
    fn find(&self, (first, length): (usize, usize), suffix: &str) -> Option<(usize, usize)> {
        let (prefix, later) = (&self.results.get(first)?[..length], &self.results[first..]);
        let is_before = |result: &Arc<str>| result.strip_prefix(prefix).is_some_and(|rest| rest < suffix);
        let offset = if is_before(&later[0]) { later.partition_point(is_before) } else { 0 };
        let is_found = later.get(offset)?.strip_prefix(prefix)?.starts_with(suffix);
        is_found.then_some((first + offset, length + suffix.len()))
    }
}

impl Model for ObservedKeyValue {
    type State = Option<(usize, usize)>;
    type Action = Edit;

    fn init(&self) -> Self::State {
        self.find((0, 0), "")
    }

    fn action(&self, operation: &Operation) -> Result<Option<Edit>, String> {
        KeyValue.action(operation)
    }

    fn step(&self, state: &Self::State, action: &Edit) -> Option<Self::State> {
        match action {
            Edit::Get(text) => {
                state.filter(|(first, length)| self.results[*first][..*length] == **text).map(Some)
            }
            Edit::Put(text) => Some(self.find((0, 0), text)),
            Edit::Append(text) => Some(state.and_then(|state| self.find(state, text))),
        }
    }

    fn only_reads(&self, action: &Edit) -> bool {
        KeyValue.only_reads(action)
    }

    fn units(&self, operations: &[Operation]) -> Vec<Vec<usize>> {
        KeyValue.units(operations)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        state.map_or("a string that no read returned".to_owned(), |(first, length)| {
            format!("{:?}", &self.results[first][..length])
        })
    }
}
