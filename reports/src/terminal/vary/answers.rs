//! The answer for each lock, over the values of one parameter.

use std::fmt::Write;

use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::vary::Vary;
use fencepost_scenarios::{RowResult, Scenario, Verdict, command_line, fence_name};

use super::Point;
use crate::claim::{Claim, is_protected};
use crate::grouping::{blamed, by_lock, workloads};
use crate::numbers::{grouped, interval, wrapped};
use crate::terminal::columns::in_columns;
use crate::terminal::paint::Paint;
use crate::terminal::summary::View;

/// What the columns mean.
const LEGEND: &str = "Two holders: in this share of the runs (95 % interval) two workers believed at \
                                 once that they hold the lock. Needs: the weakest fence with which the data was \
                                 right in all runs. Each run is aimed at the fault: a share of such runs is not a \
                                 share of your production time.";

/// For each lock a line for each value, and how to see the curve of one row.
pub(super) fn answers(scenario: &Scenario, vary: &Vary, points: &[Point<'_>], view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let Some(first) = points.first().map(|point| point.results) else { return String::new() };
    let (workloads, locks) = (workloads(first), by_lock(first));
    let mut lines = Vec::new();
    for place in 0..locks.len() {
        for point in points {
            let (_, rows) = &by_lock(point.results)[place];
            let mut line = line(&format!("  {}", point.value), rows, &workloads, paint);
            line.push(stood_still(rows).unwrap_or_else(|| "-".to_owned()));
            lines.push(line);
        }
    }
    let mut lines =
        table(&format!("  {}", vary.key), &workloads, &["fault of", "stood still"], lines, paint).into_iter();
    let mut text = paint.faint(&wrapped(LEGEND, view.width, "", "")) + "\n\n";
    text.extend(lines.next());
    for (lock, rows) in &locks {
        let seeds = rows.first().map_or(0, |row| row.seeds);
        let _ = writeln!(text, "{}, {} seeds each", paint.strong(lock), grouped(seeds));
        text.extend(lines.by_ref().take(points.len()));
    }
    let is_open = |point: &&Point<'_>| point.results.rows.iter().any(RowResult::is_inconclusive);
    let open: Vec<&str> = points.iter().filter(is_open).map(|point| point.value).collect();
    if !open.is_empty() {
        let values = open.join(", ");
        let line = format!(
            "INCONCLUSIVE with {}={values}: nothing can be said of some rows; the curve of a row tells why",
            vary.key
        );
        let _ = writeln!(text, "\n{}", paint.doubt(&wrapped(&line, view.width, "", "  ")));
    }
    let note = command_line::note(scenario).map(|note| format!(" ({note})")).unwrap_or_default();
    let hint = format!(
        "These answers come from {} rows. To see the curve of one row, name its lock, fence and workload, such as{note}:",
        first.rows.len()
    );
    let _ = writeln!(text, "\n{}", wrapped(&hint, view.width, "", ""));
    let _ = writeln!(text, "  {}", command_line::vary(view.program, scenario, vary, first.rows[0].row));
    text
}

/// In what share of the runs not all went on, however right the data was; in the row in which that happened most.
fn stood_still(rows: &[&RowResult]) -> Option<String> {
    let worst = rows.iter().max_by_key(|row| row.liveness_failures)?;
    (worst.liveness_failures > 0).then(|| interval(worst.liveness_failures, worst.seeds))
}

/// The answer that the rows of one lock give.
fn line(name: &str, rows: &[&RowResult], workloads: &[&WorkloadInfo], paint: Paint) -> Vec<String> {
    let mut cells = vec![name.to_owned(), holders(rows)];
    cells.extend(workloads.iter().map(|workload| needs(rows, workload, paint)));
    cells.push(faults(rows));
    cells
}

/// Lines below their header, in columns, of which `last` are the last.
fn table(
    first: &str,
    workloads: &[&WorkloadInfo],
    last: &[&str],
    lines: Vec<Vec<String>>,
    paint: Paint,
) -> Vec<String> {
    let mut header = vec![first.to_owned(), "two holders".to_owned()];
    header.extend(workloads.iter().map(|workload| format!("{} needs", workload.name)));
    header.extend(last.iter().map(|title| (*title).to_owned()));
    in_columns(&header, lines, 3, paint)
}

/// In the row in which it happened most: rows share their seeds, so that adding them up would only seem to
/// know more.
fn holders(rows: &[&RowResult]) -> String {
    let with = |row: &RowResult| row.tally(Count::DoubleHolders).seeds;
    match rows.iter().max_by_key(|row| with(row)) {
        Some(worst) if worst.exclusion() != Verdict::Unknown => interval(with(worst), worst.seeds),
        _ => "unknown".to_owned(),
    }
}

/// The weakest fence with which a workload's data was right, and is so by more than luck. If there is none, what became of
/// the data with the strongest that was tried.
fn needs(rows: &[&RowResult], workload: &WorkloadInfo, paint: Paint) -> String {
    let of_workload = || rows.iter().filter(|row| row.row.workload == workload);
    let Some(strongest) = of_workload().next_back() else { return "-".to_owned() };
    // Without a failure, the runs do not show which fence the lock needs.
    if of_workload().all(|row| row.data() == Verdict::Pass) {
        return paint.doubt("no loss here");
    }
    if let Some(row) = of_workload().find(|row| is_protected(row)) {
        return paint.good(fence_name(row.row.fence));
    }
    match Claim::of(strongest) {
        Claim::Failed if workload.fences().last() == Some(strongest.row.fence) => {
            paint.harm("nothing helped")
        }
        Claim::Failed => paint.harm("more than tried"),
        Claim::Unknown => paint.doubt("unknown"),
        Claim::Held | Claim::NotGuaranteed | Claim::ReadsUnseen | Claim::ByLuck => paint.doubt("no promise"),
    }
}

fn faults(rows: &[&RowResult]) -> String {
    let blamed: Vec<&str> = blamed(rows).iter().map(|party| party.name()).collect();
    if blamed.is_empty() { "-".to_owned() } else { blamed.join(", ") }
}
