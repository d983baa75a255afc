//! Judges each lock by all of its rows and by what the scenario knows about it. A zero alone supports
//! nothing.
//!
//! `claim` judges a row by itself. This module adds what the rows of the other fences reveal, because the
//! simulated rows of one lock share their fault schedules:
//!
//! - If debits are lost without a fence, a clean `token` row has been put to the test.
//! - If a token fails to increase in one row, no row that relies on tokens can be trusted.
//!
//! The result is a [`Standing`] for each lock and workload, from which reports take their conclusions.

use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::resources::fence;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::verdict::Verdict;
use fencepost_sim::fault::FaultKind;

use super::claim::Facts;
use super::progress::has_long_outage;
use super::{Basis, Claim, has_failed, is_stalled, sound_fences};
use crate::definition::expectation::{Count, Party};
use crate::definition::fault::Template;
use crate::definition::fault::scene::is_client;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::row::RowResult;
use crate::execution::runner::Results;
use crate::file::change::Change;

/// The conclusion from all runs of one lock and workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The data was wrong, and no fence that ran rules that out.
    Unprotected,
    /// The lock failed, and a fence kept the data correct.
    Fenced,
    /// The lock failed, and the store that it shares with the data stopped the stale holder.
    Guarded,
    /// The lock failed, and the data survived without a guarantee.
    Exposed,
    /// The lock was safe, but liveness failed, work was left unfinished, or an outage lasted for minutes.
    Stalled,
    /// Some rows did not put the lock to the test.
    Inconclusive,
    /// No anomaly occurred, but another experiment is known to cause one.
    NotReached,
    /// No anomaly occurred, for no established reason.
    Unexplained,
    /// No anomaly occurred, and no fault was injected.
    NoFault,
    /// The fault fired, no anomaly followed, and a built-in scenario explains why none can.
    Withstands,
}

impl Standing {
    /// Returns `true` if the lock failed or stalled, whether or not the data suffered.
    pub fn is_failure(self) -> bool {
        use Standing::{Exposed, Fenced, Guarded, Stalled, Unprotected};
        matches!(self, Unprotected | Fenced | Guarded | Exposed | Stalled)
    }
}

/// The verdicts on all locks and rows of a scenario.
#[derive(Clone, Debug)]
pub struct Verdicts<'r> {
    locks: Vec<LockVerdict<'r>>,
}

/// The rows of one lock and workload, and their meaning.
#[derive(Clone, Debug)]
pub struct LockVerdict<'r> {
    /// The lock.
    pub lock: &'static LockInfo,
    /// Its rows, one for each fence. There is at least one.
    pub rows: Vec<&'r RowResult>,
    /// The conclusion from those rows together.
    pub standing: Standing,
    /// The fences to recommend. Empty unless the lock is [`Standing::Fenced`].
    pub fences: Vec<FenceMode>,
    /// Whether work stalled even with the best fence.
    pub stalls: bool,
    /// Whether the lock's rows are conclusive and free of anomalies in every workload.
    pub is_clean: bool,
    /// The basis of each of `rows`.
    bases: Vec<Basis>,
    /// Whether the data is on the lock's servers.
    holds_data: bool,
}

impl<'r> Verdicts<'r> {
    /// Judges the results of a scenario.
    pub fn of(scenario: &Scenario, results: &'r Results) -> Self {
        Verdicts::judge(Some(scenario), results)
    }

    /// Judges simulated results whose scenario is unknown, so that nothing explains a lock without anomalies.
    pub fn without_scenario(results: &'r Results) -> Self {
        Verdicts::judge(None, results)
    }

    fn judge(scenario: Option<&Scenario>, results: &'r Results) -> Self {
        let judge = |(lock, workload)| {
            let lock_rows: Vec<_> = results.rows.iter().filter(|result| result.row.lock == lock).collect();
            LockVerdict::new(scenario, &lock_rows, workload)
        };
        let groups = distinct(results.rows.iter().map(|result| (result.row.lock, result.row.workload)));
        Verdicts { locks: groups.into_iter().map(judge).collect() }
    }

    /// Returns the verdict on each lock and workload, in table order.
    pub fn locks(&self) -> &[LockVerdict<'r>] {
        &self.locks
    }

    /// Returns the verdict on each lock that ran a workload, in table order.
    pub fn of_workload(&self, workload: &WorkloadInfo) -> Vec<LockVerdict<'r>> {
        self.locks.iter().filter(|lock| lock.rows[0].row.workload == workload).cloned().collect()
    }

    /// Returns the basis of a row's claim in the light of the other rows. A row that did not run is untested.
    pub fn basis(&self, row: Row) -> Basis {
        self.lock_of(row).map_or(Basis::Untested, |lock| lock.basis(row.fence))
    }

    /// Returns `true` if these runs speak against a change to a failing row. It may still fix one seed, by
    /// chance.
    pub fn refutes(&self, row: Row, change: &Change) -> bool {
        match change {
            Change::Fence(fence) => self.lock_of(row).is_some_and(|lock| {
                lock.has_wrong_data() && lock.row(*fence).is_some() && !lock.fences.contains(fence)
            }),
            Change::Lock(lock) => self.basis(Row { lock, ..row }).claim() == Claim::Fails,
            _ => false,
        }
    }

    fn lock_of(&self, row: Row) -> Option<&LockVerdict<'r>> {
        self.locks
            .iter()
            .find(|verdict| (verdict.lock, verdict.rows[0].row.workload) == (row.lock, row.workload))
    }
}

impl<'r> LockVerdict<'r> {
    /// Judges one lock in one workload. `all` holds the lock's rows in every workload, so that trouble in any
    /// of them rules out a recommendation.
    fn new(scenario: Option<&Scenario>, all: &[&'r RowResult], workload: &WorkloadInfo) -> Self {
        let rows: Vec<_> = all.iter().copied().filter(|result| result.row.workload == workload).collect();
        let is_clean =
            !all.iter().any(|row| row.is_inconclusive() || row.is_unexpectedly_stuck() || has_failed(row));
        let is_simulated = scenario.is_none_or(|scenario| scenario.measurement().is_none());
        let loses_leases = scenario.is_some_and(|scenario| loses_leases_beside_data(scenario, &rows));
        let basis_of = |row: &RowResult| {
            let facts = facts_among(row, &rows, is_simulated);
            Facts { has_lossy_store: facts.has_lossy_store || loses_leases, ..facts }.basis()
        };
        let mut bases: Vec<_> = rows.iter().map(|row| basis_of(row)).collect();
        // A lock that failed stands as well as its best row, because a team can choose that fence.
        let standing = if !rows.iter().any(|row| has_failed(row)) {
            // An explanation is about the model, not about a real system.
            without_failure(scenario.filter(|_| is_simulated), all, is_clean)
        } else if bases.contains(&Basis::SharedStore) {
            Standing::Guarded
        } else if bases.contains(&Basis::Fenced) {
            Standing::Fenced
        } else if bases.contains(&Basis::Corrupted) {
            Standing::Unprotected
        } else {
            Standing::Exposed
        };
        if standing == Standing::Withstands {
            for basis in &mut bases {
                if *basis == Basis::NoAnomaly {
                    *basis = Basis::Explained;
                }
            }
        }
        let is_protected = |basis: &Basis| standing == Standing::Fenced && *basis == Basis::Fenced;
        let protected: Vec<_> =
            rows.iter().zip(&bases).filter(|(_, basis)| is_protected(basis)).map(|(row, _)| *row).collect();
        // A stall counts against the lock only if none of its best rows avoids it.
        let best_rows = if protected.is_empty() { &rows } else { &protected };
        let stalls = standing == Standing::Stalled || best_rows.iter().all(|row| is_stalled(row));
        // A fence that stalls is not recommended while another does not.
        let fences =
            protected.iter().filter(|row| stalls || !is_stalled(row)).map(|row| row.row.fence).collect();
        let lock = rows[0].row.lock;
        let holds_data = lock.data != DataPlacement::Separate
            || scenario.is_some_and(|scenario| scenario.shares_servers(lock));
        LockVerdict { lock, rows, standing, fences, stalls, is_clean, bases, holds_data }
    }

    /// Returns the row of a fence, if it ran.
    pub fn row(&self, fence: FenceMode) -> Option<&'r RowResult> {
        self.rows.iter().copied().find(|row| row.row.fence == fence)
    }

    /// Returns the basis of the claim for a fence. A fence that did not run is untested.
    pub fn basis(&self, fence: FenceMode) -> Basis {
        self.rows
            .iter()
            .position(|row| row.row.fence == fence)
            .map_or(Basis::Untested, |index| self.bases[index])
    }

    /// Returns the fences with which the data was wrong.
    pub fn failed_fences(&self) -> Vec<FenceMode> {
        self.rows
            .iter()
            .map(|result| result.row.fence)
            .filter(|fence| self.basis(*fence) == Basis::Corrupted)
            .collect()
    }

    /// Returns `true` if the data was wrong with any fence.
    pub fn has_wrong_data(&self) -> bool {
        self.bases.contains(&Basis::Corrupted)
    }

    /// Returns `true` if the data is on the lock's own server, and that server lost writes.
    pub fn has_lost_commits(&self) -> bool {
        self.holds_data
            && self.rows.iter().any(|row| !is_flawed(row) && row.blamed_seeds(Party::Resource) > 0)
    }

    /// Returns `true` for the unlocked baseline.
    pub fn is_baseline(&self) -> bool {
        self.lock.is_unlocked()
    }

    /// Returns `true` if the results support using the lock without a fence against this fault.
    pub fn needs_no_fence(&self) -> bool {
        matches!(self.standing, Standing::Withstands | Standing::Guarded) && !self.stalls
    }

    /// Returns `true` if the results support using the lock with this fence against the fault.
    pub fn supports(&self, fence: FenceMode) -> bool {
        self.fences.contains(&fence) && !self.stalls
    }
}

/// Returns `true` if a crash has cost a lease on servers that also hold the data. At another instant it would
/// cost a write.
fn loses_leases_beside_data(scenario: &Scenario, rows: &[&RowResult]) -> bool {
    let lock = rows[0].row.lock;
    let is_crash = |fault: &Template| {
        matches!(fault.kind, FaultKind::PowerOff | FaultKind::Kill | FaultKind::Terminate)
            && !is_client(&fault.target)
    };
    has_lease(lock)
        && scenario.faults_of(lock).iter().any(is_crash)
        && rows.iter().any(|row| row.blamed_seeds(Party::Service) > 0)
        && scenario.shares_servers(lock)
}

/// Returns `true` if the row's fence is deliberately defective, so that its failures say nothing about the
/// lock or the store.
fn is_flawed(row: &RowResult) -> bool {
    fence::info(row.row.fence).is_flawed
}

/// Returns the facts about a row, together with those that the rows of the other fences reveal about its
/// lock.
fn facts_among(row: &RowResult, rows: &[&RowResult], is_simulated: bool) -> Facts {
    let own = Facts::of(row);
    let any_row = |test: &dyn Fn(&RowResult) -> bool| rows.iter().any(|other| test(other));
    let has_wrong_data = |other: &RowResult| other.data() == Verdict::Fail;
    // A shared store that let the data go wrong in one row gets no credit in another.
    let is_guarded = own.is_guarded && !any_row(&|other| has_wrong_data(other) && !is_flawed(other));
    // If the lock's store holds the data, a loss that is blamed on the service is that store's too.
    let loses_writes = |other: &RowResult| {
        other.blamed_seeds(Party::Resource) > 0
            || own.is_guarded && has_wrong_data(other) && other.blamed_seeds(Party::Service) > 0
    };
    // Simulated rows share their schedules, so a failure in one row puts the protection of the others to the
    // test. Real runs do not, so there the row must have refused a request itself.
    let is_protected = is_guarded || sound_fences(row.row.workload).contains(&row.row.fence);
    let is_tested = (is_simulated || row.tally(Count::Conflicts).total > 0)
        && any_row(&|other| has_wrong_data(other) || is_guarded && has_failed(other));
    Facts {
        has_bad_tokens: any_row(&|other| Facts::of(other).has_bad_tokens),
        has_failed: own.has_failed || is_protected && is_tested,
        has_lossy_store: any_row(&|other| !is_flawed(other) && loses_writes(other)),
        is_guarded,
        ..own
    }
}

/// Returns the standing of a lock that showed no anomaly in one workload. `rows` are those of all workloads.
///
/// It withstands the fault only if every other reason for a zero has been ruled out, and a built-in scenario
/// explains why.
fn without_failure(scenario: Option<&Scenario>, rows: &[&RowResult], is_clean: bool) -> Standing {
    let any = |test: fn(&RowResult) -> bool| rows.iter().any(|row| test(row));
    let has_fired = any(|row| row.faults.iter().any(|fault| fault.runs > 0));
    // Tests hunt for counterexamples to the built-in explanations, but only in each scenario's own workloads.
    let is_verified = |scenario: &Scenario| {
        scenario.is_builtin() && rows.iter().all(|row| scenario.workloads.contains(&row.row.workload))
    };
    match scenario.and_then(|scenario| scenario.explanation_of(rows[0].row.lock)) {
        _ if any(RowResult::is_inconclusive) => Standing::Inconclusive,
        _ if any(is_stalled) || any(has_long_outage) => Standing::Stalled,
        // Another workload has made the lock fail.
        _ if !is_clean => Standing::NotReached,
        Some(explanation) if has_fired && !explanation.withstands => {
            // The known weak spot is that of another design, and the setting may well be its remedy.
            let is_changed = scenario.is_some_and(|scenario| scenario.has_override_against(rows[0].row.lock));
            if is_changed { Standing::Unexplained } else { Standing::NotReached }
        }
        // The service broke a guarantee, and only chance kept a second holder out.
        _ if any(|row| !row.contract.broken().is_empty()) => Standing::Exposed,
        _ if !has_fired => Standing::NoFault,
        Some(_) if scenario.is_some_and(is_verified) => Standing::Withstands,
        _ => Standing::Unexplained,
    }
}
