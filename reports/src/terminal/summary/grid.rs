//! The overview table: one line for each lock, with the fences side by side.

use fencepost_checker::history::FenceMode;
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::expectation::{Count, Party};
use fencepost_scenarios::verdict::{Claim, Verdicts};
use fencepost_scenarios::{Results, RowResult, Verdict, fence_name};

use crate::conclusion::{anomaly_name, either, wrong_debits};
use crate::grouping::{blame_names, blamed, group, is_service_suspected};
use crate::numbers::grouped;
use crate::terminal::paint::Paint;

const UNPROVEN: &str = "0*";
const UNKNOWN: &str = "?";
const NOT_APPLICABLE: &str = "-";

/// The table of one workload.
pub(super) struct Grid<'r> {
    workload: &'static str,
    locks: Vec<(&'static str, Vec<&'r RowResult>)>,
    /// The numeric columns, grouped under their titles.
    sections: Vec<(&'static str, Vec<Column>)>,
}

struct Column {
    title: &'static str,
    /// One for each lock.
    cells: Vec<String>,
}

impl<'r> Grid<'r> {
    pub(super) fn new(results: &'r Results, verdicts: &Verdicts<'_>, workload: &WorkloadInfo) -> Self {
        let rows: Vec<&RowResult> = super::of_workload(results, workload).collect();
        let locks = group(rows.iter().map(|row| (row.row.lock.name, *row)));
        let column = |title, cell: &dyn Fn(&[&RowResult]) -> Option<String>| {
            let cells: Vec<_> = locks.iter().map(|(_, rows)| cell(rows)).collect();
            let is_used = cells.iter().any(Option::is_some);
            let cells =
                cells.into_iter().map(|cell| cell.unwrap_or_else(|| NOT_APPLICABLE.to_owned())).collect();
            is_used.then_some(Column { title, cells })
        };
        let runs = column("runs", &|rows| Some(grouped(rows[0].seeds)));
        let holders =
            [column("off", &|rows| holders(rows, false)), column("fenced", &|rows| holders(rows, true))];
        let debits = workload
            .fences()
            .filter_map(|fence| column(fence_name(fence), &|rows| debits(rows, verdicts, fence)));
        let sections = vec![
            ("", runs.into_iter().collect()),
            ("double holders", holders.into_iter().flatten().collect()),
            (anomaly_name(&rows), debits.collect()),
        ];
        Grid { workload: workload.name, locks, sections }
    }

    fn columns(&self) -> impl Iterator<Item = &Column> {
        self.sections.iter().flat_map(|(_, columns)| columns)
    }

    /// Renders the roomiest layout that fits. If none does, long lock names get a line of their own.
    pub(super) fn render(&self, width: usize, paint: Paint) -> String {
        let names = self.locks.iter().map(|(name, _)| name.len()).fold(self.workload.len(), usize::max);
        let blames: Vec<Vec<String>> = self.locks.iter().map(|(_, rows)| blame(rows)).collect();
        let blame_width = blames.iter().flatten().map(String::len).fold("blame".len(), usize::max);
        let layouts =
            [(2, false), (1, false), (1, true)].map(|(gap, stacked)| self.numbers(gap, stacked, paint));
        let room = |numbers: &Block| width.saturating_sub(numbers.width + 2 + blame_width);
        let numbers = layouts.iter().find(|it| room(it) >= names).unwrap_or(&layouts[2]);
        let names = names.min(room(numbers)).max(self.workload.len());

        let mut lines = Vec::new();
        for (index, titles) in numbers.header.iter().enumerate() {
            let (left, right) = match index {
                0 => (self.workload, ""),
                _ if index + 1 == numbers.header.len() => ("lock", "blame"),
                _ => ("", ""),
            };
            lines.push(paint.strong(format!("{left:names$}{titles}  {right}").trim_end()));
        }
        let indent = names + numbers.width + 2;
        for (((name, _), cells), blame) in self.locks.iter().zip(&numbers.body).zip(blames) {
            let name =
                if name.len() > names { format!("{name}\n{:names$}", "") } else { format!("{name:names$}") };
            let separator =
                if indent + blame.join(" ").len() > width { format!("\n{:indent$}", "") } else { " ".into() };
            lines.push(format!("{name}{cells}  {}", blame.join(&separator)));
        }
        lines.join("\n") + "\n"
    }

    /// Lays out the numeric columns. `stacked` breaks their titles at hyphens.
    fn numbers(&self, gap: usize, stacked: bool, paint: Paint) -> Block {
        let parts =
            |column: &Column| column.title.split_inclusive(|c| stacked && c == '-').collect::<Vec<_>>();
        let height = self.columns().map(|column| parts(column).len()).max().unwrap_or(1);
        let (mut header, mut body) = (vec![String::new(); height + 1], vec![String::new(); self.locks.len()]);
        for (title, columns) in &self.sections {
            let needed = |column: &Column| {
                gap + parts(column)
                    .iter()
                    .map(|it| it.len())
                    .chain(column.cells.iter().map(String::len))
                    .fold(0, usize::max)
            };
            let mut widths: Vec<usize> = columns.iter().map(needed).collect();
            let used: usize = widths.iter().sum();
            let span = if title.is_empty() { used } else { (used + 1).max(title.len() + 1) };
            widths[0] += span - used;
            header[0] += &format!("{title:>span$}");
            for (column, width) in columns.iter().zip(widths) {
                let mut parts = parts(column);
                for line in header[1..].iter_mut().rev() {
                    *line += &format!("{:>width$}", parts.pop().unwrap_or_default());
                }
                for (line, cell) in body.iter_mut().zip(&column.cells) {
                    *line += &" ".repeat(width - cell.len());
                    *line += &if title.is_empty() { cell.clone() } else { painted(cell, paint) };
                }
            }
        }
        Block { width: header[0].len(), header, body }
    }
}

/// Lines of equal visible width.
struct Block {
    width: usize,
    header: Vec<String>,
    body: Vec<String>,
}

/// Returns the double holders without a fence, or with the fence that had the most. Rows share their seeds, so a sum
/// would count each schedule several times.
fn holders(rows: &[&RowResult], fenced: bool) -> Option<String> {
    let count = |row: &RowResult| row.tally(Count::DoubleHolders).total;
    let is_unknown = |row: &RowResult| row.exclusion() == Verdict::Unknown;
    let rows = rows.iter().filter(|row| (row.row.fence != FenceMode::Off) == fenced);
    let worst = rows.max_by_key(|row| (count(row), is_unknown(row)))?;
    Some(if is_unknown(worst) { UNKNOWN.to_owned() } else { grouped(count(worst)) })
}

fn debits(rows: &[&RowResult], verdicts: &Verdicts<'_>, fence: FenceMode) -> Option<String> {
    let row = rows.iter().find(|row| row.row.fence == fence)?;
    Some(match verdicts.basis(row.row).claim() {
        Claim::NotTested => UNKNOWN.to_owned(),
        Claim::NoneSeen => UNPROVEN.to_owned(),
        _ => grouped(wrong_debits(row)),
    })
}

/// Returns the words of the blame cell, which may be spread over several lines.
fn blame(rows: &[&RowResult]) -> Vec<String> {
    let parties = blame_names(rows);
    let text = match parties.is_empty() {
        true if rows.iter().any(|row| row.is_inconclusive()) => "inconclusive".to_owned(),
        true if rows.iter().any(|row| row.is_unexpectedly_stuck()) => "stuck".to_owned(),
        true => "none".to_owned(),
        false => parties.join(", "),
    };
    text.split(' ').map(str::to_owned).collect()
}

fn painted(cell: &str, paint: Paint) -> String {
    match cell {
        "0" | NOT_APPLICABLE => cell.to_owned(),
        UNPROVEN | UNKNOWN => paint.doubt(cell),
        _ => paint.harm(cell),
    }
}

/// Defines the terms and marks that these tables use.
pub(super) fn legend(grids: &[Grid<'_>]) -> String {
    let rows: Vec<&RowResult> =
        grids.iter().flat_map(|grid| &grid.locks).flat_map(|(_, rows)| rows).copied().collect();
    let has_mark =
        |mark: &str| grids.iter().flat_map(Grid::columns).flat_map(|it| &it.cells).any(|it| it == mark);
    let is_mixed = grids.iter().any(|grid| {
        let rows = grid.locks.iter().flat_map(|(_, rows)| rows).copied();
        crate::conclusion::only_anomaly(&Vec::from_iter(rows)).is_none()
    });
    let has_faults = rows.iter().any(|row| !row.faults.is_empty());
    let has_fence = |fence: &FenceMode| rows.iter().any(|row| row.row.fence == *fence);
    let fences = Vec::from_iter(FenceMode::ALL.into_iter().filter(has_fence));
    let checks = Vec::from_iter(fences.iter().filter_map(|fence| check(*fence, &fences)));
    let checks = format!(
        "A fence makes the storage check {}.",
        either(&Vec::from_iter(checks.iter().map(String::as_str)))
    );
    let entries = [
        (has_faults, "Counts are totals over runs aimed at the fault."),
        (!has_faults, "Counts are totals over all runs."),
        (fences != [FenceMode::Off], &checks),
        (has_mark(UNPROVEN), "A\u{a0}0* is not guaranteed."),
        (has_mark(UNKNOWN), "A\u{a0}? was not tested."),
        (has_mark(NOT_APPLICABLE), "A\u{a0}- marks a lock without tokens."),
        (is_mixed, "A wrong debit is lost, doubled or invented."),
        (blamed(&rows).contains(&Party::Holder), "A blamed holder was late, but had no bug."),
        (
            is_service_suspected(&rows),
            "A\u{a0}service? lost a grant early, unless a client removed it unseen.",
        ),
    ];
    entries.iter().filter(|(is_used, _)| *is_used).map(|(_, text)| *text).collect::<Vec<_>>().join(" ")
}

/// Names what the storage checks under one of the table's fences. The variants of `read-write` share an entry.
fn check(fence: FenceMode, all: &[FenceMode]) -> Option<String> {
    let first_alike = all.iter().find(|it| it.promise() == fence.promise());
    let what = match fence {
        _ if first_alike != Some(&fence) => return None,
        FenceMode::Off => return None,
        FenceMode::Write => "a token on writes",
        FenceMode::Cas => "the record's version",
        FenceMode::Idempotency => "a key for each charge",
        _ => "a token on every request",
    };
    Some(format!("{what} ({})", fence_name(fence)))
}
