//! The per-lock summary of a parameter sweep.

use std::fmt::Write;

use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::vary::Vary;
use fencepost_scenarios::verdict::{Claim, LockVerdict, Verdicts};
use fencepost_scenarios::{RowResult, Scenario, Verdict, command_line, fence_name};

use super::Point;
use crate::document::Block;
use crate::grouping::{blamed, by_lock, workloads};
use crate::numbers::{grouped, interval};
use crate::signal::{Label, Signal};
use crate::terminal::columns::in_columns;
use crate::terminal::paint::Paint;
use crate::terminal::summary::{View, note};

const LEGEND: &str = "Percentages are shares of runs (95 % confidence intervals). Each fence is the weakest \
    that kept the workload's data correct in all runs. Every run is aimed at the fault, so these are not \
    production failure rates.";

/// Renders a line for each lock and value, then a command that shows the curve of one row.
pub(super) fn answers(scenario: &Scenario, vary: &Vary, points: &[Point<'_>], view: View<'_>) -> Vec<Block> {
    let paint = Paint::new(view.colour);
    let Some(first) = points.first().map(|point| point.results) else { return Vec::new() };
    let (workloads, locks) = (workloads(first), by_lock(first));
    let mut lines = Vec::new();
    for index in 0..locks.len() {
        for point in points {
            let (_, rows) = &by_lock(point.results)[index];
            let mut line = line(
                &format!("  {}", point.value),
                rows,
                &Verdicts::of(scenario, point.results),
                &workloads,
                paint,
            );
            line.push(stalled_share(rows).unwrap_or_else(|| "-".to_owned()));
            lines.push(line);
        }
    }
    let mut header = vec![format!("  {}", vary.key), "double holders".to_owned()];
    header.extend(workloads.iter().map(|workload| format!("{} fence", workload.name)));
    header.extend(["blame", "stalled runs"].map(str::to_owned));
    let mut lines = in_columns(&header, lines, 2, paint).into_iter();
    let mut text = lines.next().unwrap_or_default();
    for (lock, rows) in &locks {
        let seeds = rows.first().map_or(0, |row| row.seeds);
        let _ = writeln!(text, "{}, {} seeds each", paint.strong(lock), grouped(seeds));
        text.extend(lines.by_ref().take(points.len()));
    }
    let mut blocks = vec![Block::Note(LEGEND.to_owned()), Block::Gap, Block::code("text", text), Block::Gap];
    let is_inconclusive = |point: &&Point<'_>| point.results.rows.iter().any(RowResult::is_inconclusive);
    let inconclusive: Vec<&str> = points.iter().filter(is_inconclusive).map(|point| point.value).collect();
    if !inconclusive.is_empty() {
        let values = inconclusive.join(", ");
        let line = format!(
            "INCONCLUSIVE with {}={values}: some rows have no verdict; sweep a single row to see why",
            vary.key
        );
        blocks.extend([Block::line(Label::new(line, Signal::Unknown)), Block::Gap]);
    }
    let (rows, note) = (first.rows.len(), note(scenario));
    let hint = format!(
        "This summarizes {rows} rows. To see the curve of one, select its lock, fence and workload{note}:"
    );
    let command = command_line::vary(view.program, scenario, vary, first.rows[0].row);
    blocks.push(Block::outline(hint, [Block::code("sh", command)]));
    blocks
}

/// Formats the rate of liveness failures in the worst row, or returns `None` if there are none.
fn stalled_share(rows: &[&RowResult]) -> Option<String> {
    let worst = rows.iter().max_by_key(|row| row.liveness_failures)?;
    (worst.liveness_failures > 0).then(|| interval(worst.liveness_failures, worst.seeds))
}

/// Returns the cells that summarize one lock's rows.
fn line(
    name: &str,
    rows: &[&RowResult],
    verdicts: &Verdicts<'_>,
    workloads: &[&WorkloadInfo],
    paint: Paint,
) -> Vec<String> {
    let mut cells = vec![name.to_owned(), holders(rows)];
    for workload in workloads {
        let lock = verdicts.of_workload(workload).into_iter().find(|it| it.lock == rows[0].row.lock);
        cells.push(lock.map_or("-".to_owned(), |it| weakest_fence(&it, paint)));
    }
    cells.push(blame(rows));
    cells
}

/// Formats the rate of double holders in the worst row. Rows share their seeds, so summing them would overstate the
/// confidence.
fn holders(rows: &[&RowResult]) -> String {
    let with = |row: &RowResult| row.tally(Count::DoubleHolders).seeds;
    match rows.iter().max_by_key(|row| with(row)) {
        Some(worst) if worst.exclusion() != Verdict::Unknown => interval(with(worst), worst.seeds),
        _ => "unknown".to_owned(),
    }
}

/// Names the weakest fence that kept the data correct by more than chance, or else the outcome with the strongest
/// fence tried.
fn weakest_fence(lock: &LockVerdict<'_>, paint: Paint) -> String {
    let claims = Vec::from_iter(lock.rows.iter().map(|it| lock.basis(it.row.fence).claim()));
    let strongest = lock.rows[claims.len() - 1].row;
    match (lock.fences.first(), claims[claims.len() - 1]) {
        // Without a failure, the runs do not show which fence the lock needs.
        _ if claims.iter().all(|it| *it >= Claim::NoneSeen) => paint.doubt("no loss here"),
        (Some(fence), _) => paint.good(fence_name(*fence)),
        (None, Claim::Fails) if strongest.workload.fences().last() == Some(strongest.fence) => {
            paint.harm("all failed")
        }
        (None, Claim::Fails) => paint.harm("all tried failed"),
        (None, Claim::NotTested) => paint.doubt("unknown"),
        (None, _) => paint.doubt("not guaranteed"),
    }
}

fn blame(rows: &[&RowResult]) -> String {
    let blamed: Vec<&str> = blamed(rows).iter().map(|party| party.name()).collect();
    if blamed.is_empty() { "-".to_owned() } else { blamed.join(", ") }
}
