//! Collects the results from which each lock is rated.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::definition::fault::families::{FAMILIES, Family};
use fencepost_scenarios::execution::row::RowResult;

use super::{CONTENTION, Cell, Cost, Fit, Matrix};

impl Matrix {
    /// Rates every lock, in row order.
    pub fn fits(&self) -> Vec<Fit> {
        self.locks.iter().map(|lock| self.fit(lock)).collect()
    }

    /// Returns the ratings of the locks that protect the data and also recover from a dead holder, as a review
    /// requires.
    pub(crate) fn recommended(&self) -> Vec<Fit> {
        let recovers = |(_, cost): &(Fit, &Cost)| cost.after_death_ns != Some(Cost::UNBOUNDED);
        self.fits()
            .into_iter()
            .zip(&self.costs)
            .filter(recovers)
            .map(|(fit, _)| fit)
            .filter(Fit::is_recommended)
            .collect()
    }

    fn fit(&self, lock: &'static LockInfo) -> Fit {
        // The worst of the families that affect the rating decides. An interrupted run may have missed that one.
        let counted = FAMILIES.iter().filter(|family| family.counts);
        let duplicates = counted
            .filter_map(|family| self.duplicates(lock, family))
            .reduce(f64::max)
            .filter(|_| !self.interrupted);
        let cells = FAMILIES.iter().map(|family| self.cell(lock, family)).collect();
        Fit::new(lock, cells, duplicates, self.row_in(CONTENTION, lock))
    }

    /// Returns the scripted rows of a lock under a fault family.
    pub fn rows(&self, lock: &'static LockInfo, family: &Family) -> impl Iterator<Item = &RowResult> {
        let of_family = self
            .parts
            .iter()
            .filter(|finished| finished.part.family.is_some_and(|own| own.name == family.name));
        of_family.flat_map(|finished| &finished.results.rows).filter(move |row| row.row.lock == lock)
    }

    fn cell(&self, lock: &'static LockInfo, family: &Family) -> Cell {
        let unsearched = if self.interrupted { Cell::Unknown } else { Cell::NotApplicable };
        self.search(lock, family, false).map_or(unsearched, |search| search.cell)
    }

    /// Returns the duplicate runs per fault under the `idempotency` fence, where they only waste work.
    fn duplicates(&self, lock: &'static LockInfo, family: &Family) -> Option<f64> {
        self.rows(lock, family).find(|row| row.row.fence == FenceMode::Idempotency)?.duplicates_per_fault()
    }
}
