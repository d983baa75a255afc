//! Samples what each server knows, for pictures and narratives. The checker never sees this.
//!
//! A model [exposes](fencepost_sim::Node::expose) a function that copies its real state into a [`ServerState`]. In an
//! inspected run, that function is called after every step that may have changed the state.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use fencepost_checker::history::{Event, Hold, LockId};
use fencepost_sim::{LoggedMessage, NodeId, PacketStep, Probe, Trace, World};

use super::recorder::Recorder;

/// The knowledge of one running process. The default means that it is down or exposes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerState {
    /// The lock to describe, which the inspector sets to the one that was granted last.
    pub lock: LockId,
    /// The role, such as `leader` or `replica`.
    pub role: Option<&'static str>,
    /// Whether the server considers itself the leader or primary.
    pub leads: bool,
    /// The grant that owns the lock according to this server.
    pub owner: Option<Hold>,
    /// The end of that grant's lease, if this server tracks it.
    pub expiry: Option<Expiry>,
    /// Whether this server takes that grant to be on its disk, or `None` if it cannot know.
    pub synced: Option<bool>,
    /// The state of its Raft member, if it has one.
    pub raft: Option<RaftState>,
    /// The lease to which the grant is attached, for the view that knows its expiry.
    pub(crate) lease: Option<u64>,
}

/// The end of a lease on one of the server's clocks, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// A reading of the wall clock.
    Wall(i64),
    /// A reading of the monotonic clock.
    Monotonic(u64),
}

/// The state of a Raft member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftState {
    /// The current term.
    pub term: u64,
    /// The candidate that has its vote in that term.
    pub voted_for: Option<NodeId>,
    /// The last entries of its log.
    pub log: Vec<LogEntry>,
}

/// An entry in a member's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEntry {
    /// The log index.
    pub index: u64,
    /// The term in which it was created.
    pub term: u64,
    /// A word for its command.
    pub label: &'static str,
    /// The grant on whose behalf it was proposed, if any.
    pub hold: Option<Hold>,
    /// Whether the member has synced it.
    pub is_durable: bool,
    /// Whether the member knows that it is committed.
    pub is_committed: bool,
}

/// A change in the state of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The true time, in nanoseconds.
    pub time_ns: u64,
    /// The process.
    pub node: NodeId,
    /// Its new state.
    pub state: ServerState,
    /// The true time of its expiry, in nanoseconds, if the clock keeps its rate.
    pub expires_ns: Option<u64>,
}

/// Everything that was observed in a run besides its history.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// The changes of state, in chronological order.
    pub samples: Vec<Sample>,
    /// The messages, in send order.
    pub messages: Vec<LoggedMessage>,
    /// The number of later messages that did not fit in the log.
    pub unlogged: u64,
}

/// A value that a view captures when it first sees a grant, such as the log position that covers it.
#[derive(Debug, Default)]
pub(crate) struct AtGrant(Cell<Option<(Hold, u64)>>);

impl AtGrant {
    /// Returns the first `current` that was passed with `hold`.
    pub(crate) fn first(&self, hold: Hold, current: u64) -> u64 {
        let first = self.0.get().filter(|(known, _)| *known == hold).unwrap_or((hold, current));
        self.0.set(Some(first));
        first.1
    }
}

pub(crate) struct Inspector {
    probe: Probe,
    /// The latest state and expiry of each node.
    latest: RefCell<Vec<(ServerState, Option<u64>)>>,
    /// Whether each node may have changed since it was sampled.
    is_stale: Vec<Cell<bool>>,
    lock: Cell<LockId>,
    entries_seen: Cell<usize>,
    samples: RefCell<Vec<Sample>>,
}

impl Inspector {
    /// Starts sampling a world that has all its nodes. Replaces its trace and step observers.
    pub(crate) fn install(world: &mut World, recorder: &Rc<Recorder>) -> Rc<Self> {
        let nodes = world.node_names().len();
        let inspector = Rc::new(Inspector {
            probe: world.probe(),
            latest: RefCell::new(vec![Default::default(); nodes]),
            is_stale: vec![Cell::new(true); nodes],
            lock: Cell::default(),
            entries_seen: Cell::new(0),
            samples: RefCell::default(),
        });
        let (of_trace, of_steps, recorder) = (inspector.clone(), inspector.clone(), recorder.clone());
        world.inspect();
        world.trace(move |trace| match trace {
            Trace::Packet { to: node, step: PacketStep::Arrived, .. }
            | Trace::Packet { from: node, step: PacketStep::Sent, .. }
            | Trace::Timer { node } => of_trace.is_stale[node.0 as usize].set(true),
            Trace::Packet { .. } => {}
            Trace::Disk { .. } | Trace::Fault(_) => of_trace.mark_all(),
        });
        world.observe_steps(move || of_steps.sample(&recorder));
        inspector
    }

    fn mark_all(&self) {
        self.is_stale.iter().for_each(|flag| flag.set(true));
    }

    fn sample(&self, recorder: &Recorder) {
        let entries = recorder.entries();
        for entry in &entries[self.entries_seen.replace(entries.len())..] {
            if let Event::Grant(tenure) = &entry.event {
                self.lock.set(tenure.lock);
            }
            // A lease can expire, or a connection time out, without any trace.
            if matches!(entry.event, Event::Grant(_) | Event::End(_)) {
                self.mark_all();
            }
        }
        for (node, latest) in (0..).map(NodeId).zip(&mut *self.latest.borrow_mut()) {
            if !self.is_stale[node.0 as usize].take() {
                continue;
            }
            let mut state = ServerState { lock: self.lock.get(), ..ServerState::default() };
            self.probe.read_state(node, &mut state);
            if state.role.is_none() {
                state = ServerState::default();
            }
            let expires_ns = state.expiry.map(|expiry| match expiry {
                Expiry::Wall(ns) => self.probe.true_ns_of_wall(node, ns),
                Expiry::Monotonic(ns) => self.probe.true_ns_of_monotonic(node, ns),
            });
            if (&state, expires_ns) != (&latest.0, latest.1) {
                *latest = (state.clone(), expires_ns);
                let time_ns = self.probe.now_ns();
                self.samples.borrow_mut().push(Sample { time_ns, node, state, expires_ns });
            }
        }
    }

    pub(crate) fn finish(&self) -> Observations {
        let (messages, unlogged) = self.probe.take_messages();
        Observations { samples: self.samples.take(), messages, unlogged }
    }
}
