//! The client side of a Chubby session (§2.8 of the paper).
//!
//! The client must estimate its lease conservatively. The master renews the lease when it responds, which is
//! no earlier than the send time plus the time for which it reports having held the request.
//!
//! When the lease expires on the client's clock, the session is in *jeopardy*: the master may have ended it,
//! or there may be no master. The library then blocks all calls. The session is *safe* again if a master
//! responds within the *grace period*, and *expired* otherwise.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};
use futures_util::future::{Either, select};

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::base::signal::Signal;
use crate::client::endpoints::Endpoints;
use crate::harness::config::RunConfig;
use crate::systems::chubby::SERVICE;
use crate::systems::chubby::api::{Request, Response};
use crate::systems::chubby::cell::SessionId;

/// Delay between attempts to reach the master.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// "The client waits a further interval called the grace period, 45s by default."
const GRACE_PERIOD: Duration = Duration::from_secs(45);

#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    /// The connection to the master. A *KeepAlive* is always pending on it, even while the session is unused.
    pub(super) endpoints: Endpoints<Request, Response>,
    lease: Duration,
    timeout: Duration,
    current: Cell<Option<OpenSession>>,
    /// Whether the session holds a lock.
    is_held: Cell<bool>,
    /// Signalled when the session is renewed or abandoned.
    changed: Signal,
}

/// A session that the client believes is alive.
#[derive(Clone, Copy, Debug)]
pub(super) struct OpenSession {
    pub(super) id: SessionId,
    /// Start of the current lease, on the client's monotonic clock.
    pub(super) since_ns: u64,
}

impl Session {
    pub(super) fn new(node: &Node, servers: &[NodeId], config: &RunConfig) -> Rc<Self> {
        let (current, is_held, changed) = Default::default();
        let endpoints = Endpoints::new(node, servers, SERVICE, config.lease + config.timeout).idly();
        Rc::new(Session {
            node: node.clone(),
            endpoints,
            timeout: config.timeout,
            lease: config.lease,
            current,
            is_held,
            changed,
        })
    }

    /// Blocks while the session is in jeopardy. Returns `None` if it has expired or none is open.
    pub(super) async fn wait_until_safe(&self) -> Option<OpenSession> {
        loop {
            let change = self.changed.next();
            let open = self.current.get()?;
            let (now_ns, end_ns) = (self.node.monotonic_ns(), open.since_ns + self.lease.as_nanos() as u64);
            if now_ns < end_ns {
                return Some(open);
            }
            let grace_ns = (end_ns + GRACE_PERIOD.as_nanos() as u64).saturating_sub(now_ns);
            // A client that was paused past the grace period first processes any pending response.
            let grace = Duration::from_nanos(grace_ns).max(RETRY_DELAY);
            if let Either::Right(_) = select(pin!(change), pin!(self.node.sleep(grace))).await {
                self.abandon();
            }
        }
    }

    /// Returns the current session, or opens a new one if it is missing, overdue or holds an unreleased lock.
    pub(super) async fn open(self: &Rc<Self>, header: &Traced<()>) -> Result<SessionId, NoReply> {
        if !self.is_held.get()
            && let Some(open) = self.wait_until_safe().await
            && self.is_fresh(&open)
        {
            return Ok(open.id);
        }
        self.abandon();
        // The request is background traffic. This timer outlasts both of its timeouts and keeps the run alive.
        let opened = self.endpoints.call(header, Request::OpenSession(self.lease));
        let opened = self.node.timeout(2 * (self.lease + self.timeout), opened).await;
        let Replied { reply, sent_ns } = opened.unwrap_or(Err(NoReply::TimedOut))?;
        let Response::Lease(id, _) = reply else { return Err(NoReply::TimedOut) };
        self.current.set(Some(OpenSession { id, since_ns: sent_ns }));
        self.node.spawn(self.clone().keep_alive(id, header.clone()));
        Ok(id)
    }

    /// Returns `false` if the *KeepAlive* response, expected after two thirds of the lease, is overdue.
    fn is_fresh(&self, open: &OpenSession) -> bool {
        Duration::from_nanos(self.node.monotonic_ns().saturating_sub(open.since_ns)) < self.lease * 3 / 4
    }

    /// Marks the session as holding a lock and returns the start of its lease.
    pub(super) fn hold(&self) -> u64 {
        self.is_held.set(true);
        self.current.get().map_or(0, |open| open.since_ns)
    }

    pub(super) fn mark_released(&self) {
        self.is_held.set(false);
    }

    /// Stops renewing the session, so that it expires.
    pub(super) fn abandon(&self) {
        self.current.set(None);
        self.is_held.set(false);
        self.changed.notify_all();
    }

    async fn keep_alive(self: Rc<Self>, id: SessionId, header: Traced<()>) {
        let is_current = || self.current.get().is_some_and(|open| open.id == id);
        while is_current() {
            match self.endpoints.call(&header, Request::KeepAlive(id)).await {
                _ if !is_current() => return,
                Ok(Replied { reply: Response::Lease(_, held), sent_ns }) => {
                    self.current.set(Some(OpenSession { id, since_ns: sent_ns + held.as_nanos() as u64 }));
                    self.changed.notify_all();
                }
                Ok(_) => return self.abandon(),
                Err(_) => self.node.idle(RETRY_DELAY).await,
            }
        }
    }
}
