//! Who owns a lock that several servers grant by consensus.
//!
//! They keep one log, and who owns the lock follows from it: it changes when the first of them applies an entry. The word of
//! the one who leads counts, and so that is who the history names.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use fencepost_checker::history::{self, Authority, Block, By, End, EndCause, Event, Hold, LockId, Tenure};
use fencepost_sim::{NodeId, Notice};

use crate::recording::availability::Reach;
use crate::recording::recorder::Recorder;

/// The tenures of a service that keeps one log on several servers.
#[derive(Debug)]
pub(super) struct Agreed {
    recorder: Rc<Recorder>,
    reach: RefCell<Reach>,
    leader: Cell<NodeId>,
    /// Whether the process that leads has ended, and no other one leads yet.
    is_vacant: Cell<bool>,
    /// With the lease on which the lock hangs.
    owners: RefCell<BTreeMap<LockId, (Hold, u64)>>,
    /// Whether the one who leads gives the lock to nobody, though it is free.
    is_delayed: Cell<bool>,
    /// Whether nobody can acquire now, as far as the history tells.
    is_blocked: Cell<bool>,
}

/// Who owns a lock from now on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Owner {
    /// The grant.
    pub(super) hold: Hold,
    /// Its fencing token.
    pub(super) token: Option<u64>,
    /// The lease on which the lock hangs.
    pub(super) lease: u64,
    /// How much is left of its lease, in nanoseconds; absent if it does not run out.
    pub(super) ttl_ns: Option<u64>,
    /// The operation that has asked for it.
    pub(super) by: By,
}

impl Agreed {
    /// Nobody owns anything yet, and nobody leads.
    pub(super) fn new(recorder: &Rc<Recorder>, servers: &[NodeId]) -> Self {
        let reach = RefCell::new(Reach::new(servers.iter().copied()));
        Agreed {
            recorder: recorder.clone(),
            reach,
            leader: Cell::new(servers[0]),
            is_vacant: Cell::new(false),
            owners: RefCell::default(),
            is_delayed: Cell::new(false),
            is_blocked: Cell::new(false),
        }
    }

    /// There is a client on this node.
    pub(super) fn add_client(&self, node: NodeId) {
        self.reach.borrow_mut().add_client(node);
    }

    /// Another server leads, and would acknowledge what the last one has granted.
    pub(super) fn leads(&self, leader: NodeId) {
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
        self.tell_whether_blocked(before != leader);
    }

    /// Who owns a lock now. If that is somebody else than before, `why` tells what has ended the tenure of the one before.
    pub(super) fn owns(&self, lock: LockId, owner: Option<Owner>, why: impl FnOnce(Hold) -> (EndCause, By)) {
        let before = self.owners.borrow().get(&lock).map(|(hold, _)| *hold);
        if before == owner.map(|owner| owner.hold) {
            return;
        }
        let server = self.server();
        if let Some(hold) = before {
            let (cause, by) = why(hold);
            self.recorder.push(Event::End(End { server, lock, hold, cause, by }));
            self.owners.borrow_mut().remove(&lock);
        }
        if let Some(Owner { hold, token, lease, ttl_ns, by }) = owner {
            self.recorder.push(Event::Grant(Tenure { server, lock, hold, token, ttl_ns, by }));
            self.owners.borrow_mut().insert(lock, (hold, lease));
        }
    }

    /// A lease runs anew, which somebody has asked for under a grant. While nobody leads, it is only promised.
    pub(super) fn renews(&self, lease: u64, hold: Hold, ttl_ns: u64, by: By) {
        if self.is_vacant.get() {
            return;
        }
        let (server, ttl_ns) = (self.server(), Some(ttl_ns));
        for (&lock, _) in self.owners.borrow().iter().filter(|(_, owner)| **owner == (hold, lease)) {
            self.recorder.push(Event::Renew(Tenure { server, lock, hold, token: None, ttl_ns, by }));
        }
    }

    /// The one who leads keeps a free lock back for a while, or does so no longer.
    pub(super) fn delays(&self, is_delayed: bool) {
        self.is_delayed.set(is_delayed);
        self.tell_whether_blocked(false);
    }

    /// The locks that somebody owns.
    pub(super) fn owned(&self) -> Vec<LockId> {
        self.owners.borrow().keys().copied().collect()
    }

    /// A fault began or ended.
    pub(super) fn on_fault(&self, notice: &Notice) {
        self.reach.borrow_mut().suffer(notice);
        if let Notice::Exit { node } | Notice::Kill { node } | Notice::PowerOff { node } = *notice
            && node == self.leader.get()
        {
            self.is_vacant.set(true);
        }
        self.tell_whether_blocked(false);
    }

    fn server(&self) -> history::NodeId {
        history::NodeId(self.leader.get().0)
    }

    /// Nobody can acquire without somebody who leads. `is_news`: also if nothing has changed. A history that names another
    /// server must say it, or else it looks as if a majority of those that it names were needed.
    fn tell_whether_blocked(&self, is_news: bool) {
        let reach = self.reach.borrow();
        let leader = self.leader.get();
        let has_leader = !self.is_vacant.get() && reach.can_lead(leader);
        let blocked = self.is_delayed.get() || !has_leader || !reach.is_asked(leader);
        if self.is_blocked.replace(blocked) != blocked || is_news {
            let (server, lock) = (self.server(), LockId(0));
            self.recorder.push(Event::Block(Block { server, lock, blocked }));
        }
    }
}
