//! A Lamport space-time diagram of the messages around a finding. Time runs downwards, not to scale.

use std::fmt::Write;

use fencepost_checker::history::Header;
use fencepost_reports::page::picture::{escaped, seconds};

use crate::story::cluster::Message;

/// Number of messages shown before and after the finding.
const BEFORE: usize = 22;
const AFTER: usize = 4;
/// Tolerance for matching a message to a narrated step.
const NEAR_NS: u64 = 250_000;
/// Row height, column width and left margin, in pixels.
const ROW: usize = 17;
const COLUMN: usize = 170;
const LEFT: usize = 150;
/// The room above the first row, for the names of the nodes, in pixels.
const TOP: usize = 40;

/// Draws the diagram. Returns an empty string if no client message is relevant.
///
/// Messages far from all `step_times`, such as the polls of waiting clients, are omitted.
pub(super) fn draw(mut messages: Vec<Message>, header: &Header, found_ns: u64, step_times: &[u64]) -> String {
    let is_narrated = |message: &Message| {
        let (from_ns, to_ns) = (message.sent.0, message.arrived.unwrap_or(message.sent).0);
        step_times.iter().any(|at_ns| (from_ns.saturating_sub(NEAR_NS)..=to_ns + NEAR_NS).contains(at_ns))
    };
    let is_client = |node| header.workers.iter().any(|worker| worker.node.0 == node);
    // Traffic between servers would clutter the diagram.
    messages.retain(|message| (is_client(message.from) || is_client(message.to)) && is_narrated(message));
    let messages = around(messages, found_ns);
    if messages.is_empty() {
        return String::new();
    }
    let mut nodes: Vec<u32> = messages.iter().flat_map(|message| [message.from, message.to]).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let ends = messages.iter().flat_map(|message| [Some(message.sent), message.arrived]);
    let mut times: Vec<u64> = ends.flatten().map(|time| time.0).collect();
    times.push(found_ns);
    times.sort_unstable();
    times.dedup();
    let x = |node: u32| LEFT + nodes.partition_point(|other| *other < node) * COLUMN;
    // Each distinct time gets one row, however far it is from the previous one.
    let y = |time_ns: u64| TOP + times.partition_point(|other| *other < time_ns) * ROW;
    let (width, height) = (LEFT + (nodes.len() - 1) * COLUMN + 80, TOP + 10 + times.len() * ROW);
    let mut svg = format!(
        "<svg class=\"messages\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" role=\"img\" \
         aria-label=\"{} messages around the finding\">\n",
        messages.len()
    );
    for node in &nodes {
        let name = escaped(&header.nodes[*node as usize]);
        let x = x(*node);
        let _ = writeln!(
            svg,
            "<text class=\"node\" x=\"{x}\" y=\"18\">{name}</text><line class=\"lane\" x1=\"{x}\" x2=\"{x}\" y1=\"26\" y2=\"{height}\"/>"
        );
    }
    let at = y(found_ns);
    let _ = writeln!(
        svg,
        "<line class=\"found\" x1=\"0\" x2=\"{width}\" y1=\"{at}\" y2=\"{at}\"/><text class=\"found\" x=\"4\" y=\"{}\">{} found</text>",
        at - 3,
        seconds(found_ns)
    );
    let mut last_time = String::new();
    for message in &messages {
        let (x1, y1, x2) = (x(message.from), y(message.sent.0), x(message.to));
        let (y2, class) = match message.arrived {
            Some(arrived) => (y(arrived.0), "message"),
            None => (y1 + ROW, "message lost"),
        };
        let _ = writeln!(svg, "<line class=\"{class}\" x1=\"{x1}\" x2=\"{x2}\" y1=\"{y1}\" y2=\"{y2}\"/>");
        let inwards = if x2 > x1 { 5 } else { -5 };
        let tip = x2 as i64 - inwards;
        let _ = writeln!(svg, "<path class=\"tip\" d=\"M{x2} {y2}L{tip} {}L{tip} {}Z\"/>", y2 - 4, y2 + 3);
        let what = message.label;
        if what != "reply" {
            let _ = writeln!(
                svg,
                "<text class=\"what\" x=\"{}\" y=\"{}\">{what}</text>",
                x1.midpoint(x2),
                y1.midpoint(y2) - 3
            );
        }
        let time = seconds(message.sent.0);
        // The row of the finding already has a label.
        if time != last_time && message.sent.0 != found_ns {
            let _ = writeln!(svg, "<text class=\"time\" x=\"4\" y=\"{}\">{time}</text>", y1 + 4);
            last_time = time;
        }
    }
    svg + "</svg>"
}

/// Keeps the last [`BEFORE`] messages that were sent up to the finding, and the first [`AFTER`] after it.
fn around(messages: Vec<Message>, found_ns: u64) -> Vec<Message> {
    let middle = messages.partition_point(|message| message.sent.0 <= found_ns);
    let (from, to) = (middle.saturating_sub(BEFORE), (middle + AFTER).min(messages.len()));
    messages[from..to].to_vec()
}
