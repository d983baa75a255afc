//! The table of one workload's anomalies, with a line for each lock and the fences side by side:
//!
//! ```text
//! Totals of 20 runs each     double holders                lost debits
//! lock                     no fence  fenced   no fence  token  version
//! redis                          65      65         20      0        0
//! ```
//!
//! The default screen has the [`brief`] form. `--all` has the [`full`] one, whose further columns leave room only for
//! marks in place of words. The chart of the HTML report has those marks too.

pub(crate) mod legend;

use fencepost_checker::history::FenceMode;
use fencepost_reports::document::{Block, Column, Grid};
use fencepost_reports::numbers::{counted, grouped};
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::verdict::Verdict;

use crate::RowResult;
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::definition::focus::Focus;
use crate::screen::conclusion::availability::longest;
use crate::screen::conclusion::{anomaly_name, wrong_debits};
use crate::screen::grouping::blame_names;
use crate::screen::unit::Unit;
use crate::verdict::{Claim, LockVerdict};
use legend::{NO_TOKEN, UNPROVEN, UNTESTED};

/// Columns under a common title.
type ColumnGroup = (&'static str, Vec<Column>);

/// Returns the table of the default screen, with a column for what the scenario is about.
pub(super) fn brief(locks: &[LockVerdict<'_>], fences: &[FenceMode], focus: Focus) -> Block {
    let unit = Unit::of(locks.iter().flat_map(|lock| lock.rows.iter().copied()));
    let title = match unit {
        Unit::Total => format!("Totals of {} each", counted(locks[0].rows[0].seeds, "run")),
        Unit::PerRun => "Means per run".to_owned(),
    };
    let mut grid = Table { locks, fences, unit, has_marks: false }.grid(title);
    grid.groups.extend(focus_columns(locks, focus, unit));
    Block::Grid(grid)
}

/// Returns the table of `--all`, with every fence and the blame.
pub(super) fn full(locks: &[LockVerdict<'_>], unit: Unit) -> Grid {
    let table = Table { locks, fences: &fences_of(locks), unit, has_marks: true };
    let remarks = Column::new("blame", locks.iter().map(|lock| blame_cell(&lock.rows)));
    Grid { remarks, ..table.grid(locks[0].rows[0].row.workload.name.to_owned()) }
}

/// Returns the fences with which any of the locks ran.
pub(crate) fn fences_of(locks: &[LockVerdict<'_>]) -> Vec<FenceMode> {
    FenceMode::ALL.into_iter().filter(|fence| locks.iter().any(|lock| lock.row(*fence).is_some())).collect()
}

/// Returns the fences of each column of double holders. A fence does not keep holders apart, so all share one.
pub(crate) fn holder_columns(fences: &[FenceMode]) -> impl Iterator<Item = &[FenceMode]> {
    fences.chunk_by(|one, other| *one != FenceMode::Off && *other != FenceMode::Off)
}

/// Returns a lock's row with the highest `count` of double holders under these fences. Rows share their seeds, so a sum
/// would count each schedule several times. An untested row wins a tie, so that a zero does not stand for it.
pub(crate) fn most_holders<'r>(
    lock: &LockVerdict<'r>,
    fences: &[FenceMode],
    count: fn(&RowResult) -> u64,
) -> Option<&'r RowResult> {
    let rows = fences.iter().filter_map(|fence| lock.row(*fence));
    rows.max_by_key(|row| (count(row), row.exclusion() == Verdict::Unknown))
}

struct Table<'a> {
    locks: &'a [LockVerdict<'a>],
    fences: &'a [FenceMode],
    unit: Unit,
    has_marks: bool,
}

impl Table<'_> {
    fn grid(&self, title: String) -> Grid {
        let Table { locks, fences, unit, has_marks } = *self;
        let title_of = |fence, fenced| match fence {
            FenceMode::Off => self.either(fence_name(fence), "no fence"),
            _ => fenced,
        };
        let holders = holder_columns(fences).map(|fences| {
            Column::new(title_of(fences[0], "fenced"), locks.iter().map(|lock| self.holders(lock, fences)))
        });
        let debits = fences.iter().map(|&fence| {
            Column::new(title_of(fence, fence_name(fence)), locks.iter().map(|lock| self.debits(lock, fence)))
        });
        let runs = (has_marks || unit == Unit::PerRun)
            .then(|| ("", vec![Column::new("runs", locks.iter().map(|lock| grouped(lock.rows[0].seeds)))]));
        let rows = Vec::from_iter(locks.iter().flat_map(|lock| lock.rows.iter().copied()));
        let anomalies = [("double holders", holders.collect()), (anomaly_name(&rows), debits.collect())];
        Grid {
            title,
            names: Column::new("lock", locks.iter().map(|verdict| verdict.lock.name)),
            groups: runs.into_iter().chain(anomalies).collect(),
            remarks: Column::new("", locks.iter().map(|_| "")),
        }
    }

    fn either(&self, mark: &'static str, words: &'static str) -> &'static str {
        if self.has_marks { mark } else { words }
    }

    fn holders(&self, lock: &LockVerdict<'_>, fences: &[FenceMode]) -> Label {
        let total = |row: &RowResult| row.tally(Count::DoubleHolders).total;
        match most_holders(lock, fences, total) {
            None => self.absent(fences),
            Some(row) if row.exclusion() == Verdict::Unknown => self.untested(),
            Some(row) => self.count(total(row), row, Signal::Warn),
        }
    }

    /// With marks, a plain `0` means that the design withstands the fault.
    fn debits(&self, lock: &LockVerdict<'_>, fence: FenceMode) -> Label {
        let Some(row) = lock.row(fence) else { return self.absent(&[fence]) };
        match lock.basis(fence).claim() {
            Claim::NotTested => self.untested(),
            Claim::NoneSeen if self.has_marks => Label::new(UNPROVEN, Signal::Unknown),
            _ => self.count(wrong_debits(row), row, Signal::Fail),
        }
    }

    fn count(&self, total: u64, row: &RowResult, signal: Signal) -> Label {
        Label::new(self.unit.format(total, row.seeds), (total > 0).then_some(signal))
    }

    fn untested(&self) -> Label {
        Label::new(self.either(UNTESTED, "untested"), Signal::Unknown)
    }

    /// A lock without tokens has no row for a fence that compares them.
    fn absent(&self, fences: &[FenceMode]) -> Label {
        let needs_token = fences.iter().all(|fence| fence.promise().has_bar());
        self.either(NO_TOKEN, if needs_token { "no token" } else { "not run" }).into()
    }
}

/// Names the parties blamed in a lock's rows. If there are none, it says whether that is a clean result.
fn blame_cell(rows: &[&RowResult]) -> String {
    let parties = blame_names(rows);
    if !parties.is_empty() {
        parties.join(", ")
    } else if rows.iter().any(|row| row.is_inconclusive()) {
        "inconclusive".to_owned()
    } else if rows.iter().any(|row| row.is_unexpectedly_stuck()) {
        "stuck".to_owned()
    } else {
        "none".to_owned()
    }
}

/// Returns the columns for the count and the blamed party that the scenario is about.
fn focus_columns(locks: &[LockVerdict<'_>], focus: Focus, unit: Unit) -> Vec<ColumnGroup> {
    // Fences hardly affect these, so a lock's first row stands for all.
    let column = |title, read: &dyn Fn(&RowResult) -> u64| {
        Column::new(title, locks.iter().map(|lock| unit.format(read(lock.rows[0]), lock.rows[0].seeds)))
    };
    let mut groups = Vec::new();
    if focus.count == Some(Count::StuckMs) {
        // A total of waits depends on the length of the run, if the lock never comes free.
        let outage = |lock: &LockVerdict<'_>| longest(&lock.rows).map(|(_, time)| time).unwrap_or_default();
        groups.push(("longest", vec![Column::new("outage", locks.iter().map(outage))]));
    } else if let Some(count) = focus.count
        && let Some((group, title)) = heading(count)
    {
        groups.push((group, vec![column(title, &|row| row.tally(count).total)]));
    }
    if let Some(party) = focus.blame {
        groups.push(("runs that blame", vec![column(party.name(), &|row| row.blamed_seeds(party))]));
    }
    groups
}

/// Returns the two lines of a count's heading, or `None` if the table always has it.
fn heading(count: Count) -> Option<(&'static str, &'static str)> {
    Some(match count {
        Count::DoubleHolders | Count::LostDebits | Count::DoubleDebits => return None,
        Count::TokenFaults => ("repeated or", "lower tokens"),
        Count::StaleRejected => ("stale writes", "rejected"),
        _ => count.name().split_once('_').unwrap_or(("", count.name())),
    })
}
