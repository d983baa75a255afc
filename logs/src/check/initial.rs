//! Finds the initial state that a history suggests, so that a violation is not merely one of the assumed
//! state.
//!
//! A register is assumed to start as `nil`. If it really started at 0, the history `read 0, write 1, read 1`
//! is illegal only because of that assumption. `evaluate` therefore prepends the [`writes`] that the first
//! reads imply, here `write 0`, and checks again. If the violation disappears, the verdict is unknown, with
//! an [`explanation`].

use std::collections::{BTreeMap, BTreeSet};

use fencepost_linear::event::{F, Process, Value};
use fencepost_linear::operation::{Moment, Operation, Outcome};

/// The key of an operation, and the register that a part of a transaction names.
type Object<'o> = (&'o Value, Option<&'o Value>);

/// A value that an operation has found in an object, or has put there.
struct Access<'o> {
    object: Object<'o>,
    is_write: bool,
    value: &'o Value,
    operation: &'o Operation,
}

impl Access<'_> {
    /// Returns the position of the completion. An indeterminate operation comes after all others.
    fn completed(&self) -> u64 {
        self.operation.outcome.as_ref().map_or(u64::MAX, |outcome| outcome.at.index)
    }
}

/// Lists the reads and writes of an operation. A compare-and-set reads its expected value, and writes the new
/// one.
fn accesses(operation: &Operation) -> Vec<Access<'_>> {
    let access =
        |register, is_write, value| Access { object: (&operation.key, register), is_write, value, operation };
    let result = operation.outcome.as_ref().map(|outcome| &outcome.value);
    match (&operation.f, operation.input.items()) {
        (F::Read | F::Get, _) => result.map(|value| access(None, false, value)).into_iter().collect(),
        (F::Cas, [from, to]) => vec![access(None, false, from), access(None, true, to)],
        (F::Txn, _) => {
            let parts = result.filter(|value| **value != Value::Nil).unwrap_or(&operation.input).items();
            let known = parts.iter().filter_map(|part| match part.items() {
                [Value::Text(f), register, value] => Some(access(Some(register), f.starts_with('w'), value)),
                _ => None,
            });
            // A read without a result has found nothing.
            known.filter(|access| access.is_write || result.is_some()).collect()
        }
        _ => vec![access(None, true, &operation.input)],
    }
}

/// Returns the value that an object seems to have had at first. Only a read that is invoked before any write
/// has completed can show it, and best one that no concurrent write explains.
fn first_value<'o>(accesses: &[Access<'o>]) -> Option<&'o Value> {
    let writes = || accesses.iter().filter(|access| access.is_write);
    let first_write_completed = writes().map(Access::completed).min().unwrap_or(u64::MAX);
    let is_early = |access: &&Access<'_>| access.operation.invoked.index < first_write_completed;
    let concurrent: BTreeSet<&Value> = writes().filter(is_early).map(|write| write.value).collect();
    let reads = accesses.iter().filter(|access| !access.is_write).filter(is_early);
    let first = reads.min_by_key(|read| (concurrent.contains(read.value), read.completed()))?;
    Some(first.value).filter(|value| **value != Value::Nil)
}

/// Returns the writes that would give each object the state in which it was first seen. They take the first
/// positions.
pub(super) fn writes(operations: &[Operation], model: &str) -> Vec<Operation> {
    let mut by_object = BTreeMap::<Object<'_>, Vec<Access<'_>>>::new();
    for access in operations.iter().flat_map(accesses) {
        by_object.entry(access.object).or_default().push(access);
    }
    let mut writes = Vec::new();
    for ((key, register), accesses) in by_object {
        let Some(value) = first_value(&accesses) else { continue };
        let (f, inputs) = match register {
            Some(register) => {
                let part = Value::List(
                    [Value::text("write"), register.clone(), value.clone()].into_iter().collect(),
                );
                (F::Txn, vec![Value::List([part].into_iter().collect())])
            }
            // The elements that the history adds itself were not there at first.
            None if model.starts_with("set") => {
                let added: BTreeSet<&Value> =
                    accesses.iter().filter(|access| access.is_write).map(|add| add.value).collect();
                (F::Add, value.items().iter().filter(|element| !added.contains(element)).cloned().collect())
            }
            None if model == "kv" => {
                (F::Put, (*value != Value::text("")).then(|| value.clone()).into_iter().collect())
            }
            None => (F::Write, vec![value.clone()]),
        };
        for input in inputs {
            // Each write takes two positions, for its invocation and its completion.
            let at = |step| Moment { index: 2 * writes.len() as u64 + step, line: 0, time_ns: None };
            let (invoked, outcome) = (at(0), Some(Outcome { value: input.clone(), at: at(1) }));
            let (process, f, key) = (Process::Client(-1), f.clone(), key.clone());
            writes.push(Operation { process, f, key, input, invoked, outcome });
        }
    }
    writes
}

/// Puts the [`writes`] before a history.
pub(super) fn prepend(writes: &[Operation], operations: &mut Vec<Operation>) {
    let shift = 2 * writes.len() as u64;
    for Operation { invoked, outcome, .. } in operations.iter_mut() {
        invoked.index += shift;
        if let Some(outcome) = outcome {
            outcome.at.index += shift;
        }
    }
    operations.splice(..0, writes.iter().cloned());
}

/// Explains that a history is illegal only without the [`writes`], and names the flags that decide.
pub(super) fn explanation(writes: &[Operation], model: &str) -> String {
    if !model.ends_with("register") {
        return format!(
            "its first read may show data from before the history; begin it with the writes of that data, or pass \
             --model {model} if there was none"
        );
    }
    let remedy = match &writes[0].input {
        Value::Int(number) if writes.iter().all(|write| write.input == writes[0].input) => {
            format!("pass --initial {number} if it began with that value")
        }
        _ => "pass --initial or begin it with a write of each first value".to_owned(),
    };
    format!(
        "only the assumed initial value, nil, makes it illegal; {remedy}, or pass --initial nil if that is right"
    )
}
