//! The cluster bus: each node's links to the others, and the packets on them.
//!
//! Source: `clusterCron`, `clusterSendPing` and `clusterProcessPacket`.
//!
//! Deviations: every packet has the whole slot map, instead of the sender's slots and a later `UPDATE`, and gossip about
//! every node, instead of three. A node reconnects twice a second, instead of ten times.

use std::rc::Rc;

use fencepost_sim::{Connection, Inbox, Incoming, Label, Message, NodeId, Task};

use super::conf::SlotMap;
use super::detection::Health;
use super::process::{Process, State};

/// The service name of the bus.
pub(super) const BUS: &str = "cluster-bus";
const RECONNECT_MS: i64 = 500;

#[derive(Clone, Debug)]
pub(super) struct Packet {
    pub(super) kind: Kind,
    pub(super) sender: usize,
    pub(super) current_epoch: u64,
    /// The sender's replication offset.
    offset: u64,
    pub(super) map: SlotMap,
    /// The sender's view of each node, in a ping or a pong.
    pub(super) gossip: Vec<Gossip>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Ping,
    Pong,
    /// A majority of the primaries suspects this node.
    Fail(usize),
    /// `FAILOVER_AUTH_REQUEST`, for the packet's epoch.
    RequestVote,
    /// `FAILOVER_AUTH_ACK`.
    Vote,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Gossip {
    pub(super) is_failing: bool,
    pub(super) pong_ms: i64,
}

impl Message for Packet {
    fn label(&self) -> Option<Label> {
        Some(match self.kind {
            Kind::Ping => Label::Heartbeat("ping"),
            Kind::Pong => Label::Heartbeat("pong"),
            Kind::Fail(_) => Label::Named("node failed"),
            Kind::RequestVote => Label::Named("request vote"),
            Kind::Vote => Label::Named("vote"),
        })
    }
}

/// A node's knowledge of another. Times are on its own wall clock.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) id: NodeId,
    pub(super) health: Health,
    /// The time of the oldest ping without a response.
    pub(super) ping_ms: Option<i64>,
    pub(super) pong_ms: i64,
    /// The time of the last packet of any kind.
    pub(super) data_ms: i64,
    /// The time at which each node last reported this one as failing.
    pub(super) reports_ms: Vec<Option<i64>>,
    /// The time of the last vote to replace this primary.
    pub(super) voted_ms: Option<i64>,
    pub(super) offset: u64,
    /// The task that connects and receives pongs, until the connection ends.
    link: Option<Task>,
    connection: Option<Rc<Connection<Packet, Packet>>>,
    opened_ms: Option<i64>,
}

impl Peer {
    pub(super) fn new(id: NodeId, nodes: usize, now_ms: i64) -> Peer {
        Peer {
            id,
            health: Health::Up,
            ping_ms: None,
            pong_ms: now_ms,
            data_ms: now_ms,
            reports_ms: vec![None; nodes],
            voted_ms: None,
            offset: 0,
            link: None,
            connection: None,
            opened_ms: None,
        }
    }
}

impl Process {
    fn packet(&self, state: &State, kind: Kind) -> Packet {
        let gossip = |peer: &Peer| Gossip { is_failing: peer.health != Health::Up, pong_ms: peer.pong_ms };
        let has_gossip = matches!(kind, Kind::Ping | Kind::Pong);
        Packet {
            kind,
            sender: self.me,
            current_epoch: state.conf.current_epoch,
            offset: self.member.info().offset,
            map: state.conf.map,
            gossip: if has_gossip { state.peers.iter().map(gossip).collect() } else { Vec::new() },
        }
    }

    /// Sends a packet, unless there is no connection.
    pub(super) fn send(&self, state: &State, to: usize, kind: Kind) {
        if let Some(connection) = &state.peers[to].connection {
            connection.send(self.packet(state, kind));
        }
    }

    pub(super) fn broadcast(&self, state: &State, kind: Kind) {
        self.others().for_each(|to| self.send(state, to, kind));
    }

    fn ping(&self, state: &mut State, to: usize) {
        state.peers[to].ping_ms.get_or_insert(self.member.wall_ms());
        self.send(state, to, Kind::Ping);
    }

    /// Maintains the links, and pings each node that has not responded for half of the node timeout.
    pub(super) fn contact_peers(self: &Rc<Self>, state: &mut State, now_ms: i64) {
        let half_ms = self.config.node_timeout_ms / 2;
        for other in self.others() {
            let peer = &mut state.peers[other];
            let age_ms = peer.opened_ms.map_or(i64::MAX, |opened_ms| (now_ms - opened_ms).abs());
            let is_silent = peer.ping_ms.is_some_and(|ping_ms| now_ms - ping_ms.max(peer.data_ms) > half_ms);
            if peer.link.is_none() && age_ms >= RECONNECT_MS || is_silent && age_ms > 2 * half_ms {
                peer.link.take().into_iter().for_each(Task::abort);
                peer.link = Some(self.node.spawn(self.clone().link(other, peer.id)));
                (peer.connection, peer.opened_ms) = (None, Some(now_ms));
            }
            if peer.ping_ms.is_none() && now_ms - peer.pong_ms > half_ms {
                self.ping(state, other);
            }
        }
    }

    /// Pings the node with the oldest pong among five random ones, as happens once a second.
    pub(super) fn ping_random(&self, state: &mut State) {
        let sample = (0..5).map(|_| self.node.draw(0..=state.peers.len() as u64 - 1) as usize);
        let idle = sample.filter(|other| *other != self.me && state.peers[*other].ping_ms.is_none());
        if let Some(oldest) = idle.min_by_key(|other| state.peers[*other].pong_ms) {
            self.ping(state, oldest);
        }
    }

    async fn link(self: Rc<Self>, other: usize, id: NodeId) {
        if let Ok(connection) = self.node.connect_idly(id, BUS).await {
            let connection = Rc::new(connection);
            self.update(|state| {
                state.peers[other].connection = Some(connection.clone());
                self.ping(state, other);
            });
            while let Ok(packet) = connection.recv().await {
                self.update(|state| {
                    self.on_packet(state, &packet);
                    self.on_pong(state, other);
                });
            }
        }
        let peer = &mut self.state.borrow_mut().peers[other];
        (peer.link, peer.connection) = (None, None);
    }

    /// Handles the packets that other nodes send on their links.
    pub(super) async fn serve_bus(self: Rc<Self>, inbox: Inbox<Packet, Packet>) {
        loop {
            let (sender, Incoming::Message(packet)) = inbox.recv().await else { continue };
            self.update(|state| {
                self.on_packet(state, &packet);
                if packet.kind == Kind::Ping {
                    sender.send(self.packet(state, Kind::Pong));
                }
            });
        }
    }

    fn on_packet(&self, state: &mut State, packet: &Packet) {
        let (now_ms, sender) = (self.member.wall_ms(), &mut state.peers[packet.sender]);
        (sender.data_ms, sender.offset) = (now_ms, packet.offset);
        state.conf.current_epoch = state.conf.current_epoch.max(packet.current_epoch);
        match packet.kind {
            Kind::Ping | Kind::Pong => {
                state.conf.map.merge(&packet.map);
                self.on_gossip(state, packet, now_ms);
            }
            Kind::Fail(failed) if failed != self.me => state.peers[failed].health.fail(now_ms),
            Kind::Fail(_) => {}
            Kind::RequestVote => self.on_vote_request(state, packet, now_ms),
            Kind::Vote => self.on_vote(state, packet, now_ms),
        }
    }
}
