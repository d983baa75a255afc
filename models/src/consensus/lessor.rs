//! Lease renewal and expiry.
//!
//! Expiry times are not replicated: only the leader tracks them, in memory. A renewal therefore needs no
//! write, and a new leader, which cannot know when a lease was last renewed, restarts every lease. The leader
//! revokes an expired lease through the log.
//!
//! Sources: `server/lease/lessor.go` of etcd-io/etcd, `SessionTrackerImpl.java` of apache/zookeeper and
//! `agent/consul/session_ttl.go` of hashicorp/consul. [`LessorConfig`] captures their differences.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use super::{Machine, Member};
use crate::recording::inspection::{Expiry, ServerState};
use crate::recording::lull::Lull;

/// Time that the leader waits for a revocation to be applied before proposing it again.
const EXPIRE_TIMEOUT: Duration = Duration::from_secs(7);

/// A lease ID.
pub type LeaseId = u64;

/// A state machine that contains leases.
pub trait Leased: Machine {
    /// Returns the IDs of all leases.
    fn lease_ids(&self) -> impl Iterator<Item = LeaseId>;

    /// Returns the TTL of a lease, or `None` if it does not exist.
    fn ttl(&self, id: LeaseId) -> Option<Duration>;

    /// Returns the command that revokes an expired lease.
    fn expire(id: LeaseId) -> Self::Command;
}

/// The configuration of a [`Lessor`].
#[derive(Clone, Copy, Debug)]
pub struct LessorConfig {
    /// Interval between scans for expired leases.
    pub check_interval: Duration,
    /// Extra time that a new leader adds to each lease.
    pub extend: Duration,
    /// Expiry times are rounded up to a multiple of this. Zero disables rounding.
    pub round_up_to: Duration,
    /// Whether a leader that has missed ticks confirms its leadership before it renews or revokes a lease.
    pub confirms_leadership: bool,
    /// Whether a deposed leader that has not yet noticed forwards its revocations to the new leader.
    pub forwards_revocations: bool,
}

/// One server's tracker of lease expiry times.
#[derive(Debug)]
pub struct Lessor<M: Machine> {
    node: Node,
    member: Rc<Member<M>>,
    config: LessorConfig,
    /// The term in which this server, as leader, restarted all leases. `None` if it is not the leader.
    leader_term: Cell<Option<u64>>,
    lull: Lull,
    /// The time for which sessions had rested when this process started.
    rested_before_ns: u64,
    /// Expiry times, on the clock of [`now_ns`](Self::now_ns).
    expiries: RefCell<BTreeMap<LeaseId, u64>>,
    /// Leases with a revocation in flight.
    expiring: RefCell<BTreeSet<LeaseId>>,
}

impl<M: Leased> Lessor<M> {
    /// Creates the lessor of `member`.
    pub fn new(node: &Node, member: &Rc<Member<M>>, config: LessorConfig) -> Rc<Self> {
        let (node, member, leader_term) = (node.clone(), member.clone(), Cell::new(None));
        let (expiries, expiring) = Default::default();
        let lull = Lull::of(&node);
        let rested_before_ns = lull.rested_ns();
        let lessor =
            Rc::new(Lessor { node, member, config, leader_term, lull, rested_before_ns, expiries, expiring });
        lessor.node.expose(&lessor, |lessor, state: &mut ServerState| {
            let expiry_ns = state.lease.and_then(|id| lessor.expiries.borrow().get(&id).copied());
            state.expiry = expiry_ns.map(|ns| Expiry::Monotonic(ns + lessor.rested_ns()));
        });
        lessor
    }

    fn rested_ns(&self) -> u64 {
        self.lull.rested_ns() - self.rested_before_ns
    }

    /// Returns the monotonic time, without the rests of idle sessions.
    fn now_ns(&self) -> u64 {
        self.node.monotonic_ns().saturating_sub(self.rested_ns())
    }

    /// Tracks and expires leases. Never returns.
    pub async fn run(self: Rc<Self>) {
        self.node.spawn(self.clone().expire_leases());
        loop {
            let change = self.member.change();
            self.sync_expiries();
            change.await;
        }
    }

    /// Starts the timer of each lease that is new to this leader, and drops obsolete timers.
    fn sync_expiries(&self) {
        let standing = self.member.leader_status();
        let leader_term = standing.is_ready_leader.then_some(standing.term);
        let is_new = self.leader_term.replace(leader_term) != leader_term;
        let (mut expiries, state) = (self.expiries.borrow_mut(), self.member.state());
        if leader_term.is_none() {
            return expiries.clear();
        }
        expiries.retain(|id, _| !is_new && state.ttl(*id).is_some());
        for id in state.lease_ids() {
            let extend = if is_new { self.config.extend } else { Duration::ZERO };
            let ttl = state.ttl(id).expect("a listed lease has a TTL") + extend;
            expiries.entry(id).or_insert_with(|| self.expiry_after(ttl));
        }
    }

    /// Returns the expiry time of a lease that is renewed now.
    fn expiry_after(&self, ttl: Duration) -> u64 {
        let end_ns = self.now_ns().saturating_add(ttl.as_nanos() as u64);
        match self.config.round_up_to.as_nanos() as u64 {
            0 => end_ns,
            // Strictly later.
            step_ns => (end_ns / step_ns + 1) * step_ns,
        }
    }

    /// Returns `true` if this server believes that it is the leader and has taken over the leases.
    pub fn is_primary(&self) -> bool {
        let standing = self.member.leader_status();
        standing.is_ready_leader && self.leader_term.get() == Some(standing.term)
    }

    /// Returns the remaining time of a lease, or `None` if this server does not track it.
    pub fn remaining(&self, id: LeaseId) -> Option<Duration> {
        let expiry_ns = *self.expiries.borrow().get(&id)?;
        Some(Duration::from_nanos(expiry_ns.saturating_sub(self.now_ns())))
    }

    /// Renews a lease and returns its TTL. If the lease has expired, waits for its revocation and returns
    /// `None`.
    ///
    /// # Errors
    /// Returns [`NotLeader`] if this server is not the leader.
    pub async fn renew(&self, id: LeaseId) -> Result<Option<Duration>, NotLeader> {
        if !self.confirm_leadership().await {
            return Err(NotLeader);
        }
        let now_ns = self.now_ns();
        let is_live = self.expiries.borrow().get(&id).is_some_and(|expiry| now_ns < *expiry);
        if !is_live {
            while self.member.state().ttl(id).is_some() {
                // The next leader restarts the lease, so it must not be reported as expired.
                if !self.is_primary() {
                    return Err(NotLeader);
                }
                self.member.change().await;
            }
            return Ok(None);
        }
        self.touch(id);
        Ok(self.member.state().ttl(id))
    }

    /// Restarts a lease without checking for expiry. Does nothing unless the lease exists and this server is
    /// the leader.
    pub fn touch(&self, id: LeaseId) {
        if let Some(ttl) = self.member.state().ttl(id).filter(|_| self.is_primary()) {
            self.expiries.borrow_mut().insert(id, self.expiry_after(ttl));
        }
    }

    async fn confirm_leadership(&self) -> bool {
        if self.config.confirms_leadership && !self.member.is_on_time() {
            self.member.read_index().await;
        }
        self.is_primary()
    }

    async fn expire_leases(self: Rc<Self>) {
        // All nodes start together. Without a random phase, this timer would stay in step with the clients' keepalives.
        self.node.idle(self.node.draw_duration(Duration::ZERO..=self.config.check_interval)).await;
        let first_expiry = || {
            let first = self.expiries.borrow().keys().filter_map(|id| self.remaining(*id)).min();
            first.filter(|_| self.lull.resting_ns().is_none())
        };
        loop {
            self.lull.idle_at_most(&self.node, self.config.check_interval, first_expiry).await;
            let now_ns = self.now_ns();
            let if_expired = |(id, expiry): (&LeaseId, &u64)| (*expiry <= now_ns).then_some(*id);
            let expired: Vec<LeaseId> = self.expiries.borrow().iter().filter_map(if_expired).collect();
            for id in expired {
                if self.expiring.borrow_mut().insert(id) {
                    self.node.spawn(self.clone().expire(id));
                }
            }
        }
    }

    async fn expire(self: Rc<Self>, id: LeaseId) {
        let attempt = async {
            if !self.confirm_leadership().await {
                return;
            }
            if self.config.forwards_revocations {
                self.member.propose(M::expire(id)).await;
            } else {
                self.member.propose_as_leader(M::expire(id)).await;
            }
        };
        let _ = self.node.timeout(EXPIRE_TIMEOUT, attempt).await;
        self.expiring.borrow_mut().remove(&id);
    }
}

/// The error for a lease operation on a server that is not the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotLeader;
