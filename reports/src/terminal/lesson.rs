//! A lesson, screen by screen: a question, what happened, one thing changed, what happened then.

use std::fmt::Write;

use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::{Example, fence_name};

use super::lanes::{LEGEND, picture};
use super::paint::Paint;
use super::story::excerpt;
use crate::lesson::{COURSE, Lesson, Take};
use crate::numbers::wrapped;
use crate::story::blame;

/// How a lesson is to look, and by which name its commands call the program.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// Columns of the terminal.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// The program as it was started.
    pub program: &'a Program,
}

impl View<'_> {
    /// Longer lines are hard to read.
    fn width(&self) -> usize {
        self.width.min(100)
    }

    fn paragraph(&self, text: &str) -> String {
        wrapped(text, self.width(), "", "") + "\n"
    }
}

/// All lessons, a line each.
pub fn course(view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let mut text = view.paragraph(
        "Lessons of a few minutes, each with a question, a run that answers it, and the same run with one thing changed:",
    );
    text.push('\n');
    let column = COURSE.iter().map(|lesson| lesson.name.len()).max().unwrap_or_default();
    for lesson in COURSE {
        let gap = " ".repeat(column - lesson.name.len());
        let _ = writeln!(text, "  {}{gap}  {}", paint.strong(lesson.name), lesson.title);
    }
    let _ = writeln!(text, "\nBegin with `{} teach {}`.", view.program, COURSE[0].name);
    text
}

/// The screens of a lesson, to be shown one after the other.
pub fn screens(place: usize, lesson: &Lesson, before: &Take, after: &Take, view: View<'_>) -> Vec<String> {
    let paint = Paint::new(view.colour);
    let heading = format!("Lesson {} of {}: {}", place + 1, COURSE.len(), lesson.title);
    let mut question = paint.strong(&heading) + "\n" + &view.paragraph(lesson.intro) + "\n";
    question += &paint.strong(&view.paragraph(lesson.question));
    for (letter, choice) in ('a'..).zip(lesson.choices) {
        let _ = writeln!(question, "  {letter}) {choice}");
    }

    let answer = format!("{}) {}. ", lesson.letter(), lesson.choices[lesson.right]);
    let answer =
        view.paragraph(&(answer.clone() + lesson.because)).replacen(&answer, &paint.strong(&answer), 1);

    let changed = format!("{} ({})", lesson.changed, lesson.change.flag());
    let change = paint.strong("One thing changed, same seed") + "\n" + &view.paragraph(&changed);
    let change = change + "What will be different?\n";

    let mut end = outcome(&[("before", before), ("after", after)], paint) + "\n";
    end += &paint.strong(&view.paragraph(lesson.takeaway));
    vec![
        question,
        seen(before, view),
        answer + &excerpt(&before.moments, view.width(), paint),
        change,
        seen(after, view),
        end,
        ways_on(place, lesson, before, view),
    ]
}

/// The same runs with somebody's own numbers: no question, since the answer may be another one.
pub fn own_numbers(lesson: &Lesson, set: &[String], before: &Take, after: &Take, view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let mut text = paint.strong(&format!("{}, with {}", lesson.title, set.join(", "))) + "\n";
    text += &(seen(before, view) + &excerpt(&before.moments, view.width(), paint) + "\n");
    if lesson.change.is_about(set) {
        return text + &outcome(&[("", before)], paint);
    }
    text += &view.paragraph(&format!("{} ({})", lesson.changed, lesson.change.flag()));
    text += &(seen(after, view) + "\n");
    text + &outcome(&[("before", before), ("after", after)], paint)
}

fn seen(take: &Take, view: View<'_>) -> String {
    let paint = Paint::new(view.colour);
    let legend = LEGEND.map(|line| paint.faint(line) + "\n").concat();
    picture(&take.scene(), view.width(), paint) + &legend
}

/// What came of the runs, side by side.
fn outcome(takes: &[(&str, &Take)], paint: Paint) -> String {
    let mut columns =
        vec![vec!["", "lock", "fence", "two holders at once", "writes refused", "debits lost", "fault of"]];
    let told: Vec<[String; 6]> = takes.iter().map(|(_, take)| said(take)).collect();
    for ((name, _), said) in takes.iter().zip(&told) {
        columns.push([*name].into_iter().chain(said.iter().map(String::as_str)).collect());
    }
    let width = |column: &Vec<&str>| column.iter().map(|cell| cell.len()).max().unwrap_or_default();
    let widths: Vec<usize> = columns.iter().map(width).collect();
    let mut text = String::new();
    for row in usize::from(takes.len() == 1)..columns[0].len() {
        let cells = || columns.iter().map(|column| column[row]);
        let line = cells().zip(&widths).map(|(cell, &width)| format!("{cell:width$}   ")).collect::<String>();
        let is_news = row > 0 && cells().skip(2).any(|cell| cell != columns[1][row]);
        let line = line.trim_end();
        let _ = writeln!(text, "{}", if is_news { paint.strong(line) } else { line.to_owned() });
    }
    text
}

fn said(take: &Take) -> [String; 6] {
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

/// What to try now.
fn ways_on(place: usize, lesson: &Lesson, before: &Take, view: View<'_>) -> String {
    let program = view.program;
    let example = Example { seed: lesson.seed, finding: before.finding };
    let whole = command_line::replay(program, &before.scenario, before.row, example);
    let mut text = format!("The whole story of the first run:\n  {whole}\n");
    let _ =
        writeln!(text, "With numbers of your own:\n  {program} teach {} --set {}", lesson.name, lesson.own);
    if let Some(next) = COURSE.get(place + 1) {
        let _ = writeln!(text, "The next lesson:\n  {program} teach {}", next.name);
    }
    text
}
