//! States how the data of one run differs from that of another, in the terms of the report.
//!
//! Subtracting one set of rows from the other leaves surplus rows and missing rows. A surplus row and a
//! missing row with the same key are one row with changed values, such as "`accounts.balance` is 990 instead
//! of 980". Any other row is a difference in a count, such as "2 rows instead of 1". Each difference also
//! gets a [`Harm`]: doubled, lost or just different.

use super::noise::VARIES;
use crate::record::mask::SERIAL_ID;
use crate::record::state::{Cell, Row, Rows};
use crate::result::{Difference, Harm};

/// The most missing rows among which the partner of a surplus row is sought. The search is quadratic, and a
/// run can change thousands of rows.
const SEARCH_MAX: usize = 200;

/// Returns the values and the numbers of rows in which `actual` differs from `expected`, sorted by their
/// harm.
pub(crate) fn differences(actual: &Rows, expected: &Rows) -> Vec<Difference> {
    let difference = actual.minus(expected);
    let mut missing: Vec<_> = difference.removed().collect();
    let (mut surplus, mut found) = (Vec::new(), Vec::new());
    for row in difference.added() {
        // Without a primary key, any row of the same place may be the partner, and the most similar one is
        // taken.
        let is_partner =
            |other: &Row| other.place == row.place && (other.key == row.key || row.cells.is_empty());
        let equal_cells =
            |other: &Row| row.all_cells().zip(other.all_cells()).filter(|(a, b)| a == b).count();
        let partners = missing.iter().enumerate().take(SEARCH_MAX).filter(|(_, other)| is_partner(other));
        let best = partners.max_by_key(|(_, other)| equal_cells(other)).map(|(index, _)| index);
        // If the two differ in their numbers of copies, that is more than a changed value.
        match best.filter(|index| difference.counts[missing[*index]] == -difference.counts[row]) {
            Some(index) => {
                let initial = actual
                    .removed()
                    .chain(expected.removed())
                    .find(|prepared| (&prepared.place, &prepared.key) == (&row.place, &row.key));
                found.extend(changed_values(row, missing.remove(index), initial));
            }
            None => surplus.push(row),
        }
    }
    let counted = surplus.into_iter().chain(missing).map(|row| {
        let [actual, expected] = [actual, expected].map(|rows| rows.counts.get(row).copied().unwrap_or(0));
        // A negative count is a prepared row that is gone. Adding those back turns both changes into numbers
        // of rows.
        let prepared = -actual.min(expected).min(0);
        Difference {
            storage: row.place.server.storage(),
            place: row.place.name.clone(),
            name: row.place.name.clone(),
            row: describe(row.all_cells()),
            is_message: row.place.server.is_channel(),
            is_count: true,
            is_link: false,
            actual: (actual + prepared).to_string(),
            expected: (expected + prepared).to_string(),
            // An extra row is doubled only if a serial run has one like it. A prepared row that is wrongly
            // kept or deleted is neither doubled nor lost.
            harm: match (actual > expected, prepared > 0) {
                (true, false) if expected > 0 => Harm::Doubled,
                (false, false) => Harm::Lost,
                _ => Harm::Different,
            },
        }
    });
    found.extend(counted);
    found.sort_by_key(|difference| difference.harm);
    found.dedup();
    found
}

/// Returns the amount by which a number is higher than expected, or `None` for any other difference.
pub(crate) fn excess(difference: &Difference) -> Option<f64> {
    let Difference { actual, expected, is_count: false, .. } = difference else { return None };
    Some(actual.parse::<f64>().ok()? - expected.parse::<f64>().ok()?)
}

/// Returns a difference for each column in which two versions of a row differ. `initial` is the prepared
/// version.
fn changed_values<'r>(
    actual: &'r Row,
    expected: &'r Row,
    initial: Option<&'r Row>,
) -> impl Iterator<Item = Difference> {
    let added = actual.all_cells().filter(|cell| expected.value(&cell.column).is_none());
    expected.all_cells().chain(added).filter_map(move |Cell { column, .. }| {
        let [value, wanted] = [actual, expected].map(|row| row.value(column).unwrap_or("no such column"));
        // A Redis key or member that was not prepared starts from zero. A new row of a table may hold any
        // amount.
        let start =
            initial.and_then(|row| row.value(column)).or((!actual.place.server.is_database()).then_some("0"));
        let harm = start.and_then(|start| harm_of(start, value, wanted)).unwrap_or(Harm::Different);
        (value != wanted).then(|| difference_in(actual, column, [value, wanted].map(str::to_owned), harm))
    })
}

/// Returns the difference between the actual and the expected value of one cell.
pub(super) fn difference_in(
    row: &Row,
    column: &str,
    [actual, expected]: [String; 2],
    harm: Harm,
) -> Difference {
    let server = row.place.server;
    Difference {
        storage: server.storage(),
        place: row.place.name.clone(),
        name: row.name_of(column),
        row: describe(row.key.iter().filter(|_| server.is_database() && !row.cells.is_empty())),
        is_message: server.is_channel(),
        is_count: false,
        is_link: false,
        actual,
        expected,
        harm,
    }
}

/// Compares the distances that a number, or the length of a list or an object, has moved from its start.
///
/// From 1000, a value of 990 instead of 980 has moved too little, so a change is lost. 970 has moved too far,
/// so one is doubled. Returns `None` if the values have no size, if the expected one has not moved, or if
/// both have moved as far.
fn harm_of(start: &str, actual: &str, expected: &str) -> Option<Harm> {
    let size = |text: &str| text.parse().ok().or(text.starts_with(['[', '{']).then_some(text.len() as f64));
    let share = (size(actual)? - size(start)?) / (size(expected)? - size(start)?);
    match share {
        _ if !share.is_finite() => None,
        ..1.0 => Some(Harm::Lost),
        _ => (share > 1.0).then_some(Harm::Doubled),
    }
}

/// Returns cells as text, such as `id = 1, state = new`.
pub(super) fn describe<'c>(cells: impl Iterator<Item = &'c Cell>) -> String {
    // A value that is masked as a whole says nothing.
    let cells = cells
        .filter(|cell| !["<time>", "<uuid>", "<random>", SERIAL_ID, VARIES].contains(&cell.value.as_str()));
    cells.map(|Cell { column, value }| format!("{column} = {value}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::exchange::Server;
    use crate::record::state::Place;

    /// Returns rows of one table, given the ID, the balance and the count of each.
    fn rows(rows: &[(&str, &str, i64)]) -> Rows {
        let place = Place { server: Server::Postgres, name: "t".to_owned() };
        let cell = |column: &str, value: &str| vec![Cell::new(column, value)];
        Rows {
            counts: rows
                .iter()
                .map(|&(id, balance, count)| {
                    (Row { place: place.clone(), key: cell("id", id), cells: cell("n", balance) }, count)
                })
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
            let [found] = &differences(&actual, &expected)[..] else { panic!("{actual:?}") };
            assert_eq!(
                (found.name.as_str(), found.actual.as_str(), found.expected.as_str(), found.harm),
                wanted
            );
        }
        assert_eq!(differences(&debited("990"), &debited("990")), []);
    }
}
