//! Raft, following D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm"
//! (extended version), and Ongaro's thesis. Details that they leave open follow etcd-io/raft.
//!
//! | Paper | Code |
//! |---|---|
//! | figure 2, *State*; §5.1, terms | this file |
//! | §5.2, leader election; §5.4.1; thesis §9.6, pre-vote | `raft/election.rs` |
//! | §5.3, log replication; §5.4.2, commit rule | `raft/replication.rs` |
//! | §7, log compaction | `raft/log.rs` and `install_snapshot` |
//! | thesis §6.4, linearizable reads | `raft/reads.rs` |
//!
//! `Raft` performs no I/O. The caller drives it with `tick`, `receive` and
//! `propose`, and performs the work that `ready` returns.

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

pub use log::{Entry, Log, LogPosition, Proposal};
pub use message::{MemberId, Message, Rpc, Snapshot};

use super::Flaw;
use election::Votes;
use replication::LeaderState;

/// The messages that can wait while a member's disk stalls. Later ones are dropped, as by etcd's `streamBufSize`.
const QUEUE_MAX: usize = 4096;

/// The configuration shared by all members of a group.
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// Duration of one tick.
    pub tick: Duration,
    /// Heartbeat interval, in ticks.
    pub heartbeat_tick: u32,
    /// Minimum election timeout, in ticks.
    pub election_tick: u32,
    /// Maximum random addition to the election timeout, in ticks. Redrawn for each election.
    pub election_jitter: u32,
    /// Check-quorum interval in ticks, or `None` to disable it (thesis, §6.2 and §4.2.3).
    ///
    /// A leader steps down after an interval without responses from a majority. Members also ignore vote
    /// requests for `election` ticks after contact with a leader.
    pub check_quorum: Option<u32>,
    /// Enables pre-vote, so that a partitioned member does not disrupt the group when it rejoins (thesis,
    /// §9.6).
    pub pre_vote: bool,
    /// Whether the leader serves reads without confirming its leadership (thesis, §6.4.1). Such reads can be
    /// stale.
    pub lease_reads: bool,
    /// Whether followers keep a connection to the leader, and so detect its exit immediately.
    pub watch_leader: bool,
    /// Maximum number of entries per message.
    pub batch: usize,
    /// Number of applied entries between snapshots.
    pub snapshot_every: u64,
    /// The bug to inject, or `None` for correct behaviour.
    pub flaw: Option<Flaw>,
}

/// The paper's "persistent state on all servers", excluding the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HardState {
    /// The latest term that the member has seen.
    pub current_term: u64,
    /// The candidate that received the member's vote in that term, if any.
    pub voted_for: Option<MemberId>,
}

/// The state recovered from a member's disk.
#[derive(Clone, Debug)]
pub(crate) struct Saved<C> {
    /// The term and vote.
    pub hard_state: HardState,
    /// The latest snapshot, if any.
    pub snapshot: Option<Snapshot>,
    /// The entries after the snapshot.
    pub log: Log<C>,
}

/// A batch of work that the caller must perform in this order:
///
/// 1. Send the messages that [need no prior write](Rpc::may_overtake_the_disk).
/// 2. Install the snapshot and apply the committed entries.
/// 3. Persist the hard state and the new entries.
/// 4. Send the remaining messages and call [`saved`](Raft::saved).
#[derive(Clone, Debug)]
pub(crate) struct Ready<C> {
    /// Outgoing messages and their recipients.
    pub messages: Vec<(MemberId, Message<C>)>,
    /// A snapshot to persist and to restore the state machine from.
    pub snapshot: Option<Snapshot>,
    /// Entries to apply. They are already durable.
    pub committed: Vec<Entry<C>>,
    /// The hard state to persist, or `None` if unchanged.
    pub hard_state: Option<HardState>,
    /// Entries to persist, replacing any at the same or later indices.
    pub entries: Vec<Entry<C>>,
    /// Pairs of read ID and read index. A read may be served once its index is applied.
    pub reads: Vec<(u64, u64)>,
}

impl<C> Ready<C> {
    fn is_empty(&self) -> bool {
        let Ready { messages, snapshot, committed, hard_state, entries, reads } = self;
        let has_lists =
            !(messages.is_empty() && committed.is_empty() && entries.is_empty() && reads.is_empty());
        !has_lists && snapshot.is_none() && hard_state.is_none()
    }
}

#[derive(Debug)]
enum Role {
    Follower,
    /// Collecting pre-votes.
    PreCandidate(Votes),
    Candidate(Votes),
    Leader(LeaderState),
}

/// A source of random numbers in a given range.
pub(crate) type RandomSource = Box<dyn FnMut(RangeInclusive<u32>) -> u32>;

/// The protocol state of one Raft member.
pub(crate) struct Raft<C> {
    me: MemberId,
    members: usize,
    rules: Config,
    random: RandomSource,

    current_term: u64,
    voted_for: Option<MemberId>,
    log: Log<C>,

    commit_index: u64,
    role: Role,
    /// The leader of the current term, if known.
    leader: Option<MemberId>,
    /// Ticks since the election timer was reset or, on a leader, since the last quorum check.
    elapsed: u32,
    /// The randomized election timeout, in ticks.
    election_timeout: u32,

    snapshot: Option<Snapshot>,
    messages: Vec<(MemberId, Message<C>)>,
    reads: Vec<(u64, u64)>,
    cursor: ReadyCursor,
}

/// A record of the work that [`Raft::ready`] has already returned.
#[derive(Debug, Default)]
struct ReadyCursor {
    hard_state: HardState,
    /// The last index returned for persisting.
    written: u64,
    /// The last index confirmed as durable.
    durable: u64,
    /// The last index returned for applying. [`Raft::take_committed`] can move it past `durable`.
    applied: u64,
    /// Whether a snapshot from the leader has yet to be returned for installation.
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
    /// Creates a follower from its recovered state.
    pub fn new(me: MemberId, members: usize, rules: Config, saved: Saved<C>, random: RandomSource) -> Self {
        let Saved { hard_state, snapshot, log } = saved;
        let covered = log.start().index;
        let last = log.last().index;
        let cursor =
            ReadyCursor { hard_state, written: last, durable: last, applied: covered, must_install: false };
        let mut member = Raft {
            me,
            members,
            rules,
            random,
            current_term: hard_state.current_term,
            voted_for: hard_state.voted_for,
            log,
            // The commit index is not persisted, so only the snapshot is known to be committed.
            commit_index: covered,
            role: Role::Follower,
            leader: None,
            elapsed: 0,
            election_timeout: 0,
            snapshot,
            messages: Vec::new(),
            reads: Vec::new(),
            cursor,
        };
        member.reset_election_timer();
        member
    }

    /// Advances the logical clock by one tick.
    pub fn tick(&mut self) {
        self.elapsed += 1;
        match &self.role {
            Role::Leader(_) => self.tick_as_leader(),
            _ if self.elapsed >= self.election_timeout => self.campaign(),
            _ => {}
        }
    }

    /// Handles a message. A request from an earlier term is rejected with the current term.
    ///
    /// "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to follower."
    pub fn receive(&mut self, from: MemberId, message: Message<C>) {
        let Message { term, rpc } = message;
        match &rpc {
            _ if term <= self.current_term => {}
            // Adopting the term would let a member that has merely lost contact depose a working leader.
            Rpc::RequestVote { .. } if self.has_recent_leader() => return,
            // Pre-vote messages carry a future term that may never start.
            Rpc::RequestVote { pre: true, .. } | Rpc::Vote { pre: true, granted: true } => {}
            Rpc::AppendEntries { .. } | Rpc::InstallSnapshot { .. } => self.become_follower(term, Some(from)),
            _ => self.become_follower(term, None),
        }
        if term < self.current_term {
            return self.reject_stale_request(from, &rpc);
        }
        match rpc {
            Rpc::RequestVote { last_log, pre } => self.handle_vote_request(from, term, last_log, pre),
            Rpc::Vote { granted, pre } => self.count_vote(from, granted, pre),
            Rpc::AppendEntries { prev_log, entries, leader_commit, round } => {
                self.record_leader_contact(from);
                let outcome = self.append_entries(prev_log, entries, leader_commit);
                self.send(from, Rpc::Appended { outcome, round });
            }
            Rpc::InstallSnapshot { snapshot, round } => {
                self.record_leader_contact(from);
                let outcome = Ok(self.install_snapshot(snapshot));
                self.send(from, Rpc::Appended { outcome, round });
            }
            Rpc::Appended { outcome, round } => self.handle_append_response(from, outcome, round),
            Rpc::Propose { proposal, command } => drop(self.propose(proposal, command)),
            Rpc::ReadIndex { read } => self.read_for(from, read),
            Rpc::ReadIndexResponse { read, index } => self.reads.push((read, index)),
        }
    }

    fn reject_stale_request(&mut self, from: MemberId, rpc: &Rpc<C>) {
        match *rpc {
            Rpc::RequestVote { pre, .. } => self.send(from, Rpc::Vote { granted: false, pre }),
            // The response carries the current term, in which the sender may lead again. It must not confirm that
            // term's reads, so it names no round, just as etcd's raft omits the read context.
            Rpc::AppendEntries { .. } | Rpc::InstallSnapshot { .. } => {
                self.send(from, Rpc::Appended { outcome: Err(self.log.start()), round: 0 });
            }
            _ => {}
        }
    }

    fn become_follower(&mut self, term: u64, leader: Option<MemberId>) {
        // A member that steps down within a term keeps its vote. Otherwise it could vote twice in that term.
        if term > self.current_term {
            (self.current_term, self.voted_for) = (term, None);
        }
        (self.role, self.leader) = (Role::Follower, leader);
        self.reset_election_timer();
    }

    /// Accepts `leader` for the current term and restarts the election timer.
    fn record_leader_contact(&mut self, leader: MemberId) {
        if self.leader != Some(leader) || !matches!(self.role, Role::Follower) {
            self.become_follower(self.current_term, Some(leader));
        }
        self.elapsed = 0;
    }

    fn reset_election_timer(&mut self) {
        self.elapsed = 0;
        let Config { election_tick, election_jitter, .. } = self.rules;
        self.election_timeout = (self.random)(election_tick..=election_tick + election_jitter);
    }

    /// Reports that the leader is down. A follower then campaigns after `delay_ticks + 1` ticks.
    pub fn lose_leader(&mut self, delay_ticks: u32) {
        if matches!(self.role, Role::Follower) {
            self.leader = None;
            self.elapsed = self.election_timeout.saturating_sub(delay_ticks + 1);
        }
    }

    fn send(&mut self, to: MemberId, rpc: Rpc<C>) {
        if self.messages.len() < QUEUE_MAX {
            self.messages.push((to, Message { term: self.current_term, rpc }));
        }
    }

    fn others(&self) -> impl Iterator<Item = MemberId> + use<C> {
        let me = self.me;
        (0..self.members as u8).map(MemberId).filter(move |other| *other != me)
    }

    fn majority(&self) -> usize {
        self.members / 2 + 1
    }
}

/// Pending work and accessors.
impl<C: Clone> Raft<C> {
    /// Returns `true` if nothing but messages can be pending, as for a heartbeat. The caller can then
    /// [drain](Self::drain_messages) them instead of building a [`Ready`].
    pub(super) fn is_settled(&self) -> bool {
        let ReadyCursor { hard_state, written, applied, must_install, .. } = self.cursor;
        let is_saved = hard_state == self.hard_state() && written == self.log.last().index;
        is_saved && applied >= self.commit_index && !must_install && self.reads.is_empty()
    }

    /// Returns `true` for a leader without an uncommitted entry, and for a follower that has not missed a heartbeat.
    pub(super) fn is_steady(&self) -> bool {
        match self.is_leader() {
            true => self.commit_index == self.log.last().index,
            false => self.leader.is_some() && self.elapsed <= self.rules.heartbeat_tick + 2,
        }
    }

    pub(super) fn drain_messages(&mut self) -> impl Iterator<Item = (MemberId, Message<C>)> {
        self.messages.drain(..)
    }

    /// Removes the messages that [need no prior write](Rpc::may_overtake_the_disk).
    pub(super) fn drain_early_messages(&mut self) -> impl Iterator<Item = (MemberId, Message<C>)> {
        self.messages.extract_if(.., |(_, message)| message.rpc.can_send_before_persist())
    }

    /// Returns the committed entries to apply next, even if only other members have persisted them.
    pub(super) fn take_committed(&mut self) -> Vec<Entry<C>> {
        let applied = self.cursor.applied;
        if self.cursor.must_install || self.commit_index <= applied {
            return Vec::new();
        }
        self.cursor.applied = self.commit_index;
        self.log.after(applied)[..(self.commit_index - applied) as usize].to_vec()
    }

    /// Returns `true` if [`ready`](Raft::ready) has returned the entry at `index` for persisting.
    pub(super) fn is_written(&self, index: u64) -> bool {
        index <= self.cursor.written
    }

    /// Returns the pending work, if any. The caller must finish each batch before requesting the next.
    pub fn ready(&mut self) -> Option<Ready<C>> {
        let hard_state = self.hard_state();
        let snapshot = self.snapshot.clone().filter(|_| std::mem::take(&mut self.cursor.must_install));
        if snapshot.is_some() {
            self.cursor.applied = self.log.start().index;
        }
        let is_early = self.rules.flaw == Some(Flaw::CountsItselfEarly);
        let on_disk = if is_early { self.log.last().index } else { self.cursor.durable };
        let can_be_applied = self.commit_index.min(on_disk).saturating_sub(self.cursor.applied);
        let ready = Ready {
            messages: std::mem::take(&mut self.messages),
            committed: self.log.after(self.cursor.applied)[..can_be_applied as usize].to_vec(),
            hard_state: Some(hard_state).filter(|state| *state != self.cursor.hard_state),
            entries: self.log.after(self.cursor.written).to_vec(),
            reads: std::mem::take(&mut self.reads),
            snapshot,
        };
        self.cursor.hard_state = hard_state;
        self.cursor.written = self.log.last().index;
        self.cursor.applied += can_be_applied;
        (!ready.is_empty()).then_some(ready)
    }

    /// Reports that the entries from [`ready`](Raft::ready) are durable up to `last`. Ignored if that entry
    /// has since been replaced.
    pub fn saved(&mut self, last: LogPosition) {
        if self.log.term_of(last.index) == Some(last.term) {
            self.cursor.durable = self.cursor.durable.max(last.index);
            self.update_own_match(self.cursor.durable);
        }
    }

    /// Replaces the log up to the applied entry `index` with a snapshot of `state`. Returns the snapshot to
    /// persist, or `None` if `index` is outside the log.
    pub fn compact(&mut self, index: u64, state: impl FnOnce() -> Vec<u8>) -> Option<Snapshot> {
        let term = self.log.term_of(index)?;
        let snapshot = Snapshot { last: LogPosition { term, index }, state: state().into() };
        self.log.compact(index);
        self.snapshot = Some(snapshot.clone());
        Some(snapshot)
    }

    /// Returns the current term and vote.
    pub fn hard_state(&self) -> HardState {
        HardState { current_term: self.current_term, voted_for: self.voted_for }
    }

    /// Returns the current term.
    pub fn term(&self) -> u64 {
        self.current_term
    }

    /// Returns the leader of the current term, if known.
    pub fn leader(&self) -> Option<MemberId> {
        self.leader
    }

    /// Returns `true` if this member is in the leader role.
    pub fn is_leader(&self) -> bool {
        self.first_index().is_some()
    }

    /// Returns the index of this leader's no-op entry, or `None` if it is not the leader.
    pub fn first_index(&self) -> Option<u64> {
        match &self.role {
            Role::Leader(leadership) => Some(leadership.first_index),
            _ => None,
        }
    }

    pub(super) fn role_name(&self) -> &'static str {
        match self.role {
            Role::Follower => "follower",
            Role::PreCandidate(_) | Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
        }
    }

    /// Returns the last index confirmed as durable.
    pub(super) fn durable_index(&self) -> u64 {
        self.cursor.durable
    }

    /// Returns the highest index known to be committed.
    pub fn commit_index(&self) -> u64 {
        self.commit_index
    }

    /// Returns the log.
    pub fn log(&self) -> &Log<C> {
        &self.log
    }

    /// Returns the lowest log index that changed since the last call, if any.
    pub(crate) fn take_change(&mut self) -> Option<u64> {
        self.log.take_change()
    }
}
