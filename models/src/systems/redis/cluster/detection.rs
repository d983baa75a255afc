//! Failure detection, and the conditions under which a node serves commands.
//!
//! Source: `markNodeAsFailingIfNeeded`, `clearNodeFailureIfNeeded`, `clusterProcessGossipSection` and
//! `clusterUpdateState`. T is the node timeout.

use super::QUORUM;
use super::bus::{Kind, Packet};
use super::process::{Process, State};

/// The limits of the time for which a primary stays down after it has regained a majority.
const REJOIN_MS: (i64, i64) = (500, 5_000);
/// `CLUSTER_WRITABLE_DELAY`: the time in which a restarted primary can learn that it was replaced.
const RESTART_MS: i64 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    Up,
    /// `PFAIL`: silent for T.
    Suspected,
    /// `FAIL`: suspected by a majority of the primaries, since this time.
    Failed(i64),
}

impl Health {
    pub(super) fn fail(&mut self, now_ms: i64) {
        if !self.has_failed() {
            *self = Health::Failed(now_ms);
        }
    }

    pub(super) fn has_failed(self) -> bool {
        matches!(self, Health::Failed(_))
    }
}

impl Process {
    pub(super) fn suspect_silent(&self, state: &mut State, now_ms: i64) {
        for peer in state.peers.iter_mut().filter(|peer| peer.health == Health::Up) {
            if peer
                .ping_ms
                .is_some_and(|ping_ms| now_ms - ping_ms.max(peer.data_ms) > self.config.node_timeout_ms)
            {
                peer.health = Health::Suspected;
            }
        }
    }

    pub(super) fn on_pong(&self, state: &mut State, from: usize) {
        let (now_ms, peer) = (self.member.wall_ms(), &mut state.peers[from]);
        (peer.ping_ms, peer.pong_ms) = (None, now_ms);
        // A failed primary keeps its flag for 2 T, so that its replica has time to take over.
        let is_recent = |since_ms| now_ms - since_ms <= 2 * self.config.node_timeout_ms;
        if !matches!(peer.health, Health::Failed(since_ms) if state.conf.map.is_primary(from) && is_recent(since_ms))
        {
            peer.health = Health::Up;
        }
    }

    pub(super) fn on_gossip(&self, state: &mut State, packet: &Packet, now_ms: i64) {
        let is_primary = state.conf.map.is_primary(packet.sender);
        for about in self.others().filter(|other| *other != packet.sender) {
            let (gossip, peer) = (packet.gossip[about], &mut state.peers[about]);
            if is_primary {
                peer.reports_ms[packet.sender] = gossip.is_failing.then_some(now_ms);
            }
            let is_valid = |report_ms: &&i64| now_ms - **report_ms <= 2 * self.config.node_timeout_ms;
            let reports = peer.reports_ms.iter().flatten().filter(is_valid).count();
            // Another node's pong saves a ping, unless that node's clock is ahead.
            if !gossip.is_failing && peer.ping_ms.is_none() && reports == 0 && gossip.pong_ms <= now_ms + 500
            {
                peer.pong_ms = peer.pong_ms.max(gossip.pong_ms);
            }
            let has_quorum = reports + usize::from(state.conf.map.is_primary(self.me)) >= QUORUM;
            if is_primary && gossip.is_failing && peer.health == Health::Suspected && has_quorum {
                peer.health.fail(now_ms);
                self.broadcast(state, Kind::Fail(about));
            }
        }
    }

    /// Decides whether the node rejects commands with `CLUSTERDOWN`. Until it suspects the other primaries, a partitioned
    /// one does not, and grants locks that its successor will lack.
    pub(super) fn update_cluster_state(&self, state: &mut State, now_ms: i64) {
        let health = state.conf.map.claims.map(|claim| state.peers[claim.primary].health);
        let is_uncovered =
            self.config.requires_full_coverage && health.iter().any(|primary| primary.has_failed());
        let is_minority = health.iter().filter(|primary| **primary == Health::Up).count() < QUORUM;
        if is_minority {
            state.minority_ms = Some(now_ms);
        }
        let rejoin_ms = self.config.node_timeout_ms.clamp(REJOIN_MS.0, REJOIN_MS.1);
        let is_within = |since: Option<i64>, ms| since.is_some_and(|since_ms| now_ms - since_ms < ms);
        let waits = is_within(state.minority_ms, rejoin_ms) || is_within(state.restarted_ms, RESTART_MS);
        state.is_down =
            is_uncovered || is_minority || state.is_down && waits && state.conf.map.is_primary(self.me);
    }
}
