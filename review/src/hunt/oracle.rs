//! Runs one trial and decides whether it violates a property.

use std::sync::atomic::AtomicBool;

use fencepost_checker::analysis::{Availability, Line, Promise};
use fencepost_checker::{Contradiction, Digest};
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_scenarios::execution::row::SeedResult;
use fencepost_scenarios::execution::{panic, runner};
use fencepost_scenarios::verdict::nature::{self, Nature};
use serde::{Deserialize, Serialize};

use super::Hunt;
use super::trial::HuntTrial;
use super::violation::{
    Group, INTERNAL_ERROR, Run, Violation, breach, corruptions, liveness, misordered_token, overlaps,
    overtaken_after_ns,
};

/// A flag that cancels the runs in progress.
pub(crate) type Stop = Option<&'static AtomicBool>;

/// A property that a hunt tries to violate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Property {
    /// No debit is lost, doubled or invented.
    Data,
    /// The lock never has two holders or two owners.
    Exclusion,
    /// The service, its tokens and the resource keep their guarantees.
    Contract,
    /// Work resumes after all faults have healed.
    Liveness,
    /// All of the above hold, and tokens follow the order of the grants.
    Any,
}

impl Property {
    /// Every property.
    pub const ALL: &[Property] =
        &[Property::Data, Property::Exclusion, Property::Contract, Property::Liveness, Property::Any];

    /// Returns the value of `--property`.
    pub fn name(self) -> &'static str {
        ["data", "exclusion", "contract", "liveness", "any"][self as usize]
    }

    /// Returns the name of the property in prose.
    pub(crate) fn phrase(self) -> &'static str {
        [
            "data safety",
            "mutual exclusion",
            "the service contract",
            "liveness after faults heal",
            "safety or liveness",
        ][self as usize]
    }

    pub(super) fn includes(self, other: Property) -> bool {
        self == other || self == Property::Any
    }
}

/// The outcome of one trial.
#[derive(Debug, Default)]
pub(crate) struct Observation {
    /// The first violation of each group.
    pub violations: Vec<Violation>,
    /// The violations of mutual exclusion, whatever the hunt's property. They have had no control, and so have no
    /// nature.
    pub overlaps: Vec<Violation>,
    /// The time from a holder's grant to that of a rival, if a flaw let one in while the holder's lease seemed valid.
    pub overtaken_after_ns: Option<u64>,
    /// Whether a holder lost its lock to a broken guarantee, or shared it.
    pub has_victim: bool,
    /// Whether a fault fired, and the run then showed a violation or went far enough to rule one out.
    pub is_judged: bool,
    /// Whether the run has an inherent violation that a hunt for defects leaves out.
    pub has_omitted: bool,
    /// The checked run, or `None` after an internal error.
    pub result: Option<SeedResult>,
}

impl Observation {
    /// Returns the violation in a group. A group without a nature matches any.
    pub fn violation(&self, (anomaly, cause, nature): Group<'_>) -> Option<&Violation> {
        self.violations.iter().find(|found| found.group() == (anomaly, cause, nature.or(found.nature)))
    }

    /// Returns `true` if a token did not exceed all earlier ones.
    pub(super) fn breaks_tokens(&self) -> bool {
        self.result.as_ref().is_some_and(|result| result.analysis.contract.tokens == Line::Broken)
    }

    /// Returns `true` if the run has a violation with the same anomaly and cause.
    pub(super) fn has_like(&self, other: &Violation) -> bool {
        self.violation((other.anomaly, &other.cause, None)).is_some()
    }

    fn of_error(cause: String, detail: String) -> Observation {
        let violation = Violation { detail: Some(detail), ..Violation::new(INTERNAL_ERROR, cause) };
        Observation { violations: vec![violation], ..Observation::default() }
    }
}

impl Hunt {
    /// Runs a trial. Returns `None` if it was cancelled.
    pub(crate) fn observe(&self, trial: &HuntTrial, stop: Stop) -> Option<Observation> {
        self.observe_config(&self.space.config(trial), stop)
    }

    /// Runs a trial like [`observe`](Self::observe), but skips its end if that cannot reveal a violation.
    pub(super) fn screen(&self, trial: &HuntTrial, stop: Stop) -> Option<Observation> {
        let config = self.space.config(trial);
        // The data cannot change after the last write, unless a fault can reach the node that stores it.
        let is_ledger_safe = config.data() == DataPlacement::Separate && !self.model.targets_resource;
        if self.property == Property::Data && is_ledger_safe {
            let observation = self.observe_with(runner::simulate_writes, &config, stop)?;
            // A blame can depend on later events, and must agree with that of the saved scenario.
            if observation.violations.is_empty() {
                return Some(observation);
            }
        }
        self.observe_config(&config, stop)
    }

    /// Returns the anomaly and cause of each violation of the hunt's property in one run of any scenario.
    pub fn violations(&self, config: &RunConfig) -> Vec<(&'static str, String)> {
        let violations = self.observe_alone(config, None).into_iter().flat_map(|run| run.violations);
        violations.map(|violation| (violation.anomaly, violation.cause)).collect()
    }

    /// Runs a configuration and its controls. A hunt for defects then leaves out the inherent violations.
    pub(crate) fn observe_config(&self, config: &RunConfig, stop: Stop) -> Option<Observation> {
        let mut observation = self.observe_alone(config, stop)?;
        self.control(config, &mut observation, stop)?;
        let count = observation.violations.len();
        observation.violations.retain(|violation| self.reports(violation));
        Some(Observation { has_omitted: observation.violations.len() < count, ..observation })
    }

    /// Returns `false` for an inherent violation in a hunt for defects.
    fn reports(&self, violation: &Violation) -> bool {
        !self.defects_only || violation.nature != Some(Nature::Inherent)
    }

    /// Runs a configuration without its controls.
    pub(crate) fn observe_alone(&self, config: &RunConfig, stop: Stop) -> Option<Observation> {
        self.observe_with(runner::simulate, config, stop)
    }

    /// Simulates and checks a run. A panic or a contradictory history becomes a violation, so that the hunt reports it.
    fn observe_with(
        &self,
        simulate: fn(&RunConfig, Stop) -> RunOutput,
        config: &RunConfig,
        stop: Stop,
    ) -> Option<Observation> {
        match panic::caught(|| self.check(config, &simulate(config, stop), stop)) {
            Ok(Ok(observation)) => observation,
            Ok(Err(contradiction)) => Some(Observation::of_error(
                "the history contradicts itself".to_owned(),
                contradiction.to_string(),
            )),
            Err(panic) => Some(Observation::of_error(format!("panic at {}", panic.location), panic.message)),
        }
    }

    /// Collects the violations in a run's history. Returns `Ok(None)` if the check was cancelled.
    fn check(
        &self,
        config: &RunConfig,
        output: &RunOutput,
        stop: Stop,
    ) -> Result<Option<Observation>, Contradiction> {
        let Some(result) = runner::judge_until(config, output, Digest::of(&[]), stop)? else {
            return Ok(None);
        };
        let (analysis, counts) = (&result.analysis, &result.analysis.counts);
        let is_kept = |promise: &Promise| analysis.contract.line(*promise) == Line::Kept;
        let run = Run { config, entries: &output.entries, analysis };
        let breach = |promise| Violation {
            nature: Some(nature::of_promise(run.config, run.entries, promise)),
            ..breach(promise)
        };
        let overlaps = overlaps(run);
        let (mut violations, mut is_tested) = (Vec::new(), false);
        for property in Property::ALL.iter().filter(|property| self.property.includes(**property)) {
            let (found, could_find) = match property {
                Property::Data => (corruptions(run), analysis.data_known && counts.writes_applied > 0),
                Property::Exclusion => (overlaps.clone(), counts.grants > 1),
                Property::Contract => (
                    analysis.contract.broken().into_iter().map(breach).collect(),
                    counts.grants > 0 && Promise::ALL.iter().any(is_kept),
                ),
                Property::Liveness => liveness(config, output, &result),
                Property::Any => (Vec::from_iter(misordered_token(run)), false),
            };
            violations.extend(found);
            is_tested |= could_find;
        }
        // A service keeps its guarantees easily if no client ever gets to use the lock.
        is_tested &= self.property != Property::Any || counts.writes_applied > 0;
        // A violation stands however the run ended. Its absence counts only if the run exercised the property
        // and was not ended early by the time limit.
        let is_decided =
            violations.iter().any(|violation| self.reports(violation)) || is_tested && !result.is_cut_off();
        let is_judged = is_decided && result.fired.contains(&true);
        let has_lost_lock = || Availability::of(&output.header, &output.entries, 0).locks_lost > 0;
        Ok(Some(Observation {
            violations,
            has_victim: !overlaps.is_empty() || !analysis.contract.broken().is_empty() && has_lost_lock(),
            overlaps: overlaps.into_iter().map(|overlap| Violation { nature: None, ..overlap }).collect(),
            overtaken_after_ns: overtaken_after_ns(run),
            is_judged,
            has_omitted: false,
            result: Some(result),
        }))
    }
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::{Entry, Event, F};
    use fencepost_models::catalogue;
    use fencepost_scenarios::experiment::defaults;

    use super::*;
    use crate::hunt::Request;

    #[test]
    fn a_run_that_ends_after_its_last_write_has_the_same_data() {
        let mut shortened = 0;
        for (lock, workload) in
            [("redis", "ledger"), ("etcd", "batch"), ("etcd", "leader"), ("redis-sentinel", "tick")]
        {
            let request = Request { workload: Some(workload.to_owned()), ..Request::new(lock) };
            let hunt = Hunt::new(&defaults(), &request).unwrap();
            for number in 0..96 {
                let config = hunt.space.config(&hunt.trial(number));
                let [short, full] =
                    [runner::simulate_writes, runner::simulate].map(|run| run(&config, None).entries);
                assert_eq!(short, full[..short.len()], "{lock}, trial {number}");
                let is_applied =
                    |entry: &Entry| matches!(&entry.event, Event::Apply(apply) if apply.f != F::Read);
                assert!(!full[short.len()..].iter().any(is_applied), "{lock}, trial {number}");
                shortened += usize::from(short.len() < full.len());
            }
        }
        assert!(shortened > 10, "{shortened}");
    }

    #[test]
    fn every_trial_lasts_long_enough_to_show_a_stuck_lock() {
        let of_families = catalogue::families()
            .filter_map(|family| catalogue::LOCKS.iter().find(|lock| lock.family == family));
        let plain = of_families.map(|lock| (lock.name, "ledger", "clients=2"));
        let special = [
            ("postgres-advisory", "ledger", "postgres_idle_timeout=10s"),
            ("postgres-advisory-xact-pgbouncer", "ledger", "clients=2"),
            ("shedlock-jdbc", "tick", "clock_offset=0s..20min"),
        ];
        let mut healed = 0;
        for (lock, workload, setting) in plain.chain(special) {
            let mut scenario = defaults();
            scenario.set(setting).unwrap();
            let workload = Some(workload.to_owned());
            let request = Request { property: Property::Liveness, workload, ..Request::new(lock) };
            let hunt = Hunt::new(&scenario, &request).unwrap();
            // These trials belong to the swarm, which draws from every kind of fault.
            for number in 32..56 {
                let config = hunt.space.config(&hunt.trial(number));
                let (_, liveness) = runner::run_with_liveness(&config).unwrap();
                let Some(healed_ns) = liveness.availability.healed_ns else { continue };
                let left_ns = (config.limit.as_nanos() as u64).saturating_sub(healed_ns);
                assert!(
                    left_ns > liveness.allowance_ns,
                    "{lock}, trial {number}: {left_ns} ns left, {liveness:?}"
                );
                healed += 1;
            }
        }
        assert!(healed > 200, "{healed}");
    }
}
