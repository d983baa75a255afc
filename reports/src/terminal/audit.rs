//! The report card of an audit.

use fencepost_scenarios::audit::{Audit, Check};

use super::paint::Paint;
use crate::audit::{CAST, Card, CheckOutcome, ERRORS_TITLE, Line, TRACE_TITLE};
use crate::numbers::wrapped;
use crate::signal::Label;

const ERRORS_SHOWN: usize = 3;

/// Renders the conclusion, one line per check, and the evidence for each defect.
pub fn text(audit: &Audit, width: usize, colour: bool) -> String {
    Layout { width, paint: Paint::new(colour), is_verbose: false }.card(&Card::new(audit))
}

/// Like [`text`], with the evidence for cautions, the fault-free trace and every adapter error.
pub fn verbose(audit: &Audit, width: usize, colour: bool) -> String {
    Layout { width, paint: Paint::new(colour), is_verbose: true }.card(&Card::new(audit))
}

struct Layout {
    width: usize,
    paint: Paint,
    is_verbose: bool,
}

impl Layout {
    fn card(&self, card: &Card) -> String {
        let conclusion = &card.conclusion;
        let answer = Label::new(self.wrap(&conclusion.answer, "", ""), conclusion.signal);
        let mut blocks = vec![vec![
            self.heading(&card.title()),
            self.paint.label(&answer),
            self.wrap(&conclusion.details(), "", ""),
        ]];
        blocks.push(self.checks(card));
        blocks.extend(card.findings().filter(|it| self.has_section(it)).map(|it| self.finding(it)));
        if self.is_verbose && !card.trace.is_empty() {
            blocks.push([vec![self.heading(TRACE_TITLE)], steps(&card.trace, self.width)].concat());
        }
        blocks.push(self.footer(card));
        Vec::from_iter(blocks.iter().map(|lines| lines.join("\n") + "\n")).join("\n")
    }

    fn checks(&self, card: &Card) -> Vec<String> {
        let column = card.lines().map(|it| it.outcome.label().text.len()).max().unwrap_or_default();
        let mut lines = Vec::new();
        for group in &card.groups {
            lines.push(self.heading(group.title));
            lines.extend(group.lines.iter().map(|it| self.check(it, column)));
        }
        lines
    }

    fn check(&self, line: &Line, column: usize) -> String {
        let names = Check::ALL.iter().map(|it| it.name().len()).max().unwrap_or_default();
        let label = line.outcome.label();
        let start = format!("  {:column$} {:names$} ", label.text, line.check.name());
        let text = if line.outcome == CheckOutcome::Caution && !self.is_verbose {
            self.wrap(&format!("{} {}", line.explanation, line.check.repair()), &start, "      ")
        } else {
            // A narrow terminal has no room for a third column.
            let indent = if self.width < 2 * start.len() { 6 } else { start.len() };
            self.wrap(&line.summary(), &start, &" ".repeat(indent))
        };
        text.replacen(&label.text, &self.paint.label(&label), 1)
    }

    fn has_section(&self, line: &Line) -> bool {
        self.is_verbose || !line.is_caution()
    }

    fn finding(&self, line: &Line) -> Vec<String> {
        let mut lines = vec![self.heading(&line.heading())];
        if line.evidence.is_empty() {
            lines.push(self.wrap(&line.explanation, "  ", "  "));
        } else {
            lines.push(self.wrap(&format!("{} {CAST}", line.explanation), "  ", "  "));
            lines.extend(steps(&line.evidence, self.width));
        }
        lines.push(self.wrap(&format!("{}: {}", line.repair_label(), line.check.repair()), "  ", "  "));
        lines
    }

    fn footer(&self, card: &Card) -> Vec<String> {
        let mut lines = vec![self.wrap(&card.behaviour, "", "")];
        let errors = card.errors(if self.is_verbose { usize::MAX } else { ERRORS_SHOWN });
        lines.extend((!errors.is_empty()).then(|| self.wrap(&format!("{ERRORS_TITLE}:"), "", "")));
        lines.extend(errors.iter().map(|it| match self.is_verbose {
            true => self.wrap(it, "  ", "      "),
            false => format!("  {}", shortened(it, self.width.saturating_sub(2))),
        }));
        lines.extend(card.notes.iter().map(|it| self.wrap(it, "Note: ", "  ")));
        lines
    }

    fn heading(&self, text: &str) -> String {
        self.paint.strong(&self.wrap(text, "", ""))
    }

    fn wrap(&self, text: &str, first: &str, rest: &str) -> String {
        wrapped(text, self.width, first, rest)
    }
}

/// Returns one entry per step, with the times and actors in columns.
pub(crate) fn steps(steps: &[[String; 4]], width: usize) -> Vec<String> {
    let column = |index: usize| steps.iter().map(|it| it[index].chars().count()).max().unwrap_or_default();
    let (times, actors) = (column(0), column(1));
    let line = |[time, actor, action, result]: &[String; 4]| {
        let start = format!("    {time:>times$}  {actor:actors$}  ");
        let text = if result.is_empty() { action.clone() } else { format!("{action} →\u{a0}{result}") };
        wrapped(&text, width, &start, &" ".repeat(start.chars().count() + 2))
    };
    steps.iter().map(line).collect()
}

fn shortened(text: &str, width: usize) -> String {
    match text.chars().count() > width {
        true => text.chars().take(width.saturating_sub(1)).chain(['…']).collect(),
        false => text.to_owned(),
    }
}
