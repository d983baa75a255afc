//! The HTML page for a sweep, with a phase diagram for each lock, fence and workload.

use askama::Template;
use fencepost_scenarios::Results;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::sweep::Sweep;
use fencepost_scenarios::verdict::Phase;

use super::parts::{Badge, Headline};
use super::{Frame, SCRIPT};
use crate::numbers::{counted, grouped};
use crate::phase::{self, CAVEAT, Cell, Diagram};

#[derive(Template)]
#[template(path = "sweep.html")]
struct Page<'a> {
    title: String,
    headline: Headline,
    diagrams: Vec<Diagram<'a>>,
    legend: Vec<Phase>,
    program: &'a Program,
    frame: Frame,
}

/// Renders a sweep from the results of its finished points.
pub fn page(sweep: &Sweep, results: &[Results], program: &Program) -> String {
    let diagrams = Diagram::all(sweep, results);
    let (title, legend) = (phase::heading(sweep), phase::legend(&diagrams));
    let worst = legend.first().copied().unwrap_or(Phase::Inconclusive);
    let cells = || diagrams.iter().flat_map(|it| &it.cells);
    let (affected, all) = (cells().filter(|it| it.phase == worst).count(), cells().count());
    let unfinished = sweep.points.len().saturating_sub(results.len()) as u64;
    let interrupted =
        (unfinished > 0).then(|| format!("Interrupted: {} did not run.", counted(unfinished, "point")));
    let share = format!(
        "The worst outcome, in {} of {}: {}.",
        grouped(affected as u64),
        counted(all as u64, "cell"),
        phase::name(worst)
    );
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
    let page = Page { title, headline, diagrams, legend, program, frame: Frame::new(SCRIPT) };
    page.render().expect("the template is infallible")
}

/// States where the first and the last line with a boundary cross it.
fn boundary(diagram: &Diagram<'_>) -> Option<String> {
    let mut crossings = diagram.lines().filter_map(|(_, cells)| {
        let mut neighbours = cells.windows(2).flat_map(|pair| [(&pair[0], &pair[1]), (&pair[1], &pair[0])]);
        let (failed, clean) =
            neighbours.find(|(one, other)| one.runs > 0 && other.phase == Phase::NoAnomaly)?;
        let (key, value) = (&diagram.sweep.axes[0].key, &clean.point.values[0]);
        Some(format!("with {} (not with {key}={value})", diagram.sweep.label(failed.point)))
    });
    let (first, last) = (crossings.next()?, crossings.last().map(|it| format!(", and {it}")));
    Some(format!("{} failed {first}{}.", diagram.cells[0].row.row.lock.name, last.unwrap_or_default()))
}

fn badge(phase: &Phase) -> Option<Badge> {
    Some(Badge::new(phase::signal(*phase)?, phase::name(*phase)))
}

impl Cell<'_> {
    fn badge(&self) -> Option<Badge> {
        let word = if self.phase == Phase::Stuck { " stuck" } else { "" };
        Some(Badge::new(
            phase::signal(self.phase)?,
            self.percent().map(|it| format!("{it}{word}")).unwrap_or_default(),
        ))
    }
}
