//! Draws the operations that make a history illegal as an SVG, with one lane per client.
//!
//! The horizontal axis is the order of the history's lines, not time.

use std::fmt::Write;

use fencepost_linear::judge::{Impossible, Why};
use fencepost_linear::monitor::{Hold, Violation, ViolationKind};
use fencepost_linear::operation::Moment;
use fencepost_reports::page::picture::escaped;

use crate::Labels;

const OPERATIONS_MAX: usize = 24;
/// The height of a lane, the width of a history line, and the room for the clients' names, in pixels.
const ROW: usize = 44;
const COLUMN: usize = 90;
const LEFT: usize = 110;

/// An operation, from invocation to completion.
struct Bar {
    client: String,
    label: String,
    from: Moment,
    /// `None` if the operation is indeterminate.
    to: Option<Moment>,
    /// Whether this is the operation that the model does not allow.
    is_violation: bool,
}

/// Draws the counterexample. Returns an empty string if this kind of violation has no diagram.
pub fn draw(why: &Why, labels: &Labels) -> String {
    let bars = bars(why);
    let mut moments: Vec<Moment> = bars.iter().flat_map(|bar| [Some(bar.from), bar.to]).flatten().collect();
    moments.sort_unstable();
    moments.dedup();
    if moments.is_empty() {
        return String::new();
    }
    let mut clients: Vec<&str> = Vec::new();
    for bar in &bars {
        if !clients.contains(&bar.client.as_str()) {
            clients.push(&bar.client);
        }
    }
    let width = LEFT + moments.len().max(4) * COLUMN + 60;
    let x = |at: Moment| LEFT + moments.partition_point(|other| *other < at) * COLUMN + 20;
    let height = clients.len() * ROW + 34;
    let mut svg = format!(
        "<div class=\"scroll\" tabindex=\"0\" role=\"region\" aria-label=\"The operations\"><svg class=\"operations\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" role=\"img\" aria-label=\"Counterexample of {} operations\">\n",
        bars.len()
    );
    for (row, client) in clients.iter().enumerate() {
        let y = row * ROW + 26;
        let _ = writeln!(
            svg,
            "<text x=\"4\" y=\"{}\">{}</text><line class=\"lane\" x1=\"{LEFT}\" x2=\"{width}\" y1=\"{}\" y2=\"{}\"/>",
            y + 10,
            escaped(&labels.resolve(client)),
            y + 16,
            y + 16
        );
    }
    for bar in &bars {
        let row = clients.iter().position(|client| **client == bar.client).unwrap_or_default();
        let (y, from) = (row * ROW + 26, x(bar.from));
        let to = bar.to.map_or(width - 10, x);
        let class = match (bar.is_violation, bar.to) {
            (true, _) => "violation",
            (_, None) => "pending",
            _ => "completed",
        };
        let sign = if bar.is_violation { "✗ " } else { "" };
        let label = escaped(&labels.resolve(&bar.label));
        let _ = writeln!(
            svg,
            "<rect class=\"{class}\" x=\"{from}\" y=\"{y}\" width=\"{}\" height=\"12\"><title>{label}</title></rect>\
             <text x=\"{from}\" y=\"{}\">{sign}{label}</text>",
            to.saturating_sub(from).max(6),
            y - 4
        );
    }
    for at in &moments {
        let (number, _) = labels.locate(at.line);
        let _ =
            writeln!(svg, "<text class=\"time\" x=\"{}\" y=\"{}\">line {number}</text>", x(*at), height - 6);
    }
    svg + "</svg></div>"
}

fn bars(why: &Why) -> Vec<Bar> {
    let hold = |hold: &Hold, is_violation| Bar {
        client: format!("client {}", hold.client),
        label: hold.token.map_or_else(|| "acquire".to_owned(), |token| format!("acquire: token {token}")),
        from: hold.invoked,
        to: Some(hold.granted),
        is_violation,
    };
    match why {
        Why::Impossible(Impossible { operation, witness, .. }) => witness
            .iter()
            .take(OPERATIONS_MAX)
            .map(|witnessed| Bar {
                client: witnessed.process.to_string(),
                label: witnessed.to_string(),
                from: witnessed.invoked,
                to: witnessed.outcome.as_ref().map(|outcome| outcome.at),
                is_violation: witnessed == operation,
            })
            .collect(),
        Why::Lock(Violation { wrong: ViolationKind::Overlap { had, got }, .. }) => {
            vec![hold(had, false), hold(got, true)]
        }
        Why::Lease(grants) => grants
            .iter()
            .enumerate()
            .map(|(index, grant)| Bar {
                client: format!("client {}", grant.client),
                label: format!("lease of {} ms", grant.ttl_ns / 1_000_000),
                from: grant.invoked,
                to: Some(grant.granted),
                is_violation: index == 1,
            })
            .collect(),
        Why::Lock(_) | Why::Elements(_) | Why::Account(_) => Vec::new(),
    }
}
