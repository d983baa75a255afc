//! Finds the step at which a failure became likely.
//!
//! The run is repeated up to a step, and continued from there with other seeds. The share of those continuations
//! that fail in the same way is the step's failure rate. The step with the largest increase is reported as the cause.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_models::harness::config::{Reseed, RunConfig};
use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::wording::instant;

use crate::execution::rerun::Rerun;
use crate::story::Story;
use crate::verdict::symptom::Symptom;

/// The number of continuations per step.
const CONTINUATIONS: u64 = 20;
/// Maximum number of steps to sample.
const MOMENTS_MAX: usize = 16;
const NS_PER_MS: u64 = 1_000_000;

/// The outcome of the continuations from one step.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) time: String,
    /// The narrative text of the step.
    pub(super) after: String,
    /// Number of continuations with the same failure.
    pub(super) failures: u64,
    /// Whether the failure rate rose most at this step.
    pub(super) is_cause: bool,
}

impl Moment {
    /// Returns the failure rate in percent.
    pub(super) fn percent(&self) -> u64 {
        self.failures * 100 / CONTINUATIONS
    }

    /// Formats the failure rate as `3 of 20`.
    pub(super) fn share(&self) -> String {
        format!("{} of {CONTINUATIONS}", self.failures)
    }
}

/// Runs continuations from the narrated steps that lead up to a finding.
pub(super) fn moments(config: &RunConfig, story: &Story, symptom: Symptom, found_ns: u64) -> Vec<Moment> {
    let is_candidate = |step: &&Step| step.time_ns <= found_ns && step.emphasis != Emphasis::Summary;
    let steps: Vec<&Step> = story.steps().iter().filter(is_candidate).collect();
    let mut moments: Vec<Moment> =
        sample(&steps).into_iter().map(|step| continue_after(step, config, &symptom)).collect();
    if let Some(index) = largest_increase(&moments) {
        moments[index].is_cause = true;
    }
    moments
}

/// Chooses at most [`MOMENTS_MAX`] steps, in order of time. Faults, turning points and anomalies have priority.
///
/// Only the last step in each millisecond is chosen: the random choices of the others are already made by then.
fn sample<'s>(steps: &[&'s Step]) -> Vec<&'s Step> {
    let within = |ms: u64| steps.iter().copied().filter(move |step| step.time_ns / NS_PER_MS == ms);
    let is_key =
        |step: &Step| [Emphasis::Fault, Emphasis::TurningPoint, Emphasis::Anomaly].contains(&step.emphasis);
    let all_ms: BTreeSet<u64> = steps.iter().map(|step| step.time_ns / NS_PER_MS).collect();
    let (key_ms, other_ms): (Vec<u64>, Vec<u64>) = all_ms.into_iter().partition(|ms| within(*ms).any(is_key));
    let mut chosen_ms: Vec<u64> = key_ms.into_iter().chain(other_ms).take(MOMENTS_MAX).collect();
    chosen_ms.sort_unstable();
    chosen_ms.into_iter().filter_map(|ms| within(ms).next_back()).collect()
}

/// Reseeds the run just after `step`, once for each continuation, and counts those that show the symptom.
fn continue_after(step: &Step, config: &RunConfig, symptom: &Symptom) -> Moment {
    let at = Duration::from_nanos(step.time_ns + 1);
    let continuation = |seed| Rerun::of(RunConfig { reseed: Some(Reseed { at, seed }), ..config.clone() });
    let failures = (1..=CONTINUATIONS).filter_map(continuation).filter(|run| symptom.shows_in(run)).count();
    Moment {
        time: instant(step.time_ns).replace('\u{a0}', " "),
        after: format!("{} {}", step.actor, step.text).replace('\u{a0}', " "),
        failures: failures as u64,
        is_cause: false,
    }
}

/// Returns the index of the earliest moment with the largest increase in failures, or `None` if none has any.
fn largest_increase(moments: &[Moment]) -> Option<usize> {
    let increase = |index: &usize| {
        let before = index.checked_sub(1).map_or(0, |previous| moments[previous].failures);
        moments[*index].failures.saturating_sub(before)
    };
    (0..moments.len()).rev().max_by_key(increase).filter(|index| increase(index) > 0)
}
