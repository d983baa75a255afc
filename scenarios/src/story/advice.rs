//! Writes a story's `What would have helped` section, and expresses its changes as command-line flags.
//!
//! A [`Remedy`] has *candidates*, which may address the cause, and *fixes*: the candidates with which the same seed
//! was run again and no longer failed.

use fencepost_reports::wording::{count, enumeration};

use super::Section;
use super::stall::wait;
use crate::advice::remedy::Remedy;
use crate::file::change::Change;
use crate::verdict::Case;
use crate::verdict::trial::{Baseline, Goal};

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
    let flag = |change: &Change| change.to_string().replace(' ', "\u{a0}");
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
