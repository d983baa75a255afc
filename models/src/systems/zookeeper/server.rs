//! A ZooKeeper server.
//!
//! Sources: `LearnerSessionTracker.java`, `SessionTrackerImpl.java`, `FinalRequestProcessor.java` and
//! `ContainerManager.java` of apache/zookeeper. A server serves reads locally, forwards writes, and reports
//! active sessions to the leader twice per tick. A follower partitioned from the leader keeps serving its
//! clients for `syncLimit` ticks, during which their sessions can expire. Every election closes all client
//! connections.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Incoming, Label, Message, Node, NodeId};
use futures_util::future::{Either, select};

use super::api::{Call, Packet, Reply, Request, Response};
use super::tree::{Command, Origin, Output, SessionId, Tree};
use super::{RULES, SERVICE, SESSION_TIMEOUTS, TICK};
use crate::base::rpc::Traced;
use crate::client::endpoints::PROGRESS;
use crate::consensus::server::{RequestHandler, forward_to_leader};
use crate::consensus::{Ids, Leased, Lessor, LessorConfig, Member, NotLeader};
use crate::recording::lull::Lull;
use crate::systems::cluster::registry::Registry;

/// `syncLimit`: the timeout between servers, which also bounds client requests.
const SYNC_LIMIT: Duration = Duration::from_secs(5 * TICK.as_secs());
/// `znode.container.checkIntervalMs`: the interval at which the leader deletes empty containers.
const CONTAINER_CHECK: Duration = Duration::from_secs(60);
/// The port on which the leader receives session activity.
const PORT: &str = "sessions";

/// The sessions that were active on a follower since its last report.
#[derive(Clone, Debug)]
struct Touched(Vec<SessionId>);

impl Message for Touched {
    fn label(&self) -> Option<Label> {
        Some(Label::Heartbeat("sessions"))
    }
}

/// Returns the negotiated session timeout.
pub(super) fn negotiated(timeout: Duration) -> Duration {
    timeout.clamp(SESSION_TIMEOUTS.0, SESSION_TIMEOUTS.1)
}

/// The in-memory state of a server process.
pub(super) struct Server {
    node: Node,
    member: Rc<Member<Tree>>,
    lessor: Rc<Lessor<Tree>>,
    ids: Ids,
    touched: RefCell<BTreeSet<SessionId>>,
    /// The latest connection that each session has established with this process.
    connections: RefCell<BTreeMap<SessionId, u32>>,
    registry: Rc<Registry>,
}

impl Server {
    pub(super) fn new(node: &Node, member: &Rc<Member<Tree>>, registry: &Rc<Registry>) -> Rc<Self> {
        // `ExpiryQueue`: sessions expire in batches, at the first tick after their timeout.
        let terms = LessorConfig {
            check_interval: TICK / 20,
            extend: Duration::ZERO,
            round_up_to: TICK,
            confirms_leadership: false,
            forwards_revocations: false,
        };
        Rc::new(Server {
            node: node.clone(),
            member: member.clone(),
            lessor: Lessor::new(node, member, terms),
            ids: Ids::of(node),
            touched: RefCell::default(),
            connections: RefCell::default(),
            registry: registry.clone(),
        })
    }
}

impl RequestHandler for Server {
    type State = Tree;
    type Request = Packet;
    type Response = Reply;

    async fn handle(self: Rc<Self>, header: Traced<()>, packet: Packet) -> Reply {
        let Packet { connection, xid, last_seen, request } = packet;
        let reply = |response| Reply { xid, applied: self.member.applied(), response };
        // A server without a leader rejects all clients. The short wait covers the election at the start of a run,
        // which models an ensemble that is already up.
        if self.leadership().is_none() && self.node.timeout(RULES.tick, self.has_leader()).await.is_err() {
            return reply(Response::ConnectionLoss);
        }
        let response = async {
            match request {
                Request::Connect { session: None, timeout } => {
                    let (id, timeout) = (self.ids.next(), negotiated(timeout));
                    self.member.propose(Command::CreateSession { id, timeout, server: connection }).await;
                    self.establish(id, connection);
                    Response::Session(id, timeout)
                }
                // `processConnectRequest` refuses a client that has seen more than the server. In an ensemble, the server
                // catches up, or a new epoch exceeds all that the client has seen.
                Request::Connect { .. } if self.member.is_alone() && self.member.applied() < last_seen => {
                    Response::ConnectionLoss
                }
                Request::Connect { session: Some(id), .. } => self.reconnect(&header, id, connection).await,
                Request::Revalidate(id) => self.revalidate(&header, id).await,
                Request::In(session, _) if self.connections.borrow().get(&session) != Some(&connection) => {
                    Response::ConnectionLoss
                }
                Request::In(session, call) if self.touch(&header, session) => {
                    self.call(&header, Origin { session, server: connection }, call).await
                }
                Request::In(..) => Response::Expired,
            }
        };
        reply(self.node.timeout(SYNC_LIMIT, response).await.unwrap_or(Response::ConnectionLoss))
    }

    async fn drops_clients(&self) {
        self.has_leader().await;
        self.loses_leader().await;
    }

    async fn run_background(self: Rc<Self>) {
        self.node.spawn(self.lessor.clone().run());
        self.node.spawn(self.clone().receive_touches());
        self.node.spawn(self.clone().delete_containers());
        loop {
            self.has_leader().await;
            // A new leader restarts every session.
            self.touched.take();
            select(pin!(self.loses_leader()), pin!(self.report_touches())).await;
        }
    }
}

impl Server {
    /// Returns the leader and its term, or `None` during an election.
    fn leadership(&self) -> Option<(NodeId, u64)> {
        let standing = self.member.leader_status();
        Some((standing.leader?, standing.term))
    }

    async fn has_leader(&self) {
        while self.leadership().is_none() {
            self.member.change().await;
        }
    }

    /// Waits until the current leader or its term changes.
    async fn loses_leader(&self) {
        let leadership = self.leadership();
        while self.leadership() == leadership {
            self.member.change().await;
        }
    }

    /// Moves a session to a new connection. Writes still in flight on an old one are then rejected, and
    /// the client reads nothing older than it has already seen.
    async fn reconnect(&self, header: &Traced<()>, id: SessionId, connection: u32) -> Response {
        let response = match self.revalidate(header, id).await {
            Response::ConnectionLoss => {
                let request = header.with_request(Packet {
                    connection,
                    xid: 0,
                    last_seen: 0,
                    request: Request::Revalidate(id),
                });
                let reply =
                    forward_to_leader::<Server>(&self.node, &self.member, SERVICE, SYNC_LIMIT, request);
                reply.await.map(|reply| reply.response)
            }
            response => Some(response),
        };
        if let Some(Response::Session(..)) = response {
            self.member.propose(Command::MoveSession(Origin { session: id, server: connection })).await;
            self.establish(id, connection);
        }
        response.unwrap_or(Response::ConnectionLoss)
    }

    /// `revalidateSession`: on the leader, renews the session unless it has expired.
    async fn revalidate(&self, header: &Traced<()>, id: SessionId) -> Response {
        match self.lessor.renew(id).await {
            Ok(Some(timeout)) => {
                self.registry.renewed(id, timeout, header);
                Response::Session(id, timeout)
            }
            Ok(None) => Response::Expired,
            Err(NotLeader) => Response::ConnectionLoss,
        }
    }

    fn establish(&self, session: SessionId, connection: u32) {
        self.connections.borrow_mut().insert(session, connection);
    }

    /// Records activity on a session. Returns `false` if the session is not in the local state.
    fn touch(&self, header: &Traced<()>, session: SessionId) -> bool {
        let Some(timeout) = self.member.state().ttl(session) else { return false };
        if self.lessor.is_primary() {
            self.lessor.touch(session);
        } else {
            self.touched.borrow_mut().insert(session);
            Lull::of(&self.node).end();
        }
        self.registry.renewed(session, timeout, header);
        true
    }

    /// Reports active sessions to the leader. A follower does so over TCP, which makes up for lost packets.
    async fn report_touches(&self) {
        let mut link: Option<Connection<Touched, Touched>> = None;
        let lull = Lull::of(&self.node);
        loop {
            let leader = self.member.leader_status().leader.filter(|leader| *leader != self.node.id());
            if let Some(leader) = leader.filter(|_| link.as_ref().is_none_or(Connection::has_ended)) {
                link = match select(pin!(self.node.connect_idly(leader, PORT)), pin!(self.node.idle(TICK)))
                    .await
                {
                    Either::Left((link, _)) => {
                        link.ok().inspect(|link| link.set_user_timeout(Some(SYNC_LIMIT)))
                    }
                    Either::Right(_) => None,
                };
            }
            if let Some(link) = link.as_ref().filter(|_| !self.touched.borrow().is_empty()) {
                link.send(Touched(self.touched.take().into_iter().collect()));
            }
            lull.idle(&self.node, TICK / 2).await;
        }
    }

    async fn receive_touches(self: Rc<Self>) {
        let inbox = self.node.bind::<Touched, Touched>(PORT).ignoring_endings();
        loop {
            if let (_, Incoming::Message(Touched(sessions))) = inbox.recv().await {
                sessions.into_iter().for_each(|session| self.lessor.touch(session));
            }
        }
    }

    async fn delete_containers(self: Rc<Self>) {
        loop {
            self.node.idle(CONTAINER_CHECK).await;
            let empty = self.member.state().empty_directories();
            for directory in empty.into_iter().filter(|_| self.lessor.is_primary()) {
                let deleted = self.member.propose(Command::DeleteContainer { directory });
                let _ = self.node.timeout(SYNC_LIMIT, deleted).await;
            }
        }
    }

    async fn call(&self, header: &Traced<()>, from: Origin, call: Call) -> Response {
        let by = header.by();
        let change = match call {
            Call::Ping => return Response::Alive,
            Call::Create { directory, protection, token } => {
                Command::Create { directory, protection, from, token, by }
            }
            Call::Delete(path) => Command::Delete { path, from, by },
            Call::GetChildren(directory) => {
                return Response::Children(self.member.state().children(&directory));
            }
            Call::WatchDelete(path) => return self.watch(|tree| !tree.exists(&path)).await,
            Call::WatchChildren(directory, seen) => {
                return self.watch(|tree| tree.children(&directory) != seen).await;
            }
        };
        match self.member.propose(change).await {
            Output::SessionExpired => Response::Expired,
            Output::SessionMoved => Response::ConnectionLoss,
            output => Response::Output(output),
        }
    }

    async fn watch(&self, has_happened: impl Fn(&Tree) -> bool) -> Response {
        self.node
            .timeout(PROGRESS, self.member.until(has_happened))
            .await
            .map_or(Response::Progress, |()| Response::WatchFired)
    }
}
