//! The output of `fencepost scenario --vary`, which runs a scenario at each value (*point*) of one or two parameters.
//!
//! One parameter gives a curve for each row, or one table of all locks (`answers`) if there are many rows. Two give a
//! phase diagram (`diagram`). `records` writes either as CSV.

mod answers;
mod diagram;
mod records;

use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{counted, grouped, rate};
use fencepost_reports::signal::{Label, Signal};

use crate::definition::expectation::{Count, Measure};
use crate::definition::fence_names::fence_name;
use crate::screen::conclusion::availability;
use crate::screen::rows;
use crate::screen::summary::{View, failed_check};
use crate::sweep::Sweep;
use crate::sweep::argument::Vary;
use crate::verdict::judge::Failure;
use crate::verdict::{Basis, Verdicts, stuck_runs};
use crate::{Results, RowResult, Scenario};

/// The results for one value of the parameter.
#[derive(Debug)]
pub struct Point<'a> {
    /// The value in command-line syntax.
    pub value: &'a str,
    /// The results of all rows.
    pub(crate) results: &'a Results,
}

/// Maximum number of rows that get their own curves.
const ROWS_MAX: usize = 8;

/// Maximum bar width, in columns.
const BAR_MAX: usize = 30;

/// The room for the two rates beside a bar, with the margin and the gaps.
const RATES_WIDTH: usize = 47;

/// Maximum number of points of a phase diagram whose failed requirements are listed.
const ALARMS_MAX: usize = 3;

/// Renders a sweep of `scenario` from the results and the failed requirements of each finished point.
pub fn text(
    scenario: &Scenario,
    sweep: &Sweep,
    results: &[Results],
    failures: &[Vec<Failure>],
    view: View<'_>,
) -> String {
    let (mut blocks, listed) = match &sweep.axes[..] {
        [vary] => {
            let points = vary.values.iter().zip(results).map(|(value, results)| Point { value, results });
            (curves(scenario, vary, &points.collect::<Vec<_>>(), view), usize::MAX)
        }
        _ => (diagram::diagrams(sweep, results, view), ALARMS_MAX),
    };
    let mut remarks = Vec::from_iter(small_faults(sweep, results));
    let mut failed = sweep.points.iter().zip(failures).filter(|(_, failures)| !failures.is_empty());
    for (point, failures) in failed.by_ref().take(listed) {
        let values = sweep.label(point);
        for failure in failures {
            remarks.push(failed_check(&point.scenario, failure, Some(&values), view.program));
        }
    }
    if let more @ 1.. = failed.count() as u64 {
        remarks
            .push(Block::line(format!("The requirements were not met in {}.", counted(more, "more cell"))));
    }
    blocks.extend(remarks.into_iter().flat_map(|remark| [Block::Gap, remark]));
    view.render(&blocks)
}

/// Reports the last point whose fault is too small for its lease, preferring one that is inconclusive for that reason.
/// In a sweep of the lease, its remedy suits them all.
fn small_faults(sweep: &Sweep, results: &[Results]) -> Option<Block> {
    let mut noted = Vec::new();
    for (point, of_point) in sweep.points.iter().zip(results) {
        for row in &of_point.rows {
            noted.extend(row.small_fault_note().map(|note| (point, row.has_outgrown_fault(), note)));
        }
    }
    let (point, is_inconclusive, note) =
        noted.into_iter().max_by_key(|(_, is_inconclusive, _)| *is_inconclusive)?;
    let label = if is_inconclusive { "INCONCLUSIVE" } else { "NOTE" };
    Some(Block::line(Label::new(format!("{label} at {}: {note}.", sweep.label(point)), Signal::Unknown)))
}

/// Renders a block per row, or per lock if there are many rows, with a line for each value.
pub fn table(scenario: &Scenario, vary: &Vary, points: &[Point<'_>], view: View<'_>) -> String {
    view.render(&curves(scenario, vary, points, view))
}

fn curves(scenario: &Scenario, vary: &Vary, points: &[Point<'_>], view: View<'_>) -> Vec<Block> {
    let key = &vary.key;
    // A title that quotes the varied parameter would state a value that the runs did not use.
    let keeps_title = |point: &Point<'_>| {
        let mut varied = scenario.clone();
        varied.set(&format!("{key}={}", point.value)).is_ok() && varied.title() == scenario.title()
    };
    let subject =
        if points.iter().all(keeps_title) { format!(": {}", scenario.title()) } else { String::new() };
    let mut blocks = vec![Block::Title(format!("{}{subject}, over {key}", scenario.name)), Block::Gap];
    let rows = points.first().map_or(0, |point| point.results.rows.len());
    if rows > ROWS_MAX {
        return [blocks, answers::answers(scenario, vary, points, view)].concat();
    }
    let legend = "Runs with each anomaly, with 95 % confidence intervals. █ extends to the lower bound and \
        ▒ to the upper. Every run is aimed at the fault, so these are not production failure rates.";
    blocks.push(Block::Note(legend.to_owned()));
    for index in 0..rows {
        let of_row = Vec::from_iter(points.iter().map(|point| (point.value, &point.results.rows[index])));
        blocks.push(curve(key, &of_row, view.width));
    }
    blocks
}

/// Returns the section of one row, which has at least one point.
fn curve(key: &str, points: &[(&str, &RowResult)], width: usize) -> Block {
    let (_, RowResult { row, seeds, .. }) = points[0];
    let (lock, fence, harm) = (row.lock.name, fence_name(row.fence), Count::harm_of(row.workload));
    let title = format!("{lock}, fence {fence}, {}, {} seeds each", row.workload.name, grouped(*seeds));
    let value_width = points.iter().map(|(value, _)| value.chars().count()).fold(key.len(), usize::max);
    let bar_width = width.saturating_sub(value_width + RATES_WIDTH).clamp(8, BAR_MAX);
    let anomalies = points.iter().map(|(value, row)| {
        let (worst_anomaly, _) = rows::worst(row, harm);
        let bar_or_reason = obstacle(row).unwrap_or_else(|| bar(row, worst_anomaly, bar_width).into());
        let cells =
            [value.to_string(), rows::seeds_with(row, Count::DoubleHolders), rows::worst_cell(row, harm)];
        Row::from_iter(cells.map(Label::from).into_iter().chain([bar_or_reason]))
    });
    let mut tables =
        vec![Block::table(&title, &[key, "double holders", rows::harm_title(harm), ""], anomalies)];
    if points.iter().any(|(_, row)| availability::has_notable_outage(row)) {
        let outages = points.iter().map(|(value, row)| {
            let lost = row.measure(Measure::LocksLost).map(|reading| rate(reading.runs, row.seeds));
            Row::from_iter(
                [Some(value.to_string()), lost, availability::outage(&[row])].map(Option::unwrap_or_default),
            )
        });
        tables.push(Block::table(&title, &[key, "lost the lock", "longest outage (median / max)"], outages));
    }
    Block::section(title, tables)
}

/// Returns the reason why a row's rates say nothing about the data, if there is one.
fn obstacle(row: &RowResult) -> Option<Label> {
    let reason = match row.writes_applied {
        _ if row.lacks_fault() => "the fault tested nothing",
        _ if row.has_outgrown_fault() => "the fault is too small",
        _ if row.is_unexpectedly_stuck() => {
            let text = if stuck_runs(row) > 0 { "the lock stayed stuck" } else { "work stalled" };
            return Some(Label::new(text, Signal::Fail));
        }
        _ if Basis::of(row) != Basis::Untested => return None,
        _ if row.uncontended_runs() > 0 => "the waiters gave up",
        0 => "no write accepted",
        _ if row.is_cut_short() => "hit the time limit",
        _ => "not tested",
    };
    Some(Label::new(reason, Signal::Unknown))
}

/// Draws the confidence interval of an anomaly's rate: solid up to its lower bound, and shaded up to its upper one. A
/// rate of 100 % is `width` columns long.
fn bar(row: &RowResult, count: Count, width: usize) -> String {
    let ends = row.interval(count);
    let columns = |rate: f64| (rate * width as f64).round() as usize;
    let (low, high) = (columns(ends.low), columns(ends.high));
    // Draw no bar for an anomaly that never occurred.
    let high = if row.tally(count).seeds == 0 { 0 } else { high };
    "█".repeat(low) + &"▒".repeat(high.saturating_sub(low))
}

/// Renders every count of each row and value as CSV: its total, its number of seeds and the 95 % confidence
/// interval of that rate.
///
/// # Errors
/// Fails if serialization does.
pub fn csv(vary: &Vary, points: &[Point<'_>]) -> Result<String, csv::Error> {
    records::csv(
        std::slice::from_ref(vary),
        points.iter().map(|point| {
            (vec![point.value.to_owned()], point.results, Verdicts::without_scenario(point.results))
        }),
    )
}

/// Renders a sweep like [`csv()`], with a leading column for each parameter.
///
/// # Errors
/// Fails if serialization does.
pub fn sweep_csv(sweep: &Sweep, results: &[Results]) -> Result<String, csv::Error> {
    let points = sweep.points.iter().zip(results);
    records::csv(
        &sweep.axes,
        points
            .map(|(point, results)| (point.values.clone(), results, Verdicts::of(&point.scenario, results))),
    )
}
