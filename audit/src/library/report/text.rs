//! The terminal output of `fencepost audit` for a lock library. The content of its report card is in `audit`.

use fencepost_input::escape::shorten;
use fencepost_reports::document::Block;
use fencepost_reports::render::terminal::render;

use crate::library::report::{Card, Cautions, ERRORS_TITLE};
use crate::library::result::Audit;

/// The number of adapter errors that are listed without `--verbose`.
const ERRORS_SHOWN: usize = 3;

/// Renders the conclusion, one line per check, and the evidence for each defect.
pub fn text(audit: &Audit, width: usize, colour: bool) -> String {
    let card = Card::new(audit);
    let mut blocks =
        [card.opening(), card.results(Cautions::InRow), vec![Block::Gap, Block::text(&card.behaviour)]]
            .concat();
    // An error can be a whole stack trace, so each gets one line.
    let errors = card.errors(ERRORS_SHOWN);
    blocks.extend((!errors.is_empty()).then(|| Block::text(format!("{ERRORS_TITLE}:"))));
    blocks.extend(errors.iter().map(|error| Block::code("text", shorten(&format!("  {error}"), width))));
    blocks.push(Block::bullets(card.notes.iter().map(|note| format!("Note: {note}"))));
    render(&blocks, width, colour)
}

/// Like [`text`], with the evidence for cautions, the fault-free trace and every adapter error.
pub fn verbose(audit: &Audit, width: usize, colour: bool) -> String {
    let card = Card::new(audit);
    render(
        &[card.opening(), card.results(Cautions::InFull), card.appendix(usize::MAX)].concat(),
        width,
        colour,
    )
}
