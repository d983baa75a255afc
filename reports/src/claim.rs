//! What may be said of a lock with a fence, after what became of the data.

use fencepost_checker::history::{Compared, FenceMode, FencePromise};
use fencepost_models::client::lock::Data;
use fencepost_models::workload::Harm;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::{RowResult, Verdict};

/// What the ledger's state says about a row, in a word or two.
/// The worse, the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    /// Nothing was lost or doubled.
    Held,
    /// Nothing was charged twice, but only an idempotency key promises that.
    NotGuaranteed,
    /// Nothing was lost, though somebody came too late; but the fence does not look at reads, and so cannot promise that.
    ReadsUnseen,
    /// Nothing was written, so nothing could be lost or doubled; or nobody recorded what was; or a fault never
    /// struck, or had no time to do harm.
    Unknown,
    /// Nothing was lost or doubled in the end, but by luck: two held the lock at once and the resource checks
    /// nothing or compares faulty tokens, or what was overwritten was written back.
    ByLuck,
    /// Something was lost or doubled.
    Failed,
}

impl Claim {
    pub(crate) fn of(row: &RowResult) -> Claim {
        let overlapped = row.exclusion() == Verdict::Fail;
        let owner = row.row.lock.data == Data::WithLock;
        let promise = FencePromise { owner, ..row.row.fence.promise() };
        let can_double = row.row.workload.harm == Harm::DoubleDebits;
        let count = |count| row.tally(count).total;
        let came_late = overlapped || count(Count::StaleAccepted) + count(Count::StaleRejected) > 0;
        let sees_writes_only = promise == FencePromise { tokens: Compared::Writes, ..FencePromise::NOTHING };
        let trusts_bad_tokens = promise.has_bar() && !owner && count(Count::TokenFaults) > 0;
        match row.data() {
            Verdict::Fail => Claim::Failed,
            Verdict::Unknown => Claim::Unknown,
            Verdict::Pass if overlapped && promise == FencePromise::NOTHING => Claim::ByLuck,
            Verdict::Pass if count(Count::DestroyedConfirmed) > 0 => Claim::ByLuck,
            Verdict::Pass if overlapped && trusts_bad_tokens => Claim::ByLuck,
            Verdict::Pass if can_double && !promise.keys => Claim::NotGuaranteed,
            Verdict::Pass if came_late && sees_writes_only => Claim::ReadsUnseen,
            Verdict::Pass => Claim::Held,
        }
    }
}

/// Returns `true` if the row has a fence and its data stayed correct by more than chance.
pub(crate) fn is_protected(row: &RowResult) -> bool {
    row.row.fence != FenceMode::Off && Claim::of(row) == Claim::Held
}
