//! Lock availability: a quorum of servers must be running and reachable by at least one client.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use fencepost_checker::history::{self, Block, Event, LockId};
use fencepost_sim::{FaultEvent, NodeId};

use crate::recording::recorder::Recorder;

/// Records the intervals during which no client can acquire a lock.
#[derive(Debug)]
pub(crate) struct Availability {
    recorder: Rc<Recorder>,
    lock: LockId,
    reach: RefCell<Reach>,
    /// The server whose loss broke the quorum, or `None` while the lock is available.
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
    pub fn on_fault(&self, notice: &FaultEvent) {
        let mut reach = self.reach.borrow_mut();
        reach.apply_fault(notice);
        let (blocked, mut blocked_by) = (reach.is_blocked(), self.blocked_by.borrow_mut());
        if blocked != blocked_by.is_some() {
            let server = blocked_by.take().unwrap_or_else(|| reach.server_of(notice));
            *blocked_by = Some(server).filter(|_| blocked);
            let server = history::NodeId(server.0);
            self.recorder.push(Event::Block(Block { server, lock: self.lock, blocked }));
        }
    }
}

/// The current reachability between clients and servers.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    servers: BTreeSet<NodeId>,
    clients: BTreeSet<NodeId>,
    paused: BTreeSet<NodeId>,
    /// Nodes that are blocked by their own computation.
    busy: BTreeSet<NodeId>,
    /// Nodes without a live process.
    dead: BTreeSet<NodeId>,
    /// Partitioned links, as `(from, to)`.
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

    pub(crate) fn apply_fault(&mut self, notice: &FaultEvent) {
        match *notice {
            FaultEvent::Stop { node, .. } => {
                self.paused.insert(node);
            }
            FaultEvent::Resume { node } => {
                self.paused.remove(&node);
            }
            FaultEvent::Busy { node } => {
                self.busy.insert(node);
            }
            FaultEvent::Yield { node } => {
                self.busy.remove(&node);
            }
            FaultEvent::Exit { node } | FaultEvent::Kill { node } | FaultEvent::PowerOff { node } => {
                self.dead.insert(node);
                // Pauses and busy periods end with the process.
                self.paused.remove(&node);
                self.busy.remove(&node);
            }
            FaultEvent::Restart { node } => {
                self.dead.remove(&node);
            }
            FaultEvent::Cut { from, to } => {
                self.cuts.insert((from, to));
            }
            FaultEvent::Heal { from, to } => {
                self.cuts.remove(&(from, to));
            }
            _ => {}
        }
    }

    /// Returns `true` if no majority of the servers is running, or if there are live clients and none of them
    /// can communicate with a majority.
    pub(crate) fn is_blocked(&self) -> bool {
        let running = || self.servers.iter().filter(|server| self.is_running(**server));
        let is_quorum = |servers: usize| servers > self.servers.len() / 2;
        let can_acquire = |&client: &NodeId| {
            is_quorum(running().filter(|&&server| self.is_connected(client, server)).count())
        };
        let mut live = self.clients.difference(&self.dead).peekable();
        let is_unreachable = live.peek().is_some() && !live.any(can_acquire);
        !is_quorum(running().count()) || is_unreachable
    }

    /// Returns `true` if `server` is running and, with the running peers that it reaches, forms a majority.
    pub(crate) fn can_lead(&self, server: NodeId) -> bool {
        let followers = self.followers(server).count();
        self.is_running(server) && followers > self.servers.len() / 2
    }

    /// Returns `true` if a live client reaches `leader`, directly or through a follower, or if no client is
    /// alive.
    pub(crate) fn is_reachable_by_client(&self, leader: NodeId) -> bool {
        let mut live = self.clients.difference(&self.dead).peekable();
        let reaches_leader =
            |&client: &NodeId| self.followers(leader).any(|server| self.is_connected(client, server));
        live.peek().is_none() || live.any(reaches_leader)
    }

    /// Returns the running servers that `leader` reaches, including itself.
    fn followers(&self, leader: NodeId) -> impl Iterator<Item = NodeId> {
        self.servers
            .iter()
            .copied()
            .filter(move |server| self.is_running(*server) && self.is_connected(leader, *server))
    }

    fn is_running(&self, node: NodeId) -> bool {
        [&self.paused, &self.busy, &self.dead].iter().all(|nodes| !nodes.contains(&node))
    }

    /// Returns `true` if the link works in both directions.
    fn is_connected(&self, one: NodeId, other: NodeId) -> bool {
        !self.cuts.contains(&(one, other)) && !self.cuts.contains(&(other, one))
    }

    /// Returns the server that `notice` affects, falling back to the first server.
    fn server_of(&self, notice: &FaultEvent) -> NodeId {
        let (one, other) = match *notice {
            FaultEvent::Stop { node, .. }
            | FaultEvent::Busy { node }
            | FaultEvent::Exit { node }
            | FaultEvent::Kill { node }
            | FaultEvent::PowerOff { node } => (node, node),
            FaultEvent::Cut { from, to } => (from, to),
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

    fn is_blocked_after(notices: &[FaultEvent]) -> bool {
        let mut reach = Reach::new([SERVER]);
        CLIENTS.into_iter().for_each(|client| reach.add_client(client));
        notices.iter().for_each(|notice| reach.apply_fault(notice));
        reach.is_blocked()
    }

    fn cut(from: NodeId, to: NodeId) -> FaultEvent {
        FaultEvent::Cut { from, to }
    }

    #[test]
    fn blocked_only_if_every_client_is_partitioned_in_some_direction() {
        let [one, other] = CLIENTS;
        assert!(!is_blocked_after(&[cut(one, SERVER)]));
        assert!(is_blocked_after(&[cut(one, SERVER), cut(SERVER, other)]));
        assert!(!is_blocked_after(&[cut(one, other), cut(other, one), cut(one, NodeId(1))]));
        assert!(!is_blocked_after(&[
            cut(one, SERVER),
            cut(SERVER, other),
            FaultEvent::Heal { from: SERVER, to: other }
        ]));
    }

    #[test]
    fn leader_is_reachable_through_a_follower() {
        let [leader, near, far] = [NodeId(0), NodeId(1), NodeId(2)];
        let client = NodeId(3);
        let mut reach = Reach::new([leader, near, far]);
        reach.add_client(client);
        reach.apply_fault(&cut(client, leader));
        reach.apply_fault(&cut(client, far));
        assert!(reach.is_reachable_by_client(leader) && reach.can_lead(leader));
        reach.apply_fault(&cut(near, leader));
        assert!(!reach.is_reachable_by_client(leader) && reach.can_lead(leader));
        reach.apply_fault(&cut(far, leader));
        assert!(!reach.can_lead(leader));
    }

    #[test]
    fn dead_clients_are_ignored() {
        let [one, other] = CLIENTS;
        assert!(is_blocked_after(&[cut(one, SERVER), FaultEvent::Kill { node: other }]));
        assert!(!is_blocked_after(&[
            cut(one, SERVER),
            FaultEvent::Kill { node: other },
            FaultEvent::Restart { node: other }
        ]));
        assert!(!is_blocked_after(&[FaultEvent::Kill { node: one }, FaultEvent::Kill { node: other }]));
    }

    #[test]
    fn blocked_until_every_fault_ends() {
        let [one, other] = CLIENTS;
        let stop = FaultEvent::Stop { node: SERVER, cause: PauseCause::Gc };
        let (kill, restart) = (FaultEvent::Kill { node: SERVER }, FaultEvent::Restart { node: SERVER });
        let resume = FaultEvent::Resume { node: SERVER };
        assert!(is_blocked_after(&[stop]) && !is_blocked_after(&[stop, resume]));
        assert!(is_blocked_after(&[stop, cut(one, SERVER), cut(other, SERVER), resume]));
        assert!(is_blocked_after(&[stop, kill]) && !is_blocked_after(&[stop, kill, restart]));
    }
}
