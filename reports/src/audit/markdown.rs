//! An audit as Markdown, for a pull request or a CI summary.

use fencepost_scenarios::audit::Audit;

use super::{CAST, Card, CheckOutcome, ERRORS_TITLE, Line, STEP_HEADER, TRACE_TITLE};
use crate::markdown::{escaped, grid};

const ERRORS_SHOWN: usize = 10;

/// Renders an audit as GitHub-flavoured Markdown.
pub fn markdown(audit: &Audit) -> String {
    let card = Card::new(audit);
    let mut blocks = vec![
        format!("## {}", escaped(&card.title())),
        format!("**{}** {}", escaped(&card.conclusion.answer), escaped(&card.conclusion.details())),
    ];
    for group in &card.groups {
        let row = |it: &Line| vec![it.outcome.label().text, it.check.name().to_owned(), it.summary()];
        blocks.push(format!("### {}", group.title));
        blocks.push(grid(&["result", "check", "property or reason"], group.lines.iter().map(row)));
    }
    for line in card.findings() {
        blocks.extend([format!("### {}", line.heading()), escaped(&line.explanation)]);
        if line.outcome != CheckOutcome::Caution && !line.evidence.is_empty() {
            blocks.extend([CAST.to_owned(), steps(&line.evidence)]);
        }
        blocks.push(format!("**{}:** {}", line.repair_label(), escaped(line.check.repair())));
    }
    blocks.extend(["### Measured behaviour".to_owned(), escaped(&card.behaviour)]);
    if !card.trace.is_empty() {
        blocks.extend([format!("### {TRACE_TITLE}"), steps(&card.trace)]);
    }
    for (title, items) in [(ERRORS_TITLE, &card.errors(ERRORS_SHOWN)), ("Notes", &card.notes)] {
        if !items.is_empty() {
            let list = Vec::from_iter(items.iter().map(|it| format!("- {}", escaped(it))));
            blocks.extend([format!("### {title}"), list.join("\n")]);
        }
    }
    blocks.join("\n\n") + "\n"
}

fn steps(steps: &[[String; 4]]) -> String {
    grid(&STEP_HEADER, steps.iter().map(|it| it.to_vec()))
}
