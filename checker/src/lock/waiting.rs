//! Measures how long workers wait for a lock that is making no progress.
//!
//! A lock with waiters is *stuck* if no owner believes (the owner died, gave up or has not been notified
//! yet), or if it has no owner and the service refuses all acquires, is down, or is unreachable for every
//! waiter. It is *blocked* if the owner believes but is paused.

use crate::evidence::grants::{Grants, Slot};
use crate::evidence::meter::{Meter, Sum};
use crate::history::{NodeId, OpId, WorkerId};

/// The waiters of one lock, and the time for which it was stuck or blocked.
#[derive(Debug, Default)]
pub(crate) struct Waiting {
    pub(crate) stuck: Sum,
    pub(crate) blocked: Sum,
    waiters: Vec<(OpId, WorkerId)>,
    /// Servers that currently refuse all acquires.
    refusing: Vec<NodeId>,
    /// Whether the service records its own unavailability.
    is_told: bool,
    /// The servers seen so far.
    servers: Vec<NodeId>,
    stuck_meter: Meter,
    blocked_meter: Meter,
}

impl Waiting {
    pub(crate) fn begin(&mut self, op: OpId, worker: WorkerId) {
        self.waiters.push((op, worker));
    }

    pub(crate) fn end(&mut self, op: OpId) {
        self.waiters.retain(|&(other, _)| other != op);
    }

    /// Removes dead workers and returns their pending acquires.
    pub(crate) fn abandon(&mut self, is_dead: impl Fn(WorkerId) -> bool) -> Vec<OpId> {
        self.waiters.extract_if(.., |&mut (_, worker)| is_dead(worker)).map(|(op, _)| op).collect()
    }

    pub(crate) fn workers(&self) -> impl Iterator<Item = WorkerId> {
        self.waiters.iter().map(|&(_, worker)| worker)
    }

    pub(crate) fn hear_of(&mut self, server: NodeId) {
        if !self.servers.contains(&server) {
            self.servers.push(server);
        }
    }

    /// Records that `server` started or stopped refusing all acquires.
    pub(crate) fn block(&mut self, server: NodeId, is_blocked: bool) {
        self.hear_of(server);
        self.is_told = true;
        self.refusing.retain(|&other| other != server);
        if is_blocked {
            self.refusing.push(server);
        }
    }

    /// Re-evaluates whether the lock is stuck or blocked as of `now_ns`.
    pub(crate) fn update(
        &mut self,
        grants: &Grants,
        owners: &[Slot],
        is_stopped: impl Fn(WorkerId) -> bool,
        is_out_of_reach: impl Fn(WorkerId, NodeId) -> bool,
        now_ns: u64,
    ) {
        let somebody_waits = !self.waiters.is_empty();
        let believing =
            || owners.iter().flat_map(|&owner| &grants[owner].holdings).filter(|holding| holding.believes);
        let nobody_can = if owners.is_empty() {
            !self.refusing.is_empty() || self.cannot_be_asked(is_out_of_reach)
        } else {
            believing().next().is_none()
        };
        let all_are_stopped =
            believing().next().is_some() && believing().all(|holding| is_stopped(holding.worker));
        self.stuck_meter.set(somebody_waits && nobody_can, now_ns, &mut self.stuck);
        self.blocked_meter.set(somebody_waits && all_are_stopped, now_ns, &mut self.blocked);
    }

    /// Returns `true` if no waiter can reach a majority of the servers.
    ///
    /// A multi-server service that records its own unavailability is trusted instead, since one server may be
    /// enough for it.
    fn cannot_be_asked(&self, is_out_of_reach: impl Fn(WorkerId, NodeId) -> bool) -> bool {
        let needed = self.servers.len() / 2 + 1;
        let is_believed = self.is_told && self.servers.len() > 1;
        !self.servers.is_empty()
            && !is_believed
            && self.waiters.iter().all(|&(_, worker)| {
                self.servers.iter().filter(|&&server| !is_out_of_reach(worker, server)).count() < needed
            })
    }

    /// Closes the open intervals at the end of the history.
    pub(crate) fn finish(&mut self, end_ns: u64) {
        self.stuck_meter.finish(end_ns, &mut self.stuck);
        self.blocked_meter.finish(end_ns, &mut self.blocked);
    }
}
