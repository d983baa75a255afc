//! The result of a check as the reader of an audit sees it.

use crate::signal::{Label, Signal};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckOutcome {
    Passed,
    /// A failure that affects the exit status.
    Defect,
    /// A failure that the user accepts.
    Allowed,
    /// A failure of a check that never affects the exit status.
    Caution,
    NotTested,
    Inconclusive,
}

impl CheckOutcome {
    pub fn is_finding(self) -> bool {
        matches!(self, CheckOutcome::Defect | CheckOutcome::Allowed | CheckOutcome::Caution)
    }

    /// Returns the value of `status` in JSON.
    pub fn status_name(self) -> &'static str {
        match self {
            CheckOutcome::Passed => "passed",
            CheckOutcome::Defect | CheckOutcome::Allowed | CheckOutcome::Caution => "failed",
            CheckOutcome::NotTested => "not-tested",
            CheckOutcome::Inconclusive => "inconclusive",
        }
    }

    pub fn label(self) -> Label {
        match self {
            CheckOutcome::Passed => Label::new("passed", Signal::Pass),
            CheckOutcome::Defect => Label::new("FAILED", Signal::Fail),
            CheckOutcome::Allowed => Label::new("allowed", Signal::Warn),
            CheckOutcome::Caution => Label::new("caution", Signal::Warn),
            CheckOutcome::NotTested => Label::new("not tested", None),
            CheckOutcome::Inconclusive => Label::new("inconclusive", Signal::Unknown),
        }
    }
}
