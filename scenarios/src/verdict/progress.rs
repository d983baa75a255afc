//! Judges whether the work of a row got done: stalls, recovery and duplicate jobs.
//!
//! A lock that is never granted loses no data, so a recommendation needs these checks as well as safety.

use fencepost_reports::verdict::Verdict;

use super::has_failed;
use crate::definition::expectation::{Count, Measure};
use crate::execution::row::RowResult;

/// An outage that is long enough to decide against a lock, unless the team states its own limit: 5 minutes.
pub const LONG_OUTAGE_NS: u64 = 300_000_000_000;

/// Returns `true` if an outage lasted for minutes, even if a long lease or a fault accounts for it.
pub(super) fn has_long_outage(row: &RowResult) -> bool {
    row.measure(Measure::OutageMaxMs).is_some_and(|longest_ms| longest_ms.value > LONG_OUTAGE_NS / 1_000_000)
}

/// Returns `true` if some run is a liveness failure or left work undone. Either rules out a recommendation.
pub fn is_stalled(row: &RowResult) -> bool {
    row.liveness_failures + unfinished_runs(row) > 0
}

/// Returns the number of runs in which the lock stayed stuck after the faults had healed.
pub fn stuck_runs(row: &RowResult) -> u64 {
    row.measure(Measure::StuckRuns).map_or(0, |stuck| stuck.value)
}

/// Returns the number of runs that are no liveness failure, but left work undone.
pub fn unfinished_runs(row: &RowResult) -> u64 {
    row.unfinished_runs
}

/// Returns `true` if the lock was still unavailable at the end of some run, so that no bound on its outage is
/// known.
pub fn never_recovers(row: &RowResult) -> bool {
    stuck_runs(row) + row.uncontended_runs() > 0
        || row.measure(Measure::OutageMaxMs).is_some_and(|longest| longest.is_lower_bound)
}

/// Returns `true` if the lock failed, or let no job finish. In a row without faults, that makes it fit for
/// nothing.
pub fn is_broken(row: &RowResult) -> bool {
    has_failed(row) || row.tally(Count::JobsFinished).total == 0
}

/// Judges a row as an efficiency lock, which may run `duplicates_max` of 10,000 jobs twice.
///
/// Every simulated run is aimed at its fault, so its share of duplicates is far above a real system's. The
/// rating therefore assumes one fault in 10,000 jobs, and compares the duplicates per fault with the budget.
/// A row without such a figure scales its duplicates per job instead.
pub fn efficiency(row: &RowResult, duplicates_max: u64) -> Verdict {
    let per_job = || row.tally(Count::DuplicateRuns).total as f64 / row.jobs.max(1) as f64;
    let duplicates = row.duplicates_per_fault().unwrap_or_else(|| per_job() * 10_000.0);
    if row.tally(Count::JobsFinished).total == 0 || duplicates > duplicates_max as f64 {
        Verdict::Fail
    } else if row.lacks_fault() {
        Verdict::Unknown
    } else {
        Verdict::Pass
    }
}

/// The default budget of an efficiency lock: duplicate runs per fault in 10,000 jobs.
pub const DUPLICATES: u64 = 10;
