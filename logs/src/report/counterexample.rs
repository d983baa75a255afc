//! Explains why a history is illegal, by the lines of the input that show it.
//!
//! Each kind of check has its own evidence: two grants for a lock or a lease, the wrong elements for a set or a ledger,
//! and a minimal list of operations for the general search.

use fencepost_input::quantity::written_duration;
use fencepost_linear::data::{Account, Elements};
use fencepost_linear::event::Value;
use fencepost_linear::judge::{Impossible, Why};
use fencepost_linear::lease::Grant;
use fencepost_linear::monitor::{Violation, ViolationKind};
use fencepost_linear::operation::Operation;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::grouped;

use super::omitted;
use crate::Labels;

/// The most elements, wrong balances or steps of a linearization that are listed.
const LISTED_MAX: usize = 12;
/// The most operations of a counterexample that are listed.
const WITNESS_MAX: usize = 3 * LISTED_MAX;

/// Returns the evidence that a history is illegal.
pub(super) fn explanation(why: &Why, labels: &Labels) -> Vec<Block> {
    Block::lines(match why {
        Why::Impossible(impossible) => return explain_search(impossible, labels),
        Why::Lock(violation) => [vec![format!("{violation}.")], explain_lock(violation)].concat(),
        Why::Lease([had, got]) => vec![lease_violation(had, got), describe_lease(had), describe_lease(got)],
        Why::Elements(elements) => explain_elements(elements, ""),
        Why::Account(Account { debits, wrong_sums }) => {
            let sums = wrong_sums.iter().take(LISTED_MAX).map(|(line, expected, found)| {
                format!("the balance on line {line} is {found}, but its debits imply {expected}")
            });
            explain_elements(debits, "debit IDs ").into_iter().chain(sums).collect()
        }
    })
}

/// States why two grants of a lease cannot both be right.
fn lease_violation(had: &Grant, got: &Grant) -> String {
    let (one, other) = (&had.client, &got.client);
    if had.token.is_some() && had.token == got.token {
        format!("Clients {one} and {other} acquired the lock with the same token.")
    } else if had.token.is_some() && got.granted.time_ns < had.invoked.time_ns {
        // The tokens put `had` first, although its acquire was invoked after the other had completed.
        format!("Client {one} acquired the lock after client {other}, but with a smaller token.")
    } else {
        format!("The lease of client {one} cannot have ended when client {other} acquired the lock.")
    }
}

fn describe_lease(grant: &Grant) -> String {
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

/// Returns the lines of the input that show a violation of a plain lock.
fn explain_lock(Violation { wrong, .. }: &Violation) -> Vec<String> {
    match wrong {
        ViolationKind::Overlap { had, got } => {
            let grants = [had, got].map(|grant| {
                let (invoked, completed) = (grant.invoked.line, grant.granted.line);
                format!(
                    "client {}: acquire invoked on line {invoked}, completed on line {completed}",
                    grant.client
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

/// Returns a line for each way in which the reads of a set went wrong. `prefix` says what the elements are.
fn explain_elements(elements: &Elements, prefix: &str) -> Vec<String> {
    let parts = [
        ("lost (confirmed, then permanently missing from reads)", &elements.lost),
        ("duplicated (twice in one read)", &elements.duplicated),
        ("unexpected (read but never added)", &elements.unexpected),
        ("stale (missing from a read invoked after it was confirmed)", &elements.stale),
    ];
    let line = |(what, all): (&str, &Vec<Value>)| {
        let some = Vec::from_iter(all.iter().take(LISTED_MAX).map(Value::to_string));
        let more = omitted(all.len(), LISTED_MAX).map(|rest| format!(" {rest}")).unwrap_or_default();
        format!("{prefix}{what}: {}{more}", some.join(", "))
    };
    parts.into_iter().filter(|(_, all)| !all.is_empty()).map(line).collect()
}

/// Explains why the search found no linearization: the operation at which it stopped, the *witness* (a part of the
/// history that is illegal by itself), and how far that part can be ordered.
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
    let operations = witness.iter().take(WITNESS_MAX).map(|operation| describe(operation, labels));
    blocks.push(Block::outline(heading, Block::lines(operations.chain(omitted(witness.len(), WITNESS_MAX)))));
    if !order.is_empty() && order.len() <= LISTED_MAX {
        let line =
            |index: &usize| labels.line(witness.get(*index).map_or(0, |operation| operation.invoked.line));
        let lines = Vec::from_iter(order.iter().map(line)).join(", ");
        blocks.push(Block::line(format!("Valid linearization up to that point, by line: {lines}.")));
    }
    if let Some(start) = circle.first() {
        let line = |index: usize| witness[index].invoked.line;
        let edges = circle.iter().map(|edge| {
            format!("line {} must precede line {}: {}", line(edge.first), line(edge.then), edge.since)
        });
        let steps = edges.chain([format!("so line {} must precede itself", line(start.first))]);
        blocks.push(Block::outline("The ordering constraints form a cycle:", Block::lines(steps)));
    }
    blocks
}

/// Formats an operation with its line numbers.
fn describe(operation: &Operation, labels: &Labels) -> String {
    let mut lines = format!("line {}", operation.invoked.line);
    match &operation.outcome {
        Some(outcome) => {
            // The file of a merged input is named once, with the first line.
            let (line_in_file, _) = labels.locate(outcome.at.line);
            lines += &format!(" to {line_in_file}");
        }
        None => lines += ", outcome unknown",
    }
    format!("{operation} ({lines})")
}
