//! Tests for the ways in which the values of two runs can agree although their rows do not.
//!
//! `rules` builds its explanations from these. Most take a *surplus*: the rows of a trial less those of a
//! serial run, in which an added row is one that only the trial has, and a removed row is one that only the
//! serial run has.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::pattern::pattern;

use crate::record::Record;
use crate::record::exchange::{Exchange, Server};
use crate::record::state::{Cell, Place, Row, Rows};

/// The largest sum that counts as zero. Decimal amounts do not add up exactly in floating point.
const ROUNDING_ERROR: f64 = 1e-9;

/// The most instances in a trial: A, B and B's second run. Each is taken to draw one number from a counter.
const INSTANCES_MAX: u64 = 3;

/// Returns `true` if some changes increase the column or key `name` by one. A missing number counts as zero.
pub(crate) fn adds_one(changes: &Rows, name: &str) -> bool {
    changes.added().any(|new| {
        let old = changes.removed().find(|old| (&old.place, &old.key) == (&new.place, &new.key));
        let number = |row: &Row, column| row.value(column).and_then(|text| text.parse::<i64>().ok());
        let mut columns =
            new.cells.iter().map(|cell| cell.column.as_str()).filter(|column| new.name_of(column) == name);
        columns.any(|column| {
            number(new, column) == old.and_then(|old| number(old, column)).unwrap_or(0).checked_add(1)
        })
    })
}

/// Returns `true` if each column is either the same in all rows, or has the same sum in the added and the
/// removed ones. For example, `items` is 1 and 1 in the trial, and 2 and 0 in the serial run.
pub(crate) fn adds_up(surplus: &Rows) -> bool {
    surplus.removed().next().is_some_and(|sample| {
        sample.all_cells().all(|Cell { column, value }| {
            let amounts = surplus
                .iter()
                .map(|(row, count)| Some(row.value(column)?.parse::<f64>().ok()? * count as f64));
            surplus.iter().all(|(row, _)| row.value(column) == Some(value))
                || amounts.sum::<Option<f64>>().is_some_and(|sum| sum.abs() < ROUNDING_ERROR)
        })
    })
}

/// Returns the highest number that an instance drew from a Redis counter, if it then used that number in a
/// request, as it would an ID.
pub(crate) fn last_drawn_id(record: &Record) -> Option<u64> {
    let draws = record
        .exchanges
        .iter()
        .enumerate()
        .filter(|(_, sent)| sent.server == Server::Redis && sent.id.fingerprint.starts_with("INCR"));
    let (last, index) =
        draws.filter_map(|(index, draw)| Some((draw.response.parse::<u64>().ok()?, index))).max()?;
    let uses_number = |sent: &Exchange| {
        sent.text.split(|letter: char| !letter.is_ascii_alphanumeric()).any(|word| word == last.to_string())
    };
    let later = record.exchanges[index + 1..].iter();
    later.filter(|sent| sent.instance == record.exchanges[index].instance).any(uses_number).then_some(last)
}

/// Replaces each number that the instances of a trial can have drawn with `#`. If `last` is 7, those are 5, 6
/// and 7.
pub(crate) fn without_numbers(rows: &Rows, last: u64) -> Rows {
    let replace = |text: &str| {
        let is_drawn = |digits: &str| {
            digits.parse().is_ok_and(|number: u64| number <= last && number + INSTANCES_MAX > last)
        };
        let parts = text
            .as_bytes()
            .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
            .map(String::from_utf8_lossy);
        parts.map(|part| if is_drawn(&part) { "#".into() } else { part }).collect::<String>()
    };
    let mut replaced = Rows::default();
    for (row, count) in &rows.counts {
        let [key, cells] = [&row.key, &row.cells]
            .map(|cells| cells.iter().map(|cell| Cell::new(&cell.column, replace(&cell.value))).collect());
        replaced
            .add(Row { place: Place { name: replace(&row.place.name), ..row.place }, key, cells }, *count);
    }
    replaced
}

/// The occurrences of one word in one row of a surplus.
struct WordUse {
    /// The number of times that the row has the word.
    times: i64,
    /// The number of copies of the row. It is negative for a row of the serial run.
    copies: i64,
}

/// Returns `true` if several added rows of one place have the values of the removed ones, in another
/// arrangement.
///
/// `ids=1` and `ids=2` regroup `ids=1,2`, but `ids=1,2` and `ids=2` repeat a value. If the trial has more
/// calls or messages, their numbers need only have the same sum, as `did 1` and `did 2` have for `did 3`.
/// Stored numbers get no such allowance: balances of 90 and 110 instead of 80 and 120 are wrong.
pub(crate) fn is_regrouped(surplus: &Rows) -> bool {
    let added: i64 = surplus.iter().map(|(_, count)| count.max(0)).sum();
    let Some(sample) = surplus.removed().next().filter(|_| added > 1) else { return false };
    let may_add_up = !sample.place.server.is_store() && surplus.growth() > 0;
    sample.all_cells().all(|Cell { column, .. }| {
        // The rows in which each word of this column occurs.
        let mut words = BTreeMap::<&str, BTreeMap<&Row, WordUse>>::new();
        for (row, copies) in surplus.iter() {
            for word in pattern!(r"-?[\w.]+").find_iter(row.value(column).unwrap_or_default()) {
                let uses = words.entry(word.as_str()).or_default();
                uses.entry(row).or_insert(WordUse { times: 0, copies }).times += 1;
            }
        }
        // A word that every row has equally often is part of their format.
        let rows = surplus.iter().count();
        words.retain(|_, uses| {
            uses.len() < rows || uses.values().map(|used| used.times).collect::<BTreeSet<_>>().len() > 1
        });
        // Each other word must occur as often in the trial as in the serial run, unless it is a number that
        // may add up.
        let balances = words
            .iter()
            .map(|(word, uses)| (word, uses.values().map(|used| used.times * used.copies).sum::<i64>()));
        let amounts = balances
            .filter(|(_, balance)| *balance != 0)
            .map(|(word, balance)| Some(word.parse::<f64>().ok().filter(|_| may_add_up)? * balance as f64));
        amounts.sum::<Option<f64>>().is_some_and(|sum| sum.abs() < ROUNDING_ERROR)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_regrouped_only_if_none_is_lost_or_repeated() {
        for (server, actual, expected, is_alike) in [
            (Server::Http, "ids=1;ids=2", "ids=1,2", true),
            (Server::Http, "did 1 of 9;did 2 of 9", "did 3 of 9", true),
            (Server::Http, "ids=a;ids=a", "ids=a,b", false),
            (Server::Http, "ids=1,2;ids=2", "ids=1,2", false),
            (Server::Redis, "a 1;b 2", "a 2;b 1", true),
            (Server::Redis, "a 1;b 1", "a 2;b 1", false),
            (Server::Redis, "a 90;b 110", "a 80;b 120", false),
            (Server::Redis, "a -5;b -6", "a 5;b 6", false),
        ] {
            let rows = |texts: &str| {
                let mut state = crate::record::state::State::default();
                texts.split(';').for_each(|text| state.add_sent(server, "place".to_owned(), text));
                state.rows
            };
            assert_eq!(is_regrouped(&rows(actual).minus(&rows(expected))), is_alike, "{actual}");
        }
    }
}
