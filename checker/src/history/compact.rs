//! Format 2 of the history, which abbreviates long lists of debits.
//!
//! Every read and write carries the whole ledger, so a history in format 1 grows with the square of its debits.
//! Format 2 reserves debit ID 0: in a record or a write, `[0, d, e]` stands for the debits of the earlier write that
//! added `d`, followed by `e`.
//!
//! Only functions with `compact` in their name return abbreviated lists. The checkers accept both forms, and both
//! have the same encoding and digest.

use std::sync::Arc;

use super::debit_lists::DebitLists;
use super::{Apply, DebitId, Entry, Event, Header, Op, Record, Value};

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.history/2";

/// The length of the longest list that is not abbreviated.
pub(super) const LONGEST: usize = 256;

/// The first element of an abbreviated list.
pub(super) const ELLIPSIS: DebitId = DebitId(0);

/// Returns `debits` followed by `debit`, abbreviated if it is long. `debits` must be empty or those of a write.
pub fn appended(debits: &[DebitId], debit: DebitId) -> Vec<DebitId> {
    match debits {
        [first, .., last] if *first == ELLIPSIS || debits.len() >= LONGEST => vec![ELLIPSIS, *last, debit],
        _ => [debits, &[debit]].concat(),
    }
}

/// Returns the debits that an abbreviated list of format 2 spells out, or `None` if the list is complete.
pub fn tail(debits: &[DebitId]) -> Option<&[DebitId]> {
    debits.strip_prefix(&[ELLIPSIS])
}

/// Returns the oldest format that can hold `entries`, whose debit IDs must be positive.
pub fn schema_for(entries: &[Entry]) -> &'static str {
    let is_abbreviated = |entry: &Entry| debits_of(&entry.event).and_then(tail).is_some();
    if entries.iter().any(is_abbreviated) { SCHEMA } else { super::SCHEMA }
}

/// Replaces every abbreviated list with the complete one, which takes memory quadratic in the debits.
pub fn expand(header: &Header, entries: &mut [Entry]) {
    if header.schema == SCHEMA {
        let mut lists = DebitLists::new(header);
        for entry in entries {
            if let Some(list) = lists.observe(&entry.event) {
                set_debits(&mut entry.event, lists.to_vec(list));
            }
        }
    }
}

pub(super) fn value_of(event: &Event) -> Option<&Value> {
    match event {
        Event::Invoke(op) | Event::Ok(op) | Event::Fail(op) | Event::Info(op) => op.value.as_ref(),
        Event::Apply(apply) => apply.value.as_ref(),
        _ => None,
    }
}

/// Returns the debits of the record or write in `event`, if it has one.
pub(crate) fn debits_of(event: &Event) -> Option<&[DebitId]> {
    match (event, value_of(event)) {
        (Event::Recover(recover), _) => Some(&recover.record.debits),
        (_, Some(Value::Record(record))) => Some(&record.debits),
        (_, Some(Value::Write(write))) => Some(&write.debits),
        _ => None,
    }
}

/// Replaces the list that [`debits_of`] returns.
pub(crate) fn set_debits(event: &mut Event, debits: Vec<DebitId>) {
    let set = |record: &mut Arc<Record>, debits| *record = Arc::new(Record { debits, ..**record });
    match event {
        Event::Recover(recover) => set(&mut recover.record, debits),
        Event::Invoke(Op { value, .. })
        | Event::Ok(Op { value, .. })
        | Event::Fail(Op { value, .. })
        | Event::Info(Op { value, .. })
        | Event::Apply(Apply { value, .. }) => match value {
            Some(Value::Record(record)) => set(record, debits),
            Some(Value::Write(write)) => write.debits = debits,
            _ => {}
        },
        _ => {}
    }
}
