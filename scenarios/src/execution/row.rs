//! Sums the runs of one row, which is one combination of lock, fence and workload.
//!
//! A [`RowResult`] keeps totals and the first example of each anomaly, but no history. Runs are added in seed
//! order, so that the examples and the digest do not depend on the threads. `verdict` decides what the sums mean.

mod availability;
mod linearizability;
mod seed;
mod share;
mod tally;

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::analysis::{Contract, Promise};
use fencepost_checker::finding::{Assumption, Assumptions, Blame, Finding, Party as Blamed};
use fencepost_checker::linearizability::Linearizability;
use fencepost_checker::{Analysis, Digest};
use fencepost_models::harness::run::run_for_notes;
use fencepost_reports::interval::Interval;
use hdrhistogram::Histogram;

use crate::definition::expectation::{Count, Party};
use crate::definition::fault::Template;
use crate::definition::fault::strike::{Strikes, can_fire, is_for_another_row};
use crate::definition::scenario::{Row, Scenario};
use crate::definition::unused::{ScheduledEvent, is_empty};
use crate::execution::accepted::Accepted;
use crate::execution::obstacle::Obstacle;

pub use super::liveness::{Liveness, Recovery};
use availability::AvailabilityTally;
pub use availability::Reading;
use fencepost_reports::verdict::Verdict;
pub use linearizability::{LinearizabilityCounts, LinearizabilityTally};
pub use seed::SeedResult;
pub use share::Share;
pub use tally::{Example, Tally};

/// The results of one row, aggregated in seed order.
#[derive(Clone, Debug)]
pub struct RowResult {
    /// The lock, fence and workload that the runs have in common.
    pub row: Row,
    /// The firing statistics of each fault, in the order of [`Scenario::faults_of`].
    pub faults: Vec<Strikes>,
    /// Whether a verdict requires a fault to fire: `false` for a control, the baseline of a sweep and a scenario
    /// without faults.
    pub(crate) needs_fault: bool,
    /// The index of the first fault that is meant for this row, but cannot fire in it.
    pub(crate) impossible_fault: Option<usize>,
    /// The index of the first fault that fires with a length or a size of zero.
    pub(crate) empty_fault: Option<usize>,
    /// The event that a setting schedules, until a run has shown it while there was work to do.
    pub(crate) pending_event: Option<ScheduledEvent>,
    /// The verdicts of the linearizability checker.
    pub linearizability: LinearizabilityTally,
    /// The number of seeds run.
    pub seeds: u64,
    /// The number of seeds with a safety violation, a liveness failure or unfinished work.
    pub(crate) violating_seeds: u64,
    /// The first seed with a violation.
    pub first_violating_seed: Option<u64>,
    /// Grants over all seeds.
    pub grants: u64,
    /// Acknowledged operations over all seeds.
    pub operations: u64,
    /// Each count over all seeds.
    tallies: [Tally; Count::ALL.len()],
    /// Time in which several workers believed that they hold the lock, in nanoseconds.
    pub double_holder_ns: u64,
    /// Time in which the service had several owners, in nanoseconds.
    pub(crate) double_grant_ns: u64,
    /// Time spent waiting for acquire and release responses respectively, in nanoseconds.
    pub(crate) lock_ns: [u64; 2],
    /// Total time of all workers, in nanoseconds.
    pub(crate) all_workers_ns: u64,
    /// The maximum number of simultaneous holders.
    pub(crate) max_holders: u32,
    /// Latency of acquires, in nanoseconds.
    acquire_ns: Histogram<u64>,
    /// The contract over all seeds.
    pub contract: Contract,
    /// The number of seeds that violated each guarantee.
    breaches: [u64; Promise::ALL.len()],
    /// Runs in which a fault fired, or all runs if the row needs no fault.
    pub(crate) relevant_runs: u64,
    /// Relevant runs that did not hit the time limit.
    pub(crate) complete_runs: u64,
    /// Runs whose [`Liveness::verdict`] is a failure.
    pub liveness_failures: u64,
    /// Runs that left work undone without being a liveness failure.
    pub(crate) unfinished_runs: u64,
    /// The liveness failures that the file expects.
    pub(crate) expected: Accepted,
    /// The liveness failures that the requirements judge by limits of their own.
    pub(crate) required: Accepted,
    /// Whether the file has an expectation on availability.
    has_bounds: bool,
    /// Whether a real holder was paused beyond its lease.
    pub(crate) has_expired_lease: bool,
    /// The finding that the fault is too small for the lease, if that was checked.
    pub(crate) undersized: Option<Undersized>,
    pub(crate) availability: AvailabilityTally,
    /// Runs that hit the time limit.
    pub timed_out: u64,
    /// The liveness failures in which clients could not obtain the lock, as opposed to livelocks.
    pub(crate) stuck_seeds: u64,
    /// The number of failed or unfinished runs in which each obstacle occurred.
    pub obstacles: BTreeMap<Obstacle, u64>,
    /// Planned jobs over all seeds.
    pub planned_jobs: u64,
    /// Lost or double debits as a share of the finished jobs.
    pub anomalies: Share,
    /// Accepted writes and charges, over all seeds.
    pub writes_applied: u64,
    /// Whether every resource left a record in every seed.
    pub(crate) data_known: bool,
    /// For each party of [`Party::ALL`], the seeds in which it is blamed.
    blame: [u64; Party::ALL.len()],
    /// The first finding that blames each party.
    first_blamed: [Option<Example>; Party::ALL.len()],
    /// Short descriptions of the root causes.
    pub reasons: BTreeSet<&'static str>,
    /// Distinct jobs started, over all seeds.
    pub jobs: u64,
    /// Findings over all seeds.
    pub findings: u64,
    /// The first finding that no rule explains.
    pub first_unexplained: Option<Example>,
    /// The violated assumptions.
    pub assumptions: Assumptions,
    /// Simulated time over all seeds, in nanoseconds.
    pub(crate) simulated_ns: u64,
    /// The digests of the runs, concatenated in seed order.
    digests: Vec<u8>,
}

/// A fault that is too small for the lease.
#[derive(Clone, Debug)]
pub(crate) struct Undersized {
    /// Whether the row keeps its verdicts, because the size is the one that the user or the scenario meant to test.
    pub is_judged: bool,
    /// A clause that states the sizes and the remedy.
    pub reason: String,
}

impl RowResult {
    /// Creates the result of a scenario's row before its first run.
    pub fn empty(scenario: &Scenario, row: Row) -> Self {
        // A fault that cannot fire is excused only if the file means it for another row.
        let is_impossible =
            |fault: &Template| can_fire(fault, row).is_err() && !is_for_another_row(fault, row, scenario);
        let tests_nothing = |fault| is_empty(fault) && can_fire(fault, row).is_ok();
        let strikes = |fault: &Template| Strikes { applies: can_fire(fault, row).is_ok(), runs: 0 };
        RowResult {
            empty_fault: scenario.faults_of(row.lock).iter().position(tests_nothing),
            impossible_fault: scenario.faults_of(row.lock).iter().position(is_impossible),
            pending_event: scenario.scheduled_event(row.lock),
            expected: Accepted::by_file(scenario, row),
            has_bounds: scenario.bounds_of(row).next().is_some(),
            needs_fault: (scenario.has_faults() || scenario.missing_premise(row.lock).is_some())
                && !scenario.is_control(row.lock)
                && !scenario.is_baseline,
            row,
            faults: scenario.faults_of(row.lock).iter().map(strikes).collect(),
            linearizability: LinearizabilityTally::default(),
            seeds: 0,
            violating_seeds: 0,
            first_violating_seed: None,
            grants: 0,
            operations: 0,
            tallies: Default::default(),
            double_holder_ns: 0,
            double_grant_ns: 0,
            lock_ns: [0; 2],
            all_workers_ns: 0,
            max_holders: 0,
            acquire_ns: Histogram::new(3).expect("three significant digits are supported"),
            contract: Contract::NONE,
            breaches: [0; Promise::ALL.len()],
            liveness_failures: 0,
            unfinished_runs: 0,
            required: Accepted::Nothing,
            has_expired_lease: false,
            undersized: None,
            availability: AvailabilityTally::default(),
            timed_out: 0,
            relevant_runs: 0,
            complete_runs: 0,
            stuck_seeds: 0,
            obstacles: BTreeMap::new(),
            planned_jobs: 0,
            anomalies: Share::default(),
            writes_applied: 0,
            data_known: true,
            blame: [0; Party::ALL.len()],
            first_blamed: [None; Party::ALL.len()],
            reasons: BTreeSet::new(),
            jobs: 0,
            findings: 0,
            first_unexplained: None,
            assumptions: Assumptions::default(),
            simulated_ns: 0,
            digests: Vec::new(),
        }
    }

    /// Adds a run. Runs are added in seed order.
    pub fn add(&mut self, run: &SeedResult, linearizability: Linearizability, liveness: &Liveness) {
        let analysis = &run.analysis;
        self.seeds += 1;
        self.linearizability.add(run, linearizability);
        for (strikes, struck) in self.faults.iter_mut().zip(&run.fired) {
            strikes.runs += u64::from(*struck);
        }
        self.grants += analysis.counts.grants;
        self.operations += analysis.counts.operations;
        for (tally, count) in self.tallies.iter_mut().zip(Count::ALL) {
            tally.add(count.of(analysis), || {
                Example::find(run.seed, analysis, |finding| count.counts(finding))
            });
        }
        self.double_holder_ns += analysis.times.double_holder_ns;
        self.double_grant_ns += analysis.times.double_grant_ns;
        self.lock_ns[0] += analysis.times.acquiring_ns;
        self.lock_ns[1] += analysis.times.releasing_ns;
        self.all_workers_ns += analysis.times.all_workers_ns;
        self.max_holders = self.max_holders.max(analysis.times.max_holders);
        for latency in &analysis.acquire_ns {
            self.acquire_ns.record(*latency).expect("the histogram resizes automatically");
        }
        self.contract = self.contract.and(analysis.contract);
        for promise in analysis.contract.broken() {
            self.breaches[promise as usize] += 1;
        }
        self.add_blame(run);
        self.jobs += analysis.counts.jobs;
        self.planned_jobs += run.planned_jobs;
        self.anomalies.add_harmed(self.row.workload, analysis);
        self.writes_applied += analysis.counts.writes_applied;
        self.data_known &= analysis.data_known;
        self.findings += analysis.findings_total;
        self.assumptions.extend(analysis.assumptions);
        self.simulated_ns += analysis.end_ns;
        self.digests.extend_from_slice(run.digest.as_bytes());

        let lacks_progress = self.add_liveness(run, liveness);
        // These count the requests that a fence stopped.
        let harmless = [Count::StaleRejected, Count::Conflicts];
        let mut harmful = Count::ALL.iter().filter(|count| count.is_safety() && !harmless.contains(count));
        if lacks_progress || harmful.any(|count| count.of(analysis) > 0) {
            self.violating_seeds += 1;
            self.first_violating_seed.get_or_insert(run.seed);
        }
    }

    /// Looks for the event that a setting schedules. A history cannot show it, so this simulates the seed again.
    /// Once a run has shown it, no later seed is simulated twice.
    pub(crate) fn look_for_event(&mut self, scenario: &Scenario, seed: u64, liveness: &Liveness) {
        let config = || scenario.run_config(self.row, seed);
        self.pending_event.take_if(|event| {
            run_for_notes(&config()).has(event.note, event.earliest_ns..=liveness.work_end_ns)
        });
    }

    /// Records stalls, and whether the run hit the time limit. Returns `true` if the run failed or left work undone.
    fn add_liveness(&mut self, run: &SeedResult, liveness: &Liveness) -> bool {
        self.availability.add(run.seed, liveness);
        let is_failure = liveness.verdict() == Verdict::Fail;
        let is_livelock = liveness.recovery == Recovery::Livelock;
        let is_unfinished = liveness.is_unfinished;
        let lacks_progress = is_failure || is_unfinished;
        self.liveness_failures += u64::from(is_failure);
        self.unfinished_runs += u64::from(is_unfinished && !is_failure);
        self.timed_out += u64::from(run.is_cut_off());
        let is_relevant = run.fired.contains(&true) || !self.needs_fault;
        self.relevant_runs += u64::from(is_relevant);
        self.complete_runs += u64::from(is_relevant && !run.is_cut_off());
        self.stuck_seeds += u64::from(is_failure && !is_livelock);
        if lacks_progress {
            for obstacle in &run.obstacles {
                *self.obstacles.entry(obstacle.clone()).or_default() += 1;
            }
        }
        lacks_progress
    }

    /// Returns `true` if the scenario exists to show this row's availability.
    pub(crate) fn is_about_availability(&self) -> bool {
        self.has_bounds || self.row.workload.elects_leader()
    }

    /// Records the blamed parties and root causes.
    fn add_blame(&mut self, run: &SeedResult) {
        let analysis = &run.analysis;
        for (index, &party) in Party::ALL.iter().enumerate() {
            if is_blamed(party, analysis) {
                self.blame[index] += 1;
                let blames = |finding: &Finding| finding.blame.party() == party_of(party);
                self.first_blamed[index].get_or_insert_with(|| Example::find(run.seed, analysis, blames));
            }
        }
        let explained = analysis.findings.iter().filter(|finding| finding.blame != Blame::Unexplained);
        self.reasons.extend(explained.map(reason));
        if analysis.blame.unexplained {
            let is_unexplained = |finding: &Finding| finding.blame == Blame::Unexplained;
            self.first_unexplained.get_or_insert_with(|| Example::find(run.seed, analysis, is_unexplained));
        }
    }

    /// Returns a count over all seeds.
    pub fn tally(&self, count: Count) -> Tally {
        self.tallies[count as usize]
    }

    /// Returns the 95 % interval for the fraction of seeds with a nonzero count.
    pub(crate) fn interval(&self, count: Count) -> Interval {
        Interval::wilson(self.tally(count).seeds, self.seeds)
    }

    /// Returns the number of seeds that violated a guarantee.
    pub(crate) fn breaches(&self, promise: Promise) -> u64 {
        self.breaches[promise as usize]
    }

    /// Returns the number of seeds in which a party is blamed.
    pub fn blamed_seeds(&self, party: Party) -> u64 {
        self.blame[party as usize]
    }

    /// Returns the first finding that blames a party.
    pub(crate) fn first_blamed(&self, party: Party) -> Option<Example> {
        self.first_blamed[party as usize]
    }

    /// Returns the parties that are blamed in any seed.
    pub fn blamed(&self) -> Vec<Party> {
        Party::ALL.iter().copied().filter(|party| self.blamed_seeds(*party) > 0).collect()
    }

    /// Returns a quantile of acquire latency in nanoseconds, or `None` if no acquire succeeded.
    pub fn acquire_quantile_ns(&self, quantile: f64) -> Option<u64> {
        (!self.acquire_ns.is_empty()).then(|| self.acquire_ns.value_at_quantile(quantile))
    }

    /// Returns the combined digest of all runs, in seed order.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.digests)
    }
}

/// Describes the root cause of a finding. For a holder, that is the violated timing assumption.
fn reason(finding: &Finding) -> &'static str {
    match (finding.blame, finding.assumption) {
        (Blame::Holder, Some(Assumption::BoundedPause)) => "it lost the lock while it was paused",
        (Blame::Holder, Some(Assumption::BoundedDelay)) => "it lost the lock while a message was delayed",
        (Blame::Holder, Some(Assumption::ClockDoesNotJump)) => "its clock was wrong",
        (Blame::Holder, None) => "it lost the lock while the service refused its renewals",
        (blame, _) => blame.phrase(),
    }
}

fn is_blamed(party: Party, analysis: &Analysis) -> bool {
    analysis.blame.iter().any(|blamed| blamed == party_of(party))
}

/// Converts a party to the checker's type.
pub(crate) fn party_of(party: Party) -> Blamed {
    match party {
        Party::Service => Blamed::Service,
        Party::Token => Blamed::Token,
        Party::Resource => Blamed::Resource,
        Party::Client => Blamed::Client,
        Party::Holder => Blamed::Holder,
    }
}
