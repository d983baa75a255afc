//! The result of a check as the reader sees it, after its severity, `--allow` and an interruption are applied.

use fencepost_scenarios::Exit;
use fencepost_scenarios::verdict::audit::{Audit, CheckResult, Status};

use crate::signal::{Label, Signal};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CheckOutcome {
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
    pub(super) fn of(result: &CheckResult, audit: &Audit) -> CheckOutcome {
        match result.status {
            Status::Passed if !audit.interrupted => CheckOutcome::Passed,
            Status::Failed if result.exit() != Exit::AsExpected => CheckOutcome::Defect,
            Status::Failed if result.is_allowed => CheckOutcome::Allowed,
            Status::Failed => CheckOutcome::Caution,
            Status::NotTested => CheckOutcome::NotTested,
            _ => CheckOutcome::Inconclusive,
        }
    }

    pub(crate) fn is_finding(self) -> bool {
        matches!(self, CheckOutcome::Defect | CheckOutcome::Allowed | CheckOutcome::Caution)
    }

    /// Returns the value of `status` in JSON.
    pub(crate) fn status_name(self) -> &'static str {
        match self {
            CheckOutcome::Passed => "passed",
            CheckOutcome::Defect | CheckOutcome::Allowed | CheckOutcome::Caution => "failed",
            CheckOutcome::NotTested => "not-tested",
            CheckOutcome::Inconclusive => "inconclusive",
        }
    }

    pub(crate) fn label(self) -> Label {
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

/// Returns the result's explanation. An interruption withdraws a pass, because a later experiment could have failed.
pub(super) fn explanation<'a>(result: &'a CheckResult, audit: &Audit) -> &'a str {
    match result.status {
        Status::Passed if audit.interrupted => "No failure before the interruption.",
        _ => &result.explanation,
    }
}
