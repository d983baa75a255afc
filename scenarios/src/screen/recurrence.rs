//! States the result of the search for a failure that a scenario file marks as `fixed = true`.
//!
//! The file's own seeds may merely miss the failure after a change, so it is also sought in *nearby* runs, which have
//! other seeds and varied faults.

use fencepost_reports::numbers::grouped;

use crate::experiment::recurrence::nearby_runs;
use crate::verdict::judge::{ExpectationSource, Failure};
use crate::{Results, Scenario};

/// Returns the sentence for a judged scenario, or `None` if nothing was searched or its own seeds decided.
pub fn searched(scenario: &Scenario, results: &Results, failures: &[Failure]) -> Option<String> {
    let runs: u64 = results.rows.iter().map(|result| nearby_runs(scenario, result.row)).sum();
    if runs == 0 || results.interrupted {
        return None;
    }
    let unmet = Vec::from_iter(failures.iter().filter(|failure| failure.by == ExpectationSource::File));
    if unmet.is_empty() {
        let runs = grouped(runs);
        return Some(format!(
            "The fixed failure did not recur in {runs} more runs with other seeds and varied faults."
        ));
    }
    // A nearby run has a seed beyond those of its row.
    let is_nearby = |failure: &Failure| {
        let Some(example) = failure.example else { return false };
        results.rows.iter().any(|result| result.row == failure.row && example.seed >= result.seeds)
    };
    let text = "The failure is not fixed: the file's own seeds miss it, but a nearby run shows it.";
    unmet.into_iter().any(is_nearby).then(|| text.to_owned())
}
