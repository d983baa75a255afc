//! The verdicts of one experiment.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

#[derive(Clone, Debug, Default)]
pub(super) struct Observations {
    /// The checks that the experiment put to the test. A finding overrides an entry.
    pub(super) passed: BTreeSet<Check>,
    pub(super) findings: Vec<Finding>,
    /// The checks that it should have decided but did not, with the reason.
    pub(super) doubts: Vec<(Check, String)>,
    /// Whether the lock has worked without the record that the experiment removed.
    pub(super) is_record_unneeded: bool,
    /// Whether the fault came to nothing, as it may with a correct client. The card then lists it as not tried.
    pub(super) is_fault_futile: bool,
}

impl Observations {
    pub(super) fn finding(&self, check: Check) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.check == check)
    }
}

/// A failure of a check in one experiment.
#[derive(Clone, Debug)]
pub(super) struct Finding {
    pub(super) check: Check,
    pub(super) explanation: String,
    /// The time of the last event that the proof needs.
    pub(super) at: Instant,
    /// If it says that something did not happen in time, the delay of the machine that could explain that as well.
    pub(super) tolerance: Option<Duration>,
}

impl Finding {
    pub(super) fn timed(check: Check, tolerance: Duration, explanation: String) -> Self {
        Self { check, explanation, at: Instant::now(), tolerance: Some(tolerance) }
    }

    pub(super) fn proven(check: Check, at: Instant, explanation: String) -> Self {
        Self { check, explanation, at, tolerance: None }
    }
}

/// Formats a duration for a sentence.
pub(super) fn span(duration: Duration) -> String {
    match duration.as_millis() {
        ms @ ..1000 => format!("{ms}\u{a0}ms"),
        ms => format!("{}\u{a0}s", ((ms + 50) / 100) as f64 / 10.0),
    }
}
