//! The output of `fencepost matrix`: results by fault, ratings, costs and recommendations.

use std::fmt::Write;

use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::matrix::{Cost, FAMILIES, Family, Fit, Matrix};

use crate::fitness::{self, CELL_LEGEND, FITNESS, FaultLine, columns, fitness};
use crate::numbers::wrapped;
use crate::terminal::columns::in_columns;
use crate::terminal::paint::Paint;

/// The introduction to the fault table.
const CELLS: &str = "Each cell shows what the storage had to check so that no data was lost: nothing (no-loss), fencing \
    tokens (tokens), or the record's version (cas, for compare-and-set). LOST means that no check helped. Most \
    applications have no deadline check, so the second line of a lock applies to them.";

/// Display options.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// Terminal width, in columns.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// Duplicate jobs per 10,000 that one fault may cause under an efficiency lock.
    pub duplicates_max: u64,
    /// The invocation that prefixes suggested commands.
    pub program: &'a Program,
}

/// Renders the matrix.
pub fn text(matrix: &Matrix, view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let fits = matrix.fits();
    let plain = |text: &str| paint.faint(&wrapped(text, view.width, "", ""));
    let answer = Vec::from_iter(fitness::broken(&fits).into_iter().chain([fitness::answer(&fits).text]));
    let parts = [
        paint.strong(&wrapped(&fitness::about(matrix), view.width, "", "  "))
            + "\n"
            + &wrapped(&answer.join(" "), view.width, "", ""),
        wrapped(CELLS, view.width, "", ""),
        faults(matrix, paint) + &plain(CELL_LEGEND),
        ratings_and_costs(&fits, &matrix.costs, view.duplicates_max, paint).trim_end().to_owned(),
        plain(&columns(view.duplicates_max)),
        assumptions(view.width),
        advice(matrix, view, paint).trim_end().to_owned(),
    ];
    parts.join("\n\n") + "\n"
}

fn faults(matrix: &Matrix, paint: Paint) -> String {
    let header: Vec<&str> =
        std::iter::once("lock").chain(FAMILIES.iter().map(|family| family.name)).collect();
    let row = |(heading, cells): FaultLine<'_>| {
        let labels = cells.iter().map(|(label, _)| paint.label(label));
        std::iter::once(heading.replace('\u{a0}', " ")).chain(labels).collect::<Vec<_>>()
    };
    in_columns(&header, fitness::fault_lines(matrix).into_iter().map(row), 1, paint).concat()
}

fn assumptions(width: usize) -> String {
    let column = FAMILIES.iter().map(|family| family.name.len()).max().unwrap_or(0) + 2;
    let line = |family: &Family| {
        let first = format!("  {:column$}", family.name);
        wrapped(&fitness::assumption(family), width, &first, &" ".repeat(column + 2))
    };
    let lines: Vec<String> = FAMILIES.iter().map(line).collect();
    format!("Assumption that each fault violates:\n{}", lines.join("\n"))
}

/// Renders the ratings and the costs as separate tables, so that their headers fit 80 columns.
fn ratings_and_costs(fits: &[Fit], costs: &[Cost], duplicates_max: u64, paint: Paint) -> String {
    let row = |(fit, cost)| fitness(fit, cost, duplicates_max).map(|label| paint.label(&label));
    let rows: Vec<_> = fits.iter().zip(costs).map(row).collect();
    let table = |indices: &[usize]| {
        let header: Vec<&str> = indices.iter().map(|&index| FITNESS[index]).collect();
        let cells = rows.iter().map(|row| indices.iter().map(|&index| &row[index]).collect::<Vec<_>>());
        in_columns(&header, cells, 2, paint).concat()
    };
    format!("Ratings, for these searches only:\n{}\nCosts:\n{}", table(&[0, 1, 2]), table(&[0, 3, 4, 5, 6]))
}

fn advice(matrix: &Matrix, view: View<'_>, paint: Paint) -> String {
    let mut text = paint.strong("Recommendations") + "\n";
    for (line, evidence) in fitness::advice(matrix, view.duplicates_max) {
        let line = line + &paint.label(&evidence);
        let _ = writeln!(text, "{}", wrapped(&line, view.width, "  ", "    "));
    }
    let program = view.program;
    if let Some(evidence) = matrix.searches().flat_map(|search| &search.evidence).next() {
        let hint = "Each cell that needs a fence has a shrunk counterexample. Add `--save cells` to write them all, then:";
        let replay = evidence.counterexample.replay(program, &format!("cells/{}", evidence.file));
        let _ = writeln!(text, "\n{}\n  {replay}", wrapped(hint, view.width, "", ""));
    }
    text + &format!("\nTo rate another lock or a library:\n  {program} matrix --library redisson\n")
}
