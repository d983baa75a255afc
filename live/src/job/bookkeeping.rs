//! Recognises the differences that a correct job can cause when it retries, gives up or notes a conflict.

use fencepost_scenarios::internal::job::Difference;

use super::exchange::Server;
use super::profile::Profile;
use super::record::Record;
use super::state::{Place, Row, Rows};

/// Returns `true` if two sets of rows differ only in the IDs that a run has drawn from a Redis counter.
pub(super) fn is_renumbered(record: &Record, actual: &Rows, expected: &Rows) -> bool {
    drawn_numbers(record).is_some_and(|last| without_numbers(actual, last) == without_numbers(expected, last))
}

/// Returns the last number that an instance drew from a Redis counter, if it then used that number, as it would an ID.
fn drawn_numbers(record: &Record) -> Option<u64> {
    let draws = record
        .exchanges
        .iter()
        .enumerate()
        .filter(|it| it.1.server == Server::Redis && it.1.stop.shape.starts_with("INCR"));
    let (last, index) =
        draws.filter_map(|(index, it)| Some((it.response.parse::<u64>().ok()?, index))).max()?;
    let mut later =
        record.exchanges[index + 1..].iter().filter(|it| it.instance == record.exchanges[index].instance);
    later
        .any(|it| it.text.split(|it: char| !it.is_ascii_alphanumeric()).any(|word| word == last.to_string()))
        .then_some(last)
}

/// Replaces the numbers that three instances can have drawn, up to `last`.
fn without_numbers(rows: &Rows, last: u64) -> Rows {
    let replace = |text: &str| {
        let is_drawn = |digits: &str| digits.parse().is_ok_and(|it: u64| it <= last && it + 3 > last);
        let parts = text
            .as_bytes()
            .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
            .map(String::from_utf8_lossy);
        parts.map(|it| if is_drawn(&it) { "#".into() } else { it }).collect::<String>()
    };
    let mut replaced = Rows::default();
    for (row, count) in &rows.0 {
        let [key, cells] = [&row.key, &row.cells]
            .map(|cells| cells.iter().map(|it| (it.0.clone(), replace(&it.1))).collect());
        replaced
            .add(Row { place: Place { name: replace(&row.place.name), ..row.place }, key, cells }, *count);
    }
    replaced
}

/// Returns `true` for a counter that is higher, or for data that no serial run touches.
pub(super) fn is_note(difference: &Difference, profile: &Profile) -> bool {
    let Difference { place, name, actual, expected, is_count, .. } = difference;
    let is_higher = actual.parse::<i64>().ok().zip(expected.parse::<i64>().ok()).is_some_and(|(a, b)| a > b);
    // New rows touch all columns of their table.
    let is_touched =
        profile.touched.iter().any(|it| it.0 == *place && (*is_count || it.1 == *name || it.1 == it.0));
    !is_touched || !is_count && is_higher && profile.counters.contains(name)
}
