//! Merges the history and the servers' reports into the changes of each node's state.

use std::collections::BTreeMap;

use fencepost_checker::Chronicle;
use fencepost_checker::history::{
    Apply, DebitId, Entry, Event, F, Header, Hold, Nemesis, NodeId, Op, ResourceId, Value, WorkerId, compact,
};
use fencepost_models::recording::inspection::{LogEntry, Observations, Sample};
use serde::Serialize;

use super::Time;

const UNKNOWN: &str = "unknown";

/// A node's state from a moment on.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Change {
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
        status: &'static str,
        /// The sum of the steps of its wall clock, in microseconds.
        clock: i64,
        role: &'static str,
        leads: bool,
        owner: String,
        token: u64,
        expires: Time,
        /// Whether the grant is committed or, with a primary and replicas, whether another of them has it.
        replicated: bool,
        synced: bool,
        term: u64,
        log: Vec<Logged>,
        balance: i64,
        debits: usize,
        highest_token: u64,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Logged {
    index: u64,
    term: u64,
    label: String,
    committed: bool,
}

#[derive(Clone, Default)]
struct Node<'a> {
    state: State,
    /// The position in `changes` of its latest change.
    latest: Option<usize>,
    is_down: bool,
    is_paused: bool,
    is_busy: bool,
    stepped_ns: i64,
    /// Whether it reports its own state, and its latest report.
    reports: bool,
    sample: Option<&'a Sample>,
    /// The grant that it believes to hold or, on a server that reports nothing, has granted.
    hold: Option<Hold>,
    is_acquiring: bool,
}

#[derive(Default)]
struct Replay<'a> {
    nodes: Vec<Node<'a>>,
    changes: Vec<Change>,
    /// The client of each grant, and the token that the service issued with it.
    clients: BTreeMap<Hold, &'a str>,
    tokens: BTreeMap<Hold, u64>,
    /// The number of debits in the write that added each debit.
    lengths: BTreeMap<DebitId, usize>,
}

pub(super) fn changes(header: &Header, entries: &[Entry], observed: &Observations) -> Vec<Change> {
    let mut replay = Replay::new(header, entries, observed);
    // The starts and ends of beliefs, by the index of their entry.
    let mut beliefs: BTreeMap<u64, Vec<(WorkerId, Hold, bool)>> = BTreeMap::new();
    for grant in &Chronicle::of(header, entries).grants {
        for it in &grant.believed {
            beliefs.entry(it.from.index).or_default().push((it.worker, grant.hold, true));
            if let Some((to, _)) = it.to {
                beliefs.entry(to.index).or_default().push((it.worker, grant.hold, false));
            }
        }
    }
    let mut samples = observed.samples.iter().peekable();
    for entry in entries {
        while let Some(sample) = samples.next_if(|it| it.time_ns < entry.time_ns) {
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

fn client(header: &Header, worker: WorkerId) -> usize {
    header.workers[worker.0 as usize].node.0 as usize
}

impl<'a> Replay<'a> {
    fn new(header: &'a Header, entries: &[Entry], observed: &Observations) -> Self {
        let mut replay = Replay { nodes: vec![Node::default(); header.nodes.len()], ..Replay::default() };
        for entry in entries {
            match &entry.event {
                Event::Invoke(Op { hold: Some(hold), worker, .. }) => {
                    replay.clients.entry(*hold).or_insert(&header.nodes[client(header, *worker)]);
                }
                Event::Grant(it) => replay.tokens.extend(it.token.map(|token| (it.hold, token))),
                _ => {}
            }
        }
        for sample in &observed.samples {
            replay.nodes[sample.node.0 as usize].reports = true;
            // An attempt that reaches only a minority is not in the history, but its request has just arrived.
            if let Some(hold) = sample.state.owner.filter(|it| !replay.clients.contains_key(it)) {
                let sent = &observed.messages
                    [..observed.messages.partition_point(|it| it.sent_ns <= sample.time_ns)];
                let request =
                    sent.iter().rfind(|it| (it.to, it.arrived_ns) == (sample.node, Some(sample.time_ns)));
                let sender =
                    request.and_then(|it| header.workers.iter().find(|worker| worker.node.0 == it.from.0));
                replay.clients.insert(hold, sender.map_or(UNKNOWN, |it| &header.nodes[it.node.0 as usize]));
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

    fn resource(&mut self, header: &Header, id: ResourceId) -> Option<&mut State> {
        let node = header.nodes.iter().position(|name| *name == header.resources[id.0 as usize].name)?;
        Some(&mut self.nodes[node].state)
    }

    fn length(&self, debits: &[DebitId]) -> usize {
        match compact::tail(debits) {
            Some([base, rest @ ..]) => self.lengths.get(base).copied().unwrap_or(1) + rest.len(),
            _ => debits.len(),
        }
    }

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
                    let is_lease = op.ttl_ns != Some(0) && header.locks.iter().all(|it| !it.by_session);
                    node.state.expires = op.deadline_ns.map(Time).filter(|_| is_lease);
                }
            }
            Event::Grant(it) | Event::Renew(it) | Event::Revive(it) => {
                let expires = it.ttl_ns.filter(|_| !matches!(event, Event::Revive(_)));
                self.set_grant(it.server, Some(it.hold), expires.map(|ns| Time(now_ns.saturating_add(ns))));
            }
            Event::End(end) if self.nodes[end.server.0 as usize].hold == Some(end.hold) => {
                self.set_grant(end.server, None, None);
            }
            Event::Apply(apply) => self.book(header, apply),
            Event::Recover(it) => {
                let debits = Some(self.length(&it.record.debits));
                if let Some(state) = self.resource(header, it.resource) {
                    (state.balance, state.debits, state.highest_token) =
                        (Some(it.record.balance), debits, it.bar);
                }
            }
            Event::Nemesis(fault) => self.inject(fault),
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

    fn owner(&self, hold: Option<Hold>) -> (Option<String>, Option<u64>) {
        let name = |hold| self.clients.get(&hold).map_or(UNKNOWN, |name| name).to_owned();
        (hold.map(name), hold.and_then(|hold| self.tokens.get(&hold).copied()))
    }

    fn book(&mut self, header: &Header, apply: &Apply) {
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

    fn inject(&mut self, fault: &Nemesis) {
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
        let copy = |node: &Node<'_>| {
            node.sample?
                .state
                .owner
                .filter(|_| matches!(node.state.role, Some("primary" | "replica" | "standby")))
        };
        for id in 0..self.nodes.len() {
            if let Some(hold) = copy(&self.nodes[id]) {
                let copies = self.nodes.iter().filter(|other| copy(other) == Some(hold)).count();
                self.nodes[id].state.replicated = Some(copies > 1);
            }
            self.publish_node(id, sample.time_ns);
        }
    }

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
        let impairments = [(node.is_down, "down"), (node.is_paused, "paused"), (node.is_busy, "busy")];
        node.state.status = Some(impairments.into_iter().find(|it| it.0).map_or("up", |it| it.1));
        node.state.clock = Some(node.stepped_ns / 1_000).filter(|us| *us != 0);
        match node.latest.map(|latest| &mut self.changes[latest]) {
            Some(latest) if latest.state == node.state => {}
            Some(latest) if latest.at.0 == now_ns => latest.state = node.state.clone(),
            _ => {
                node.latest = Some(self.changes.len());
                self.changes.push(Change { at: Time(now_ns), node: id as u32, state: node.state.clone() });
            }
        }
    }
}
