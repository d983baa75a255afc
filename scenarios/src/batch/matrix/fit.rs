//! What a lock is fit for, after what became of the data.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::{Data, LockInfo};

use super::{FAMILIES, Family, Matrix};
use crate::definition::expectation::Party;
use crate::execution::row::{RowResult, Verdict};

/// How a lock stands one family of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cell {
    /// The fault cannot happen to it.
    NotThere,
    /// The data was right without any fence.
    Held,
    /// The data was right with this fence: one that compares tokens or, if that was not enough, versions. Without, it was
    /// wrong, or right by luck.
    Fenced(FenceMode),
    /// The same, but the service had given the lock to two, or tokens did not rise: the fence has saved it.
    Saved(FenceMode),
    /// Something was lost, whatever the data checked.
    Failed,
    /// Nobody can tell: the fault never struck, or nothing was written.
    Unknown,
}

impl Cell {
    /// The fence that it takes.
    pub fn fence(self) -> Option<FenceMode> {
        match self {
            Cell::Fenced(fence) | Cell::Saved(fence) => Some(fence),
            _ => None,
        }
    }
}

/// What a lock is fit for.
#[derive(Clone, Debug)]
pub struct Fit {
    /// Which.
    pub lock: &'static LockInfo,
    /// How it stands each family of [`FAMILIES`].
    pub cells: Vec<Cell>,
    /// In one fault of the worst family, how many jobs are begun twice; nothing if that is not known.
    pub duplicates: Option<f64>,
}

impl Fit {
    /// Whether it keeps data right: nothing was lost, and nobody but a holder or a client was at fault.
    pub fn is_for_correctness(&self) -> bool {
        self.counted().all(|cell| matches!(cell, Cell::NotThere | Cell::Held | Cell::Fenced(_)))
    }

    /// The fence that it needs for that.
    pub fn fence(&self) -> Option<FenceMode> {
        self.counted().filter_map(Cell::fence).max()
    }

    fn counted(&self) -> impl Iterator<Item = Cell> {
        self.cells.iter().zip(FAMILIES).filter(|(_, family)| family.counts).map(|(cell, _)| *cell)
    }

    /// Whether it saves work: of 10,000 jobs, no more than so many are begun twice if one fault strikes.
    pub fn is_for_efficiency(&self, duplicates_max: u64) -> bool {
        self.duplicates.is_some_and(|duplicates| duplicates <= duplicates_max as f64)
    }
}

impl Matrix {
    /// What each lock is fit for.
    pub fn fits(&self) -> Vec<Fit> {
        self.locks.iter().map(|lock| self.fit(lock)).collect()
    }

    fn fit(&self, lock: &'static LockInfo) -> Fit {
        let counted = FAMILIES.iter().filter(|family| family.counts);
        let duplicates = counted.filter_map(|family| self.duplicates(lock, family)).reduce(f64::max);
        let cells = FAMILIES.iter().map(|family| self.cell(lock, family)).collect();
        Fit { lock, cells, duplicates }
    }

    /// The rows of a lock under a family of faults.
    pub fn rows(&self, lock: &'static LockInfo, family: &Family) -> impl Iterator<Item = &RowResult> {
        let of_family =
            self.parts.iter().filter(|it| it.part.family.is_some_and(|its| its.name == family.name));
        of_family.flat_map(|it| &it.results.rows).filter(move |row| row.row.lock == lock)
    }

    fn cell(&self, lock: &'static LockInfo, family: &Family) -> Cell {
        let rows = self.rows(lock, family).filter(|row| row.row.workload.name == "ledger");
        let rows: Vec<&RowResult> = rows.collect();
        let any = |is_so: &dyn Fn(&RowResult) -> bool| rows.iter().any(|row| is_so(row));
        // From no fence to the strongest.
        let Some((open, fenced)) = rows.split_first() else { return Cell::NotThere };
        if any(&|row| row.faults.iter().any(|fault| !fault.applies)) {
            return Cell::NotThere;
        }
        if any(&|row| row.data() == Verdict::Unknown) {
            return Cell::Unknown;
        }
        let is_promised = lock.data == Data::WithLock || open.exclusion() != Verdict::Fail;
        if is_promised && !any(&|row| row.data() == Verdict::Fail || is_broken(row)) {
            return Cell::Held;
        }
        let enough = fenced.iter().find(|row| row.data() == Verdict::Pass).map(|row| row.row.fence);
        match enough {
            None => Cell::Failed,
            Some(fence) if any(&is_broken) => Cell::Saved(fence),
            Some(fence) => Cell::Fenced(fence),
        }
    }

    /// How many jobs one fault lets begin twice, where that harms nothing but the work.
    fn duplicates(&self, lock: &'static LockInfo, family: &Family) -> Option<f64> {
        self.rows(lock, family).find(|row| row.row.fence == FenceMode::Idempotency)?.duplicates_per_fault()
    }
}

/// Whether the service, its tokens or the resource broke a promise. Where lock and data are in one place, it is the data that
/// counts: nobody relies on the lock alone.
fn is_broken(row: &RowResult) -> bool {
    let parties: &[Party] = match row.row.lock.data {
        Data::WithLock => &[Party::Resource],
        Data::Beside | Data::Elsewhere => &[Party::Service, Party::Token, Party::Resource],
    };
    parties.iter().any(|party| row.blamed_seeds(*party) > 0)
}
