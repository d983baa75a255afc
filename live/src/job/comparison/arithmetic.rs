//! The ways in which the values of two runs can agree although their rows do not.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_logs::internal::pattern;

use crate::job::record::Record;
use crate::job::record::exchange::Server;
use crate::job::record::state::{Cell, Place, Row, Rows};

/// Returns `true` if some changes increase a number by one.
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

/// Returns `true` if each column is the same in all rows, or has the same sum in those that are added and removed.
pub(crate) fn adds_up(surplus: &Rows) -> bool {
    surplus.removed().next().is_some_and(|sample| {
        sample.all_cells().all(|Cell { column, value }| {
            let amounts = surplus
                .iter()
                .map(|(row, count)| Some(row.value(column)?.parse::<f64>().ok()? * count as f64));
            surplus.iter().all(|(row, _)| row.value(column) == Some(value))
                || amounts.sum::<Option<f64>>().is_some_and(|sum| sum.abs() < 1e-9)
        })
    })
}

/// Returns the last number that an instance drew from a Redis counter, if it then used that number, as it would an ID.
pub(crate) fn drawn_numbers(record: &Record) -> Option<u64> {
    let draws = record
        .exchanges
        .iter()
        .enumerate()
        .filter(|it| it.1.server == Server::Redis && it.1.id.fingerprint.starts_with("INCR"));
    let (last, index) =
        draws.filter_map(|(index, it)| Some((it.response.parse::<u64>().ok()?, index))).max()?;
    let mut later =
        record.exchanges[index + 1..].iter().filter(|it| it.instance == record.exchanges[index].instance);
    later
        .any(|it| it.text.split(|it: char| !it.is_ascii_alphanumeric()).any(|word| word == last.to_string()))
        .then_some(last)
}

/// Replaces the numbers that three instances can have drawn, up to `last`.
pub(crate) fn without_numbers(rows: &Rows, last: u64) -> Rows {
    let replace = |text: &str| {
        let is_drawn = |digits: &str| digits.parse().is_ok_and(|it: u64| it <= last && it + 3 > last);
        let parts = text
            .as_bytes()
            .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
            .map(String::from_utf8_lossy);
        parts.map(|it| if is_drawn(&it) { "#".into() } else { it }).collect::<String>()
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

/// Returns `true` if several added rows of one place have the values of the removed ones, in another arrangement.
/// Where there are more calls or messages, their numbers need only have the same sum.
pub(crate) fn is_regrouped(surplus: &Rows) -> bool {
    let added: i64 = surplus.iter().map(|(_, count)| count.max(0)).sum();
    let Some(sample) = surplus.removed().next().filter(|_| added > 1) else { return false };
    let may_add_up = !sample.place.server.is_store() && surplus.growth() > 0;
    sample.all_cells().all(|Cell { column, .. }| {
        // The number of times that each word occurs in each row, with the copies of that row.
        let mut words = BTreeMap::<&str, BTreeMap<&Row, (i64, i64)>>::new();
        for (row, copies) in surplus.iter() {
            for word in pattern!(r"-?[\w.]+").find_iter(row.value(column).unwrap_or_default()) {
                let (times, _) = words.entry(word.as_str()).or_default().entry(row).or_insert((0, copies));
                *times += 1;
            }
        }
        // A word that every row has equally often is part of their format.
        let rows = surplus.iter().count();
        words.retain(|_, uses| {
            uses.len() < rows || BTreeSet::from_iter(uses.values().map(|(times, _)| times)).len() > 1
        });
        let balances = words
            .iter()
            .map(|(word, uses)| (word, uses.values().map(|(times, copies)| times * copies).sum::<i64>()));
        let amounts = balances
            .filter(|(_, balance)| *balance != 0)
            .map(|(word, balance)| Some(word.parse::<f64>().ok().filter(|_| may_add_up)? * balance as f64));
        amounts.sum::<Option<f64>>().is_some_and(|sum| sum.abs() < 1e-9)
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
                let mut state = crate::job::record::state::State::default();
                texts.split(';').for_each(|text| state.add_sent(server, "place".to_owned(), text));
                state.rows
            };
            assert_eq!(is_regrouped(&rows(actual).minus(&rows(expected))), is_alike, "{actual}");
        }
    }
}
