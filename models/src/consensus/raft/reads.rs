//! ReadIndex: linearizable reads that bypass the log (thesis, §6.4).
//!
//! 1. The leader waits until it has committed an entry in its term.
//! 2. It saves its commit index as the read index.
//! 3. It confirms its leadership with a round of heartbeats that a majority acknowledges.
//! 4. The requester serves the read once it has applied the read index.
//!
//! `lease_reads` skips step 3. That is safe only if clock drift is bounded and the leader is not paused
//! before it responds.

use std::collections::VecDeque;

use super::{MemberId, Raft, Role, Rpc};

/// Reads that await confirmation of leadership.
pub(super) type Reads = VecDeque<Read>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Read {
    requester: MemberId,
    read: u64,
    /// The read index and the round that confirms it. `None` until step 2.
    index_and_round: Option<(u64, u64)>,
}

impl<C: Clone> Raft<C> {
    /// Starts a read, whose index appears in [`Ready::reads`](super::Ready::reads) unless the request is
    /// lost. Does nothing and returns `false` if no leader is known.
    #[must_use]
    pub fn read(&mut self, read: u64) -> bool {
        match self.leader {
            Some(leader) if leader == self.me => self.read_for(self.me, read),
            Some(leader) => self.send(leader, Rpc::ReadIndex { read }),
            None => return false,
        }
        true
    }

    pub(super) fn read_for(&mut self, requester: MemberId, read: u64) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.reads.push_back(Read { requester, read, index_and_round: None });
            self.advance_reads();
        }
    }

    /// Starts a round for new reads and completes those that a majority has confirmed.
    pub(super) fn advance_reads(&mut self) {
        let (commit_index, lease_reads) = (self.commit_index, self.rules.lease_reads);
        let Role::Leader(leadership) = &mut self.role else { return };
        // Until its no-op commits, a new leader's commit index can be behind writes that its predecessor
        // acknowledged.
        if leadership.reads.is_empty() || commit_index < leadership.first_index {
            return;
        }
        // A read cannot join a round in progress: those acknowledgements may have been sent before the read
        // began, and another leader may have been elected in between.
        let round = leadership.round + 1;
        let mut is_new_round = false;
        for read in leadership.reads.iter_mut().rev().take_while(|read| read.index_and_round.is_none()) {
            // Every member counts as having acknowledged round 0.
            read.index_and_round = Some((commit_index, if lease_reads { 0 } else { round }));
            is_new_round |= !lease_reads;
        }
        if is_new_round {
            leadership.round = round;
            self.broadcast_append();
        }
        let Role::Leader(leadership) = &self.role else { return };
        // The reads are in the order of their rounds. A slow link makes that queue long.
        let is_confirmed = |read: &&Read| {
            read.index_and_round.is_some_and(|(_, round)| self.ack_count(round) >= self.majority())
        };
        let count = leadership.reads.iter().take_while(is_confirmed).count();
        let Role::Leader(leadership) = &mut self.role else { return };
        let confirmed = Vec::from_iter(leadership.reads.drain(..count));
        for Read { requester, read, index_and_round } in confirmed {
            let (index, _) = index_and_round.expect("a confirmed read has an index");
            if requester == self.me {
                self.reads.push((read, index));
            } else {
                self.send(requester, Rpc::ReadIndexResponse { read, index });
            }
        }
    }
}
