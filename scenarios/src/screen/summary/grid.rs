//! The overview table of `scenario --all`, and the legend beneath it.
//!
//! A row of the results is one lock, fence and workload. The table shows one workload, with a line for each lock and
//! the fences side by side:
//!
//! ```text
//! ledger        double holders          lost debits
//! lock    runs     off  fenced  off  token  version  blame
//! redis     20      65      65   20      0        0  holder
//! ```

use fencepost_checker::history::FenceMode;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::{Column, Grid};
use fencepost_reports::numbers::grouped;
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::verdict::Verdict;

use crate::definition::expectation::{Count, Party};
use crate::definition::fence_names::fence_name;
use crate::screen::conclusion::{anomaly_name, either, only_anomaly, wrong_debits};
use crate::screen::grouping::{blame_names, blamed, group, is_service_suspected};
use crate::screen::unit::Unit;
use crate::verdict::{Claim, Verdicts};
use crate::{Results, RowResult};

/// The cell of a row without an anomaly, if nothing rules one out.
const UNPROVEN: &str = "0*";
/// The cell of a row whose runs could not have shown an anomaly.
const UNKNOWN: &str = "?";
/// The cell of a lock that has no row for the column's fence.
const NOT_APPLICABLE: &str = "-";

/// The name of a lock and its rows, one for each fence.
type LockRows<'r> = (&'static str, Vec<&'r RowResult>);

/// Returns the table of one workload.
pub(super) fn grid(results: &Results, verdicts: &Verdicts<'_>, workload: &WorkloadInfo) -> Grid {
    let workload_rows: Vec<&RowResult> = super::of_workload(results, workload).collect();
    let locks: Vec<LockRows<'_>> = group(workload_rows.iter().map(|result| (result.row.lock.name, *result)));
    // All workloads decide the unit, because their tables share one legend.
    let unit = Unit::of(&results.rows);

    let runs_column = Column::new("runs", locks.iter().map(|(_, rows)| grouped(rows[0].seeds)));
    let mut holder_columns = Vec::new();
    for (title, is_fenced) in [("off", false), ("fenced", true)] {
        holder_columns.extend(column(title, &locks, |rows| double_holders_cell(rows, is_fenced, unit)));
    }
    let mut debit_columns = Vec::new();
    for fence in workload.fences() {
        let cell = |rows: &[&RowResult]| wrong_debits_cell(rows, verdicts, fence, unit);
        debit_columns.extend(column(fence_name(fence), &locks, cell));
    }
    Grid {
        title: workload.name.to_owned(),
        names: Column::new("lock", locks.iter().map(|(name, _)| *name)),
        groups: vec![
            ("", vec![runs_column]),
            ("double holders", holder_columns),
            (anomaly_name(&workload_rows), debit_columns),
        ],
        remarks: Column::new("blame", locks.iter().map(|(_, rows)| blame_cell(rows))),
    }
}

/// Returns a column with the `cell` of each lock's rows, or `None` if no lock has one.
fn column(
    title: &'static str,
    locks: &[LockRows<'_>],
    cell: impl Fn(&[&RowResult]) -> Option<Label>,
) -> Option<Column> {
    let cells: Vec<Option<Label>> = locks.iter().map(|(_, rows)| cell(rows)).collect();
    if cells.iter().all(Option::is_none) {
        return None;
    }
    Some(Column::new(title, cells.into_iter().map(|cell| cell.unwrap_or(NOT_APPLICABLE.into()))))
}

/// Formats the count of an anomaly in a row. Any but zero is marked as a failure.
fn count_cell(count: u64, row: &RowResult, unit: Unit) -> Label {
    Label::new(unit.format(count, row.seeds), (count > 0).then_some(Signal::Fail))
}

/// Returns a lock's double holders without a fence, or with the fence that had the most. Rows share their seeds, so a
/// sum would count each schedule several times. Returns `None` if the lock has no such row.
fn double_holders_cell(rows: &[&RowResult], is_fenced: bool, unit: Unit) -> Option<Label> {
    let count = |row: &RowResult| row.tally(Count::DoubleHolders).total;
    let is_unknown = |row: &RowResult| row.exclusion() == Verdict::Unknown;
    let in_column = rows.iter().filter(|result| (result.row.fence != FenceMode::Off) == is_fenced);
    // An untested row wins a tie, so that a zero does not stand for it.
    let worst = in_column.max_by_key(|row| (count(row), is_unknown(row)))?;
    Some(if is_unknown(worst) {
        Label::new(UNKNOWN, Signal::Unknown)
    } else {
        count_cell(count(worst), worst, unit)
    })
}

/// Returns a lock's wrong debits under a fence, or `None` if it has no row for that fence. A plain `0` means that the
/// design withstands the fault.
fn wrong_debits_cell(
    rows: &[&RowResult],
    verdicts: &Verdicts<'_>,
    fence: FenceMode,
    unit: Unit,
) -> Option<Label> {
    let row = rows.iter().find(|row| row.row.fence == fence)?;
    Some(match verdicts.basis(row.row).claim() {
        Claim::NotTested => Label::new(UNKNOWN, Signal::Unknown),
        Claim::NoneSeen => Label::new(UNPROVEN, Signal::Unknown),
        _ => count_cell(wrong_debits(row), row, unit),
    })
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

/// Defines the terms and marks that the tables of these workloads use.
pub(super) fn legend(results: &Results, workloads: &[&WorkloadInfo], grids: &[Grid]) -> String {
    let rows_by_table: Vec<Vec<&RowResult>> =
        workloads.iter().map(|workload| super::of_workload(results, workload).collect()).collect();
    let rows = rows_by_table.concat();
    let cells = || grids.iter().flat_map(Grid::columns).flat_map(|column| &column.cells);
    let has_mark = |mark| cells().any(|cell| cell.text == mark);
    // A table with several kinds of data anomaly is headed "wrong debits".
    let has_mixed_anomalies = rows_by_table.iter().any(|rows| only_anomaly(rows).is_none());
    let has_faults = rows.iter().any(|row| !row.faults.is_empty());
    let was_run = |fence: &FenceMode| rows.iter().any(|result| result.row.fence == *fence);
    let fences = Vec::from_iter(FenceMode::ALL.into_iter().filter(was_run));
    let fence_definition = define_fences(&fences);
    let figures = match (Unit::of(&results.rows), has_faults) {
        (Unit::Total, true) => "Counts are totals over runs aimed at the fault.",
        (Unit::Total, false) => "Counts are totals over all runs.",
        (Unit::PerRun, true) => "Figures are means per run aimed at the fault.",
        (Unit::PerRun, false) => "Figures are means per run.",
    };
    let entries = [
        (true, figures),
        (fences != [FenceMode::Off], &fence_definition),
        (has_mark(UNPROVEN), "A\u{a0}0* is not guaranteed."),
        (has_mark(UNKNOWN), "A\u{a0}? was not tested."),
        (has_mark(NOT_APPLICABLE), "A\u{a0}- marks a lock without tokens."),
        (has_mixed_anomalies, "A wrong debit is lost, doubled or invented."),
        (blamed(&rows).contains(&Party::Holder), "A blamed holder was late, but had no bug."),
        (
            is_service_suspected(&rows),
            "A\u{a0}service? lost a grant early, unless a client removed it unseen.",
        ),
    ];
    entries.iter().filter(|(is_used, _)| *is_used).map(|(_, text)| *text).collect::<Vec<_>>().join(" ")
}

/// Returns the sentence that says what the storage checks under each of these fences.
fn define_fences(fences: &[FenceMode]) -> String {
    let mut checks = Vec::new();
    for &fence in fences {
        // The variants of `token` give the same guarantee, so the first stands for them all.
        let first_alike = fences.iter().find(|other| other.promise() == fence.promise());
        if first_alike != Some(&fence) {
            continue;
        }
        let what = match fence {
            FenceMode::Off => continue,
            FenceMode::Write => "a token on writes",
            FenceMode::Version => "the record's version",
            FenceMode::Idempotency => "a key for each charge",
            _ => "a token on every request",
        };
        checks.push(format!("{what} ({})", fence_name(fence)));
    }
    format!("A fence makes the storage check {}.", either(&Vec::from_iter(checks.iter().map(String::as_str))))
}
