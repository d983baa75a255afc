//! The content of phase diagrams, independent of their format.
//!
//! A *sweep* runs a scenario at each combination (*point*) of the values of one or two parameters. A diagram is the
//! grid of those points for one lock, fence and workload. Each cell shows its *phase*: the worst outcome of its runs.

use std::collections::BTreeSet;

use fencepost_input::shell::Program;
use fencepost_reports::numbers::counted;
use fencepost_reports::signal::Signal;

use crate::definition::expectation::Measure;
use crate::definition::fence_names::fence_name;
use crate::output::command_line;
use crate::sweep::{Combination, Sweep};
use crate::verdict::Phase;
use crate::{Results, RowResult};

pub(crate) const CAVEAT: &str = "Each cell shows its worst outcome and the percentage of runs with it. Every run is aimed at the \
    fault, so these are not production failure rates, and a cell without an anomaly is not a proof.";

/// The way in which a phase is shown.
struct Appearance {
    symbol: &'static str,
    name: &'static str,
    signal: Option<Signal>,
}

fn appearance(phase: Phase) -> Appearance {
    let (symbol, name, signal) = match phase {
        Phase::DataLoss => ("█", "lost or double debits", Some(Signal::Fail)),
        Phase::LockFailed => ("▒", "lock failed, no loss seen", Some(Signal::Warn)),
        Phase::Stuck => ("!", "stuck lock", Some(Signal::Warn)),
        // The absence of an anomaly is neither a pass nor a doubt.
        Phase::NoAnomaly => ("·", "no anomaly", None),
        _ => ("?", "inconclusive", Some(Signal::Unknown)),
    };
    Appearance { symbol, name, signal }
}

pub(crate) fn symbol(phase: Phase) -> &'static str {
    appearance(phase).symbol
}

pub(crate) fn name(phase: Phase) -> &'static str {
    appearance(phase).name
}

pub(crate) fn signal(phase: Phase) -> Option<Signal> {
    appearance(phase).signal
}

/// One row's result at one point.
pub(crate) struct Cell<'a> {
    pub point: &'a Combination,
    pub row: &'a RowResult,
    pub phase: Phase,
    /// The number of runs with the anomaly.
    pub runs: u64,
}

impl<'a> Cell<'a> {
    fn new(point: &'a Combination, row: &'a RowResult) -> Cell<'a> {
        let (phase, runs) = Phase::of(row);
        Cell { point, row, phase, runs }
    }

    /// Returns the percentage of runs with the anomaly, if there is one. It is never rounded to 0 or 100.
    pub fn percent(&self) -> Option<u64> {
        (self.runs > 0).then(|| (self.runs * 100 / self.row.seeds).max(1))
    }
}

/// The cells of one lock, fence and workload, in the order of the sweep. An interrupted sweep lacks the last ones.
pub(crate) struct Diagram<'a> {
    pub sweep: &'a Sweep,
    pub title: String,
    pub cells: Vec<Cell<'a>>,
}

impl<'a> Diagram<'a> {
    /// Returns one diagram for each row of the scenario. `results` has one element for each point that was run.
    pub fn all(sweep: &'a Sweep, results: &'a [Results]) -> Vec<Diagram<'a>> {
        let diagram = |(index, RowResult { row, seeds, .. }): (usize, &RowResult)| {
            let (lock, fence, workload) = (row.lock.name, fence_name(row.fence), row.workload.name);
            let title = format!("{lock}, fence {fence}, {workload}, {} per cell", counted(*seeds, "seed"));
            let cells =
                sweep.points.iter().zip(results).map(|(point, result)| Cell::new(point, &result.rows[index]));
            Diagram { sweep, title, cells: cells.collect() }
        };
        results.iter().take(1).flat_map(|first| &first.rows).enumerate().map(diagram).collect()
    }

    /// Yields each value of the second parameter with its cells. A sweep of one parameter has one unnamed line.
    pub fn lines(&self) -> impl Iterator<Item = (&str, &[Cell<'a>])> {
        let lines = self.cells.chunks(self.sweep.axes[0].values.len());
        lines.map(|cells| (cells[0].point.values.get(1).map_or("", String::as_str), cells))
    }

    /// Returns the label of both axes, for the top left corner.
    pub fn corner(&self) -> String {
        self.sweep.axes.iter().rev().map(|axis| axis.key.as_str()).collect::<Vec<_>>().join(" \\ ")
    }

    /// Explains the first inconclusive cell, or warns that the sweep found no boundary.
    pub fn warning(&self) -> Option<String> {
        if self.cells.iter().all(|cell| cell.phase == Phase::NoAnomaly) {
            return Some("No anomaly within these values. Other values or faults may cause one.".to_owned());
        }
        self.cells.iter().find_map(|cell| {
            let why = cell.row.inconclusive_reason(&cell.point.scenario)?;
            Some(format!("INCONCLUSIVE, first with {}: {why}.", self.sweep.label(cell.point)))
        })
    }

    /// Returns the command that replays the first run with the worst anomaly.
    pub fn replay(&self, program: &Program) -> Option<String> {
        // `max_by_key` takes the last of equal cells, so the reversal makes it the first.
        let Cell { point, row, .. } = self.cells.iter().rev().max_by_key(|cell| cell.phase)?;
        let stuck = || Some(row.measure(Measure::StuckRuns)?.example?.seed);
        Some(command_line::short_replay(
            program,
            &point.scenario,
            row.row,
            row.first_example_seed().or_else(stuck)?,
        ))
    }
}

/// Returns the phases that occur, worst first.
pub(crate) fn legend(diagrams: &[Diagram<'_>]) -> Vec<Phase> {
    let phases =
        BTreeSet::from_iter(diagrams.iter().flat_map(|diagram| &diagram.cells).map(|cell| cell.phase));
    phases.into_iter().rev().collect()
}

/// Returns the heading of a sweep. It omits a title that quotes a varied parameter.
pub(crate) fn heading(sweep: &Sweep) -> String {
    let first = &sweep.points[0].scenario;
    let keeps_title = sweep.points.iter().all(|point| point.scenario.title() == first.title());
    let subject = if keeps_title { format!(": {}", first.title()) } else { String::new() };
    let keys: Vec<&str> = sweep.axes.iter().map(|axis| axis.key.as_str()).collect();
    format!("{}{subject}, over {}", first.name, keys.join(" and "))
}
