//! Writes a story's `What would have helped` section, and expresses its changes as command-line flags.
//!
//! A [`Remedy`] has *candidates*, which may address the cause, and *fixes*: the candidates with which the same seed
//! was run again and no longer failed.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::{RESTARTS, RETRIES};
use fencepost_reports::wording::{count, enumeration};

use super::Section;
use super::stall::wait;
use crate::advice::remedy::Remedy;
use crate::definition::fence_names::{fence_label, labelled};
use crate::file::change::Change;
use crate::verdict::Case;
use crate::verdict::trial::{Baseline, Goal};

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
            Flag::Fence(mode) => format!("--fence {}", fence_label(mode)),
            Flag::Lock(name) => format!("--lock {name}"),
            Flag::Restart(policy) => format!("--set restart={policy}"),
            Flag::RetryWrites(policy) => format!("--set retry_writes={policy}"),
            Flag::LockAtLeast(ms) => format!("--set lock_at_least={ms}ms"),
        }
    }

    /// Returns the flag that expresses a change, if there is one.
    fn of(change: &Change) -> Option<Flag> {
        Some(match change {
            Change::Fence(mode) => Flag::Fence(*mode),
            Change::Lock(lock) => Flag::Lock(lock.name),
            // A flag needs the policy's static name, which only the catalogue has.
            Change::Set("restart", policy) => {
                Flag::Restart(RESTARTS.iter().map(|&(name, ..)| name).find(|name| name == policy)?)
            }
            Change::Set("retry_writes", policy) => {
                Flag::RetryWrites(RETRIES.iter().map(|&(name, _)| name).find(|name| name == policy)?)
            }
            Change::Set("lock_at_least", time) => Flag::LockAtLeast(time.strip_suffix("ms")?.parse().ok()?),
            _ => return None,
        })
    }
}

impl Advice {
    /// Offers the fixes as flags, or every candidate if the history cannot be run again.
    pub(super) fn new(case: &Case<'_>, remedy: &Remedy, text: String) -> Advice {
        let changes =
            remedy.candidates.iter().filter(|change| case.run.is_none() || remedy.fixes.contains(change));
        Advice { text, flags: changes.filter_map(Flag::of).collect() }
    }
}

/// Returns the closing section. A history alone cannot be run again, so its section names no change.
pub(super) fn section(case: &Case<'_>, remedy: &Remedy, text: &str) -> Section {
    let mut paragraphs = vec![text.to_owned()];
    if let Some(run) = case.run.filter(|_| !remedy.fixes.is_empty()) {
        paragraphs.push(evidence(case, run, remedy));
    } else if remedy.failures > 0 {
        let tried = count(remedy.failures, "candidate change");
        paragraphs.push(format!("No tested fix: this seed was run again with {tried}, without success."));
    }
    Section { title: "What would have helped".to_owned(), paragraphs }
}

/// States what the runs with the fixes showed.
fn evidence(case: &Case<'_>, run: Baseline<'_>, remedy: &Remedy) -> String {
    let flag = |change: &Change| labelled(change).replace(' ', "\u{a0}");
    let flags_of = |fix: &Change| Vec::from_iter(fix.parts().iter().map(flag)).join(" ");
    let flags = Vec::from_iter(remedy.fixes.iter().map(flags_of));
    if remedy.stall.is_some() {
        let results =
            flags.iter().zip(&remedy.outages_ns).map(|(flags, ns)| format!("{} with {flags}", wait(*ns)));
        let effect = match case.fails_liveness() {
            true => "liveness holds, the longest outage is",
            false => "the longest outage falls to",
        };
        let results = enumeration(&Vec::from_iter(results));
        return format!("Tested on this seed only: {effect} {results}, and the data stays correct.");
    }
    let result = match remedy.goal {
        Goal::Exclusion => "there is no double holder",
        Goal::Progress => "the lock does not stall",
        _ => "the data stays correct",
    };
    let faults = match case.needed_faults().into_iter().filter(|is_needed| *is_needed).count() {
        0 => "",
        1 => "the fault still fires, but ",
        _ => "the faults still fire, but ",
    };
    let work = if run.skips_ticks() { "ticks are skipped while one runs" } else { "the work finishes" };
    format!("Tested on this seed only: with {}, {faults}{result} and {work}.", flags.join(" or "))
}
