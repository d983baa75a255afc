//! The parts of a report card, from which each format takes what it has room for.

use fencepost_reports::document::{Block, CheckRow, Section};
use fencepost_reports::outcome::CheckOutcome;
use fencepost_reports::render;
use fencepost_reports::signal::Label;

use super::{Card, Line};
use crate::library::result::Audit;

const TRACE_TITLE: &str = "Requests without a fault";
pub(crate) const ERRORS_TITLE: &str = "Adapter errors (most are expected under faults)";
/// The adapter errors that a pull request or a CI summary lists.
const ERRORS_SHOWN: usize = 10;

/// The detail in which a card shows its cautions. A defect always has a section with its evidence.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cautions {
    /// A caution is explained in its row.
    InRow,
    /// It has a section without evidence.
    Explained,
    /// That section has the evidence, collapsed.
    Collapsed,
    /// It is shown like a defect.
    InFull,
}

/// Renders an audit as GitHub-flavoured Markdown.
pub fn markdown(audit: &Audit) -> String {
    let card = Card::new(audit);
    render::markdown::render(
        &[card.opening(), card.results(Cautions::Explained), card.appendix(ERRORS_SHOWN)].concat(),
        2,
    )
}

impl Card {
    /// Returns the title and the conclusion.
    pub(crate) fn opening(&self) -> Vec<Block> {
        let answer = Label::new(&self.conclusion.answer, self.conclusion.signal);
        vec![
            Block::Title(self.title()),
            Block::led(answer, ""),
            Block::text(self.conclusion.details()),
            Block::Gap,
        ]
    }

    /// Returns a row for each check, and then the sections of those that failed.
    pub(crate) fn results(&self, cautions: Cautions) -> Vec<Block> {
        let has_section =
            |line: &Line| line.outcome.is_finding() && (cautions != Cautions::InRow || !line.is_caution());
        let row = |line: &Line| {
            let is_long = line.outcome == CheckOutcome::Caution && cautions == Cautions::InRow;
            let text = if is_long {
                format!("{} {}", line.explanation, line.check.repair())
            } else {
                line.summary()
            };
            CheckRow {
                result: line.outcome.label(),
                name: line.check.name(),
                text,
                is_long,
                has_section: has_section(line),
            }
        };
        let groups = self.groups.iter().map(|group| (group.title, group.lines.iter().map(row).collect()));
        let sections = self.lines().filter(|line| has_section(line)).map(|line| line.section(cautions));
        [Block::Checks(groups.collect())].into_iter().chain(sections).collect()
    }

    /// Returns the requests of a run without a fault, if there were any.
    pub(crate) fn trace(&self) -> Option<Block> {
        (!self.trace.is_empty())
            .then(|| Block::details(TRACE_TITLE, "", vec![Block::Steps(self.trace.clone())]))
    }

    /// Returns the measured behaviour, the notes, the trace and up to `errors_shown` adapter errors.
    pub(crate) fn appendix(&self, errors_shown: usize) -> Vec<Block> {
        let mut blocks = vec![Block::text(&self.behaviour)];
        blocks.extend(self.notes.iter().map(|note| Block::led("Note:", note)));
        blocks.extend(self.trace());
        let errors = self.errors(errors_shown);
        blocks.extend(
            (!errors.is_empty()).then(|| Block::details(ERRORS_TITLE, "", vec![Block::bullets(errors)])),
        );
        vec![Block::section("Measured behaviour", blocks)]
    }
}

impl Line {
    fn section(&self, cautions: Cautions) -> Block {
        let (explanation, steps) = (Block::text(&self.explanation), Block::Steps(self.evidence.clone()));
        let mut blocks = match cautions {
            _ if self.evidence.is_empty() => vec![explanation],
            Cautions::Explained if self.outcome == CheckOutcome::Caution => vec![explanation],
            Cautions::Collapsed if self.is_caution() => {
                vec![explanation, Block::details("Evidence", self.cast, vec![steps])]
            }
            _ => vec![Block::text(format!("{} {}", self.explanation, self.cast)), steps],
        };
        blocks.extend(self.known_failure.iter().map(|(label, text)| Block::led(label.clone(), text)));
        blocks.push(Block::led(format!("{}:", self.repair_label()), self.check.repair()));
        Block::Section(Section {
            id: Some(self.check.name().to_owned()),
            ..Section::new(self.heading(), blocks)
        })
    }
}
