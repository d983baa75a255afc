//! How a replica takes the place of its primary.
//!
//! Source: `sentinelFailoverStateMachine`, `sentinelRefreshInstanceInfo`. One step a tick:
//!
//! 1. Wait to be elected.
//! 2. Choose a replica.
//! 3. Tell it `REPLICAOF NO ONE`.
//! 4. Wait until it says that it is a primary. From then on clients are told of it.
//! 5. Tell the other replicas to follow it, one after the other.
//!
//! The old primary knows nothing of all this. When it is back it is still a primary, and takes writes, until a Sentinel
//! has seen that for more than eight seconds; and as it looks only every ten seconds, that is ten seconds after its return.
//! What it was told meanwhile is gone.

use std::collections::BTreeMap;

use fencepost_sim::NodeId;

use super::Sentinel;
use super::messages::{Info, Request};
use super::peer::HELLO_MS;
use super::server::{INFO_MS, Server};

/// `sentinel_election_timeout`.
const ELECTION_MS: i64 = 10_000;
/// `sentinel_slave_reconf_timeout`: a replica that does not follow within this time is left to itself.
const RECONFIGURATION_MS: i64 = 10_000;

/// An attempt to replace the primary, at the Sentinel that makes it.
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
    /// With the replicas that were told to follow the promoted one, and when.
    Reconfiguration(NodeId, BTreeMap<NodeId, i64>),
}

/// What comes of a step.
enum Then {
    Stay,
    Go(Step),
    GiveUp,
}

impl Sentinel {
    pub(super) fn start_failover_if_needed(&mut self, now_ms: i64) {
        let is_too_soon = now_ms - self.last_attempt_ms < 2 * self.terms.failover_timeout_ms;
        if !self.is_agreed_down || self.failover.is_some() || is_too_soon {
            return;
        }
        let epoch = self.conf.epoch + 1;
        self.conf.hear_of_epoch(epoch);
        self.attempt_begins(now_ms);
        self.failover = Some(Failover { epoch, step: Step::Election, since_ms: now_ms });
        self.ask_the_others(true, now_ms);
    }

    /// The next step of its failover, if there is one.
    pub(super) fn lead_failover(&mut self, now_ms: i64) {
        let Some(mut failover) = self.failover.take() else { return };
        let timeout_ms = self.terms.failover_timeout_ms;
        let wait_until = |end_ms: i64| if now_ms > end_ms { Then::GiveUp } else { Then::Stay };
        let then = match &mut failover.step {
            Step::Election if self.leader_of(failover.epoch, now_ms) == Some(self.node.id()) => {
                Then::Go(Step::Choice)
            }
            Step::Election => wait_until(self.last_attempt_ms + ELECTION_MS.min(timeout_ms)),
            Step::Choice => {
                self.choose_replica(now_ms).map_or(Then::GiveUp, |replica| Then::Go(Step::Promotion(replica)))
            }
            Step::Promotion(replica) if self.servers[replica].contact.is_connected() => {
                self.servers[replica].contact.ask(Request::ReplicaOf(None));
                Then::Go(Step::Confirmation(*replica))
            }
            Step::Promotion(_) | Step::Confirmation(_) => wait_until(failover.since_ms + timeout_ms),
            Step::Reconfiguration(promoted, told_ms) => {
                let promoted = *promoted;
                let are_through = self.reconfigure(promoted, told_ms, now_ms);
                if are_through || now_ms > failover.since_ms + timeout_ms {
                    return self.switch_primary(promoted, failover.epoch, now_ms);
                }
                Then::Stay
            }
        };
        self.failover = match then {
            Then::Stay => Some(failover),
            Then::Go(step) => Some(Failover { step, since_ms: now_ms, ..failover }),
            Then::GiveUp => None,
        };
    }

    /// Tells the next replica whom to follow: one at a time (`parallel-syncs 1`), since it may be of no use while it
    /// copies everything. Returns whether all that can be reached do.
    fn reconfigure(&self, promoted: NodeId, told_ms: &mut BTreeMap<NodeId, i64>, now_ms: i64) -> bool {
        let follows = |server: &Server| {
            let link = server.info.and_then(|(_, info)| info.follows);
            link.is_some_and(|link| link.primary == promoted && link.down_ms.is_none())
        };
        let is_dealt_with = |told_ms: i64, server| now_ms - told_ms > RECONFIGURATION_MS || follows(server);
        let mut is_busy = false;
        let mut rest = Vec::new();
        for (id, server) in self.servers.iter().filter(|(id, _)| ![promoted, self.conf.primary].contains(id))
        {
            match told_ms.get(id) {
                Some(told_ms) => is_busy |= !is_dealt_with(*told_ms, server),
                None if !server.is_down() => rest.push((*id, server)),
                None => {}
            }
        }
        let next = rest.iter().find(|(_, server)| !is_busy && server.contact.is_connected());
        if let Some((id, server)) = next {
            server.contact.ask(Request::ReplicaOf(Some(promoted)));
            told_ms.insert(*id, now_ms);
        }
        !is_busy && rest.is_empty() && !self.servers[&promoted].is_down()
    }

    /// A server said who it is: what does that mean for the one who watches it?
    pub(super) fn act_on_report(&mut self, from: NodeId, info: Info, now_ms: i64) {
        if let Some(failover) = &mut self.failover
            && matches!(failover.step, Step::Confirmation(replica) if replica == from)
            && info.follows.is_none()
        {
            (failover.step, failover.since_ms) = (Step::Reconfiguration(from, BTreeMap::new()), now_ms);
            self.conf.publish(from, failover.epoch);
            self.others.values_mut().for_each(|other| other.greet_again());
            return;
        }
        let primary = self.conf.primary;
        let server = &self.servers[&from];
        let is_wrong_for_ms = match info.follows {
            _ if from == primary || from == self.conf.published => return,
            Some(link) if link.primary == primary || link.primary == self.conf.published => return,
            // It was told to be a primary once, or does not know yet that it is none any more.
            None => (now_ms - server.role_since_ms, 4 * HELLO_MS),
            Some(_) => (now_ms - server.follows_since_ms, self.terms.failover_timeout_ms),
        };
        let (for_ms, patience_ms) = is_wrong_for_ms;
        if for_ms > patience_ms && server.was_up_for(patience_ms, now_ms) && self.primary_looks_sane(now_ms) {
            server.contact.ask(Request::ReplicaOf(Some(primary)));
        }
    }

    /// Whether the primary is there, and knows that it is one.
    fn primary_looks_sane(&self, now_ms: i64) -> bool {
        let primary = self.primary();
        let is_fresh =
            |(told_ms, info): (i64, Info)| info.follows.is_none() && now_ms - told_ms < 2 * INFO_MS;
        !primary.is_down() && primary.info.is_some_and(is_fresh)
    }
}
