//! The requests and responses of the clients' operations, as events that can trigger faults.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use fencepost_checker::history::{Event, F, NodeId, OpId, Worker};
use fencepost_sim::fault::Trigger;
use fencepost_sim::{Outgoing, World};

use crate::base::fault_targets::is_message_event;
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;

/// A request or a response of an operation that is in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkedMessage {
    /// The event that the message marks, such as `renew-request`.
    pub event: &'static str,
    /// Whether the client sent it.
    pub is_request: bool,
    /// The operation.
    pub op: OpId,
    /// The node that the client talks to.
    pub server: NodeId,
    /// The true time at which the message was sent, in nanoseconds.
    pub time_ns: u64,
}

pub(super) type Log = Rc<RefCell<Vec<MarkedMessage>>>;

/// Marks the messages of a run, if a fault or a log needs that.
pub(super) fn mark(
    world: &mut World,
    recorder: &Rc<Recorder>,
    config: &RunConfig,
    workers: &[Worker],
    log: Option<Log>,
) {
    let is_at_message =
        |when: &Trigger| matches!(when, Trigger::Event { name, .. } if is_message_event(name));
    if log.is_none() && !config.faults.iter().any(|fault| is_at_message(&fault.trigger)) {
        return;
    }
    let mut marker = Marker {
        recorder: recorder.clone(),
        clients: workers.iter().map(|worker| worker.node).collect(),
        entries_read: 0,
        open: BTreeMap::new(),
        latest: BTreeMap::new(),
    };
    world.mark_messages(move |message| {
        let marked = marker.classify(message)?;
        if let Some(log) = &log {
            log.borrow_mut().push(marked);
        }
        Some(marked.event)
    });
}

struct Marker {
    recorder: Rc<Recorder>,
    clients: Vec<NodeId>,
    entries_read: usize,
    /// The operations in progress. A library's heartbeats can carry the ID of one that has completed.
    open: BTreeMap<OpId, F>,
    /// The operation of the latest request on each connection. Responses carry no ID.
    latest: BTreeMap<u32, (OpId, F)>,
}

impl Marker {
    fn classify(&mut self, message: &Outgoing) -> Option<MarkedMessage> {
        let [from, to] = [message.from, message.to].map(|node| NodeId(node.0));
        let is_request = self.clients.contains(&from);
        if is_request {
            self.read_history();
            match message.operation.map(OpId).and_then(|op| Some((op, *self.open.get(&op)?))) {
                Some(operation) => self.latest.insert(message.connection, operation),
                None => self.latest.remove(&message.connection),
            };
        }
        let (op, f) = *self.latest.get(&message.connection)?;
        let [request, response] = match f {
            F::Acquire => ["acquire-request", "acquire-response"],
            F::Renew => ["renew-request", "renew-response"],
            F::Release => ["release-request", "release-response"],
            F::Read => ["read-request", "read-response"],
            F::Write | F::Charge => ["write-request", "write-response"],
            F::Call => return None,
        };
        let (event, server) = if is_request { (request, to) } else { (response, from) };
        Some(MarkedMessage { event, is_request, op, server, time_ns: self.recorder.probe().now_ns() })
    }

    fn read_history(&mut self) {
        let entries = self.recorder.entries();
        for entry in &entries[self.entries_read..] {
            match &entry.event {
                Event::Invoke(op) => drop(self.open.insert(op.op, op.f)),
                Event::Ok(op) | Event::Fail(op) | Event::Info(op) => drop(self.open.remove(&op.op)),
                _ => {}
            }
        }
        self.entries_read = entries.len();
    }
}
