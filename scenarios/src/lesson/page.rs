//! The HTML page for lessons, one per screen: a timeline to play, a question, and a slider that varies one setting.

use askama::Template;
use fencepost_reports::page::parts::{Frame, SLIDES_SCRIPT};
use fencepost_reports::scene::Span;
use fencepost_reports::signal::Signal;

use crate::lesson::{Change, Exhaustion, Lesson, Take};
use crate::page::stage::{History, Stage};
use crate::verdict::Phase;

#[derive(Template)]
#[template(path = "lessons.html")]
struct Page {
    title: String,
    parts: Vec<Part>,
}

/// The section for one lesson.
struct Part {
    number: usize,
    lesson: &'static Lesson,
    /// The name of the setting that the slider controls.
    knob: String,
    /// The value and the run of each slider position.
    stages: Vec<(String, Stage)>,
    /// The untimed model's proof and counterexample, if it has both.
    exhaustion: Option<Exhaustion>,
}

impl Part {
    /// Runs the lesson once for each position of its slider.
    fn new(number: usize, lesson: &'static Lesson) -> Result<Part, Box<dyn std::error::Error + Send + Sync>> {
        let takes = lesson.run_variants()?;
        let mut stages = Vec::new();
        for (position, (change, take)) in lesson.variants.iter().zip(&takes).enumerate() {
            let mut stage = stage(take, &format!("{}-{position}", lesson.name));
            // The initial run opens at the step that the question is about, and the others at their outcome.
            let quiz = lesson.quiz().filter(|_| position == lesson.initial_variant);
            stage.opening = quiz.and_then(|quiz| take.position_of(quiz.asked_at));
            let (_, value) = name_and_value(*change);
            stages.push((value, stage));
        }
        let changed = lesson.variants.iter().position(|change| *change == lesson.change);
        let exhaustion =
            changed.and_then(|changed| Exhaustion::of(&takes[lesson.initial_variant], &takes[changed]));
        let (knob, _) = name_and_value(lesson.variants[0]);
        Ok(Part { number, lesson, knob, stages, exhaustion })
    }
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
        parts.push(Part::new(index + 1, lesson)?);
    }
    let title = match &parts[..] {
        [one] => one.lesson.title.to_owned(),
        _ => "How distributed locks fail".to_owned(),
    };
    let arrows = if parts.len() > 1 { " · <kbd>←</kbd> <kbd>→</kbd> lessons" } else { "" };
    let mut frame = Frame::new(title.clone(), Page { title, parts }.render()?, SLIDES_SCRIPT);
    frame.class = Some("slides");
    frame.footer = format!(
        r#"<span class="keys" hidden>{arrows} · <kbd>p</kbd> play or pause · <kbd>j</kbd> <kbd>k</kbd> steps</span>"#
    );
    Ok(frame.render()?)
}

/// Draws a run. It is shown as a pass if the lock failed and the storage rejected a write to keep the data correct.
fn stage(take: &Take, id: &str) -> Stage {
    let (output, (from_ns, to_ns)) = (take.output(), take.window());
    let history = History { header: &output.header, entries: &output.entries, analysis: &take.analysis };
    let mut stage =
        Stage::new(history, take.story(), Some(take.cluster()), Some(Span { from_ns, to_ns }), id);
    if Phase::is_contained(&take.analysis) {
        stage.outcome.signal = Signal::Pass;
    }
    stage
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
