//! The I/O driver of a Raft member.
//!
//! Source: `raftNode` in `server/etcdserver/raft.go` of etcd-io/etcd. One task receives messages. Another
//! ticks and handles each [`Ready`], blocking on the disk. A member with a stalled disk therefore keeps
//! receiving, but sends nothing and does not notice that it was deposed.

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use fencepost_sim::{Datagrams, Disconnected, DiskError, Inbox, Node, NodeId};
use futures_channel::oneshot;
use futures_util::future::{Either, select};

use super::raft::{Entry, HardState, MemberId, Message, Proposal, Raft, Ready, Snapshot};
use super::sessions::Sessions;
use super::storage::Storage;
use super::{Applied, ELECTED, Group, LEADER, Machine};
use crate::base::signal::Signal;

const PORT: &str = "raft";
const LINK: &str = "raft-link";
/// Delay before the first member of a new group campaigns.
const BOOTSTRAP_DELAY: Duration = Duration::from_millis(20);
/// The least time that a connection-based member waits for a leader to appear before it campaigns.
const LOOKING_TICKS: u32 = 2;
/// Timeout after which a ReadIndex request is retried.
const READ_RETRY: Duration = Duration::from_millis(500);

/// The message type of a connection that only detects leader failure. It is never sent.
#[derive(Debug)]
struct Link;

impl fencepost_sim::Message for Link {}

/// A process's view of the leadership, which may be stale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderStatus {
    /// The current term.
    pub term: u64,
    /// The leader of that term, or `None` if unknown.
    pub leader: Option<NodeId>,
    /// Whether this process is the leader and has applied its no-op entry, and thus all earlier entries.
    #[doc(alias = "is_ready_leader")]
    pub leads: bool,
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
        let me = nodes.iter().position(|it| *it == node.id()).expect("the node is a member of the group");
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
            if self.group.rules.keeps_links {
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

    /// Keeps a connection to the leader and campaigns early if it closes, as connection-based servers do.
    async fn watch_leader(&self) {
        let _links: Inbox<Link, Link> = self.node.bind(LINK).ignoring_endings();
        loop {
            self.look_for_leader().await;
            let change = self.changed.next();
            let Some(leader) = self.standing.get().leader.filter(|leader| *leader != self.node.id()) else {
                change.await;
                continue;
            };
            if let Ok(link) = self.node.connect_idly::<Link, Link>(leader, LINK).await {
                let leader_changed = async {
                    while self.standing.get().leader == Some(leader) {
                        self.changed.next().await;
                    }
                };
                if let Either::Left((ended, _)) = select(pin!(link.closed()), pin!(leader_changed)).await
                    && ended != Disconnected::TimedOut
                {
                    self.step(|raft| raft.lose_leader(self.campaign_delay_ticks()));
                }
            }
            self.node.idle(self.group.rules.tick).await;
        }
    }

    /// Campaigns until there is a leader, without waiting for the election timeout. Like ZooKeeper's
    /// `FastLeaderElection`, it doubles the interval after each attempt.
    async fn look_for_leader(&self) {
        let rules = self.group.rules;
        let mut ticks = LOOKING_TICKS + self.campaign_delay_ticks();
        let mut found = pin!(async {
            while self.standing.get().leader.is_none() {
                self.changed.next().await;
            }
        });
        while ticks < rules.election {
            if let Either::Left(_) = select(found.as_mut(), pin!(self.node.idle(rules.tick * ticks))).await {
                return;
            }
            // The status lags behind Raft while the driver waits for the disk.
            if self.raft.borrow().leader().is_none() && self.is_on_time() {
                self.step(Raft::campaign);
            }
            ticks *= 2;
        }
        found.await;
    }

    /// Staggers campaigns, so that the member with the highest ID goes first and wins.
    fn campaign_delay_ticks(&self) -> u32 {
        (self.nodes.len() - 1) as u32 - u32::from(self.me.0)
    }

    async fn listen(&self) {
        loop {
            let (from, message) = self.datagrams.recv().await;
            let from =
                self.nodes.iter().position(|node| *node == from).expect("only members send to the Raft port");
            // `run` polls the driver next, so it needs no wake-up.
            self.is_driver_idle.set(false);
            self.step(|raft| raft.receive(MemberId(from as u8), message));
        }
    }

    /// Ticks and handles each `Ready`. No ticks occur while it waits for the disk.
    async fn drive(&self) -> DiskError {
        let tick = self.group.rules.tick;
        if self.raft.borrow().term() == 0 && self.me == MemberId(0) {
            // Elect a leader early, because the run models a cluster that is already up.
            self.node.idle(BOOTSTRAP_DELAY).await;
            self.step(Raft::campaign);
        }
        let mut next_tick = self.node.monotonic_ns();
        let mut ticker = pin!(self.node.idle(Duration::ZERO));
        loop {
            let now = self.node.monotonic_ns();
            if now >= next_tick {
                self.ticked_ns.set(now);
                next_tick = now.max(next_tick + tick.as_nanos() as u64);
                ticker.set(self.node.idle(Duration::from_nanos(next_tick - now)));
                self.step(Raft::tick);
            }
            self.update_leader_status();
            if self.raft.borrow().is_settled() {
                self.send(self.raft.borrow_mut().drain_messages());
            } else if let Some(ready) = self.ready() {
                match self.handle_ready(ready).await {
                    Ok(()) => continue,
                    Err(error) => return error,
                }
            }
            self.is_driver_idle.set(now < next_tick);
            poll_fn(|cx| if self.is_driver_idle.get() { ticker.as_mut().poll(cx) } else { Poll::Ready(()) })
                .await;
            self.is_driver_idle.set(false);
        }
    }

    fn ready(&self) -> Option<Ready<M::Command>> {
        self.raft.borrow_mut().ready()
    }

    async fn handle_ready(&self, ready: Ready<M::Command>) -> Result<(), DiskError> {
        let Ready { mut messages, snapshot, committed, hard_state, entries, reads } = ready;
        self.send(messages.extract_if(.., |(_, message)| message.rpc.may_overtake_the_disk()));
        if let Some(snapshot) = snapshot {
            self.install(&snapshot).await?;
        }
        committed.iter().for_each(|entry| self.apply(entry));
        let last = entries.last().map(|entry| entry.place);
        if hard_state.is_some() || last.is_some() {
            self.storage.save(hard_state, entries).await?;
            self.record_durable(hard_state, last.map(|place| place.index));
        }
        self.send(messages);
        if let Some(last) = last {
            self.step(|raft| raft.saved(last));
        }
        for (read, index) in reads {
            if let Some(reader) = self.reads.borrow_mut().remove(&read) {
                let _ = reader.send(index);
            }
        }
        self.compact().await
    }

    fn send(&self, messages: impl IntoIterator<Item = (MemberId, Message<M::Command>)>) {
        for (to, message) in messages {
            self.datagrams.send(self.nodes[usize::from(to.0)], message);
        }
    }

    fn apply(&self, entry: &Entry<M::Command>) {
        let is_first = self.group.invariants.borrow_mut().record_apply(self.me, entry);
        let output = self.state.borrow_mut().apply(entry);
        self.notify_observer(entry, is_first, output.as_ref());
        if let (Some(proposal), Some(output)) = (entry.proposal, output)
            && let Some(proposer) = self.proposals.borrow_mut().remove(&proposal)
        {
            let _ = proposer.send(output);
        }
        self.applied.set(entry.place.index);
        self.update_leader_status();
        self.changed.notify_all();
    }

    fn notify_observer(&self, entry: &Entry<M::Command>, is_first: bool, output: Option<&M::Output>) {
        let leader = self.group.invariants.borrow().leader_of(entry.place.term).unwrap_or(self.me);
        self.group.notify_observer(&Applied {
            member: self.node.id(),
            leader: self.nodes[usize::from(leader.0)],
            is_first,
            done: entry.command.as_ref().zip(output),
            state: &self.state.borrow().state,
        });
    }

    /// Persists a snapshot from the leader and restores the state machine from it.
    async fn install(&self, snapshot: &Snapshot) -> Result<(), DiskError> {
        let hard_state = self.raft.borrow().hard_state();
        self.storage.compact::<M::Command>(snapshot, hard_state, &[]).await?;
        self.record_durable(Some(hard_state), Some(snapshot.last.index));
        self.group.invariants.borrow_mut().installed(self.me, snapshot.last.index);
        self.state.replace(restore(snapshot));
        self.applied.set(snapshot.last.index);
        self.changed.notify_all();
        Ok(())
    }

    /// Compacts the log if enough entries have been applied since the last snapshot.
    async fn compact(&self) -> Result<(), DiskError> {
        let applied = self.applied.get();
        if applied.saturating_sub(self.raft.borrow().log().start().index) < self.group.rules.snapshot_every {
            return Ok(());
        }
        let state = || serde_json::to_vec(&*self.state.borrow()).expect("serializable as JSON");
        let Some(snapshot) = self.raft.borrow_mut().compact(applied, state) else { return Ok(()) };
        let (hard_state, log) = {
            let raft = self.raft.borrow();
            (raft.hard_state(), raft.log().after(applied).to_vec())
        };
        self.storage.compact(&snapshot, hard_state, &log).await
    }

    fn record_durable(&self, hard_state: Option<HardState>, last_index: Option<u64>) {
        self.group.invariants.borrow_mut().written(self.me, hard_state, last_index);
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
        let leads = raft.first_index().is_some_and(|first| self.applied.get() >= first);
        let standing = LeaderStatus { term: raft.term(), leader, leads };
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
    pub async fn propose_as_leader(&self, command: M::Command) -> Option<M::Output> {
        let (proposal, (sender, receiver)) = (self.next_proposal(), oneshot::channel());
        self.proposals.borrow_mut().insert(proposal, sender);
        let is_proposed = self.step(|raft| raft.is_leader() && raft.propose(proposal, command));
        if is_proposed { receiver.await.ok() } else { None }
    }

    fn next_proposal(&self) -> Proposal {
        self.serial.set(self.serial.get() + 1);
        Proposal { session: self.session, serial: self.serial.get() }
    }

    /// Waits until the local state reflects every entry committed before the call, so that a read is
    /// linearizable (thesis, §6.4). May never complete.
    #[doc(alias = "read_index")]
    pub async fn catch_up(&self) {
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

    /// Returns the index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.applied.get()
    }

    /// Returns the leader status that the driver last observed.
    #[doc(alias = "leader_status")]
    pub fn standing(&self) -> LeaderStatus {
        self.standing.get()
    }

    /// Returns `true` if Raft is in the leader role, so that proposals are not forwarded.
    /// [`standing`](Self::standing) can lag behind this.
    pub fn is_leader(&self) -> bool {
        self.raft.borrow().is_leader()
    }

    /// Returns `true` if the member ticked within the last three tick intervals. Otherwise it was paused or
    /// its disk stalled, and it may have been deposed.
    pub fn is_on_time(&self) -> bool {
        let silence_ns = self.node.monotonic_ns() - self.ticked_ns.get();
        Duration::from_nanos(silence_ns) <= 3 * self.group.rules.tick
    }

    /// Waits for the next change of the applied state or the leader status.
    pub fn change(&self) -> impl Future<Output = ()> + '_ {
        self.changed.next()
    }
}
