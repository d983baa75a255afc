//! A session, as the client sees it.
//!
//! Sources: `ClientCnxn.java` of apache/zookeeper; `ConnectionStateManager.java` of apache/curator.
//!
//! - The client sends a ping when it has heard nothing for a third of the session's time. After two thirds it takes the
//!   connection for lost, and turns to the next server. That one asks the leader whether the session lives.
//! - Without a connection the state is SUSPENDED, until a server answers.
//! - That the session has expired the client learns only from a server. If it reaches none for as long as a session lasts, by
//!   its *wall* clock, Curator says LOST, and begins a new session. The old one may still be there.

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
use crate::systems::zookeeper::api::{Call, Request, Response};
use crate::systems::zookeeper::server::negotiated;
use crate::systems::zookeeper::tree::SessionId;

/// How long the client waits when it has tried all servers in vain.
const SPIN_DELAY: Duration = Duration::from_secs(1);

/// A client's session.
#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Endpoints<Request, Response>,
    servers: usize,
    timeout: Duration,
    id: Cell<Option<SessionId>>,
    /// The server that knows of the session from this client.
    connected_to: Cell<Option<NodeId>>,
    /// What the monotonic clock showed when it last sent something that was answered.
    heard_ns: Cell<u64>,
    is_suspended: Cell<bool>,
    /// Whether a lock is held: then its holder asks how the connection is, and that is a ping.
    is_held: Cell<bool>,
    /// The state of the connection is another one, or the session.
    changed: Signal,
    /// Whether a ping is on its way, and that it is no longer.
    is_asking: Cell<bool>,
    answered: Signal,
    /// The request in whose name the client pings.
    header: RefCell<Option<Traced<()>>>,
}

/// Whoever has it may ping.
#[derive(Debug)]
struct Turn<'a> {
    session: &'a Session,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.session.is_asking.set(false);
        self.session.answered.ring();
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
            heard_ns: Cell::new(0),
            is_suspended: Cell::new(false),
            is_held: Cell::new(false),
            changed: Signal::default(),
            is_asking: Cell::new(false),
            answered: Signal::default(),
            header: RefCell::new(None),
        })
    }

    /// The client.
    pub(super) fn node(&self) -> &Node {
        &self.node
    }

    /// Its number, while it lasts.
    pub(super) fn id(&self) -> Option<SessionId> {
        self.id.get()
    }

    /// What the monotonic clock showed when the client last sent something that was answered.
    pub(super) fn heard_ns(&self) -> u64 {
        self.heard_ns.get()
    }

    /// A lock is held from now on, or no longer.
    pub(super) fn hold(&self, is_held: bool) {
        self.is_held.set(is_held);
    }

    /// Whether one is, and the session has not ended since.
    pub(super) fn is_held(&self) -> bool {
        self.is_held.get()
    }

    /// The client has done with this session: it ends when the servers hear of it no more.
    pub(super) fn abandon(&self) {
        self.id.set(None);
        self.is_held.set(false);
        self.changed.ring();
    }

    /// Ends when the client has another session than now, or none.
    pub(super) fn is_over(self: &Rc<Self>) -> impl Future<Output = ()> + use<> {
        let (session, id) = (self.clone(), self.id.get());
        async move {
            while id.is_some() && session.id.get() == id {
                session.changed.next().await;
            }
        }
    }

    /// Waits until nobody else speaks of the session: pings go one after the other.
    async fn take_turn(&self) -> Turn<'_> {
        while self.is_asking.replace(true) {
            self.answered.next().await;
        }
        Turn { session: self }
    }

    /// The session; a new one if there is none.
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
        self.connected_to.set(Some(self.endpoints.server()));
        self.node.spawn(self.clone().keep_pinging(id));
        self.node.spawn(self.clone().manage_state(id));
        Ok(id)
    }

    /// A server to which the client has not spoken before is told of the session first. Tells whether it lives.
    async fn reconnect(self: &Rc<Self>, header: &Traced<()>, id: SessionId) -> Result<bool, NoReply> {
        self.header.replace(Some(header.clone()));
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
        let id = self.id.get();
        let ask = pin!(self.endpoints.ask(header, request));
        let replied = match id {
            None => ask.await,
            // Who gives a session up closes its connection.
            Some(_) => match select(ask, pin!(self.is_over())).await {
                Either::Left((replied, _)) => replied,
                Either::Right(_) => return Err(NoReply::Disconnected),
            },
        };
        self.hear(replied.is_ok());
        let Replied { reply, sent_ns } = replied?;
        match (&reply, id) {
            (Response::Expired, Some(id)) => self.has_expired(id),
            _ => self.heard_ns.set(sent_ns.max(self.heard_ns.get())),
        }
        Ok(reply)
    }

    /// A server has answered, or has not.
    fn hear(&self, has_answered: bool) {
        if !has_answered {
            self.connected_to.set(None);
        }
        if self.is_suspended.replace(!has_answered) == has_answered {
            self.changed.ring();
        }
    }

    /// Asks for something within the session. Nothing comes out if it has expired.
    ///
    /// # Errors
    /// [`NoReply`].
    pub(super) async fn ask(
        self: &Rc<Self>,
        header: &Traced<()>,
        call: Call,
    ) -> Result<Option<Response>, NoReply> {
        let turn = self.take_turn().await;
        let id = self.open(header).await?;
        drop(turn);
        // Pings go on meanwhile: it has as much time as they are answered.
        let sent_ns = self.node.monotonic_ns();
        let ask = pin!(self.endpoints.wait(header, Request::In(id, call)));
        let reply = match select(ask, pin!(self.is_disconnected(id))).await {
            Either::Left((reply, _)) => reply,
            Either::Right(_) => return Err(NoReply::Disconnected),
        };
        self.hear(reply.is_ok());
        let reply = reply?;
        if reply == Response::Expired {
            self.has_expired(id);
            return Ok(None);
        }
        self.heard_ns.set(sent_ns.max(self.heard_ns.get()));
        Ok(Some(reply))
    }

    /// Ends when the connection is lost, or the session is over.
    async fn is_disconnected(&self, id: SessionId) {
        while self.id.get() == Some(id) && !self.is_suspended.get() {
            self.changed.next().await;
        }
    }

    fn has_expired(&self, id: SessionId) {
        if self.id.get() == Some(id) {
            self.abandon();
        }
    }

    /// Tells whether the session lives, as far as a server knows: the first one that answers.
    ///
    /// # Errors
    /// [`NoReply`]: none does, or the client has given the session up.
    pub(super) async fn ping(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        for _ in 1..self.servers {
            if let Ok(lives) = self.ping_one(header).await {
                return Ok(lives);
            }
        }
        self.ping_one(header).await
    }

    async fn ping_one(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        let _turn = self.take_turn().await;
        let id = self.id.get().ok_or(NoReply::NotSent)?;
        let lives = self.reconnect(header, id).await?;
        Ok(lives && self.send(header, Request::In(id, Call::Ping)).await? != Response::Expired)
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
