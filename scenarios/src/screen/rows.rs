//! The tables of `scenario --verbose`: one per workload, with a row for each lock and fence. Their cells count the
//! seeds that have an anomaly, and the sweeps and HTML pages reuse some of them.

use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{counted, grouped, rate};
use fencepost_reports::signal::Label;

use crate::RowResult;
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::screen::claim::label;
use crate::screen::notes::Notes;
use crate::screen::unit::Unit;
use crate::verdict::{Basis, Verdicts};

/// Minimum terminal width for the stale-write columns.
pub(crate) const WIDE: usize = 112;
/// The position at which the stale-write columns are inserted, between the anomalies and the verdict.
const STALE_COLUMN: usize = 3;

/// Returns the table of one workload, grouped by lock.
pub(super) fn table(
    workload: &WorkloadInfo,
    rows: &[&RowResult],
    verdicts: &Verdicts<'_>,
    notes: &Notes,
    width: usize,
) -> Block {
    // The unit of the stale writes, if there is room for them.
    let stale = (width >= WIDE).then(|| Unit::of(rows.iter().copied()));
    let harm = Count::harm_of(workload);
    let mut header = vec!["fence", "double holders", harm_title(harm), "verdict", "blame"];
    if let Some(unit) = stale {
        let titles = match unit {
            Unit::Total => ["stale accepted", "stale rejected"],
            Unit::PerRun => ["stale accepted/run", "rejected/run"],
        };
        header.splice(STALE_COLUMN..STALE_COLUMN, titles);
    }
    let mut lines = Vec::new();
    for of_lock in rows.chunk_by(|a, b| a.row.lock == b.row.lock) {
        // Only a lock's first line carries its heading.
        let mut heading =
            Some(format!("{}, {}", of_lock[0].row.lock.name, counted(of_lock[0].seeds, "seed")));
        for result in of_lock {
            let cells = cells(result, verdicts.basis(result.row), harm, notes, stale);
            lines.push(Row { cells, heading: heading.take(), ..Row::default() });
        }
    }
    Block::table(workload.name, &header, lines)
}

fn cells(row: &RowResult, basis: Basis, harm: Count, notes: &Notes, stale: Option<Unit>) -> Vec<Label> {
    let Label { text, signal } = label(basis);
    let mut cells = vec![
        fence_name(row.row.fence).into(),
        seeds_with(row, Count::DoubleHolders).into(),
        worst_cell(row, harm).into(),
        Label::new(text + &notes.marks(row, basis), signal),
        blame(row).into(),
    ];
    if let Some(unit) = stale {
        let counts = [Count::StaleAccepted, Count::StaleRejected];
        let totals = counts.map(|count| unit.format(row.tally(count).total, row.seeds).into());
        cells.splice(STALE_COLUMN..STALE_COLUMN, totals);
    }
    cells
}

/// Returns the column title for the data anomaly that is typical of a workload.
pub(crate) fn harm_title(harm: Count) -> &'static str {
    if harm == Count::DoubleDebits { "double debits" } else { "lost debits" }
}

/// Returns the data anomaly that occurs in the most seeds, with a label if it differs from `harm`.
pub(crate) fn worst(row: &RowResult, harm: Count) -> (Count, &'static str) {
    let all = [
        (harm, ""),
        (Count::LostDebits, " lost"),
        (Count::DoubleDebits, " doubled"),
        (Count::PhantomDebits, " phantom"),
        (Count::DestroyedConfirmed, " destroyed"),
    ];
    // The first wins a tie.
    all.into_iter().rev().max_by_key(|(count, _)| row.tally(*count).seeds).unwrap_or((harm, ""))
}

/// Formats the rate of the [`worst`] data anomaly.
pub(crate) fn worst_cell(row: &RowResult, harm: Count) -> String {
    let (count, word) = worst(row, harm);
    seeds_with(row, count) + word
}

/// Returns a note if more seeds destroyed a confirmed update than ended with a lost debit.
pub(crate) fn written_back(row: &RowResult) -> Option<String> {
    let (destroyed, lost) = (row.tally(Count::DestroyedConfirmed).seeds, row.tally(Count::LostDebits).seeds);
    (destroyed > lost).then(|| {
        format!(
            "destroyed ({}, fence {}): a confirmed update was overwritten in {} seeds. In {} of them the \
             final ledger is correct because another stale write happened to restore it",
            row.row.lock.name,
            fence_name(row.row.fence),
            grouped(destroyed),
            grouped(destroyed - lost),
        )
    })
}

/// Formats the rate of seeds that have an anomaly, with its confidence interval.
pub(crate) fn seeds_with(row: &RowResult, count: Count) -> String {
    rate(row.tally(count).seeds, row.seeds)
}

fn blame(row: &RowResult) -> String {
    let blamed = crate::screen::grouping::blame_names(&[row]);
    if blamed.is_empty() {
        return "-".to_owned();
    }
    blamed.join(", ")
}
