//! A member's process: what it does around the algorithm.
//!
//! Source: `raftNode` in `server/etcdserver/raft.go` of etcd-io/etcd. One task listens to the others; one counts the time and
//! does what is [`ready`](super::raft::Ready), step by step, and waits for the disk meanwhile. So a member whose disk hangs
//! goes on to hear the others, while what it has to say, and its own knowledge that it was replaced, are stuck.

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::pin::pin;
use std::rc::Rc;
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
/// After how long the first member of a new group stands for election.
const SETTLING: Duration = Duration::from_millis(20);
/// After how long without an answer a read asks again.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// Nothing is ever said on a link.
#[derive(Debug)]
struct Link;

impl fencepost_sim::Message for Link {}

/// Who leads, as far as a process has noticed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// Its term.
    pub term: u64,
    /// Who leads in it.
    pub leader: Option<NodeId>,
    /// Whether that is the process itself, and it has applied its first entry: then it knows all that came before.
    pub leads: bool,
}

/// The process of a member. It lives and dies with it.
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
    standing: Cell<Standing>,
    /// When it last counted a tick.
    ticked_ns: Cell<u64>,
    /// The number of its session, and how much it has proposed.
    session: u64,
    serial: Cell<u64>,
    proposals: RefCell<BTreeMap<Proposal, oneshot::Sender<M::Output>>>,
    reads: RefCell<BTreeMap<u64, oneshot::Sender<u64>>>,
    /// The algorithm has done a step: there may be something to do.
    stepped: Signal,
    /// Something was applied, or somebody else leads.
    changed: Signal,
}

impl<M: Machine> fmt::Debug for Member<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({:?}: {:?})", self.node, self.raft.borrow())
    }
}

/// For the process.
impl<M: Machine> Member<M> {
    /// Starts with what the disk has.
    ///
    /// # Errors
    /// The disk does not work.
    pub async fn start(node: &Node, group: &Rc<Group<M>>) -> Result<Rc<Self>, DiskError> {
        let nodes = group.nodes(node);
        let me = nodes.iter().position(|it| *it == node.id()).expect("a member of its group");
        let me = MemberId(u8::try_from(me).expect("groups are small"));
        let storage = Storage::of(node, group.rules.flaw);
        let saved = storage.load().await?;
        group.invariants.borrow_mut().started(me, saved.hard_state, &saved.log);
        let state = saved.snapshot.as_ref().map(restore).unwrap_or_default();
        let applied = Cell::new(saved.log.start().index);
        let dice = node.clone();
        let draw = move |range: std::ops::RangeInclusive<u32>| {
            dice.draw(u64::from(*range.start())..=u64::from(*range.end())) as u32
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
            stepped: Signal::default(),
            changed: Signal::default(),
        }))
    }

    /// Takes part, for as long as its disk works.
    pub async fn run(&self) -> DiskError {
        let others = async {
            if self.group.rules.keeps_links {
                select(pin!(self.listen()), pin!(self.watch_leader())).await;
            } else {
                self.listen().await;
            }
        };
        match select(pin!(self.work()), pin!(others)).await {
            Either::Left((error, _)) => error,
            Either::Right(_) => unreachable!("it listens for ever"),
        }
    }

    /// Keeps a connection to whoever leads, and notices when it breaks: so do servers that talk over connections.
    async fn watch_leader(&self) {
        let _links: Inbox<Link, Link> = self.node.bind(LINK).ignoring_endings();
        loop {
            let change = self.changed.next();
            let Some(leader) = self.standing.get().leader.filter(|leader| *leader != self.node.id()) else {
                change.await;
                continue;
            };
            if let Ok(link) = self.node.connect_idly::<Link, Link>(leader, LINK).await {
                let is_other = async {
                    while self.standing.get().leader == Some(leader) {
                        self.changed.next().await;
                    }
                };
                if let Either::Left((ended, _)) = select(pin!(link.closed()), pin!(is_other)).await
                    && ended != Disconnected::TimedOut
                {
                    // Of several who notice it the one with the greatest number wins: he is the first.
                    let patience = (self.nodes.len() - 1) as u32 - u32::from(self.me.0);
                    self.step(|raft| raft.lose_leader(patience));
                }
            }
            self.node.idle(self.group.rules.tick).await;
        }
    }

    async fn listen(&self) {
        loop {
            let (from, message) = self.datagrams.recv().await;
            let from = self.nodes.iter().position(|node| *node == from).expect("only members speak here");
            self.step(|raft| raft.receive(MemberId(from as u8), message));
        }
    }

    /// Ticks are counted here: while it waits for the disk, there are none.
    async fn work(&self) -> DiskError {
        let tick = self.group.rules.tick;
        if self.raft.borrow().term() == 0 && self.me == MemberId(0) {
            // A group that has run for long has a leader when somebody needs it.
            self.node.idle(SETTLING).await;
            self.step(Raft::stand);
        }
        let mut next_tick = self.node.monotonic_ns();
        loop {
            let next_step = self.stepped.next();
            let now = self.node.monotonic_ns();
            if now >= next_tick {
                self.ticked_ns.set(now);
                next_tick = now.max(next_tick + tick.as_nanos() as u64);
                self.step(Raft::tick);
            }
            let ready = self.raft.borrow_mut().ready();
            self.look_who_leads();
            match ready {
                Some(ready) => {
                    if let Err(error) = self.carry_out(ready).await {
                        return error;
                    }
                }
                None => {
                    let left = Duration::from_nanos(next_tick.saturating_sub(now));
                    select(pin!(next_step), pin!(self.node.idle(left))).await;
                }
            }
        }
    }

    async fn carry_out(&self, ready: Ready<M::Command>) -> Result<(), DiskError> {
        let Ready { messages, snapshot, committed, hard_state, entries, reads } = ready;
        let (at_once, after_writing): (Vec<_>, Vec<_>) =
            messages.into_iter().partition(|(_, message)| message.rpc.may_overtake_the_disk());
        self.send(at_once);
        if let Some(snapshot) = snapshot {
            self.install(&snapshot).await?;
        }
        committed.iter().for_each(|entry| self.apply(entry));
        let last = entries.last().map(|entry| entry.place);
        if hard_state.is_some() || last.is_some() {
            self.storage.save(hard_state, entries).await?;
            self.tell_referee(hard_state, last.map(|place| place.index));
        }
        self.send(after_writing);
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

    fn send(&self, messages: Vec<(MemberId, Message<M::Command>)>) {
        for (to, message) in messages {
            self.datagrams.send(self.nodes[usize::from(to.0)], message);
        }
    }

    fn apply(&self, entry: &Entry<M::Command>) {
        let is_first = self.group.invariants.borrow_mut().applies(self.me, entry);
        let output = self.state.borrow_mut().apply(entry);
        self.tell(entry, is_first, output.as_ref());
        if let (Some(proposal), Some(output)) = (entry.proposal, output)
            && let Some(proposer) = self.proposals.borrow_mut().remove(&proposal)
        {
            let _ = proposer.send(output);
        }
        self.applied.set(entry.place.index);
        self.look_who_leads();
        self.changed.ring();
    }

    fn tell(&self, entry: &Entry<M::Command>, is_first: bool, output: Option<&M::Output>) {
        let leader = self.group.invariants.borrow().leader_of(entry.place.term).unwrap_or(self.me);
        self.group.tell(&Applied {
            member: self.node.id(),
            leader: self.nodes[usize::from(leader.0)],
            is_first,
            done: entry.command.as_ref().zip(output),
            state: &self.state.borrow().state,
        });
    }

    /// Takes the state from a snapshot that the leader has sent.
    async fn install(&self, snapshot: &Snapshot) -> Result<(), DiskError> {
        let hard_state = self.raft.borrow().hard_state();
        self.storage.compact::<M::Command>(snapshot, hard_state, &[]).await?;
        self.tell_referee(Some(hard_state), Some(snapshot.last.index));
        self.group.invariants.borrow_mut().installed(self.me, snapshot.last.index);
        self.state.replace(restore(snapshot));
        self.applied.set(snapshot.last.index);
        self.changed.ring();
        Ok(())
    }

    /// Replaces the beginning of its log by a snapshot, if that is long enough.
    async fn compact(&self) -> Result<(), DiskError> {
        let applied = self.applied.get();
        if applied.saturating_sub(self.raft.borrow().log().start().index) < self.group.rules.snapshot_every {
            return Ok(());
        }
        let state = || serde_json::to_vec(&*self.state.borrow()).expect("plain data");
        let Some(snapshot) = self.raft.borrow_mut().compact(applied, state) else { return Ok(()) };
        let (hard_state, log) = {
            let raft = self.raft.borrow();
            (raft.hard_state(), raft.log().after(applied).to_vec())
        };
        self.storage.compact(&snapshot, hard_state, &log).await
    }

    fn tell_referee(&self, hard_state: Option<HardState>, last_index: Option<u64>) {
        self.group.invariants.borrow_mut().written(self.me, hard_state, last_index);
    }

    /// Lets the algorithm do a step.
    fn step<R>(&self, step: impl FnOnce(&mut Raft<M::Command>) -> R) -> R {
        let mut raft = self.raft.borrow_mut();
        let result = step(&mut raft);
        self.group.invariants.borrow_mut().watch(self.me, &mut raft);
        self.stepped.ring();
        result
    }

    fn look_who_leads(&self) {
        let raft = self.raft.borrow();
        let leader = raft.leader().map(|leader| self.nodes[usize::from(leader.0)]);
        let leads = raft.first_index().is_some_and(|first| self.applied.get() >= first);
        let standing = Standing { term: raft.term(), leader, leads };
        let before = self.standing.replace(standing);
        if before != standing {
            let is_elected = |standing: Standing| standing.leader == Some(self.node.id());
            match (is_elected(before), is_elected(standing)) {
                (false, true) => {
                    self.node.enter_role(LEADER.name);
                    self.node.mark(ELECTED.0);
                }
                (true, false) => self.node.leave_role(LEADER.name),
                _ => {}
            }
            self.changed.ring();
        }
    }
}

fn restore<M: Machine>(snapshot: &Snapshot) -> Sessions<M> {
    serde_json::from_slice(&snapshot.state).expect("a snapshot is written whole")
}

/// For the service that is built on it.
impl<M: Machine> Member<M> {
    /// Proposes a command; ends when it was applied here. That may be never, even if it was or will be applied: whoever
    /// waits has a time-out.
    pub async fn propose(&self, command: M::Command) -> M::Output {
        let (proposal, (tell, told)) = (self.number(), oneshot::channel());
        self.proposals.borrow_mut().insert(proposal, tell);
        loop {
            let change = self.changed.next();
            if self.step(|raft| raft.propose(proposal, command.clone())) {
                break;
            }
            change.await;
        }
        told.await.expect("it is kept until it is answered")
    }

    /// The same for what only a leader may propose: nothing happens if this is none.
    pub async fn propose_as_leader(&self, command: M::Command) -> Option<M::Output> {
        let (proposal, (tell, told)) = (self.number(), oneshot::channel());
        self.proposals.borrow_mut().insert(proposal, tell);
        let is_proposed = self.step(|raft| raft.is_leader() && raft.propose(proposal, command));
        if is_proposed { told.await.ok() } else { None }
    }

    fn number(&self) -> Proposal {
        self.serial.set(self.serial.get() + 1);
        Proposal { session: self.session, serial: self.serial.get() }
    }

    /// Ends when the state here shows all that was done before the call, by whomever (thesis, §6.4). That may be never.
    pub async fn catch_up(&self) {
        let index = loop {
            let (Proposal { serial: read, .. }, (tell, told)) = (self.number(), oneshot::channel());
            self.reads.borrow_mut().insert(read, tell);
            let change = self.changed.next();
            if !self.step(|raft| raft.read(read)) {
                change.await;
            } else if let Ok(Ok(index)) = self.node.timeout(ASK_AGAIN, told).await {
                break index;
            }
            self.reads.borrow_mut().remove(&read);
        };
        while self.applied.get() < index {
            self.changed.next().await;
        }
    }

    /// The state, as far as this member has applied the log.
    pub fn state(&self) -> Ref<'_, M> {
        Ref::map(self.state.borrow(), |sessions| &sessions.state)
    }

    /// Ends when something is true of it.
    pub async fn until(&self, is_true: impl Fn(&M) -> bool) {
        loop {
            let change = self.changed.next();
            if is_true(&self.state()) {
                return;
            }
            change.await;
        }
    }

    /// Up to where it has.
    pub fn applied(&self) -> u64 {
        self.applied.get()
    }

    /// Who leads, as far as the process has noticed.
    pub fn standing(&self) -> Standing {
        self.standing.get()
    }

    /// Whether it leads, whether the process has noticed it or not: what it proposes now goes to nobody else.
    pub fn is_leader(&self) -> bool {
        self.raft.borrow().is_leader()
    }

    /// Whether it has counted its ticks until now. If not, it or its disk was stopped, and somebody else may lead by now.
    pub fn is_on_time(&self) -> bool {
        let silence_ns = self.node.monotonic_ns() - self.ticked_ns.get();
        Duration::from_nanos(silence_ns) <= 3 * self.group.rules.tick
    }

    /// Ends when something was applied here, or somebody else leads.
    pub fn change(&self) -> impl Future<Output = ()> + '_ {
        self.changed.next()
    }
}
