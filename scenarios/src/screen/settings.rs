//! The output of `--print-config`: effective settings and their sources.

use fencepost_reports::numbers::wrapped;
use fencepost_reports::paint::Paint;

use crate::file::settings::{Section, Setting};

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
        // The comments line up after the longest setting that has room for its own, including the `# `.
        let fits = |setting: &&Setting| columns(&setting.line) + GAP + columns(&setting.origin) + 2 <= width;
        let column =
            settings.iter().filter(fits).map(|setting| columns(&setting.line)).max().unwrap_or(0) + GAP;
        for setting in settings {
            text += &line(setting, column, width, paint);
        }
    }
    text
}

/// Renders a setting with its source as a comment at `column`, or as near to that as fits. If the two do not fit on one
/// line, the comment goes above.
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
