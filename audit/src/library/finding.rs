//! The verdicts of one experiment.
//!
//! A script and then `invariants` record them. `outcome` discounts those that a slow machine could explain,
//! and `card` sums them over all experiments.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;

/// The checks that one experiment has passed, failed or left undecided.
#[derive(Clone, Debug, Default)]
pub(super) struct Observations {
    /// The checks that the experiment put to the test. A finding overrides an entry.
    pub(super) passed: BTreeSet<Check>,
    pub(super) findings: Vec<Finding>,
    /// The checks that it should have decided but did not. The queue retries an experiment that has any.
    pub(super) inconclusive: Vec<Inconclusive>,
    /// Whether the lock has worked without the record that the experiment removed.
    pub(super) is_record_unneeded: bool,
    /// Whether the fault had no effect, as can happen with a correct client. The card then lists it as not
    /// tried.
    pub(super) is_fault_ineffective: bool,
}

impl Observations {
    pub(super) fn finding(&self, check: Check) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.check == check)
    }
}

/// A check that an experiment could not decide.
#[derive(Clone, Debug)]
pub(super) struct Inconclusive {
    pub(super) check: Check,
    /// A clause that completes "When the server restarts, ...".
    pub(super) reason: String,
}

/// A failure of a check in one experiment.
#[derive(Clone, Debug)]
pub(super) struct Finding {
    pub(super) check: Check,
    pub(super) explanation: String,
    /// The time of the last event that the evidence needs.
    pub(super) at: Instant,
    /// The lag of the machine beyond which the finding is inconclusive, or `None` if no lag can explain it.
    pub(super) tolerance: Option<Duration>,
}

impl Finding {
    /// Creates a finding that something has not happened in time.
    pub(super) fn timed(check: Check, tolerance: Duration, explanation: String) -> Self {
        Self { check, explanation, at: Instant::now(), tolerance: Some(tolerance) }
    }

    /// Creates a finding that holds however slow the machine was.
    pub(super) fn proven(check: Check, at: Instant, explanation: String) -> Self {
        Self { check, explanation, at, tolerance: None }
    }
}

/// Formats a duration for a sentence, as in `250 ms` or, rounded to a tenth, `1.5 s`.
pub(super) fn span(duration: Duration) -> String {
    match duration.as_millis() {
        ms @ ..1000 => format!("{ms}\u{a0}ms"),
        ms => format!("{}\u{a0}s", ((ms + 50) / 100) as f64 / 10.0),
    }
}
