//! When a failure was decided: the same run again from each of its moments, with another luck from there on.
//!
//! Until then it could still have gone well; the moment after which it hardly could is the cause.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_checker::finding::FindingKind;
use fencepost_models::harness::config::{RunConfig, Turn};
use fencepost_scenarios::runner;

use crate::story::wording::instant;
use crate::story::{Emphasis, Story};

/// How often each moment is gone on from: less often if a run is long.
const TRIES: std::ops::RangeInclusive<usize> = 5..=20;
/// So many entries all these runs together may have, roughly.
const ENTRIES: usize = 1_600_000;
/// Moments that are asked about.
const MOMENTS: usize = 16;

/// What came of going on from a moment.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) time: String,
    /// What had just happened.
    pub(super) after: String,
    /// In how many runs it went wrong in the same way, and of how many.
    pub(super) wrong: u64,
    tries: u64,
    pub(super) is_cause: bool,
}

impl Moment {
    /// How long its bar is, in percent.
    pub(super) fn percent(&self) -> u64 {
        self.wrong * 100 / self.tries
    }

    /// As a share of all tries.
    pub(super) fn share(&self) -> String {
        format!("{} of {}", self.wrong, self.tries)
    }
}

/// Goes on from what the story tells up to a finding of this kind.
///
/// `entries`: how many its history has.
pub(super) fn moments(
    config: &RunConfig,
    story: &Story,
    entries: usize,
    (kind, found_ns): (FindingKind, u64),
) -> Vec<Moment> {
    let tries = (ENTRIES / (MOMENTS * entries.max(1))).clamp(*TRIES.start(), *TRIES.end()) as u64;
    let told =
        story.steps().iter().filter(|step| step.time_ns <= found_ns && step.emphasis != Emphasis::Summary);
    // Of what happens at once only the last is a moment: what follows by itself is drawn already.
    let times: BTreeSet<u64> = told.clone().map(|step| step.time_ns / 1_000_000).collect();
    let is_turn = |ms: u64| {
        let matters = [Emphasis::Fault, Emphasis::Turn, Emphasis::Harm];
        told.clone().any(|step| step.time_ns / 1_000_000 == ms && matters.contains(&step.emphasis))
    };
    let mut chosen: Vec<u64> = times.iter().copied().filter(|ms| is_turn(*ms)).take(MOMENTS).collect();
    chosen
        .extend(times.iter().copied().filter(|ms| !is_turn(*ms)).take(MOMENTS.saturating_sub(chosen.len())));
    chosen.sort_unstable();
    let mut moments: Vec<Moment> = chosen
        .into_iter()
        .filter_map(|ms| {
            let last = told.clone().rfind(|step| step.time_ns / 1_000_000 == ms)?;
            let at = Duration::from_nanos(last.time_ns + 1);
            let wrong = (1..=tries).filter(|luck| goes_wrong(config, Turn { at, luck: *luck }, kind)).count();
            let after = format!("{} {}", last.actor, last.text).replace('\u{a0}', " ");
            Some(Moment {
                time: instant(last.time_ns).replace('\u{a0}', " "),
                after,
                wrong: wrong as u64,
                tries,
                is_cause: false,
            })
        })
        .collect();
    let before = std::iter::once(0).chain(moments.iter().map(|it| it.wrong)).collect::<Vec<_>>();
    let jump = |place: usize| moments[place].wrong.saturating_sub(before[place]);
    let cause = (0..moments.len()).rev().max_by_key(|place| jump(*place)).filter(|place| jump(*place) > 0);
    if let Some(place) = cause {
        moments[place].is_cause = true;
    }
    moments
}

fn goes_wrong(config: &RunConfig, turn: Turn, kind: FindingKind) -> bool {
    let config = RunConfig { turn: Some(turn), ..config.clone() };
    runner::run_seed(&config).is_ok_and(|judged| judged.analysis.findings.iter().any(|it| it.kind == kind))
}
