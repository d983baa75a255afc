//! Whose word counts: which of several servers would acknowledge a renewal, for the records.
//!
//! A primary would, for the grants that it has in memory; a replica refuses. There can be two primaries: the old one does
//! not know that it was replaced. A primary that has died, or refuses writes, takes no grant with it at once, because
//! nobody else can get the lock: what becomes of the grant is decided by whoever takes its place, and has it or not.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::{self, Block, Event, LockId};
use fencepost_sim::{NodeId, Notice};

use crate::recording::availability::Reach;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;

/// What one of the servers has granted, for the records.
pub(crate) trait Grants: fmt::Debug {
    /// It counts from now on: this is what the server has.
    fn count(&self);

    /// Something befalls the server while it counts.
    fn on_fault(&self, notice: &Notice);
}

/// The records of several servers that stand for one.
#[derive(Debug)]
pub(crate) struct Authority {
    recorder: Rc<Recorder>,
    tenures: Rc<Tenures>,
    servers: RefCell<BTreeMap<NodeId, Server>>,
    /// Whether nobody can acquire now, as far as the history tells.
    is_blocked: Cell<bool>,
}

#[derive(Debug)]
struct Server {
    grants: Rc<dyn Grants>,
    reach: Reach,
    is_primary: bool,
    /// Which of all promotions made it one, counted from the start of the run.
    promotion: u64,
    refuses_writes: bool,
    is_dead: bool,
}

impl Server {
    /// Whether it would acknowledge a renewal, now or as soon as it runs again.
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
        let server =
            Server { grants, reach, is_primary: false, promotion: 0, refuses_writes: false, is_dead };
        self.servers.borrow_mut().insert(id, server);
    }

    pub(crate) fn add_client(&self, client: NodeId) {
        self.servers.borrow_mut().values_mut().for_each(|server| server.reach.add_client(client));
    }

    /// A server is a primary from now on, with what it has.
    pub(crate) fn begins(&self, id: NodeId) {
        let promotion = 1 + self.servers.borrow().values().map(|server| server.promotion).max().unwrap_or(0);
        self.change(id, |server| {
            (server.is_primary, server.promotion, server.refuses_writes) = (true, promotion, false);
        });
        let grants = self.servers.borrow()[&id].grants.clone();
        grants.count();
        self.forget_who_is_replaced();
        self.tell_whether_blocked(promotion > 1);
    }

    /// A server is a replica from now on, and will lose what it had beyond its new primary.
    pub(crate) fn ends(&self, id: NodeId) {
        self.change(id, |server| server.is_primary = false);
        self.tenures.forget(history::NodeId(id.0));
        self.tell_whether_blocked(false);
    }

    /// A primary refuses writes from now on, because it has too few replicas.
    pub(crate) fn refuses(&self, id: NodeId) {
        self.change(id, |server| server.refuses_writes = true);
        self.forget_who_is_replaced();
        self.tell_whether_blocked(false);
    }

    pub(crate) fn on_fault(&self, notice: &Notice) {
        for (id, server) in self.servers.borrow_mut().iter_mut() {
            server.reach.suffer(notice);
            match *notice {
                Notice::ClockStep { node, .. } if node == *id && server.is_primary => {
                    server.grants.on_fault(notice);
                }
                Notice::Exit { node } | Notice::Kill { node } | Notice::PowerOff { node } if node == *id => {
                    server.is_dead = true;
                }
                Notice::Restart { node } if node == *id => server.is_dead = false,
                _ => {}
            }
        }
        self.forget_who_is_replaced();
        self.tell_whether_blocked(false);
    }

    fn change(&self, id: NodeId, change: impl FnOnce(&mut Server)) {
        change(self.servers.borrow_mut().get_mut(&id).expect("a server of this group"));
    }

    /// The grants of a primary that would not acknowledge them, and has a successor that would, are worth nothing.
    fn forget_who_is_replaced(&self) {
        let servers = self.servers.borrow();
        let latest = servers.values().filter(|it| it.acknowledges()).map(|it| it.promotion).max();
        let is_replaced =
            |it: &Server| !it.acknowledges() && latest.is_some_and(|latest| latest > it.promotion);
        for (id, _) in servers.iter().filter(|(_, server)| is_replaced(server)) {
            self.tenures.forget(history::NodeId(id.0));
        }
    }

    /// `is_news`: also if nothing has changed. A history that names a second server must say it, or else it looks as if
    /// a majority of the two were needed.
    fn tell_whether_blocked(&self, is_news: bool) {
        let servers = self.servers.borrow();
        let blocked = !servers.values().any(|server| server.acknowledges() && !server.reach.is_blocked());
        if self.is_blocked.replace(blocked) != blocked || is_news {
            let (first, _) = servers.first_key_value().expect("there are servers");
            let server = history::NodeId(first.0);
            self.recorder.push(Event::Block(Block { server, lock: LockId(0), blocked }));
        }
    }
}

/// Nobody looks.
impl Grants for () {
    fn count(&self) {}
    fn on_fault(&self, _: &Notice) {}
}
