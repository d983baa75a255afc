//! Reduces a row, or a single run, to its worst outcome. A sweep draws these outcomes as a phase diagram,
//! with one cell for each value of its parameters.

use fencepost_checker::Analysis;
use fencepost_checker::finding::FindingKind;

use super::Basis;
use crate::execution::row::RowResult;

/// The worst outcome of a row's runs, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The runs showed no anomaly.
    NoAnomaly,
    /// The runs could not have shown one.
    Inconclusive,
    /// Liveness failed.
    Stuck,
    /// The lock failed, but the final data was not wrong.
    LockFailed,
    /// A debit was lost, doubled or invented.
    DataLoss,
}

impl Phase {
    /// Returns the phase of one checked history. An overwritten update counts as a loss, even if it was
    /// restored.
    pub fn of_run(analysis: &Analysis) -> Phase {
        let counts = &analysis.counts;
        let is_damaged = counts.lost_debits + counts.double_debits + counts.phantom_debits > 0
            || analysis.findings.iter().any(|finding| finding.kind != FindingKind::Overlap);
        match analysis.findings_total {
            _ if is_damaged => Phase::DataLoss,
            0 if analysis.contract.broken().is_empty() => Phase::NoAnomaly,
            _ => Phase::LockFailed,
        }
    }

    /// Returns `true` if the lock failed in one checked history, and the storage kept the data correct by
    /// rejecting a write.
    pub(crate) fn is_contained(analysis: &Analysis) -> bool {
        Phase::of_run(analysis) == Phase::LockFailed && analysis.counts.writes_refused > 0
    }

    /// Returns the phase of a row, and the number of runs with its most frequent anomaly of that phase. That
    /// number is 0 for [`Phase::NoAnomaly`] and [`Phase::Inconclusive`].
    pub fn of(row: &RowResult) -> (Phase, u64) {
        match Basis::of(row) {
            Basis::Corrupted => (Phase::DataLoss, row.runs_with_wrong_data()),
            _ if super::has_failed(row) => (Phase::LockFailed, row.runs_with_lock_failure()),
            _ if row.liveness_failures > 0 => (Phase::Stuck, row.liveness_failures),
            Basis::Untested => (Phase::Inconclusive, 0),
            _ => (Phase::NoAnomaly, 0),
        }
    }
}
