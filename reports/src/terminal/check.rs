//! The output of `fencepost check`: verdicts and counterexamples.

mod native;
mod recorded;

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

use crate::numbers::{counted, grouped, wrapped};
use crate::terminal::paint::Paint;
pub use native::{Native, own};
pub use recorded::recorded;
pub(crate) use recorded::render;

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

/// Renders the verdict on a history, with a counterexample unless `view.is_short`.
pub fn text(name: &str, judgement: &Judgement, view: View) -> String {
    let paint = Paint::new(view.colour);
    let Judgement { events, answered, verdict, .. } = judgement;
    let (word, rest) = match verdict {
        Verdict::Legal => (paint.good("ok"), String::new()),
        Verdict::Illegal(_) => (paint.harm("ILLEGAL"), String::new()),
        Verdict::Unknown(why) => (paint.doubt("unknown"), format!(": {why}")),
    };
    let line = format!("{word}  {name}: {}, {}{rest}", model(judgement), size(*events, *answered));
    let mut text = wrapped(&line, view.width, "", "    ") + "\n";
    if let Verdict::Illegal(why) = verdict
        && !view.is_short
    {
        text += &explanation(why, view.width, &Labels::default());
    }
    text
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

/// Restores the input's names in a message, and keeps each line number beside its word.
fn resolved(message: &str, labels: &Labels) -> String {
    labels.resolve(message).replace(" line ", " line\u{a0}")
}

fn explanation(why: &Why, width: usize, labels: &Labels) -> String {
    let mut text = String::new();
    let mut emit = |line: &str| text += &(wrapped(&resolved(line, labels), width, "  ", "    ") + "\n");
    match why {
        Why::Impossible(impossible) => return explain_search(impossible, width, labels),
        Why::Lock(violation) => {
            emit(&format!("{violation}."));
            for line in explain_lock(violation) {
                emit(&line);
            }
        }
        Why::Lease([had, got]) => {
            let (one, other) = (&had.client, &got.client);
            emit(&if had.token.is_some() && had.token == got.token {
                format!("Clients {one} and {other} acquired the lock with the same token.")
            } else if had.token.is_some() && got.granted.time_ns < had.invoked.time_ns {
                format!("Client {one} acquired the lock after client {other}, but with a smaller token.")
            } else {
                format!("The lease of client {one} cannot have ended when client {other} acquired the lock.")
            });
            [had, got].into_iter().for_each(|grant| emit(&lease(grant)));
        }
        Why::Elements(elements) => explain_elements(elements, "", &mut emit),
        Why::Account(Account { debits, wrong_sums }) => {
            explain_elements(debits, "debit IDs ", &mut emit);
            for (line, expected, found) in wrong_sums.iter().take(LISTED_MAX) {
                emit(&format!("the balance on line {line} is {found}, but its debits imply {expected}"));
            }
        }
    }
    text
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
        ViolationKind::Overlap { had, got } => vec![
            format!(
                "client {}: acquire invoked on line {}, completed on line {}",
                had.client, had.invoked.line, had.granted.line
            ),
            format!(
                "client {}: acquire invoked on line {}, completed on line {}",
                got.client, got.invoked.line, got.granted.line
            ),
            format!(
                "no effective release of the first grant was invoked between line {} and line {}",
                had.granted.line, got.granted.line
            ),
        ],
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

fn explain_elements(elements: &Elements, prefix: &str, emit: &mut impl FnMut(&str)) {
    let parts = [
        ("lost (confirmed, then permanently missing from reads)", &elements.lost),
        ("duplicated (twice in one read)", &elements.duplicated),
        ("unexpected (read but never added)", &elements.unexpected),
        ("stale (missing from a read invoked after it was confirmed)", &elements.stale),
    ];
    for (what, all) in parts.into_iter().filter(|(_, all)| !all.is_empty()) {
        let some: Vec<String> = all.iter().take(LISTED_MAX).map(Value::to_string).collect();
        let more = if all.len() > LISTED_MAX {
            format!(" and {} more", grouped((all.len() - LISTED_MAX) as u64))
        } else {
            String::new()
        };
        emit(&format!("{prefix}{what}: {}{more}", some.join(", ")));
    }
}

fn explain_search(impossible: &Impossible, width: usize, labels: &Labels) -> String {
    let Impossible { operation, states, witness, order, is_minimal, circle } = impossible;
    let mut text = String::new();
    let mut emit = |line: &str, first: &str, rest: &str| {
        text += &(wrapped(&resolved(line, labels), width, first, rest) + "\n")
    };
    emit(&format!("Not linearizable at {}.", describe(operation, labels)), "  ", "    ");
    if !states.is_empty() {
        let then = if states.len() == 1 { "State at that point" } else { "Possible states at that point" };
        emit(&format!("{then}: {}.", states.join("; ")), "  ", "    ");
    }
    if witness.is_empty() {
        return text;
    }
    if witness.len() == 1 {
        emit(
            "This operation alone is a counterexample: nothing in the history explains its result.",
            "  ",
            "    ",
        );
        return text;
    }
    let size = grouped(witness.len() as u64);
    let heading = if *is_minimal {
        format!("Minimal counterexample ({size} operations):")
    } else {
        format!("Counterexample ({size} operations; minimization hit the time limit):")
    };
    emit(&heading, "  ", "    ");
    for operation in witness.iter().take(3 * LISTED_MAX) {
        emit(&describe(operation, labels), "    ", "      ");
    }
    if witness.len() > 3 * LISTED_MAX {
        emit(&format!("and {} more", grouped((witness.len() - 3 * LISTED_MAX) as u64)), "    ", "      ");
    }
    if !order.is_empty() && order.len() <= LISTED_MAX {
        let line = |index: &usize| labels.line(witness.get(*index).map_or(0, |it| it.invoked.line));
        let lines: Vec<String> = order.iter().map(line).collect();
        emit(&format!("Valid linearization up to that point, by line: {}.", lines.join(", ")), "  ", "    ");
    }
    if !circle.is_empty() {
        emit("The ordering constraints form a cycle:", "  ", "    ");
        for before in circle {
            let (first, then) = (&witness[before.first], &witness[before.then]);
            let line = format!(
                "line {} must precede line {}: {}",
                first.invoked.line, then.invoked.line, before.since
            );
            emit(&line, "    ", "      ");
        }
        emit(
            &format!("so line {} must precede itself", witness[circle[0].first].invoked.line),
            "    ",
            "      ",
        );
    }
    text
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
