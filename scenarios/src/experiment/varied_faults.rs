//! Tests whether a setting that has stopped a failure also helps when the fault is a little different.
//!
//! A periodic fsync saves a grant from a power loss seconds later, but not from one right after it. An fsync
//! on every write saves it from both, but not from an outage that lasts until a replica takes over. The lock
//! therefore runs again with its faults at other times, and with larger ones.

use fencepost_models::client::lock::DataPlacement;

use crate::definition::expectation::{Count, Party};
use crate::definition::neighbourhood::{SEEDS, SHIFTED, STRETCHED};
use crate::definition::scenario::Scenario;
use crate::definition::selection::Selection;
use crate::execution::row::RowResult;
use crate::execution::runner::{Options, Results, RunError, run_scenario};
use crate::syntax::distinct::distinct;
use crate::verdict::{Claim, Verdicts};

/// A way to change the faults of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Variation {
    /// They last longer, and a clock steps further.
    Larger,
    /// They begin at other times.
    Shifted,
}

/// The result of the runs with varied faults, ordered from best to worst.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    NoFailure,
    /// The lock failed, but the store that it shares with the data stopped the stale holder.
    StoreKeepsData(Variation),
    /// The runs could not have shown a failure, for this reason.
    Inconclusive(String),
    Fails(Variation),
}

/// Runs the `rows` of one lock with varied faults, and returns the worst outcome, or `None` if the runs are
/// interrupted. `blamed` are the parties that caused the failure before the setting stopped it.
pub(super) fn vary_faults(
    scenario: &Scenario,
    rows: &[RowResult],
    blamed: &[Party],
    options: &Options,
) -> Result<Option<Outcome>, RunError> {
    let varied = Scenario { varies_faults: true, ..scenario.clone() };
    let mut worst = Outcome::NoFailure;
    // A fence only hides failures, so one row stands for all fences. Each workload has its own timing.
    for workload in distinct(rows.iter().map(|result| result.row.workload)) {
        let own = rows.iter().map(|result| result.row).filter(|row| row.workload == workload);
        let least_fenced = own.min_by_key(|row| row.fence).map(|row| (row, SEEDS));
        for (variation, seeds) in [(Variation::Shifted, SHIFTED), (Variation::Larger, STRETCHED)] {
            let selection = Selection { rows: least_fenced.into_iter().collect(), first_seed: seeds.start };
            let results = run_scenario(&varied, &selection, options, &|| {})?;
            if results.interrupted {
                return Ok(None);
            }
            worst = worst.max(judge(&varied, &results, variation, blamed));
        }
    }
    Ok(Some(worst))
}

/// Judges the runs of one row. A varied fault can cause an outage with any lock, so only safety counts.
fn judge(scenario: &Scenario, results: &Results, variation: Variation, blamed: &[Party]) -> Outcome {
    let result = &results.rows[0];
    let has_failed = result.runs_with_wrong_data() > 0 || result.runs_with_lock_failure() > 0;
    // An outage that outlasts the lease leaves a stale holder with any lock. That is no reason to deny a remedy
    // for a server that loses grants. A double grant has no blame of its own, and always counts.
    let is_another_failure = variation == Variation::Larger
        && blamed.iter().all(|party| result.blamed_seeds(*party) == 0)
        && result.tally(Count::DoubleGrants).total == 0;
    let keeps_data = result.row.lock.data == DataPlacement::WithLock
        && Verdicts::of(scenario, results).basis(result.row).claim() == Claim::Withstands;
    if !has_failed || is_another_failure {
        result.inconclusive_reason(scenario).map_or(Outcome::NoFailure, Outcome::Inconclusive)
    } else if keeps_data {
        Outcome::StoreKeepsData(variation)
    } else {
        Outcome::Fails(variation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::selection::RowFilter;

    /// Returns the outcome of varying a power loss that begins `at` this time.
    fn outcome(at: &str) -> Option<Outcome> {
        let source = format!(
            "format = 1\ntitle = 'Power'\ndescription = 'Redis loses power.'\nlocks = ['redis']\n\
             workloads = ['ledger']\nfences = ['off']\nseeds = 1\nparameters = {{ redis_persistence = 'always' }}\n\
             faults = [{{ kind = 'power-off', target = 'redis', at = '{at}', duration = '100ms' }}]"
        );
        let (scenario, options) =
            (&Scenario::parse("power", "power.toml", &source).unwrap(), &Options::default());
        let selection = Selection::of(scenario, &RowFilter::default()).unwrap();
        let results = run_scenario(scenario, &selection, options, &|| {}).unwrap();
        vary_faults(scenario, &results.rows, &[Party::Service], options).unwrap()
    }

    #[test]
    fn varied_runs_are_clean_only_if_their_fault_fired() {
        assert_eq!(outcome("first-grant + 10ms"), Some(Outcome::NoFailure));
        let late = outcome("first-grant + 30m");
        assert!(matches!(&late, Some(Outcome::Inconclusive(why)) if why.contains("never fired")), "{late:?}");
    }
}
