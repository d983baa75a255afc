//! The table of a sweep over one parameter that has too many rows for a curve each. It sums up all fences and workloads
//! of a lock in one line for each value.

use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{grouped, interval};
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::verdict::Verdict;

use super::Point;
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::output::command_line;
use crate::screen::grouping::{blamed, by_lock, workloads};
use crate::screen::summary::{View, note};
use crate::sweep::argument::Vary;
use crate::verdict::{Claim, LockVerdict, Verdicts};
use crate::{RowResult, Scenario};

const LEGEND: &str = "Percentages are shares of runs (95 % confidence intervals). Each fence is the weakest \
    that kept the workload's data correct in all runs. Every run is aimed at the fault, so these are not \
    production failure rates.";

/// Renders a line for each lock and value, then a command that shows the curve of one row.
pub(super) fn answers(scenario: &Scenario, vary: &Vary, points: &[Point<'_>], view: View<'_>) -> Vec<Block> {
    let Some(first) = points.first().map(|point| point.results) else { return Vec::new() };
    let (workloads, locks) = (workloads(first), by_lock(first));
    let mut lines = Vec::new();
    for (index, (lock, rows)) in locks.iter().enumerate() {
        let mut heading = Some(format!("{lock}, {} seeds each", grouped(rows[0].seeds)));
        for point in points {
            let (_, rows) = &by_lock(point.results)[index];
            let cells = line(point.value, rows, &Verdicts::of(scenario, point.results), &workloads);
            lines.push(Row { cells, heading: heading.take(), ..Row::default() });
        }
    }
    let mut header = vec![vary.key.clone(), "double holders".to_owned()];
    header.extend(workloads.iter().map(|workload| format!("{} fence", workload.name)));
    header.extend(["blame", "stalled runs"].map(str::to_owned));
    let mut blocks =
        vec![Block::Note(LEGEND.to_owned()), Block::Gap, Block::table("Locks", &header, lines), Block::Gap];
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
fn line(name: &str, rows: &[&RowResult], verdicts: &Verdicts<'_>, workloads: &[&WorkloadInfo]) -> Vec<Label> {
    let mut cells = vec![name.into(), holders(rows).into()];
    for workload in workloads {
        let lock =
            verdicts.of_workload(workload).into_iter().find(|verdict| verdict.lock == rows[0].row.lock);
        cells.push(lock.map_or("-".into(), |verdict| weakest_fence(&verdict)));
    }
    cells.extend([blame(rows), stalled_share(rows).unwrap_or("-".to_owned())].map(Label::from));
    cells
}

/// Formats the rate of double holders in the worst row. Rows share their seeds, so summing them would overstate the
/// confidence.
fn holders(rows: &[&RowResult]) -> String {
    let failing_seeds = |row: &RowResult| row.tally(Count::DoubleHolders).seeds;
    match rows.iter().max_by_key(|row| failing_seeds(row)) {
        Some(worst) if worst.exclusion() != Verdict::Unknown => interval(failing_seeds(worst), worst.seeds),
        _ => "unknown".to_owned(),
    }
}

/// Names the weakest fence that kept the data correct by more than chance, or else the outcome with the strongest
/// fence tried.
fn weakest_fence(lock: &LockVerdict<'_>) -> Label {
    let claims = Vec::from_iter(lock.rows.iter().map(|result| lock.basis(result.row.fence).claim()));
    let strongest = lock.rows[claims.len() - 1].row;
    match (lock.fences.first(), claims[claims.len() - 1]) {
        // Without a failure, the runs do not show which fence the lock needs.
        _ if claims.iter().all(|claim| *claim >= Claim::NoneSeen) => {
            Label::new("no loss here", Signal::Unknown)
        }
        (Some(fence), _) => Label::new(fence_name(*fence), Signal::Pass),
        (None, Claim::Fails) if strongest.workload.fences().last() == Some(strongest.fence) => {
            Label::new("all failed", Signal::Fail)
        }
        (None, Claim::Fails) => Label::new("all tried failed", Signal::Fail),
        (None, Claim::NotTested) => Label::new("unknown", Signal::Unknown),
        (None, _) => Label::new("not guaranteed", Signal::Unknown),
    }
}

fn blame(rows: &[&RowResult]) -> String {
    let blamed: Vec<&str> = blamed(rows).iter().map(|party| party.name()).collect();
    if blamed.is_empty() { "-".to_owned() } else { blamed.join(", ") }
}
