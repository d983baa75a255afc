//! The result of a check as the reader sees it, after its severity, `--allow` and an interruption are applied.

use fencepost_scenarios::Exit;
use fencepost_scenarios::verdict::audit::{Audit, CheckResult};
use fencepost_scenarios::verdict::status::Status;

use crate::outcome::CheckOutcome;

/// Returns the result's explanation. An interruption withdraws a pass, because a later experiment could have failed.
pub(super) fn explanation<'a>(result: &'a CheckResult, audit: &Audit) -> &'a str {
    match result.status {
        Status::Passed if audit.interrupted => "No failure before the interruption.",
        _ => &result.explanation,
    }
}

pub(super) fn outcome_of(result: &CheckResult, audit: &Audit) -> CheckOutcome {
    match result.status {
        Status::Passed if !audit.interrupted => CheckOutcome::Passed,
        Status::Failed if result.exit() != Exit::AsExpected => CheckOutcome::Defect,
        Status::Failed if result.is_allowed => CheckOutcome::Allowed,
        Status::Failed => CheckOutcome::Caution,
        Status::NotTested => CheckOutcome::NotTested,
        _ => CheckOutcome::Inconclusive,
    }
}
