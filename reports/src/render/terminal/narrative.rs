//! Lays out the steps of a story in columns: time, actor and event, with notes to the right or below.

use textwrap::core::display_width;
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

use crate::document::step::{Emphasis, Step};
use crate::paint::Paint;
use crate::wording::instant;

/// The minimum terminal width at which notes get their own column.
const WIDE: usize = 110;
/// The minimum width of a text column. Lines overflow a terminal that is too narrow for it.
const TEXT_WIDTH_MIN: usize = 24;
/// The column separator.
const GAP: &str = "  ";

/// Widths of the columns.
#[derive(Clone, Copy, Debug)]
struct Columns {
    time: usize,
    actor: usize,
    text: usize,
    /// `None` if notes go below their step.
    note: Option<usize>,
}

/// Returns the lines of each step.
pub(super) fn entries(steps: &[Step], width: usize, paint: Paint) -> Vec<String> {
    let columns = Columns::of(steps, width);
    steps.iter().map(|step| line(step, columns, paint).trim_end_matches('\n').to_owned()).collect()
}

impl Columns {
    fn of(steps: &[Step], width: usize) -> Self {
        let widest = |texts: &mut dyn Iterator<Item = String>| texts.map(|text| display_width(&text)).max();
        let time = widest(&mut steps.iter().map(|step| instant(step.time_ns))).unwrap_or(0);
        let actor = widest(&mut steps.iter().map(|step| step.actor.clone())).unwrap_or(0);
        let rest = width.saturating_sub(time + actor + 3 * GAP.len());
        if width < WIDE {
            return Columns { time, actor, text: rest.max(TEXT_WIDTH_MIN), note: None };
        }
        let note = rest * 2 / 5;
        let text = rest.saturating_sub(note + GAP.len()).max(TEXT_WIDTH_MIN);
        Columns { time, actor, text, note: Some(note.max(TEXT_WIDTH_MIN)) }
    }
}

/// Lays out one step, as one or more lines that each end in a line break.
fn line(step: &Step, columns: Columns, paint: Paint) -> String {
    let Columns { time, actor, text: width, note: note_width } = columns;
    let at = instant(step.time_ns);
    let mut text_lines =
        wrapped(&step.text, width, "", if step.emphasis == Emphasis::Summary { "  " } else { "" });
    let mark = if step.emphasis == Emphasis::Anomaly { "!! " } else { "=> " };
    let note_lines =
        |width| step.note.as_ref().map(|note| wrapped(note, width, mark, "   ")).unwrap_or_default();
    let at_right = note_width.map(note_lines).unwrap_or_default();
    let below = if note_width.is_none() { note_lines(width) } else { Vec::new() };
    if text_lines.is_empty() {
        text_lines.push(String::new());
    }
    let rows = text_lines.len().max(at_right.len());
    let mut lines = String::new();
    for row in 0..rows {
        let (time_cell, actor_cell) = if row == 0 { (at.as_str(), step.actor.as_str()) } else { ("", "") };
        let cell = text_lines.get(row).map(String::as_str).unwrap_or_default();
        let mut out = format!("{GAP}{time_cell:>time$}{GAP}{actor_cell}");
        out += &" ".repeat(actor - display_width(actor_cell) + GAP.len());
        out += &in_style(cell, step.emphasis, paint);
        if let Some(note_line) = at_right.get(row) {
            out += &" ".repeat(width.saturating_sub(display_width(cell)));
            out += GAP;
            out += &note_in_style(note_line, step.emphasis, paint);
        }
        lines += out.trim_end();
        lines.push('\n');
    }
    let indent = " ".repeat(time + actor + 3 * GAP.len());
    for note_line in below {
        lines += &format!("{indent}{}\n", note_in_style(&note_line, step.emphasis, paint));
    }
    lines
}

fn in_style(text: &str, emphasis: Emphasis, paint: Paint) -> String {
    match emphasis {
        Emphasis::Plain | Emphasis::TurningPoint => text.to_owned(),
        Emphasis::Summary => paint.faint(text),
        Emphasis::Fault => paint.doubt(text),
        Emphasis::Anomaly => paint.harm(text),
        Emphasis::Prevented => paint.good(text),
    }
}

fn note_in_style(text: &str, emphasis: Emphasis, paint: Paint) -> String {
    match emphasis {
        Emphasis::TurningPoint => paint.strong(text),
        other => in_style(text, other, paint),
    }
}

/// Wraps at ASCII spaces only, so that numbers stay with their units.
fn wrapped(text: &str, width: usize, first: &str, rest: &str) -> Vec<String> {
    let options = Options::new(width)
        .initial_indent(first)
        .subsequent_indent(rest)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::wrap(text, options).into_iter().map(|line| line.into_owned()).collect()
}
