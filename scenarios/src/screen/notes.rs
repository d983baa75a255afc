//! Numbered footnotes for the verbose tables.

use crate::RowResult;
use crate::screen::claim::caveat;
use crate::screen::grouping::group;
use crate::verdict::{Basis, Verdicts};

const TRUNCATED: &str = "truncated: at least 10 % of the runs that could show an anomaly hit the time limit, so \
    their outcome is unknown (raise it with `--set limit=…`)";

/// The footnotes that apply to at least one row.
#[derive(Clone, Debug)]
pub(crate) struct Notes {
    /// The distinct texts, in the order of their numbers.
    texts: Vec<&'static str>,
}

/// Returns the footnotes of one row. An untested row is already explained as such, so it gets none on the time limit.
fn notes_of_row(row: &RowResult, basis: Basis) -> impl Iterator<Item = &'static str> {
    let is_truncated = basis != Basis::Untested && row.is_often_cut_off();
    caveat(basis).into_iter().chain(is_truncated.then_some(TRUNCATED))
}

impl Notes {
    pub(crate) fn of(rows: &[RowResult], verdicts: &Verdicts<'_>) -> Notes {
        let all = rows.iter().flat_map(|row| notes_of_row(row, verdicts.basis(row.row)));
        Notes { texts: group(all.map(|note| (note, ()))).into_iter().map(|(note, _)| note).collect() }
    }

    /// Returns the footnote marks for a row: ` [1]`, ` [1,2]` or an empty string.
    pub(crate) fn marks(&self, row: &RowResult, basis: Basis) -> String {
        let applies = |note: &str| notes_of_row(row, basis).any(|own| own == note);
        let numbered = (1..).zip(&self.texts).filter(|(_, note)| applies(note));
        let numbers: Vec<String> = numbered.map(|(number, _)| number.to_string()).collect();
        if numbers.is_empty() { String::new() } else { format!(" [{}]", numbers.join(",")) }
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        (1..).zip(&self.texts).map(|(number, note)| format!("[{number}] {note}"))
    }
}
