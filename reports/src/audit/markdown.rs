//! An audit as a document, for a pull request or a CI summary.

use fencepost_scenarios::audit::Audit;

use super::{CAST, Card, CheckOutcome, ERRORS_TITLE, Line, STEP_HEADER, TRACE_TITLE};
use crate::document::Block;
use crate::render;

const ERRORS_SHOWN: usize = 10;

/// Renders an audit as GitHub-flavoured Markdown.
pub fn markdown(audit: &Audit) -> String {
    render::markdown::render(&document(&Card::new(audit)))
}

fn document(card: &Card) -> Vec<Block> {
    let mut blocks =
        vec![Block::heading(2, card.title()), Block::led(&card.conclusion.answer, card.conclusion.details())];
    for group in &card.groups {
        let row = |it: &Line| vec![it.outcome.label().text, it.check.name().to_owned(), it.summary()];
        blocks.push(Block::heading(3, group.title));
        blocks.push(Block::table(&["result", "check", "property or reason"], group.lines.iter().map(row)));
    }
    for line in card.findings() {
        blocks.extend([Block::heading(3, line.heading()), Block::text(&line.explanation)]);
        if line.outcome != CheckOutcome::Caution && !line.evidence.is_empty() {
            blocks.extend([Block::text(CAST), steps(&line.evidence)]);
        }
        blocks.push(Block::led(format!("{}:", line.repair_label()), line.check.repair()));
    }
    blocks.extend([Block::heading(3, "Measured behaviour"), Block::text(&card.behaviour)]);
    if !card.trace.is_empty() {
        blocks.extend([Block::heading(3, TRACE_TITLE), steps(&card.trace)]);
    }
    for (title, items) in [(ERRORS_TITLE, card.errors(ERRORS_SHOWN)), ("Notes", card.notes.clone())] {
        if !items.is_empty() {
            blocks.extend([Block::heading(3, title), Block::bullets(items)]);
        }
    }
    blocks
}

fn steps(steps: &[[String; 4]]) -> Block {
    Block::table(&STEP_HEADER, steps.iter().map(|it| it.to_vec()))
}
