//! Rates locks for correctness and efficiency.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::LockInfo;

use super::{FAMILIES, Family, Matrix};
use crate::execution::row::RowResult;

/// The result of one lock under one fault family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cell {
    /// The fault does not apply to the lock.
    #[doc(alias = "NotApplicable")]
    NotThere,
    /// The search found no anomaly, even without a fence.
    Held,
    /// The data was correct with this fence: tokens or, if those were not enough, versions. Without it the data was
    /// wrong, or correct only by chance.
    Fenced(FenceMode),
    /// This fence kept the data correct although the service, its tokens or the resource violated a guarantee.
    Saved(FenceMode),
    /// The data was wrong with every fence.
    Failed,
    /// Inconclusive: no fault fired, nothing was written, or the model failed.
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
    /// Duplicate runs per fault in the worst family, or `None` if unknown.
    pub duplicates: Option<f64>,
}

impl Fit {
    /// Returns `true` if the data stayed correct and the service did not fail.
    pub fn is_for_correctness(&self) -> bool {
        self.counted().all(|cell| matches!(cell, Cell::NotThere | Cell::Held | Cell::Fenced(_)))
    }

    /// Returns `true` if fencing tokens were needed and kept the data correct, even where the service failed.
    pub fn is_saved_by_tokens(&self) -> bool {
        let is_enough = |cell: Cell| {
            matches!(cell, Cell::NotThere | Cell::Held) || cell.fence() == Some(FenceMode::ReadWrite)
        };
        self.fence().is_some() && self.counted().all(is_enough)
    }

    /// Returns `true` if only inconclusive cells keep the lock from being fit for correctness.
    pub fn is_inconclusive(&self) -> bool {
        !self.is_for_correctness()
            && !self.counted().any(|cell| matches!(cell, Cell::Saved(_) | Cell::Failed))
    }

    /// Returns the strongest fence that any rated family needed.
    pub fn fence(&self) -> Option<FenceMode> {
        self.counted().filter_map(Cell::fence).max()
    }

    fn counted(&self) -> impl Iterator<Item = Cell> {
        self.cells.iter().zip(FAMILIES).filter(|(_, family)| family.counts).map(|(cell, _)| *cell)
    }

    /// Returns `true` if one fault causes at most `duplicates_max` duplicate runs.
    pub fn is_for_efficiency(&self, duplicates_max: u64) -> bool {
        self.duplicates.is_some_and(|duplicates| duplicates <= duplicates_max as f64)
    }
}

impl Matrix {
    /// Rates every lock, in row order.
    pub fn fits(&self) -> Vec<Fit> {
        self.locks.iter().map(|lock| self.fit(lock)).collect()
    }

    fn fit(&self, lock: &'static LockInfo) -> Fit {
        let counted = FAMILIES.iter().filter(|family| family.counts);
        let duplicates = counted.filter_map(|family| self.duplicates(lock, family)).reduce(f64::max);
        let cells = FAMILIES.iter().map(|family| self.cell(lock, family)).collect();
        Fit { lock, cells, duplicates }
    }

    /// Returns the scripted rows of a lock under a fault family.
    pub fn rows(&self, lock: &'static LockInfo, family: &Family) -> impl Iterator<Item = &RowResult> {
        let of_family =
            self.parts.iter().filter(|it| it.part.family.is_some_and(|its| its.name == family.name));
        of_family.flat_map(|it| &it.results.rows).filter(move |row| row.row.lock == lock)
    }

    fn cell(&self, lock: &'static LockInfo, family: &Family) -> Cell {
        let unsearched = if self.interrupted { Cell::Unknown } else { Cell::NotThere };
        self.search(lock, family, false).map_or(unsearched, |search| search.cell)
    }

    /// Returns the duplicate runs per fault under the `idempotency` fence, where they only waste work.
    fn duplicates(&self, lock: &'static LockInfo, family: &Family) -> Option<f64> {
        self.rows(lock, family).find(|row| row.row.fence == FenceMode::Idempotency)?.duplicates_per_fault()
    }
}
