//! The state of every node and the messages between them, throughout one run.
//!
//! Servers report their own state. Clients, the ledger and faults are read from the history, so they agree with the
//! checker. The servers of a custom lock, which report nothing, show the grants that the history records for them.

mod messages;
mod states;

use fencepost_checker::history::{Entry, Event, Header, Nemesis};
use fencepost_models::catalogue::LOCKS;
use fencepost_models::catalogue::roles::NodeRole;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_models::recording::inspection::Sample;
use serde::{Serialize, Serializer};

pub(crate) use messages::Message;
use states::StateChange;

/// The maximum number of messages in one window. The others are only counted.
const MESSAGES_MAX: usize = 1_500;
/// The maximum number of changes of state in one window. Later ones are cut off.
const CHANGES_MAX: usize = 4_000;

/// The maximum number of entries in a history whose run is simulated again to observe it.
const OBSERVED_MAX: usize = 50_000;

/// The [`Node::kind`] of a lock server.
const SERVER: &str = "server";

/// The observations of one run.
#[derive(Clone, Debug)]
pub struct Cluster {
    nodes: Vec<Node>,
    changes: Vec<StateChange>,
    cuts: Vec<Cut>,
    /// The messages in send order.
    pub(crate) messages: Vec<Message>,
    /// The number of later messages that were not logged.
    unlogged: u64,
    /// The reports of the servers, in chronological order.
    pub(crate) samples: Vec<Sample>,
}

#[derive(Clone, Debug, Serialize)]
struct Node {
    name: String,
    /// `client`, `resource`, `proxy`, `monitor` or `server`.
    kind: &'static str,
}

/// A period in which packets from `a` to `b` are dropped.
#[derive(Clone, Debug, Serialize)]
struct Cut {
    a: u32,
    b: u32,
    from: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<Time>,
}

/// True time in nanoseconds, serialized in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Time(pub(crate) u64);

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(self.0 / 1_000)
    }
}

/// The JSON form of part of a run.
#[derive(Serialize)]
struct Window<'a> {
    nodes: &'a [Node],
    states: Vec<StateChange>,
    messages: Vec<&'a Message>,
    cuts: Vec<&'a Cut>,
    /// The number of messages that are missing from `messages`.
    omitted: u64,
    /// The time from which states are missing, because the window has too many.
    #[serde(skip_serializing_if = "Option::is_none")]
    truncated: Option<Time>,
}

/// Simulates a run and observes it. The history equals that of [`run::run_compact`].
pub fn record(config: &RunConfig) -> (RunOutput, Cluster) {
    let (output, observed) = run::run_compact_inspected(config);
    let RunOutput { header, entries, .. } = &output;
    let cluster = Cluster {
        nodes: nodes(header),
        changes: states::changes(header, entries, &observed),
        cuts: cuts(entries),
        messages: messages::describe(entries, &observed),
        unlogged: observed.unlogged,
        samples: observed.samples,
    };
    (output, cluster)
}

/// Simulates a finished run again to observe it. Returns `None` if it is too long, or `config` does not repeat it.
pub(crate) fn observe(config: &RunConfig, output: &RunOutput) -> Option<Cluster> {
    let (again, cluster) = (output.entries.len() <= OBSERVED_MAX).then(|| record(config))?;
    (again.engine_digest == output.engine_digest).then_some(cluster)
}

/// Returns `true` if the lock service of a run has more than one server.
pub(crate) fn has_several_servers(header: &Header) -> bool {
    nodes(header).iter().filter(|node| node.kind == SERVER).count() > 1
}

impl Cluster {
    pub(crate) fn is_server(&self, node: u32) -> bool {
        self.nodes[node as usize].kind == SERVER
    }

    /// Returns a window as JSON: the state of every node at `from_ns`, then the changes, messages and partitions up to
    /// `to_ns`. Its times are in microseconds. It is safe to embed in a `script` element.
    pub fn to_json(&self, from_ns: u64, to_ns: u64) -> String {
        let (before, later) =
            self.changes.split_at(self.changes.partition_point(|change| change.at.0 <= from_ns));
        let within = &later[..later.partition_point(|change| change.at.0 <= to_ns)];
        let initial =
            (0..self.nodes.len() as u32).filter_map(|node| before.iter().rfind(|change| change.node == node));
        let initial = initial.map(|change| StateChange { at: Time(from_ns), ..change.clone() });
        let (messages, omitted) = self.messages_within(from_ns, to_ns);
        let is_cut = |cut: &&Cut| cut.from.0 <= to_ns && cut.to.is_none_or(|to| to.0 >= from_ns);
        let window = Window {
            nodes: &self.nodes,
            states: initial.chain(within.iter().take(CHANGES_MAX).cloned()).collect(),
            messages,
            cuts: self.cuts.iter().filter(is_cut).collect(),
            omitted,
            truncated: within.get(CHANGES_MAX).map(|change| change.at),
        };
        serde_json::to_string(&window).expect("a window is plain data").replace('<', "\\u003c")
    }

    /// Returns the messages to show, and the number of others. Heartbeats are thinned out evenly before any other goes.
    fn messages_within(&self, from_ns: u64, to_ns: u64) -> (Vec<&Message>, u64) {
        let sent = self.messages.partition_point(|message| message.sent.0 <= to_ns);
        let within = || {
            self.messages[..sent]
                .iter()
                .filter(|message| message.arrived.unwrap_or(message.sent).0 >= from_ns)
        };
        let (total, heartbeats) = (within().count(), within().filter(|message| message.heartbeat).count());
        let room = MESSAGES_MAX.saturating_sub(total - heartbeats);
        // Keeping a heartbeat whenever `seen * room / heartbeats` grows spreads `room` of them evenly.
        let mut seen = 0;
        let is_kept = |message: &&Message| {
            seen += usize::from(message.heartbeat);
            !message.heartbeat || seen * room / heartbeats > (seen - 1) * room / heartbeats
        };
        let kept: Vec<_> = within().filter(is_kept).take(MESSAGES_MAX).collect();
        // The unlogged messages follow the last logged one, so they count only for a window that reaches it.
        let unlogged = if sent == self.messages.len() { self.unlogged } else { 0 };
        let omitted = (total - kept.len()) as u64 + unlogged;
        (kept, omitted)
    }
}

/// Classifies the nodes of a run.
fn nodes(header: &Header) -> Vec<Node> {
    /// Returns the name up to its first hyphen: `redis` for `redis-1`.
    fn stem(name: &str) -> &str {
        name.split('-').next().unwrap_or(name)
    }
    // A built-in family lists its lock servers first. Any other server, such as a Sentinel, only monitors them.
    let is_lock_server = |name: &str| {
        LOCKS
            .iter()
            .filter_map(|lock| lock.family.fault_targets.nodes.first())
            .any(|first| stem(first.name) == name)
    };
    let server_stem = header.nodes.iter().map(|name| stem(name)).find(|name| is_lock_server(name));
    let node = |(name, role): (&String, NodeRole)| {
        let kind = match role {
            NodeRole::Client => "client",
            NodeRole::Ledger | NodeRole::Downstream => "resource",
            NodeRole::Pooler => "proxy",
            NodeRole::Server if server_stem.is_some_and(|server| server != stem(name)) => "monitor",
            NodeRole::Server => SERVER,
        };
        Node { name: name.clone(), kind }
    };
    header.nodes.iter().zip(NodeRole::all(header)).map(node).collect()
}

/// Pairs each cut of a link with its healing.
fn cuts(entries: &[Entry]) -> Vec<Cut> {
    let mut cuts = Vec::new();
    for entry in entries {
        match entry.event {
            Event::Nemesis(Nemesis::Cut { from, to }) => {
                cuts.push(Cut { a: from.0, b: to.0, from: Time(entry.time_ns), to: None });
            }
            Event::Nemesis(Nemesis::Heal { from, to }) => {
                if let Some(cut) = cuts.iter_mut().rfind(|cut| (cut.a, cut.b, cut.to) == (from.0, to.0, None))
                {
                    cut.to = Some(Time(entry.time_ns));
                }
            }
            _ => {}
        }
    }
    cuts
}
