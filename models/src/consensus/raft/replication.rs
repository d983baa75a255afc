//! Log replication (§5.3), the commit rule (§5.4.2) and snapshots for lagging followers (§7).

use super::reads::Reads;
use super::{Entry, LogPosition, MemberId, Message, Proposal, Raft, Role, Rpc, Snapshot};
use crate::consensus::Flaw;

/// "Volatile state on leaders."
#[derive(Debug)]
pub(super) struct LeaderState {
    followers: Vec<Progress>,
    /// Index of the leader's no-op entry. Committing it commits all earlier entries.
    pub(super) first_index: u64,
    /// The number of ReadIndex rounds started in this term.
    pub(super) round: u64,
    pub(super) reads: Reads,
    /// Ticks since the last broadcast.
    heartbeat_elapsed: u32,
}

/// The replication progress of a follower, or of the leader's own disk.
#[derive(Clone, Copy, Debug)]
struct Progress {
    /// The next entry to send. It advances without waiting for a response, so a rejection can move it back.
    next_index: u64,
    /// The last entry known to be durable on the member. Only this index counts towards a commit.
    match_index: u64,
    /// The latest ReadIndex round that the follower acknowledged.
    round: u64,
    /// Whether the follower has responded since the last quorum check.
    is_active: bool,
}

/// Leader behaviour.
impl<C: Clone> Raft<C> {
    /// Becomes leader and appends a no-op entry to commit the entries of earlier terms (§8).
    pub(super) fn become_leader(&mut self) {
        let next_index = self.log.last().index + 1;
        let unknown = Progress { next_index, match_index: 0, round: 0, is_active: false };
        let followers = vec![unknown; self.members];
        let reads = Reads::default();
        self.role = Role::Leader(LeaderState {
            followers,
            first_index: next_index,
            round: 0,
            reads,
            heartbeat_elapsed: 0,
        });
        self.leader = Some(self.me);
        self.elapsed = 0;
        self.update_own_match(self.cursor.durable);
        self.append(None, None);
    }

    /// "If command received from client: append entry to local log." A follower forwards the proposal to its
    /// leader. Does nothing and returns `false` if no leader is known.
    #[must_use]
    pub fn propose(&mut self, proposal: Proposal, command: C) -> bool {
        match self.leader {
            Some(leader) if leader == self.me => self.append(Some(proposal), Some(command)),
            Some(leader) => self.send(leader, Rpc::Propose { proposal, command }),
            None => return false,
        }
        true
    }

    fn append(&mut self, proposal: Option<Proposal>, command: Option<C>) {
        let position = LogPosition { term: self.current_term, index: self.log.last().index + 1 };
        self.log.push(Entry { position, proposal, command });
        if self.rules.flaw == Some(Flaw::CountsItselfEarly) {
            self.update_own_match(position.index);
        }
        self.broadcast_append();
    }

    /// "Upon election: send initial empty AppendEntries RPCs to each server; repeat during idle periods to prevent election
    /// timeouts."
    pub(super) fn tick_as_leader(&mut self) {
        let (majority, me) = (self.majority(), self.me.index());
        let Role::Leader(leadership) = &mut self.role else { return };
        if self.rules.check_quorum.is_some_and(|quorum| self.elapsed >= quorum) {
            self.elapsed = 0;
            leadership.followers[me].is_active = true;
            let active =
                leadership.followers.iter_mut().map(|progress| std::mem::take(&mut progress.is_active));
            if active.filter(|is_active| *is_active).count() < majority {
                return self.become_follower(self.current_term, None);
            }
        }
        leadership.heartbeat_elapsed += 1;
        if leadership.heartbeat_elapsed >= self.rules.heartbeat_tick {
            self.broadcast_append();
        }
    }

    /// Advances only a leader's heartbeat timer. When it fires, returns heartbeats that carry neither entries nor a
    /// commit index.
    pub(crate) fn tick_heartbeat(&mut self) -> Vec<(MemberId, Message<C>)> {
        let Role::Leader(leadership) = &mut self.role else { return Vec::new() };
        leadership.heartbeat_elapsed = (leadership.heartbeat_elapsed + 1) % self.rules.heartbeat_tick;
        if leadership.heartbeat_elapsed > 0 {
            return Vec::new();
        }
        // No follower rejects position zero, whatever its log contains.
        let (prev_log, round) = (LogPosition::default(), leadership.round);
        let rpc = Rpc::AppendEntries { prev_log, entries: Vec::new(), leader_commit: 0, round };
        self.others()
            .map(|follower| (follower, Message { term: self.current_term, rpc: rpc.clone() }))
            .collect()
    }

    pub(super) fn broadcast_append(&mut self) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.heartbeat_elapsed = 0;
        }
        self.others().for_each(|follower| self.replicate_to(follower));
    }

    /// "If last log index ≥ nextIndex for a follower: send AppendEntries RPC with log entries starting at
    /// nextIndex." Requests are pipelined (thesis, §10.2.1).
    fn replicate_to(&mut self, follower: MemberId) {
        let Role::Leader(leadership) = &mut self.role else { return };
        let (round, progress) = (leadership.round, &mut leadership.followers[follower.index()]);
        let prev_index = progress.next_index - 1;
        let rpc = match (self.log.term_of(prev_index), &self.snapshot) {
            (None, Some(snapshot)) => {
                progress.next_index = snapshot.last.index + 1;
                Rpc::InstallSnapshot { snapshot: snapshot.clone(), round }
            }
            (term, _) => {
                let term = term.expect("a compacted log has a snapshot");
                let entries: Vec<_> =
                    self.log.after(prev_index).iter().take(self.rules.batch).cloned().collect();
                progress.next_index += entries.len() as u64;
                let (prev_log, leader_commit) = (LogPosition { term, index: prev_index }, self.commit_index);
                Rpc::AppendEntries { prev_log, entries, leader_commit, round }
            }
        };
        self.send(follower, rpc);
    }

    /// "If successful: update nextIndex and matchIndex for follower. If AppendEntries fails because of log inconsistency:
    /// decrement nextIndex and retry."
    pub(super) fn handle_append_response(
        &mut self,
        from: MemberId,
        outcome: Result<u64, LogPosition>,
        round: u64,
    ) {
        let last_index = self.log.last().index;
        let Role::Leader(leadership) = &mut self.role else { return };
        let progress = &mut leadership.followers[from.index()];
        (progress.is_active, progress.round) = (true, progress.round.max(round));
        match outcome {
            Ok(index) => {
                let index = index.min(last_index);
                progress.match_index = progress.match_index.max(index);
                progress.next_index = progress.next_index.max(index + 1);
            }
            Err(place) => {
                let (start, common) = (self.log.start(), self.log.last_common_with(place));
                if place.index < start.index || common.term > place.term {
                    // The logs diverge within the compacted prefix. The entry before this index is gone,
                    // which makes `replicate_to` send the snapshot.
                    progress.next_index = start.index;
                } else if common.index >= progress.match_index {
                    progress.next_index = common.index + 1;
                }
                // Otherwise the rejection is stale, or the follower lost entries that it had acknowledged.
                // Such a follower cannot catch up until the leader changes.
            }
        }
        let has_more = progress.next_index <= last_index;
        self.advance_commit_index();
        if has_more {
            self.replicate_to(from);
        }
        self.advance_reads();
    }

    /// Records that the leader's own log is durable up to `index`.
    pub(super) fn update_own_match(&mut self, index: u64) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.followers[self.me.index()].match_index = index;
            self.advance_commit_index();
            self.advance_reads();
        }
    }

    /// "If there exists an N such that N > commitIndex, a majority of matchIndex\[i\] ≥ N, and log\[N\].term
    /// == currentTerm: set commitIndex = N." The new index is broadcast immediately.
    fn advance_commit_index(&mut self) {
        let majority = self.majority();
        let Role::Leader(leadership) = &self.role else { return };
        let matches = || leadership.followers.iter().map(|progress| progress.match_index);
        let is_on_majority = |n: u64| matches().filter(|index| *index >= n).count() >= majority;
        let Some(quorum_index) = matches().filter(|n| *n > self.commit_index && is_on_majority(*n)).max()
        else {
            return;
        };
        // A later leader can still overwrite an entry of an earlier term that is on a majority (figure 8).
        let is_of_this_term = self.log.term_of(quorum_index) == Some(self.current_term);
        if is_of_this_term || self.rules.flaw == Some(Flaw::CommitsOldTerms) {
            self.commit_index = quorum_index;
            self.broadcast_append();
        }
    }

    /// Counts the members that have acknowledged `round`, including the leader.
    pub(super) fn ack_count(&self, round: u64) -> usize {
        let Role::Leader(leadership) = &self.role else { return 0 };
        1 + self.others().filter(|other| leadership.followers[other.index()].round >= round).count()
    }
}

/// Follower behaviour.
impl<C: Clone> Raft<C> {
    /// "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm. If an existing entry
    /// conflicts with a new one, delete the existing entry and all that follow it. Append any new entries not already in the
    /// log. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry)."
    pub(super) fn append_entries(
        &mut self,
        prev_log: LogPosition,
        entries: Vec<Entry<C>>,
        leader_commit: u64,
    ) -> Result<u64, LogPosition> {
        if prev_log.index < self.commit_index {
            // A stale message. The logs match up to the commit index.
            return Ok(self.commit_index);
        }
        if self.log.term_of(prev_log.index) != Some(prev_log.term) {
            return Err(self.log.last_common_with(prev_log));
        }
        let last_new = prev_log.index + entries.len() as u64;
        for entry in entries {
            let index = entry.position.index;
            match self.log.term_of(index) {
                // Only a conflict truncates. A repeated request must not remove later entries that this
                // member has already acknowledged.
                Some(term) if term == entry.position.term => continue,
                Some(_) => self.truncate(index),
                None => {}
            }
            self.log.push(entry);
        }
        // The request proves a match only up to `last_new`. Later entries may come from a deposed leader.
        self.commit_index = self.commit_index.max(leader_commit.min(last_new));
        Ok(last_new)
    }

    fn truncate(&mut self, index: u64) {
        assert!(index > self.commit_index, "committed entries must not be truncated");
        self.log.truncate(index);
        // The disk may still hold the removed entries, which must not count for their replacements.
        self.cursor.written = self.cursor.written.min(index - 1);
        self.cursor.durable = self.cursor.durable.min(index - 1);
    }

    /// "If existing log entry has same index and term as snapshot's last included entry, retain log entries
    /// following it and reply. Discard the entire log. Reset state machine using snapshot contents." Returns
    /// the match index.
    pub(super) fn install_snapshot(&mut self, snapshot: Snapshot) -> u64 {
        let LogPosition { term, index } = snapshot.last;
        if index <= self.commit_index {
            return self.commit_index;
        }
        self.commit_index = index;
        if self.log.term_of(index) != Some(term) {
            self.log.reset(snapshot.last);
            self.snapshot = Some(snapshot);
            (self.cursor.written, self.cursor.durable, self.cursor.must_install) = (index, index, true);
        }
        index
    }
}
