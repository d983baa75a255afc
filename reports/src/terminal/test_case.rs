//! A scenario's rows as test cases for a CI server.

use fencepost_scenarios::definition::expectation::Property;
use fencepost_scenarios::output::command_line;
use fencepost_scenarios::syntax::shell::Program;
use fencepost_scenarios::verdict::judge::Failure;
use fencepost_scenarios::{RowResult, Scenario, fence_name};

use crate::document::{Problem, TestStatus};

/// Formats a name such as `redis, fence off, ledger`.
pub(crate) fn case_name(row: &RowResult) -> String {
    format!("{}, fence {}, {}", row.row.lock.name, fence_name(row.row.fence), row.row.workload.name)
}

pub(crate) fn failed(scenario: &Scenario, failures: &[&Failure], program: &Program) -> TestStatus {
    let found = |failure: &&Failure| {
        format!("{}: {} expected, {} found", failure.key, failure.expected, failure.found)
    };
    let with_command = |failure: &&Failure| {
        let replay =
            failure.example.map(|example| command_line::replay(program, scenario, failure.row, example));
        found(failure) + &replay.map(|command| format!("\n  {command}")).unwrap_or_default()
    };
    let is_safety = failures.iter().any(|failure| failure.property == Property::Safety);
    let message = failures.iter().map(found).collect::<Vec<_>>().join("; ");
    let details = failures.iter().map(with_command).collect::<Vec<_>>().join("\n");
    TestStatus::Failed(Problem::new(if is_safety { "safety" } else { "liveness" }, message, Some(details)))
}
