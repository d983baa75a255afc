//! Checks Raft's safety invariants after each step, using the simulator's global view of the group.
//!
//! Sources: figure 3 of the paper, and the TLA+ specifications `raft.tla` of Ongaro and `etcdraft.tla` of
//! etcd-io/raft.

use std::collections::BTreeMap;

use fencepost_sim::Probe;

use super::raft::{Entry, HardState, Log, LogPosition, MemberId, Proposal, Raft};

/// A safety invariant of a Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// At most one leader is elected in a term.
    ElectionSafety,
    /// Two logs that contain an entry with the same index and term are identical up to that entry.
    LogMatching,
    /// Committed logs are prefixes of one another, and every majority includes a member with all committed
    /// entries.
    CommittedLogs,
    /// An entry committed in one term is in the log of every leader of a later term.
    LeaderCompleteness,
    /// No two members apply different entries at the same index.
    StateMachineSafety,
    /// Only committed entries are applied, in index order and without gaps.
    AppliedInOrder,
    /// Every committed entry is durable on a majority.
    CommittedIsDurable,
    /// A member's term never decreases, and it votes for at most one candidate per term.
    TermsAndVotes,
    /// A member votes only for a candidate whose log is at least as up to date as its own.
    UpToDateCandidates,
}

/// An invariant violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Breach {
    /// The violated invariant.
    pub invariant: Invariant,
    /// The member whose step revealed the violation.
    pub member: MemberId,
    /// The time of detection, in nanoseconds of true time.
    pub(crate) at_ns: u64,
}

/// The checker's copy of one member's state.
#[derive(Clone, Debug, Default)]
struct MemberView {
    /// The term of each log entry, starting at index 1.
    terms: Vec<u64>,
    /// The last index that the disk reported as durable.
    durable: u64,
    /// The persisted term and vote.
    hard_state: HardState,
    /// The in-memory term and vote.
    vote: HardState,
    commit_index: u64,
    applied: u64,
    /// The last term in which the current process was leader.
    led_term: Option<u64>,
}

#[derive(Debug)]
pub(super) struct InvariantChecker {
    probe: Probe,
    trusts_disks: bool,
    members: Vec<MemberView>,
    leaders: BTreeMap<u64, MemberId>,
    /// Each candidate's last log position, keyed by term and candidate.
    candidates: BTreeMap<(u64, MemberId), LogPosition>,
    /// For each entry, the term of its predecessor and its own proposal.
    ancestry: BTreeMap<LogPosition, (u64, Option<Proposal>)>,
    /// For each committed entry, its term and the term in which it was committed.
    committed: Vec<(u64, u64)>,
    applied: Vec<LogPosition>,
    breaches: Vec<Breach>,
}

impl InvariantChecker {
    pub(super) fn new(probe: &Probe, members: usize, trusts_disks: bool) -> Self {
        InvariantChecker {
            probe: probe.clone(),
            trusts_disks,
            members: vec![MemberView::default(); members],
            leaders: BTreeMap::new(),
            candidates: BTreeMap::new(),
            ancestry: BTreeMap::new(),
            committed: Vec::new(),
            applied: Vec::new(),
            breaches: Vec::new(),
        }
    }

    pub(super) fn breaches(&self) -> &[Breach] {
        &self.breaches
    }

    /// Records the state that a member recovered from disk.
    pub(super) fn started<C>(&mut self, me: MemberId, hard_state: HardState, log: &Log<C>) {
        self.written(me, Some(hard_state), Some(log.last().index));
        let start = log.start().index;
        let view = &mut self.members[me.index()];
        (view.vote, view.commit_index, view.applied, view.led_term) = (hard_state, start, start, None);
        self.copy_log(me, 1, log);
    }

    /// Records a write that the member's disk reported as durable.
    pub(super) fn written(&mut self, me: MemberId, hard_state: Option<HardState>, last_index: Option<u64>) {
        let view = &mut self.members[me.index()];
        view.durable = last_index.unwrap_or(view.durable);
        let Some(hard_state) = hard_state else { return };
        let before = std::mem::replace(&mut view.hard_state, hard_state);
        let is_same_term = before.current_term == hard_state.current_term;
        let has_changed_vote = before.voted_for.is_some() && before.voted_for != hard_state.voted_for;
        if hard_state.current_term < before.current_term || is_same_term && has_changed_vote {
            self.report(me, Invariant::TermsAndVotes);
        }
    }

    /// Checks the invariants after a step of `raft`.
    pub(super) fn watch<C: Clone>(&mut self, me: MemberId, raft: &mut Raft<C>) {
        if let Some(index) = raft.take_change() {
            self.copy_log(me, index, raft.log());
        }
        let vote = raft.hard_state();
        if self.members[me.index()].vote != vote {
            self.members[me.index()].vote = vote;
            self.check_vote(me, vote, raft.log().last());
        }
        if let Some(first_index) = raft.first_index()
            && self.members[me.index()].led_term.replace(raft.term()) != Some(raft.term())
        {
            self.check_leader(me, raft.term(), first_index);
        }
        if raft.commit_index() > self.members[me.index()].commit_index {
            self.check_committed(me, raft.commit_index(), raft.term());
        }
    }

    /// Records that a member installed a snapshot that ends at `index`.
    pub(super) fn installed(&mut self, me: MemberId, index: u64) {
        self.members[me.index()].applied = index;
    }

    /// Records that a member applies `entry`. Returns `true` if it is the first to do so.
    pub(super) fn record_apply<C>(&mut self, me: MemberId, entry: &Entry<C>) -> bool {
        let (position, view) = (entry.position, &mut self.members[me.index()]);
        let is_in_order = position.index == view.applied + 1 && position.index <= view.commit_index;
        view.applied = position.index;
        if !is_in_order {
            self.report(me, Invariant::AppliedInOrder);
        }
        let before = self.applied.get(position.index as usize - 1).copied();
        if before == Some(position) {
            return false;
        }
        if before.is_some() {
            self.report(me, Invariant::StateMachineSafety);
        }
        // A conflicting entry replaces the group's history from this index on.
        self.applied.truncate(position.index as usize - 1);
        self.applied.push(position);
        true
    }

    /// Returns the member most recently elected in `term`.
    pub(super) fn leader_of(&self, term: u64) -> Option<MemberId> {
        self.leaders.get(&term).copied()
    }
}

impl InvariantChecker {
    /// Updates the copy of a member's log, which changed at index `from` and after.
    #[inline(never)]
    fn copy_log<C>(&mut self, me: MemberId, from: u64, log: &Log<C>) {
        let start = log.start();
        let kept = (from.max(start.index + 1) - 1) as usize;
        let old_len = self.members[me.index()].terms.len();
        // Entries covered by a snapshot are committed.
        let covered = self.committed.iter().map(|(term, _)| *term);
        let mut terms = std::mem::take(&mut self.members[me.index()].terms);
        if terms.len() < kept || from <= start.index {
            terms = covered.take(start.index as usize).collect();
        }
        terms.truncate(kept);
        for entry in log.after(kept as u64) {
            let before = terms.last().copied().unwrap_or(0);
            let known = *self.ancestry.entry(entry.position).or_insert((before, entry.proposal));
            if known != (before, entry.proposal) {
                self.report(me, Invariant::LogMatching);
            }
            terms.push(entry.position.term);
        }
        self.members[me.index()].terms = terms;
        if kept < old_len && self.replica_count(self.committed.len()) < self.majority() {
            self.report(me, Invariant::CommittedLogs);
        }
    }

    #[inline(never)]
    fn check_vote(&mut self, me: MemberId, vote: HardState, last: LogPosition) {
        let Some(candidate) = vote.voted_for else { return };
        if candidate == me {
            self.candidates.insert((vote.current_term, me), last);
        } else if self
            .candidates
            .get(&(vote.current_term, candidate))
            .is_some_and(|candidate_last| *candidate_last < last)
        {
            self.report(me, Invariant::UpToDateCandidates);
        }
    }

    #[inline(never)]
    fn check_leader(&mut self, me: MemberId, term: u64, first_index: u64) {
        if let Some(before) = self.leaders.insert(term, me) {
            // A leader that repeats a forgotten term reuses that term's log positions.
            self.applied.truncate(first_index as usize - 1);
            if before != me {
                self.report(me, Invariant::ElectionSafety);
            }
        }
        let terms = &self.members[me.index()].terms;
        let lacks = |(position, (entry_term, committed_in)): (usize, &(u64, u64))| {
            *committed_in < term && terms.get(position) != Some(entry_term)
        };
        if self.committed.iter().enumerate().any(lacks) {
            self.report(me, Invariant::LeaderCompleteness);
        }
    }

    #[inline(never)]
    fn check_committed(&mut self, me: MemberId, commit_index: u64, term: u64) {
        let from = std::mem::replace(&mut self.members[me.index()].commit_index, commit_index);
        let is_new_commit = commit_index > self.committed.len() as u64;
        for position in from as usize..commit_index as usize {
            let entry_term = self.members[me.index()].terms[position];
            match self.committed.get(position) {
                Some((known, _)) if *known != entry_term => self.report(me, Invariant::CommittedLogs),
                Some(_) => {}
                None => self.committed.push((entry_term, term)),
            }
        }
        if !is_new_commit {
            return;
        }
        let upto = commit_index as usize;
        if self.replica_count(upto) < self.majority() {
            self.report(me, Invariant::CommittedLogs);
        }
        let durable = self
            .members
            .iter()
            .filter(|member| member.durable >= commit_index && self.has_committed(member, upto));
        if durable.count() < self.majority() {
            self.report(me, Invariant::CommittedIsDurable);
        }
        let mut later = self.leaders.range(term + 1..);
        if later.any(|(_, leader)| !self.has_committed(&self.members[leader.index()], upto)) {
            self.report(me, Invariant::LeaderCompleteness);
        }
    }

    /// Counts the members that have the committed log up to index `upto`. By log matching, comparing the last
    /// entry is enough.
    fn replica_count(&self, upto: usize) -> usize {
        self.members.iter().filter(|view| self.has_committed(view, upto)).count()
    }

    fn has_committed(&self, view: &MemberView, upto: usize) -> bool {
        upto == 0 || view.terms.get(upto - 1) == Some(&self.committed[upto - 1].0)
    }

    fn majority(&self) -> usize {
        self.members.len() / 2 + 1
    }

    fn report(&mut self, member: MemberId, invariant: Invariant) {
        assert!(!self.trusts_disks, "{invariant:?} violated by a step of member {}", member.0);
        if self.breaches.iter().all(|breach| breach.invariant != invariant) {
            self.breaches.push(Breach { invariant, member, at_ns: self.probe.now_ns() });
        }
    }
}
