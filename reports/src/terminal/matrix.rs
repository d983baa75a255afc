//! The output of `fencepost matrix`: results by fault, ratings, costs and recommendations.

use std::fmt::Write;

use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::matrix::{Cost, FAMILIES, Family, Fit, Matrix};

use crate::fitness::{self, CELL_LEGEND, FITNESS, Label, Tone, cell_label, columns, fitness};
use crate::numbers::{grouped, wrapped};
use crate::terminal::columns::in_columns;
use crate::terminal::paint::Paint;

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
    let runs: u64 = matrix.parts.iter().map(|finished| finished.results.runs()).sum();
    let title = format!(
        "{} locks under {} classes of fault: {} runs, {} seeds per cell",
        fits.len(),
        FAMILIES.len(),
        grouped(runs),
        grouped(matrix.seeds)
    );
    let plain = |text: &str| paint.faint(&wrapped(text, view.width, "", ""));
    let parts = [
        paint.strong(&wrapped(&title, view.width, "", "  ")),
        faults(&fits, paint).trim_end().to_owned(),
        plain(CELL_LEGEND),
        assumptions(view.width),
        ratings_and_costs(&fits, &matrix.costs, view.duplicates_max, paint).trim_end().to_owned(),
        plain(&columns(view.duplicates_max)),
        advice(matrix, view, paint).trim_end().to_owned(),
    ];
    parts.join("\n\n") + "\n"
}

fn faults(fits: &[Fit], paint: Paint) -> String {
    let header: Vec<&str> =
        std::iter::once("lock").chain(FAMILIES.iter().map(|family| family.name)).collect();
    let row = |fit: &Fit| {
        let labels = fit.cells.iter().map(|cell| painted(&cell_label(*cell), paint));
        std::iter::once(fit.lock.name.to_owned()).chain(labels).collect::<Vec<_>>()
    };
    let table = in_columns(&header, fits.iter().map(row), 1, paint).concat();
    format!("Fence that prevented data loss, under the one schedule tried per fault:\n{table}")
}

pub(super) fn painted(label: &Label, paint: Paint) -> String {
    match label.tone {
        Tone::Plain => label.text.clone(),
        Tone::Good => paint.good(&label.text),
        Tone::Warning => paint.doubt(&label.text),
        Tone::Bad => paint.harm(&label.text),
    }
}

fn assumptions(width: usize) -> String {
    let column = FAMILIES.iter().map(|family| family.name.len()).max().unwrap_or(0) + 2;
    let line = |family: &Family| {
        let first = format!("  {:column$}", family.name);
        wrapped(family.assumption, width, &first, &" ".repeat(column + 2))
    };
    let lines: Vec<String> = FAMILIES.iter().map(line).collect();
    format!("Assumption that each fault violates:\n{}", lines.join("\n"))
}

/// Renders the ratings and the costs as separate tables, so that their headers fit 80 columns.
fn ratings_and_costs(fits: &[Fit], costs: &[Cost], duplicates_max: u64, paint: Paint) -> String {
    let row = |(fit, cost)| fitness(fit, cost, duplicates_max).map(|label| painted(&label, paint));
    let rows: Vec<_> = fits.iter().zip(costs).map(row).collect();
    let table = |indices: &[usize]| {
        let header: Vec<&str> = indices.iter().map(|&index| FITNESS[index]).collect();
        let cells = rows.iter().map(|row| indices.iter().map(|&index| &row[index]).collect::<Vec<_>>());
        in_columns(&header, cells, 2, paint).concat()
    };
    format!("Ratings, for these schedules only:\n{}\nCosts:\n{}", table(&[0, 1, 2]), table(&[0, 3, 4, 5, 6]))
}

fn advice(matrix: &Matrix, view: View<'_>, paint: Paint) -> String {
    let mut text = paint.strong("Recommendations") + "\n";
    for (line, evidence) in fitness::advice(matrix, view.duplicates_max) {
        let line = line + &painted(&evidence, paint);
        let _ = writeln!(text, "{}", wrapped(&line, view.width, "  ", "    "));
    }
    let program = view.program;
    let others = "Any lock from `list locks` can be run, such as the common kind of client that never \
        checks its lease:";
    text + &format!("\nEach cell comes from a scenario. To run one:\n  {program} scenario matrix-pause\n")
        + &format!("{}\n  {program} matrix --lock redis-unchecked\n", wrapped(others, view.width, "", ""))
}
