//! Lock availability: a quorum of servers must be running and reachable by at least one client.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use fencepost_checker::history::{self, Block, Event, LockId};
use fencepost_sim::{NodeId, Notice};

use crate::recording::recorder::Recorder;

/// Records the intervals during which no client can acquire a lock.
#[derive(Debug)]
pub struct Availability {
    recorder: Rc<Recorder>,
    lock: LockId,
    reach: RefCell<Reach>,
    /// While nobody can: the server that was one too many.
    blocked_by: RefCell<Option<NodeId>>,
}

impl Availability {
    /// Tracks a lock that one server grants.
    pub fn new(recorder: &Rc<Recorder>, lock: LockId, server: NodeId) -> Self {
        Availability::to(recorder, lock, Reach::new([server]))
    }

    /// Tracks a lock that a majority of these servers grants.
    pub fn to_majority(
        recorder: &Rc<Recorder>,
        lock: LockId,
        servers: impl IntoIterator<Item = NodeId>,
    ) -> Self {
        Availability::to(recorder, lock, Reach::new(servers))
    }

    fn to(recorder: &Rc<Recorder>, lock: LockId, reach: Reach) -> Self {
        let (recorder, reach) = (recorder.clone(), RefCell::new(reach));
        Availability { recorder, lock, reach, blocked_by: RefCell::default() }
    }

    /// Registers a client. Call this from `Service::client`.
    pub fn add_client(&self, node: NodeId) {
        self.reach.borrow_mut().add_client(node);
    }

    /// Records any change in availability. Call this from `Service::on_fault`.
    pub fn on_fault(&self, notice: &Notice) {
        let mut reach = self.reach.borrow_mut();
        reach.suffer(notice);
        let (blocked, mut blocked_by) = (reach.is_blocked(), self.blocked_by.borrow_mut());
        if blocked != blocked_by.is_some() {
            let server = blocked_by.take().unwrap_or_else(|| reach.server_of(notice));
            *blocked_by = Some(server).filter(|_| blocked);
            let server = history::NodeId(server.0);
            self.recorder.push(Event::Block(Block { server, lock: self.lock, blocked }));
        }
    }
}

/// What keeps clients and servers apart now. A lock can be had as long as some client reaches a majority of the servers.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    servers: BTreeSet<NodeId>,
    clients: BTreeSet<NodeId>,
    /// Nodes whose code stands still.
    stopped: BTreeSet<NodeId>,
    /// Nodes whose code is at something else.
    busy: BTreeSet<NodeId>,
    /// Nodes whose process is gone.
    dead: BTreeSet<NodeId>,
    /// Links on which nothing gets through, one way.
    cuts: BTreeSet<(NodeId, NodeId)>,
}

impl Reach {
    pub(crate) fn new(servers: impl IntoIterator<Item = NodeId>) -> Self {
        let servers = servers.into_iter().collect();
        Reach { servers, ..Reach::default() }
    }

    pub(crate) fn add_client(&mut self, node: NodeId) {
        self.clients.insert(node);
    }

    pub(crate) fn suffer(&mut self, notice: &Notice) {
        match *notice {
            Notice::Stop { node, .. } => {
                self.stopped.insert(node);
            }
            Notice::Resume { node } => {
                self.stopped.remove(&node);
            }
            Notice::Busy { node } => {
                self.busy.insert(node);
            }
            Notice::Yield { node } => {
                self.busy.remove(&node);
            }
            Notice::Exit { node } | Notice::Kill { node } | Notice::PowerOff { node } => {
                self.dead.insert(node);
                // What is gone is not stopped any more, nor busy.
                self.stopped.remove(&node);
                self.busy.remove(&node);
            }
            Notice::Restart { node } => {
                self.dead.remove(&node);
            }
            Notice::Cut { from, to } => {
                self.cuts.insert((from, to));
            }
            Notice::Heal { from, to } => {
                self.cuts.remove(&(from, to));
            }
            _ => {}
        }
    }

    /// Whether nobody can acquire: too few servers run, or of the clients that live none reaches enough of them and hears
    /// of it. Without clients nobody is kept from anything.
    pub(crate) fn is_blocked(&self) -> bool {
        let running = || self.servers.iter().filter(|server| self.runs(**server));
        let is_enough = |servers: usize| servers > self.servers.len() / 2;
        let can_acquire =
            |&client: &NodeId| is_enough(running().filter(|&&server| self.is_open(client, server)).count());
        let mut living = self.clients.difference(&self.dead).peekable();
        let nobody_reaches_them = living.peek().is_some() && !living.any(can_acquire);
        !is_enough(running().count()) || nobody_reaches_them
    }

    /// Whether a server could lead the others: it runs, and reaches a majority of those who run, itself included.
    pub(crate) fn can_lead(&self, server: NodeId) -> bool {
        let followers = self.followers(server).count();
        self.runs(server) && followers > self.servers.len() / 2
    }

    /// Whether some client reaches the server that leads, if need be by way of another one. Without clients nobody is kept
    /// from anything.
    pub(crate) fn is_asked(&self, leader: NodeId) -> bool {
        let mut living = self.clients.difference(&self.dead).peekable();
        let asks = |&client: &NodeId| self.followers(leader).any(|server| self.is_open(client, server));
        living.peek().is_none() || living.any(asks)
    }

    /// The servers that run and that this one reaches, itself included.
    fn followers(&self, leader: NodeId) -> impl Iterator<Item = NodeId> {
        self.servers.iter().copied().filter(move |server| self.runs(*server) && self.is_open(leader, *server))
    }

    fn runs(&self, node: NodeId) -> bool {
        [&self.stopped, &self.busy, &self.dead].iter().all(|nodes| !nodes.contains(&node))
    }

    /// Whether two nodes reach each other.
    fn is_open(&self, one: NodeId, other: NodeId) -> bool {
        !self.cuts.contains(&(one, other)) && !self.cuts.contains(&(other, one))
    }

    /// The server that a notice is about; the first one if it is about none.
    fn server_of(&self, notice: &Notice) -> NodeId {
        let (one, other) = match *notice {
            Notice::Stop { node, .. }
            | Notice::Busy { node }
            | Notice::Exit { node }
            | Notice::Kill { node }
            | Notice::PowerOff { node } => (node, node),
            Notice::Cut { from, to } => (from, to),
            _ => return self.first(),
        };
        [one, other].into_iter().find(|node| self.servers.contains(node)).unwrap_or_else(|| self.first())
    }

    fn first(&self) -> NodeId {
        *self.servers.first().expect("a lock has a server")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fencepost_sim::fault::PauseCause;

    const SERVER: NodeId = NodeId(0);
    const CLIENTS: [NodeId; 2] = [NodeId(2), NodeId(3)];

    fn after(notices: &[Notice]) -> bool {
        let mut reach = Reach::new([SERVER]);
        CLIENTS.into_iter().for_each(|client| reach.add_client(client));
        notices.iter().for_each(|notice| reach.suffer(notice));
        reach.is_blocked()
    }

    fn cut(from: NodeId, to: NodeId) -> Notice {
        Notice::Cut { from, to }
    }

    #[test]
    fn one_way_is_enough_to_be_cut_off_and_one_client_is_enough_to_go_on() {
        let [one, other] = CLIENTS;
        assert!(!after(&[cut(one, SERVER)]));
        assert!(after(&[cut(one, SERVER), cut(SERVER, other)]));
        assert!(!after(&[cut(one, other), cut(other, one), cut(one, NodeId(1))]));
        assert!(!after(&[cut(one, SERVER), cut(SERVER, other), Notice::Heal { from: SERVER, to: other }]));
    }

    #[test]
    fn one_server_is_enough_to_reach_the_one_that_leads() {
        let [leader, near, far] = [NodeId(0), NodeId(1), NodeId(2)];
        let client = NodeId(3);
        let mut reach = Reach::new([leader, near, far]);
        reach.add_client(client);
        reach.suffer(&cut(client, leader));
        reach.suffer(&cut(client, far));
        assert!(reach.is_asked(leader) && reach.can_lead(leader));
        reach.suffer(&cut(near, leader));
        assert!(!reach.is_asked(leader) && reach.can_lead(leader));
        reach.suffer(&cut(far, leader));
        assert!(!reach.can_lead(leader));
    }

    #[test]
    fn the_dead_reach_nobody() {
        let [one, other] = CLIENTS;
        assert!(after(&[cut(one, SERVER), Notice::Kill { node: other }]));
        assert!(!after(&[cut(one, SERVER), Notice::Kill { node: other }, Notice::Restart { node: other }]));
        assert!(!after(&[Notice::Kill { node: one }, Notice::Kill { node: other }]));
    }

    #[test]
    fn all_reasons_must_be_over() {
        let [one, other] = CLIENTS;
        let stop = Notice::Stop { node: SERVER, cause: PauseCause::Gc };
        let (kill, restart) = (Notice::Kill { node: SERVER }, Notice::Restart { node: SERVER });
        let resume = Notice::Resume { node: SERVER };
        assert!(after(&[stop]) && !after(&[stop, resume]));
        assert!(after(&[stop, cut(one, SERVER), cut(other, SERVER), resume]));
        assert!(after(&[stop, kill]) && !after(&[stop, kill, restart]));
    }
}
