//! Aggregates runs that were recorded on real servers, and compares them with simulated ones.

use fencepost_checker::linearizability;
use fencepost_models::harness::run::RunOutput;

use crate::definition::expectation::Count;
use crate::definition::measurement::{Comparison, Rate};
use crate::definition::scenario::{Row, Scenario};
use crate::execution::row::{Liveness, RowResult};
use crate::execution::runner::{RunError, judge};

impl RowResult {
    /// Checks and sums histories that lack the service's view, given with their seeds and in seed order.
    ///
    /// # Errors
    /// Fails if a history contradicts itself.
    pub fn of_recorded<'a>(
        scenario: &Scenario,
        row: Row,
        runs: impl IntoIterator<Item = (u64, &'a RunOutput)>,
    ) -> Result<RowResult, RunError> {
        let mut sum = RowResult::empty(scenario, row);
        for (seed, output) in runs {
            let config = scenario.run_config(row, seed);
            let mut result = judge(&config, output).map_err(|contradiction| RunError::Contradiction {
                row,
                seed,
                contradiction,
            })?;
            // The only known grants are those that a client received.
            result.analysis.counts.grants = result.analysis.acquire_ns.len() as u64;
            let liveness = Liveness::of(&config, output, &result.analysis);
            sum.add(&result, linearizability::check(&output.header, &output.entries), &liveness);
        }
        Ok(sum)
    }

    /// Compares the rates of double holders and of the workload's data anomaly with those of `model`. Two rates
    /// agree if their 95 % intervals overlap.
    pub fn compared_with(&self, model: &RowResult) -> [Comparison; 2] {
        [Count::DoubleHolders, Count::harm_of(self.row.workload)].map(|count| {
            let rates = [self, model].map(|row| Rate { hits: row.tally(count).seeds, runs: row.seeds });
            let (own, other) = (self.interval(count), model.interval(count));
            Comparison::new(self.row, count.name(), rates, own.low <= other.high && other.low <= own.high)
        })
    }
}
