//! Tracks which servers of a replicated service are *authorities*, meaning that they would acknowledge a
//! renewal.
//!
//! A primary is an authority for the grants in its memory, and a replica never is. There are two primaries if
//! the old one does not know that it was replaced (split brain). Grants do not end as soon as their primary
//! dies or rejects writes, because no other client can acquire yet. They survive if its successor has them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::{self, Block, Event, LockId};
use fencepost_sim::{FaultEvent, NodeId};

use crate::recording::availability::Reach;
use crate::recording::notes::Note;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;

/// The recorder's view of one server's grants.
pub(crate) trait Grants: fmt::Debug {
    /// Records the server's current grants when it becomes a primary.
    fn count(&self);

    /// Records what the server loses besides its grants when it becomes a replica.
    fn on_demoted(&self) {}

    /// Returns `true` if its grants are stored outside the server, where its successor will find them.
    fn outlast_server(&self) -> bool {
        false
    }

    /// Records the effect of a fault on the server while it is a primary.
    fn on_fault(&self, notice: &FaultEvent);
}

/// The ownership and availability recorder of a primary-replica group.
#[derive(Debug)]
pub(crate) struct Authority {
    recorder: Rc<Recorder>,
    tenures: Rc<Tenures>,
    servers: RefCell<BTreeMap<NodeId, Server>>,
    /// Whether the lock was last recorded as unavailable.
    is_blocked: Cell<bool>,
}

#[derive(Debug)]
struct Server {
    grants: Rc<dyn Grants>,
    reach: Reach,
    is_primary: bool,
    /// The sequence number, within the run, of this server's latest promotion.
    promotion: u64,
    refuses_writes: bool,
    is_dead: bool,
    /// Whether clients can learn its address.
    is_announced: bool,
    /// Whether it serves the lock only for the clients that the current primary redirects to it.
    is_importing: bool,
}

impl Server {
    /// Returns `true` if the server would acknowledge a renewal, now or as soon as it resumes.
    fn acknowledges(&self) -> bool {
        self.is_primary && !self.refuses_writes && !self.is_dead
    }
}

impl Authority {
    pub(crate) fn new(recorder: &Rc<Recorder>, tenures: &Rc<Tenures>) -> Self {
        let (recorder, tenures) = (recorder.clone(), tenures.clone());
        Authority { recorder, tenures, servers: RefCell::default(), is_blocked: Cell::new(false) }
    }

    pub(crate) fn add_server<G: Grants + 'static>(&self, id: NodeId, grants: &Rc<G>) {
        let grants: Rc<dyn Grants> = grants.clone();
        let (reach, is_dead) = (Reach::new([id]), false);
        let server = Server {
            grants,
            reach,
            is_primary: false,
            promotion: 0,
            refuses_writes: false,
            is_dead,
            is_announced: true,
            is_importing: false,
        };
        self.servers.borrow_mut().insert(id, server);
    }

    pub(crate) fn add_client(&self, client: NodeId) {
        self.servers.borrow_mut().values_mut().for_each(|server| server.reach.add_client(client));
    }

    /// Records that a server has become a primary, with the grants that it has.
    pub(crate) fn on_promoted(&self, id: NodeId) {
        let servers = self.servers.borrow();
        // The first primary replaces none, and one that accepts writes again has not been replaced.
        let promoted = servers.iter().filter(|(_, server)| server.promotion > 0);
        let latest = promoted.max_by_key(|(_, server)| server.promotion);
        if !servers[&id].is_primary && latest.is_some_and(|(latest_id, _)| *latest_id != id) {
            self.note(id, Note::Promotion);
            let importers = servers.iter().filter(|(_, server)| server.is_importing && !server.is_dead);
            importers.for_each(|(importer, _)| self.note(*importer, Note::InterruptedSlotMove));
        }
        drop(servers);
        self.begins(id);
    }

    pub(crate) fn note(&self, id: NodeId, note: Note) {
        self.recorder.note(id, note);
    }

    /// Records that a server has started to serve the lock, with the grants that it has.
    pub(crate) fn begins(&self, id: NodeId) {
        let promotion = 1 + self.servers.borrow().values().map(|server| server.promotion).max().unwrap_or(0);
        self.change(id, |server| {
            (server.is_primary, server.promotion, server.refuses_writes) = (true, promotion, false);
        });
        let grants = self.servers.borrow()[&id].grants.clone();
        grants.count();
        for (replica, _) in self.servers.borrow().iter().filter(|(_, server)| !server.is_primary) {
            self.tenures.forget(history::NodeId(replica.0));
        }
        self.forget_superseded();
        self.record_availability(promotion > 1);
    }

    /// Records that a server has become a replica. It will lose any state that its new primary lacks.
    pub(crate) fn ends(&self, id: NodeId) {
        self.change(id, |server| server.is_primary = false);
        let grants = self.servers.borrow()[&id].grants.clone();
        if !grants.outlast_server() {
            self.tenures.forget(history::NodeId(id.0));
        }
        grants.on_demoted();
        self.record_availability(false);
    }

    /// Records that a primary has started to reject writes because it has too few replicas.
    pub(crate) fn on_writes_rejected(&self, id: NodeId) {
        self.change(id, |server| server.refuses_writes = true);
        self.forget_superseded();
        self.record_availability(false);
    }

    /// Records whether a server is importing the lock's slot.
    pub(crate) fn set_importing(&self, id: NodeId, is_importing: bool) {
        self.servers.borrow_mut().entry(id).and_modify(|server| server.is_importing = is_importing);
    }

    /// Records whether clients can learn a server's address.
    pub(crate) fn set_announced(&self, id: NodeId, is_announced: bool) {
        self.change(id, |server| server.is_announced = is_announced);
        self.record_availability(false);
    }

    pub(crate) fn on_fault(&self, notice: &FaultEvent) {
        for (id, server) in self.servers.borrow_mut().iter_mut() {
            server.reach.apply_fault(notice);
            match *notice {
                FaultEvent::ClockStep { node, .. } if node == *id && server.is_primary => {
                    server.grants.on_fault(notice);
                }
                FaultEvent::Exit { node } | FaultEvent::Kill { node } | FaultEvent::PowerOff { node }
                    if node == *id =>
                {
                    server.is_dead = true;
                }
                FaultEvent::Restart { node } if node == *id => server.is_dead = false,
                _ => {}
            }
        }
        self.forget_superseded();
        self.record_availability(false);
    }

    fn change(&self, id: NodeId, change: impl FnOnce(&mut Server)) {
        change(self.servers.borrow_mut().get_mut(&id).expect("the server belongs to this group"));
    }

    /// Ends the tenures at each server that no longer acknowledges renewals and has a successor that does.
    fn forget_superseded(&self) {
        let servers = self.servers.borrow();
        // An importer gets its clients from a primary that is alive, so it does not replace one that only refuses writes.
        let succeeds = |next: &Server, old: &Server| {
            next.acknowledges() && next.promotion > old.promotion && (old.is_dead || !next.is_importing)
        };
        let is_replaced =
            |old: &Server| !old.acknowledges() && servers.values().any(|next| succeeds(next, old));
        for (id, _) in servers.iter().filter(|(_, server)| is_replaced(server)) {
            self.tenures.forget(history::NodeId(id.0));
        }
    }

    /// Records the availability if it has changed, or if `force` is set. A history that names a second server
    /// must state its availability, or else a majority of the two appears to be required.
    fn record_availability(&self, force: bool) {
        let servers = self.servers.borrow();
        let blocked = !servers
            .values()
            .any(|server| server.acknowledges() && server.is_announced && !server.reach.is_blocked());
        if self.is_blocked.replace(blocked) != blocked || force {
            let (first, _) = servers.first_key_value().expect("a group has at least one server");
            let server = history::NodeId(first.0);
            self.recorder.push(Event::Block(Block { server, lock: LockId(0), blocked }));
        }
    }
}

/// Records nothing.
impl Grants for () {
    fn count(&self) {}
    fn on_fault(&self, _: &FaultEvent) {}
}
