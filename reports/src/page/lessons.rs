//! The HTML page for lessons, each with a slider that varies one setting.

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

/// The section for one lesson.
struct Part {
    number: usize,
    lesson: &'static Lesson,
    answer: &'static str,
    /// The name of the setting that the slider controls.
    knob: String,
    stages: Vec<Stage>,
}

/// One slider position.
struct Stage {
    value: String,
    pictures: [String; 2],
    outcome: String,
    is_harm: bool,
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
            Stage::of(*change, take, &id)
        });
        parts.push(Part {
            number: index + 1,
            lesson,
            answer: lesson.choices[lesson.right],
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
        let counts = &take.analysis.counts;
        Stage {
            value: name_and_value(change).1,
            pictures: [draw(&scene, WIDE, id), draw(&scene, NARROW, id)],
            outcome: format!(
                "double holders: {} · rejected writes: {} · lost debits: {} · blame: {}",
                counts.double_holders,
                counts.writes_refused,
                counts.lost_debits,
                blame::names(&take.analysis)
            ),
            is_harm: counts.lost_debits > 0,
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
