//! Records lock ownership in a consensus cluster.
//!
//! Ownership follows from the replicated log and changes when the first member applies an entry. The history
//! names the leader as the authority.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use fencepost_checker::history::{self, Authority, Block, By, End, EndCause, Event, Hold, LockId, Tenure};
use fencepost_sim::{FaultEvent, NodeId};

use crate::recording::availability::Reach;
use crate::recording::recorder::Recorder;

/// The recorder of a cluster's tenures and availability.
#[derive(Debug)]
pub(super) struct TenureRecorder {
    recorder: Rc<Recorder>,
    reach: RefCell<Reach>,
    leader: Cell<NodeId>,
    /// Whether the leader's process has exited and no successor has taken over.
    is_vacant: Cell<bool>,
    /// The current grant and lease ID of each owned lock.
    owners: RefCell<BTreeMap<LockId, (Hold, u64)>>,
    /// Whether the leader is enforcing a lock-delay.
    is_delayed: Cell<bool>,
    /// The server that the current block names, if the lock is blocked.
    blocked_by: Cell<Option<history::NodeId>>,
}

/// The owner of a lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Owner {
    pub(super) hold: Hold,
    /// The fencing token, if it is minted with the grant.
    pub(super) token: Option<u64>,
    /// The lease to which the lock is attached.
    pub(super) lease: u64,
    /// Remaining lease time, or `None` if the grant does not expire.
    pub(super) ttl_ns: Option<u64>,
    /// The operation that requested the grant.
    pub(super) by: By,
}

impl TenureRecorder {
    pub(super) fn new(recorder: &Rc<Recorder>, servers: &[NodeId]) -> Self {
        let reach = RefCell::new(Reach::new(servers.iter().copied()));
        TenureRecorder {
            recorder: recorder.clone(),
            reach,
            leader: Cell::new(servers[0]),
            is_vacant: Cell::new(false),
            owners: RefCell::default(),
            is_delayed: Cell::new(false),
            blocked_by: Cell::new(None),
        }
    }

    pub(super) fn add_client(&self, node: NodeId) {
        self.reach.borrow_mut().add_client(node);
    }

    /// Transfers authority over all current grants to `leader`.
    pub(super) fn set_leader(&self, leader: NodeId) {
        self.is_vacant.set(false);
        let before = self.leader.replace(leader);
        if before != leader {
            for (&lock, &(hold, _)) in &*self.owners.borrow() {
                for (server, acknowledges) in [(leader, true), (before, false)] {
                    let server = history::NodeId(server.0);
                    self.recorder.push(Event::Authority(Authority { server, lock, hold, acknowledges }));
                }
            }
        }
        self.record_blocked(before != leader);
    }

    /// Sets the owner of `lock`. If that ends a tenure, `end_cause` supplies the reason.
    pub(super) fn set_owner(
        &self,
        lock: LockId,
        owner: Option<Owner>,
        end_cause: impl FnOnce(Hold) -> (EndCause, By),
    ) {
        let before = self.owners.borrow().get(&lock).map(|(hold, _)| *hold);
        if before == owner.map(|owner| owner.hold) {
            return;
        }
        let server = self.server();
        if let Some(hold) = before {
            let (cause, by) = end_cause(hold);
            self.recorder.push(Event::End(End { server, lock, hold, cause, by }));
            self.owners.borrow_mut().remove(&lock);
        }
        if let Some(Owner { hold, token, lease, ttl_ns, by }) = owner {
            self.recorder.push(Event::Grant(Tenure { server, lock, hold, token, ttl_ns, by }));
            self.owners.borrow_mut().insert(lock, (hold, lease));
        }
    }

    /// Records a renewal of `lease` under the grant `hold`. A renewal acknowledged while there is no leader
    /// has no effect and is not recorded.
    pub(super) fn record_renewal(&self, lease: u64, hold: Hold, ttl_ns: u64, by: By) {
        if self.is_vacant.get() {
            return;
        }
        let (server, ttl_ns) = (self.server(), Some(ttl_ns));
        for (&lock, _) in self.owners.borrow().iter().filter(|(_, owner)| **owner == (hold, lease)) {
            self.recorder.push(Event::Renew(Tenure { server, lock, hold, token: None, ttl_ns, by }));
        }
    }

    /// Records whether the leader is enforcing a lock-delay.
    pub(super) fn set_delayed(&self, is_delayed: bool) {
        self.is_delayed.set(is_delayed);
        self.record_blocked(false);
    }

    /// Returns the locks that have an owner.
    pub(super) fn owned(&self) -> Vec<LockId> {
        self.owners.borrow().keys().copied().collect()
    }

    /// Records the start or end of a fault.
    pub(super) fn on_fault(&self, notice: &FaultEvent) {
        self.reach.borrow_mut().apply_fault(notice);
        if let FaultEvent::Exit { node } | FaultEvent::Kill { node } | FaultEvent::PowerOff { node } = *notice
            && node == self.leader.get()
        {
            self.is_vacant.set(true);
        }
        self.record_blocked(false);
    }

    fn server(&self) -> history::NodeId {
        history::NodeId(self.leader.get().0)
    }

    /// Records whether acquisition is blocked by a lock-delay or by the lack of a reachable leader.
    ///
    /// `force` records the status even if it is unchanged. A leader change needs this: otherwise the checker
    /// assumes that acquisition needs a majority of the servers named in the history.
    fn record_blocked(&self, force: bool) {
        let reach = self.reach.borrow();
        let leader = self.leader.get();
        let has_leader = !self.is_vacant.get() && reach.can_lead(leader);
        let blocked = self.is_delayed.get() || !has_leader || !reach.is_reachable_by_client(leader);
        if self.blocked_by.get().is_some() != blocked || force {
            // Only the server that a block names can lift it, even if another is the leader by then.
            let server = self.blocked_by.get().unwrap_or(self.server());
            self.blocked_by.set(blocked.then_some(server));
            self.recorder.push(Event::Block(Block { server, lock: LockId(0), blocked }));
        }
    }
}
