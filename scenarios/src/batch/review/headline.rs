//! Runs a headline scenario on a design, and judges the result.

use fencepost_models::catalogue::base_lock;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::LockInfo;

use super::fitting::scaled;
use super::probe::Probe;
use super::{CLOCK_STEP, Design, FAILOVER, GC_PAUSE, ReviewError};
use crate::batch::hunt::Hunt;
use crate::definition::expectation::Count;
use crate::definition::explanation::Explanation;
use crate::definition::scenario::Scenario;
use crate::definition::selection::Selection;
use crate::execution::row::{RowResult, Verdict};
use crate::execution::runner::{Options, run_scenario};

/// The built-in scenarios that a review runs.
pub const HEADLINES: [&str; 4] = [GC_PAUSE, CLOCK_STEP, FAILOVER, "lost-fsync"];

const SEEDS: u64 = 20;

/// The effect of a fault on a design.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// A debit was lost, doubled or invented.
    Corrupted,
    /// The data stayed correct, but the lock had two holders.
    Overlapped,
    /// The data stayed correct, but the fence relies on tokens and one failed to increase.
    BadToken,
    /// There was no anomaly, but another form of the fault may cause one.
    NoneSeen,
    /// There was no anomaly, and the scenario explains why the lock withstands the fault.
    Held,
    /// The runs prove nothing, for this reason.
    Inconclusive(String),
    /// The lock's model does not have this fault, for this reason.
    Inapplicable(String),
}

/// The runs of one headline scenario.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FaultTest {
    /// The scenario, with the overrides that fit it to the design.
    pub scenario: Scenario,
    /// The sum of its runs.
    pub result: RowResult,
    /// The verdict on them.
    pub outcome: Outcome,
    /// The blamed party and its error in the first run with a data anomaly, if there is one.
    pub cause: Option<String>,
}

impl FaultTest {
    pub(super) fn run(
        name: &str,
        design: &Design,
        probe: &Probe,
        hunt: &Hunt,
        options: &Options,
    ) -> Result<FaultTest, ReviewError> {
        let scenario = scaled(name, design, probe)?;
        let selection = Selection { rows: vec![(design.row(), SEEDS)], first_seed: 0 };
        let mut results = run_scenario(&scenario, &selection, options, &|| {})?;
        let result = results.rows.pop().filter(|_| !results.interrupted).ok_or(ReviewError::Interrupted)?;
        let failing = result.first_harmed_seed().map(|seed| scenario.run_config(design.row(), seed));
        let cause = failing.and_then(|it| hunt.violations(&it).into_iter().next()).map(|(_, cause)| cause);
        Ok(FaultTest { outcome: outcome(design, &scenario, &result), scenario, result, cause })
    }

    /// Returns a known weakness that these runs missed, and the scenario that shows it.
    pub fn weak_spot(&self) -> Option<(&str, &str)> {
        let (_, why) = explanation(&self.scenario, self.result.row.lock)
            .filter(|_| self.outcome == Outcome::NoneSeen)?;
        Some((&why.reason, why.counterexample.as_ref()?.scenario.as_ref()?))
    }

    /// Returns `true` if this is a failover in which the server only restarts, because no replica is modelled.
    pub fn lacks_replica(&self) -> bool {
        lacks_replica(&self.scenario, &self.result)
    }
}

fn lacks_replica(scenario: &Scenario, result: &RowResult) -> bool {
    scenario.name == FAILOVER && scenario.faults_of(result.row.lock) == scenario.faults
}

/// Finds the scenario's explanation for a lock, or else for the lock of which it is a variant.
fn explanation<'s>(scenario: &'s Scenario, lock: &LockInfo) -> Option<&'s (&'static LockInfo, Explanation)> {
    let related = scenario
        .explanations
        .iter()
        .filter(|(it, _)| it.family == lock.family && base_lock(lock).name.starts_with(it.name));
    related.max_by_key(|(it, _)| it.name.len())
}

/// An explanation covers a lock and its libraries, but not its buggy variants or other server settings.
fn withstands(design: &Design, scenario: &Scenario) -> bool {
    let lock = design.row().lock;
    explanation(scenario, lock)
        .is_some_and(|(it, why)| why.withstands && (*it == lock || base_lock(lock) != lock))
        && !lock.family.settings.iter().any(|it| design.sets(it.name))
}

fn outcome(design: &Design, scenario: &Scenario, result: &RowResult) -> Outcome {
    let reason = || result.inconclusive_reason(scenario).unwrap_or("the lock stayed stuck".to_owned());
    let lacks_handovers =
        scenario.name == CLOCK_STEP && result.row.workload.elects_leader() && result.missing_faults().eq([1]);
    match (result.data(), result.exclusion()) {
        (Verdict::Fail, _) => Outcome::Corrupted,
        _ if result.jobs == 0 => {
            Outcome::Inconclusive("no client obtained the lock with these settings".to_owned())
        }
        _ if result.faults.iter().any(|it| !it.applies) => {
            Outcome::Inapplicable("the lock has no such server".to_owned())
        }
        _ if design.relies_on_tokens() && result.tally(Count::TokenFaults).total > 0 => Outcome::BadToken,
        _ if lacks_replica(scenario, result) => Outcome::Inapplicable("no replica is modelled".to_owned()),
        (Verdict::Pass, Verdict::Fail) => Outcome::Overlapped,
        (_, Verdict::Fail) if lacks_handovers => Outcome::Overlapped,
        _ if lacks_handovers => {
            Outcome::Inapplicable("except on the server: the holder's step needs five grants".to_owned())
        }
        // A long enough pause breaks every lease.
        (Verdict::Pass, _) if scenario.name == GC_PAUSE && has_lease(result.row.lock) => {
            Outcome::Inconclusive("no other client took the lock during the pause".to_owned())
        }
        (Verdict::Pass, Verdict::Pass) if withstands(design, scenario) => Outcome::Held,
        (Verdict::Pass, Verdict::Pass) => Outcome::NoneSeen,
        _ => Outcome::Inconclusive(reason()),
    }
}
