//! The HTML page for the matrix, with an example run for each cell that has an anomaly.

use askama::Template;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::matrix::{Cell, FAMILIES, Family, Matrix};
use fencepost_scenarios::{RowResult, Scenario};

use super::Frame;
use super::exhibit::Exhibit;
use crate::fitness::{self, CELL_LEGEND, FITNESS, Label, Tone, cell_label, columns, fitness};
use crate::numbers::grouped;

/// Expands the linked run in browsers that leave it collapsed.
const SCRIPT: &str = include_str!("../../templates/matrix.js");

#[derive(Template)]
#[template(path = "matrix.html")]
struct Page {
    title: &'static str,
    about: String,
    lines: Vec<Line>,
    words: &'static str,
    columns: String,
    fitness: Vec<[Field; 7]>,
    advice: Vec<(String, Field)>,
    frame: Frame,
}

/// One lock's results for each fault class.
struct Line {
    lock: &'static str,
    fields: Vec<(Field, Option<ExampleRun>)>,
}

pub(super) struct Field {
    pub(super) text: String,
    pub(super) class: &'static str,
}

/// A run that illustrates a cell.
struct ExampleRun {
    id: String,
    title: String,
    exhibit: Exhibit,
}

impl From<Label> for Field {
    fn from(label: Label) -> Field {
        let class = match label.tone {
            Tone::Plain => "plain",
            Tone::Good => "pass",
            Tone::Warning => "unknown",
            Tone::Bad => "fail",
        };
        Field { text: label.text, class }
    }
}

/// Renders the matrix. `duplicates_max` is the number of duplicate jobs per 10,000 that one fault may cause.
pub fn page(matrix: &Matrix, duplicates_max: u64, program: &Program) -> String {
    let fits = matrix.fits();
    let runs: u64 = matrix.parts.iter().map(|finished| finished.results.runs()).sum();
    let line = |fit: &fencepost_scenarios::matrix::Fit| Line {
        lock: fit.lock.name,
        fields: fit
            .cells
            .iter()
            .zip(FAMILIES)
            .map(|(cell, family)| {
                (cell_label(*cell).into(), example_run(matrix, fit.lock, family, *cell, program))
            })
            .collect(),
    };
    let page = Page {
        title: "Lock comparison",
        about: format!(
            "{} locks under {} classes of fault: {} runs, {} seeds per cell",
            fits.len(),
            FAMILIES.len(),
            grouped(runs),
            grouped(matrix.seeds)
        ),
        lines: fits.iter().map(line).collect(),
        words: CELL_LEGEND,
        columns: columns(duplicates_max),
        fitness: fits
            .iter()
            .zip(&matrix.costs)
            .map(|(fit, cost)| fitness(fit, cost, duplicates_max).map(Field::from))
            .collect(),
        advice: fitness::advice(matrix, duplicates_max)
            .into_iter()
            .map(|(line, label)| (line, label.into()))
            .collect(),
        frame: Frame::new(SCRIPT),
    };
    page.render().expect("the template is infallible")
}

/// Returns the worst run of a cell, or `None` if it has no anomaly.
fn example_run(
    matrix: &Matrix,
    lock: &'static LockInfo,
    family: &Family,
    cell: Cell,
    program: &Program,
) -> Option<ExampleRun> {
    if matches!(cell, Cell::NotThere | Cell::Held) {
        return None;
    }
    let of_family =
        matrix.parts.iter().filter(|it| it.part.family.is_some_and(|its| its.name == family.name));
    let rows: Vec<(&Scenario, &RowResult)> = of_family
        .flat_map(|it| it.results.rows.iter().map(|row| (&it.part.scenario, row)))
        .filter(|(_, row)| row.row.lock == lock && row.row.workload.name == "ledger")
        .collect();
    // Prefer the strongest fence that failed.
    let harmed = rows.iter().rfind(|(_, row)| row.first_harmed_seed().is_some());
    let (scenario, row) =
        harmed.or_else(|| rows.iter().find(|(_, row)| row.first_example_seed().is_some()))?;
    let id = format!("{}-{}", lock.name, family.name.replace(' ', "-"));
    let exhibit = Exhibit::of(scenario, row.row, row.first_example_seed()?, &id, program);
    Some(ExampleRun { title: format!("{} under {}", lock.name, family.name), id, exhibit })
}
