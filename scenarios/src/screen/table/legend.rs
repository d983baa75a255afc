//! Defines the marks, fences and terms of the table of anomalies.

use fencepost_checker::history::FenceMode;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::Grid;

use crate::definition::expectation::Party;
use crate::definition::fence_names::fence_name;
use crate::screen::conclusion::{either, only_anomaly};
use crate::screen::grouping::{blamed, is_service_suspected, rows_of};
use crate::screen::unit::Unit;
use crate::{Results, RowResult};

pub(crate) const UNPROVEN: &str = "0*";
pub(crate) const UNTESTED: &str = "?";
pub(crate) const NO_TOKEN: &str = "-";

/// Each mark, with a predicate that defines it.
pub(crate) const MARKS: [(&str, &str); 3] = [
    (UNPROVEN, "is not guaranteed."),
    (UNTESTED, "was not tested."),
    (NO_TOKEN, "marks a lock without tokens."),
];

/// Names what the storage checks under a fence.
pub(crate) fn checked_by(fence: FenceMode) -> Option<&'static str> {
    Some(match fence {
        FenceMode::Off => return None,
        FenceMode::Write => "a token on writes",
        FenceMode::Version => "the record's version",
        FenceMode::Idempotency => "a key for each charge",
        _ => "a token on every request",
    })
}

/// Returns the sentence that says what the storage checks under each of these fences, if there are any.
pub(crate) fn define_fences(fences: &[FenceMode]) -> Option<String> {
    let mut checks = Vec::from_iter(fences.iter().filter_map(|fence| Some((checked_by(*fence)?, *fence))));
    // The variants of `token` give the same guarantee, so the first stands for them all.
    checks.dedup_by_key(|(check, _)| *check);
    let checks =
        Vec::from_iter(checks.iter().map(|(check, fence)| format!("{check} ({})", fence_name(*fence))));
    let checks = Vec::from_iter(checks.iter().map(String::as_str));
    (!checks.is_empty()).then(|| format!("A fence makes the storage check {}.", either(&checks)))
}

/// Defines the terms and marks that the tables of these workloads use.
pub(crate) fn legend(results: &Results, workloads: &[&WorkloadInfo], grids: &[Grid]) -> String {
    let rows_by_table: Vec<Vec<&RowResult>> =
        workloads.iter().map(|workload| rows_of(results, workload).collect()).collect();
    let rows = rows_by_table.concat();
    let cells = || grids.iter().flat_map(Grid::columns).flat_map(|column| &column.cells);
    let has_mark = |mark| cells().any(|cell| cell.text == mark);
    // A table with several kinds of data anomaly is headed "wrong debits".
    let has_mixed_anomalies = rows_by_table.iter().any(|rows| only_anomaly(rows).is_none());
    let has_faults = rows.iter().any(|row| !row.faults.is_empty());
    let was_run = |fence: &FenceMode| rows.iter().any(|result| result.row.fence == *fence);
    let fences = Vec::from_iter(FenceMode::ALL.into_iter().filter(was_run));
    let figures = match (Unit::of(&results.rows), has_faults) {
        (Unit::Total, true) => "Counts are totals over runs aimed at the fault.",
        (Unit::Total, false) => "Counts are totals over all runs.",
        (Unit::PerRun, true) => "Figures are means per run aimed at the fault.",
        (Unit::PerRun, false) => "Figures are means per run.",
    };
    let marks = MARKS
        .iter()
        .filter(|(mark, _)| has_mark(*mark))
        .map(|(mark, meaning)| format!("A\u{a0}{mark} {meaning}"));
    let terms = [
        (has_mixed_anomalies, "A wrong debit is lost, doubled or invented."),
        (blamed(&rows).contains(&Party::Holder), "A blamed holder was late, but had no bug."),
        (
            is_service_suspected(&rows),
            "A\u{a0}service? lost a grant early, unless a client removed it unseen.",
        ),
    ];
    let terms = terms.into_iter().filter(|(is_used, _)| *is_used).map(|(_, text)| text.to_owned());
    Vec::from_iter([figures.to_owned()].into_iter().chain(define_fences(&fences)).chain(marks).chain(terms))
        .join(" ")
}
