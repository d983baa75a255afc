//! A scenario's rows as test cases for a CI server.

use fencepost_input::shell::Program;
use fencepost_reports::document::{Problem, TestStatus};

use crate::definition::expectation::Property;
use crate::definition::fence_names::fence_name;
use crate::output::command_line;
use crate::verdict::judge::Failure;
use crate::{RowResult, Scenario};

/// Formats a name such as `redis, fence off, ledger`.
pub fn case_name(row: &RowResult) -> String {
    format!("{}, fence {}, {}", row.row.lock.name, fence_name(row.row.fence), row.row.workload.name)
}

/// Returns the status of a row that has missed expectations, with a command that replays each.
pub fn failed(scenario: &Scenario, failures: &[&Failure], program: &Program) -> TestStatus {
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
