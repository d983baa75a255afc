//! The claim about data safety that the runs of one row support.
//!
//! The row's counts are reduced to `Facts`, those to a [`Basis`], and that to a [`Claim`]. Correct data alone
//! earns only `NoneSeen`. `Withstands` also needs a mechanism that explains it, such as a sound fence that
//! was in place while the lock failed. The section "Claims" of `docs/contract.md` has the whole table.

use fencepost_checker::history::{FenceMode, FencePromise};
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::resources::fence;
use fencepost_models::workload::{Harm, WorkloadInfo};
use fencepost_reports::verdict::Verdict;
use serde::Serialize;

use crate::definition::expectation::Count;
use crate::definition::scenario::Row;
use crate::execution::row::RowResult;

/// The conclusion about data safety that some evidence supports, ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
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
    /// Returns the claim of a search with this many violations. `is_tested` says whether it could have found
    /// one.
    pub fn of_search(violations: usize, is_tested: bool) -> Claim {
        match violations {
            0 if is_tested => Claim::NoneSeen,
            0 => Claim::NotTested,
            _ => Claim::Fails,
        }
    }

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
    /// The store lost writes in other runs, and no fence restores those.
    LossyStore,
    /// The lock failed, and the fence has a known gap or does not guard this workload.
    WeakFence,
    /// The lock did not fail, so nothing put the fence to the test.
    NoAnomaly,
    /// The lock failed, and a sound fence protected the data.
    Fenced,
    /// The lock failed, and the store that it shares with the data let only the owner write.
    SharedStore,
    /// The lock did not fail, and a built-in scenario explains why this fault cannot make it fail.
    Explained,
}

impl Basis {
    /// Classifies the runs of a row by themselves. [`Verdicts`](super::Verdicts) also considers the other
    /// rows.
    pub fn of(result: &RowResult) -> Basis {
        Facts::of(result).basis()
    }

    /// Returns the serialized name.
    pub const fn name(self) -> &'static str {
        match self {
            Basis::Corrupted => "corrupted",
            Basis::Untested => "untested",
            Basis::Unfenced => "unfenced",
            Basis::Restored => "restored",
            Basis::BadTokens => "bad-tokens",
            Basis::LossyStore => "lossy-store",
            Basis::WeakFence => "weak-fence",
            Basis::NoAnomaly => "no-anomaly",
            Basis::Fenced => "fenced",
            Basis::SharedStore => "shared-store",
            Basis::Explained => "explained",
        }
    }

    /// Returns the claim that this evidence supports by itself.
    pub fn claim(self) -> Claim {
        match self {
            Basis::Corrupted => Claim::Fails,
            Basis::Untested => Claim::NotTested,
            Basis::Unfenced
            | Basis::Restored
            | Basis::BadTokens
            | Basis::LossyStore
            | Basis::WeakFence
            | Basis::NoAnomaly => Claim::NoneSeen,
            Basis::Fenced | Basis::SharedStore | Basis::Explained => Claim::Withstands,
        }
    }
}

/// The observations from which a [`Basis`] follows, whether they come from a scenario's rows or from a
/// search.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// The lock, workload and fence.
    pub row: Row,
    /// The verdict on the final data.
    pub data: Verdict,
    /// Whether a confirmed update was overwritten.
    pub is_overwritten: bool,
    /// Whether a token failed to increase.
    pub has_bad_tokens: bool,
    /// Whether the lock let two holders, or a stale request, through.
    pub has_failed: bool,
    /// Whether the store itself lost writes.
    pub has_lossy_store: bool,
    /// Whether the lock's own store lets only the owner write.
    pub is_guarded: bool,
}

impl Facts {
    /// Returns the facts that one row shows by itself. `standing` adds those that the other rows reveal.
    pub(super) fn of(result: &RowResult) -> Facts {
        let total = |count| result.tally(count).total;
        let is_guarded = result.row.lock.data == DataPlacement::WithLock;
        let is_protected = is_guarded || sound_fences(result.row.workload).contains(&result.row.fence);
        Facts {
            row: result.row,
            data: result.data(),
            is_overwritten: total(Count::DestroyedConfirmed) > 0,
            has_bad_tokens: total(Count::TokenFaults) > 0,
            // A protection that only ever accepted stale requests has not been put to the test.
            has_failed: has_failed(result) || total(Count::StaleAccepted) > 0 && !is_protected,
            has_lossy_store: false,
            is_guarded,
        }
    }

    /// Classifies the facts. The first matching rule wins, so every reason to distrust correct data comes
    /// before the two that credit a protection.
    pub fn basis(self) -> Basis {
        let Row { fence, workload, .. } = self.row;
        match self.data {
            Verdict::Fail => Basis::Corrupted,
            Verdict::Unknown => Basis::Untested,
            Verdict::Pass if self.is_overwritten => Basis::Restored,
            Verdict::Pass if self.has_lossy_store => Basis::LossyStore,
            // A fence that keeps the highest token seen is only as good as the tokens, unless the store also
            // checks the owner.
            Verdict::Pass if fence.promise().has_bar() && !self.is_guarded && self.has_bad_tokens => {
                Basis::BadTokens
            }
            Verdict::Pass if !self.has_failed => Basis::NoAnomaly,
            Verdict::Pass if sound_fences(workload).contains(&fence) => Basis::Fenced,
            Verdict::Pass if self.is_guarded && !fence::info(fence).is_flawed => Basis::SharedStore,
            Verdict::Pass if fence.promise() == FencePromise::NOTHING => Basis::Unfenced,
            Verdict::Pass => Basis::WeakFence,
        }
    }
}

/// Returns `true` if the lock or the data suffered an anomaly in a row, whether or not a fence contained it.
/// A stale request that the fence rejected counts, because the lock had let it through.
pub fn has_failed(row: &RowResult) -> bool {
    [row.exclusion(), row.data()].contains(&Verdict::Fail)
        || row.tally(Count::DestroyedConfirmed).total + row.tally(Count::StaleRejected).total > 0
}

/// Returns the fences that rule out a workload's anomaly when two holders overlap.
///
/// Tokens on reads and writes, or a version check, prevent a lost update. Neither stops a new holder from
/// repeating a charge, which takes an idempotency key.
pub fn sound_fences(workload: &WorkloadInfo) -> &'static [FenceMode] {
    match workload.anomaly {
        Harm::LostDebits => &[FenceMode::Token, FenceMode::Version],
        Harm::DoubleDebits => &[FenceMode::Idempotency],
    }
}
