//! The failover state machine.
//!
//! Source: `sentinelFailoverStateMachine`, `sentinelRefreshInstanceInfo`. It advances one step per tick:
//!
//! 1. Wait to be elected.
//! 2. Select a replica.
//! 3. Send it `REPLICAOF NO ONE`.
//! 4. Wait until it reports the primary role, then announce it to clients.
//! 5. Reconfigure the other replicas, one at a time.
//!
//! The old primary is not notified. When it returns, it accepts writes until a Sentinel has observed the
//! wrong role for more than 8 s. Sentinels poll every 10 s, so this split brain lasts 10 s, and its writes
//! are lost.

use std::collections::BTreeMap;

use fencepost_sim::NodeId;

use super::Sentinel;
use super::messages::{Info, Request};
use super::peer::HELLO_MS;
use super::server::{INFO_MS, Server};

/// `sentinel_election_timeout`.
const ELECTION_MS: i64 = 10_000;
/// `sentinel_slave_reconf_timeout`: the time after which the leader stops waiting for a replica.
const RECONFIGURATION_MS: i64 = 10_000;

/// A failover attempt by this Sentinel.
#[derive(Debug)]
pub(super) struct Failover {
    epoch: u64,
    step: Step,
    since_ms: i64,
}

#[derive(Debug)]
enum Step {
    Election,
    Choice,
    Promotion(NodeId),
    Confirmation(NodeId),
    /// The promoted replica, and the time at which each other replica was sent `REPLICAOF`.
    Reconfiguration(NodeId, BTreeMap<NodeId, i64>),
}

enum Transition {
    Stay,
    Go(Step),
    GiveUp,
}

impl Sentinel {
    pub(super) fn start_failover_if_needed(&mut self, now_ms: i64) {
        let is_too_soon = now_ms - self.last_attempt_ms < 2 * self.config.failover_timeout_ms;
        if !self.is_objectively_down || self.failover.is_some() || is_too_soon {
            return;
        }
        let epoch = self.conf.epoch + 1;
        self.conf.observe_epoch(epoch);
        self.record_attempt(now_ms);
        self.failover = Some(Failover { epoch, step: Step::Election, since_ms: now_ms });
        // Each vote goes to the first request, so the candidate does not wait for the next polling period.
        self.poll_peers(true, now_ms);
    }

    /// Advances the current failover, if any, by one step.
    pub(super) fn lead_failover(&mut self, now_ms: i64) {
        let Some(mut failover) = self.failover.take() else { return };
        let timeout_ms = self.config.failover_timeout_ms;
        let wait_until = |end_ms: i64| if now_ms > end_ms { Transition::GiveUp } else { Transition::Stay };
        let then = match &mut failover.step {
            Step::Election if self.leader_of(failover.epoch, now_ms) == Some(self.node.id()) => {
                Transition::Go(Step::Choice)
            }
            Step::Election => wait_until(self.last_attempt_ms + ELECTION_MS.min(timeout_ms)),
            Step::Choice => self
                .choose_replica(now_ms)
                .map_or(Transition::GiveUp, |replica| Transition::Go(Step::Promotion(replica))),
            Step::Promotion(replica) if self.servers[replica].contact.is_connected() => {
                self.servers[replica].contact.send(Request::ReplicaOf(None));
                Transition::Go(Step::Confirmation(*replica))
            }
            Step::Promotion(_) | Step::Confirmation(_) => wait_until(failover.since_ms + timeout_ms),
            Step::Reconfiguration(promoted, sent_ms) => {
                let promoted = *promoted;
                let is_done = self.reconfigure(promoted, sent_ms, now_ms);
                // The new primary is already announced, so a timeout completes the failover instead of
                // aborting it. `act_on_report` corrects the remaining replicas later.
                if is_done || now_ms > failover.since_ms + timeout_ms {
                    return self.switch_primary(promoted, failover.epoch, now_ms);
                }
                Transition::Stay
            }
        };
        self.failover = match then {
            Transition::Stay => Some(failover),
            Transition::Go(step) => Some(Failover { step, since_ms: now_ms, ..failover }),
            Transition::GiveUp => None,
        };
    }

    /// Reconfigures replicas one at a time (`parallel-syncs 1`), because a replica may be unavailable while
    /// it resynchronizes. Returns `true` once every reachable replica has finished or timed out.
    fn reconfigure(&self, promoted: NodeId, sent_ms: &mut BTreeMap<NodeId, i64>, now_ms: i64) -> bool {
        let follows = |server: &Server| {
            let link = server.info.and_then(|(_, info)| info.follows);
            link.is_some_and(|link| link.primary == promoted && link.down_ms.is_none())
        };
        let is_dealt_with = |sent_ms: i64, server| now_ms - sent_ms > RECONFIGURATION_MS || follows(server);
        let mut is_busy = false;
        let mut rest = Vec::new();
        for (id, server) in self.servers.iter().filter(|(id, _)| ![promoted, self.conf.primary].contains(id))
        {
            match sent_ms.get(id) {
                Some(sent_ms) => is_busy |= !is_dealt_with(*sent_ms, server),
                None if !server.is_down() => rest.push((*id, server)),
                None => {}
            }
        }
        let next = rest.iter().find(|(_, server)| !is_busy && server.contact.is_connected());
        if let Some((id, server)) = next {
            server.contact.send(Request::ReplicaOf(Some(promoted)));
            sent_ms.insert(*id, now_ms);
        }
        !is_busy && rest.is_empty() && !self.servers[&promoted].is_down()
    }

    /// Handles an `INFO` response by confirming a promotion or correcting a misconfigured server.
    pub(super) fn act_on_report(&mut self, from: NodeId, info: Info, now_ms: i64) {
        if let Some(failover) = &mut self.failover
            && matches!(failover.step, Step::Confirmation(replica) if replica == from)
            && info.follows.is_none()
        {
            (failover.step, failover.since_ms) = (Step::Reconfiguration(from, BTreeMap::new()), now_ms);
            self.conf.publish(from, failover.epoch);
            self.others.values_mut().for_each(|other| other.force_hello());
            return;
        }
        let primary = self.conf.primary;
        let server = &self.servers[&from];
        let is_wrong_for_ms = match info.follows {
            _ if from == primary || from == self.conf.published => return,
            Some(link) if link.primary == primary || link.primary == self.conf.published => return,
            // A former primary, or a replica promoted by an earlier attempt.
            None => (now_ms - server.role_since_ms, 4 * HELLO_MS),
            Some(_) => (now_ms - server.follows_since_ms, self.config.failover_timeout_ms),
        };
        let (for_ms, grace_ms) = is_wrong_for_ms;
        // This Sentinel may be the one that is out of date. The grace period leaves time for a hello with a
        // newer configuration, so that it does not undo another Sentinel's failover.
        if for_ms > grace_ms && server.was_up_for(grace_ms, now_ms) && self.primary_looks_sane(now_ms) {
            server.contact.send(Request::ReplicaOf(Some(primary)));
        }
    }

    /// Returns whether the primary is up and has recently reported the primary role.
    fn primary_looks_sane(&self, now_ms: i64) -> bool {
        let primary = self.primary();
        let is_fresh =
            |(received_ms, info): (i64, Info)| info.follows.is_none() && now_ms - received_ms < 2 * INFO_MS;
        !primary.is_down() && primary.info.is_some_and(is_fresh)
    }
}
