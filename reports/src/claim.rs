//! Classifies how much a row's result shows about data safety.

use fencepost_checker::history::{Compared, FenceMode, FencePromise};
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::workload::Harm;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::{RowResult, Verdict};

/// The claim that a row's final ledger supports, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    /// Nothing was lost or doubled.
    Held,
    /// Nothing was charged twice, but only an idempotency key guarantees that.
    NotGuaranteed,
    /// Nothing was lost despite a stale holder, but the fence does not check reads and so cannot guarantee it.
    ReadsUnseen,
    /// No write was accepted or recorded, or a fault never fired or had no time to take effect.
    Unknown,
    /// The final ledger is correct by chance: two holders overlapped while the resource checked nothing or compared
    /// faulty tokens, or an overwritten update was restored.
    ByLuck,
    /// Something was lost or doubled.
    Failed,
}

impl Claim {
    pub(crate) fn of(row: &RowResult) -> Claim {
        let overlapped = row.exclusion() == Verdict::Fail;
        let owner = row.row.lock.data == DataPlacement::WithLock;
        let promise = FencePromise { owner, ..row.row.fence.promise() };
        let can_double = row.row.workload.harm == Harm::DoubleDebits;
        let count = |count| row.tally(count).total;
        let had_stale_holder = overlapped || count(Count::StaleAccepted) + count(Count::StaleRejected) > 0;
        let sees_writes_only = promise == FencePromise { tokens: Compared::Writes, ..FencePromise::NOTHING };
        let trusts_bad_tokens = promise.has_bar() && !owner && count(Count::TokenFaults) > 0;
        match row.data() {
            Verdict::Fail => Claim::Failed,
            Verdict::Unknown => Claim::Unknown,
            Verdict::Pass if overlapped && promise == FencePromise::NOTHING => Claim::ByLuck,
            Verdict::Pass if count(Count::DestroyedConfirmed) > 0 => Claim::ByLuck,
            Verdict::Pass if overlapped && trusts_bad_tokens => Claim::ByLuck,
            Verdict::Pass if can_double && !promise.keys => Claim::NotGuaranteed,
            Verdict::Pass if had_stale_holder && sees_writes_only => Claim::ReadsUnseen,
            Verdict::Pass => Claim::Held,
        }
    }
}

/// Returns `true` if the row has a fence and its data stayed correct by more than chance.
pub(crate) fn is_protected(row: &RowResult) -> bool {
    row.row.fence != FenceMode::Off && Claim::of(row) == Claim::Held
}
