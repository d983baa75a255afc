//! Conventions of Jepsen test suites: `[key value]` pairs, and the clients of the Hazelcast tests.

use std::collections::BTreeMap;

use fencepost_linear::event::{Event, F, Kind, Name, Process, Value};

use super::{amend, clients, fields, is_lock};
use crate::error::{Error, Result};

/// Returns whether the values are `[key value]` pairs, or `None` if they could also be plain values.
pub(crate) fn has_pairs(events: &[Event]) -> Option<bool> {
    let (mut is_possible, mut is_certain) = (false, false);
    for event in clients(events).filter(|event| event.kind == Kind::Invoke) {
        match (&event.f, event.value.items()) {
            _ if event.key.is_some() => return Some(false),
            (F::Read | F::Get, _) if event.value == Value::Nil => {}
            // A plain register or set can hold two-item lists too, so only the other functions settle the question.
            (F::Write | F::Add, [Value::Int(_) | Value::Text(_), _]) => is_possible = true,
            // A plain cas is `[old new]`, and a keyed one is `[key [old new]]`.
            (F::Cas, [_, value]) if value.items().len() != 2 => return Some(false),
            (_, [Value::Int(_) | Value::Text(_), _]) => is_certain = true,
            _ => return Some(false),
        }
    }
    (is_certain || !is_possible).then_some(is_certain)
}

/// Moves the first item of each value to the event's key.
pub(crate) fn split_pairs(events: &mut [Event]) -> Result<()> {
    for event in events.iter_mut().filter(|event| event.process != Process::Nemesis) {
        if let [key, value] = event.value.items() {
            (event.key, event.value) = (Some(Box::new(key.clone())), value.clone());
        } else if event.key.is_none() && event.kind == Kind::Invoke && event.value != Value::Nil {
            return Err(Error::at(event.line, "--by-key expects a [key value] pair"));
        }
    }
    let is_unused = !events.is_empty() && events.iter().all(|event| event.key.is_none());
    if is_unused {
        Err(Error::new("--by-key does not apply: no value is a [key value] pair"))
    } else {
        Ok(())
    }
}

/// Names the client of each operation. The Hazelcast tests record it only on success.
///
/// After an indeterminate operation, Jepsen adds the number of workers to the process number. If clients outlive
/// their processes, that stride identifies the client of a process that never succeeded.
pub(crate) fn name_clients(events: &mut [Event]) {
    let (mut by_process, mut first_process, mut stride) = (BTreeMap::new(), BTreeMap::new(), 0);
    for event in events.iter() {
        if let (Process::Client(process), Some(owner)) =
            (event.process, fields(event).and_then(|lock| lock.owner.clone()))
        {
            stride = gcd(stride, process.abs_diff(*first_process.entry(owner.clone()).or_insert(process)));
            by_process.insert(process, owner);
        }
    }
    let worker = |process: i64| process.unsigned_abs().checked_rem(stride);
    let by_worker: BTreeMap<u64, &Name> =
        by_process.iter().filter_map(|(process, owner)| Some((worker(*process)?, owner))).collect();
    for event in events.iter_mut().filter(|event| is_lock(&event.f) && fields(event).is_none()) {
        let Process::Client(process) = event.process else { continue };
        let owner = by_process.get(&process).or_else(|| by_worker.get(&worker(process)?).copied());
        amend(event, |lock| lock.owner = owner.cloned());
    }
}

fn gcd(a: u64, b: u64) -> u64 {
    if b == 0 { a } else { gcd(b, a % b) }
}
