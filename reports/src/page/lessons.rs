//! The lessons as a page: guess, look, and turn the knob until the overlap appears or is gone.

use askama::Template;

use super::Frame;
use super::picture::{NARROW, WIDE, draw};
use crate::lesson::{Change, Lesson, Take};
use crate::story::blame;

const SCRIPT: &str = include_str!("../../templates/lessons.js");

#[derive(Template)]
#[template(path = "lessons.html")]
struct Page {
    title: String,
    parts: Vec<Part>,
    frame: Frame,
}

/// A lesson on the page.
struct Part {
    number: usize,
    lesson: &'static Lesson,
    answer: &'static str,
    /// What the knob changes.
    knob: String,
    stages: Vec<Stage>,
}

/// A position of the knob.
struct Stage {
    value: String,
    pictures: [String; 2],
    outcome: String,
    is_harm: bool,
}

/// The page of some lessons, each with its place in the course.
///
/// # Errors
/// If a run of a lesson is impossible: not with those of the course.
pub fn lessons(
    chosen: &[(usize, &'static Lesson)],
) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
    let mut parts = Vec::new();
    for (place, lesson) in chosen {
        let takes = lesson.turned()?;
        let stages = lesson.knob.iter().zip(&takes).enumerate().map(|(position, (change, take))| {
            let id = format!("{}-{position}", lesson.name);
            Stage::of(*change, take, &id)
        });
        parts.push(Part {
            number: place + 1,
            lesson,
            answer: lesson.choices[lesson.right],
            knob: named(lesson.knob[0]).0,
            stages: stages.collect(),
        });
    }
    let title = match &parts[..] {
        [one] => one.lesson.title.to_owned(),
        _ => "What can go wrong with a lock".to_owned(),
    };
    let page = Page { title, parts, frame: Frame::new(SCRIPT) };
    Ok(page.render()?)
}

impl Stage {
    fn of(change: Change, take: &Take, id: &str) -> Stage {
        let scene = take.scene();
        let counts = &take.analysis.counts;
        Stage {
            value: named(change).1,
            pictures: [draw(&scene, WIDE, id), draw(&scene, NARROW, id)],
            outcome: format!(
                "two holders at once: {} · writes refused: {} · debits lost: {} · fault of: {}",
                counts.double_holders,
                counts.writes_refused,
                counts.lost_debits,
                blame::names(&take.analysis)
            ),
            is_harm: counts.lost_debits > 0,
        }
    }
}

/// What is changed, and to what.
fn named(change: Change) -> (String, String) {
    match change {
        Change::Set(flag) => {
            let (name, value) = flag.split_once('=').unwrap_or((flag, ""));
            (name.replace('_', " "), value.to_owned())
        }
        Change::Fence(name) => ("fence".to_owned(), name.to_owned()),
        Change::Lock(name) => ("lock".to_owned(), name.to_owned()),
    }
}
