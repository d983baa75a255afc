//! Lease keepalives in jetcd.
//!
//! Source: `LeaseImpl.java` of etcd-io/jetcd. Twice a second, the library renews each lease that has used a
//! third of its TTL. Once a second, it abandons each lease that has had no response for a full TTL, even if
//! the lease is still alive. The library uses the wall clock, and this model the monotonic clock.
//!
//! While the lock is held, the holder sends the keepalives instead, to learn its deadline.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use super::stream::Stream;
use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::systems::etcd::api::{Request, Response};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const DEADLINE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// jetcd's `FIRST_KEEPALIVE_TIMEOUT_MS`.
const FIRST_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the longest time that the library waits for a keepalive response.
pub(super) fn max_response_wait(ttl: Duration) -> Duration {
    ttl.max(FIRST_KEEPALIVE_TIMEOUT) + DEADLINE_CHECK_INTERVAL
}

/// The library's view of a lease. All times are monotonic.
#[derive(Debug)]
pub(super) struct Lease {
    node: Node,
    stream: Rc<Stream>,
    id: LeaseId,
    ttl: Duration,
    /// Send time of the last acknowledged grant or keepalive.
    sent_ns: Cell<u64>,
    /// Time at which the next keepalive is due.
    due_ns: Cell<u64>,
    /// Time after which the library abandons the lease.
    deadline_ns: Cell<u64>,
    is_held: Cell<bool>,
    is_closed: Cell<bool>,
}

impl Lease {
    /// Requests a new lease.
    pub(super) async fn grant(
        node: &Node,
        server: &Endpoints<Request, Response>,
        stream: &Rc<Stream>,
        ttl: Duration,
        header: &Traced<()>,
    ) -> Result<Rc<Self>, NoReply> {
        let ttl_s = ttl.as_millis().div_ceil(1000) as u64;
        let replied = server.call(header, Request::LeaseGrant { ttl_s }).await?;
        let Replied { reply: Response::Lease { id, .. }, sent_ns } = replied else {
            return Err(NoReply::TimedOut);
        };
        let now_ns = node.monotonic_ns();
        Ok(Rc::new(Lease {
            node: node.clone(),
            stream: stream.clone(),
            id,
            ttl,
            sent_ns: Cell::new(sent_ns),
            due_ns: Cell::new(now_ns),
            deadline_ns: Cell::new(now_ns + FIRST_KEEPALIVE_TIMEOUT.as_nanos() as u64),
            is_held: Cell::new(false),
            is_closed: Cell::new(false),
        }))
    }

    pub(super) fn id(&self) -> LeaseId {
        self.id
    }

    /// Marks the lease as holding the lock and returns `sent_ns`.
    pub(super) fn hold(&self) -> u64 {
        self.is_held.set(true);
        self.sent_ns.get()
    }

    /// Stops all keepalives.
    pub(super) fn close(&self) {
        self.is_closed.set(true);
    }

    pub(super) async fn revoke(
        &self,
        server: &Endpoints<Request, Response>,
        header: &Traced<()>,
    ) -> Result<(), NoReply> {
        server.call(header, Request::LeaseRevoke { id: self.id }).await.map(|_| ())
    }

    /// Renews the lease until it is closed or the lock is acquired.
    pub(super) async fn keep_alive(self: Rc<Self>, header: Traced<()>) {
        while !self.is_closed.get() && !self.is_held.get() {
            if self.node.monotonic_ns() >= self.due_ns.get() {
                let _ = self.send_keep_alive(&header).await;
            }
            self.node.idle(POLL_INTERVAL).await;
        }
    }

    /// Sends a keepalive. Returns its send time, or `None` if the lease no longer exists.
    pub(super) async fn send_keep_alive(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        if self.is_closed.get() {
            return Err(NoReply::NotSent);
        }
        let step_ns = DEADLINE_CHECK_INTERVAL.as_nanos() as u64;
        let given_up_ns = self.deadline_ns.get().next_multiple_of(step_ns);
        let left = Duration::from_nanos(given_up_ns.saturating_sub(self.node.monotonic_ns()));
        let request = self.stream.call(header, Request::LeaseKeepAlive { id: self.id });
        let Ok(result) = self.node.timeout(left, request).await else {
            self.close();
            return Err(NoReply::TimedOut);
        };
        let Replied { reply, sent_ns } = result?;
        if !matches!(reply, Response::Lease { ttl_s: 1.., .. }) {
            self.close();
            return Ok(None);
        }
        let (now_ns, ttl_ns) = (self.node.monotonic_ns(), self.ttl.as_nanos() as u64);
        self.sent_ns.set(sent_ns);
        self.due_ns.set(now_ns + ttl_ns / 3);
        self.deadline_ns.set(now_ns + ttl_ns);
        Ok(Some(sent_ns))
    }
}
