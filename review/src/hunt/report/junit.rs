//! JUnit XML output for a hunt: one failing test case per finding, or one case for a search without findings.

use fencepost_reports::document::{Problem, TestStatus, TestSuite};
use fencepost_reports::exit::Exit;
use fencepost_reports::render;
use quick_junit::SerializeError;

use crate::hunt::report::{self, coverage, details, heading, title, verdict};
use crate::hunt::{Finding, Report};

/// Renders a hunt. Each failure contains its scenario file.
///
/// # Errors
/// Fails if serialization does.
pub fn junit(report: &Report) -> Result<String, SerializeError> {
    let mut suite = TestSuite::new(title(report));
    suite.properties.extend(coverage(report));
    suite.cases.extend(report.findings.iter().map(|finding| failure(finding, report)));
    let property = report.settings.property.phrase();
    match report.exit() {
        Exit::AsExpected => suite.add(property, TestStatus::PASSED),
        Exit::Interrupted | Exit::Inconclusive => {
            suite.add(property, TestStatus::Skipped(verdict(report).text))
        }
        _ => {}
    }
    render::junit::render("hunt", vec![suite])
}

fn failure(finding: &Finding, report: &Report) -> (String, TestStatus) {
    let is_alike = |other: &&Finding| report::failure(other) == report::failure(finding);
    let is_second_of_its_name = report.findings.iter().find(is_alike) != Some(finding);
    let example = &finding.counterexample;
    let message = [vec![heading(finding)], details(finding)].concat().join("; ");
    let problem = Problem::new(&finding.anomaly, message, Some(example.scenario.clone()));
    let status =
        if example.error.is_some() { TestStatus::Error(problem) } else { TestStatus::Failed(problem) };
    // A CI server tracks a case by its name, and the same failure can be reported once with each nature.
    let suffix = if is_second_of_its_name { " (inherent)" } else { "" };
    (report::failure(finding) + suffix, status)
}
