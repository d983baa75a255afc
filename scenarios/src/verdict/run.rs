//! Judges one checked history, as the playground and `fencepost check` do. The result is never a pass for the
//! lock: one history does not show that a design is safe.

use fencepost_checker::Analysis;
use fencepost_reports::exit::Exit;
use fencepost_reports::verdict::Verdict;

use super::Phase;

/// The worst thing that one run shows, or else the reason why it shows nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunVerdict {
    /// A debit is missing from the final data.
    LostDebit,
    /// An update was overwritten, although a later write restored it.
    OverwrittenDebit,
    /// A debit was doubled or invented.
    WrongData,
    /// The service, its tokens or the resource broke a guarantee, without a double holder.
    BrokenGuarantee,
    /// There were two holders, and the storage kept the data correct by rejecting a write.
    Contained,
    /// There were two holders, and the data stayed correct by chance.
    Spared,
    /// There were two holders, and the data is unknown.
    DoubleHolder,
    /// A token did not exceed an earlier one.
    MisorderedTokens,
    /// Liveness failed.
    Stalled,
    /// No write is known to have reached the resource.
    NothingWritten,
    /// No fault was scheduled.
    NoFault,
    /// None of the scheduled faults fired.
    NoFaultFired,
    /// There was no anomaly, and the fence rejected a stale request.
    StaleRejected,
    /// There was no anomaly.
    NoAnomaly,
}

impl RunVerdict {
    /// Judges a run. `fired` says for each scheduled fault whether it fired in time.
    ///
    /// Wrong data comes first, then a failure of the lock, then liveness. A clean run is reported as such
    /// only if it wrote something and a fault fired, because otherwise it has tested nothing.
    pub fn of(analysis: &Analysis, liveness: Verdict, fired: &[bool]) -> RunVerdict {
        let (counts, has_data) = (&analysis.counts, has_data(analysis));
        match Phase::of_run(analysis) {
            Phase::DataLoss if counts.lost_debits > 0 => RunVerdict::LostDebit,
            Phase::DataLoss if counts.destroyed_updates > 0 => RunVerdict::OverwrittenDebit,
            Phase::DataLoss => RunVerdict::WrongData,
            Phase::LockFailed if counts.double_holders == 0 => RunVerdict::BrokenGuarantee,
            Phase::LockFailed if has_data && Phase::is_contained(analysis) => RunVerdict::Contained,
            Phase::LockFailed if has_data => RunVerdict::Spared,
            Phase::LockFailed => RunVerdict::DoubleHolder,
            _ if counts.token_faults > 0 => RunVerdict::MisorderedTokens,
            _ if liveness == Verdict::Fail => RunVerdict::Stalled,
            _ if !has_data => RunVerdict::NothingWritten,
            _ if fired.is_empty() => RunVerdict::NoFault,
            _ if !fired.contains(&true) => RunVerdict::NoFaultFired,
            _ if counts.stale_rejected > 0 => RunVerdict::StaleRejected,
            _ => RunVerdict::NoAnomaly,
        }
    }
}

/// Returns `true` if a write reached the resource, and the final data is known.
pub fn has_data(analysis: &Analysis) -> bool {
    analysis.data_known && analysis.counts.writes_applied > 0
}

/// Returns the status with which `check` exits for a Fencepost history. One in which no operation succeeded
/// is inconclusive.
pub fn exit_of_history(analysis: &Analysis) -> Exit {
    match Phase::of_run(analysis) {
        Phase::NoAnomaly if analysis.counts.operations == 0 => Exit::Inconclusive,
        Phase::NoAnomaly => Exit::AsExpected,
        _ => Exit::Safety,
    }
}
