//! Words a theorem of the untimed model, or its counterexample.

use fencepost_scenarios::definition::storage::Storage;
use fencepost_scenarios::verdict::proof::{Narration, Theorem};

use crate::document::Block;
use crate::numbers::grouped;

/// States a theorem and its premises.
pub(crate) fn statement(theorem: &Theorem, storage: Option<Storage>) -> String {
    theorem.statement(&grouped(theorem.states as u64), storage)
}

/// Returns the steps of a counterexample as a list, and then its outcome.
pub(crate) fn steps(narration: &Narration) -> [Block; 2] {
    let items = narration.steps.iter().map(|step| vec![Block::text(step)]).collect();
    [Block::List { is_numbered: true, items }, Block::text(&narration.outcome)]
}
