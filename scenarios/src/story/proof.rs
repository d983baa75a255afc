//! Words a theorem of the untimed model, or its counterexample.

use fencepost_reports::document::Block;
use fencepost_reports::numbers::grouped;
use fencepost_reports::storage::Storage;

use crate::design::proof::{Narration, Theorem};

/// States a theorem and its premises.
pub fn statement(theorem: &Theorem, storage: Option<Storage>) -> String {
    theorem.statement(&grouped(theorem.states as u64), storage)
}

/// Returns the steps of a counterexample as a list, and then its outcome.
pub fn steps(narration: &Narration) -> [Block; 2] {
    let items = narration.steps.iter().map(|step| vec![Block::text(step)]).collect();
    [Block::List { is_numbered: true, items }, Block::text(&narration.outcome)]
}
