//! Election of the Sentinel that leads a failover.
//!
//! Source: `sentinelVoteLeader`, `sentinelGetLeader`. Each attempt increments the *epoch*. A Sentinel votes
//! once per epoch, for the first candidate that requests it. A leader needs both a majority and the quorum,
//! so an epoch has at most one leader, and a minority partition elects none.

use std::collections::BTreeMap;

use fencepost_sim::NodeId;

use super::Sentinel;
use super::messages::Vote;

/// `SENTINEL_MAX_DESYNC`: the maximum jitter of failover attempts.
const DESYNC_MS: u64 = 1_000;

impl Sentinel {
    /// Votes for `candidate` unless `epoch` is stale or its vote is already cast. Returns the latest vote.
    pub(super) fn vote(&mut self, epoch: u64, candidate: NodeId, now_ms: i64) -> Option<Vote> {
        self.conf.observe_epoch(epoch);
        if self.conf.vote.is_none_or(|vote| vote.epoch < epoch) && self.conf.epoch <= epoch {
            self.conf.cast(Vote { epoch, leader: candidate });
            if candidate != self.node.id() {
                // Gives the candidate time to finish before this Sentinel competes with it in a later epoch.
                self.record_attempt(now_ms);
            }
        }
        self.conf.vote
    }

    /// Records the start of a failover attempt, which delays the next one.
    pub(super) fn record_attempt(&mut self, now_ms: i64) {
        self.last_attempt_ms = now_ms + self.node.draw(0..=DESYNC_MS - 1) as i64;
    }

    /// Returns the winner of `epoch`, if known. Votes for the leading candidate, or else for itself. That
    /// vote counts only once it is durable.
    pub(super) fn leader_of(&mut self, epoch: u64, now_ms: i64) -> Option<NodeId> {
        let mut votes = BTreeMap::<NodeId, usize>::new();
        for vote in self.others.values().filter_map(|other| other.vote).filter(|vote| vote.epoch == epoch) {
            *votes.entry(vote.leader).or_default() += 1;
        }
        let ahead = votes.iter().max_by_key(|(_, votes)| **votes).map(|(candidate, _)| *candidate);
        let own = self.vote(epoch, ahead.unwrap_or(self.node.id()), now_ms);
        if let Some(own) = own.filter(|own| own.epoch == epoch && self.conf.is_saved()) {
            *votes.entry(own.leader).or_default() += 1;
        }
        // The majority is of all Sentinels, including this one and those that are unreachable.
        let needed = (self.others.len().div_ceil(2) + 1).max(self.config.quorum);
        votes.into_iter().find(|(_, votes)| *votes >= needed).map(|(candidate, _)| candidate)
    }
}
