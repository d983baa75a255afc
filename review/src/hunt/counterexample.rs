//! Writes a failing trial as an ordinary scenario file.

use std::collections::BTreeSet;

use fencepost_input::diagnostic::ScenarioError;
use fencepost_input::quantity::nanos;
use fencepost_input::shell::{Program, quoted};
use fencepost_scenarios::definition::expectation::Property;
use fencepost_scenarios::definition::fault::telling::in_full;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::scenario::Scenario;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario, run_with_liveness};
use fencepost_scenarios::experiment::builder::Builder;
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::nature::Nature;
use serde::{Deserialize, Serialize};

use super::Hunt;
use super::oracle::Observation;
use super::space::LIMIT;
use super::trial::{HuntTrial, Knob};
use super::violation::{Group, Violation, party_name, stall};

/// A scenario that reproduces a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counterexample {
    /// Whether it was reduced. An interruption leaves it as it was found.
    pub shrunk: bool,
    /// A description of each fault.
    pub faults: Vec<String>,
    /// The load, and the other searched parameters that differ from their starting values, as `key=value`.
    pub parameters: Vec<String>,
    /// The failing seed, which is the scenario's last.
    pub seed: u64,
    /// The number that `replay --finding` takes, or `None` if the checker does not list the anomaly as a finding.
    pub finding: Option<usize>,
    /// The name of the check of `audit` that finds the same defect in a real library, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
    /// The message of an internal error.
    pub error: Option<String>,
    /// The text of the scenario file.
    pub scenario: String,
}

impl Counterexample {
    /// Parses the scenario as if it had been saved at `path`.
    ///
    /// # Errors
    /// Fails if the text was edited, or names a lock that is not installed.
    pub fn parse(&self, path: &str) -> Result<Scenario, ScenarioError> {
        Scenario::parse("counterexample", path, &self.scenario)
    }

    /// Returns `true` if the current models still show what the scenario expects, with the numbered finding.
    pub fn reproduces(&self) -> bool {
        let Ok(scenario) = self.parse("counterexample") else { return false };
        let results = run_scenario(&scenario, &Selection::all(&scenario), &Options::default(), &|| {});
        results.is_ok_and(|results| {
            let has_finding = results.rows.iter().any(|row| row.findings >= self.finding.unwrap_or(0) as u64);
            // An earlier release did not write down the liveness failures of a counterexample to safety.
            let is_implied =
                |failure: &judge::Failure| failure.property == Property::Liveness && !failure.is_absence();
            has_finding && judge::expectations(&scenario, &results).iter().all(is_implied)
        })
    }

    /// Returns the command that narrates the failure, once the scenario is saved at `path`.
    pub fn replay(&self, program: &Program, path: &str) -> String {
        let finding = self.finding.map(|number| format!(" --finding {number}")).unwrap_or_default();
        format!("{program} replay {} --seed {}{finding}", quoted(path), self.seed)
    }
}

impl Hunt {
    /// Writes a trial that has a violation in `group`. The expectations come from running that scenario.
    ///
    /// # Panics
    /// Panics if the trial is not a valid scenario, which is a bug in the generator.
    pub(crate) fn counterexample(&self, trial: &HuntTrial, group: Group<'_>, shrunk: bool) -> Counterexample {
        let (row, (anomaly, cause, _)) = (self.row(), group);
        let title = format!("{} with fence {}: {anomaly}", row.lock.name, fence_name(row.fence));
        let description = format!("Found by `fencepost hunt`, in seed {}. Cause: {cause}.", trial.seed);
        let builder = self.builder(trial, &title, &description).seeds(trial.seed + 1);
        let scenario = builder.build("counterexample", "counterexample");
        let scenario = scenario.unwrap_or_else(|error| panic!("a hunt wrote an invalid scenario: {error}"));
        let observe = |seed| self.observe_config(&scenario.run_config(row, seed), None);
        // A scenario file runs every seed from 0, so its expectations must also cover the earlier seeds.
        let runs: Vec<Observation> = (0..=trial.seed).filter_map(observe).collect();
        let violation = runs.last().and_then(|run| run.violation(group));
        // A fault that matters without firing in time would make the file inconclusive.
        let fires = |index: usize| runs.iter().flat_map(|run| &run.result).any(|result| result.fired[index]);
        let is_control = !(0..trial.faults.len()).all(fires);
        // A liveness failure in any seed would fail the file, unless the file expects it.
        let stall_in = |seed| {
            let config = scenario.run_config(row, seed);
            let (result, liveness) = run_with_liveness(&config).ok()?;
            stall(&config, &result, &liveness)
        };
        let checked_runs = (0..=trial.seed).zip(&runs).filter(|(_, run)| run.result.is_some());
        let stalls = checked_runs.filter_map(|(seed, _)| stall_in(seed));
        let expectations = violation.map(|found| expectations(found, stalls, &runs)).unwrap_or_default();
        let shown = Knob::ALL
            .into_iter()
            .filter(|knob| is_load(*knob) || trial[*knob] != self.space.baseline(0)[*knob]);
        let check =
            violation.filter(|found| found.nature == Some(Nature::Defect)).and_then(|found| found.check);
        let unreproduced =
            || Some("the scenario does not reproduce this: is the model deterministic?".to_owned());
        Counterexample {
            shrunk,
            faults: trial.faults.iter().map(in_full).collect(),
            parameters: shown
                .map(|knob| format!("{}={}", knob.name(), trial[knob].written(knob.kind())))
                .collect(),
            seed: trial.seed,
            finding: violation.and_then(|found| found.finding),
            check: check.map(|check| check.name().to_owned()),
            error: violation.map_or_else(unreproduced, |found| found.detail.clone()),
            scenario: builder.control(is_control).text() + &expectations,
        }
    }

    /// Returns the scenario with a trial's parameters and faults.
    pub(super) fn builder(&self, trial: &HuntTrial, title: &str, description: &str) -> Builder {
        let mut builder = Builder::new(self.row(), title, description);
        for knob in Knob::ALL {
            // The default of `give_up_after` depends on the load, and a timeout that is set replaces a library's own.
            // So leaving either out can change the run, even if it equals the default.
            let is_given_timeout = knob == Knob::Timeout && self.space.written.contains_key(knob.name());
            let is_always_stated = is_load(knob) || knob == Knob::GiveUpAfter || is_given_timeout;
            if is_always_stated || trial[knob] != self.space.default_of(knob) {
                builder = builder.set(knob.name(), knob.kind(), trial[knob]);
            }
        }
        let limit_ns = nanos(self.space.config(trial).limit);
        builder.duration(LIMIT, limit_ns).inherit(&self.space.shared).schedule(&trial.faults)
    }
}

fn is_load(knob: Knob) -> bool {
    matches!(knob, Knob::Clients | Knob::Jobs | Knob::Lease | Knob::Work)
}

/// Returns the `[[expect]]` table that the runs of a scenario satisfy. After an internal error there is nothing to
/// expect.
fn expectations(
    violation: &Violation,
    stalls: impl Iterator<Item = Violation>,
    runs: &[Observation],
) -> String {
    if violation.detail.is_some() {
        return String::new();
    }
    let analyses = || runs.iter().flat_map(|run| &run.result).map(|result| &result.analysis);
    let blamed: BTreeSet<&str> =
        analyses().flat_map(|analysis| analysis.blame.iter()).filter_map(party_name).collect();
    // A broken guarantee is expected only if it is the finding. The fix of another failure may or may not restore it.
    let contract = match (analyses().all(|analysis| analysis.contract.broken().is_empty()), violation.exceeds)
    {
        (true, _) => "contract = \"kept\"\n",
        (false, None) => "contract = \"broken\"\n",
        (false, Some(_)) => "",
    };
    let unfinished =
        analyses().any(|analysis| analysis.counts.jobs_unfinished > 0).then_some(("jobs_unfinished", 0));
    let mut counts = Vec::new();
    let of_stalls = stalls.filter_map(|stall| stall.exceeds);
    for (count, value) in violation.exceeds.into_iter().chain(of_stalls).chain(unfinished) {
        // A table can have each key only once.
        if !counts.iter().any(|line: &String| line.starts_with(&format!("{count} "))) {
            counts.push(format!("{count} = \">{value}\"\n"));
        }
    }
    format!(
        "\n[[expect]]\n{}blame = {:?}\n{contract}# After a fix, add the line `fixed = true`. Keep hunting too: this file tries only nearby schedules.\n",
        counts.concat(),
        Vec::from_iter(blamed)
    )
}

#[cfg(test)]
mod tests {
    use fencepost_models::catalogue;
    use fencepost_scenarios::experiment::defaults;

    use super::*;
    use crate::hunt::{Allowance, Request};

    #[test]
    fn every_generated_trial_reads_back_as_the_same_run() {
        let mut scenario = defaults();
        scenario.set("clients=1..3").unwrap();
        scenario.set("amount=1..500").unwrap();
        for (family, scenario) in catalogue::families().zip([defaults(), scenario].iter().cycle()) {
            let lock = catalogue::locks().into_iter().find(|lock| lock.family == family).unwrap();
            let request = Request { allow: Allowance::ALL.to_vec(), ..Request::new(lock.name) };
            let hunt = Hunt::new(scenario, &request).unwrap();
            for trial in (0..96).map(|run| hunt.trial(run)) {
                let built = hunt.builder(&trial, "Test", "Test").build("test", "test").unwrap();
                let text = &built.source;
                let read = Scenario::parse("test", "test", text).unwrap_or_else(|error| panic!("{error}"));
                assert!(read.says_the_same_as(&built), "{text}");
                let read = read.run_config(hunt.row(), trial.seed);
                assert_eq!(format!("{read:?}"), format!("{:?}", hunt.space.config(&trial)), "{text}");
            }
        }
    }
}
