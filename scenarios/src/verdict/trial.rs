//! Decides whether a change has fixed a failing run.
//!
//! A run can come out clean for the wrong reason: the fault may miss, or no work may get done. Neither counts
//! as a fix. A fix for one seed is evidence, not proof.
//!
//! `advice::trial` runs the seed again with the change, and `Baseline::judge` compares the two runs. A
//! second replica that halves an outage but admits a double holder, for example, is no fix for that outage.

use fencepost_checker::analysis::{Counts, Outage};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::Pace;
use fencepost_reports::verdict::Verdict;
use fencepost_sim::fault::Fault;

use super::nature::is_in_service;
use crate::definition::scenario::Scenario;
use crate::execution::obstacle::holds_back_client;
use crate::execution::rerun::Rerun;
use crate::execution::row::{Liveness, Recovery, SeedResult};
use crate::file::change::parameter;

/// The property that a change should restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
pub enum Outcome {
    /// The goal is met, the same faults fire, and the work finishes.
    Fixed,
    /// The goal is not met.
    Persists,
    /// A fault of the original run no longer fires.
    FaultMissed,
    /// Work is left unfinished.
    Unfinished,
    /// Nothing was run: the change is already in effect, does not suit the lock, or alters the fault
    /// schedule.
    NotApplicable,
}

/// Returns the counts that must all be zero for [`Goal::Data`].
fn data_anomalies(counts: &Counts) -> [u64; 4] {
    [counts.lost_debits, counts.destroyed_updates, counts.double_debits, counts.phantom_debits]
}

/// Returns `true` if no anomaly has become more frequent under these faults.
///
/// Any way to get past a holder that a fault has hit leaves that holder believing in its grant. If a fault
/// hits a client, an overlap therefore counts only if the old holder acts, and not if it is dormant.
fn is_as_safe(after: &Counts, before: &Counts, faults: &[Fault]) -> bool {
    let hits_client = !faults.iter().all(is_in_service);
    let overlaps =
        |counts: &Counts| counts.double_holders - if hits_client { counts.double_holders_dormant } else { 0 };
    overlaps(after) <= overlaps(before)
        && data_anomalies(after).into_iter().zip(data_anomalies(before)).all(|(new, old)| new <= old)
}

/// A finished run, against which changes are tested.
#[derive(Clone, Copy, Debug)]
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

    /// Returns `true` if a scheduled job can outlast its interval, so that a working lock makes clients skip
    /// ticks.
    pub(crate) fn skips_ticks(&self) -> bool {
        self.config.workload.pace == Pace::Scheduled && *self.config.work.end() > self.config.tick_every
    }

    /// Judges the run with a change. [`Goal::Progress`] is judged against `before`, the liveness without it.
    pub(crate) fn judge(
        &self,
        changed: &Rerun,
        after: &Liveness,
        goal: Goal,
        before: Option<&Liveness>,
    ) -> Outcome {
        let Rerun { config, output, result } = changed;
        let (new, old) = (&result.analysis.counts, &self.result.analysis.counts);
        let is_met = match goal {
            Goal::Data => data_anomalies(new) == [0; 4],
            Goal::Exclusion => data_anomalies(new) == [0; 4] && new.double_holders == 0,
            Goal::Progress => {
                is_as_safe(new, old, &self.config.faults)
                    && before
                        .is_some_and(|before| has_better_progress((after, result), (before, self.result)))
            }
        };
        // A client that a fault holds up for good cannot finish its own jobs, however soon the others take
        // over.
        let is_excused = goal == Goal::Progress
            && after.availability.healed_ns.is_none()
            && new.jobs_finished >= old.jobs_finished;
        // A temporary stall is an acceptable price for safety.
        let is_stuck = after.recovery.is_stuck() || after.recovery == Recovery::Livelock;
        let misses_fault =
            self.result.fired.iter().zip(&result.fired).any(|(&fired, &fires)| fired && !fires);
        if !is_met {
            Outcome::Persists
        } else if misses_fault {
            Outcome::FaultMissed
        } else if is_stuck
            || after.is_unfinished && !is_excused
            || new.jobs_finished == 0
            || holds_back_client(config, output)
        {
            Outcome::Unfinished
        } else {
            Outcome::Fixed
        }
    }
}

/// Returns `true` if a run has recovered, and the stall itself is shorter or gone. Each argument is the
/// liveness and the result of a run.
///
/// A better verdict does not show that, because a longer timer raises the allowance, and a more patient
/// client outlasts the same outage.
fn has_better_progress(
    (after, new): (&Liveness, &SeedResult),
    (before, old): (&Liveness, &SeedResult),
) -> bool {
    /// The wait below which an outage is an ordinary handover.
    const HANDOVER_NS: u64 = 1_000_000_000;
    // Any change shifts the timing a little, so the gain must exceed a margin of a quarter.
    let is_shorter = |new_ns: u64, old_ns: u64| new_ns < old_ns / 4 * 3;
    // The length of an open outage is only a lower bound, so any shorter one is an improvement.
    let ends_sooner = |open: Outage| match before.availability.longest {
        // An earlier outage was longer still. It may remain, as long as it does not grow.
        Some(longest) if longest != open => {
            before.recovery == Recovery::Stuck && after.longest_outage_ns() <= longest.duration_ns()
        }
        _ => after.longest_outage_ns() < open.duration_ns(),
    };
    let finishes_more = new.analysis.counts.jobs_finished > old.analysis.counts.jobs_finished;
    let is_improved = before.availability.open.is_some_and(ends_sooner)
        // Clients that are rejected give up at once, which leaves no stall to shorten.
        || before.longest_outage_ns() < HANDOVER_NS && finishes_more
        // A leaked lock need not have made anyone wait. The verdict below shows whether the leak is gone.
        || before.recovery == Recovery::Leaked
        || before.recovery == Recovery::Livelock && finishes_more
        || is_shorter(after.longest_outage_ns(), before.longest_outage_ns())
        // A stall can consist of many equal outages, so there the total counts too.
        || before.recovery == Recovery::Stalled
            && is_shorter(new.analysis.times.stuck_ns, old.analysis.times.stuck_ns);
    is_improved && after.verdict() != Verdict::Fail && after.availability.open.is_none()
}
