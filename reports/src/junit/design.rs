//! JUnit XML for a reviewed design: one test case for its verdict, and one for each test.

use fencepost_scenarios::Exit;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::review::Review;
use fencepost_scenarios::suite::DesignOutcome;
use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};

use super::{error, skipped};
use crate::review::{answer, findings, table};
use crate::signal::Signal;

const VERDICT: &str = "The design passes";

pub(super) fn test_suite(outcome: &DesignOutcome, program: &Program) -> TestSuite {
    let mut suite = TestSuite::new(outcome.file.as_str());
    suite.set_time(outcome.elapsed);
    suite.add_property(Property::new("file", outcome.file.as_str()));
    let cases = match &outcome.review {
        Ok(review) => cases(review, program),
        Err(message) if outcome.exit == Exit::Interrupted => vec![(VERDICT, skipped(message))],
        Err(message) => vec![(VERDICT, error("bad input", message))],
    };
    for (name, status) in cases {
        let mut case = TestCase::new(name, status);
        case.set_classname(outcome.file.as_str());
        // A test case that passes has no message, and so no other place for the conditions of the pass.
        if let (VERDICT, Ok(review), Exit::AsExpected) = (name, &outcome.review, outcome.exit) {
            case.set_system_out(answer::in_short(review));
        }
        suite.add_test_case(case);
    }
    suite
}

fn cases(review: &Review, program: &Program) -> Vec<(&'static str, TestCaseStatus)> {
    let message = answer::in_short(review);
    let failure = |kind: &str, message: &str| {
        let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
        status.set_type(kind).set_message(message);
        status
    };
    // A server that reads only this file must not show a design as green unless it passes.
    let mut verdict = match review.original.exit() {
        Exit::AsExpected => TestCaseStatus::success(),
        Exit::Safety => failure("safety", &message),
        Exit::Liveness => failure("liveness", &message),
        Exit::Inconclusive => failure("inconclusive", &message),
        _ => error("internal error", &message),
    };
    if let Some((purpose, command)) = findings::failure_command(review, program) {
        verdict.set_description(format!("{message}\n{purpose}:\n  {command}"));
    }
    let status = |cell: table::Cell| match cell.short.signal {
        Some(Signal::Fail) if [table::STALLS, table::TOO_SLOW].contains(&&*cell.short.text) => {
            failure("liveness", cell.meaning)
        }
        Some(Signal::Fail) => failure("safety", cell.meaning),
        Some(Signal::Warn | Signal::Unknown) => skipped(cell.meaning),
        Some(Signal::Pass) | None => TestCaseStatus::success(),
    };
    let tests = table::tests(&[&review.original])
        .into_iter()
        .zip(table::cells(&review.original).into_iter().map(status));
    [(VERDICT, verdict)].into_iter().chain(tests).collect()
}
