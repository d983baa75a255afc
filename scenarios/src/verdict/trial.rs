//! Tests a proposed fix by running a failing seed again with one change.
//!
//! A run can come out clean for the wrong reason: the fault may miss, or no work may get done. Neither counts as
//! a fix. A fix for one seed is evidence, not proof.

use std::fmt;

use fencepost_checker::analysis::{Counts, Outage};
use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run_compact;
use fencepost_models::workload::Pace;

use crate::definition::scenario::{Row, Scenario, fence_name};
use crate::definition::selection::{RowFilter, Selection};
use crate::execution::obstacle::holds_back_client;
use crate::execution::row::{Liveness, Recovery, SeedResult, Verdict};
use crate::execution::runner::{judge, run_with_liveness};
use crate::syntax::lock_names::lock_flag;
use crate::syntax::shell::quoted;

/// A change to a run. It is displayed as the flag that makes it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Change {
    /// A parameter and its new value.
    Set(&'static str, String),
    /// Another fence at the resource.
    Fence(FenceMode),
    /// Another lock.
    Lock(&'static LockInfo),
    /// Several changes that work only together, such as a shorter lease and its renewal.
    All(Vec<Change>),
}

/// The property that a change should restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Goal {
    /// No debit is lost, overwritten, doubled or invented.
    Data,
    /// In addition, there are no double holders.
    Exclusion,
    /// Liveness holds, a long outage is at least a quarter shorter, and no anomaly is added.
    Progress,
}

/// The result of testing a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// The goal is met, the same faults fire, and the work finishes.
    Fixed,
    /// The goal is not met.
    Persists,
    /// A fault of the original run no longer fires.
    FaultMissed,
    /// Work is left unfinished.
    Unfinished,
    /// Nothing was run: the change is already in effect, does not suit the lock, or alters the fault schedule.
    NotApplicable,
}

impl Change {
    /// Returns the changed scenario and row, or `None` if the change is invalid or already in effect.
    pub fn apply(&self, scenario: &Scenario, row: Row) -> Option<(Scenario, Row)> {
        let (mut changed, mut new) = (scenario.clone(), row);
        match self {
            Change::Set(name, value) => {
                parameter(scenario, row.lock, name)?;
                changed.set(&format!("{name}={value}")).ok()?;
            }
            Change::Fence(fence) => new.fence = *fence,
            Change::Lock(lock) => new.lock = lock,
            Change::All(all) => {
                return all.iter().try_fold((changed, new), |(scenario, row), it| it.apply(&scenario, row));
            }
        }
        // Accept exactly what the command line accepts.
        let filter = RowFilter::one(new.lock.name, fence_name(new.fence), new.workload.name);
        Selection::of(&changed, &filter).ok()?;
        let is_same =
            new == row && changed.parameters_of(row.lock).same_values(scenario.parameters_of(row.lock));
        (!is_same).then_some((changed, new))
    }

    /// Returns a sort key by effort: a setting is smaller than a fence, and a fence than another lock.
    pub fn size(&self) -> impl Ord + use<> {
        self.effort()
    }

    fn effort(&self) -> u8 {
        match self {
            Change::Set(..) => 0,
            Change::Fence(_) => 1,
            Change::Lock(_) => 2,
            Change::All(all) => all.iter().map(Change::effort).max().unwrap_or(0),
        }
    }

    /// Returns the single changes of which this one consists.
    pub fn parts(&self) -> &[Change] {
        match self {
            Change::All(all) => all,
            single => std::slice::from_ref(single),
        }
    }
}

fn parameter<'a>(scenario: &'a Scenario, lock: &LockInfo, name: &str) -> Option<&'a str> {
    let parameter = scenario.parameters_of(lock).get(name)?;
    parameter.known().is_none_or(|known| known.is_set_by(lock.family)).then_some(&parameter.written)
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Set(name, value) => write!(f, "--set {}", quoted(&format!("{name}={value}"))),
            Change::Fence(fence) => write!(f, "--fence {}", fence_name(*fence)),
            Change::Lock(lock) => f.write_str(&lock_flag(lock.name)),
            Change::All(all) => f.write_str(&Vec::from_iter(all.iter().map(Change::to_string)).join(" ")),
        }
    }
}

fn data_anomalies(counts: &Counts) -> [u64; 4] {
    [counts.lost_debits, counts.destroyed_updates, counts.double_debits, counts.phantom_debits]
}

/// Returns `true` if no anomaly has become more frequent. Any way to get past a paused holder leaves that holder
/// believing in its grant, so an overlap counts only if the old holder acts.
fn is_as_safe(after: &Counts, before: &Counts) -> bool {
    let acting = |it: &Counts| it.double_holders - it.double_holders_dormant;
    acting(after) <= acting(before)
        && data_anomalies(after).into_iter().zip(data_anomalies(before)).all(|(new, old)| new <= old)
}

/// A finished run, against which changes are tested.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Baseline<'a> {
    /// The scenario of the run.
    pub scenario: &'a Scenario,
    /// The inputs of the run.
    pub config: &'a RunConfig,
    /// The result of the run.
    pub result: &'a SeedResult,
}

impl<'a> Baseline<'a> {
    /// Creates a baseline from a run of `scenario`.
    pub fn new(scenario: &'a Scenario, config: &'a RunConfig, result: &'a SeedResult) -> Self {
        Baseline { scenario, config, result }
    }

    /// Returns the value of a parameter as written, or `None` if the lock does not have it.
    pub fn parameter(&self, name: &str) -> Option<&'a str> {
        parameter(self.scenario, self.config.lock, name)
    }

    /// Returns `true` if a scheduled job can outlast its interval, so that a working lock makes clients skip ticks.
    pub fn skips_ticks(&self) -> bool {
        self.config.workload.pace == Pace::AtEachTick && *self.config.work.end() > self.config.tick_every
    }

    /// Runs the same seed and faults with `change`.
    pub fn test(&self, change: &Change, goal: Goal) -> Outcome {
        let before = (goal == Goal::Progress).then(|| run_with_liveness(self.config).ok()).flatten();
        self.trial(change, goal, before.map(|(_, it)| it).as_ref()).err().unwrap_or(Outcome::Fixed)
    }

    /// Returns the liveness with `change` if that is a fix. [`Goal::Progress`] is judged against `before`.
    pub(crate) fn trial(
        &self,
        change: &Change,
        goal: Goal,
        before: Option<&Liveness>,
    ) -> Result<Liveness, Outcome> {
        let RunConfig { lock, fence, workload, seed, .. } = *self.config;
        let changed = change.apply(self.scenario, Row { lock, fence, workload });
        let config = changed.map(|(scenario, row)| scenario.run_config(row, seed));
        let is_comparable = |config: &RunConfig| {
            config.faults == self.config.faults
                && config.unsupported().len() <= self.config.unsupported().len()
        };
        let config = config.filter(is_comparable).ok_or(Outcome::NotApplicable)?;
        let output = run_compact(&config);
        let result = judge(&config, &output).map_err(|_| Outcome::Persists)?;
        let after = Liveness::of(&config, &output, &result.analysis);
        let (new, old) = (&result.analysis.counts, &self.result.analysis.counts);
        let is_met = match goal {
            Goal::Data => data_anomalies(new) == [0; 4],
            Goal::Exclusion => data_anomalies(new) == [0; 4] && new.double_holders == 0,
            Goal::Progress => {
                is_as_safe(new, old)
                    && before.is_some_and(|before| is_better((&after, &result), (before, self.result)))
            }
        };
        // A client that a fault holds up for good cannot finish its own jobs, however soon the others take over.
        let is_excused = goal == Goal::Progress
            && after.availability.healed_ns.is_none()
            && new.jobs_finished >= old.jobs_finished;
        // A temporary stall is an acceptable price for safety.
        let is_stuck = after.recovery.is_stuck() || after.recovery == Recovery::Livelock;
        if !is_met {
            Err(Outcome::Persists)
        } else if self.result.struck.iter().zip(&result.struck).any(|(&before, &after)| before && !after) {
            Err(Outcome::FaultMissed)
        } else if is_stuck
            || after.is_unfinished && !is_excused
            || new.jobs_finished == 0
            || holds_back_client(&config, &output)
        {
            Err(Outcome::Unfinished)
        } else {
            Ok(after)
        }
    }
}

/// Returns `true` if a run has recovered, and the stall itself is shorter or gone. A better verdict does not show that,
/// because a longer timer raises the allowance, and a more patient client outlasts the same outage.
fn is_better((after, new): (&Liveness, &SeedResult), (before, old): (&Liveness, &SeedResult)) -> bool {
    const HANDOVER_NS: u64 = 1_000_000_000;
    let is_shorter = |new_ns: u64, old_ns: u64| new_ns < old_ns / 4 * 3;
    // The length of an open outage is only a lower bound, so any shorter one is an improvement.
    let ends_sooner = |open: Outage| match before.availability.longest {
        Some(longest) if longest != open => {
            before.recovery == Recovery::Stuck && after.longest_outage_ns() <= longest.duration_ns()
        }
        _ => after.longest_outage_ns() < open.duration_ns(),
    };
    let finishes_more = new.analysis.counts.jobs_finished > old.analysis.counts.jobs_finished;
    let is_improved = before.availability.open.is_some_and(ends_sooner)
        // Clients that are rejected give up at once, which leaves no stall to shorten.
        || before.longest_outage_ns() < HANDOVER_NS && finishes_more
        || before.recovery == Recovery::Leaked
        || before.recovery == Recovery::Livelock && finishes_more
        || is_shorter(after.longest_outage_ns(), before.longest_outage_ns())
        // A stall can consist of many equal outages, so there the total counts too.
        || before.recovery == Recovery::Stalled
            && is_shorter(new.analysis.times.stuck_ns, old.analysis.times.stuck_ns);
    is_improved && after.verdict() != Verdict::Fail && after.availability.open.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outlasting_the_same_outage_is_no_fix() {
        let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis']\nworkloads = ['ledger']\n\
                    fences = ['cas']\nseeds = 1\nparameters = { jobs = 1, give_up_after = '30s' }\n\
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
