//! The claim about data safety that the runs of one row support.

use fencepost_checker::history::{FenceMode, FencePromise};
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::resources::fence;
use fencepost_models::workload::{Harm, WorkloadInfo};
use serde::Serialize;

use crate::definition::expectation::Count;
use crate::execution::row::{RowResult, Verdict};

/// The conclusion about data safety that some evidence supports, ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Claim {
    /// A debit was lost, doubled or invented.
    Fails,
    /// The runs could not have shown a failure.
    NotTested,
    /// The runs showed no failure, but nothing rules one out.
    NoneSeen,
    /// The runs showed no failure, and a mechanism of the design explains why.
    Withstands,
}

impl Claim {
    /// Returns the serialized name.
    pub const fn name(self) -> &'static str {
        match self {
            Claim::Fails => "fails",
            Claim::NotTested => "not-tested",
            Claim::NoneSeen => "none-seen",
            Claim::Withstands => "withstands",
        }
    }
}

/// The evidence behind the [`Claim`] of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Basis {
    /// A debit was lost, doubled or invented.
    Corrupted,
    /// A fault never fired or had no time to take effect, or nothing was written.
    Untested,
    /// Holders overlapped, and the storage checked nothing.
    Unfenced,
    /// A confirmed update was overwritten, and a later write happened to restore it.
    Restored,
    /// The fence compares tokens, and a token failed to increase.
    BadTokens,
    /// The lock failed, and the fence has a known gap or does not guard this workload.
    WeakFence,
    /// The lock did not fail, so nothing put the fence to the test.
    NoAnomaly,
    /// The lock failed, and a sound fence protected the data.
    Fenced,
    /// The lock failed, and the store that it shares with the data let only the owner write.
    SharedStore,
}

impl Basis {
    /// Classifies the runs of a row.
    pub fn of(result: &RowResult) -> Basis {
        let (row, total) = (result.row, |count| result.tally(count).total);
        let shares_store = row.lock.data == DataPlacement::WithLock;
        let promise = row.fence.promise();
        let has_failed = result.exclusion() == Verdict::Fail
            || total(Count::StaleAccepted) + total(Count::StaleRejected) > 0;
        match result.data() {
            Verdict::Fail => Basis::Corrupted,
            Verdict::Unknown => Basis::Untested,
            Verdict::Pass if total(Count::DestroyedConfirmed) > 0 => Basis::Restored,
            Verdict::Pass if promise.has_bar() && !shares_store && total(Count::TokenFaults) > 0 => {
                Basis::BadTokens
            }
            Verdict::Pass if !has_failed => Basis::NoAnomaly,
            Verdict::Pass if sound_fences(row.workload).contains(&row.fence) => Basis::Fenced,
            Verdict::Pass if shares_store && !fence::info(row.fence).is_flawed => Basis::SharedStore,
            Verdict::Pass if promise == FencePromise::NOTHING => Basis::Unfenced,
            Verdict::Pass => Basis::WeakFence,
        }
    }

    /// Returns the claim that this evidence supports by itself.
    pub fn claim(self) -> Claim {
        match self {
            Basis::Corrupted => Claim::Fails,
            Basis::Untested => Claim::NotTested,
            Basis::Unfenced | Basis::Restored | Basis::BadTokens | Basis::WeakFence | Basis::NoAnomaly => {
                Claim::NoneSeen
            }
            Basis::Fenced | Basis::SharedStore => Claim::Withstands,
        }
    }
}

/// Returns the fences that rule out a workload's anomaly when two holders overlap.
pub fn sound_fences(workload: &WorkloadInfo) -> &'static [FenceMode] {
    match workload.harm {
        Harm::LostDebits => &[FenceMode::ReadWrite, FenceMode::Cas],
        Harm::DoubleDebits => &[FenceMode::Idempotency],
    }
}
