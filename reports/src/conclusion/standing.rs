//! Classifies each lock by what its runs support. A zero alone supports nothing.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::resources::fence;
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::expectation::{Count, Party};
use fencepost_scenarios::{Results, RowResult, Scenario, Verdict, fence_name};

use super::availability::is_stalled;
use super::{either, is_clean, of_workload};
use crate::claim::{Claim, is_protected};
use crate::grouping::by_lock;
use crate::signal::Signal;

/// What the runs of one lock and workload show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    /// The data was wrong, and no fence that ran rules that out.
    Unprotected,
    /// The lock failed, and a fence kept the data correct.
    Fenced,
    /// The lock failed, and the store that it shares with the data stopped the stale holder.
    Guarded,
    /// The lock failed, and the data survived without a guarantee.
    Exposed,
    Stalled,
    Inconclusive,
    /// No anomaly, but another experiment is known to cause one.
    NotReached,
    /// No anomaly, for no established reason.
    Unexplained,
    NoFault,
    /// The fault fired, no anomaly followed, and a built-in scenario explains why none can.
    Withstands,
}

/// One lock's rows in a workload, and their meaning.
pub(crate) struct Assessment<'r> {
    pub(crate) lock: &'static LockInfo,
    pub(crate) rows: Vec<&'r RowResult>,
    pub(crate) standing: Standing,
    /// The fences that were put to the test and held. Empty unless the lock is [`Standing::Fenced`].
    pub(crate) fences: Vec<FenceMode>,
    /// Whether work stalled even with the best fence.
    pub(crate) stalls: bool,
}

/// Assesses every lock that ran the workload, in table order.
pub(crate) fn assess<'r>(
    scenario: &Scenario,
    results: &'r Results,
    workload: &WorkloadInfo,
) -> Vec<Assessment<'r>> {
    let assess = |(_, all): (_, Vec<&'r RowResult>)| {
        let rows = of_workload(&all, workload);
        let lock = rows.first()?.row.lock;
        let has_failed =
            rows.iter().any(|row| row.exclusion() == Verdict::Fail || Claim::of(row) >= Claim::ByLuck);
        let (standing, held) = if has_failed {
            after_failure(scenario, &rows)
        } else {
            (without_failure(scenario, &all), Vec::new())
        };
        let stalls = standing == Standing::Stalled
            || if held.is_empty() { &rows } else { &held }.iter().all(|row| is_stalled(row));
        let fences = held.iter().filter(|row| stalls || !is_stalled(row)).map(|row| row.row.fence).collect();
        Some(Assessment { lock, rows, standing, fences, stalls })
    };
    by_lock(results).into_iter().filter_map(assess).collect()
}

/// Returns the standing of a lock that failed, and the rows whose fence held.
fn after_failure<'r>(scenario: &Scenario, rows: &[&'r RowResult]) -> (Standing, Vec<&'r RowResult>) {
    let is_flawed = |row: &RowResult| fence::info(row.row.fence).is_flawed;
    let is_blamed = |party| rows.iter().any(|row| !is_flawed(row) && row.blamed_seeds(party) > 0);
    let has_wrong_data = rows.iter().any(|row| row.data() == Verdict::Fail);
    let has_bad_tokens = rows.iter().any(|row| row.tally(Count::TokenFaults).total > 0);
    let shares_store = rows[0].row.lock.data == DataPlacement::WithLock;
    // No fence restores what the store itself loses, so a zero beside such a failure is chance.
    let has_sound_store = !(is_blamed(Party::Resource) || shares_store && is_blamed(Party::Service));
    let holds = |row: &&RowResult| {
        let fence = row.row.fence;
        let has_gap =
            fence == FenceMode::Write || is_flawed(row) || has_bad_tokens && fence.promise().has_bar();
        // Simulated rows share their schedules, so a loss in one row tests the fences of the others.
        let was_tested = has_wrong_data && scenario.measurement().is_none()
            || [Count::DoubleHolders, Count::StaleRejected, Count::Conflicts]
                .iter()
                .any(|it| row.tally(*it).total > 0);
        has_sound_store && is_protected(row) && !has_gap && was_tested
    };
    let needs_no_fence = rows.iter().any(|row| row.row.fence == FenceMode::Off)
        && rows.iter().all(|row| Claim::of(row) == Claim::Held);
    let held: Vec<&RowResult> = rows.iter().copied().filter(holds).collect();
    match held[..] {
        _ if shares_store && has_sound_store && needs_no_fence => (Standing::Guarded, Vec::new()),
        [] if has_wrong_data => (Standing::Unprotected, held),
        [] => (Standing::Exposed, held),
        _ => (Standing::Fenced, held),
    }
}

/// Explains a zero. `rows` covers all workloads, so that trouble in any of them rules out a recommendation.
fn without_failure(scenario: &Scenario, rows: &[&RowResult]) -> Standing {
    let any = |test: fn(&RowResult) -> bool| rows.iter().any(|row| test(row));
    let has_fired = any(|row| row.faults.iter().any(|fault| fault.runs > 0));
    // An explanation is about the model, not about a real system.
    match scenario.explanation_of(rows[0].row.lock).filter(|_| scenario.measurement().is_none()) {
        _ if any(RowResult::is_inconclusive) => Standing::Inconclusive,
        _ if any(is_stalled) => Standing::Stalled,
        _ if !is_clean(rows) => Standing::NotReached,
        Some(explanation) if has_fired && !explanation.withstands => Standing::NotReached,
        _ if any(|row| !row.contract.broken().is_empty()) => Standing::Exposed,
        None if any(|row| row.liveness() == Verdict::Fail) => Standing::Stalled,
        _ if !has_fired => Standing::NoFault,
        Some(_) if scenario.is_builtin() => Standing::Withstands,
        _ => Standing::Unexplained,
    }
}

/// Formats fences as `read-write or cas`.
pub(crate) fn alternatives(fences: &[FenceMode]) -> String {
    either(&fences.iter().map(|fence| fence_name(*fence)).collect::<Vec<_>>())
}

impl<'r> Assessment<'r> {
    pub(crate) fn row(&self, fence: FenceMode) -> Option<&'r RowResult> {
        self.rows.iter().copied().find(|row| row.row.fence == fence)
    }

    pub(crate) fn has_wrong_data(&self) -> bool {
        self.rows.iter().any(|row| row.data() == Verdict::Fail)
    }

    pub(crate) fn has_lost_commits(&self) -> bool {
        self.rows.iter().any(|row| super::has_lost_commits(row))
    }

    pub(crate) fn is_baseline(&self) -> bool {
        self.lock.name == "none"
    }

    /// Returns `true` if the results support using the lock with this fence against the fault.
    pub(crate) fn supports(&self, fence: FenceMode) -> bool {
        let needs_none = matches!(self.standing, Standing::Withstands | Standing::Guarded);
        let is_held = self.row(fence).is_some_and(|row| Claim::of(row) == Claim::Held);
        !self.stalls && is_held && (needs_none || self.fences.contains(&fence))
    }

    pub(crate) fn signal(&self) -> Signal {
        match self.standing {
            Standing::Unprotected => Signal::Fail,
            Standing::Fenced | Standing::Guarded | Standing::Exposed | Standing::Stalled => Signal::Warn,
            Standing::Inconclusive | Standing::NotReached | Standing::Unexplained | Standing::NoFault => {
                Signal::Unknown
            }
            Standing::Withstands => Signal::Pass,
        }
    }

    /// Returns the standing in a few words.
    pub(crate) fn label(&self) -> String {
        let is_fenced = self.rows.iter().any(|row| row.row.fence != FenceMode::Off);
        let needs = format!("needs {}", alternatives(&self.fences));
        let label = match self.standing {
            Standing::Unprotected if self.has_lost_commits() => "its server lost commits",
            Standing::Unprotected if is_fenced => "corrupts data",
            Standing::Unprotected => "corrupts data; no fence tried",
            Standing::Fenced => &needs,
            Standing::Guarded => "fenced by its own store",
            Standing::Exposed => "lock failed; no loss seen",
            Standing::Stalled => return "stalls".to_owned(),
            Standing::Inconclusive => return "inconclusive".to_owned(),
            Standing::NotReached => "weak spot not reached",
            Standing::Unexplained => "no anomaly in these runs",
            Standing::NoFault => "no fault injected",
            Standing::Withstands => "withstands this fault",
        };
        format!("{label}{}", if self.stalls { "; stalls" } else { "" })
    }
}
