//! Leader election (§5.2) and the election restriction (§5.4.1).

use std::collections::BTreeMap;

use super::{LogPosition, MemberId, Message, Raft, Role, Rpc};
use crate::consensus::Flaw;

/// The responses to a candidate: `true` if the vote was granted.
pub(super) type Votes = BTreeMap<MemberId, bool>;

impl<C: Clone> Raft<C> {
    /// "If election timeout elapses without receiving AppendEntries RPC from current leader or granting vote to candidate:
    /// convert to candidate."
    pub(crate) fn campaign(&mut self) {
        self.leader = None;
        self.reset_election_timer();
        if self.rules.pre_vote {
            self.role = Role::PreCandidate(Votes::new());
            self.request_votes(self.current_term + 1, true);
        } else {
            self.become_candidate();
        }
    }

    /// "Increment currentTerm; vote for self; reset election timer; send RequestVote RPCs to all other servers."
    fn become_candidate(&mut self) {
        self.current_term += 1;
        self.voted_for = Some(self.me);
        self.role = Role::Candidate(Votes::new());
        self.reset_election_timer();
        self.request_votes(self.current_term, false);
    }

    fn request_votes(&mut self, term: u64, pre: bool) {
        let last_log = self.log.last();
        for other in self.others() {
            self.messages.push((other, Message { term, rpc: Rpc::RequestVote { last_log, pre } }));
        }
        // This vote counts before it is durable. The requests wait for the disk, so no other vote can join it
        // until then.
        self.count_vote(self.me, true, pre);
    }

    /// "If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's log, grant vote."
    pub(super) fn handle_vote_request(
        &mut self,
        candidate: MemberId,
        term: u64,
        last_log: LogPosition,
        pre: bool,
    ) {
        let has_voted_for_it = self.voted_for == Some(candidate);
        let is_free = self.voted_for.is_none() && self.leader.is_none();
        // Every committed entry is on a majority, which intersects the winner's voters. This comparison
        // therefore ensures that a leader has all of them.
        let is_up_to_date = last_log >= self.log.last();
        // A pre-vote binds the voter to nothing, so several candidates can receive one for the same term.
        let is_future_pre_vote = pre && term > self.current_term;
        let granted = (has_voted_for_it || is_free || is_future_pre_vote) && is_up_to_date
            || has_voted_for_it && self.rules.flaw == Some(Flaw::StoresVoteApart);
        if granted && !pre {
            self.voted_for = Some(candidate);
            self.elapsed = 0;
        }
        // A granted pre-vote echoes the proposed term, because the candidate would discard it as stale if
        // this member's own term is behind. A rejection lets a candidate that is behind catch up.
        let term = if granted { term } else { self.current_term };
        self.messages.push((candidate, Message { term, rpc: Rpc::Vote { granted, pre } }));
    }

    /// "If votes received from majority of servers: become leader." The winner of a pre-vote becomes a
    /// candidate.
    pub(super) fn count_vote(&mut self, from: MemberId, granted: bool, pre: bool) {
        let majority = self.majority();
        let votes = match &mut self.role {
            Role::PreCandidate(votes) if pre => votes,
            Role::Candidate(votes) if !pre => votes,
            _ => return,
        };
        votes.insert(from, granted);
        let tally = |vote| votes.values().filter(|granted| **granted == vote).count();
        let (in_favour, against) = (tally(true), tally(false));
        if in_favour >= majority {
            if pre { self.become_candidate() } else { self.become_leader() }
        } else if against >= majority {
            self.become_follower(self.current_term, None);
        }
    }

    /// Returns `true` if check-quorum is enabled and a leader was active within the minimum election timeout.
    /// Vote requests for later terms are then ignored.
    pub(super) fn has_recent_leader(&self) -> bool {
        self.rules.check_quorum.is_some() && self.leader.is_some() && self.elapsed < self.rules.election_tick
    }
}
