//! The state that the threads of a run share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use fencepost_checker::history::{Entry, Event, Nemesis, OpId};
use fencepost_models::base::rpc::Traced;
use fencepost_models::resources::ledger::{Request, Response};
use fencepost_servers::process;
use fencepost_sim::fault::{Fault, Trigger};

use super::Errors;
use crate::adapter::Adapter;
use crate::live::plan::is_at_stream;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Node {
    Server(usize),
    Ledger,
    Client(usize),
}

pub(super) struct State {
    pub started: Instant,
    pub entries: Vec<Entry>,
    pub clients: Vec<Client>,
    pub faults: Vec<FaultState>,
    /// The nodes that were killed or powered off, and have not restarted.
    pub down: BTreeSet<Node>,
    pub paused: BTreeMap<Node, Pause>,
    /// The directed links that are cut, once for each fault that cuts them.
    pub(crate) cuts: Vec<(Node, Node)>,
    /// The extra latency of each node's links.
    pub(crate) latency: BTreeMap<Node, Duration>,
    /// The requests on their way to the ledger.
    pub requests: Vec<InFlight>,
    /// The ledger's responses that their workers have not received.
    pub(crate) responses: BTreeMap<OpId, Response>,
    /// Whether the PostgreSQL standby has replaced the primary.
    pub(crate) is_promoted: bool,
    /// The longest time by which the machine woke a thread or restarted a server late.
    pub(crate) lag: Duration,
    /// The errors that adapters have reported. They do not stop the run.
    pub(crate) errors: Errors,
    /// The first failure of the harness or of a process, which stops the run.
    pub error: Option<process::Error>,
    pub(crate) is_over: bool,
    last_id: u64,
}

/// The pauses that are in effect on one node.
pub(super) struct Pause {
    /// The number of faults that pause it.
    pub(crate) depth: u32,
    /// The start of the first.
    pub since: Instant,
}

pub(super) struct Client {
    pub(crate) adapter: Arc<Adapter>,
    /// The number of times that the client was killed.
    pub(crate) deaths: u32,
    /// `holder` or `waiter`, with the time at which the client entered the role.
    pub(crate) role: Option<(&'static str, Instant)>,
    /// The total duration of its finished pauses.
    pub(crate) paused_for: Duration,
    /// The fault that will hold its next message to the ledger.
    pub(crate) held_by: Option<usize>,
    /// Whether it has finished or given up all its jobs.
    pub(crate) is_done: bool,
    /// Whether a permanent fault stopped it.
    pub(crate) is_gone: bool,
}

#[derive(Default)]
pub(super) struct FaultState {
    /// The number of times that the point or event of its trigger occurred.
    pub occurrences: i64,
    /// The client that triggered the fault.
    pub triggered_by: Option<usize>,
    /// Whether a worker waits for the fault to begin.
    pub is_awaited: bool,
    pub has_fired: bool,
}

/// A request on its way to the ledger.
pub(super) struct InFlight {
    pub request: Traced<Request>,
    /// The time at which it arrives.
    pub due: Instant,
    /// Whether a `hold-message` fault has delayed it.
    pub was_held: bool,
}

impl State {
    pub fn new(adapters: Vec<Arc<Adapter>>, faults: &[Fault]) -> State {
        let client = |adapter| Client {
            adapter,
            deaths: 0,
            role: None,
            paused_for: Duration::ZERO,
            held_by: None,
            is_done: false,
            is_gone: false,
        };
        let fault = |fault: &Fault| {
            // The workers do not start until such a fault is in place.
            let is_initial = fault.trigger == Trigger::Time { ns: 0 } || is_at_stream(fault);
            FaultState { is_awaited: is_initial, ..FaultState::default() }
        };
        State {
            started: Instant::now(),
            entries: Vec::new(),
            clients: adapters.into_iter().map(client).collect(),
            faults: faults.iter().map(fault).collect(),
            down: BTreeSet::new(),
            paused: BTreeMap::new(),
            cuts: Vec::new(),
            latency: BTreeMap::new(),
            requests: Vec::new(),
            responses: BTreeMap::new(),
            is_promoted: false,
            lag: Duration::ZERO,
            errors: Errors::default(),
            error: None,
            is_over: false,
            last_id: 0,
        }
    }

    pub fn record(&mut self, event: Event) {
        let (index, time_ns) = (self.entries.len() as u64, self.time_ns(Instant::now()));
        self.entries.push(Entry { index, time_ns, event });
    }

    pub(crate) fn record_fault(&mut self, fault: Nemesis) {
        self.record(Event::Nemesis(fault));
    }

    /// Converts an instant to the time of the history.
    pub fn time_ns(&self, at: Instant) -> u64 {
        at.saturating_duration_since(self.started).as_nanos() as u64
    }

    /// Allocates the ID of an operation, grant or debit.
    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Counts a fault as fired, unless it came so late that no two clients could still contend.
    pub(crate) fn mark_fired(&mut self, fault: usize) {
        self.faults[fault].has_fired |= self.clients.iter().filter(|client| !client.is_done).count() > 1;
    }

    pub(crate) fn is_running(&self, node: Node) -> bool {
        !self.down.contains(&node) && !self.paused.contains_key(&node)
    }

    pub(crate) fn latency_of(&self, node: Node) -> Duration {
        self.latency.get(&node).copied().unwrap_or_default()
    }

    /// Returns the live clients that have `role`, in the order in which they entered it.
    pub(crate) fn clients_in(&self, role: &str) -> Vec<Node> {
        let since = |client: &Client| match role {
            "client" => Some(self.started),
            _ => client.role.filter(|(current, _)| *current == role).map(|(_, entered)| entered),
        };
        let members = self
            .clients
            .iter()
            .enumerate()
            .filter_map(|(index, client)| Some((since(client)?, Node::Client(index))));
        BTreeSet::from_iter(members)
            .into_iter()
            .map(|(_, node)| node)
            .filter(|node| !self.down.contains(node))
            .collect()
    }
}
