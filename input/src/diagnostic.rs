//! Diagnostics for scenario files, with source locations.

use std::fmt;
use std::ops::Range;

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};

use crate::escape;

/// The maximum number of problems shown. Later ones usually follow from the first.
const SHOWN_MAX: usize = 10;

/// The maximum width of a message. Longer source lines are trimmed around the caret.
const WIDTH: usize = 110;

/// One error in a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The offending byte range.
    pub at: Range<usize>,
    /// A one-line message.
    pub message: String,
    /// The annotation shown under the offending text.
    pub label: Option<String>,
    /// A suggested correction.
    pub help: Option<String>,
}

impl Problem {
    pub fn new(at: Range<usize>, message: impl Into<String>) -> Problem {
        Problem { at, message: message.into(), label: None, help: None }
    }

    pub fn label(mut self, label: impl Into<String>) -> Problem {
        self.label = Some(label.into());
        self
    }

    pub fn help(mut self, help: impl Into<String>) -> Problem {
        self.help = Some(help.into());
        self
    }

    pub fn maybe_help(mut self, help: Option<String>) -> Problem {
        self.help = help.or(self.help);
        self
    }
}

/// All errors found in a scenario file, in file order.
///
/// `Display` shows each with its file, line and column, and a caret under the offending text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    label: String,
    source: String,
    problems: Vec<Problem>,
}

impl ScenarioError {
    pub fn new(label: &str, source: &str, mut problems: Vec<Problem>) -> ScenarioError {
        assert!(!problems.is_empty(), "an error needs a reason");
        for problem in &mut problems {
            problem.at = within(source, problem.at.clone());
        }
        problems.sort_by_key(|problem| problem.at.start);
        ScenarioError { label: escape::name(label), source: source.to_owned(), problems }
    }

    /// Returns the problems in file order. Never empty.
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }

    /// Returns the text of the file.
    pub fn source_text(&self) -> &str {
        &self.source
    }

    /// Returns the 1-based line of the first problem.
    pub fn line(&self) -> usize {
        line_of(&self.source, self.problems[0].at.start)
    }

    /// Formats each problem briefly with its source line, for a user who did not write the file.
    pub fn in_short(&self) -> String {
        let part = |problem: &Problem| {
            let label = problem.label.as_ref().map(|label| format!(" ({label})")).unwrap_or_default();
            let line = line_of(&self.source, problem.at.start);
            let line = self.source.lines().nth(line - 1).unwrap_or_default().trim();
            format!("{}{label}\nthe scenario says: {line}", problem.message)
        };
        self.problems.iter().take(SHOWN_MAX).map(part).collect::<Vec<_>>().join("\n")
    }

    /// Renders the diagnostics, optionally with ANSI colours.
    pub fn render(&self, colour: bool) -> String {
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() }.term_width(WIDTH);
        let mut parts: Vec<String> = self
            .problems
            .iter()
            .take(SHOWN_MAX)
            .map(|problem| self.render_problem(&renderer, problem))
            .collect();
        if self.problems.len() > SHOWN_MAX {
            parts.push(format!("… and {} more", self.problems.len() - SHOWN_MAX));
        }
        parts.join("\n\n")
    }

    fn render_problem(&self, renderer: &Renderer, problem: &Problem) -> String {
        let mark = AnnotationKind::Primary.span(problem.at.clone()).label(problem.label.as_deref());
        let snippet = Snippet::source(&self.source).path(&self.label).annotation(mark);
        let mut group = Level::ERROR.primary_title(&problem.message).element(snippet);
        if let Some(help) = &problem.help {
            group = group.element(Level::HELP.message(help));
        }
        renderer.render(&[group])
    }
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(false))
    }
}

impl std::error::Error for ScenarioError {}

/// Returns the 1-based line of a byte offset.
pub fn line_of(text: &str, at: usize) -> usize {
    1 + text.as_bytes().iter().take(at).filter(|byte| **byte == b'\n').count()
}

/// Returns the byte range of a 1-based line, without trailing whitespace.
pub fn range_of_line(text: &str, line: usize) -> Range<usize> {
    let mut start = 0;
    for (number, content) in text.split('\n').enumerate() {
        if number + 1 == line {
            return start..start + content.trim_end().len();
        }
        start += content.len() + 1;
    }
    text.len()..text.len()
}

/// Clamps a range to the text and widens it to character boundaries.
fn within(text: &str, at: Range<usize>) -> Range<usize> {
    let mut start = at.start.min(text.len());
    while !text.is_char_boundary(start) {
        start -= 1;
    }
    let mut end = at.end.clamp(start, text.len());
    while !text.is_char_boundary(end) {
        end += 1;
    }
    start..end
}
