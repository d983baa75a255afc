//! Sees all members of a group at once, which nobody can in reality, and knows at once when an invariant breaks.
//!
//! Sources: figure 3 of the paper, and the TLA+ specifications `raft.tla` of Ongaro and `etcdraft.tla` of etcd-io/raft.

use std::collections::BTreeMap;

use fencepost_sim::Probe;

use super::raft::{Entry, HardState, Log, MemberId, Place, Proposal, Raft};

/// What must always be true of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// At most one leader is elected in a term.
    ElectionSafety,
    /// Entries with the same index and term are the same, and so is all before them.
    LogMatching,
    /// All committed logs are beginnings of one another, and each majority has somebody with all that is committed.
    CommittedLogs,
    /// What was committed in a term is in the log of each leader of a later one.
    LeaderCompleteness,
    /// Nobody applies another command at an index than somebody else.
    StateMachineSafety,
    /// Commands are applied one after the other, and only committed ones.
    AppliedInOrder,
    /// What is committed is on the disks of a majority.
    CommittedIsDurable,
    /// A member never goes back to an earlier term, and votes for one candidate a term.
    TermsAndVotes,
    /// Whoever gets a vote has a log that is at least as up to date as the voter's.
    UpToDateCandidates,
}

/// An invariant was broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Breach {
    /// Which.
    pub invariant: Invariant,
    /// By whose step it came to light.
    pub member: MemberId,
    /// When, in nanoseconds of true time.
    pub at_ns: u64,
}

/// What it has seen of one member.
#[derive(Clone, Debug, Default)]
struct Seen {
    /// The terms of its entries, from the first one on.
    terms: Vec<u64>,
    /// Up to where they are on its disk, as far as it was told.
    durable: u64,
    /// What is on its disk.
    hard_state: HardState,
    /// What it last did with its vote, written or not.
    vote: HardState,
    commit_index: u64,
    applied: u64,
    /// The last term in which this process was seen to lead.
    led: Option<u64>,
}

/// Watches a group.
#[derive(Debug)]
pub(super) struct InvariantChecker {
    probe: Probe,
    trusts_disks: bool,
    members: Vec<Seen>,
    leaders: BTreeMap<u64, MemberId>,
    /// With what log somebody has stood for election in a term.
    candidates: BTreeMap<(u64, MemberId), Place>,
    /// The term before each entry, and the proposal in it.
    ancestry: BTreeMap<Place, (u64, Option<Proposal>)>,
    /// The terms of the committed entries, and in which term each was committed.
    committed: Vec<(u64, u64)>,
    /// The places of the entries that were applied.
    applied: Vec<Place>,
    breaches: Vec<Breach>,
}

/// What is told to it.
impl InvariantChecker {
    pub(super) fn new(probe: &Probe, members: usize, trusts_disks: bool) -> Self {
        InvariantChecker {
            probe: probe.clone(),
            trusts_disks,
            members: vec![Seen::default(); members],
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

    /// A process begins with what its disk has.
    pub(super) fn started<C>(&mut self, me: MemberId, hard_state: HardState, log: &Log<C>) {
        self.written(me, Some(hard_state), Some(log.last().index));
        let start = log.start().index;
        let seen = &mut self.members[me.index()];
        (seen.vote, seen.commit_index, seen.applied, seen.led) = (hard_state, start, start, None);
        self.copy_log(me, 1, log);
    }

    /// A member was told that its disk has this now.
    pub(super) fn written(&mut self, me: MemberId, hard_state: Option<HardState>, last_index: Option<u64>) {
        let seen = &mut self.members[me.index()];
        seen.durable = last_index.unwrap_or(seen.durable);
        let Some(hard_state) = hard_state else { return };
        let before = std::mem::replace(&mut seen.hard_state, hard_state);
        let is_same_term = before.current_term == hard_state.current_term;
        let has_changed_vote = before.voted_for.is_some() && before.voted_for != hard_state.voted_for;
        if hard_state.current_term < before.current_term || is_same_term && has_changed_vote {
            self.report(me, Invariant::TermsAndVotes);
        }
    }

    /// A member has done a step.
    pub(super) fn watch<C: Clone>(&mut self, me: MemberId, raft: &mut Raft<C>) {
        if let Some(index) = raft.take_change() {
            self.copy_log(me, index, raft.log());
        }
        let vote = raft.hard_state();
        if self.members[me.index()].vote != vote {
            self.members[me.index()].vote = vote;
            self.look_at_vote(me, vote, raft.log().last());
        }
        if let Some(first_index) = raft.first_index()
            && self.members[me.index()].led.replace(raft.term()) != Some(raft.term())
        {
            self.look_at_leader(me, raft.term(), first_index);
        }
        if raft.commit_index() > self.members[me.index()].commit_index {
            self.look_at_committed(me, raft.commit_index(), raft.term());
        }
    }

    /// A member has got the state up to an index from somebody else.
    pub(super) fn installed(&mut self, me: MemberId, index: u64) {
        self.members[me.index()].applied = index;
    }

    /// A member applies an entry; tells whether it takes effect with that.
    pub(super) fn applies<C>(&mut self, me: MemberId, entry: &Entry<C>) -> bool {
        let (place, seen) = (entry.place, &mut self.members[me.index()]);
        let is_in_order = place.index == seen.applied + 1 && place.index <= seen.commit_index;
        seen.applied = place.index;
        if !is_in_order {
            self.report(me, Invariant::AppliedInOrder);
        }
        let before = self.applied.get(place.index as usize - 1).copied();
        if before == Some(place) {
            return false;
        }
        if before.is_some() {
            self.report(me, Invariant::StateMachineSafety);
        }
        // If there was another one, the group has another history from here on.
        self.applied.truncate(place.index as usize - 1);
        self.applied.push(place);
        true
    }

    /// Who leads a term, as the latest who was elected.
    pub(super) fn leader_of(&self, term: u64) -> Option<MemberId> {
        self.leaders.get(&term).copied()
    }
}

/// What it looks at.
impl InvariantChecker {
    /// The log of a member is another one from an index on.
    fn copy_log<C>(&mut self, me: MemberId, from: u64, log: &Log<C>) {
        let start = log.start();
        let kept = (from.max(start.index + 1) - 1) as usize;
        let was_there = self.members[me.index()].terms.len();
        // What a snapshot covers is committed.
        let covered = self.committed.iter().map(|(term, _)| *term);
        let mut terms = std::mem::take(&mut self.members[me.index()].terms);
        if terms.len() < kept || from <= start.index {
            terms = covered.take(start.index as usize).collect();
        }
        terms.truncate(kept);
        for entry in log.after(kept as u64) {
            let before = terms.last().copied().unwrap_or(0);
            let known = *self.ancestry.entry(entry.place).or_insert((before, entry.proposal));
            if known != (before, entry.proposal) {
                self.report(me, Invariant::LogMatching);
            }
            terms.push(entry.place.term);
        }
        self.members[me.index()].terms = terms;
        if kept < was_there && self.copies(self.committed.len()) < self.majority() {
            self.report(me, Invariant::CommittedLogs);
        }
    }

    fn look_at_vote(&mut self, me: MemberId, vote: HardState, last: Place) {
        let Some(candidate) = vote.voted_for else { return };
        if candidate == me {
            self.candidates.insert((vote.current_term, me), last);
        } else if self
            .candidates
            .get(&(vote.current_term, candidate))
            .is_some_and(|of_candidate| *of_candidate < last)
        {
            self.report(me, Invariant::UpToDateCandidates);
        }
    }

    fn look_at_leader(&mut self, me: MemberId, term: u64, first_index: u64) {
        if let Some(before) = self.leaders.insert(term, me) {
            // Who has forgotten that term begins it anew, with entries at the same places.
            self.applied.truncate(first_index as usize - 1);
            if before != me {
                self.report(me, Invariant::ElectionSafety);
            }
        }
        let terms = &self.members[me.index()].terms;
        let lacks = |(place, (of_entry, committed_in)): (usize, &(u64, u64))| {
            *committed_in < term && terms.get(place) != Some(of_entry)
        };
        if self.committed.iter().enumerate().any(lacks) {
            self.report(me, Invariant::LeaderCompleteness);
        }
    }

    fn look_at_committed(&mut self, me: MemberId, commit_index: u64, term: u64) {
        let from = std::mem::replace(&mut self.members[me.index()].commit_index, commit_index);
        let is_news = commit_index > self.committed.len() as u64;
        for place in from as usize..commit_index as usize {
            let of_entry = self.members[me.index()].terms[place];
            match self.committed.get(place) {
                Some((known, _)) if *known != of_entry => self.report(me, Invariant::CommittedLogs),
                Some(_) => {}
                None => self.committed.push((of_entry, term)),
            }
        }
        if !is_news {
            return;
        }
        let upto = commit_index as usize;
        if self.copies(upto) < self.majority() {
            self.report(me, Invariant::CommittedLogs);
        }
        let durable = self.members.iter().filter(|it| it.durable >= commit_index && self.has(it, upto));
        if durable.count() < self.majority() {
            self.report(me, Invariant::CommittedIsDurable);
        }
        let mut later = self.leaders.range(term + 1..);
        if later.any(|(_, leader)| !self.has(&self.members[leader.index()], upto)) {
            self.report(me, Invariant::LeaderCompleteness);
        }
    }

    /// How many members have the committed log up to an index. By log matching, its last entry tells.
    fn copies(&self, upto: usize) -> usize {
        self.members.iter().filter(|seen| self.has(seen, upto)).count()
    }

    fn has(&self, seen: &Seen, upto: usize) -> bool {
        upto == 0 || seen.terms.get(upto - 1) == Some(&self.committed[upto - 1].0)
    }

    fn majority(&self) -> usize {
        self.members.len() / 2 + 1
    }

    fn report(&mut self, member: MemberId, invariant: Invariant) {
        assert!(!self.trusts_disks, "{invariant:?} is broken by a step of member {}", member.0);
        if self.breaches.iter().all(|breach| breach.invariant != invariant) {
            self.breaches.push(Breach { invariant, member, at_ns: self.probe.now_ns() });
        }
    }
}
