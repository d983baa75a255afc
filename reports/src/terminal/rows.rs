//! The verbose tables: one per workload, with a row for each lock and fence mode.

use comfy_table::{Cell, CellAlignment};
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::verdict::{Basis, Verdicts};
use fencepost_scenarios::{RowResult, fence_name};

use crate::claim::label;
use crate::numbers::{grouped, rate};
use crate::signal::Label;
use crate::terminal::columns::in_columns;
use crate::terminal::notes::Notes;
use crate::terminal::paint::Paint;

/// Minimum terminal width for the stale-write columns.
const WIDE: usize = 112;

/// Renders the table of one workload, grouped by lock.
pub(crate) fn table(
    workload: &WorkloadInfo,
    rows: &[&RowResult],
    verdicts: &Verdicts<'_>,
    notes: &Notes,
    width: usize,
    paint: Paint,
) -> String {
    let wide = width >= WIDE;
    let harm = Count::harm_of(workload);
    let mut header = vec!["  fence", "double holders", harm_title(harm), "verdict", "blame"];
    if wide {
        header.splice(3..3, ["stale accepted", "stale rejected"]);
    }
    let cells = rows.iter().map(|row| cells(row, verdicts.basis(row.row), harm, notes, wide, paint));
    // Cells are not wrapped, so each row is one line.
    let mut lines = in_columns(&header, cells, if wide { 2 } else { 3 }, paint).into_iter();
    let mut text = lines.next().unwrap_or_default();
    let mut last_lock = "";
    for (line, row) in lines.zip(rows) {
        let lock = row.row.lock.name;
        if lock != last_lock {
            let seeds =
                if row.seeds == 1 { "1 seed".to_owned() } else { format!("{} seeds", grouped(row.seeds)) };
            text += &format!("{}, {seeds}\n", paint.strong(lock));
        }
        text += &line;
        last_lock = lock;
    }
    text
}

fn cells(row: &RowResult, basis: Basis, harm: Count, notes: &Notes, wide: bool, paint: Paint) -> Vec<Cell> {
    let Label { text, signal } = label(basis);
    let mut cells = vec![
        Cell::new(format!("  {}", fence_name(row.row.fence))),
        Cell::new(seeds_with(row, Count::DoubleHolders)),
        Cell::new(worst_cell(row, harm)),
        Cell::new(paint.label(&Label::new(text + &notes.marks(row, basis), signal))),
        Cell::new(blame(row)),
    ];
    if wide {
        let number = |count| Cell::new(grouped(row.tally(count).total)).set_alignment(CellAlignment::Right);
        cells.splice(3..3, [number(Count::StaleAccepted), number(Count::StaleRejected)]);
    }
    cells
}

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

fn worst_cell(row: &RowResult, harm: Count) -> String {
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

fn seeds_with(row: &RowResult, count: Count) -> String {
    rate(row.tally(count).seeds, row.seeds)
}

fn blame(row: &RowResult) -> String {
    let blamed = crate::grouping::blame_names(&[row]);
    if blamed.is_empty() {
        return "-".to_owned();
    }
    blamed.join(", ")
}
