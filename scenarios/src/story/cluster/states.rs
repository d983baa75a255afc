//! Computes the state of each node over time, for the cluster view.
//!
//! [`Replay`] goes through the history and the servers' own reports in time order. The history determines the state of
//! clients and resources, and every node's faults. A server's state is its latest report or, if it makes none, the
//! grant that the history records for it. Each difference from a node's previous state becomes a [`StateChange`].

use std::collections::BTreeMap;

use fencepost_checker::Chronicle;
use fencepost_checker::history::{
    Apply, DebitId, Entry, Event, F, Header, Hold, Nemesis, NodeId, Op, ResourceId, Value, WorkerId, compact,
};
use fencepost_models::recording::inspection::{LogEntry, Observations, Sample};
use serde::Serialize;

use super::Time;

/// The name shown for an owner whose client cannot be identified.
const UNKNOWN: &str = "unknown";

/// A node's state from a moment on.
#[derive(Clone, Debug, Serialize)]
pub(super) struct StateChange {
    pub(super) at: Time,
    pub(super) node: u32,
    #[serde(flatten)]
    pub(super) state: State,
}

/// Declares a struct whose fields are serialized only if they apply.
macro_rules! optional_fields {
    (struct $name:ident { $($(#[$doc:meta])* $field:ident: $type:ty,)* }) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
        pub(super) struct $name { $($(#[$doc])* #[serde(skip_serializing_if = "Option::is_none")] $field: Option<$type>,)* }
    };
}

optional_fields! {
    struct State {
        /// `up`, `down`, `paused` or `busy`.
        status: &'static str,
        /// The sum of the steps of its wall clock, in microseconds.
        clock: i64,
        /// The role that a server reports. For a client, it is `holder`, `waiting` or `idle`.
        role: &'static str,
        leads: bool,
        /// The client to which a server has granted the lock.
        owner: String,
        token: u64,
        /// The expiry of a server's grant, or the deadline of a client.
        expires: Time,
        /// Whether the grant is committed or, with a primary and replicas, whether another of them has it.
        replicated: bool,
        synced: bool,
        /// The Raft term.
        term: u64,
        log: Vec<Logged>,
        balance: i64,
        debits: usize,
        highest_token: u64,
    }
}

/// An entry of a Raft log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Logged {
    index: u64,
    term: u64,
    label: String,
    committed: bool,
}

/// The current state of a node, and the facts from which it is derived.
#[derive(Clone, Default)]
struct Node<'a> {
    state: State,
    /// The position in `changes` of its latest change.
    latest: Option<usize>,
    is_down: bool,
    is_paused: bool,
    is_busy: bool,
    stepped_ns: i64,
    /// Whether it reports its own state at any time in the run.
    reports: bool,
    /// Its latest report.
    sample: Option<&'a Sample>,
    /// The grant that it believes to hold or, on a server that reports nothing, has granted.
    hold: Option<Hold>,
    is_acquiring: bool,
}

/// The state of all nodes at one point of the run, and their changes up to it.
#[derive(Default)]
struct Replay<'a> {
    nodes: Vec<Node<'a>>,
    changes: Vec<StateChange>,
    /// The name of each grant's client.
    clients: BTreeMap<Hold, &'a str>,
    /// The token that the service issued with each grant.
    tokens: BTreeMap<Hold, u64>,
    /// The number of debits in the write that added each debit.
    lengths: BTreeMap<DebitId, usize>,
}

/// Returns the changes of all nodes, in chronological order.
pub(super) fn changes(header: &Header, entries: &[Entry], observed: &Observations) -> Vec<StateChange> {
    let mut replay = Replay::new(header, entries, observed);
    // The starts (`true`) and ends of beliefs, by the index of their entry.
    let mut beliefs: BTreeMap<u64, Vec<(WorkerId, Hold, bool)>> = BTreeMap::new();
    for grant in &Chronicle::of(header, entries).grants {
        for belief in &grant.believed {
            beliefs.entry(belief.from.index).or_default().push((belief.worker, grant.hold, true));
            if let Some((to, _)) = belief.to {
                beliefs.entry(to.index).or_default().push((belief.worker, grant.hold, false));
            }
        }
    }
    let mut samples = observed.samples.iter().peekable();
    for entry in entries {
        while let Some(sample) = samples.next_if(|sample| sample.time_ns < entry.time_ns) {
            replay.report(sample);
        }
        for &(worker, hold, begins) in beliefs.get(&entry.index).into_iter().flatten() {
            let node = &mut replay.nodes[client(header, worker)];
            if begins || node.hold == Some(hold) {
                (node.hold, node.state.token, node.state.expires) = (begins.then_some(hold), None, None);
            }
        }
        replay.apply(header, &entry.event, entry.time_ns);
        replay.publish(header, entry.time_ns);
    }
    samples.for_each(|sample| replay.report(sample));
    replay.changes
}

/// Returns the index of the node on which a worker runs.
fn client(header: &Header, worker: WorkerId) -> usize {
    header.workers[worker.0 as usize].node.0 as usize
}

/// Returns the name of the client whose message reached a server at the instant of its report.
fn requester<'a>(header: &'a Header, observed: &Observations, sample: &Sample) -> Option<&'a str> {
    let sent = observed.messages.partition_point(|message| message.sent_ns <= sample.time_ns);
    let request = observed.messages[..sent]
        .iter()
        .rfind(|message| message.to == sample.node && message.arrived_ns == Some(sample.time_ns))?;
    let sender = header.workers.iter().find(|worker| worker.node.0 == request.from.0)?;
    Some(&header.nodes[sender.node.0 as usize])
}

impl<'a> Replay<'a> {
    /// Identifies the client and token of every grant, and records each node's initial state.
    fn new(header: &'a Header, entries: &[Entry], observed: &Observations) -> Self {
        let mut replay = Replay { nodes: vec![Node::default(); header.nodes.len()], ..Replay::default() };
        for entry in entries {
            match &entry.event {
                Event::Invoke(Op { hold: Some(hold), worker, .. }) => {
                    replay.clients.entry(*hold).or_insert(&header.nodes[client(header, *worker)]);
                }
                Event::Grant(tenure) => replay.tokens.extend(tenure.token.map(|token| (tenure.hold, token))),
                _ => {}
            }
        }
        for sample in &observed.samples {
            replay.nodes[sample.node.0 as usize].reports = true;
            // An attempt that reaches only a minority is not in the history, but its request has just arrived.
            if let Some(hold) = sample.state.owner.filter(|hold| !replay.clients.contains_key(hold)) {
                replay.clients.insert(hold, requester(header, observed, sample).unwrap_or(UNKNOWN));
            }
        }
        for (id, resource) in (0..).zip(&header.resources) {
            if let Some(state) = replay.resource(header, ResourceId(id)) {
                (state.balance, state.debits) = (Some(resource.balance), Some(0));
            }
        }
        replay.publish(header, 0);
        replay
    }

    /// Returns the state of the node that bears a resource's name.
    fn resource(&mut self, header: &Header, id: ResourceId) -> Option<&mut State> {
        let node = header.nodes.iter().position(|name| *name == header.resources[id.0 as usize].name)?;
        Some(&mut self.nodes[node].state)
    }

    /// Returns the number of debits in a list, which a compact history may abbreviate to an earlier write and the rest.
    fn length(&self, debits: &[DebitId]) -> usize {
        match compact::tail(debits) {
            Some([base, rest @ ..]) => self.lengths.get(base).copied().unwrap_or(1) + rest.len(),
            _ => debits.len(),
        }
    }

    /// Updates the nodes with an event of the history.
    fn apply(&mut self, header: &Header, event: &Event, now_ns: u64) {
        match event {
            Event::Invoke(op) | Event::Ok(op) | Event::Fail(op) | Event::Info(op) => {
                if let Some(Value::Write(write)) = &op.value {
                    self.lengths.insert(write.debit.id, self.length(&write.debits));
                }
                let node = &mut self.nodes[client(header, op.worker)];
                if op.f == F::Acquire {
                    node.is_acquiring = matches!(event, Event::Invoke(_));
                }
                if matches!((event, op.f), (Event::Ok(_), F::Acquire | F::Renew)) && node.hold == op.hold {
                    node.state.token = op.token.or(node.state.token);
                    // The idle timeout of a session is no lease.
                    let is_lease = op.ttl_ns != Some(0) && header.locks.iter().all(|lock| !lock.by_session);
                    node.state.expires = op.deadline_ns.map(Time).filter(|_| is_lease);
                }
            }
            Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) => {
                let expires = tenure.ttl_ns.filter(|_| !matches!(event, Event::Revive(_)));
                self.set_grant(
                    tenure.server,
                    Some(tenure.hold),
                    expires.map(|ns| Time(now_ns.saturating_add(ns))),
                );
            }
            Event::End(end) if self.nodes[end.server.0 as usize].hold == Some(end.hold) => {
                self.set_grant(end.server, None, None);
            }
            Event::Apply(apply) => self.apply_request(header, apply),
            Event::Recover(recover) => {
                let debits = Some(self.length(&recover.record.debits));
                if let Some(state) = self.resource(header, recover.resource) {
                    (state.balance, state.debits, state.highest_token) =
                        (Some(recover.record.balance), debits, recover.bar);
                }
            }
            Event::Nemesis(fault) => self.apply_fault(fault),
            _ => {}
        }
    }

    /// Follows the history for a server that does not report its state.
    fn set_grant(&mut self, server: NodeId, hold: Option<Hold>, expires: Option<Time>) {
        let (owner, token) = self.owner(hold);
        let node = &mut self.nodes[server.0 as usize];
        if !node.reports {
            (node.hold, node.state.owner, node.state.token, node.state.expires) =
                (hold, owner, token, expires);
        }
    }

    /// Returns the name of a grant's client, and its token.
    fn owner(&self, hold: Option<Hold>) -> (Option<String>, Option<u64>) {
        let name = |hold| self.clients.get(&hold).map_or(UNKNOWN, |name| name).to_owned();
        (hold.map(name), hold.and_then(|hold| self.tokens.get(&hold).copied()))
    }

    /// Updates a resource with a request that it has accepted.
    fn apply_request(&mut self, header: &Header, apply: &Apply) {
        let written = match &apply.value {
            Some(Value::Write(write)) => Some((write.balance, self.length(&write.debits))),
            _ => None,
        };
        let Some(state) = self.resource(header, apply.resource) else { return };
        state.highest_token = apply.bar_after;
        if let Some((balance, debits)) = written {
            (state.balance, state.debits) = (Some(balance), Some(debits));
        } else if let Some(Value::Charge(charge)) = &apply.value {
            state.balance = state.balance.map(|balance| balance.saturating_sub(charge.debit.amount));
            state.debits = state.debits.map(|debits| debits + 1);
        }
    }

    fn apply_fault(&mut self, fault: &Nemesis) {
        let nodes = &mut self.nodes;
        match *fault {
            Nemesis::Stop { node, .. } | Nemesis::Resume { node } => {
                nodes[node.0 as usize].is_paused = matches!(fault, Nemesis::Stop { .. });
            }
            Nemesis::Busy { node } | Nemesis::Yield { node } => {
                nodes[node.0 as usize].is_busy = matches!(fault, Nemesis::Busy { .. });
            }
            Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node } => {
                let node = &mut nodes[node.0 as usize];
                (node.is_down, node.is_paused, node.is_busy, node.is_acquiring) = (true, false, false, false);
            }
            Nemesis::Restart { node } => nodes[node.0 as usize].is_down = false,
            Nemesis::ClockStep { node, by_ns } => {
                let stepped_ns = &mut nodes[node.0 as usize].stepped_ns;
                *stepped_ns = stepped_ns.saturating_add(by_ns);
            }
            _ => {}
        }
    }

    /// Replaces a server's state with its report, and records the resulting changes.
    fn report(&mut self, sample: &'a Sample) {
        let (reported, id) = (&sample.state, sample.node.0 as usize);
        let logged = |entry: &LogEntry| {
            let client = entry.hold.and_then(|hold| self.clients.get(&hold));
            let label =
                client.map_or_else(|| entry.label.to_owned(), |name| format!("{} {name}", entry.label));
            Logged { index: entry.index, term: entry.term, label, committed: entry.is_committed }
        };
        let (owner, token) = self.owner(reported.owner);
        self.nodes[id].state = State {
            role: reported.role,
            leads: reported.leads.then_some(true),
            owner,
            token,
            expires: sample.expires_ns.map(Time),
            // A member applies only committed entries.
            replicated: reported.owner.and(reported.raft.as_ref()).map(|_| true),
            synced: reported.synced,
            term: reported.raft.as_ref().map(|raft| raft.term),
            log: reported.raft.as_ref().map(|raft| raft.log.iter().map(logged).collect()),
            ..State::default()
        };
        self.nodes[id].sample = Some(sample);
        // With a primary and replicas, one server's report can change whether the others' grant is replicated.
        let stored_grant = |node: &Node<'_>| match node.state.role {
            Some("primary" | "replica" | "standby") => node.sample?.state.owner,
            _ => None,
        };
        for id in 0..self.nodes.len() {
            if let Some(hold) = stored_grant(&self.nodes[id]) {
                let copies = self.nodes.iter().filter(|other| stored_grant(other) == Some(hold)).count();
                self.nodes[id].state.replicated = Some(copies > 1);
            }
            self.publish_node(id, sample.time_ns);
        }
    }

    /// Derives the clients' roles, and records the state of every node that has changed.
    fn publish(&mut self, header: &Header, now_ns: u64) {
        for worker in &header.workers {
            let node = &mut self.nodes[worker.node.0 as usize];
            let role = if node.hold.is_some() {
                "holder"
            } else if node.is_acquiring {
                "waiting"
            } else {
                "idle"
            };
            node.state.role = (!node.is_down).then_some(role);
        }
        (0..self.nodes.len()).for_each(|id| self.publish_node(id, now_ns));
    }

    /// Records a node's state if it has changed. Only the last of simultaneous changes is kept.
    fn publish_node(&mut self, id: usize, now_ns: u64) {
        let node = &mut self.nodes[id];
        node.state.status = Some(match node {
            Node { is_down: true, .. } => "down",
            Node { is_paused: true, .. } => "paused",
            Node { is_busy: true, .. } => "busy",
            _ => "up",
        });
        node.state.clock = Some(node.stepped_ns / 1_000).filter(|us| *us != 0);
        match node.latest.map(|latest| &mut self.changes[latest]) {
            Some(latest) if latest.state == node.state => {}
            Some(latest) if latest.at.0 == now_ns => latest.state = node.state.clone(),
            _ => {
                node.latest = Some(self.changes.len());
                self.changes.push(StateChange {
                    at: Time(now_ns),
                    node: id as u32,
                    state: node.state.clone(),
                });
            }
        }
    }
}
