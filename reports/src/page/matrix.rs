//! The HTML page for the matrix, with a counterexample for each cell that has an anomaly.

use askama::Template;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::matrix::{Evidence, FAMILIES, Matrix, Search};

use super::Frame;
use super::exhibit::Exhibit;
use crate::fitness::{self, CELL_LEGEND, FITNESS, FaultLine, Label, Tone, columns, fitness};
use crate::hunt::schedule;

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
    fields: Vec<(Field, Vec<ExampleRun>)>,
}

pub(super) struct Field {
    pub(super) text: String,
    pub(super) class: &'static str,
}

/// A run that illustrates a cell.
struct ExampleRun {
    id: String,
    title: String,
    details: Vec<String>,
    exhibit: Option<Exhibit>,
    evidence: Evidence,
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
    let line = |(lock, cells): FaultLine<'_>| {
        let examples =
            |search: Option<&Search>| search.map(|it| example_runs(it, program)).unwrap_or_default();
        Line {
            lock,
            fields: cells.into_iter().map(|(label, search)| (label.into(), examples(search))).collect(),
        }
    };
    let page = Page {
        title: "Lock comparison",
        about: fitness::about(matrix),
        lines: fitness::fault_lines(matrix).into_iter().map(line).collect(),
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

fn example_runs(search: &Search, program: &Program) -> Vec<ExampleRun> {
    let client = if search.is_unchecked { " without a deadline check" } else { "" };
    let example = |it: &Evidence| {
        let id = it.file.trim_end_matches(".toml").replace('.', "-");
        ExampleRun {
            title: format!("{}{client} under {}, {}", search.lock.name, search.family.name, it.anomaly),
            details: [vec![it.cause.clone()], schedule(&it.counterexample)].concat(),
            exhibit: super::hunt::exhibit(&it.counterexample, &it.file, &id, program),
            evidence: it.clone(),
            id,
        }
    };
    search.evidence.iter().map(example).collect()
}
