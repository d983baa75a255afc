//! The HTML page for the matrix: a heat map whose cells open their counterexamples.

use askama::Template;
use fencepost_checker::history::FenceMode;
use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Section};
use fencepost_reports::page::parts::{Frame, Headline, SCRIPT};
use fencepost_reports::render::html;
use fencepost_reports::signal::{Label, Signal};
use fencepost_scenarios::definition::fault::families::FAMILIES;
use fencepost_scenarios::page::pair::{Pair, Simulation};

use crate::hunt::report::schedule;
use crate::matrix::report::{self, FITNESS, FaultLine, columns};
use crate::matrix::{Cell, Evidence, Fit, Matrix, Search};

#[derive(Template)]
#[template(path = "matrix.html")]
struct Page<'a> {
    headline: Headline,
    /// Each lock's results for each fault class.
    lines: Vec<(&'static str, Vec<Tile<'a>>)>,
    appendix: String,
}

/// A cell of the heat map.
#[derive(Default)]
struct Tile<'a> {
    /// The text and the colour of the cell.
    field: Label,
    /// Whether the lock added nothing, because only version checks held.
    is_severe: bool,
    /// The element ID of the panel with the counterexamples.
    id: String,
    title: String,
    /// Each counterexample, with its timeline if that could be drawn.
    examples: Vec<(&'a Evidence, Option<Pair>)>,
}

/// Renders the matrix. `duplicates_max` is the number of duplicate jobs per 10,000 that one fault may cause.
pub fn page<'a>(matrix: &'a Matrix, duplicates_max: u64, program: &Program) -> String {
    let fits = matrix.fits();
    let line = |(lock, cells): FaultLine<'a>| {
        (lock, cells.into_iter().map(|(_, search)| Tile::new(search, matrix, program)).collect())
    };
    let headline = headline(matrix, &fits);
    let page = Page {
        headline,
        lines: report::fault_lines(matrix).into_iter().map(line).collect(),
        appendix: html::render(&[appendix(matrix, duplicates_max)]),
    };
    Frame::new(page.headline.title.clone(), page.to_string(), SCRIPT).to_string()
}

fn appendix(matrix: &Matrix, duplicates_max: u64) -> Block {
    let advice =
        report::advice(matrix, duplicates_max).into_iter().map(|(line, evidence)| line + &evidence.text);
    let mut ratings = report::ratings(matrix, duplicates_max, &Vec::from_iter(1..FITNESS.len()));
    ratings.push(Block::Note(columns(duplicates_max, "“loses data”")));
    Section::appendix(vec![
        Block::details("Recommendations by use case", "", vec![Block::bullets(advice)]),
        Block::details("Ratings and costs", "", ratings),
        Block::details("The assumption that each fault violates", "", vec![report::assumptions()]),
    ])
}

impl<'a> Tile<'a> {
    /// `search` is `None` if the fault class does not apply to the lock, or the matrix was interrupted before it.
    fn new(search: Option<&'a Search>, matrix: &Matrix, program: &Program) -> Self {
        let unsearched = if matrix.interrupted { Cell::Unknown } else { Cell::NotApplicable };
        let cell = search.map_or(unsearched, |search| search.cell);
        let is_severe = cell.fence() == Some(FenceMode::Version);
        // The untimed model allows a loss, but no run has reproduced it.
        let is_only_possible = search.is_some_and(Search::is_only_possible);
        let fence = if is_severe { "version" } else { "token" };
        let needs = format!("{} {fence}", if is_only_possible { "may need" } else { "needs" });
        // In the legend, the star means that the service broke a guarantee.
        let starred = format!("{needs}*");
        let (signal, text) = match cell {
            Cell::NotApplicable => (None, "n/a"),
            Cell::Held => (Some(Signal::Pass), "proved safe"),
            Cell::Fenced(_) => (Some(Signal::Warn), needs.as_str()),
            Cell::Saved(_) => (Some(Signal::Warn), starred.as_str()),
            Cell::Failed => (Some(Signal::Fail), "loses data"),
            Cell::Unknown if is_only_possible => (Some(Signal::Warn), "may lose data"),
            Cell::Unknown => (Some(Signal::Unknown), "not run"),
        };
        let field = Label::new(text, signal);
        let Some(search) = search else { return Tile { field, ..Tile::default() } };
        let client = if search.is_unchecked { " without a deadline check" } else { "" };
        Tile {
            field,
            is_severe,
            id: search.evidence.first().map(id).unwrap_or_default(),
            title: format!("{}{client} under {}", search.lock.name, search.family.name),
            examples: search.evidence.iter().map(|evidence| (evidence, example(evidence, program))).collect(),
        }
    }
}

fn id(evidence: &Evidence) -> String {
    evidence.file.trim_end_matches(".toml").replace('.', "-")
}

fn example(evidence: &Evidence, program: &Program) -> Option<Pair> {
    let case = crate::hunt::report::page::case(&evidence.counterexample, &evidence.file)?;
    Some(Pair::single(Simulation::of(&case)?.still(&id(evidence), program)))
}

fn headline(matrix: &Matrix, fits: &[Fit]) -> Headline {
    let answer = report::answer(matrix);
    let failed = fits.iter().filter(|fit| fit.needs_fence()).count();
    let mut reason = format!("Without a fence, {failed} of {} locks can fail under some fault", fits.len());
    reason.extend(
        report::locks_that(fits, Fit::loses_data)
            .map(|locks| format!("; {locks} lost data with every fence")),
    );
    let notes =
        vec!["Each cell covers one class of faults. Its proof is for a model of three clients.".to_owned()];
    Headline {
        kind: format!("Matrix · {}", report::about(matrix)),
        title: "Lock comparison".to_owned(),
        question: "Which lock and which fence keep the data correct?".to_owned(),
        signal: answer.signal.unwrap_or_default(),
        answer: answer.text,
        reason: report::broken(fits).map(|sentence| sentence + " ").unwrap_or_default() + &reason + ".",
        notes,
    }
}
