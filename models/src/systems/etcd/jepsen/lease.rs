//! A lease that jetcd keeps alive.
//!
//! Source: `LeaseImpl.java` of etcd-io/jetcd. Twice a second the library looks which leases want more time: each does once a
//! third of its TTL is over. When none has come for a whole TTL, the library gives the lease up, and asks no more, even if the
//! lease lives on. It looks for those once a second. (It goes by the wall clock, and here by the monotonic one.)
//!
//! While the lock is held its user asks in the library's place, to hear how long it is his.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::systems::etcd::api::{Request, Response};

const LOOK_EVERY: Duration = Duration::from_millis(500);
const LOOK_FOR_SILENCE_EVERY: Duration = Duration::from_secs(1);
/// `FIRST_KEEPALIVE_TIMEOUT_MS`: how long the library waits for the first answer.
const FIRST_SILENCE: Duration = Duration::from_secs(5);

/// The longest time for which the library waits for an answer.
pub(super) fn silence_max(ttl: Duration) -> Duration {
    ttl.max(FIRST_SILENCE) + LOOK_FOR_SILENCE_EVERY
}

/// A lease, as the library sees it.
#[derive(Debug)]
pub(super) struct Lease {
    node: Node,
    stream: Rc<Endpoints<Request, Response>>,
    id: LeaseId,
    ttl: Duration,
    /// What the client's clock showed when it last asked for time, and got it.
    sent_ns: Cell<u64>,
    /// When it wants more.
    due_ns: Cell<u64>,
    /// When the library gives it up.
    deadline_ns: Cell<u64>,
    is_held: Cell<bool>,
    is_closed: Cell<bool>,
}

impl Lease {
    /// Asks for a new lease.
    pub(super) async fn grant(
        node: &Node,
        server: &Endpoints<Request, Response>,
        stream: &Rc<Endpoints<Request, Response>>,
        ttl: Duration,
        header: &Traced<()>,
    ) -> Result<Rc<Self>, NoReply> {
        let ttl_s = ttl.as_millis().div_ceil(1000) as u64;
        let replied = server.ask(header, Request::LeaseGrant { ttl_s }).await?;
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
            deadline_ns: Cell::new(now_ns + FIRST_SILENCE.as_nanos() as u64),
            is_held: Cell::new(false),
            is_closed: Cell::new(false),
        }))
    }

    pub(super) fn id(&self) -> LeaseId {
        self.id
    }

    /// The lock is held under it from now on. Tells when the client last asked for time.
    pub(super) fn hold(&self) -> u64 {
        self.is_held.set(true);
        self.sent_ns.get()
    }

    /// Nobody keeps it alive from now on.
    pub(super) fn close(&self) {
        self.is_closed.set(true);
    }

    pub(super) async fn revoke(
        &self,
        server: &Endpoints<Request, Response>,
        header: &Traced<()>,
    ) -> Result<(), NoReply> {
        server.ask(header, Request::LeaseRevoke { id: self.id }).await.map(|_| ())
    }

    /// Keeps it alive until the lock is held.
    pub(super) async fn keep_alive(self: Rc<Self>, header: Traced<()>) {
        while !self.is_closed.get() && !self.is_held.get() {
            if self.node.monotonic_ns() >= self.due_ns.get() {
                let _ = self.ask_for_time(&header).await;
            }
            self.node.idle(LOOK_EVERY).await;
        }
    }

    /// Asks for more time. Tells when it did, or nothing if there is no such lease any more.
    pub(super) async fn ask_for_time(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        if self.is_closed.get() {
            return Err(NoReply::NotSent);
        }
        let step_ns = LOOK_FOR_SILENCE_EVERY.as_nanos() as u64;
        let given_up_ns = self.deadline_ns.get().next_multiple_of(step_ns);
        let left = Duration::from_nanos(given_up_ns.saturating_sub(self.node.monotonic_ns()));
        let request = self.stream.ask(header, Request::LeaseKeepAlive { id: self.id });
        let Ok(answer) = self.node.timeout(left, request).await else {
            self.close();
            return Err(NoReply::TimedOut);
        };
        let Replied { reply, sent_ns } = answer?;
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
