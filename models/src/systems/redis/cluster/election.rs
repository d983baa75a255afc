//! The election of a replica whose primary has failed.
//!
//! Source: `clusterHandleSlaveFailover` and `clusterSendFailoverAuthIfNeeded`. T is the node timeout. Voters never compare
//! replication offsets. The most current replica only starts sooner, so one that lacks a grant can win.

use super::QUORUM;
use super::bus::{Kind, Packet};
use super::conf::Claim;
use super::process::{Process, State};

/// `repl-ping-replica-period`.
const PING_PERIOD_MS: i64 = 10_000;
/// `cluster-replica-validity-factor`.
const VALIDITY_FACTOR: i64 = 10;
/// The extra delay for each sibling with a higher offset.
const RANK_MS: i64 = 1_000;

/// A replica's latest attempt to be elected.
#[derive(Clone, Copy, Debug)]
pub(super) struct Election {
    start_ms: i64,
    rank: i64,
    /// The epoch of the request, once it has been sent.
    epoch: Option<u64>,
    votes: usize,
}

impl Process {
    pub(super) fn stand_for_election(&self, state: &mut State, now_ms: i64) {
        let primary = state.conf.map.claims[self.shard()].primary;
        if !state.peers[primary].health.has_failed() || self.is_stale(state, primary, now_ms) {
            return;
        }
        let timeout_ms = (2 * self.config.node_timeout_ms).max(2_000);
        let offset = self.member.info().offset;
        let is_ahead = |&other: &usize| {
            let (_, shard) = self.layout[other];
            shard == self.shard() && state.peers[other].offset > offset
        };
        let rank = self.others().filter(|other| *other != primary).filter(is_ahead).count() as i64;
        let Some(mut election) =
            state.election.filter(|election| now_ms - election.start_ms <= 2 * timeout_ms)
        else {
            let start_ms = now_ms + 500 + self.node.draw(0..=499) as i64 + rank * RANK_MS;
            state.election = Some(Election { start_ms, rank, epoch: None, votes: 0 });
            // The siblings need this offset for their own ranks.
            return self.broadcast(state, Kind::Pong);
        };
        if election.epoch.is_none() && rank > election.rank {
            (election.start_ms, election.rank) = (election.start_ms + (rank - election.rank) * RANK_MS, rank);
        }
        match election.epoch {
            _ if !(0..=timeout_ms).contains(&(now_ms - election.start_ms)) => {}
            None => {
                state.conf.current_epoch += 1;
                election.epoch = Some(state.conf.current_epoch);
                self.broadcast(state, Kind::RequestVote);
            }
            Some(epoch) if election.votes >= QUORUM => {
                state.conf.map.claims[self.shard()] = Claim { epoch, primary: self.me };
                self.broadcast(state, Kind::Pong);
            }
            Some(_) => {}
        }
        state.election = Some(election);
    }

    /// Returns `true` if the replica has been without its primary for too long to replace it. One that has not
    /// synchronised since it started has always been.
    fn is_stale(&self, state: &State, primary: usize, now_ms: i64) -> bool {
        let down_ms = self.member.info().follows.and_then(|link| link.down_ms);
        let age_ms = down_ms.unwrap_or(now_ms - state.peers[primary].data_ms);
        let timeout_ms = self.config.node_timeout_ms;
        // A run starts with a synchronised cluster.
        let is_initial = state.restarted_ms.is_none() && state.conf.map.claims[self.shard()].epoch == 0;
        !(is_initial || self.member.has_synchronised())
            || age_ms - timeout_ms > PING_PERIOD_MS + VALIDITY_FACTOR * timeout_ms
    }

    pub(super) fn on_vote_request(&self, state: &mut State, request: &Packet, now_ms: i64) {
        let (conf, shard) = (&mut state.conf, self.layout[request.sender].1);
        let claim = conf.map.claims[shard];
        let failed = &mut state.peers[claim.primary];
        if conf.map.is_primary(self.me)
            && request.current_epoch == conf.current_epoch
            && conf.last_vote_epoch < conf.current_epoch
            && failed.health.has_failed()
            && failed.voted_ms.is_none_or(|voted_ms| now_ms - voted_ms >= 2 * self.config.node_timeout_ms)
            && request.map.claims[shard] >= claim
        {
            (conf.last_vote_epoch, failed.voted_ms) = (conf.current_epoch, Some(now_ms));
            state.unsent_votes.push(request.sender);
        }
    }

    pub(super) fn on_vote(&self, state: &mut State, vote: &Packet, now_ms: i64) {
        let is_current =
            |election: &&mut Election| election.epoch.is_some_and(|epoch| vote.current_epoch >= epoch);
        if let Some(election) = state.election.as_mut().filter(is_current) {
            election.votes += usize::from(state.conf.map.is_primary(vote.sender));
            self.stand_for_election(state, now_ms);
        }
    }
}
