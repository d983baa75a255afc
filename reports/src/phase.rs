//! Phase diagrams: the worst outcome at each point of a sweep.

use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::{Count, Measure};
use fencepost_scenarios::sweep::{Combination, Sweep};
use fencepost_scenarios::{Results, RowResult, Verdict, fence_name};

use crate::numbers::counted;

pub(crate) const CAVEAT: &str = "Each cell shows its worst outcome and the percentage of runs with it. Every run is aimed at the \
    fault, so these are not production failure rates, and a cell without an anomaly is not a proof.";

/// The worst outcome of the runs at one point, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    NoAnomaly,
    Inconclusive,
    Stuck,
    DoubleHolder,
    DataLoss,
}

impl Phase {
    pub const ALL: [Phase; 5] =
        [Phase::DataLoss, Phase::DoubleHolder, Phase::Stuck, Phase::Inconclusive, Phase::NoAnomaly];

    pub fn symbol(self) -> &'static str {
        ["·", "?", "!", "▒", "█"][self as usize]
    }

    pub fn name(self) -> &'static str {
        ["no anomaly", "inconclusive", "stuck lock", "double holders only", "lost or double debits"]
            [self as usize]
    }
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
        let most = |counts: &[Count]| counts.iter().map(|it| row.tally(*it).seeds).max().unwrap_or(0);
        let anomalies = [
            (Phase::DataLoss, most(&[Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits])),
            (Phase::DoubleHolder, most(&[Count::DoubleHolders, Count::DoubleGrants])),
            (Phase::Stuck, row.measure(Measure::StuckRuns).map_or(0, |it| it.value)),
        ];
        let clean = if row.data() == Verdict::Pass { Phase::NoAnomaly } else { Phase::Inconclusive };
        let (phase, runs) = anomalies.into_iter().find(|(_, runs)| *runs > 0).unwrap_or((clean, 0));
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
    pub fn all(sweep: &'a Sweep, results: &'a [Results]) -> Vec<Diagram<'a>> {
        let diagram = |(index, RowResult { row, seeds, .. }): (usize, &RowResult)| {
            let (lock, fence, workload) = (row.lock.name, fence_name(row.fence), row.workload.name);
            let title = format!("{lock}, fence {fence}, {workload}, {} per cell", counted(*seeds, "seed"));
            let cells = sweep.points.iter().zip(results).map(|(point, it)| Cell::new(point, &it.rows[index]));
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
        self.sweep.axes.iter().rev().map(|it| it.key.as_str()).collect::<Vec<_>>().join(" \\ ")
    }

    /// Explains the first inconclusive cell, or warns that the sweep found no boundary.
    pub fn warning(&self) -> Option<String> {
        if self.cells.iter().all(|it| it.phase == Phase::NoAnomaly) {
            return Some("No anomaly within these values. Other values or faults may cause one.".to_owned());
        }
        self.cells.iter().find_map(|cell| {
            let why = cell.row.inconclusive_reason(&cell.point.scenario)?;
            Some(format!("INCONCLUSIVE, first with {}: {why}.", self.sweep.label(cell.point)))
        })
    }

    /// Returns the command that replays the first run with the worst anomaly.
    pub fn replay(&self, program: &Program) -> Option<String> {
        let Cell { point, row, .. } = self.cells.iter().rev().max_by_key(|it| it.phase)?;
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
    let occurs = |phase: &Phase| diagrams.iter().flat_map(|it| &it.cells).any(|it| it.phase == *phase);
    Phase::ALL.into_iter().filter(occurs).collect()
}

/// Returns the heading of a sweep. It omits a title that quotes a varied parameter.
pub(crate) fn heading(sweep: &Sweep) -> String {
    let first = &sweep.points[0].scenario;
    let keeps_title = sweep.points.iter().all(|it| it.scenario.title() == first.title());
    let subject = if keeps_title { format!(": {}", first.title()) } else { String::new() };
    let keys: Vec<&str> = sweep.axes.iter().map(|it| it.key.as_str()).collect();
    format!("{}{subject}, over {}", first.name, keys.join(" and "))
}
