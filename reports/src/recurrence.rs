//! States the result of the search for a failure that a file marks as fixed.

use fencepost_scenarios::internal::nearby_runs;
use fencepost_scenarios::judge::{ExpectationSource, Failure};
use fencepost_scenarios::{Results, RowResult, Scenario};

use crate::numbers::grouped;

/// Returns the sentence for a judged scenario, or `None` if nothing was searched or its own seeds decided.
pub(crate) fn searched(scenario: &Scenario, results: &Results, failures: &[Failure]) -> Option<String> {
    let mut failures = failures.iter().filter(|it| it.by == ExpectationSource::File).peekable();
    let is_nearby = |failure: &Failure| {
        let is_beyond = |row: &RowResult| failure.example.is_some_and(|it| it.seed >= row.seeds);
        results.rows.iter().any(|row| row.row == failure.row && is_beyond(row))
    };
    let runs: u64 = results.rows.iter().map(|it| nearby_runs(scenario, it.row)).sum();
    if runs == 0 || results.interrupted {
        None
    } else if failures.peek().is_none() {
        let runs = grouped(runs);
        Some(format!(
            "The fixed failure did not recur in {runs} more runs with other seeds and varied faults."
        ))
    } else {
        let text = "The failure is not fixed: the file's own seeds miss it, but a nearby run shows it.";
        failures.any(is_nearby).then(|| text.to_owned())
    }
}
