//! Measures how long workers wait for a lock that is making no progress.
//!
//! A lock with waiters is *stuck* if no owner believes (the owner died, gave up or has not been notified
//! yet), or if it has no owner and the service refuses all acquires, is down, or is unreachable for every
//! waiter. It is *blocked* if the owner believes but is paused.

use crate::evidence::grants::{Grants, Slot};
use crate::evidence::meter::{IntervalStats, Meter};
use crate::history::{NodeId, OpId, WorkerId};

/// The waiters of one lock, and the time for which it was stuck or blocked.
#[derive(Debug, Default)]
pub(crate) struct Waiting {
    pub(crate) stuck: IntervalStats,
    pub(crate) blocked: IntervalStats,
    waiters: Vec<(OpId, WorkerId)>,
    /// Servers that currently refuse all acquires.
    refusing: Vec<NodeId>,
    /// Whether the service records its own unavailability.
    pub(crate) reports_blocking: bool,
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

    /// Returns `true` if the service currently refuses all acquires. A replicated one names any of its servers for that.
    pub(crate) fn is_refusing(&self) -> bool {
        !self.refusing.is_empty()
    }

    pub(crate) fn record_server(&mut self, server: NodeId) {
        if !self.servers.contains(&server) {
            self.servers.push(server);
        }
    }

    /// Records that `server` started or stopped refusing all acquires.
    pub(crate) fn block(&mut self, server: NodeId, is_blocked: bool) {
        self.record_server(server);
        self.reports_blocking = true;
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
        is_paused: impl Fn(WorkerId) -> bool,
        is_unreachable: impl Fn(WorkerId, NodeId) -> bool,
        now_ns: u64,
    ) {
        let has_waiters = !self.waiters.is_empty();
        let believing =
            || owners.iter().flat_map(|&owner| &grants[owner].holdings).filter(|holding| holding.believes);
        let is_unavailable = if owners.is_empty() {
            self.is_refusing() || self.is_quorum_unreachable(is_unreachable)
        } else {
            believing().next().is_none()
        };
        let all_paused = believing().next().is_some() && believing().all(|holding| is_paused(holding.worker));
        self.stuck_meter.set(has_waiters && is_unavailable, now_ns, &mut self.stuck);
        self.blocked_meter.set(has_waiters && all_paused, now_ns, &mut self.blocked);
    }

    /// Returns `true` if no waiter can reach a majority of the servers.
    ///
    /// A multi-server service that records its own unavailability is trusted instead, since one server may be
    /// enough for it.
    fn is_quorum_unreachable(&self, is_unreachable: impl Fn(WorkerId, NodeId) -> bool) -> bool {
        let needed = self.servers.len() / 2 + 1;
        let is_trusted = self.reports_blocking && self.servers.len() > 1;
        !self.servers.is_empty()
            && !is_trusted
            && self.waiters.iter().all(|&(_, worker)| {
                self.servers.iter().filter(|&&server| !is_unreachable(worker, server)).count() < needed
            })
    }

    /// Closes the open intervals at the end of the history.
    pub(crate) fn finish(&mut self, end_ns: u64) {
        self.stuck_meter.finish(end_ns, &mut self.stuck);
        self.blocked_meter.finish(end_ns, &mut self.blocked);
    }
}
