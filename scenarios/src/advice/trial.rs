//! Tests a proposed fix by running a failing seed again with one change. `verdict::trial` judges the result.

use fencepost_models::harness::config::RunConfig;

use crate::definition::scenario::Row;
use crate::execution::rerun::Rerun;
use crate::execution::row::Liveness;
use crate::file::change::Change;
use crate::verdict::trial::{Baseline, Goal, Outcome};

impl Baseline<'_> {
    /// Runs the same seed and faults with `change`, and returns whether that meets `goal`.
    pub fn test(&self, change: &Change, goal: Goal) -> Outcome {
        let before = (goal == Goal::Progress).then(|| Rerun::of(self.config.clone())).flatten();
        self.trial(change, goal, before.map(|run| run.liveness()).as_ref()).err().unwrap_or(Outcome::Fixed)
    }

    /// Returns the liveness with `change` if that is a fix, and otherwise the reason why it is none.
    /// [`Goal::Progress`] is judged against `before`, the liveness without the change.
    pub(crate) fn trial(
        &self,
        change: &Change,
        goal: Goal,
        before: Option<&Liveness>,
    ) -> Result<Liveness, Outcome> {
        let RunConfig { lock, fence, workload, seed, .. } = *self.config;
        let changed = change.apply(self.scenario, Row { lock, fence, workload });
        let config = changed.map(|(scenario, row)| scenario.run_config(row, seed));
        // A change that alters the faults could pass by evading the test. One that adds a setting which the
        // lock cannot follow would not be tested at all.
        let is_comparable = |config: &RunConfig| {
            config.faults == self.config.faults
                && config.unsupported().len() <= self.config.unsupported().len()
        };
        let config = config.filter(is_comparable).ok_or(Outcome::NotApplicable)?;

        let run = Rerun::of(config).ok_or(Outcome::Persists)?;
        let liveness = run.liveness();
        match self.judge(&run, &liveness, goal, before) {
            Outcome::Fixed => Ok(liveness),
            failure => Err(failure),
        }
    }
}

#[cfg(test)]
mod tests {
    use fencepost_reports::verdict::Verdict;

    use super::*;
    use crate::definition::scenario::Scenario;
    use crate::execution::runner::run_with_liveness;

    #[test]
    fn trading_an_outage_for_a_double_holder_is_no_fix() {
        let scenario = crate::file::builtin::load("failover").unwrap();
        let row =
            Row { lock: fencepost_models::catalogue::lock("redis-cluster").unwrap(), ..scenario.rows()[0] };
        let config = scenario.run_config(row, 0);
        let (result, before) = run_with_liveness(&config).unwrap();
        let replicas = Change::Set("redis_replicas", "2".to_owned());
        let (changed, row) = replicas.apply(&scenario, row).unwrap();
        let (other, after) = run_with_liveness(&changed.run_config(row, 0)).unwrap();
        assert_eq!([&result, &other].map(|run| run.analysis.counts.double_holders), [0, 1]);
        assert!(after.longest_outage_ns() < before.longest_outage_ns() / 2);
        assert_eq!(
            Baseline::new(&scenario, &config, &result).test(&replicas, Goal::Progress),
            Outcome::Persists
        );
    }

    #[test]
    fn outlasting_the_same_outage_is_no_fix() {
        let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis']\nworkloads = ['ledger']\n\
                    fences = ['version']\nseeds = 1\nparameters = { jobs = 1, give_up_after = '30s' }\n\
                    faults = [{ kind = 'kill', target = 'redis', at = '1ms', duration = '2min' }]";
        let scenario = Scenario::parse("t", "t.toml", text).unwrap();
        let config = scenario.run_config(scenario.rows()[0], 0);
        let (result, before) = run_with_liveness(&config).unwrap();
        let patient = Change::Set("give_up_after", "24h".to_owned());
        let (changed, row) = patient.apply(&scenario, scenario.rows()[0]).unwrap();
        let (_, after) = run_with_liveness(&changed.run_config(row, 0)).unwrap();
        assert!(
            before.availability.open.is_some() && after.verdict() == Verdict::Pass,
            "{before:?}, {after:?}"
        );
        assert_eq!(
            Baseline::new(&scenario, &config, &result).test(&patient, Goal::Progress),
            Outcome::Persists
        );
    }
}
