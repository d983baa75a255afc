//! JUnit XML output for a suite.
//!
//! Each scenario is a test suite and each row a test case. Unlike the JSON output, this includes wall time, which
//! CI servers sort by.

use fencepost_input::shell::Program;
use fencepost_reports::document::{TestStatus, TestSuite};
use fencepost_reports::render;
use fencepost_scenarios::RowResult;
use fencepost_scenarios::output::command_line;
use fencepost_scenarios::screen::test_case::{case_name, failed};
use fencepost_scenarios::verdict::judge::Failure;
use quick_junit::SerializeError;

use crate::review::report::junit;
use crate::suite::{Outcome, Trouble, Verdict, Whole};

/// Renders the report. Characters that XML forbids are removed.
///
/// # Errors
/// Fails if serialization does.
pub fn junit(Whole { report, designs, .. }: Whole<'_>) -> Result<String, SerializeError> {
    let scenarios = report.outcomes.iter().map(|outcome| test_suite(outcome, &report.program));
    let designs = designs.iter().map(|outcome| junit::test_suite(outcome, &report.program));
    render::junit::render("suite", scenarios.chain(designs).collect())
}

fn test_suite(outcome: &Outcome, program: &Program) -> TestSuite {
    const RUNS: &str = "can be read and run";
    let mut suite = TestSuite { elapsed: Some(outcome.elapsed), ..TestSuite::new(outcome.name()) };
    suite.properties.push(("file", outcome.file.clone()));
    match &outcome.verdict {
        Err(trouble @ Trouble::Interrupted) => {
            suite.add(RUNS, TestStatus::error("interrupted", &trouble.to_string()))
        }
        Err(trouble) => suite.add(RUNS, TestStatus::error("bad input", &trouble.to_string())),
        Ok(verdict) => {
            for row in &verdict.results.rows {
                suite.add(case_name(row), status(verdict, row, program));
            }
            if !verdict.deterministic {
                // Nondeterminism is the internal error that no single run shows.
                let fault = verdict.internal_errors().into_iter().find(|fault| fault.example.is_none());
                let message = fault.map(|fault| fault.message).unwrap_or_default();
                suite.add("gives the same on a second run", TestStatus::error("fault of ours", &message));
            }
            suite.properties.push(("digest", verdict.results.digest().to_string()));
            suite.properties.push(("runs", verdict.results.runs().to_string()));
        }
    }
    suite
}

/// Returns the status of a row. It passes only if it was judged and met an expectation, and is otherwise skipped.
fn status(verdict: &Verdict, row: &RowResult, program: &Program) -> TestStatus {
    for fault in verdict.internal_errors() {
        if let Some((faulty_row, example)) = fault.example
            && faulty_row == row.row
        {
            let replay = command_line::replay(program, &verdict.scenario, faulty_row, example);
            return TestStatus::error("fault of ours", &format!("{}\n{replay}", fault.message));
        }
    }
    let failures: Vec<&Failure> = verdict.failures.iter().filter(|failure| failure.row == row.row).collect();
    if !failures.is_empty() {
        return failed(&verdict.scenario, &failures, program);
    }
    if let Some(reason) = verdict.why_inconclusive(row) {
        return TestStatus::skipped(reason);
    }
    if let Some(reason) = verdict.why_not_judged() {
        return TestStatus::skipped(format!("not judged: {reason}"));
    }
    if verdict.expects_nothing_of(row) {
        return TestStatus::skipped("nothing is expected of this row");
    }
    let reproduced = verdict.scenario.expected_failures(row.row);
    if verdict.scenario.expects_only_failures() && !reproduced.is_empty() {
        // JUnit has no status for an expected failure. Like pytest, report it as skipped.
        return TestStatus::skipped(format!("reproduces: {}", reproduced.join(", ")));
    }
    TestStatus::PASSED
}
