//! Rates locks for correctness and efficiency, for `fencepost matrix`.
//!
//! The matrix searches each family of faults against each lock, and records one [`Cell`] for each pair. A
//! [`Fit`] is the row of one lock. A lock is fit for *correctness* if the data stays correct under its best
//! fence and the service keeps its guarantees. It is fit for *efficiency* if a fault only rarely makes a job
//! run twice.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::definition::fault::families::FAMILIES;
use fencepost_scenarios::execution::row::RowResult;
use fencepost_scenarios::verdict::is_broken;

/// The result of one lock under one fault family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cell {
    /// The fault does not apply to the lock.
    NotApplicable,
    /// The data is proved safe, even without a fence.
    Held,
    /// The data is proved safe with this fence: tokens or, if those are not enough, versions.
    Fenced(FenceMode),
    /// The data is proved safe with this fence, and in a run the service, its tokens or the resource violated a
    /// guarantee.
    Saved(FenceMode),
    /// The data was wrong with every fence.
    Failed,
    /// Inconclusive: no fence is proved safe although the runs did not break them all, or the search did not finish.
    Unknown,
}

impl Cell {
    /// Returns the fence that was needed and sufficient, if any.
    pub fn fence(self) -> Option<FenceMode> {
        match self {
            Cell::Fenced(fence) | Cell::Saved(fence) => Some(fence),
            _ => None,
        }
    }
}

/// The ratings of one lock.
#[derive(Clone, Debug)]
pub struct Fit {
    /// The rated lock.
    pub lock: &'static LockInfo,
    /// The result for each of the [`FAMILIES`].
    pub cells: Vec<Cell>,
    /// Duplicate runs per fault in the worst family, or `None` if unknown. Infinite if the lock fails without
    /// any fault.
    pub duplicates: Option<f64>,
}

impl Fit {
    /// Rates a lock. `contention` is its row without any fault.
    pub(crate) fn new(
        lock: &'static LockInfo,
        cells: Vec<Cell>,
        duplicates: Option<f64>,
        contention: Option<&RowResult>,
    ) -> Fit {
        let duplicates = if contention.is_some_and(is_broken) { Some(f64::INFINITY) } else { duplicates };
        Fit { lock, cells, duplicates }
    }

    /// Returns `true` if the lock failed, or let no job finish, although no fault was injected.
    pub(crate) fn fails_without_fault(&self) -> bool {
        self.duplicates == Some(f64::INFINITY)
    }

    /// Returns `true` if the searches support the lock, with its [`fence`](Fit::fence), for protecting data.
    pub fn is_recommended(&self) -> bool {
        // A short search does not show that a failover keeps the data or tokens that asynchronous replicas
        // lack. Only a version check on separate storage needs nothing from the lock's servers.
        let needs_servers =
            self.lock.data != DataPlacement::Separate || self.fence() != Some(FenceMode::Version);
        let is_exposed = needs_servers && self.lock.profile().has_async_replicas;
        // A lock apart from the data cannot do without a fence, however clean its searches.
        self.keeps_data()
            && !is_exposed
            && (self.fence().is_some() || self.lock.data == DataPlacement::WithLock)
    }

    /// Returns `true` if the data stayed correct in every rated family, with a fence if necessary, as a
    /// review requires.
    pub(crate) fn keeps_data(&self) -> bool {
        !self.fails_without_fault()
            && self.counted().all(|cell| !matches!(cell, Cell::Failed | Cell::Unknown))
    }

    /// Returns `true` if a rated family broke the lock, whether or not a fence then protected the data.
    pub(crate) fn needs_fence(&self) -> bool {
        self.fence().is_some() || self.loses_data()
    }

    /// Returns `true` if a rated family lost data with every fence.
    pub(crate) fn loses_data(&self) -> bool {
        self.counted().any(|cell| cell == Cell::Failed)
    }

    /// Returns the verdict on the lock as an efficiency lock, which may cause `duplicates_max` duplicate runs
    /// per fault. The unlocked baseline has no such figure, but fails because it duplicates work without any
    /// fault.
    pub(crate) fn efficiency(&self, duplicates_max: u64) -> Verdict {
        match self.duplicates {
            _ if self.is_for_efficiency(duplicates_max) => Verdict::Pass,
            // Only the unlocked baseline has no nodes.
            None if !self.lock.family.fault_targets.nodes.is_empty() => Verdict::Unknown,
            _ => Verdict::Fail,
        }
    }

    /// Returns `true` if the data stayed correct and the service did not fail.
    pub fn is_for_correctness(&self) -> bool {
        !self.fails_without_fault()
            && self.counted().all(|cell| matches!(cell, Cell::NotApplicable | Cell::Held | Cell::Fenced(_)))
    }

    /// Returns `true` if fencing tokens were needed and kept the data correct, even where the service failed.
    pub(crate) fn is_saved_by_tokens(&self) -> bool {
        let is_enough = |cell: Cell| {
            matches!(cell, Cell::NotApplicable | Cell::Held) || cell.fence() == Some(FenceMode::Token)
        };
        !self.fails_without_fault() && self.fence().is_some() && self.counted().all(is_enough)
    }

    /// Returns `true` if only inconclusive cells keep the lock from being fit for correctness.
    pub fn is_inconclusive(&self) -> bool {
        !self.is_for_correctness()
            && !self.fails_without_fault()
            && !self.counted().any(|cell| matches!(cell, Cell::Saved(_) | Cell::Failed))
    }

    /// Returns the strongest fence that any rated family needed.
    pub fn fence(&self) -> Option<FenceMode> {
        self.counted().filter_map(Cell::fence).max()
    }

    /// Returns the cells of the rated families. A disk that loses acknowledged writes is not rated, because
    /// it loses the data under any lock.
    fn counted(&self) -> impl Iterator<Item = Cell> {
        self.cells.iter().zip(FAMILIES).filter(|(_, family)| family.counts).map(|(cell, _)| *cell)
    }

    /// Returns `true` if one fault causes at most `duplicates_max` duplicate runs.
    pub(crate) fn is_for_efficiency(&self, duplicates_max: u64) -> bool {
        self.duplicates.is_some_and(|duplicates| duplicates <= duplicates_max as f64)
    }
}
