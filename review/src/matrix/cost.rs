//! The cost of a lock: uncontended acquire latency, and recovery time after its holder crashes.

use fencepost_models::client::lock::LockInfo;
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::execution::row::RowResult;
use fencepost_scenarios::execution::runner::{Options, RunError, run_scenario};
use fencepost_scenarios::verdict::never_recovers;

use super::{CALM, DEATH, Matrix};

/// The costs of a lock. Times are in nanoseconds, and `None` means not measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// The p50 acquire latency.
    pub acquire_p50_ns: Option<u64>,
    /// The p99 acquire latency.
    pub acquire_p99_ns: Option<u64>,
    /// The number of sequential round trips per acquire.
    pub round_trips: Option<u64>,
    /// The number of sequential `fsync`s per acquire.
    pub fsyncs: Option<u64>,
    /// The longest wait for a lock whose holder had crashed, or [`Cost::UNBOUNDED`] if it never recovered.
    pub after_death_ns: Option<u64>,
}

impl Cost {
    /// The wait for a lock that never becomes free again.
    pub const UNBOUNDED: u64 = u64::MAX;
}

/// Fixed latencies, from which the numbers of round trips and `fsync`s are derived.
const LATENCY_NS: u64 = 1_000_000;
const FSYNC_NS: u64 = 20_000_000;

impl Matrix {
    pub(super) fn cost(&self, lock: &'static LockInfo, options: &Options) -> Result<Cost, RunError> {
        let quantile = |quantile: f64| self.row_in(CALM, lock)?.acquire_quantile_ns(quantile);
        let after_death = |row: &RowResult| match row.exclusion() {
            // No client waits for a lock that does not exclude.
            Verdict::Fail => None,
            _ if never_recovers(row) => Some(Cost::UNBOUNDED),
            _ => row.acquire_quantile_ns(1.0),
        };
        let has_servers = !lock.family.fault_targets.nodes.is_empty();
        // With a fixed latency and instant disks, the time of an acquire counts its round trips. The extra time with
        // slow disks counts its `fsync`s.
        let without = if has_servers { acquire_ns(lock, "0s", options)? } else { None };
        let with = if has_servers { acquire_ns(lock, "20ms", options)? } else { None };
        let nearest = |ns: u64, unit_ns: u64| (ns + unit_ns / 2) / unit_ns;
        Ok(Cost {
            acquire_p50_ns: quantile(0.5),
            acquire_p99_ns: quantile(0.99),
            round_trips: without.map(|ns| nearest(ns, 2 * LATENCY_NS)),
            fsyncs: without.zip(with).map(|(without, with)| nearest(with.saturating_sub(without), FSYNC_NS)),
            after_death_ns: self.row_in(DEATH, lock).and_then(after_death),
        })
    }
}

/// Measures uncontended acquire latency with 1 ms per message and the given `fsync` latency. Taking the median
/// excludes the first acquire, which opens connections and sessions.
fn acquire_ns(lock: &'static LockInfo, fsync: &str, options: &Options) -> Result<Option<u64>, RunError> {
    let mut scenario = super::scenario(CALM);
    let mut settings = vec!["latency=1ms".to_owned()];
    settings.extend(lock.fsync_settings().map(|setting| format!("{}={fsync}", setting.name)));
    if settings.iter().any(|setting| scenario.set(setting).is_err()) {
        return Ok(None);
    }
    let wanted = RowFilter { seeds: Some(1), ..RowFilter::one(lock.name, "off", "ledger") };
    let Ok(selection) = Selection::of(&scenario, &wanted) else { return Ok(None) };
    let results = run_scenario(&scenario, &selection, options, &|| {})?;
    Ok(results.rows.first().and_then(|row| row.acquire_quantile_ns(0.5)))
}
