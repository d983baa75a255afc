//! One run told as a story, line by line, for somebody who has never heard of fencing.
//!
//! A [`Story`] is data: a setting, [`Step`]s with their time and actor, closing [`Section`]s. Whoever shows it
//! decides how: [`terminal::story`](crate::terminal::story) lays it out in columns.
//!
//! How it comes about, one module each:
//! - `plot` knows how everything ends: from the checker's chronicle, and from the answers in the history;
//! - `telling` walks through the entries and makes a line of each that is worth one, with the
//!   `sentences` of its family;
//! - `focus` picks the part of the run that matters, `summary` makes one line of what lies between, `fold` one
//!   of what is done again and again;
//! - `setting`, `outcome`, `blame` and `remedy` say what comes before and after.
//!
//! Nothing here judges: what is a finding and whose fault it is comes from the checker.
//!
//! Numbers and their units are held together by no-break spaces (U+00A0) in the data; the text for
//! terminals has plain ones.

pub(crate) mod blame;
mod cast;
mod focus;
mod fold;
mod outcome;
mod plot;
mod remedy;
mod sentences;
mod setting;
mod summary;
mod tale;
mod telling;
pub(crate) mod wording;

use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Finding};
use fencepost_models::workload::WorkloadInfo;

use focus::Focus;
use plot::Plot;
pub use remedy::{Advice, Flag};
use telling::Telling;

/// The story of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    setting: Section,
    subject: Option<Subject>,
    steps: Vec<Step>,
    ending: Vec<Section>,
    advice: Option<Advice>,
}

/// What a story is about: one of the checker's findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subject {
    /// Which one, counted from 1 in the order of [`Analysis::findings`].
    pub number: usize,
    /// How many there are in the run.
    pub of: u64,
    /// What kind of harm it is.
    pub kind: FindingKind,
}

/// One line of the story.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// True time since the start of the run, in nanoseconds.
    pub time_ns: u64,
    /// The entry that is told: its [`Entry::index`]. Of a summary, the first one that is left out.
    pub index: u64,
    /// Who does it; empty for a summary.
    pub actor: String,
    /// What happens, as a clause whose subject is the actor.
    pub text: String,
    /// Why it matters; absent if it explains itself.
    pub note: Option<String>,
    /// How much it matters.
    pub emphasis: Emphasis,
}

/// How much a step matters, and in which way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Emphasis {
    /// It is needed to follow the story.
    Plain,
    /// Several things that happened meanwhile, in one line.
    Summary,
    /// Something goes wrong from outside.
    Fault,
    /// The story takes a turn.
    Turn,
    /// Data is harmed: a debit is wiped out or charged twice.
    Harm,
    /// A fence, or a look at the clock, stops what would have done harm.
    Averted,
}

/// A heading and what stands below it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Section {
    /// What stands above it, such as `Whose fault`.
    pub title: String,
    /// Without line breaks: whoever prints them knows how wide they may be.
    pub paragraphs: Vec<String>,
}

/// The findings of a run, a line each: number, time, kind, and who is at fault.
pub fn listed(analysis: &Analysis) -> Vec<String> {
    let line = |(number, finding): (usize, &Finding)| {
        let (when, what) = (wording::instant(finding.time_ns), wording::harm(finding.kind));
        let party = blame::name(finding.blame.party());
        format!("  {number}  at {when}: {what} (fault of: {party})").replace('\u{a0}', " ")
    };
    (1..).zip(&analysis.findings).map(line).collect()
}

impl Story {
    /// Tells a run from its history and from what the checker found in it: the story of its worst finding.
    pub fn new(workload: &WorkloadInfo, header: &Header, entries: &[Entry], analysis: &Analysis) -> Story {
        Story::told(&Plot::new(header, entries, workload), analysis, None)
    }

    /// Tells the story of one finding, counted from 1 in the order of [`Analysis::findings`]; of the worst one
    /// if there is none of this number.
    pub fn of_finding(
        workload: &WorkloadInfo,
        header: &Header,
        entries: &[Entry],
        analysis: &Analysis,
        number: usize,
    ) -> Story {
        Story::told(&Plot::new(header, entries, workload), analysis, Some(number))
    }

    fn told(plot: &Plot<'_>, analysis: &Analysis, number: Option<usize>) -> Story {
        let telling = Telling::of(plot);
        let focus = Focus::of(plot, &telling, analysis, number);
        let mut ending = vec![
            outcome::section(plot, &telling, analysis),
            blame::section(plot, &telling, &focus, analysis),
        ];
        let advice = remedy::advice(plot, &telling, &focus);
        ending.extend(advice.as_ref().map(remedy::section));
        let subject = focus.finding.map(|finding| Subject {
            number: focus.number,
            of: analysis.findings_total.max(analysis.findings.len() as u64),
            kind: finding.kind,
        });
        let steps = focus.steps(plot, &telling);
        Story { setting: setting::section(plot), subject, steps, ending, advice }
    }

    /// Who is in the story, and by which rules they play.
    pub fn setting(&self) -> &Section {
        &self.setting
    }

    /// What the story is about; nothing if nothing was found in the run.
    pub fn subject(&self) -> Option<Subject> {
        self.subject
    }

    /// The same, with all that the checker knows of it; `analysis` is that of the run.
    pub fn finding<'a>(&self, analysis: &'a Analysis) -> Option<&'a Finding> {
        self.subject().and_then(|subject| analysis.findings.get(subject.number - 1))
    }

    /// The story, in order of time.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// What came of it, whose fault it was, and what would have helped.
    pub fn ending(&self) -> &[Section] {
        &self.ending
    }

    /// What would have helped; nothing if nothing was found, or nobody knows.
    pub fn advice(&self) -> Option<&Advice> {
        self.advice.as_ref()
    }
}
