//! Exports a run for ui.perfetto.dev or chrome://tracing, with one process per node.
//!
//! The output is JSON in Chrome's trace event format. Times are in microseconds. An event's phase (`ph`) is its
//! type: `M` names a process or track, `X` is a duration, `i` an instant, and `b` and `e` begin and end an async span.
//! `pid` is the node, and `tid` the track.

use fencepost_checker::Analysis;
use fencepost_checker::history::{Entry, Event, Header};
use fencepost_reports::scene::{Impairment, Scene, Span};
use serde_json::{Value, json};

/// The tracks of each node, from top to bottom. An event's `tid` is an index into them.
const TRACKS: [&str; 4] = ["operations", "believes it holds the lock", "owns the lock", "faults"];

/// Returns the trace of a whole run as JSON.
pub fn trace(header: &Header, entries: &[Entry], analysis: &Analysis) -> String {
    let scene = Scene::within(header, entries, analysis, 0, analysis.end_ns + 1);
    let mut events = Vec::new();
    for (node, name) in header.nodes.iter().enumerate() {
        events.push(json!({ "ph": "M", "name": "process_name", "pid": node, "args": { "name": name } }));
        for (track, name) in TRACKS.iter().enumerate() {
            events.push(json!({ "ph": "M", "name": "thread_name", "pid": node, "tid": track, "args": { "name": name } }));
        }
    }
    operations(header, entries, &mut events);
    for lane in &scene.lanes {
        let Some(node) = header.nodes.iter().position(|name| *name == lane.name) else { continue };
        let bar = |track: usize, name: String, span: Span| {
            let (at, duration) = (micros(span.from_ns), micros(span.to_ns - span.from_ns));
            json!({ "ph": "X", "name": name, "pid": node, "tid": track, "ts": at, "dur": duration })
        };
        events.extend(lane.believed.iter().map(|span| bar(1, "believes".to_owned(), *span)));
        events.extend(lane.owned.iter().map(|(span, token)| {
            bar(2, token.map_or_else(|| "owns".to_owned(), |token| format!("token {token}")), *span)
        }));
        events.extend(lane.impairments.iter().map(|(span, impairment)| {
            let name = match impairment {
                Impairment::Paused => "paused",
                Impairment::Down => "down",
                Impairment::Partitioned => "partitioned",
            };
            bar(3, name.to_owned(), *span)
        }));
        events.extend(lane.writes.iter().map(|write| {
            let name = match (write.refused, write.does_harm) {
                (Some(_), _) => "rejects a request",
                (None, true) => "accepts a write that corrupts data",
                (None, false) => "accepts a write",
            };
            json!({ "ph": "i", "s": "p", "name": name, "pid": node, "tid": 0, "ts": micros(write.at_ns),
                    "args": { "token": write.token } })
        }));
    }
    let text = json!({ "displayTimeUnit": "ms", "traceEvents": events });
    serde_json::to_string(&text).expect("a JSON value always serialises") + "\n"
}

/// Adds a span for each operation, from invocation to completion.
fn operations(header: &Header, entries: &[Entry], events: &mut Vec<Value>) {
    let mut open = std::collections::BTreeMap::new();
    for entry in entries {
        let (op, outcome) = match &entry.event {
            Event::Invoke(op) => {
                open.insert(op.op, entry.time_ns);
                continue;
            }
            Event::Ok(op) => (op, "ok"),
            Event::Fail(op) => (op, "fail"),
            Event::Info(op) => (op, "info"),
            _ => continue,
        };
        let Some(invoked_ns) = open.remove(&op.op) else { continue };
        let node = header.workers[op.worker.0 as usize].node.0;
        // Use async events: a worker's operations can overlap, but `X` events on one track cannot.
        let event = |ph: &str, at_ns: u64| {
            json!({ "ph": ph, "cat": "operation", "id": op.op.0, "name": format!("{:?}", op.f).to_lowercase(),
                    "pid": node, "tid": 0, "ts": micros(at_ns), "args": { "outcome": outcome, "token": op.token } })
        };
        events.extend([event("b", invoked_ns), event("e", entry.time_ns)]);
    }
}

fn micros(ns: u64) -> f64 {
    ns as f64 / 1e3
}
