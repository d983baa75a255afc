//! Numbered footnotes for the verbose tables.

use fencepost_scenarios::RowResult;

use crate::claim::Claim;
use crate::numbers::wrapped;

/// A caveat on a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Note {
    ByChance,
    NotGuaranteed,
    ReadsUnseen,
    Unknown,
    Truncated,
}

impl Note {
    const ALL: [Note; 5] =
        [Note::ByChance, Note::NotGuaranteed, Note::ReadsUnseen, Note::Unknown, Note::Truncated];

    fn applies_to(self, row: &RowResult) -> bool {
        match self {
            Note::ByChance => Claim::of(row) == Claim::ByLuck,
            Note::NotGuaranteed => Claim::of(row) == Claim::NotGuaranteed,
            Note::ReadsUnseen => Claim::of(row) == Claim::ReadsUnseen,
            Note::Unknown => Claim::of(row) == Claim::Unknown,
            Note::Truncated => Claim::of(row) != Claim::Unknown && row.is_often_cut_off(),
        }
    }

    fn text(self) -> &'static str {
        match self {
            Note::ByChance => {
                "by chance: the final ledger is correct, but the lock had two holders or grants while the \
                 resource checked nothing or compared faulty tokens, or an overwritten update happened to \
                 be restored"
            }
            Note::NotGuaranteed => {
                "not guaranteed: no invoice was charged twice here, but only an idempotency key stored with \
                 the charge guarantees that (a client may retry after a lost response)"
            }
            Note::ReadsUnseen => {
                "not guaranteed: nothing was lost here, but this fence does not check reads. A holder that \
                 reads before a stale write arrives overwrites it, which more seeds may show"
            }
            Note::Unknown => {
                "unknown: no write was accepted, a fault did not fire, or the runs were too short; see \
                 INCONCLUSIVE below"
            }
            Note::Truncated => {
                "truncated: at least 10 % of the runs that could show an anomaly hit the time limit, so \
                 their outcome is unknown (raise it with `--set limit=…`)"
            }
        }
    }
}

/// The footnotes that apply to at least one row.
#[derive(Clone, Debug)]
pub(crate) struct Notes(Vec<Note>);

impl Notes {
    pub(crate) fn of(rows: &[RowResult]) -> Notes {
        let is_needed = |note: &Note| rows.iter().any(|row| note.applies_to(row));
        Notes(Note::ALL.into_iter().filter(is_needed).collect())
    }

    /// Returns the footnote marks for a row: ` [1]`, ` [1,2]` or an empty string.
    pub(crate) fn marks(&self, row: &RowResult) -> String {
        let numbered = (1..).zip(&self.0).filter(|(_, note)| note.applies_to(row));
        let numbers: Vec<String> = numbered.map(|(number, _)| number.to_string()).collect();
        if numbers.is_empty() { String::new() } else { format!(" [{}]", numbers.join(",")) }
    }

    pub(crate) fn text(&self, width: usize) -> String {
        let line = |(number, note): (usize, &Note)| {
            wrapped(&format!("[{number}] {}", note.text()), width, "", "    ") + "\n"
        };
        (1..).zip(&self.0).map(line).collect()
    }
}
