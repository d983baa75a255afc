//! Finds the stale reads of a failed run, by comparing their answers with those of a serial run.
//!
//! ```text
//!                                    in the race    after the other instance
//! SELECT price FROM products         1900           1900
//! SELECT id, used FROM quotas        1, 7341        1, 7342         stale: used = 7341
//! ```
//!
//! Most stale reads do no harm. `cause` finds the one that does by experiment.

use std::collections::BTreeSet;

use super::access::Verb;
use super::cycle::{History, Operation};
use crate::record::exchange::Exchange;
use crate::record::mask::Mask;
use crate::result::StaleValue;

/// The most values that are shown of one read.
const VALUES_MAX: usize = 3;

/// A read whose answer may not be the one that it gets once the other instance has finished.
#[derive(Clone)]
pub(crate) struct StaleAnswer {
    /// The index of its exchange in the record.
    pub(crate) index: usize,
    /// The parts that differ. It is empty if no serial run shows them.
    pub(crate) values: Vec<StaleValue>,
    /// The number of rows that it gets if it waits for the other instance, once that has been tried.
    pub(crate) rows_after_wait: Option<usize>,
}

impl StaleAnswer {
    /// Returns a text such as `1 row (2 rows if it waits)`, if no values show what the read has missed and that does.
    pub(crate) fn missed_rows(&self, read: &Exchange) -> Option<String> {
        let (count, later) = (read.returned.as_ref()?.count, self.rows_after_wait?);
        (self.values.is_empty() && count != later)
            .then(|| format!("{} ({} if it waits)", rows(count), rows(later)))
    }
}

/// Returns the stale reads of an instance, in order. `serial` has its requests when it runs after the other.
///
/// A time or a random ID differs between any two runs, and a serial run may ask for other rows or lack the read.
/// A read therefore also counts if the other instance has written data of that name meanwhile.
pub(crate) fn stale_answers(
    history: &History<'_>,
    reader: usize,
    serial: &[Exchange],
    mask: &Mask,
) -> Vec<StaleAnswer> {
    let overlapped: BTreeSet<usize> = history.stale_reads().iter().map(|stale| stale.read.index).collect();
    let stale_answer = |read: &Operation<'_>| {
        let (index, sent) = (read.index, read.sent);
        let answer = |values| StaleAnswer { index, values, rows_after_wait: None };
        let Some(expected) = serial.iter().find(|other| other.id == sent.id) else {
            return overlapped.contains(&index).then(|| answer(Vec::new()));
        };
        let mut values = differing(read, expected);
        let is_certain = |value: &StaleValue| mask.text(&value.serial) != mask.text(&value.actual);
        if values.iter().any(is_certain) {
            values.retain(is_certain);
        } else if !overlapped.contains(&index) {
            return None;
        }
        // The answer to another question would mislead.
        values.truncate(if sent.masked_text == expected.masked_text { VALUES_MAX } else { 0 });
        Some(answer(values))
    };
    let is_read = |operation: &&Operation<'_>| {
        (operation.sent.instance, operation.access.verb) == (reader, Verb::Read)
            && operation.sent.ended.is_some()
    };
    let mut answers: Vec<_> = history.operations.iter().filter(is_read).filter_map(stale_answer).collect();
    // A join is one read of several tables.
    answers.dedup_by_key(|answer| answer.index);
    answers
}

/// Returns the parts of a read's answer that another answer has otherwise.
fn differing(read: &Operation<'_>, expected: &Exchange) -> Vec<StaleValue> {
    let value = |name: &str, actual: &String, serial: &String| {
        (actual != serial).then(|| StaleValue {
            name: name.to_owned(),
            actual: actual.clone(),
            serial: serial.clone(),
        })
    };
    let Some((own, other)) = read.sent.returned.as_ref().zip(expected.returned.as_ref()) else {
        let key = if read.sent.server.is_database() { "" } else { &read.access.place };
        return Vec::from_iter(value(key, &read.sent.response, &expected.response));
    };
    if own.count != other.count {
        return Vec::from_iter(value("", &rows(own.count), &rows(other.count)));
    }
    // PostgreSQL calls the column of an expression `?column?`.
    let name =
        |index: usize| own.columns.get(index).filter(|name| *name != "?column?").map_or("", String::as_str);
    let cells = own.rows.iter().zip(&other.rows).flat_map(|(own, other)| own.iter().zip(other).enumerate());
    cells.filter_map(|(index, (actual, serial))| value(name(index), actual, serial)).collect()
}

fn rows(count: usize) -> String {
    match count {
        0 => "no row".to_owned(),
        1 => "1 row".to_owned(),
        count => format!("{count} rows"),
    }
}
