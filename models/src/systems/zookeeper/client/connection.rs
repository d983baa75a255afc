//! One ZooKeeper session, and the connection that carries it.
//!
//! Sources: `ClientCnxn.java` and `StaticHostProvider.java` of apache/zookeeper; `ConnectionStateManager.java` of
//! apache/curator. All timeouts derive from the *negotiated* session timeout.
//!
//! - The client pings after a third of the session timeout without a request.
//! - It drops the connection if the server closes it, or after two thirds of the timeout without a response. Pending
//!   requests fail, and Curator reports SUSPENDED.
//! - It tries one server after another, each after a random delay of up to 1 s, and waits a further 1 s per round.
//!   The server revalidates the session with the leader, and Curator reports RECONNECTED.
//! - Curator reports LOST if a server reports expiry, or after a full session timeout in SUSPENDED on the *wall*
//!   clock. The session may still be alive.
//! - As in ZooKeeper 3.9.3, the client also expires the session itself after four thirds of the timeout without
//!   contact. A server that merely accepts a connection counts as contact.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Node, NodeId};
use futures_channel::oneshot;
use futures_util::future::{Either, join, select};

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::base::signal::Signal;
use crate::systems::cluster::heartbeats::Heartbeats;
use crate::systems::zookeeper::SERVICE;
use crate::systems::zookeeper::api::{Call, Packet, Reply, Request, Response};
use crate::systems::zookeeper::tree::SessionId;

/// The longest random delay before an attempt to reconnect.
const JITTER: Duration = Duration::from_secs(1);
/// The delay after all servers have been tried without success.
const SPIN_DELAY: Duration = Duration::from_secs(1);
/// The time that the client sleeps after closing a socket, before it reports the disconnection.
const CLEANUP: Duration = Duration::from_millis(100);
/// Curator's `connectionTimeoutMs`: the time that a request waits for a connection.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(15);

type Socket = Connection<Traced<Packet>, Reply>;

/// Curator's connection state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// No server has created the session yet.
    Connecting,
    Connected,
    Suspended,
    /// The client has given the session up.
    Lost,
    /// A server has reported that the session expired, which Curator also calls LOST.
    Expired,
}

impl State {
    pub(super) fn is_final(self) -> bool {
        matches!(self, State::Lost | State::Expired)
    }
}

/// The settings that the successive sessions of a client share.
#[derive(Debug)]
pub(super) struct Config {
    pub(super) node: Node,
    pub(super) servers: Vec<NodeId>,
    /// The negotiated session timeout.
    pub(super) timeout: Duration,
    pub(super) ping_every: Duration,
    pub(super) heartbeats: Heartbeats,
}

#[derive(Debug)]
pub(super) struct ClientCnxn {
    config: Rc<Config>,
    id: Cell<Option<SessionId>>,
    state: Cell<State>,
    state_changed: Signal,
    /// The socket on which the session is established, if any.
    socket: RefCell<Option<Rc<Socket>>>,
    /// The sequence number of the latest connection.
    connection: Cell<u32>,
    xid: Cell<u64>,
    /// `lastZxid`.
    last_seen: Cell<u64>,
    pending: RefCell<BTreeMap<u64, oneshot::Sender<Response>>>,
    /// Monotonic time of the last request.
    last_sent_ns: Cell<u64>,
    /// Monotonic time of the last response or accepted connection.
    last_heard_ns: Cell<u64>,
    /// The trace header for background traffic: that of the latest request.
    header: RefCell<Traced<()>>,
}

/// The interface for requests.
impl ClientCnxn {
    /// Opens a session in the background.
    pub(super) fn open(config: &Rc<Config>, header: &Traced<()>) -> Rc<Self> {
        let now_ns = config.node.monotonic_ns();
        let cnxn = Rc::new(ClientCnxn {
            config: config.clone(),
            id: Cell::new(None),
            state: Cell::new(State::Connecting),
            state_changed: Signal::default(),
            socket: RefCell::new(None),
            connection: Cell::new(0),
            xid: Cell::new(0),
            last_seen: Cell::new(0),
            pending: RefCell::default(),
            last_sent_ns: Cell::new(now_ns),
            last_heard_ns: Cell::new(now_ns),
            header: RefCell::new(header.clone()),
        });
        config.node.spawn(cnxn.clone().run());
        cnxn
    }

    /// Returns the session ID, or `None` before the session is created and after it is lost.
    pub(super) fn id(&self) -> Option<SessionId> {
        self.id.get().filter(|_| !self.state().is_final())
    }

    pub(super) fn state(&self) -> State {
        self.state.get()
    }

    /// Waits for a state that satisfies `predicate`.
    pub(super) async fn until(&self, predicate: impl Fn(State) -> bool) {
        while !predicate(self.state()) {
            self.state_changed.next().await;
        }
    }

    /// Stops all traffic without closing the session, so that it expires.
    pub(super) fn abandon(&self) {
        self.set_state(State::Lost);
    }

    /// Waits for a connection, sends `call` and waits for the response.
    pub(super) async fn submit(&self, header: &Traced<()>, call: Call) -> Result<Replied<Response>, NoReply> {
        let node = &self.config.node;
        self.header.replace(header.clone());
        let is_settled = |state: State| state == State::Connected || state.is_final();
        node.timeout(CONNECTION_TIMEOUT, self.until(is_settled)).await.map_err(|_| NoReply::NotSent)?;
        let (sent_ns, (sender, mut receiver)) = (node.monotonic_ns(), oneshot::channel());
        let xid = self.send(header, call).ok_or(NoReply::NotSent)?;
        self.pending.borrow_mut().insert(xid, sender);
        // A request has no timeout of its own. The timer only keeps the run alive.
        loop {
            if let Ok(reply) = node.timeout(self.config.timeout, &mut receiver).await {
                return reply.map(|reply| Replied { reply, sent_ns }).map_err(|_| NoReply::Disconnected);
            }
        }
    }

    /// Returns the xid of the request, or `None` if there is no connection.
    fn send(&self, header: &Traced<()>, call: Call) -> Option<u64> {
        let socket = self.socket.borrow().clone()?;
        Some(self.write(&socket, header, Request::In(self.id()?, call)))
    }

    fn write(&self, socket: &Socket, header: &Traced<()>, request: Request) -> u64 {
        let xid = self.xid.get() + 1;
        self.xid.set(xid);
        self.last_sent_ns.set(self.config.node.monotonic_ns());
        let (connection, last_seen) = (self.connection.get(), self.last_seen.get());
        socket.send(header.with_request(Packet { connection, xid, last_seen, request }));
        xid
    }

    fn set_state(&self, state: State) {
        if self.state().is_final() {
            return;
        }
        if state != State::Connected {
            self.socket.take();
            self.pending.take();
        }
        self.state.set(state);
        self.state_changed.notify_all();
    }
}

/// The background threads.
impl ClientCnxn {
    async fn run(self: Rc<Self>) {
        let threads = join(self.stay_connected(), join(self.ping(), self.check_session_expiration()));
        select(pin!(self.until(State::is_final)), pin!(threads)).await;
    }

    /// `SendThread.run`.
    async fn stay_connected(&self) {
        let Config { node, servers, timeout, .. } = &*self.config;
        let is_expired = || self.since(&self.last_heard_ns) >= *timeout * 4 / 3;
        let mut host = node.draw(0..=servers.len() as u64 - 1) as usize;
        let mut round_starts_at = host;
        while !is_expired() {
            match self.connect(servers[host]).await {
                Some((socket, Response::Session(id, _))) => {
                    round_starts_at = host;
                    self.id.set(Some(id));
                    self.read_responses(Rc::new(socket)).await;
                }
                Some((_, Response::Expired)) => self.set_state(State::Expired),
                _ => {}
            }
            node.idle(CLEANUP).await;
            if is_expired() {
                break;
            }
            if self.state() == State::Connected {
                self.set_state(State::Suspended);
            }
            host = (host + 1) % servers.len();
            let spin = if host == round_starts_at { SPIN_DELAY } else { Duration::ZERO };
            node.idle(spin + node.draw_duration(Duration::ZERO..=JITTER)).await;
        }
        self.set_state(State::Lost);
    }

    /// Connects to `server` and asks it to create or resume the session. Returns `None` if it does not respond.
    async fn connect(&self, server: NodeId) -> Option<(Socket, Response)> {
        let Config { node, servers, timeout, .. } = &*self.config;
        let connect_timeout = *timeout / servers.len() as u32;
        let socket: Socket = self.within(connect_timeout, node.connect_idly(server, SERVICE)).await?.ok()?;
        self.last_heard_ns.set(node.monotonic_ns());
        self.connection.set(self.connection.get() + 1);
        let request = Request::Connect { session: self.id.get(), timeout: *timeout };
        self.write(&socket, &self.header.borrow(), request);
        let Reply { response, .. } = self.within(connect_timeout, socket.recv()).await?.ok()?;
        self.last_heard_ns.set(node.monotonic_ns());
        Some((socket, response))
    }

    /// Passes responses to their requests until the connection ends or stays silent for the read timeout.
    async fn read_responses(&self, socket: Rc<Socket>) {
        self.socket.replace(Some(socket.clone()));
        self.set_state(State::Connected);
        let read_timeout = self.config.timeout * 2 / 3;
        while let Some(Ok(Reply { xid, applied, response })) = self.within(read_timeout, socket.recv()).await
        {
            self.last_seen.set(self.last_seen.get().max(applied));
            self.last_heard_ns.set(self.config.node.monotonic_ns());
            match response {
                // This stands for a server that closes the connection.
                Response::ConnectionLoss => break,
                Response::Expired => self.set_state(State::Expired),
                response => _ = self.pending.borrow_mut().remove(&xid).map(|caller| caller.send(response)),
            }
        }
        self.socket.take();
    }

    async fn ping(&self) {
        let Config { node, ping_every, heartbeats, .. } = &*self.config;
        loop {
            let left = ping_every.saturating_sub(self.since(&self.last_sent_ns));
            if left.is_zero() && !heartbeats.delegate() {
                self.send(&self.header.borrow(), Call::Ping);
            }
            node.idle(if left.is_zero() { *ping_every } else { left }).await;
        }
    }

    /// Curator's `checkSessionExpiration`: from SUSPENDED to LOST.
    async fn check_session_expiration(&self) {
        let Config { node, timeout, .. } = &*self.config;
        loop {
            self.until(|state| state == State::Suspended).await;
            let since_ns = node.wall_ns();
            while self.state() == State::Suspended {
                let suspended_ns = u64::try_from(node.wall_ns() - since_ns).unwrap_or(0);
                match timeout.saturating_sub(Duration::from_nanos(suspended_ns)) {
                    Duration::ZERO => self.set_state(State::Lost),
                    left => _ = self.within(left, self.state_changed.next()).await,
                }
            }
        }
    }

    fn since(&self, then_ns: &Cell<u64>) -> Duration {
        Duration::from_nanos(self.config.node.monotonic_ns() - then_ns.get())
    }

    /// Awaits `future` for at most `limit`, without keeping the run alive.
    async fn within<F: Future>(&self, limit: Duration, future: F) -> Option<F::Output> {
        match select(pin!(future), pin!(self.config.node.idle(limit))).await {
            Either::Left((output, _)) => Some(output),
            Either::Right(_) => None,
        }
    }
}
