//! Footnotes of the tables: those that a row needs, numbered from 1.

use fencepost_scenarios::RowResult;

use crate::claim::Claim;
use crate::numbers::wrapped;

/// What a verdict alone does not say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Note {
    Luck,
    NotGuaranteed,
    ReadsUnseen,
    Unknown,
    CutOff,
}

impl Note {
    const ALL: [Note; 5] = [Note::Luck, Note::NotGuaranteed, Note::ReadsUnseen, Note::Unknown, Note::CutOff];

    fn is_for(self, row: &RowResult) -> bool {
        match self {
            Note::Luck => Claim::of(row) == Claim::ByLuck,
            Note::NotGuaranteed => Claim::of(row) == Claim::NotGuaranteed,
            Note::ReadsUnseen => Claim::of(row) == Claim::ReadsUnseen,
            Note::Unknown => Claim::of(row) == Claim::Unknown,
            Note::CutOff => Claim::of(row) != Claim::Unknown && row.is_often_cut_off(),
        }
    }

    fn text(self) -> &'static str {
        match self {
            Note::Luck => {
                "nothing was missing in the end, but two workers held the lock at once, or were granted it, and this \
                 resource checks nothing or compares faulty tokens, or what was overwritten was written back: luck, not safety"
            }
            Note::NotGuaranteed => {
                "not guaranteed: no invoice was charged twice here, but only an idempotency key stored with the \
                 charge promises that (a reply can be lost, and the client ask again)"
            }
            Note::ReadsUnseen => {
                "not guaranteed: nothing was lost here, but this fence does not look at reads. Who has read before a \
                 late write comes overwrites it: more seeds may show that"
            }
            Note::Unknown => {
                "unknown: nothing was done, nothing went wrong, or the time was too short: INCONCLUSIVE below says \
                 which"
            }
            Note::CutOff => {
                "cut off: one in ten or more of the runs that could show harm met their time limit before all was \
                 done, and nobody knows what would have come of them (`--set limit=…` gives them more time)"
            }
        }
    }
}

/// The footnotes of some rows.
#[derive(Clone, Debug)]
pub(crate) struct Notes(Vec<Note>);

impl Notes {
    pub(crate) fn of(rows: &[RowResult]) -> Notes {
        let is_needed = |note: &Note| rows.iter().any(|row| note.is_for(row));
        Notes(Note::ALL.into_iter().filter(is_needed).collect())
    }

    /// What stands behind the verdict of a row: ` [1]`, ` [1,2]` or nothing.
    pub(crate) fn marks(&self, row: &RowResult) -> String {
        let numbered = (1..).zip(&self.0).filter(|(_, note)| note.is_for(row));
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
