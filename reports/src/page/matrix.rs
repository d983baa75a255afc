//! The matrix as a page: which fault breaks which lock, and for each cell a run that shows it.

use askama::Template;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::matrix::{Cell, FAMILIES, Family, Matrix};
use fencepost_scenarios::{RowResult, Scenario};

use super::Frame;
use super::exhibit::Exhibit;
use crate::fitness::{self, FITNESS, Said, Tone, WORDS, columns, fitness, word};
use crate::numbers::grouped;

/// Opens the run that a link leads to, also in browsers that leave it folded.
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

/// A lock, and how it stands each kind of fault.
struct Line {
    lock: &'static str,
    fields: Vec<(Field, Option<Shown>)>,
}

struct Field {
    text: String,
    class: &'static str,
}

/// A run that shows why a cell says what it says.
struct Shown {
    id: String,
    title: String,
    exhibit: Exhibit,
}

impl From<Said> for Field {
    fn from(said: Said) -> Field {
        let class = match said.tone {
            Tone::Plain => "plain",
            Tone::Good => "pass",
            Tone::Doubt => "unknown",
            Tone::Harm => "fail",
        };
        Field { text: said.text, class }
    }
}

/// The page. `duplicates_max`: how many jobs of 10,000 may be begun twice because of one fault.
pub fn page(matrix: &Matrix, duplicates_max: u64, program: &Program) -> String {
    let fits = matrix.fits();
    let runs: u64 = matrix.parts.iter().map(|finished| finished.results.runs()).sum();
    let line = |fit: &fencepost_scenarios::matrix::Fit| Line {
        lock: fit.lock.name,
        fields: fit
            .cells
            .iter()
            .zip(FAMILIES)
            .map(|(cell, family)| (word(*cell).into(), shown(matrix, fit.lock, family, *cell, program)))
            .collect(),
    };
    let page = Page {
        title: "Which lock, for what?",
        about: format!(
            "{} locks under {} kinds of faults: {} runs, {} seeds in each cell",
            fits.len(),
            FAMILIES.len(),
            grouped(runs),
            grouped(matrix.seeds)
        ),
        lines: fits.iter().map(line).collect(),
        words: WORDS,
        columns: columns(duplicates_max),
        fitness: fits
            .iter()
            .zip(&matrix.costs)
            .map(|(fit, cost)| fitness(fit, cost, duplicates_max).map(Field::from))
            .collect(),
        advice: fitness::advice(matrix, duplicates_max)
            .into_iter()
            .map(|(line, said)| (line, said.into()))
            .collect(),
        frame: Frame::new(SCRIPT),
    };
    page.render().expect("a template without input of its own")
}

/// The worst run of a cell in which something went wrong.
fn shown(
    matrix: &Matrix,
    lock: &'static LockInfo,
    family: &Family,
    cell: Cell,
    program: &Program,
) -> Option<Shown> {
    if matches!(cell, Cell::NotThere | Cell::Held) {
        return None;
    }
    let of_family =
        matrix.parts.iter().filter(|it| it.part.family.is_some_and(|its| its.name == family.name));
    let rows: Vec<(&Scenario, &RowResult)> = of_family
        .flat_map(|it| it.results.rows.iter().map(|row| (&it.part.scenario, row)))
        .filter(|(_, row)| row.row.lock == lock && row.row.workload.name == "ledger")
        .collect();
    // Of the fences that were not enough the strongest.
    let harmed = rows.iter().rfind(|(_, row)| row.first_harmed_seed().is_some());
    let (scenario, row) =
        harmed.or_else(|| rows.iter().find(|(_, row)| row.first_example_seed().is_some()))?;
    let id = format!("{}-{}", lock.name, family.name.replace(' ', "-"));
    let exhibit = Exhibit::of(scenario, row.row, row.first_example_seed()?, &id, program);
    Some(Shown { title: format!("{} under {}", lock.name, family.name), id, exhibit })
}
