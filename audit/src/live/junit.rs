//! JUnit XML output for a measurement on real servers, with one test case per row.

use fencepost_input::shell::Program;
use fencepost_reports::document::{TestStatus, TestSuite};
use fencepost_reports::render;
use fencepost_scenarios::screen::summary::Judgement;
use fencepost_scenarios::screen::test_case::{case_name, failed};
use fencepost_scenarios::verdict::judge::Failure;
use fencepost_scenarios::{Results, RowResult, Scenario};
use quick_junit::SerializeError;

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
        suite.properties.push(("live", measurement.notes.join(" ")));
        if let Some(message) = &measurement.error {
            suite.add("runs to completion", TestStatus::error("aborted", message));
        }
    }
    for row in &results.rows {
        let status = match results.interrupted {
            true => TestStatus::skipped("not all seeds were run"),
            false => status(scenario, row, judgement, program),
        };
        suite.add(case_name(row), status);
    }
    render::junit::render("live", vec![suite])
}

fn status(scenario: &Scenario, row: &RowResult, judgement: Judgement<'_>, program: &Program) -> TestStatus {
    let (broken, undecided): (Vec<&Failure>, _) = judgement
        .failures
        .iter()
        .filter(|failure| failure.row == row.row)
        .partition(|failure| failure.is_broken);
    if row.first_unexplained.is_some() {
        TestStatus::error("internal error", "no blame rule matches a finding")
    } else if !broken.is_empty() {
        failed(scenario, &broken, program)
    } else if let Some(reason) = row.inconclusive_reason(scenario) {
        TestStatus::skipped(reason)
    } else if let Some(failure) = undecided.first() {
        TestStatus::skipped(format!(
            "{} {} is undecided: found {}",
            failure.key, failure.expected, failure.found
        ))
    } else if judgement.required.is_empty() {
        TestStatus::skipped("nothing is required of this row")
    } else {
        TestStatus::PASSED
    }
}
