//! Detects numbers in a table whose point is either a decimal mark or a thousands separator.
//!
//! A German spreadsheet writes a hold of 50 s as `50.000` ms. Read as 50 ms, that can hide a double holder.
//! `read` passes each row to [`DecimalMarks`], and if the table suggests a decimal comma, `check` tries both
//! readings.

use std::borrow::Cow;

use fencepost_input::pattern::pattern;

use super::columns::Row;
use crate::options::Field;

/// The fields whose numbers may have a fraction.
const TIMES: [Field; 5] = [Field::Time, Field::Start, Field::End, Field::Held, Field::Ttl];

/// The evidence on the decimal mark in the times and durations of one table.
#[derive(Default)]
pub(super) struct DecimalMarks {
    /// Each column decides for itself, because a spreadsheet keeps a number that it cannot parse as text.
    columns: [Evidence; TIMES.len()],
}

/// The evidence in one column.
#[derive(Default)]
struct Evidence {
    /// The first number that has both readings, with its line.
    ambiguous: Option<(u64, String)>,
    /// Whether some number, such as `4.5`, can only have a decimal point.
    has_decimal_point: bool,
    /// Whether some number has a comma, such as `4,5`.
    has_decimal_comma: bool,
}

impl DecimalMarks {
    pub(super) fn add(&mut self, line: u64, row: &Row<'_>) {
        for (field, column) in TIMES.into_iter().zip(&mut self.columns) {
            let Some(cell) = row.get(field).and_then(|value| value.text()) else { continue };
            if may_be_grouped(cell) {
                column.ambiguous.get_or_insert_with(|| (line, cell.to_owned()));
            } else {
                column.has_decimal_point |= digits_around('.', cell).is_some();
                column.has_decimal_comma |= digits_around(',', cell).is_some();
            }
        }
    }

    /// Returns a number whose point may separate thousands, with its line. Spreadsheets put semicolons
    /// between the columns where the decimal mark is a comma.
    pub(super) fn ambiguous_number(self, has_semicolons: bool) -> Option<(u64, String)> {
        let suggests_comma =
            |column: &Evidence| column.has_decimal_comma || has_semicolons && !column.has_decimal_point;
        self.columns.into_iter().filter(suggests_comma).find_map(|column| column.ambiguous)
    }
}

/// Splits a number at `mark`. A unit may follow the number.
fn digits_around(mark: char, cell: &str) -> Option<(&str, &str)> {
    let (before, after) = cell.trim_end_matches(char::is_lowercase).trim_end().split_once(mark)?;
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_digits(before) && is_digits(after)).then_some((before, after))
}

/// Returns `true` if a number's point may separate thousands, as in `50.000` or `1.250 ms`, but not in
/// `0.750`.
pub(crate) fn may_be_grouped(cell: &str) -> bool {
    digits_around('.', cell)
        .is_some_and(|(before, after)| before.len() <= 3 && !before.starts_with('0') && after.len() == 3)
}

/// Rewrites a number from a table whose decimal mark is a comma: `4.500` as `4500`, and `4,500` as `4.500`.
pub(super) fn with_decimal_point(cell: &mut Cow<'_, str>) {
    // Only a whole cell that is a number, perhaps with a unit, as in `1.250,5 ms`. A date such as
    // `04.03.2025` must stay.
    if pattern!(r"^([0-9]+|[1-9][0-9]{0,2}(\.[0-9]{3}){1,2})(,[0-9]+)? ?[a-zµ]*$").is_match(cell) {
        *cell = cell.replace('.', "").replace(',', ".").into();
    }
}
