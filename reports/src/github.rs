//! GitHub Actions output for a suite: a step summary and annotations.

use std::fmt::Write;

use fencepost_scenarios::escape;
use fencepost_scenarios::suite::{Report, Status};

use crate::numbers::grouped;
use crate::terminal::suite::{problems, totals};

/// GitHub rejects summaries over 1 MiB. This leaves room for other writers.
const SUMMARY_MAX: usize = 900 * 1024;
/// GitHub's limit per step.
const ANNOTATIONS_MAX: usize = 10;

/// Renders a Markdown table of the scenarios, followed by their problems.
pub fn summary(report: &Report) -> String {
    let mut text = format!("### Locks: {}\n\n| | scenario | runs |\n|---|---|---|\n", totals(report).trim());
    let mut details = String::new();
    for outcome in &report.outcomes {
        let sign = match outcome.status() {
            Status::Passed => "✅",
            Status::Failed | Status::Error => "❌",
            Status::Inconclusive | Status::NotJudged | Status::Unfinished => "❔",
        };
        match &outcome.verdict {
            Ok(verdict) => {
                let (name, runs) = (escape_markdown(&verdict.scenario.name), grouped(verdict.results.runs()));
                let _ = writeln!(text, "| {sign} | {name} | {runs} |");
                for (message, replay) in problems(verdict, &report.program) {
                    let _ = writeln!(details, "- **{name}**: {}", escape_markdown(&message));
                    details.extend(
                        replay.map(|command| format!("\n  ```sh\n  {}\n  ```\n", escape::name(&command))),
                    );
                }
            }
            Err(error) => {
                let name = escape_markdown(&outcome.file);
                let _ = writeln!(text, "| {sign} | {name} | |");
                let _ = writeln!(details, "- **{name}**: {}", escape_markdown(&error.to_string()));
            }
        }
    }
    if !details.is_empty() {
        text += &format!("\n{details}");
    }
    truncate(text)
}

/// Renders workflow commands that attach each problem to its scenario file.
pub fn annotations(report: &Report) -> String {
    let mut all = Vec::new();
    for outcome in &report.outcomes {
        let level = match outcome.status() {
            Status::Passed => continue,
            Status::Failed | Status::Error => "error",
            Status::Inconclusive | Status::NotJudged | Status::Unfinished => "warning",
        };
        let messages: Vec<String> = match &outcome.verdict {
            Ok(verdict) => {
                problems(verdict, &report.program).into_iter().map(|(message, _)| message).collect()
            }
            Err(error) => vec![error.to_string()],
        };
        all.extend(messages.into_iter().map(|message| (level, &outcome.file, message)));
    }
    all.sort_by_key(|(level, ..)| *level != "error");
    let left_out = all.len().saturating_sub(ANNOTATIONS_MAX);
    let shown = if left_out > 0 { ANNOTATIONS_MAX - 1 } else { ANNOTATIONS_MAX };
    let mut text = String::new();
    for (level, file, message) in all.iter().take(shown) {
        let _ = writeln!(
            text,
            "::{level} file={},title=fencepost::{}",
            escape_property(file),
            escape_message(message)
        );
    }
    if left_out > 0 {
        let _ = writeln!(text, "::warning title=fencepost::and {} more: see the summary", left_out + 1);
    }
    text
}

/// Escapes text for Markdown, including table cells.
fn escape_markdown(text: &str) -> String {
    let mut safe = String::new();
    for letter in one_line(text).chars() {
        match letter {
            '<' => safe += "&lt;",
            '>' => safe += "&gt;",
            '&' => safe += "&amp;",
            // Prevents accidental mentions.
            '@' => safe += "&#64;",
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '~' | '#' | '!' => {
                safe.push('\\');
                safe.push(letter);
            }
            letter => safe.push(letter),
        }
    }
    safe
}

fn one_line(text: &str) -> String {
    escape::name(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn escape_message(text: &str) -> String {
    escape::terminal(text, false).replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}

/// Truncates the summary to [`SUMMARY_MAX`] bytes at an item boundary, and appends a notice.
fn truncate(mut text: String) -> String {
    if text.len() > SUMMARY_MAX {
        let end = (0..=SUMMARY_MAX).rev().find(|end| text.is_char_boundary(*end)).unwrap_or_default();
        let end = text[..end].rfind("\n- ").unwrap_or(end);
        text.truncate(end);
        text += "\n- and more: the summary would be too long\n";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_escaped() {
        assert_eq!(
            escape_markdown("a|b\n<img src=x> @you [x](y) 100 %"),
            "a\\|b &lt;img src=x&gt; &#64;you \\[x\\](y) 100 %"
        );
        assert_eq!(escape_property("C:\\a,b%\n"), "C%3A\\a%2Cb%25%0A");
    }

    #[test]
    fn a_long_summary_ends_after_a_whole_item() {
        let long = truncate("x\n- äöü 123456789\n".repeat(SUMMARY_MAX / 10));
        assert!(long.len() < SUMMARY_MAX + 100 && long.ends_with("too long\n"));
        assert!(!truncate("short".to_owned()).contains("more"));
    }
}
