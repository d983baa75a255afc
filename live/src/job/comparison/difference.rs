//! States how the data of one run differs from that of another.

use fencepost_scenarios::internal::job::{Difference, Harm};

use super::noise::VARIES;
use crate::job::record::mask::SERIAL_ID;
use crate::job::record::state::{Cell, Row, Rows};

/// The most rows among which the partner of a row is sought.
const SEARCH_MAX: usize = 200;

/// Returns the values and the numbers of rows in which `actual` differs from `expected`.
pub(crate) fn differences(actual: &Rows, expected: &Rows) -> Vec<Difference> {
    let difference = actual.minus(expected);
    let (mut missing, mut surplus) = (Vec::from_iter(difference.removed()), Vec::new());
    let mut found = Vec::new();
    for row in difference.added() {
        let is_partner =
            |other: &Row| other.place == row.place && (other.key == row.key || row.cells.is_empty());
        let likeness = |other: &Row| row.all_cells().zip(other.all_cells()).filter(|(a, b)| a == b).count();
        let partners = missing.iter().enumerate().take(SEARCH_MAX).filter(|it| is_partner(it.1));
        let best = partners.max_by_key(|it| likeness(it.1)).map(|it| it.0);
        // A surplus that is larger than its counterpart is more than a changed value.
        match best.filter(|it| difference.counts[missing[*it]] == -difference.counts[row]) {
            Some(index) => {
                let initial = actual
                    .removed()
                    .chain(expected.removed())
                    .find(|it| (&it.place, &it.key) == (&row.place, &row.key));
                found.extend(changed_values(row, missing.remove(index), initial));
            }
            None => surplus.push(row),
        }
    }
    let counted = surplus.into_iter().chain(missing).map(|row| {
        let [actual, expected] = [actual, expected].map(|it| it.counts.get(row).copied().unwrap_or(0));
        // A negative count is a prepared row that is gone.
        let prepared = -actual.min(expected).min(0);
        Difference {
            storage: row.place.server.storage(),
            place: row.place.name.clone(),
            name: row.place.name.clone(),
            row: describe(row.all_cells()),
            is_message: row.place.server.is_channel(),
            is_count: true,
            actual: (actual + prepared).to_string(),
            expected: (expected + prepared).to_string(),
            harm: match (actual > expected, prepared > 0) {
                (true, false) if expected > 0 => Harm::Doubled,
                (false, false) => Harm::Lost,
                _ => Harm::Different,
            },
        }
    });
    found.extend(counted);
    found.sort_by_key(|it| it.harm);
    found.dedup();
    found
}

/// Returns the amount by which a number is higher than expected, or `None` for any other difference.
pub(crate) fn excess(difference: &Difference) -> Option<f64> {
    let Difference { actual, expected, is_count: false, .. } = difference else { return None };
    Some(actual.parse::<f64>().ok()? - expected.parse::<f64>().ok()?)
}

fn changed_values<'r>(
    actual: &'r Row,
    expected: &'r Row,
    initial: Option<&'r Row>,
) -> impl Iterator<Item = Difference> {
    let added = actual.all_cells().filter(|cell| expected.value(&cell.column).is_none());
    expected.all_cells().chain(added).filter_map(move |Cell { column, .. }| {
        let [value, wanted] = [actual, expected].map(|it| it.value(column).unwrap_or("no such column"));
        // Only a key or a member starts from nothing. A new row may hold any amount.
        let start =
            initial.and_then(|it| it.value(column)).or((!actual.place.server.is_database()).then_some("0"));
        (value != wanted).then(|| Difference {
            storage: actual.place.server.storage(),
            place: actual.place.name.clone(),
            name: actual.name_of(column),
            row: describe(
                actual.key.iter().filter(|_| actual.place.server.is_database() && !actual.cells.is_empty()),
            ),
            is_message: actual.place.server.is_channel(),
            is_count: false,
            actual: value.to_owned(),
            expected: wanted.to_owned(),
            harm: start.and_then(|start| harm_of(start, value, wanted)).unwrap_or(Harm::Different),
        })
    })
}

/// Compares the distances that a number, or the length of a list, has moved from its start.
fn harm_of(start: &str, actual: &str, expected: &str) -> Option<Harm> {
    let size = |text: &str| text.parse().ok().or(text.starts_with(['[', '{']).then_some(text.len() as f64));
    let share = (size(actual)? - size(start)?) / (size(expected)? - size(start)?);
    match share {
        _ if !share.is_finite() => None,
        ..1.0 => Some(Harm::Lost),
        _ => (share > 1.0).then_some(Harm::Doubled),
    }
}

fn describe<'c>(cells: impl Iterator<Item = &'c Cell>) -> String {
    // A value that is masked as a whole says nothing.
    let cells = cells
        .filter(|cell| !["<time>", "<uuid>", "<random>", SERIAL_ID, VARIES].contains(&cell.value.as_str()));
    Vec::from_iter(cells.map(|Cell { column, value }| format!("{column} = {value}"))).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::record::exchange::Server;
    use crate::job::record::state::Place;

    /// Takes each row's ID, balance and count.
    fn rows(rows: &[(&str, &str, i64)]) -> Rows {
        let place = Place { server: Server::Postgres, name: "t".to_owned() };
        let cell = |column: &str, value: &str| vec![Cell::new(column, value)];
        Rows {
            counts: rows
                .iter()
                .map(|it| (Row { place: place.clone(), key: cell("id", it.0), cells: cell("n", it.1) }, it.2))
                .collect(),
        }
    }

    #[test]
    fn a_difference_is_a_changed_value_or_a_number_of_rows() {
        let debited = |balance| rows(&[("1", "1000", -1), ("1", balance, 1)]);
        for (actual, expected, wanted) in [
            (debited("990"), debited("980"), ("t.n", "990", "980", Harm::Lost)),
            (debited("980"), debited("990"), ("t.n", "980", "990", Harm::Doubled)),
            (rows(&[]), debited("990"), ("t.n", "1000", "990", Harm::Lost)),
            (rows(&[("<id>", "5", 2)]), rows(&[("<id>", "5", 1)]), ("t", "2", "1", Harm::Doubled)),
            (rows(&[]), rows(&[("1", "5", -1)]), ("t", "1", "0", Harm::Different)),
        ] {
            let [it] = &differences(&actual, &expected)[..] else { panic!("{actual:?}") };
            assert_eq!((it.name.as_str(), it.actual.as_str(), it.expected.as_str(), it.harm), wanted);
        }
        assert_eq!(differences(&debited("990"), &debited("990")), []);
    }
}
