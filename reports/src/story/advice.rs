//! Tests the candidate changes of a remedy, and presents those that work.

use fencepost_checker::Finding;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_scenarios::fence_name;
use fencepost_scenarios::trial::{Baseline, Change, Goal, Outcome};

use super::Section;
use super::plot::Plot;
use super::wording::count;

/// A suggested fix for one finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    /// The explanation, without the flags.
    pub text: String,
    /// Alternative flags. They are only candidates unless the story is [`tested`](super::Story::tested).
    /// [`Story::fixes`](super::Story::fixes) also has the changes that no [`Flag`] expresses.
    pub flags: Vec<Flag>,
}

/// A command-line flag that modifies a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// `--fence MODE`.
    Fence(FenceMode),
    /// `--lock NAME`.
    Lock(&'static str),
    /// `--set restart=POLICY`.
    Restart(&'static str),
    /// `--set retry_writes=POLICY`.
    RetryWrites(&'static str),
    /// `--set lock_at_least=TIME`, in milliseconds.
    LockAtLeast(u64),
}

impl Flag {
    /// Formats the flag for the command line.
    pub fn text(self) -> String {
        match self {
            Flag::Fence(mode) => format!("--fence {}", fence_name(mode)),
            Flag::Lock(name) => format!("--lock {name}"),
            Flag::Restart(policy) => format!("--set restart={policy}"),
            Flag::RetryWrites(policy) => format!("--set retry_writes={policy}"),
            Flag::LockAtLeast(ms) => format!("--set lock_at_least={ms}ms"),
        }
    }
}

impl Flag {
    fn change(self) -> Option<Change> {
        Some(match self {
            Flag::Fence(mode) => Change::Fence(mode),
            Flag::Lock(name) => Change::Lock(catalogue::lock(name)?),
            Flag::Restart(policy) => Change::Set("restart", policy.to_owned()),
            Flag::RetryWrites(policy) => Change::Set("retry_writes", policy.to_owned()),
            Flag::LockAtLeast(ms) => Change::Set("lock_at_least", format!("{ms}ms")),
        })
    }
}

/// An explanation and its untested candidate changes. Each must address the cause, because any change can
/// rescue one seed by shifting its timing.
pub(super) struct Remedy {
    advice: Advice,
    settings: Vec<Change>,
}

/// A remedy after testing.
pub(super) struct Tested {
    pub(super) advice: Advice,
    pub(super) fixes: Vec<Change>,
    pub(super) section: Section,
}

impl Remedy {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Remedy { advice: Advice { text: text.into(), flags: Vec::new() }, settings: Vec::new() }
    }

    /// Appends a sentence.
    pub(super) fn and(mut self, sentence: &str) -> Self {
        self.advice.text += &format!(" {sentence}");
        self
    }

    /// Proposes each of `flags`.
    pub(super) fn flags(mut self, flags: impl IntoIterator<Item = Flag>) -> Self {
        self.advice.flags.extend(flags);
        self
    }

    /// Proposes a setting. It is skipped if the lock does not have it, or already uses the value.
    pub(super) fn set(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.settings.push(Change::Set(name, value.into()));
        self
    }

    /// Keeps the changes that fix `finding`, or the stall if there is none. A history alone cannot be run
    /// again, so its section names no change.
    pub(super) fn tested(self, plot: &Plot<'_>, finding: Option<&Finding>) -> Tested {
        let Remedy { mut advice, settings } = self;
        let mut section =
            Section { title: "What would have helped".to_owned(), paragraphs: vec![advice.text.clone()] };
        let Some(run) = plot.run else { return Tested { advice, fixes: Vec::new(), section } };
        let goal = match finding.map(|finding| finding.kind) {
            Some(FindingKind::Overlap) => Goal::Exclusion,
            Some(_) => Goal::Data,
            None => Goal::Progress,
        };
        let (mut fixes, mut failures) = (Vec::new(), 0);
        for change in settings.into_iter().chain(advice.flags.iter().filter_map(|flag| flag.change())) {
            match run.test(&change, goal) {
                Outcome::Fixed => fixes.push(change),
                Outcome::NotApplicable => {}
                _ => failures += 1,
            }
        }
        fixes.sort_by_key(Change::size);
        advice.flags.retain(|flag| flag.change().is_some_and(|change| fixes.contains(&change)));
        if !fixes.is_empty() {
            section.paragraphs.push(evidence(run, goal, &fixes));
        } else if failures > 0 {
            let tried = count(failures, "candidate change");
            section
                .paragraphs
                .push(format!("No tested fix: this seed was run again with {tried}, without success."));
        }
        Tested { advice, fixes, section }
    }
}

/// States what the runs with `fixes` showed.
fn evidence(run: Baseline<'_>, goal: Goal, fixes: &[Change]) -> String {
    let flags: Vec<String> = fixes.iter().map(|fix| fix.to_string().replace(' ', "\u{a0}")).collect();
    let result = match goal {
        Goal::Exclusion => "there is no double holder",
        Goal::Progress => "the lock does not stall",
        _ => "the data stays correct",
    };
    let faults = match run.result.struck.iter().filter(|&&fired| fired).count() {
        0 => "",
        1 => "the fault still fires, but ",
        _ => "the faults still fire, but ",
    };
    format!("Tested on this seed only: with {}, {faults}{result} and the work finishes.", flags.join(" or "))
}
