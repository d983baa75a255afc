//! The HTML page for a sweep, with a phase diagram for each lock, fence and workload.

use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{counted, grouped};
use fencepost_reports::page::parts::{Headline, document};
use fencepost_reports::signal::Label;

use crate::Results;
use crate::sweep::Sweep;
use crate::sweep::phase::{self, CAVEAT, Cell, Diagram};
use crate::verdict::Phase;

/// Renders a sweep from the results of its finished points.
pub fn page(sweep: &Sweep, results: &[Results], program: &Program) -> String {
    let diagrams = Diagram::all(sweep, results);
    let (title, legend) = (phase::heading(sweep), phase::legend(&diagrams));
    let worst = legend.first().copied().unwrap_or(Phase::Inconclusive);
    let cells = || diagrams.iter().flat_map(|diagram| &diagram.cells);
    let (affected, all) = (cells().filter(|cell| cell.phase == worst).count(), cells().count());
    let unfinished = sweep.points.len().saturating_sub(results.len()) as u64;
    let interrupted =
        (unfinished > 0).then(|| format!("Interrupted: {} did not run.", counted(unfinished, "point")));
    let share = format!(
        "The worst outcome, in {} of {}: {}.",
        grouped(affected as u64),
        counted(all as u64, "cell"),
        phase::name(worst)
    );
    // A boundary is the best answer. Without one, the share moves up from the reason to the answer.
    let mut sentences = diagrams.iter().find_map(boundary).into_iter().chain([share]);
    let headline = Headline {
        kind: "Sweep".to_owned(),
        title: title.clone(),
        question: "For which values does the lock fail?".to_owned(),
        signal: phase::signal(worst).unwrap_or_default(),
        answer: sentences.next().unwrap_or_default(),
        reason: sentences.collect(),
        notes: interrupted.into_iter().chain([CAVEAT.to_owned()]).collect(),
    };
    let key = legend.iter().flat_map(|&phase| [label(phase, phase::name(phase)), "\u{2003}".into()]);
    let sections = diagrams.iter().map(|diagram| section(diagram, program));
    document(
        title,
        headline,
        &Vec::from_iter([Block::Line(key.collect(), Vec::new())].into_iter().chain(sections)),
    )
}

fn section(diagram: &Diagram<'_>, program: &Program) -> Block {
    let corner = diagram.corner();
    let header =
        Vec::from_iter([&corner].into_iter().chain(&diagram.sweep.axes[0].values).map(String::as_str));
    let cell = |cell: &Cell<'_>| {
        let word = if cell.phase == Phase::Stuck { " stuck" } else { "" };
        label(cell.phase, &cell.percent().map(|percent| format!("{percent}{word}")).unwrap_or_default())
    };
    let rows = diagram
        .lines()
        .map(|(name, cells)| Row::from_iter([name.into()].into_iter().chain(cells.iter().map(cell))));
    let mut blocks = vec![Block::table(&diagram.title, &header, rows).tinted()];
    blocks.extend(
        diagram.warning().map(Block::Note).into_iter().chain(diagram.replay(program).map(Block::Command)),
    );
    Block::section(&diagram.title, blocks)
}

/// Marks a text with the signal of a phase, or with its symbol if it has none.
fn label(phase: Phase, text: &str) -> Label {
    match phase::signal(phase) {
        Some(signal) => Label::new(text, signal),
        None => format!("{} {text}", phase::symbol(phase)).trim_end().into(),
    }
}

/// States at which values the lock starts to fail, in the first and the last line of the diagram that has a failing
/// cell beside a clean one. Returns `None` if no line has.
fn boundary(diagram: &Diagram<'_>) -> Option<String> {
    let mut crossings = diagram.lines().filter_map(|(_, cells)| {
        let mut neighbours = cells.windows(2).flat_map(|pair| [(&pair[0], &pair[1]), (&pair[1], &pair[0])]);
        let (failed, clean) =
            neighbours.find(|(one, other)| one.runs > 0 && other.phase == Phase::NoAnomaly)?;
        let (key, value) = (&diagram.sweep.axes[0].key, &clean.point.values[0]);
        Some(format!("with {} (not with {key}={value})", diagram.sweep.label(failed.point)))
    });
    let (first, last) = (crossings.next()?, crossings.last().map(|crossing| format!(", and {crossing}")));
    Some(format!("{} failed {first}{}.", diagram.cells[0].row.row.lock.name, last.unwrap_or_default()))
}
