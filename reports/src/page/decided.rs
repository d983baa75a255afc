//! Finds the step at which a failure became likely, by reseeding the run after each step.
//!
//! The step with the largest increase in the failure rate is reported as the cause.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_models::harness::config::{Reseed, RunConfig};
use fencepost_scenarios::internal::{Rerun, Symptom};

use crate::story::wording::instant;
use crate::story::{Emphasis, Story};

/// The number of continuations per step.
const TRIES: u64 = 20;
/// Maximum number of steps to sample.
const MOMENTS: usize = 16;

/// The outcome of the continuations from one step.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) time: String,
    /// The narrative text of the step.
    pub(super) after: String,
    /// Number of continuations with the same failure.
    pub(super) failures: u64,
    pub(super) is_cause: bool,
}

impl Moment {
    /// Returns the failure rate in percent.
    pub(super) fn percent(&self) -> u64 {
        self.failures * 100 / TRIES
    }

    /// Formats the failure rate as `3 of 20`.
    pub(super) fn share(&self) -> String {
        format!("{} of {TRIES}", self.failures)
    }
}

/// Runs continuations from the narrated steps that lead up to a finding.
pub(super) fn moments(config: &RunConfig, story: &Story, symptom: Symptom, found_ns: u64) -> Vec<Moment> {
    let steps =
        story.steps().iter().filter(|step| step.time_ns <= found_ns && step.emphasis != Emphasis::Summary);
    // Sample only the last step in each millisecond: the random choices of the others are already made.
    let times: BTreeSet<u64> = steps.clone().map(|step| step.time_ns / 1_000_000).collect();
    let is_turn = |ms: u64| {
        let matters = [Emphasis::Fault, Emphasis::Turn, Emphasis::Harm];
        steps.clone().any(|step| step.time_ns / 1_000_000 == ms && matters.contains(&step.emphasis))
    };
    let mut chosen: Vec<u64> = times.iter().copied().filter(|ms| is_turn(*ms)).take(MOMENTS).collect();
    chosen
        .extend(times.iter().copied().filter(|ms| !is_turn(*ms)).take(MOMENTS.saturating_sub(chosen.len())));
    chosen.sort_unstable();
    let mut moments: Vec<Moment> = chosen
        .into_iter()
        .filter_map(|ms| {
            let last = steps.clone().rfind(|step| step.time_ns / 1_000_000 == ms)?;
            let at = Duration::from_nanos(last.time_ns + 1);
            let continuation =
                |luck| Rerun::of(RunConfig { turn: Some(Reseed { at, luck }), ..config.clone() });
            let failures = (1..=TRIES).filter_map(continuation).filter(|run| symptom.shows_in(run)).count();
            let after = format!("{} {}", last.actor, last.text).replace('\u{a0}', " ");
            Some(Moment {
                time: instant(last.time_ns).replace('\u{a0}', " "),
                after,
                failures: failures as u64,
                is_cause: false,
            })
        })
        .collect();
    let before = std::iter::once(0).chain(moments.iter().map(|it| it.failures)).collect::<Vec<_>>();
    let jump = |index: usize| moments[index].failures.saturating_sub(before[index]);
    let cause = (0..moments.len()).rev().max_by_key(|index| jump(*index)).filter(|index| jump(*index) > 0);
    if let Some(index) = cause {
        moments[index].is_cause = true;
    }
    moments
}
