//! Pairs invocations with their completions.

use std::collections::hash_map::Entry;
use std::fmt;

use rustc_hash::FxHashMap;
use thiserror::Error;

use crate::event::{Event, F, Kind, Process, Value};

/// A successful or indeterminate operation. Failed operations have no effect and are not represented.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The invoking process.
    pub process: Process,
    /// The function invoked.
    pub f: F,
    /// The key, or [`Value::Nil`] if the history has a single object.
    pub key: Value,
    /// The argument.
    pub input: Value,
    /// Position of the invocation.
    pub invoked: Moment,
    /// The completion, or `None` if the operation is indeterminate.
    pub outcome: Option<Outcome>,
}

/// The successful completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The returned value.
    pub value: Value,
    /// Position of the completion.
    pub at: Moment,
}

/// A position in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Moment {
    /// The 0-based event index.
    pub index: u64,
    /// The 1-based input line.
    pub line: u64,
    /// Timestamp in nanoseconds, if recorded.
    pub time_ns: Option<i64>,
}

/// An event that is out of sequence for its process, or that the model does not support.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[allow(missing_docs, reason = "the error messages document the variants")]
pub enum Contradiction {
    #[error("line {line}: invocation by {process} while its operation from line {before} is in flight")]
    IsBusy { process: Process, line: u64, before: u64 },
    #[error("line {line}: completion for {process} has no matching invocation")]
    NotAsked { process: Process, line: u64 },
    #[error(
        "line {line}: {process} is reused after its indeterminate operation from line {before}, which may \
         still take effect: continue with a new process number"
    )]
    IsGone { process: Process, line: u64, before: u64 },
    #[error("line {line}: {why}")]
    NotUnderstood { line: u64, why: String },
}

impl Contradiction {
    /// Returns the line of the offending event.
    pub fn line(&self) -> u64 {
        let (Contradiction::IsBusy { line, .. }
        | Contradiction::NotAsked { line, .. }
        | Contradiction::IsGone { line, .. }
        | Contradiction::NotUnderstood { line, .. }) = self;
        *line
    }
}

/// Turns a stream of events into operations, and stores only those that are unresolved.
#[derive(Debug, Default)]
pub(crate) struct InFlight {
    /// Each process's unresolved operation, and whether it ended with `info`.
    pending: FxHashMap<Process, (Operation, bool)>,
    events: u64,
}

impl InFlight {
    /// Adds the next event. Returns the operation that it completes successfully, if any.
    pub(crate) fn push(&mut self, event: Event) -> Result<Option<Operation>, Contradiction> {
        let Event { process, kind, f, key, value, time_ns, line, .. } = event;
        let at = Moment { index: self.events, line, time_ns };
        self.events += 1;
        if process == Process::Nemesis {
            return Ok(None);
        }
        let mut entry = match self.pending.entry(process) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) if kind == Kind::Invoke => {
                let key = key.map_or(Value::Nil, |key| *key);
                entry
                    .insert((Operation { process, f, key, input: value, invoked: at, outcome: None }, false));
                return Ok(None);
            }
            Entry::Vacant(_) => return Err(Contradiction::NotAsked { process, line }),
        };
        let (Operation { invoked: Moment { line: before, .. }, .. }, is_gone) = entry.get_mut();
        match kind {
            _ if *is_gone => return Err(Contradiction::IsGone { process, line, before: *before }),
            Kind::Invoke => return Err(Contradiction::IsBusy { process, line, before: *before }),
            Kind::Info => *is_gone = true,
            Kind::Fail => drop(entry.remove()),
            Kind::Ok => {
                return Ok(Some(Operation { outcome: Some(Outcome { value, at }), ..entry.remove().0 }));
            }
        }
        Ok(None)
    }

    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    /// Returns the indeterminate operations, in invocation order.
    pub(crate) fn finish(self) -> Vec<Operation> {
        let mut operations: Vec<Operation> =
            self.pending.into_values().map(|(operation, _)| operation).collect();
        operations.sort_unstable_by_key(|operation| operation.invoked.index);
        operations
    }
}

/// A builder that turns a stream of events into operations.
#[derive(Debug, Default)]
pub struct Pairing {
    in_flight: InFlight,
    /// The successful operations, in completion order.
    operations: Vec<Operation>,
}

impl Pairing {
    /// Adds the next event.
    ///
    /// # Errors
    /// Fails if the event is out of sequence for its process.
    pub fn push(&mut self, event: Event) -> Result<(), Contradiction> {
        self.operations.extend(self.in_flight.push(event)?);
        Ok(())
    }

    /// Returns the number of operations that completed with `ok`.
    pub fn answered(&self) -> u64 {
        self.operations.len() as u64
    }

    /// Returns the successful and indeterminate operations, in invocation order.
    pub fn finish(mut self) -> Vec<Operation> {
        self.operations.extend(self.in_flight.finish());
        // Operations are large, so this sorts their keys and then moves each once.
        self.operations.sort_by_cached_key(|operation| operation.invoked.index);
        self.operations
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.process, self.f.name())?;
        if self.key != Value::Nil {
            write!(f, " {}", self.key)?;
        }
        let output = self.outcome.as_ref().map(|outcome| &outcome.value);
        match output.filter(|value| **value != Value::Nil && **value != self.input) {
            Some(value) if self.input == Value::Nil => write!(f, " -> {value}"),
            Some(value) => write!(f, " {} -> {value}", self.input),
            None if self.f == F::Read && output == Some(&Value::Nil) => f.write_str(" -> nil"),
            None if self.input == Value::Nil => Ok(()),
            None => write!(f, " {}", self.input),
        }
    }
}
