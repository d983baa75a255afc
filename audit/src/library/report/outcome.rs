//! The result of a check as the reader sees it, after its severity, `--allow` and an interruption are applied.

use fencepost_reports::exit::Exit;
use fencepost_reports::outcome::CheckOutcome;
use fencepost_reports::status::Status;

use crate::library::result::{Audit, CheckResult};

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
