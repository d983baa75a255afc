//! Judges the runs of one test of a design.
//!
//! A [`FaultTest`] holds the summed runs of one scenario, and its [`Outcome`] is one cell of a review's
//! table. `outcome` gives the first verdict. The review's searches then try to refute it, and may replace it
//! with a worse one or promote `NoneSeen` to `Held`.
//!
//! ```text
//! a pause, two holders, a lost debit       -> Corrupted
//! a pause, two holders, correct data       -> Overlapped
//! a pause, no second holder under a lease  -> Inconclusive, because a longer pause would admit one
//! ```

use std::borrow::Cow;

use fencepost_checker::finding::Blame;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::advice::Hazard;
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::definition::expectation::{Count, Measure};
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::definition::scenario::Scenario;
use fencepost_scenarios::design::{Design, Test};
use fencepost_scenarios::execution::obstacle::Obstacle;
use fencepost_scenarios::execution::row::RowResult;
use fencepost_scenarios::verdict::server_loss::{Fate, ServerLoss, Victim, hides_servers};
use fencepost_scenarios::verdict::{Basis, Claim, Phase};
use fencepost_sim::fault::Target;

use super::is_fenced;

/// The built-in scenarios with a fault that a review runs.
pub const HEADLINES: [&str; 4] =
    [Test::Pause.name(), Test::ClockStep.name(), Test::Failover.name(), Test::PowerLoss.name()];

/// The effect of a fault on a design.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A debit was lost, doubled or invented.
    Corrupted,
    /// The data stayed correct, but the lock had two holders.
    Overlapped,
    /// The data stayed correct, but the fence relies on tokens and one failed to increase.
    BadToken,
    /// There was no anomaly, but another form of the fault may cause one.
    NoneSeen,
    /// There was no anomaly, the scenario explains why the lock withstands the fault, and a search with this
    /// client found no exception.
    Held,
    /// The runs prove nothing, for this reason.
    Inconclusive(String),
    /// The lock's model does not have this fault, for this reason.
    Inapplicable(String),
    /// Work stalled or did not finish, although there was no fault.
    Stalled,
}

/// The runs of one scenario on a design.
#[derive(Clone, Debug)]
pub struct FaultTest {
    /// The scenario, with the overrides that fit it to the design.
    pub scenario: Scenario,
    /// The sum of its runs.
    pub result: RowResult,
    /// The verdict on them, and on the search for other forms of the fault.
    pub outcome: Outcome,
    /// The blamed party and its error in the first run with a data anomaly, if there is one.
    pub cause: Option<String>,
    /// The blame for that anomaly.
    pub blame: Option<Blame>,
    /// Whether the storage accepted no write for as long as the fault lasted.
    pub blocks_writes: bool,
    /// Whether a failover also kept the lock unavailable for that long. Its other forms then show whether the outage
    /// ends without a repair.
    pub(crate) blocks_lock: bool,
    pub(crate) test: Test,
    /// Whether a restart stands in for a failover.
    pub(crate) lacks_replica: bool,
    /// The server that this form of the failover test loses, if it has no other fault.
    pub(crate) loss: Option<ServerLoss>,
    /// Whether work never resumed after that loss.
    pub(crate) is_standstill: bool,
    /// Whether the settings let this fault lose data on the lock's servers, so that clean runs are chance.
    pub(crate) endangers_data: bool,
}

impl FaultTest {
    /// Judges the runs of a scenario that stands for `test`.
    pub(crate) fn new(
        design: &Design,
        test: Test,
        scenario: Scenario,
        lacks_replica: bool,
        result: RowResult,
    ) -> FaultTest {
        let mut runs = FaultTest {
            scenario,
            result,
            outcome: Outcome::NoneSeen,
            cause: None,
            blame: None,
            blocks_writes: false,
            blocks_lock: false,
            test,
            lacks_replica,
            loss: None,
            is_standstill: false,
            endangers_data: matches!(test, Test::Failover | Test::PowerLoss)
                && design.may_share_servers()
                && design.write_loss().is_some(),
        };
        runs.outcome = outcome(design, &runs, false);
        runs
    }

    /// Judges this test although only a part of it applies, such as a restart in place of a failover, if
    /// `failed` had the very same part. A fix must be judged on the fault that the original design failed.
    pub(crate) fn judge_like(&mut self, failed: &FaultTest, design: &Design) {
        let is_same =
            self.lacks_replica() == failed.lacks_replica() && self.targets_hit() == failed.targets_hit();
        if is_same && matches!(self.outcome, Outcome::Inapplicable(_)) {
            self.outcome = outcome(design, self, true);
        }
    }

    /// Returns the targets of the faults that fired in any run.
    fn targets_hit(&self) -> Vec<&Target> {
        let faults = self.scenario.faults_of(self.result.row.lock).iter().zip(&self.result.faults);
        faults.filter(|(_, firings)| firings.runs > 0).map(|(fault, _)| &fault.target).collect()
    }

    /// Returns `true` if these runs show a failure beyond those of `other`. Runs that prove nothing are never
    /// worse.
    pub(crate) fn is_worse_than(&self, other: &FaultTest) -> bool {
        // Arrays compare from their first element, so the most severe failure decides.
        let failures = |test: &FaultTest| {
            [
                test.outcome == Outcome::Corrupted,
                test.result.liveness_failures > 0,
                test.outcome == Outcome::BadToken,
            ]
        };
        // An overlap must not replace a result that is inconclusive or does not apply.
        let adds_overlap = self.outcome == Outcome::Overlapped && other.outcome == Outcome::NoneSeen;
        failures(self) > failures(other) || failures(self) == failures(other) && adds_overlap
    }

    /// Returns the server that this form of the failover test loses, if it has no other fault.
    pub fn loss(&self) -> Option<ServerLoss> {
        let is_restart = self.lacks_replica() && !self.result.lacks_fault();
        self.loss.or(is_restart.then_some(ServerLoss { victim: Victim::Only, fate: Fate::Restarts }))
    }

    /// Returns the fate of the one server that this test hits, or `None` if it is not such a test. A primary
    /// that returns after it has been replaced does not count as a restart.
    pub(crate) fn fate(&self) -> Option<Fate> {
        let is_permanent =
            matches!(self.scenario.faults_of(self.result.row.lock), [fault] if fault.duration_ns.is_none());
        let dies_in_failover = self.test == Test::Failover && is_permanent;
        self.loss().map(|loss| loss.fate).or(dies_in_failover.then_some(Fate::Dies))
    }

    /// Returns the claim about data safety under this fault.
    pub fn claim(&self) -> Claim {
        match self.outcome {
            Outcome::Corrupted => Claim::Fails,
            Outcome::Inconclusive(_) | Outcome::Inapplicable(_) | Outcome::Stalled => Claim::NotTested,
            Outcome::BadToken | Outcome::NoneSeen => Claim::NoneSeen,
            _ if self.endangers_data => Claim::NoneSeen,
            Outcome::Held => Claim::Withstands,
            Outcome::Overlapped => match Basis::of(&judged_result(self)) {
                // Only the search made holders overlap. The data survived that.
                Basis::NoAnomaly if is_fenced(self.result.row) => Claim::Withstands,
                basis => basis.claim().max(Claim::NoneSeen),
            },
        }
    }

    /// Returns the description of a known weakness that these runs missed, and the name of the scenario that
    /// shows it. Returns `None` unless the outcome is [`Outcome::NoneSeen`].
    pub fn weak_spot(&self) -> Option<(&str, &str)> {
        let lock = self.result.row.lock;
        // A weak spot lies in the servers' replication, so it also applies to other clients that use it in
        // the same way.
        let is_related = |other: &LockInfo| {
            other.family == lock.family
                && other.profile().waits_for_replica == lock.profile().waits_for_replica
        };
        let related = self.scenario.explanations.iter().filter(|(explained, _)| is_related(explained));
        related.filter(|_| self.outcome == Outcome::NoneSeen).find_map(|(_, explanation)| {
            let scenario = explanation.counterexample.as_ref()?.scenario.as_ref()?;
            Some((&*explanation.reason, &**scenario))
        })
    }

    /// Returns `true` if this is a failover in which the server only restarts, because no replica is
    /// modelled.
    pub fn lacks_replica(&self) -> bool {
        self.lacks_replica
    }

    /// Returns `true` if this is the form of the failover test in which a replica dies instead of the
    /// primary.
    pub fn hits_replica(&self) -> bool {
        self.loss.is_some_and(|loss| loss.victim == Victim::Replica)
    }

    /// Returns the outage of a failover in nanoseconds if it is only a lower bound, because a run ended too
    /// soon.
    pub fn cut_off_outage_ns(&self) -> Option<u64> {
        let longest = self.result.measure(Measure::OutageMaxMs)?;
        let is_cut_off = longest.is_lower_bound && !self.is_standstill;
        (is_cut_off && self.test == Test::Failover).then_some(longest.value * 1_000_000)
    }

    /// Returns the number of runs with the most frequent data anomaly.
    pub fn corrupted_runs(&self) -> u64 {
        match Phase::of(&self.result) {
            (Phase::DataLoss, runs) => runs,
            _ => 0,
        }
    }

    /// Returns the number of runs in which a job, and so any external call in it, was started more than once.
    pub fn runs_with_repeats(&self) -> u64 {
        self.result.tally(Count::DuplicateRuns).seeds
    }

    /// Returns `true` if a search that finds `outcome` would change the verdict. A clean test is no better
    /// than the worst form of its fault.
    pub(crate) fn yields_to(&self, outcome: &Outcome) -> bool {
        match outcome {
            Outcome::Corrupted => self.outcome != Outcome::Corrupted,
            Outcome::BadToken => matches!(self.outcome, Outcome::NoneSeen | Outcome::Overlapped),
            _ => self.outcome == Outcome::NoneSeen,
        }
    }

    /// Withdraws a clean result if `form`, another form of the same test, never had its fault.
    pub(crate) fn record_form(&mut self, form: &FaultTest) {
        let is_clean =
            matches!(self.outcome, Outcome::NoneSeen | Outcome::Overlapped | Outcome::Inapplicable(_));
        if is_clean
            && form.test == self.test
            && form.result.missing_faults().next().is_some()
            && let Some(reason) = form.result.inconclusive_reason(&form.scenario)
        {
            self.outcome = Outcome::Inconclusive(reason);
        }
    }

    /// Accepts the scenario's explanation once a search has failed to refute it. An explanation covers only
    /// the locks and libraries that it names, and not other server settings.
    pub(crate) fn record_clean_search(&mut self, design: &Design) {
        let lock = design.row().lock;
        let is_explained =
            self.scenario.explanations.iter().any(|(explained, why)| *explained == lock && why.withstands);
        let has_defaults = !lock.family.settings.iter().any(|setting| design.sets(setting.name));
        if self.outcome == Outcome::NoneSeen && is_explained && has_defaults {
            self.outcome = Outcome::Held;
        }
    }

    /// Returns the test to which these runs belong.
    pub fn test(&self) -> Test {
        self.test
    }
}

/// Returns `true` if a grant needs a replica's confirmation, and a failover leaves no replica to give it.
fn needs_its_only_replica(design: &Design) -> bool {
    design.row().lock.profile().waits_for_replica && design.safeguards().is_exposed_to(Hazard::LastReplica)
}

/// Returns the index of the fault that steps a holder's clock, if it is the only one of the clock test that
/// never fired and the workload elects a leader. That fault aims at a later holder, and a stable leader never
/// hands the lock over.
fn step_without_handover(runs: &FaultTest) -> Option<usize> {
    let FaultTest { scenario, result, test, .. } = runs;
    let missing: Vec<_> = result.missing_faults().collect();
    let [index] = missing[..] else { return None };
    let is_of_holder = is_client(&scenario.faults_of(result.row.lock)[index].target);
    (*test == Test::ClockStep && result.row.workload.elects_leader() && is_of_holder).then_some(index)
}

/// Returns the results without the fault that [`step_without_handover`] excuses, so that it does not make
/// them inconclusive. Every other reason to doubt them remains.
fn judged_result(runs: &FaultTest) -> Cow<'_, RowResult> {
    let mut result = Cow::Borrowed(&runs.result);
    if let Some(index) = step_without_handover(runs) {
        result.to_mut().faults.remove(index);
    }
    result
}

/// Judges a test. Unless `accepts_part`, one that has only a part of its fault does not count as passed.
///
/// A failure is reported whatever else is wrong with the test. A clean result counts only once every reason
/// to doubt it has been ruled out.
fn outcome(design: &Design, runs: &FaultTest, accepts_part: bool) -> Outcome {
    let (test, scenario, result) = (runs.test, &runs.scenario, &*judged_result(runs));
    let lacks_handovers = step_without_handover(runs).is_some();
    let basis = Basis::of(result);
    let inconclusive = |reason: &str| Outcome::Inconclusive(reason.to_owned());
    let inapplicable = |reason: &str| Outcome::Inapplicable(reason.to_owned());
    let untested = || {
        Outcome::Inconclusive(
            result.inconclusive_reason(scenario).unwrap_or("the lock stayed stuck".to_owned()),
        )
    };

    if basis == Basis::Corrupted {
        return Outcome::Corrupted;
    }
    if test == Test::Calm && stalls(design, result) {
        return Outcome::Stalled;
    }
    if result.jobs == 0 {
        return inconclusive(why_no_grant(design, test));
    }
    if result.faults.iter().any(|fault| !fault.applies) {
        return inapplicable("the lock has no such server");
    }
    if design.relies_on_tokens() && result.tally(Count::TokenFaults).total > 0 {
        return Outcome::BadToken;
    }
    if let Some(reason) = missing_part(runs).filter(|_| !accepts_part) {
        return inapplicable(reason);
    }
    match result.exclusion() {
        _ if basis == Basis::Untested => untested(),
        Verdict::Fail => Outcome::Overlapped,
        _ if lacks_handovers && !accepts_part => {
            inapplicable("only the server's clock jumped, because the leader never changed")
        }
        // A long enough pause breaks every lease, so this one was too short.
        _ if test == Test::Pause && has_lease(result.row.lock) => {
            inconclusive("no other client took the lock during the pause")
        }
        Verdict::Pass => Outcome::NoneSeen,
        Verdict::Unknown => untested(),
    }
}

/// Returns `true` if runs without a fault show that the design cannot finish its work.
fn stalls(design: &Design, result: &RowResult) -> bool {
    // A short time limit also leaves work unfinished, but says nothing about the design.
    let never_starts = result.jobs == 0 && !design.sets("limit");
    let outlives_lease =
        result.obstacles.keys().any(|obstacle| matches!(obstacle, Obstacle::WorkOutlivesLease { .. }));
    result.liveness() == Verdict::Fail || never_starts || outlives_lease
}

/// Explains why no client obtained the lock in a test.
fn why_no_grant(design: &Design, test: Test) -> &'static str {
    if test == Test::Failover && needs_its_only_replica(design) {
        "no replica was left to confirm a grant, so no client obtained the lock. Add a second replica (redis_replicas=2)"
    } else {
        "no client obtained the lock with these settings"
    }
}

/// Returns why the lock's model has only a milder form of the test's fault, if that is so.
fn missing_part(runs: &FaultTest) -> Option<&'static str> {
    let needs_servers = matches!(runs.test, Test::Failover | Test::PowerLoss);
    if runs.lacks_replica {
        Some("no replica is modelled")
    } else if needs_servers && hides_servers(runs.result.row.lock) {
        Some("the service only pauses, because its servers are not modelled")
    } else {
        None
    }
}
