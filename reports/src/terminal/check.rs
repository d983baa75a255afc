//! The output of `fencepost check`: verdicts and counterexamples.

mod native;
pub(crate) mod recorded;

use std::fmt::Write;

use fencepost_checker::Analysis;
use fencepost_linear::data::{Account, Elements};
use fencepost_linear::event::Value;
use fencepost_linear::judge::{Impossible, Judgement, Verdict, Why};
use fencepost_linear::lease::Grant;
use fencepost_linear::monitor::{Violation, ViolationKind};
use fencepost_linear::operation::Operation;
use fencepost_logs::Labels;
use fencepost_scenarios::Exit;
use fencepost_scenarios::internal::exit_of_history;
use fencepost_scenarios::quantity::written_duration;

use crate::document::Block;
use crate::numbers::{counted, grouped};
use crate::render::terminal;
use crate::signal::Signal;
pub use native::{Native, own};
pub use recorded::recorded;
pub(crate) use recorded::recorded_document;

/// Base limit on the length of lists of operations or elements.
const LISTED_MAX: usize = 12;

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

/// Returns `true` if the history violates no guarantee and has no findings.
pub fn is_fine(analysis: &Analysis) -> bool {
    exit_of_history(analysis) != Exit::Safety
}

impl View {
    fn render(self, block: Block) -> String {
        terminal::render(&[block], self.width, self.colour)
    }
}

/// Renders the verdict on a history, with a counterexample unless `view.is_short`.
pub fn text(name: &str, judgement: &Judgement, view: View) -> String {
    view.render(document(name, judgement, view.is_short))
}

pub(crate) fn document(name: &str, judgement: &Judgement, is_short: bool) -> Block {
    let Judgement { events, answered, verdict, .. } = judgement;
    let text = format!("  {name}: {}, {}", model(judgement), size(*events, *answered));
    match verdict {
        Verdict::Legal => Block::result("ok", Signal::Pass, text, Vec::new()),
        Verdict::Illegal(why) => {
            let labels = Labels::default();
            let mut details = if is_short { Vec::new() } else { explanation(why, &labels) };
            details.iter_mut().for_each(|it| resolve(it, &labels));
            Block::result("ILLEGAL", Signal::Fail, text, details)
        }
        Verdict::Unknown(why) => {
            Block::result("unknown", Signal::Unknown, format!("{text}: {why}"), Vec::new())
        }
    }
}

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
    blocks.iter_mut().for_each(|it| resolve(it, labels));
}

fn explanation(why: &Why, labels: &Labels) -> Vec<Block> {
    Block::lines(match why {
        Why::Impossible(impossible) => return explain_search(impossible, labels),
        Why::Lock(violation) => [vec![format!("{violation}.")], explain_lock(violation)].concat(),
        Why::Lease([had, got]) => {
            let (one, other) = (&had.client, &got.client);
            let violation = if had.token.is_some() && had.token == got.token {
                format!("Clients {one} and {other} acquired the lock with the same token.")
            } else if had.token.is_some() && got.granted.time_ns < had.invoked.time_ns {
                format!("Client {one} acquired the lock after client {other}, but with a smaller token.")
            } else {
                format!("The lease of client {one} cannot have ended when client {other} acquired the lock.")
            };
            vec![violation, lease(had), lease(got)]
        }
        Why::Elements(elements) => explain_elements(elements, ""),
        Why::Account(Account { debits, wrong_sums }) => {
            let sums = wrong_sums.iter().take(LISTED_MAX).map(|(line, expected, found)| {
                format!("the balance on line {line} is {found}, but its debits imply {expected}")
            });
            explain_elements(debits, "debit IDs ").into_iter().chain(sums).collect()
        }
    })
}

fn lease(grant: &Grant) -> String {
    let token = grant.token.map_or(String::new(), |token| format!(", token {token}"));
    let renewal = grant.renewal.map_or(String::new(), |(at, ttl_ns)| {
        format!("; renewed for {} on line {}", written_duration(ttl_ns), at.line)
    });
    let (invoked, completed, ttl) = (grant.invoked.line, grant.granted.line, written_duration(grant.ttl_ns));
    format!(
        "client {}: acquire invoked on line {invoked}, completed on line {completed}, TTL {ttl}{token}{renewal}",
        grant.client
    )
}

fn explain_lock(Violation { wrong, .. }: &Violation) -> Vec<String> {
    match wrong {
        ViolationKind::Overlap { had, got } => {
            let grants = [had, got].map(|it| {
                let (invoked, completed) = (it.invoked.line, it.granted.line);
                format!(
                    "client {}: acquire invoked on line {invoked}, completed on line {completed}",
                    it.client
                )
            });
            let between = format!("between line {} and line {}", had.granted.line, got.granted.line);
            [&grants[..], &[format!("no effective release of the first grant was invoked {between}")]]
                .concat()
        }
        ViolationKind::NotHeld { released, .. } => {
            vec![format!(
                "the release was invoked on line {} and completed on line {}",
                released[0].line, released[1].line
            )]
        }
        ViolationKind::Token { .. } => {
            vec!["each grant must have a larger token than the one before it".to_owned()]
        }
    }
}

fn explain_elements(elements: &Elements, prefix: &str) -> Vec<String> {
    let parts = [
        ("lost (confirmed, then permanently missing from reads)", &elements.lost),
        ("duplicated (twice in one read)", &elements.duplicated),
        ("unexpected (read but never added)", &elements.unexpected),
        ("stale (missing from a read invoked after it was confirmed)", &elements.stale),
    ];
    let line = |(what, all): (&str, &Vec<Value>)| {
        let some = Vec::from_iter(all.iter().take(LISTED_MAX).map(Value::to_string));
        let more = omitted(all.len(), LISTED_MAX).map(|it| format!(" {it}")).unwrap_or_default();
        format!("{prefix}{what}: {}{more}", some.join(", "))
    };
    parts.into_iter().filter(|(_, all)| !all.is_empty()).map(line).collect()
}

/// Counts the items of a list that were not shown, if there are any.
fn omitted(total: usize, shown: usize) -> Option<String> {
    (total > shown).then(|| format!("and {} more", grouped((total - shown) as u64)))
}

fn explain_search(impossible: &Impossible, labels: &Labels) -> Vec<Block> {
    let Impossible { operation, states, witness, order, is_minimal, circle } = impossible;
    let mut blocks = vec![Block::line(format!("Not linearizable at {}.", describe(operation, labels)))];
    if !states.is_empty() {
        let then = if states.len() == 1 { "State at that point" } else { "Possible states at that point" };
        blocks.push(Block::line(format!("{then}: {}.", states.join("; "))));
    }
    if witness.len() < 2 {
        let alone = "This operation alone is a counterexample: nothing in the history explains its result.";
        blocks.extend(witness.first().map(|_| Block::line(alone)));
        return blocks;
    }
    let size = grouped(witness.len() as u64);
    let heading = if *is_minimal {
        format!("Minimal counterexample ({size} operations):")
    } else {
        format!("Counterexample ({size} operations; minimization hit the time limit):")
    };
    let operations = witness.iter().take(3 * LISTED_MAX).map(|it| describe(it, labels));
    blocks.push(Block::outline(
        heading,
        Block::lines(operations.chain(omitted(witness.len(), 3 * LISTED_MAX))),
    ));
    if !order.is_empty() && order.len() <= LISTED_MAX {
        let line = |index: &usize| labels.line(witness.get(*index).map_or(0, |it| it.invoked.line));
        let lines = Vec::from_iter(order.iter().map(line)).join(", ");
        blocks.push(Block::line(format!("Valid linearization up to that point, by line: {lines}.")));
    }
    if let Some(start) = circle.first() {
        let line = |index: usize| witness[index].invoked.line;
        let edges = circle
            .iter()
            .map(|it| format!("line {} must precede line {}: {}", line(it.first), line(it.then), it.since));
        let steps = edges.chain([format!("so line {} must precede itself", line(start.first))]);
        blocks.push(Block::outline("The ordering constraints form a cycle:", Block::lines(steps)));
    }
    blocks
}

/// Formats an operation with its line numbers.
fn describe(operation: &Operation, labels: &Labels) -> String {
    let mut lines = format!("line {}", operation.invoked.line);
    let _ = match &operation.outcome {
        Some(outcome) => write!(lines, " to {}", labels.locate(outcome.at.line).0),
        None => write!(lines, ", outcome unknown"),
    };
    format!("{operation} ({lines})")
}
