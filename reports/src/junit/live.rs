//! JUnit XML output for a measurement on real servers, with one test case per row.

use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::judge::Failure;
use fencepost_scenarios::{Results, RowResult, Scenario, escape};
use quick_junit::{Property, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};

use super::{case_name, error, failed, skipped};
use crate::terminal::summary::Judgement;

/// Renders the results. A row passes only if it is conclusive and meets a requirement.
///
/// # Errors
/// Fails if serialization does.
pub fn junit(
    scenario: &Scenario,
    results: &Results,
    judgement: Judgement<'_>,
    program: &Program,
) -> Result<String, SerializeError> {
    let mut suite = TestSuite::new(scenario.name.as_str());
    if let Some(measurement) = scenario.measurement() {
        suite.add_property(Property::new("live", measurement.notes.join(" ")));
        let aborted = measurement.error.as_ref().map(|message| error("aborted", message));
        suite.add_test_cases(aborted.map(|status| TestCase::new("runs to completion", status)));
    }
    for row in &results.rows {
        let status = match results.interrupted {
            true => skipped("not all seeds were run"),
            false => status(scenario, row, judgement, program),
        };
        let mut case = TestCase::new(case_name(row), status);
        case.set_classname(scenario.name.as_str());
        suite.add_test_case(case);
    }
    let mut document = Report::new("fencepost live");
    document.add_test_suite(suite);
    Ok(escape::document(&document.to_string()?))
}

fn status(
    scenario: &Scenario,
    row: &RowResult,
    judgement: Judgement<'_>,
    program: &Program,
) -> TestCaseStatus {
    let (broken, undecided): (Vec<&Failure>, _) =
        judgement.failures.iter().filter(|it| it.row == row.row).partition(|it| it.is_broken);
    if row.first_unexplained.is_some() {
        error("internal error", "no blame rule matches a finding")
    } else if !broken.is_empty() {
        failed(scenario, &broken, program)
    } else if let Some(reason) = row.inconclusive_reason(scenario) {
        skipped(&reason)
    } else if let Some(failure) = undecided.first() {
        skipped(&format!("{} {} is undecided: found {}", failure.key, failure.expected, failure.found))
    } else if judgement.required.is_empty() {
        skipped("nothing is required of this row")
    } else {
        TestCaseStatus::success()
    }
}
