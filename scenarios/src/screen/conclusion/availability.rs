//! States a scenario's outages, lost locks and unfinished work.
//!
//! An *outage* is a period in which a client wants the lock and no running client holds it. Rows share their seeds, so
//! a lock is represented by its worst row and not by their sum.

use fencepost_reports::numbers::{grouped, long_time};

use crate::definition::expectation::{Count, Measure};
use crate::screen::grouping::locks_by;
use crate::verdict::{stuck_runs, unfinished_runs};
use crate::{Reading, Results, RowResult};

/// An outage of this many milliseconds is reported even if the lease accounts for it.
const LONG_OUTAGE_MS: u64 = 30_000;

/// Returns a sentence for each kind of problem that is notable in some lock.
pub(super) fn warnings(results: &Results) -> Vec<String> {
    let line = |title: &str, describe: fn(&[&RowResult]) -> Option<String>| {
        let locks = locks_by(results, describe);
        let parts: Vec<String> = locks
            .iter()
            .map(|(text, locks)| format!("{} {}", locks.join(", "), text.replace(' ', "\u{a0}")))
            .collect();
        (!parts.is_empty()).then(|| format!("{title}: {}.", parts.join("; ")))
    };
    let lines = [
        line("Longest outage (median / max)", |rows| {
            outage(rows).filter(|_| rows.iter().any(|row| has_notable_outage(row)))
        }),
        line("Runs in which the lock stayed stuck", |rows| worst_share(rows, stuck_runs)),
        line("Runs that stalled with no fault active", |rows| {
            worst_share(rows, |row| row.liveness_failures - stuck_runs(row))
        }),
        line("Runs that left jobs unfinished", |rows| worst_share(rows, unfinished_runs)),
        line("Runs in which every waiter gave up", |rows| worst_share(rows, RowResult::uncontended_runs)),
        line("A live holder lost the lock", |rows| losses(rows).filter(|_| has_notable_losses(rows))),
    ];
    lines.into_iter().flatten().collect()
}

/// Describes the availability of a lock, notable or not.
pub(crate) fn in_full(rows: &[&RowResult]) -> Option<String> {
    let losses = losses(rows).map(|losses| format!("; a live holder lost the lock {losses}"));
    Some(format!("longest outage (median / max): {}{}", outage(rows)?, losses.unwrap_or_default()))
}

/// Returns `true` if a row's outage deserves a mention: work suffered, the scenario is about it, or it is long.
pub(crate) fn has_notable_outage(row: &RowResult) -> bool {
    let is_long = |max: Reading| max.value >= LONG_OUTAGE_MS;
    row.stuck_seeds + unfinished_runs(row) > 0
        || row.is_about_availability()
        || row.measure(Measure::OutageMaxMs).is_some_and(is_long)
}

/// Returns `true` if it is worth saying that a live holder lost the lock. Double holders, or a wait for an unused lock,
/// already show that.
fn has_notable_losses(rows: &[&RowResult]) -> bool {
    let is_shown = |row: &&RowResult| {
        row.stuck_seeds + row.tally(Count::DoubleHolders).total + row.tally(Count::StuckMs).total > 0
    };
    rows.iter().any(|row| row.is_about_availability()) || !rows.iter().any(is_shown)
}

/// Formats the number of `runs` in the worst row as `3 of 20`, or returns `None` if no row has any.
fn worst_share(rows: &[&RowResult], runs: fn(&RowResult) -> u64) -> Option<String> {
    let worst = rows.iter().max_by_key(|row| runs(row)).filter(|row| runs(row) > 0)?;
    Some(format!("{} of {}", grouped(runs(worst)), grouped(worst.seeds)))
}

/// Formats the median and the maximum of the longest outage per run.
pub(crate) fn outage(rows: &[&RowResult]) -> Option<String> {
    let (_, median) = highest(rows, Measure::OutageP50Ms)?;
    let (_, max) = longest(rows)?;
    Some(format!("{median} / {max}"))
}

/// Returns the longest outage of any run, in milliseconds and formatted.
pub(crate) fn longest(rows: &[&RowResult]) -> Option<(u64, String)> {
    highest(rows, Measure::OutageMaxMs)
}

/// Returns the highest value of a duration in any row, in milliseconds and formatted. It is only a lower bound if some
/// run ended during an outage.
fn highest(rows: &[&RowResult], measure: Measure) -> Option<(u64, String)> {
    let readings = || rows.iter().filter_map(|row| row.measure(measure));
    let ms = readings().map(|reading| reading.value).max()?;
    let time = if ms < 1_000 { format!("{ms} ms") } else { long_time(ms.saturating_mul(1_000_000)) };
    Some((
        ms,
        if readings().any(|reading| reading.is_lower_bound) { format!("at least {time}") } else { time },
    ))
}

/// Says how often a live holder lost the lock in the worst row, or returns `None` if none did.
fn losses(rows: &[&RowResult]) -> Option<String> {
    let readings = rows.iter().filter_map(|row| Some((row.measure(Measure::LocksLost)?, row.seeds)));
    let (lost, seeds) = readings.max_by_key(|(lost, _)| lost.value).filter(|(lost, _)| lost.value > 0)?;
    let times =
        if lost.value > lost.runs { format!("{} times ", grouped(lost.value)) } else { String::new() };
    Some(format!("{times}in {} of {} runs", grouped(lost.runs), grouped(seeds)))
}
