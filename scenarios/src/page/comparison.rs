//! The chart of double holders and wrong debits, per lock and fence.
//!
//! Each bar is a cell of a table, so that the chart reflows on a phone and a screen reader can follow it. Bars show
//! shares of runs, because locks get different numbers of seeds.

use askama::Template;
use fencepost_checker::history::FenceMode;
use fencepost_reports::numbers::{grouped, interval, share};
use fencepost_reports::page::chart::{self, HARM, LINE, WARN};
use fencepost_reports::page::parts::Badge;
use fencepost_reports::signal::Signal;
use fencepost_reports::verdict::Verdict;
use plotters::prelude::*;

use crate::RowResult;
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::screen::conclusion::{anomaly_name, availability, standing};
use crate::screen::table::legend::{MARKS, NO_TOKEN, UNPROVEN, UNTESTED, checked_by};
use crate::screen::table::{fences_of, holder_columns, most_holders};
use crate::verdict::{Claim, LockVerdict, Standing};

/// The size of a bar at 100 %, in pixels.
const BAR: (u32, u32) = (52, 12);
/// The shortest bar, as a share of the full one. A rare anomaly must still be visible.
const BAR_SHARE_MIN: f64 = 0.04;
/// The cell of a row that withstood its test.
const HELD: &str = "✓ 0";

#[derive(Template)]
#[template(path = "comparison.html")]
pub(super) struct Comparison {
    /// The name of the workload's data anomaly.
    anomaly: &'static str,
    /// The column titles under "double holders" and under `anomaly`.
    columns: [Vec<&'static str>; 2],
    fences: Vec<FenceMode>,
    lines: Vec<Line>,
    /// Whether each lock's name links to its section.
    is_linked: bool,
}

/// The table row of one lock.
struct Line {
    lock: &'static str,
    verdict: Badge,
    /// The cells under [`Comparison::columns`]. `None` stands for a row that did not run.
    cells: [Vec<Option<Cell>>; 2],
    /// The longest outage in any run.
    outage: String,
    runs: String,
}

/// The share of a row's runs that had an anomaly.
struct Cell {
    signal: Signal,
    text: String,
    /// The count and its confidence interval.
    detail: String,
    /// An inline SVG, or empty if the share is zero.
    bar: String,
}

impl Comparison {
    pub(super) fn new(locks: &[LockVerdict<'_>]) -> Comparison {
        let rows: Vec<&RowResult> = locks.iter().flat_map(|lock| lock.rows.clone()).collect();
        let fences = fences_of(locks);
        let title = |fence, fenced| if fence == FenceMode::Off { "no fence" } else { fenced };
        let line = |lock: &LockVerdict<'_>| Line {
            lock: lock.lock.name,
            verdict: Badge::new(standing::signal(lock), standing::label(lock)),
            cells: [
                holder_columns(&fences).map(|fences| holders(lock, fences)).collect(),
                fences.iter().map(|fence| debits(lock, *fence)).collect(),
            ],
            outage: availability::longest(&lock.rows).map_or("n/a".to_owned(), |(_, time)| time),
            runs: grouped(lock.rows[0].seeds),
        };
        Comparison {
            anomaly: anomaly_name(&rows),
            columns: [
                holder_columns(&fences).map(|fences| title(fences[0], "fenced")).collect(),
                fences.iter().map(|&fence| title(fence, fence_name(fence))).collect(),
            ],
            lines: locks.iter().map(line).collect(),
            fences,
            is_linked: false,
        }
    }

    /// Links each lock to the element `lock-NAME`.
    pub(super) fn linked(self) -> Comparison {
        Comparison { is_linked: true, ..self }
    }

    /// Defines the marks and fences that the chart has.
    fn legend(&self) -> impl Iterator<Item = (&'static str, String)> {
        let cells = self.lines.iter().flat_map(|line| &line.cells).flatten();
        let used =
            Vec::from_iter(cells.map(|cell| cell.as_ref().map_or(NO_TOKEN, |cell| cell.text.as_str())));
        let marks = [(HELD, "was tested, and held.")].into_iter().chain(MARKS);
        let marks = marks
            .filter(move |(mark, _)| used.contains(mark))
            .map(|(mark, meaning)| (mark, meaning.to_owned()));
        let define = |&fence| Some((fence_name(fence), format!("checks {}.", checked_by(fence)?)));
        marks.chain(self.fences.iter().filter_map(define))
    }
}

/// Returns the double holders under the one of these fences that had the most.
fn holders(lock: &LockVerdict<'_>, fences: &[FenceMode]) -> Option<Cell> {
    let runs = |row: &RowResult| row.tally(Count::DoubleHolders).seeds;
    let row = most_holders(lock, fences, runs)?;
    Some(match runs(row) {
        0 if row.exclusion() == Verdict::Unknown => Cell::zero(row, Claim::NotTested),
        0 if lock.standing == Standing::Withstands => Cell::zero(row, Claim::Withstands),
        0 => Cell::zero(row, Claim::NoneSeen),
        runs => Cell::bar(row, runs, Signal::Warn, WARN),
    })
}

/// Returns the runs with the most frequent kind of wrong debit, or `None` if the lock did not run with `fence`.
fn debits(lock: &LockVerdict<'_>, fence: FenceMode) -> Option<Cell> {
    let row = lock.row(fence)?;
    let counts = [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits];
    Some(match counts.iter().map(|count| row.tally(*count).seeds).max()? {
        0 => Cell::zero(row, lock.basis(fence).claim()),
        runs => Cell::bar(row, runs, Signal::Fail, HARM),
    })
}

impl Cell {
    /// Returns a cell without an anomaly. It is a pass only if the design withstood a test.
    fn zero(row: &RowResult, claim: Claim) -> Cell {
        let (signal, text, detail) = match claim {
            Claim::NotTested => (Signal::Unknown, UNTESTED, "not tested".to_owned()),
            Claim::Withstands => (Signal::Pass, HELD, detail(0, row)),
            _ => (Signal::Unknown, UNPROVEN, detail(0, row)),
        };
        Cell { signal, text: text.to_owned(), detail, bar: String::new() }
    }

    fn bar(row: &RowResult, runs: u64, signal: Signal, colour: RGBColor) -> Cell {
        let detail = detail(runs, row);
        let length = (runs as f64 / row.seeds as f64).max(BAR_SHARE_MIN);
        let bar = chart::plot(BAR, &detail, |area| {
            let bars = [(1.0, LINE.mix(0.5).filled()), (length, colour.filled())];
            ChartBuilder::on(area)
                .build_cartesian_2d(0.0..1.0, 0.0..1.0)?
                .draw_series(bars.map(|(end, style)| Rectangle::new([(0.0, 0.0), (end, 1.0)], style)))?;
            Ok(())
        });
        Cell { signal, text: share(runs, row.seeds), detail, bar }
    }
}

fn detail(runs: u64, row: &RowResult) -> String {
    format!("{} of {} runs (95 % interval: {})", grouped(runs), grouped(row.seeds), interval(runs, row.seeds))
}
