//! Raft, to be read beside its paper: D. Ongaro, J. Ousterhout, "In Search of an Understandable Consensus Algorithm"
//! (extended version), and Ongaro's thesis. Where they leave a choice, it is that of etcd-io/raft.
//!
//! | paper | here |
//! |---|---|
//! | figure 2, *State*; §5.1, terms | this file |
//! | §5.2, leader election; §5.4.1; thesis §9.6, pre-vote | `raft/election.rs` |
//! | §5.3, log replication; §5.4.2, what counts as committed | `raft/replication.rs` |
//! | §7, log compaction | `raft/log.rs`, and `install_snapshot` |
//! | thesis §6.4, reads without writing | `raft/reads.rs` |
//!
//! A [`Raft`] is one member, as a calculation. It is told that time passes ([`tick`](Raft::tick)), what others send
//! ([`receive`](Raft::receive)) and what shall be in the log ([`propose`](Raft::propose)). It neither waits, sends nor
//! writes: what is to be done it says in [`ready`](Raft::ready).

mod election;
mod log;
mod message;
mod reads;
mod replication;
#[cfg(test)]
mod tests;

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use self::{Dice as RandomSource, Rules as Config};
pub use log::{Entry, Log, Place, Place as LogPosition, Proposal};
pub use message::{MemberId, Message, Rpc, Snapshot};

use super::Flaw;
use election::Votes;
use replication::Leadership;

/// The numbers and choices that all members of a group share. Times are counted in ticks.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// How long a tick is.
    pub tick: Duration,
    /// How often a leader lets everybody hear of it.
    pub heartbeat: u32,
    /// A follower stands for election when it has not heard of a leader for this long, and a bit more.
    pub election: u32,
    /// How much more at most: each time another number is drawn.
    pub spread: u32,
    /// A leader that has not heard of a majority for this long gives up, and nobody votes against a leader that was heard
    /// of since (check-quorum; thesis, §6.2 and §4.2.3).
    pub quorum: Option<u32>,
    /// Whether a candidate first asks whether it would win, so that one that was cut off disturbs nobody (thesis, §9.6).
    pub pre_vote: bool,
    /// Whether a leader answers reads without asking whether it still leads (thesis, §6.4.1). It can be wrong.
    pub lease_reads: bool,
    /// Whether followers notice at once when their leader's process ends.
    pub keeps_links: bool,
    /// How many entries a message has room for.
    pub batch: usize,
    /// After how many applied entries a member takes a snapshot.
    pub snapshot_every: u64,
    /// What members get wrong, for tests.
    pub flaw: Option<Flaw>,
}

/// What a member must never forget, beside its log: "persistent state on all servers".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardState {
    /// The latest term that it has seen.
    pub current_term: u64,
    /// For whom it has voted in that term.
    pub voted_for: Option<MemberId>,
}

/// What a member finds on its disk.
#[derive(Clone, Debug)]
pub struct Saved<C> {
    /// Its term and vote.
    pub hard_state: HardState,
    /// Its latest snapshot.
    pub snapshot: Option<Snapshot>,
    /// Its log after that.
    pub log: Log<C>,
}

/// What there is to do, in this order: send what may overtake the disk, install the snapshot, apply what is committed,
/// write, send the rest, and say what was [`saved`](Raft::saved).
#[derive(Clone, Debug)]
pub struct Ready<C> {
    /// To be sent.
    pub messages: Vec<(MemberId, Message<C>)>,
    /// To be written, and to take the place of the state.
    pub snapshot: Option<Snapshot>,
    /// To be applied. It is on the disk already.
    pub committed: Vec<Entry<C>>,
    /// To be written.
    pub hard_state: Option<HardState>,
    /// To be written, in the place of those with the same index.
    pub entries: Vec<Entry<C>>,
    /// Reads that can be answered by whoever has applied the log up to this index.
    pub reads: Vec<(u64, u64)>,
}

impl<C> Ready<C> {
    fn is_nothing(&self) -> bool {
        let Ready { messages, snapshot, committed, hard_state, entries, reads } = self;
        let has_lists =
            !(messages.is_empty() && committed.is_empty() && entries.is_empty() && reads.is_empty());
        !has_lists && snapshot.is_none() && hard_state.is_none()
    }
}

/// What a member is in its term.
#[derive(Debug)]
enum Role {
    Follower,
    /// It asks whether it would win.
    PreCandidate(Votes),
    Candidate(Votes),
    Leader(Leadership),
}

/// Draws a number from a range.
pub type Dice = Box<dyn FnMut(RangeInclusive<u32>) -> u32>;

/// One member of a group.
pub struct Raft<C> {
    me: MemberId,
    members: usize,
    rules: Rules,
    dice: Dice,

    current_term: u64,
    voted_for: Option<MemberId>,
    log: Log<C>,

    commit_index: u64,
    role: Role,
    /// Who leads this term, as far as it knows.
    leader: Option<MemberId>,
    /// Ticks since it has heard of its leader, or has looked whether a majority has heard of it.
    elapsed: u32,
    /// After how many of them it stands for election.
    election_timeout: u32,

    snapshot: Option<Snapshot>,
    messages: Vec<(MemberId, Message<C>)>,
    reads: Vec<(u64, u64)>,
    given: Given,
}

/// What [`Raft::ready`] has given out already.
#[derive(Debug, Default)]
struct Given {
    hard_state: HardState,
    /// Entries up to here were given out to be written.
    written: u64,
    /// And these are on the disk.
    durable: u64,
    applied: u64,
    /// Whether the snapshot came from the leader, and the state must still be taken from it.
    must_install: bool,
}

impl<C> fmt::Debug for Raft<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Raft { me, current_term, role, log, commit_index, .. } = self;
        write!(f, "member {} in term {current_term}, {role:?}, log up to {:?}, ", me.0, log.last())?;
        write!(f, "committed up to {commit_index}")
    }
}

impl<C: Clone> Raft<C> {
    /// A member that is started with what its disk has.
    pub fn new(me: MemberId, members: usize, rules: Rules, saved: Saved<C>, dice: Dice) -> Self {
        let Saved { hard_state, snapshot, log } = saved;
        let covered = log.start().index;
        let last = log.last().index;
        let given = Given { hard_state, written: last, durable: last, applied: covered, must_install: false };
        let mut member = Raft {
            me,
            members,
            rules,
            dice,
            current_term: hard_state.current_term,
            voted_for: hard_state.voted_for,
            log,
            commit_index: covered,
            role: Role::Follower,
            leader: None,
            elapsed: 0,
            election_timeout: 0,
            snapshot,
            messages: Vec::new(),
            reads: Vec::new(),
            given,
        };
        member.wait_anew();
        member
    }

    /// A tick has passed.
    pub fn tick(&mut self) {
        self.elapsed += 1;
        match &self.role {
            Role::Leader(_) => self.tick_as_leader(),
            _ if self.elapsed >= self.election_timeout => self.stand(),
            _ => {}
        }
    }

    /// A message has arrived. "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to
    /// follower." An older one is answered by the newer term, if it is a question.
    pub fn receive(&mut self, from: MemberId, message: Message<C>) {
        let Message { term, rpc } = message;
        match &rpc {
            _ if term <= self.current_term => {}
            Rpc::RequestVote { .. } if self.hears_its_leader() => return,
            // In these, the term is one that may never come.
            Rpc::RequestVote { pre: true, .. } | Rpc::Vote { pre: true, granted: true } => {}
            Rpc::AppendEntries { .. } | Rpc::InstallSnapshot { .. } => self.follow(term, Some(from)),
            _ => self.follow(term, None),
        }
        if term < self.current_term {
            return self.answer_from_later_term(from, &rpc);
        }
        match rpc {
            Rpc::RequestVote { last_log, pre } => self.answer_candidate(from, term, last_log, pre),
            Rpc::Vote { granted, pre } => self.count_vote(from, granted, pre),
            Rpc::AppendEntries { prev_log, entries, leader_commit, round } => {
                self.hear_leader(from);
                let outcome = self.append_entries(prev_log, entries, leader_commit);
                self.send(from, Rpc::Appended { outcome, round });
            }
            Rpc::InstallSnapshot { snapshot, round } => {
                self.hear_leader(from);
                let outcome = Ok(self.install_snapshot(snapshot));
                self.send(from, Rpc::Appended { outcome, round });
            }
            Rpc::Appended { outcome, round } => self.hear_follower(from, outcome, round),
            Rpc::Propose { proposal, command } => drop(self.propose(proposal, command)),
            Rpc::ReadIndex { read } => self.read_for(from, read),
            Rpc::ReadAt { read, index } => self.reads.push((read, index)),
        }
    }

    fn answer_from_later_term(&mut self, from: MemberId, rpc: &Rpc<C>) {
        match *rpc {
            Rpc::RequestVote { pre, .. } => self.send(from, Rpc::Vote { granted: false, pre }),
            Rpc::AppendEntries { round, .. } | Rpc::InstallSnapshot { round, .. } => {
                self.send(from, Rpc::Appended { outcome: Err(self.log.start()), round });
            }
            _ => {}
        }
    }

    /// Becomes a follower, in this term or a later one.
    fn follow(&mut self, term: u64, leader: Option<MemberId>) {
        if term > self.current_term {
            (self.current_term, self.voted_for) = (term, None);
        }
        (self.role, self.leader) = (Role::Follower, leader);
        self.wait_anew();
    }

    /// Its leader, which may be new, has let it hear of it.
    fn hear_leader(&mut self, leader: MemberId) {
        if self.leader != Some(leader) || !matches!(self.role, Role::Follower) {
            self.follow(self.current_term, Some(leader));
        }
        self.elapsed = 0;
    }

    /// Draws anew how long it waits for a leader.
    fn wait_anew(&mut self) {
        self.elapsed = 0;
        let Rules { election, spread, .. } = self.rules;
        self.election_timeout = (self.dice)(election..=election + spread);
    }

    /// Its leader is gone for certain: it stands for election at the next tick but `patience`.
    pub fn lose_leader(&mut self, patience: u32) {
        if matches!(self.role, Role::Follower) {
            self.leader = None;
            self.elapsed = self.election_timeout.saturating_sub(patience + 1);
        }
    }

    fn send(&mut self, to: MemberId, rpc: Rpc<C>) {
        self.messages.push((to, Message { term: self.current_term, rpc }));
    }

    fn others(&self) -> impl Iterator<Item = MemberId> + use<C> {
        let me = self.me;
        (0..self.members as u8).map(MemberId).filter(move |other| *other != me)
    }

    fn majority(&self) -> usize {
        self.members / 2 + 1
    }
}

/// What a member has to do, and what it knows.
impl<C: Clone> Raft<C> {
    /// What there is to do, if anything. One at a time: the next is asked for when this was done.
    pub fn ready(&mut self) -> Option<Ready<C>> {
        let hard_state = self.hard_state();
        let snapshot = self.snapshot.clone().filter(|_| std::mem::take(&mut self.given.must_install));
        if snapshot.is_some() {
            self.given.applied = self.log.start().index;
        }
        let is_early = self.rules.flaw == Some(Flaw::CountsItselfEarly);
        let on_disk = if is_early { self.log.last().index } else { self.given.durable };
        let can_be_applied = self.commit_index.min(on_disk).saturating_sub(self.given.applied);
        let ready = Ready {
            messages: std::mem::take(&mut self.messages),
            committed: self.log.after(self.given.applied)[..can_be_applied as usize].to_vec(),
            hard_state: Some(hard_state).filter(|it| *it != self.given.hard_state),
            entries: self.log.after(self.given.written).to_vec(),
            reads: std::mem::take(&mut self.reads),
            snapshot,
        };
        self.given.hard_state = hard_state;
        self.given.written = self.log.last().index;
        self.given.applied += can_be_applied;
        (!ready.is_nothing()).then_some(ready)
    }

    /// The log is on the disk up to this entry, as it was when that was [`ready`](Raft::ready).
    pub fn saved(&mut self, last: Place) {
        if self.log.term_of(last.index) == Some(last.term) {
            self.given.durable = self.given.durable.max(last.index);
            self.count_own_copy(self.given.durable);
        }
    }

    /// The state up to an index, which was applied, is written down: the log need not reach back further. Tells what is to
    /// be written.
    pub fn compact(&mut self, index: u64, state: impl FnOnce() -> Vec<u8>) -> Option<Snapshot> {
        let term = self.log.term_of(index)?;
        let snapshot = Snapshot { last: Place { term, index }, state: state().into() };
        self.log.forget(index);
        self.snapshot = Some(snapshot.clone());
        Some(snapshot)
    }

    /// Its term and its vote.
    pub fn hard_state(&self) -> HardState {
        HardState { current_term: self.current_term, voted_for: self.voted_for }
    }

    /// Its term.
    pub fn term(&self) -> u64 {
        self.current_term
    }

    /// Who leads this term, as far as it knows.
    pub fn leader(&self) -> Option<MemberId> {
        self.leader
    }

    /// Whether it leads.
    pub fn is_leader(&self) -> bool {
        self.first_index().is_some()
    }

    /// The first entry that it has made as the leader that it is.
    pub fn first_index(&self) -> Option<u64> {
        match &self.role {
            Role::Leader(leadership) => Some(leadership.first_index),
            _ => None,
        }
    }

    /// Up to where it knows the log to be committed.
    pub fn commit_index(&self) -> u64 {
        self.commit_index
    }

    /// Its log.
    pub fn log(&self) -> &Log<C> {
        &self.log
    }

    /// From which index on its log has changed since the last call.
    pub(crate) fn take_change(&mut self) -> Option<u64> {
        self.log.take_change()
    }
}
