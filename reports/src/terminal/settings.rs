//! The output of `--print-config`: effective settings and their sources.

use fencepost_scenarios::settings::{Section, Setting};

use crate::numbers::wrapped;
use crate::terminal::paint::Paint;

/// Minimum number of spaces between a value and its comment.
const GAP: usize = 3;

/// Renders the settings as valid scenario-file syntax, with their sources in comments.
pub fn text(scenario: &str, sections: &[Section], width: usize, colour: bool) -> String {
    let paint = Paint::new(colour);
    let title = format!(
        "# Effective settings of {scenario}, each with its source: a line of the file, a flag or the \
         default. Nothing was run."
    );
    let mut text = paint.faint(&wrapped(&title, width, "", "# ")) + "\n";
    for Section { heading, settings } in sections {
        text.push('\n');
        if !heading.is_empty() {
            text += &format!("{}\n", paint.strong(heading));
        }
        let fitting = settings.iter().filter(|it| columns(&it.line) + GAP + columns(&it.origin) + 2 <= width);
        let column = fitting.map(|it| columns(&it.line)).max().unwrap_or(0) + GAP;
        for setting in settings {
            text += &line(setting, column, width, paint);
        }
    }
    text
}

fn line(Setting { line, origin }: &Setting, column: usize, width: usize, paint: Paint) -> String {
    let comment = format!("# {origin}");
    let (taken, needed) = (columns(line), columns(&comment));
    let comment = paint.faint(&comment);
    if taken + GAP + needed > width {
        // Only arrays may span lines.
        let line = if line.contains(" = [") { wrapped(line, width, "", "  ") } else { line.clone() };
        return format!("{comment}\n{line}\n");
    }
    let gap = column.min(width - needed).max(taken + GAP) - taken;
    format!("{line}{}{comment}\n", " ".repeat(gap))
}

fn columns(text: &str) -> usize {
    text.chars().count()
}
