//! The I/O driver of a Raft member.
//!
//! Source: `raftNode` in `server/etcdserver/raft.go` of etcd-io/etcd. One task receives messages. Another
//! ticks and handles each `Ready`, blocking on the disk. [`DiskWait`] says what else a service does meanwhile.
//!
//! `member/driver.rs` is the second task, and `member/link.rs` detects the exit of a leader.

mod driver;
mod link;

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use fencepost_checker::history::Hold;
use fencepost_sim::{Datagrams, DiskError, Node, NodeId};
use futures_channel::oneshot;
use futures_util::future::select;

use super::raft::{Entry, MemberId, Message, Proposal, Raft, Rpc, Snapshot};
use super::sessions::Sessions;
use super::storage::Storage;
use super::{DiskWait, ELECTED, Group, LEADER, Machine};
use crate::base::signal::Signal;
use crate::recording::inspection::{AtGrant, LogEntry, RaftState, ServerState};
use crate::recording::lull::Lull;

const PORT: &str = "raft";
/// Timeout after which a ReadIndex request is retried.
const READ_RETRY: Duration = Duration::from_millis(500);

/// The number of log entries that an inspection shows.
const SHOWN_ENTRIES: u64 = 6;

/// A process's view of the leadership, which may be stale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderStatus {
    /// The current term.
    pub term: u64,
    /// The leader of that term, or `None` if unknown.
    pub leader: Option<NodeId>,
    /// Whether this process is the leader and has applied its no-op entry, and thus all earlier entries.
    pub is_ready_leader: bool,
}

/// A running Raft member. Each process start creates a new one.
pub struct Member<M: Machine> {
    node: Node,
    group: Rc<Group<M>>,
    me: MemberId,
    nodes: Vec<NodeId>,
    datagrams: Datagrams<Message<M::Command>>,
    raft: RefCell<Raft<M::Command>>,
    storage: Storage,
    state: RefCell<Sessions<M>>,
    applied: Cell<u64>,
    standing: Cell<LeaderStatus>,
    /// Monotonic time of the last tick.
    ticked_ns: Cell<u64>,
    /// Monotonic time at which the next tick is due.
    next_tick_ns: Cell<u64>,
    lull: Lull,
    /// The [awake time](Lull::awake_ns) at which the ticks stopped, until they resume.
    resting_since_ns: Cell<Option<u64>>,
    /// Whether the driver is waiting for an fsync of the log.
    is_saving: Cell<bool>,
    /// The session ID that, with `serial`, identifies this process's proposals.
    session: u64,
    serial: Cell<u64>,
    proposals: RefCell<BTreeMap<Proposal, oneshot::Sender<M::Output>>>,
    reads: RefCell<BTreeMap<u64, oneshot::Sender<u64>>>,
    /// Whether the driver is waiting for a Raft step, which may produce a `Ready`.
    is_driver_idle: Cell<bool>,
    /// The waker of the task that drives and receives.
    driver: RefCell<Waker>,
    /// Signalled when the applied state or the leader status changes.
    changed: Signal,
}

impl<M: Machine> fmt::Debug for Member<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({:?}: {:?})", self.node, self.raft.borrow())
    }
}

/// Lifecycle.
impl<M: Machine> Member<M> {
    /// Recovers a member from its disk.
    ///
    /// # Errors
    /// Fails if a disk operation fails or the snapshot of a compacted log is missing.
    pub async fn start(node: &Node, group: &Rc<Group<M>>) -> Result<Rc<Self>, DiskError> {
        let nodes = group.nodes(node);
        let me =
            nodes.iter().position(|member| *member == node.id()).expect("the node is a member of the group");
        let me = MemberId(u8::try_from(me).expect("a member ID fits in a byte"));
        let storage = Storage::of(node, group.rules.flaw);
        let saved = storage.load().await?;
        group.invariants.borrow_mut().started(me, saved.hard_state, &saved.log);
        let state = saved.snapshot.as_ref().map(restore).unwrap_or_default();
        let applied = Cell::new(saved.log.start().index);
        let random = node.clone();
        let draw = move |range: std::ops::RangeInclusive<u32>| {
            random.draw(u64::from(*range.start())..=u64::from(*range.end())) as u32
        };
        let raft = Raft::new(me, nodes.len(), group.rules, saved, Box::new(draw));
        let lull = Lull::of(node);
        lull.end();
        Ok(Rc::new(Member {
            node: node.clone(),
            group: group.clone(),
            me,
            nodes,
            datagrams: node.datagrams(PORT),
            raft: RefCell::new(raft),
            storage,
            state: RefCell::new(state),
            applied,
            standing: Cell::default(),
            ticked_ns: Cell::new(node.monotonic_ns()),
            next_tick_ns: Cell::new(0),
            lull,
            resting_since_ns: Cell::new(None),
            is_saving: Cell::new(false),
            session: node.draw(0..=u64::MAX),
            serial: Cell::new(0),
            proposals: RefCell::default(),
            reads: RefCell::default(),
            is_driver_idle: Cell::new(false),
            driver: RefCell::new(Waker::noop().clone()),
            changed: Signal::default(),
        }))
    }

    /// Runs the member until a disk operation fails, and returns the error.
    pub async fn run(&self) -> DiskError {
        let others = async {
            if self.group.rules.watch_leader {
                select(pin!(self.listen()), pin!(self.watch_leader())).await;
            } else {
                self.listen().await;
            }
        };
        let (mut drive, mut others) = (pin!(self.drive()), pin!(others));
        poll_fn(|cx| {
            self.driver.borrow_mut().clone_from(cx.waker());
            if let Poll::Ready(error) = drive.as_mut().poll(cx) {
                return Poll::Ready(error);
            }
            let was_idle = self.is_driver_idle.get();
            assert!(others.as_mut().poll(cx).is_pending(), "the receive loop never returns");
            if was_idle && !self.is_driver_idle.get() {
                if self.raft.borrow().term() == self.standing.get().term {
                    return drive.as_mut().poll(cx);
                }
                // Other ready tasks run first, and act on the old leader status.
                cx.waker().wake_by_ref();
            }
            Poll::Pending
        })
        .await
    }

    async fn listen(&self) {
        loop {
            let (from, message) = self.datagrams.recv().await;
            let from =
                self.nodes.iter().position(|node| *node == from).expect("only members send to the Raft port");
            // `run` polls the driver next, so it needs no wake-up.
            self.is_driver_idle.set(false);
            let from = MemberId(from as u8);
            self.answer_heartbeat_while_saving(from, &message);
            self.step(|raft| raft.receive(from, message));
        }
    }

    /// Responds to a heartbeat without acknowledging any entry, if the service does so during an fsync.
    fn answer_heartbeat_while_saving(&self, from: MemberId, message: &Message<M::Command>) {
        if self.is_saving.get()
            && self.group.disk_wait == DiskWait::AllButHeartbeats
            && let Message { term, rpc: Rpc::AppendEntries { ref entries, round, .. } } = *message
            && entries.is_empty()
            && term == self.raft.borrow().term()
        {
            self.send([(from, Message { term, rpc: Rpc::Appended { outcome: Ok(0), round } })]);
        }
    }

    fn send(&self, messages: impl IntoIterator<Item = (MemberId, Message<M::Command>)>) {
        for (to, message) in messages {
            self.datagrams.send(self.nodes[usize::from(to.0)], message);
        }
    }

    /// Runs one Raft step, checks the invariants and wakes the driver.
    fn step<R>(&self, step: impl FnOnce(&mut Raft<M::Command>) -> R) -> R {
        let mut raft = self.raft.borrow_mut();
        let result = step(&mut raft);
        self.group.invariants.borrow_mut().watch(self.me, &mut raft);
        if self.is_driver_idle.take() {
            self.driver.borrow().wake_by_ref();
        }
        result
    }

    fn update_leader_status(&self) {
        let raft = self.raft.borrow();
        let leader = raft.leader().map(|leader| self.nodes[usize::from(leader.0)]);
        let is_ready_leader = raft.first_index().is_some_and(|first| self.applied.get() >= first);
        let standing = LeaderStatus { term: raft.term(), leader, is_ready_leader };
        let before = self.standing.replace(standing);
        if before != standing {
            let is_elected = |standing: LeaderStatus| standing.leader == Some(self.node.id());
            match (is_elected(before), is_elected(standing)) {
                (false, true) => {
                    self.node.enter_role(LEADER.name);
                    self.node.mark(ELECTED.0);
                }
                (true, false) => self.node.leave_role(LEADER.name),
                _ => {}
            }
            self.changed.notify_all();
        }
    }
}

fn restore<M: Machine>(snapshot: &Snapshot) -> Sessions<M> {
    serde_json::from_slice(&snapshot.state).expect("snapshots are written atomically")
}

/// The interface for services.
impl<M: Machine> Member<M> {
    /// Proposes a command and returns its output once this member has applied it.
    ///
    /// The call may never complete, even if the command commits, so callers need a timeout.
    pub async fn propose(&self, command: M::Command) -> M::Output {
        let (proposal, (sender, receiver)) = (self.next_proposal(), oneshot::channel());
        self.proposals.borrow_mut().insert(proposal, sender);
        self.lull.end();
        loop {
            let change = self.changed.next();
            if self.step(|raft| raft.propose(proposal, command.clone())) {
                break;
            }
            change.await;
        }
        receiver.await.expect("the sender lives until the proposal is applied")
    }

    /// Proposes a command without forwarding it, and waits for its output. Returns `None` if this member is
    /// not the leader.
    pub(crate) async fn propose_as_leader(&self, command: M::Command) -> Option<M::Output> {
        let (proposal, (sender, receiver)) = (self.next_proposal(), oneshot::channel());
        self.proposals.borrow_mut().insert(proposal, sender);
        self.lull.end();
        let is_proposed = self.step(|raft| raft.is_leader() && raft.propose(proposal, command));
        if is_proposed { receiver.await.ok() } else { None }
    }

    fn next_proposal(&self) -> Proposal {
        self.serial.set(self.serial.get() + 1);
        Proposal { session: self.session, serial: self.serial.get() }
    }

    /// Waits until the local state reflects every entry committed before the call, so that a read is
    /// linearizable (thesis, §6.4). May never complete.
    pub async fn read_index(&self) {
        let index = loop {
            // A response to an earlier process of this member must not match.
            let read = self.session.wrapping_add(self.next_proposal().serial);
            let (sender, receiver) = oneshot::channel();
            self.reads.borrow_mut().insert(read, sender);
            let change = self.changed.next();
            if !self.step(|raft| raft.read(read)) {
                change.await;
            } else if let Ok(Ok(index)) = self.node.timeout(READ_RETRY, receiver).await {
                break index;
            }
            self.reads.borrow_mut().remove(&read);
        };
        while self.applied.get() < index {
            self.changed.next().await;
        }
    }

    /// Returns the local state machine, which may be stale.
    pub fn state(&self) -> Ref<'_, M> {
        Ref::map(self.state.borrow(), |sessions| &sessions.state)
    }

    /// Waits until the local state satisfies `predicate`.
    pub async fn until(&self, predicate: impl Fn(&M) -> bool) {
        loop {
            let change = self.changed.next();
            if predicate(&self.state()) {
                return;
            }
            change.await;
        }
    }

    /// Returns `true` if the log has a command that satisfies `predicate`, and that this member has not applied yet.
    pub(crate) fn has_pending(&self, predicate: impl Fn(&M::Command) -> bool) -> bool {
        let raft = self.raft.borrow();
        raft.log().after(self.applied.get()).iter().filter_map(|entry| entry.command.as_ref()).any(predicate)
    }

    /// Returns the index of the last applied entry.
    pub(crate) fn applied(&self) -> u64 {
        self.applied.get()
    }

    /// Returns `true` if the group has no other member.
    pub(crate) fn is_alone(&self) -> bool {
        self.nodes.len() == 1
    }

    /// Returns the leader status that the driver last observed.
    pub(crate) fn leader_status(&self) -> LeaderStatus {
        self.standing.get()
    }

    /// Returns `true` if the member ticked within the last three tick intervals. Otherwise it was paused or
    /// its disk stalled, and it may have been deposed.
    pub(crate) fn is_on_time(&self) -> bool {
        let silence_ns = match self.resting_since_ns.get() {
            Some(since_ns) => self.lull.awake_ns() - since_ns,
            None => self.node.monotonic_ns() - self.ticked_ns.get(),
        };
        Duration::from_nanos(silence_ns) <= 3 * self.group.rules.tick
    }

    /// Adds the role, term and log to `state`, and whether the grant of its owner is durable.
    pub(crate) fn describe(
        &self,
        state: &mut ServerState,
        applied: &AtGrant,
        label: fn(&M::Command) -> (&'static str, Option<Hold>),
    ) {
        let raft = self.raft.borrow();
        let entry = |entry: &Entry<M::Command>| {
            let (label, hold) = entry.command.as_ref().map_or(("new term", None), label);
            let (index, term) = (entry.position.index, entry.position.term);
            let (is_durable, is_committed) = (index <= raft.durable_index(), index <= raft.commit_index());
            LogEntry { index, term, label, hold, is_durable, is_committed }
        };
        let hidden = raft.log().last().index.saturating_sub(SHOWN_ENTRIES).max(raft.log().start().index);
        let log = raft.log().after(hidden).iter().map(entry).collect();
        let voted_for = raft.hard_state().voted_for.map(|member| self.nodes[member.index()]);
        (state.role, state.leads) = (Some(raft.role_name()), raft.is_leader());
        state.synced =
            state.owner.map(|hold| applied.first(hold, self.applied.get()) <= raft.durable_index());
        state.raft = Some(RaftState { term: raft.term(), voted_for, log });
    }

    /// Waits for the next change of the applied state or the leader status.
    pub fn change(&self) -> impl Future<Output = ()> + '_ {
        self.changed.next()
    }
}
