//! Carries the workers' requests to the ledger, with the delays and cuts that faults impose.
//!
//! The ledger and its fences are those of the simulation, and run in this process.

use std::time::{Duration, Instant};

use fencepost_checker::history::Nemesis;
use fencepost_models::base::rpc::Traced;
use fencepost_models::resources::ledger::{Ledger, Request};

use super::Run;
use super::state::{InFlight, Node, State};
use crate::live::plan::nanos;

/// Sends a request. A slow link or a `hold-message` fault delays it.
pub(super) fn send(run: &Run<'_>, state: &mut State, request: Traced<Request>) {
    let from = sender(&request);
    let mut due = Instant::now() + state.latency_of(from);
    let held_by = state.clients[request.worker.0 as usize].held_by;
    if let Some(fault) = held_by {
        // A fault holds one message, even if it has several targets.
        state
            .clients
            .iter_mut()
            .filter(|client| client.held_by == held_by)
            .for_each(|client| client.held_by = None);
        state.mark_fired(fault);
        state.record_fault(Nemesis::HoldMessage {
            from: run.id(from),
            to: run.id(Node::Ledger),
            op: Some(request.op),
        });
        // A fault without an end loses the message.
        let Some(delay_ns) = run.config.faults[fault].duration_ns else { return };
        due += nanos(delay_ns);
    }
    state.requests.push(InFlight { request, due, was_held: held_by.is_some() });
}

/// Executes the requests that have arrived. Returns the time until the next arrives, unless all are behind a cut.
pub(super) fn deliver(run: &Run<'_>, state: &mut State, ledger: &mut Ledger) -> Option<Duration> {
    loop {
        let (index, next) = next_arrival(state)?;
        if let Some(remaining) = next.due.checked_duration_since(Instant::now()) {
            return Some(remaining);
        }
        let InFlight { request, was_held, .. } = state.requests.remove(index);
        if was_held {
            let (from, to) = (run.id(sender(&request)), run.id(Node::Ledger));
            state.record_fault(Nemesis::DeliverMessage { from, to, op: Some(request.op) });
        }
        let (event, response) = ledger.handle(&request);
        state.record(event);
        state.responses.insert(request.op, response);
        run.changed.notify_all();
    }
}

/// Returns `true` if a request has arrived and awaits execution.
pub(super) fn has_arrivals(state: &State) -> bool {
    next_arrival(state).is_some_and(|(_, next)| next.due <= Instant::now())
}

/// Returns the request that is due first, with its index, among those that are not behind a cut.
fn next_arrival(state: &State) -> Option<(usize, &InFlight)> {
    let is_connected = |sent: &InFlight| !state.cuts.contains(&(sender(&sent.request), Node::Ledger));
    state.requests.iter().enumerate().filter(|(_, sent)| is_connected(sent)).min_by_key(|(_, sent)| sent.due)
}

fn sender(request: &Traced<Request>) -> Node {
    Node::Client(request.worker.0 as usize)
}
