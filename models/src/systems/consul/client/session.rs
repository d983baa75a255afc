//! The client side of a Consul session.
//!
//! Source: `api/session.go` of hashicorp/consul. While the client waits for a lock, a background task renews
//! the session every half TTL, and after an error every second until a full TTL has passed. Once the lock is
//! acquired, the holder takes over renewal.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::client::lock::Renewed;
use crate::harness::config::RunConfig;
use crate::systems::consul::api::{Request, Response};
use crate::systems::consul::catalog::{self, Index, SessionId};
use crate::systems::consul::{check_fails_after, lock_delay, session_ttl};

/// A client's session.
#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    entry: catalog::Session,
    open: Cell<Option<OpenSession>>,
}

/// A session that the client believes is alive.
#[derive(Clone, Copy, Debug)]
struct OpenSession {
    id: SessionId,
    /// Monotonic send time of the last acknowledged create or renewal.
    sent_ns: u64,
    /// Whether the session holds a lock.
    is_held: bool,
}

impl Session {
    pub(super) fn new(
        node: &Node,
        endpoints: &Rc<Endpoints<Request, Response>>,
        index: Index,
        config: &RunConfig,
    ) -> Rc<Self> {
        let (ttl, lock_delay) = (session_ttl(config.lease), lock_delay(config));
        let checked = check_fails_after(config).map(|_| node.id().0);
        let entry = catalog::Session { ttl, lock_delay, deletes: index == Index::Lock, index, checked };
        Rc::new(Session { node: node.clone(), endpoints: endpoints.clone(), entry, open: Cell::default() })
    }

    /// Returns an unopened session with the same settings, for another lock.
    pub(super) fn another(&self) -> Rc<Self> {
        let (node, endpoints) = (self.node.clone(), self.endpoints.clone());
        Rc::new(Session { node, endpoints, entry: self.entry, open: Cell::default() })
    }

    pub(super) fn id(&self) -> Option<SessionId> {
        self.open.get().map(|open| open.id)
    }

    pub(super) async fn create(self: &Rc<Self>, header: &Traced<()>) -> Result<SessionId, NoReply> {
        let create = Request::CreateSession(self.entry);
        let Replied { reply, sent_ns } = self.endpoints.ask(header, create).await?;
        let Response::Session(id) = reply else { return Err(NoReply::TimedOut) };
        self.open.set(Some(OpenSession { id, sent_ns, is_held: false }));
        self.node.spawn(self.clone().renew_periodic(id, header.clone()));
        Ok(id)
    }

    /// `RenewPeriodic`.
    async fn renew_periodic(self: Rc<Self>, id: SessionId, header: Traced<()>) {
        let (mut wait, mut last_renew_ns) = (self.entry.ttl / 2, self.node.monotonic_ns());
        while Duration::from_nanos(self.node.monotonic_ns() - last_renew_ns) <= self.entry.ttl {
            self.node.idle(wait).await;
            if self.open.get().is_none_or(|open| open.id != id || open.is_held) {
                return;
            }
            match self.renew(&header).await {
                Ok(Renewed::Extended { .. }) => {
                    (wait, last_renew_ns) = (self.entry.ttl / 2, self.node.monotonic_ns());
                }
                Ok(Renewed::NotOwner) => return,
                Err(_) => wait = Duration::from_secs(1),
            }
        }
    }

    pub(super) async fn renew(&self, header: &Traced<()>) -> Result<Renewed, NoReply> {
        let Some(OpenSession { id, .. }) = self.open.get() else { return Ok(Renewed::NotOwner) };
        let Replied { reply, sent_ns } = self.endpoints.ask(header, Request::RenewSession(id)).await?;
        if reply == Response::NoSession {
            return Ok(Renewed::NotOwner);
        }
        if let Some(open) = self.open.get().filter(|open| open.id == id) {
            self.open.set(Some(OpenSession { sent_ns, ..open }));
        }
        Ok(Renewed::Extended { sent_ns })
    }

    /// Marks the session as holding a lock and returns the send time of its last renewal.
    pub(super) fn hold(&self) -> u64 {
        let open = self.open.get().map(|open| OpenSession { is_held: true, ..open });
        self.open.set(open);
        open.map_or(0, |open| open.sent_ns)
    }

    /// `PUT /v1/session/destroy`. If the request fails, the session expires instead.
    pub(super) async fn end(&self, header: &Traced<()>) {
        if let Some(OpenSession { id, .. }) = self.open.take() {
            let _ = self.endpoints.ask(header, Request::DestroySession(id)).await;
        }
    }

    /// Stops renewing the session, so that it expires.
    pub(super) fn abandon(&self) {
        self.open.set(None);
    }
}
