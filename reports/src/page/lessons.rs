//! The HTML page for lessons, one per screen: a timeline to play, a question, and a slider that varies one setting.

use askama::Template;
use fencepost_scenarios::verdict::Phase;

use super::Frame;
use super::exhibit::outcome;
use super::legend::legend;
use super::parts::Badge;
use super::picture::responsive;
use crate::lesson::{Change, Lesson, Take};
use crate::signal::Signal;
use crate::story::wording::instant;
use crate::story::{Step, blame};

const SCRIPT: &str = concat!(
    include_str!("../../templates/panels.js"),
    include_str!("../../templates/lessons.js"),
    include_str!("../../templates/player.js"),
    include_str!("../../templates/slides.js")
);

#[derive(Template)]
#[template(path = "lessons.html")]
struct Page {
    title: String,
    parts: Vec<Part>,
    frame: Frame,
}

/// The section for one lesson.
struct Part {
    number: usize,
    lesson: &'static Lesson,
    /// The name of the setting that the slider controls.
    knob: String,
    stages: Vec<Stage>,
}

/// One slider position.
struct Stage {
    value: String,
    pictures: String,
    legend: String,
    steps: Vec<Step>,
    /// The index of the step at which the timeline waits for an answer.
    asked_at: Option<usize>,
    outcome: Badge,
    blame: String,
}

/// Renders the lessons, each given with its index in the course.
///
/// # Errors
/// Fails if a lesson cannot be run, which does not happen for built-in lessons.
pub fn lessons(
    chosen: &[(usize, &'static Lesson)],
) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
    let mut parts = Vec::new();
    for (index, lesson) in chosen {
        let takes = lesson.turned()?;
        let stages = lesson.knob.iter().zip(&takes).enumerate().map(|(position, (change, take))| {
            let id = format!("{}-{position}", lesson.name);
            let quiz = lesson.quiz().filter(|_| position == lesson.begins);
            let asked_at = quiz.and_then(|quiz| take.steps().position(|it| it.text.contains(quiz.asked_at)));
            Stage { asked_at, ..Stage::of(*change, take, &id) }
        });
        parts.push(Part {
            number: index + 1,
            lesson,
            knob: name_and_value(lesson.knob[0]).0,
            stages: stages.collect(),
        });
    }
    let title = match &parts[..] {
        [one] => one.lesson.title.to_owned(),
        _ => "How distributed locks fail".to_owned(),
    };
    let page = Page { title, parts, frame: Frame::new(SCRIPT) };
    Ok(page.render()?)
}

impl Stage {
    fn of(change: Change, take: &Take, id: &str) -> Stage {
        let scene = take.scene();
        let mut outcome = outcome(&take.analysis);
        if Phase::is_contained(&take.analysis) {
            outcome.signal = Signal::Pass;
        }
        Stage {
            value: name_and_value(change).1,
            pictures: responsive(&scene, id),
            legend: legend([&scene]),
            steps: take.steps().cloned().collect(),
            asked_at: None,
            outcome,
            blame: blame::names(&take.analysis),
        }
    }
}

fn name_and_value(change: Change) -> (String, String) {
    match change {
        Change::Set(flag) => {
            let (name, value) = flag.split_once('=').unwrap_or((flag, ""));
            (name.replace('_', " "), value.to_owned())
        }
        Change::Fence(name) => ("fence".to_owned(), name.to_owned()),
        Change::Lock(name) => ("lock".to_owned(), name.to_owned()),
    }
}
