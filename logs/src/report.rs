//! The output of `fencepost check`, which judges a recorded history.
//!
//! This file words the verdict of the linearizability checker. `counterexample` explains an illegal history. `native`
//! reports on a history in Fencepost's own format, and `recorded` on one that real clients logged.

mod counterexample;
pub mod operations;
pub mod recorded;
pub mod scene;

use fencepost_input::quantity::written_duration;
use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_reports::document::Block;
use fencepost_reports::numbers::{counted, grouped};
use fencepost_reports::render::terminal;
use fencepost_reports::signal::Signal;

use crate::Labels;
use counterexample::explanation;
pub use recorded::recorded;

/// Display options.
#[derive(Clone, Copy, Debug)]
pub struct View {
    /// Terminal width, in columns.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// Whether to print only the verdict.
    pub is_short: bool,
}

impl View {
    /// Renders a block for the terminal.
    pub fn render(self, block: Block) -> String {
        terminal::render(&[block], self.width, self.colour)
    }
}

/// Renders the verdict on a history, with a counterexample unless `view.is_short`.
pub fn text(name: &str, judgement: &Judgement, view: View) -> String {
    view.render(document(name, judgement, view.is_short))
}

/// Returns the verdict on a history as a block, with a counterexample unless `is_short`.
pub fn document(name: &str, judgement: &Judgement, is_short: bool) -> Block {
    let Judgement { events, answered, verdict, .. } = judgement;
    let text = format!("  {name}: {}, {}", model(judgement), size(*events, *answered));
    match verdict {
        Verdict::Legal => Block::result("ok", Signal::Pass, text, Vec::new()),
        Verdict::Illegal(why) => {
            let labels = Labels::default();
            let mut details = if is_short { Vec::new() } else { explanation(why, &labels) };
            details.iter_mut().for_each(|detail| resolve(detail, &labels));
            Block::result("ILLEGAL", Signal::Fail, text, details)
        }
        Verdict::Unknown(why) => {
            Block::result("unknown", Signal::Unknown, format!("{text}: {why}"), Vec::new())
        }
    }
}

/// Names the model against which a history was checked, with the range of its leases.
fn model(Judgement { model, ttl_ns, .. }: &Judgement) -> String {
    match ttl_ns.map(|both| both.map(written_duration)) {
        None => model.clone(),
        Some([shortest, longest]) if shortest == longest => format!("{model} with leases of {shortest}"),
        Some([shortest, longest]) => format!("{model} with leases of {shortest} to {longest}"),
    }
}

fn size(events: u64, operations: u64) -> String {
    format!("{}, {}", counted(events, "event"), counted(operations, "completed operation"))
}

/// Restores the input's names in the lines of a block, and keeps each line number beside its word.
fn resolve(block: &mut Block, labels: &Labels) {
    let Block::Line(parts, blocks) = block else { return };
    for part in parts {
        part.text = labels.resolve(&part.text).replace(" line ", " line\u{a0}");
    }
    blocks.iter_mut().for_each(|nested| resolve(nested, labels));
}

/// Counts the items of a list that were not shown, if there are any.
fn omitted(total: usize, shown: usize) -> Option<String> {
    (total > shown).then(|| format!("and {} more", grouped((total - shown) as u64)))
}
