//! The client side of a ZooKeeper session.
//!
//! Sources: `ClientCnxn.java` of apache/zookeeper; `ConnectionStateManager.java` of apache/curator.
//!
//! - The client pings after a third of the session timeout without a response. After two thirds it reconnects
//!   to the next server, which revalidates the session with the leader.
//! - While the client is disconnected, the state is SUSPENDED.
//! - Curator reports LOST and opens a new session if a server reports expiry, or after a full session timeout in
//!   SUSPENDED on the *wall* clock. The old session may still be alive.
//! - As in ZooKeeper 3.9.3, the client also expires the session itself after four thirds of the timeout without
//!   contact. A server that merely accepts a connection counts as contact.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};
use futures_util::future::{Either, select};

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::base::signal::Signal;
use crate::client::endpoints::Endpoints;
use crate::harness::config::RunConfig;
use crate::systems::zookeeper::SERVICE;
use crate::systems::zookeeper::api::{Call, Packet, Request, Response};
use crate::systems::zookeeper::server::negotiated;
use crate::systems::zookeeper::tree::SessionId;

/// Delay after all servers have been tried without success.
const SPIN_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Endpoints<Packet, Response>,
    servers: usize,
    timeout: Duration,
    id: Cell<Option<SessionId>>,
    /// The server on which the session is established, or `None` while disconnected.
    connected_to: Cell<Option<NodeId>>,
    /// Monotonic send time of the last acknowledged request.
    last_acked_ns: Cell<u64>,
    /// Monotonic time of the last response or accepted connection.
    last_heard_ns: Cell<u64>,
    /// The sequence number of the current connection.
    connection: Cell<u32>,
    is_suspended: Cell<bool>,
    /// Whether the session holds a lock. The holder's renewals then serve as pings.
    is_held: Cell<bool>,
    /// Signalled when the connection state changes or the session ends.
    changed: Signal,
    is_permit_taken: Cell<bool>,
    permit_released: Signal,
    /// The trace header for background pings.
    header: RefCell<Option<Traced<()>>>,
}

/// A guard that serializes pings and connection attempts.
#[derive(Debug)]
struct Permit<'a> {
    session: &'a Session,
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        self.session.is_permit_taken.set(false);
        self.session.permit_released.notify_all();
    }
}

impl Session {
    pub(super) fn new(node: &Node, servers: &[NodeId], config: &RunConfig) -> Rc<Self> {
        let timeout = negotiated(config.lease);
        Rc::new(Session {
            node: node.clone(),
            endpoints: Endpoints::new(node, servers, SERVICE, timeout / 3),
            servers: servers.len(),
            timeout,
            id: Cell::new(None),
            connected_to: Cell::new(None),
            last_acked_ns: Cell::new(0),
            last_heard_ns: Cell::new(0),
            connection: Cell::new(0),
            is_suspended: Cell::new(false),
            is_held: Cell::new(false),
            changed: Signal::default(),
            is_permit_taken: Cell::new(false),
            permit_released: Signal::default(),
            header: RefCell::new(None),
        })
    }

    pub(super) fn node(&self) -> &Node {
        &self.node
    }

    /// Returns the session ID, or `None` if no session is open.
    pub(super) fn id(&self) -> Option<SessionId> {
        self.id.get()
    }

    /// Returns the monotonic send time of the last acknowledged request.
    pub(super) fn last_acked_ns(&self) -> u64 {
        self.last_acked_ns.get()
    }

    /// Sets whether the session holds a lock.
    pub(super) fn hold(&self, is_held: bool) {
        self.is_held.set(is_held);
    }

    /// Returns `true` if a lock was acquired in the current session and not released.
    pub(super) fn is_held(&self) -> bool {
        self.is_held.get()
    }

    /// Stops pinging, so that the session expires.
    pub(super) fn abandon(&self) {
        self.id.set(None);
        self.is_held.set(false);
        self.changed.notify_all();
    }

    /// Waits until the current session is abandoned or replaced.
    pub(super) fn ended(self: &Rc<Self>) -> impl Future<Output = ()> + use<> {
        let (session, id) = (self.clone(), self.id.get());
        async move {
            while id.is_some() && session.id.get() == id {
                session.changed.next().await;
            }
        }
    }

    /// Waits until no other ping or connection attempt is in flight.
    async fn acquire_permit(&self) -> Permit<'_> {
        while self.is_permit_taken.replace(true) {
            self.permit_released.next().await;
        }
        Permit { session: self }
    }

    /// Returns the current session, opening one if necessary.
    async fn open(self: &Rc<Self>, header: &Traced<()>) -> Result<SessionId, NoReply> {
        if let Some(id) = self.id.get()
            && self.reconnect(header, id).await?
        {
            return Ok(id);
        }
        let connect = Request::Connect { session: None, timeout: self.timeout };
        let Response::Session(id, _) = self.send(header, connect).await? else {
            return Err(NoReply::TimedOut);
        };
        self.id.set(Some(id));
        self.header.replace(Some(header.clone()));
        self.connected_to.set(Some(self.endpoints.server()));
        self.node.spawn(self.clone().keep_pinging(id));
        self.node.spawn(self.clone().manage_state(id));
        Ok(id)
    }

    /// Establishes the session on the current server if necessary. Returns `false` if the server reports it
    /// expired.
    async fn reconnect(self: &Rc<Self>, header: &Traced<()>, id: SessionId) -> Result<bool, NoReply> {
        self.header.replace(Some(header.clone()));
        if Duration::from_nanos(self.node.monotonic_ns() - self.last_heard_ns.get()) >= self.timeout * 4 / 3 {
            self.abandon();
            return Err(NoReply::NotSent);
        }
        let server = self.endpoints.server();
        if self.connected_to.get() == Some(server) {
            return Ok(true);
        }
        let connect = Request::Connect { session: Some(id), timeout: self.timeout };
        let reply = self.send(header, connect).await?;
        self.connected_to.set(Some(server));
        Ok(reply != Response::Expired)
    }

    async fn send(self: &Rc<Self>, header: &Traced<()>, request: Request) -> Result<Response, NoReply> {
        let (id, began_ns) = (self.id.get(), self.node.monotonic_ns());
        let is_connect = matches!(request, Request::Connect { .. });
        self.connection.set(self.connection.get() + u32::from(is_connect));
        let ask = pin!(self.endpoints.ask(header, self.packet(request)));
        let replied = match id {
            None => ask.await,
            // Abandoning a session closes its connection.
            Some(_) => match select(ask, pin!(self.ended())).await {
                Either::Left((replied, _)) => replied,
                Either::Right(_) => return Err(NoReply::Disconnected),
            },
        };
        if is_connect && replied != Err(NoReply::NotSent) {
            self.last_heard_ns.set(began_ns);
        }
        self.set_connected(replied.is_ok());
        let Replied { reply, sent_ns } = replied?;
        match (&reply, id) {
            (Response::Expired, Some(id)) => self.on_expired(id),
            _ => self.last_acked_ns.set(sent_ns.max(self.last_acked_ns.get())),
        }
        Ok(reply)
    }

    fn packet(&self, request: Request) -> Packet {
        Packet { connection: self.connection.get(), request }
    }

    /// Updates the connection state after a request succeeds or fails.
    fn set_connected(&self, is_connected: bool) {
        if is_connected {
            self.last_heard_ns.set(self.node.monotonic_ns());
        } else {
            self.connected_to.set(None);
        }
        if self.is_suspended.replace(!is_connected) == is_connected {
            self.changed.notify_all();
        }
    }

    /// Sends `call` within the session. Returns `None` if the session has expired.
    pub(super) async fn ask(
        self: &Rc<Self>,
        header: &Traced<()>,
        call: Call,
    ) -> Result<Option<Response>, NoReply> {
        let permit = self.acquire_permit().await;
        let id = self.open(header).await?;
        drop(permit);
        // The call may keep waiting while concurrent pings succeed.
        let sent_ns = self.node.monotonic_ns();
        let ask = pin!(self.endpoints.wait(header, self.packet(Request::In(id, call))));
        let reply = match select(ask, pin!(self.disconnected(id))).await {
            Either::Left((reply, _)) => reply,
            Either::Right(_) => return Err(NoReply::Disconnected),
        };
        self.set_connected(reply.is_ok());
        let reply = reply?;
        if reply == Response::Expired {
            self.on_expired(id);
            return Ok(None);
        }
        self.last_acked_ns.set(sent_ns.max(self.last_acked_ns.get()));
        Ok(Some(reply))
    }

    /// Waits until the connection is lost or the session ends.
    async fn disconnected(&self, id: SessionId) {
        while self.id.get() == Some(id) && !self.is_suspended.get() {
            self.changed.next().await;
        }
    }

    fn on_expired(&self, id: SessionId) {
        if self.id.get() == Some(id) {
            self.abandon();
        }
    }

    /// Returns whether the session is alive, according to the first server that responds.
    ///
    /// # Errors
    /// Returns [`NoReply`] if no server responds or the client has abandoned the session.
    pub(super) async fn ping(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        for _ in 1..self.servers {
            if let Ok(is_alive) = self.ping_one(header).await {
                return Ok(is_alive);
            }
        }
        self.ping_one(header).await
    }

    async fn ping_one(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        let _permit = self.acquire_permit().await;
        let id = self.id.get().ok_or(NoReply::NotSent)?;
        let is_alive = self.reconnect(header, id).await?;
        Ok(is_alive && self.send(header, Request::In(id, Call::Ping)).await? != Response::Expired)
    }

    async fn keep_pinging(self: Rc<Self>, id: SessionId) {
        while self.id.get() == Some(id) {
            let delay = if self.is_suspended.get() { SPIN_DELAY } else { self.timeout / 3 };
            self.node.idle(delay).await;
            let header = self.header.borrow().clone();
            if let Some(header) = header.filter(|_| self.is_suspended.get() || !self.is_held.get()) {
                let _ = self.ping(&header).await;
            }
        }
    }

    /// `checkSessionExpiration`: from SUSPENDED to LOST.
    async fn manage_state(self: Rc<Self>, id: SessionId) {
        while self.id.get() == Some(id) {
            let since_ns = self.node.wall_ns();
            while self.is_suspended.get() && self.id.get() == Some(id) {
                let suspended_ns = u64::try_from(self.node.wall_ns() - since_ns).unwrap_or(0);
                let left = self.timeout.saturating_sub(Duration::from_nanos(suspended_ns));
                if left.is_zero() {
                    return self.abandon();
                }
                select(pin!(self.node.idle(left)), pin!(self.changed.next())).await;
            }
            if self.id.get() == Some(id) {
                self.changed.next().await;
            }
        }
    }
}
