//! The overview table: one line for each lock, with the fences side by side.

use fencepost_checker::history::FenceMode;
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::expectation::{Count, Party};
use fencepost_scenarios::internal::fence_label;
use fencepost_scenarios::verdict::{Claim, Verdicts};
use fencepost_scenarios::{Results, RowResult, Verdict};

use crate::conclusion::{anomaly_name, either, wrong_debits};
use crate::document::{Column, Grid};
use crate::grouping::{blame_names, blamed, group, is_service_suspected};
use crate::numbers::grouped;
use crate::signal::{Label, Signal};
use crate::unit::Unit;

const UNPROVEN: &str = "0*";
const UNKNOWN: &str = "?";
const NOT_APPLICABLE: &str = "-";

/// Returns the table of one workload.
pub(super) fn grid(results: &Results, verdicts: &Verdicts<'_>, workload: &WorkloadInfo) -> Grid {
    let rows: Vec<&RowResult> = super::of_workload(results, workload).collect();
    let locks = group(rows.iter().map(|row| (row.row.lock.name, *row)));
    let column = |title, cell: &dyn Fn(&[&RowResult]) -> Option<Label>| {
        let cells = Vec::from_iter(locks.iter().map(|(_, rows)| cell(rows)));
        let is_used = cells.iter().any(Option::is_some);
        is_used
            .then(|| Column::new(title, cells.into_iter().map(|cell| cell.unwrap_or(NOT_APPLICABLE.into()))))
    };
    let unit = Unit::of(&results.rows);
    let runs = Column::new("runs", locks.iter().map(|(_, rows)| grouped(rows[0].seeds)));
    let holders = [
        column("off", &|rows| holders(rows, false, unit)),
        column("fenced", &|rows| holders(rows, true, unit)),
    ];
    let debits = workload
        .fences()
        .filter_map(|fence| column(fence_label(fence), &|rows| debits(rows, verdicts, fence, unit)));
    Grid {
        title: workload.name.to_owned(),
        names: Column::new("lock", locks.iter().map(|(name, _)| *name)),
        groups: vec![
            ("", vec![runs]),
            ("double holders", holders.into_iter().flatten().collect()),
            (anomaly_name(&rows), debits.collect()),
        ],
        remarks: Column::new("blame", locks.iter().map(|(_, rows)| blame(rows))),
    }
}

fn anomalies(count: u64, row: &RowResult, unit: Unit) -> Label {
    Label::new(unit.format(count, row.seeds), (count > 0).then_some(Signal::Fail))
}

/// Returns the double holders without a fence, or with the fence that had the most. Rows share their seeds, so a sum
/// would count each schedule several times.
fn holders(rows: &[&RowResult], fenced: bool, unit: Unit) -> Option<Label> {
    let count = |row: &RowResult| row.tally(Count::DoubleHolders).total;
    let is_unknown = |row: &RowResult| row.exclusion() == Verdict::Unknown;
    let rows = rows.iter().filter(|row| (row.row.fence != FenceMode::Off) == fenced);
    let worst = rows.max_by_key(|row| (count(row), is_unknown(row)))?;
    Some(if is_unknown(worst) {
        Label::new(UNKNOWN, Signal::Unknown)
    } else {
        anomalies(count(worst), worst, unit)
    })
}

fn debits(rows: &[&RowResult], verdicts: &Verdicts<'_>, fence: FenceMode, unit: Unit) -> Option<Label> {
    let row = rows.iter().find(|row| row.row.fence == fence)?;
    Some(match verdicts.basis(row.row).claim() {
        Claim::NotTested => Label::new(UNKNOWN, Signal::Unknown),
        Claim::NoneSeen => Label::new(UNPROVEN, Signal::Unknown),
        _ => anomalies(wrong_debits(row), row, unit),
    })
}

fn blame(rows: &[&RowResult]) -> String {
    let parties = blame_names(rows);
    match parties.is_empty() {
        true if rows.iter().any(|row| row.is_inconclusive()) => "inconclusive".to_owned(),
        true if rows.iter().any(|row| row.is_unexpectedly_stuck()) => "stuck".to_owned(),
        true => "none".to_owned(),
        false => parties.join(", "),
    }
}

/// Defines the terms and marks that the tables of these workloads use.
pub(super) fn legend(results: &Results, workloads: &[&WorkloadInfo], grids: &[Grid]) -> String {
    let tables = Vec::from_iter(workloads.iter().map(|it| Vec::from_iter(super::of_workload(results, it))));
    let rows = tables.concat();
    let has_mark =
        |mark| grids.iter().flat_map(Grid::columns).flat_map(|it| &it.cells).any(|it| it.text == mark);
    let is_mixed = tables.iter().any(|rows| crate::conclusion::only_anomaly(rows).is_none());
    let has_faults = rows.iter().any(|row| !row.faults.is_empty());
    let has_fence = |fence: &FenceMode| rows.iter().any(|row| row.row.fence == *fence);
    let fences = Vec::from_iter(FenceMode::ALL.into_iter().filter(has_fence));
    let checks = Vec::from_iter(fences.iter().filter_map(|fence| check(*fence, &fences)));
    let checks = format!(
        "A fence makes the storage check {}.",
        either(&Vec::from_iter(checks.iter().map(String::as_str)))
    );
    let figures = match (Unit::of(&results.rows), has_faults) {
        (Unit::Total, true) => "Counts are totals over runs aimed at the fault.",
        (Unit::Total, false) => "Counts are totals over all runs.",
        (Unit::PerRun, true) => "Figures are means per run aimed at the fault.",
        (Unit::PerRun, false) => "Figures are means per run.",
    };
    let entries = [
        (true, figures),
        (fences != [FenceMode::Off], &checks),
        (has_mark(UNPROVEN), "A\u{a0}0* is not guaranteed."),
        (has_mark(UNKNOWN), "A\u{a0}? was not tested."),
        (has_mark(NOT_APPLICABLE), "A\u{a0}- marks a lock without tokens."),
        (is_mixed, "A wrong debit is lost, doubled or invented."),
        (blamed(&rows).contains(&Party::Holder), "A blamed holder was late, but had no bug."),
        (
            is_service_suspected(&rows),
            "A\u{a0}service? lost a grant early, unless a client removed it unseen.",
        ),
    ];
    entries.iter().filter(|(is_used, _)| *is_used).map(|(_, text)| *text).collect::<Vec<_>>().join(" ")
}

/// Names what the storage checks under one of the table's fences. The variants of `token` share an entry.
fn check(fence: FenceMode, all: &[FenceMode]) -> Option<String> {
    let first_alike = all.iter().find(|it| it.promise() == fence.promise());
    let what = match fence {
        _ if first_alike != Some(&fence) => return None,
        FenceMode::Off => return None,
        FenceMode::Write => "a token on writes",
        FenceMode::Cas => "the record's version",
        FenceMode::Idempotency => "a key for each charge",
        _ => "a token on every request",
    };
    Some(format!("{what} ({})", fence_label(fence)))
}
