//! Labels the messages of a run for the cluster view, and separates the ones that matter from heartbeats and polls.
//!
//! The simulator's log does not link a reply to its request. This module pairs them by connection and order. A message
//! that its model did not label is named after its operation in the history (`acquire`), or that operation's outcome
//! (`granted`).

use std::collections::BTreeMap;

use fencepost_checker::history::{Entry, Event, F};
use fencepost_models::recording::inspection::Observations;
use fencepost_sim::{Label, LoggedMessage};
use serde::Serialize;

use super::Time;

/// A message between two nodes.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Message {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) sent: Time,
    /// `None` if the message never arrived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) arrived: Option<Time>,
    pub(crate) label: &'static str,
    /// Whether it is a heartbeat, a poll or the reply to one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) heartbeat: bool,
}

/// An operation of the history.
#[derive(Clone, Copy)]
struct Operation {
    f: F,
    /// The time of its definite completion, and whether it succeeded.
    end: Option<(u64, bool)>,
}

/// One request of an acquire and its reply, as positions in the log.
#[derive(Clone, Copy)]
struct Attempt {
    request: usize,
    reply: Option<usize>,
    /// Whether the same acquire has already sent a request to this server.
    is_retry: bool,
}

/// Returns a labelled message for each logged one, in the same order.
pub(super) fn describe(entries: &[Entry], observed: &Observations) -> Vec<Message> {
    let (operations, logged) = (operations(entries), &observed.messages);
    let operation = |message: &LoggedMessage| operations.get(&message.operation?).copied();
    let mut messages: Vec<Message> = Vec::with_capacity(logged.len());
    // The requests that await a reply, by connection, sender and receiver.
    let mut open: BTreeMap<(Option<u32>, u32, u32), Vec<usize>> = BTreeMap::new();
    // The latest attempt of each acquire at each server.
    let mut attempts: BTreeMap<(Option<u64>, u32), Attempt> = BTreeMap::new();
    for (index, message) in logged.iter().enumerate() {
        let (from, to) = (message.from.0, message.to.0);
        let is_reply = message.operation.is_none() && matches!(message.label, None | Some(Label::Reply(_)));
        let requests = open.get_mut(&(message.connection, to, from));
        let request =
            requests.filter(|_| is_reply).and_then(|requests| take_request(requests, logged, message));
        // A reply to a heartbeat is a heartbeat too.
        let (label, heartbeat) = match (message.label, request) {
            (Some(Label::Named(label)), _) => (label, false),
            (Some(Label::Heartbeat(label)), _) => (label, true),
            (Some(Label::Reply(label)), _) => {
                (label, request.is_none_or(|request| messages[request].heartbeat))
            }
            (_, Some(request)) => {
                (outcome(operation(&logged[request]), message), messages[request].heartbeat)
            }
            _ => match operation(message) {
                Some(operation) => (name(operation.f), false),
                // The history has no operations for a session's own traffic.
                None if message.operation.is_some() => ("keepalive", true),
                None => ("message", false),
            },
        };
        let (sent, arrived) = (Time(message.sent_ns), message.arrived_ns.map(Time));
        messages.push(Message { from, to, sent, arrived, label, heartbeat });
        if let Some(request) = request {
            if let Some(attempt) = attempts.get_mut(&(logged[request].operation, from))
                && attempt.request == request
            {
                attempt.reply = Some(index);
            }
        } else if arrived.is_some() && !matches!(message.label, Some(Label::Reply(_))) {
            // Replies on a connection come in order, so only there must a heartbeat keep its place.
            if !heartbeat || message.label.is_none() || message.connection.is_some() {
                open.entry((message.connection, from, to)).or_default().push(index);
            }
        }
        if operation(message).is_some_and(|operation| operation.f == F::Acquire) {
            let earlier = attempts.get(&(message.operation, to)).copied();
            let attempt = Attempt { request: index, reply: None, is_retry: earlier.is_some() };
            attempts.insert((message.operation, to), attempt);
            // A retry that changed nothing and was followed by another is a poll.
            if let Some(Attempt { request, reply: Some(reply), is_retry: true }) = earlier
                && !has_changed(observed, &logged[request], &logged[reply])
            {
                (messages[request].heartbeat, messages[reply].heartbeat) = (true, true);
            }
        }
    }
    messages
}

/// Removes the request that `reply` answers: the oldest that has arrived. A labelled reply acknowledges all of these.
fn take_request(open: &mut Vec<usize>, logged: &[LoggedMessage], reply: &LoggedMessage) -> Option<usize> {
    let arrived =
        open.iter().take_while(|&&request| logged[request].arrived_ns <= Some(reply.sent_ns)).count();
    let answered = if reply.label.is_some() { arrived } else { arrived.min(1) };
    open.drain(..answered).next()
}

/// Returns `true` if the server's state changed between a request and its reply.
fn has_changed(observed: &Observations, request: &LoggedMessage, reply: &LoggedMessage) -> bool {
    let later =
        &observed.samples[observed.samples.partition_point(|sample| sample.time_ns <= request.sent_ns)..];
    later.iter().take_while(|sample| sample.time_ns <= reply.sent_ns).any(|sample| sample.node == request.to)
}

/// Returns the history's operations by ID. A completion replaces the invocation that was inserted before it.
fn operations(entries: &[Entry]) -> BTreeMap<u64, Operation> {
    let operation = |entry: &Entry| {
        let (op, end) = match &entry.event {
            Event::Invoke(op) => (op, None),
            Event::Ok(op) => (op, Some((entry.time_ns, true))),
            Event::Fail(op) => (op, Some((entry.time_ns, false))),
            _ => return None,
        };
        Some((op.op.0, Operation { f: op.f, end }))
    };
    let mut operations = BTreeMap::new();
    operations.extend(entries.iter().filter_map(operation));
    operations
}

/// Labels a reply with the outcome of its operation, if its arrival completed that.
fn outcome(operation: Option<Operation>, reply: &LoggedMessage) -> &'static str {
    let Some(Operation { f, end: Some((end_ns, succeeded)) }) = operation else { return "reply" };
    match (f, succeeded) {
        _ if reply.arrived_ns != Some(end_ns) => "reply",
        (F::Acquire, true) => "granted",
        (_, true) => "ok",
        (_, false) => "refused",
    }
}

fn name(f: F) -> &'static str {
    match f {
        F::Acquire => "acquire",
        F::Renew => "renew",
        F::Release => "release",
        F::Read => "read",
        F::Write => "write",
        F::Charge => "charge",
        F::Call => "call",
    }
}
