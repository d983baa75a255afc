//! The client side of a Consul session.
//!
//! Source: `RenewPeriodic` in `api/session.go` of hashicorp/consul. The library renews the session every half TTL.
//! After an error it retries every second, and stops for good once a full TTL has passed. A background task does this
//! while the client waits for a lock, and the holder afterwards.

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

/// The delay after a failed renewal.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The renewal error after the library has given up.
const STOPPED: &str = "the library has stopped renewing the session";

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
    renewal: Renewal,
}

/// The state of `RenewPeriodic`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Renewal {
    OnSchedule,
    Retrying,
    Stopped,
}

impl Session {
    pub(super) fn new(
        node: &Node,
        endpoints: &Rc<Endpoints<Request, Response>>,
        token_source: Index,
        config: &RunConfig,
    ) -> Rc<Self> {
        let (ttl, lock_delay) = (session_ttl(config.lease), lock_delay(config));
        let health_check = check_fails_after(config).map(|_| node.id().0);
        let entry = catalog::Session {
            ttl,
            lock_delay,
            deletes: token_source == Index::Lock,
            token_source,
            health_check,
        };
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
        let Replied { reply, sent_ns } = self.endpoints.call(header, create).await?;
        let Response::Session(id) = reply else { return Err(NoReply::TimedOut) };
        self.open.set(Some(OpenSession { id, sent_ns, is_held: false, renewal: Renewal::OnSchedule }));
        self.node.spawn(self.clone().renew_periodic(id, header.clone()));
        Ok(id)
    }

    async fn renew_periodic(self: Rc<Self>, id: SessionId, header: Traced<()>) {
        loop {
            self.node.idle(self.retry_delay().unwrap_or(self.entry.ttl / 2)).await;
            let is_over =
                |open: OpenSession| open.id != id || open.is_held || open.renewal == Renewal::Stopped;
            if self.open.get().is_none_or(is_over) || self.renew(&header).await == Ok(Renewed::NotOwner) {
                return;
            }
        }
    }

    /// Returns the delay before the next renewal if the last one failed and will be retried.
    pub(super) fn retry_delay(&self) -> Option<Duration> {
        (self.open.get()?.renewal == Renewal::Retrying).then_some(RETRY_DELAY)
    }

    pub(super) async fn renew(&self, header: &Traced<()>) -> Result<Renewed, NoReply> {
        let Some(OpenSession { id, renewal, .. }) = self.open.get() else { return Ok(Renewed::NotOwner) };
        if renewal == Renewal::Stopped {
            return Err(NoReply::Error(STOPPED));
        }
        let renewed =
            self.endpoints.call(header, Request::RenewSession(id)).await.map(|replied| match replied {
                Replied { reply: Response::NoSession, .. } => Renewed::NotOwner,
                Replied { sent_ns, .. } => Renewed::Extended { sent_ns },
            });
        if let Some(open) = self.open.get().filter(|open| open.id == id) {
            let has_lapsed = Duration::from_nanos(self.node.monotonic_ns() - open.sent_ns) > self.entry.ttl;
            self.open.set(Some(match renewed {
                Ok(Renewed::Extended { sent_ns }) => {
                    OpenSession { sent_ns, renewal: Renewal::OnSchedule, ..open }
                }
                Err(_) if !has_lapsed => OpenSession { renewal: Renewal::Retrying, ..open },
                _ => OpenSession { renewal: Renewal::Stopped, ..open },
            }));
        }
        renewed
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
            let _ = self.endpoints.call(header, Request::DestroySession(id)).await;
        }
    }

    /// Stops renewing the session, so that it expires.
    pub(super) fn abandon(&self) {
        self.open.set(None);
    }
}
