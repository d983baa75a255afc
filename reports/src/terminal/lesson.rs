//! Renders a lesson as a sequence of screens: question, first run, answer, change and second run.

use std::fmt::Write;

use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::{Example, fence_name};

use super::lanes::{LEGEND, picture};
use super::paint::Paint;
use super::story::excerpt;
use crate::lesson::{COURSE, Lesson, Take};
use crate::numbers::wrapped;
use crate::story::blame;

/// The height of a screen that can still be read when projected.
const SCREEN_LINES: usize = 12;

/// Display options for lessons.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The terminal width, in columns.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// The program name to use in suggested commands.
    pub program: &'a Program,
}

impl View<'_> {
    /// Returns the text width, capped for readability.
    fn width(&self) -> usize {
        self.width.min(100)
    }

    fn paragraph(&self, text: &str) -> String {
        wrapped(text, self.width(), "", "") + "\n"
    }
}

/// Lists the lessons, one per line.
pub fn course(view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let mut text = view.paragraph(
        "Each lesson takes a few minutes. It asks a question, answers it with a run, and repeats the run \
         with one change:",
    );
    text.push('\n');
    let column = COURSE.iter().map(|lesson| lesson.name.len()).max().unwrap_or_default();
    for (number, lesson) in (1..).zip(COURSE) {
        let gap = " ".repeat(column - lesson.name.len());
        let _ = writeln!(text, "  {number:2}  {}{gap}  {}", paint.strong(lesson.name), lesson.title);
    }
    let _ = writeln!(text, "\nBegin with `{} teach 1`, or choose a lesson by name.", view.program);
    text
}

/// Renders the screens of the lesson at `index` in [`COURSE`].
pub fn screens(index: usize, lesson: &Lesson, before: &Take, after: &Take, view: View<'_>) -> Vec<String> {
    let paint = Paint::new(view.colour);
    let heading = format!("Lesson {} of {}: {}", index + 1, COURSE.len(), lesson.title);
    let mut question = paint.strong(&heading) + "\n" + &view.paragraph(lesson.intro) + "\n";
    question += &paint.strong(&view.paragraph(lesson.question));
    for (letter, choice) in ('a'..).zip(lesson.choices) {
        let _ = writeln!(question, "  {letter}) {choice}");
    }

    let answer = format!("{}) {}. ", lesson.letter(), lesson.choices[lesson.right]);
    let answer =
        view.paragraph(&(answer.clone() + lesson.because)).replacen(&answer, &paint.strong(&answer), 1);

    let changed = format!("{} ({})", lesson.changed, lesson.change.flag());
    let change = paint.strong("Same seed, one change") + "\n" + &view.paragraph(&changed);
    let change = change + "What will be different?\n";

    let mut end = outcome(&[("before", before), ("after", after)], paint) + "\n";
    end += &paint.strong(&view.paragraph(lesson.takeaway));
    let mut screens = vec![question, timeline(before, view), answer];
    let steps = excerpt(&before.moments, view.width(), paint);
    if screens[2].lines().count() + steps.lines().count() <= SCREEN_LINES {
        screens[2] += &steps;
    } else {
        screens.push(steps);
    }
    screens.extend([change, timeline(after, view), end, next_steps(index, lesson, before, view)]);
    screens
}

/// Renders a lesson's runs with the user's overrides. Omits the question, whose answer may no longer hold.
pub fn own_numbers(lesson: &Lesson, set: &[String], before: &Take, after: &Take, view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let mut text = paint.strong(&format!("{}, with {}", lesson.title, set.join(", "))) + "\n";
    text += &(timeline(before, view) + &excerpt(&before.moments, view.width(), paint) + "\n");
    if lesson.change.is_about(set) {
        return text + &outcome(&[("", before)], paint);
    }
    text += &view.paragraph(&format!("{} ({})", lesson.changed, lesson.change.flag()));
    text += &(timeline(after, view) + "\n");
    text + &outcome(&[("before", before), ("after", after)], paint)
}

fn timeline(take: &Take, view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let legend = LEGEND.map(|line| paint.faint(line) + "\n").concat();
    picture(&take.scene(), view.width(), paint) + &legend
}

/// Tabulates the results of the runs side by side.
fn outcome(takes: &[(&str, &Take)], paint: Paint) -> String {
    let mut columns =
        vec![vec!["", "lock", "fence", "double holders", "rejected writes", "lost debits", "blame"]];
    let results: Vec<[String; 6]> = takes.iter().map(|(_, take)| result_cells(take)).collect();
    for ((name, _), cells) in takes.iter().zip(&results) {
        columns.push([*name].into_iter().chain(cells.iter().map(String::as_str)).collect());
    }
    let width = |column: &Vec<&str>| column.iter().map(|cell| cell.len()).max().unwrap_or_default();
    let widths: Vec<usize> = columns.iter().map(width).collect();
    let mut text = String::new();
    for row in usize::from(takes.len() == 1)..columns[0].len() {
        let cells = || columns.iter().map(|column| column[row]);
        let line = cells().zip(&widths).map(|(cell, &width)| format!("{cell:width$}   ")).collect::<String>();
        let differs = row > 0 && cells().skip(2).any(|cell| cell != columns[1][row]);
        let line = line.trim_end();
        let _ = writeln!(text, "{}", if differs { paint.strong(line) } else { line.to_owned() });
    }
    text
}

fn result_cells(take: &Take) -> [String; 6] {
    let counts = &take.analysis.counts;
    [
        take.row.lock.name.to_owned(),
        fence_name(take.row.fence).to_owned(),
        counts.double_holders.to_string(),
        counts.writes_refused.to_string(),
        counts.lost_debits.to_string(),
        blame::names(&take.analysis),
    ]
}

/// Suggests commands to try next.
fn next_steps(index: usize, lesson: &Lesson, before: &Take, view: View<'_>) -> String {
    let program = view.program;
    let example = Example { seed: lesson.seed, finding: before.finding };
    let whole = command_line::replay(program, &before.scenario, before.row, example);
    let mut text = format!("Replay the first run in full:\n  {whole}\n");
    let _ = writeln!(text, "Try your own values:\n  {program} teach {} --set {}", lesson.name, lesson.own);
    if let Some(next) = COURSE.get(index + 1) {
        let _ = writeln!(text, "Next lesson:\n  {program} teach {}", next.name);
    }
    text
}
