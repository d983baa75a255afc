//! Which Sentinel replaces the primary.
//!
//! Source: `sentinelVoteLeader`, `sentinelGetLeader`. Each attempt has an *epoch*, a number that no attempt had before.
//! A Sentinel has one vote an epoch, and gives it to the first who asks. Whoever gets more than half of all votes, and no
//! fewer than the quorum, leads: so there is one leader an epoch at most, and none among those who are in a minority.

use std::collections::BTreeMap;

use fencepost_sim::NodeId;

use super::Sentinel;
use super::messages::Vote;

/// `SENTINEL_MAX_DESYNC`: attempts of several Sentinels begin up to this much apart.
const DESYNC_MS: u64 = 1_000;

impl Sentinel {
    /// Gives its vote of an epoch to a candidate, if it still has it. Returns its last vote.
    pub(super) fn vote(&mut self, epoch: u64, candidate: NodeId, now_ms: i64) -> Option<Vote> {
        self.conf.hear_of_epoch(epoch);
        if self.conf.vote.is_none_or(|vote| vote.epoch < epoch) && self.conf.epoch <= epoch {
            self.conf.cast(Vote { epoch, leader: candidate });
            if candidate != self.node.id() {
                self.attempt_begins(now_ms);
            }
        }
        self.conf.vote
    }

    /// Somebody tries to replace the primary: the next attempt must wait.
    pub(super) fn attempt_begins(&mut self, now_ms: i64) {
        self.last_attempt_ms = now_ms + self.node.draw(0..=DESYNC_MS - 1) as i64;
    }

    /// Who was elected in an epoch, as far as this Sentinel knows. Its own vote goes to whoever is ahead, or to itself,
    /// and counts once it is on its disk.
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
        let needed = (self.others.len().div_ceil(2) + 1).max(self.terms.quorum);
        votes.into_iter().find(|(_, votes)| *votes >= needed).map(|(candidate, _)| candidate)
    }
}
