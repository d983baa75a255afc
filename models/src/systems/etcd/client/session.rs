//! An etcd session: a lease that is renewed for the lifetime of the client.
//!
//! Sources: `client/v3/concurrency/session.go` and `client/v3/lease.go` of etcd-io/etcd, `LeaseImpl.java` of
//! etcd-io/jetcd. The library sends a keepalive after a third of the TTL, and abandons the lease after a full
//! TTL without a response. The Go library uses the monotonic clock for this, and jetcd the wall clock.
//!
//! The model sends one keepalive at a time. The libraries send another every 500 ms until a response arrives.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;
use futures_util::future::select;

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::harness::config::RunConfig;
use crate::recording::lull::Lull;
use crate::systems::cluster::heartbeats::Heartbeats;
use crate::systems::etcd::api::{Request, Response};
use crate::systems::etcd::granted_ttl;

/// Interval between checks for a due keepalive.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The renewal error after the library has abandoned the lease.
const OVER: &str = "the session is over";

#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Endpoints<Request, Response>,
    /// The TTL to request.
    ttl_s: u64,
    /// The keepalive interval, or `None` if the lease is not kept alive.
    interval_ns: Option<i64>,
    pub(super) heartbeats: Heartbeats,
    uses_wall_clock: bool,
    lull: Lull,
    lease: Cell<Option<Lease>>,
    /// Whether an indeterminate request under this lease may still take effect.
    is_in_doubt: Cell<bool>,
}

/// The client's view of a lease.
#[derive(Clone, Copy, Debug)]
struct Lease {
    id: LeaseId,
    /// The TTL that the server granted.
    ttl_ns: i64,
    /// Monotonic send time of the last acknowledged grant or keepalive.
    sent_ns: u64,
    /// Arrival time of that acknowledgement, on the library's clock.
    acked_ns: i64,
    /// The rests of idle sessions by which those two times have been postponed.
    rested_ns: u64,
    /// Whether the library has stopped renewing the lease.
    is_over: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaseAction {
    Nothing,
    Renew,
    /// Stop renewing: the lease has expired or was abandoned.
    End,
}

impl Session {
    pub(super) fn new(
        node: &Node,
        endpoints: Endpoints<Request, Response>,
        uses_wall_clock: bool,
        config: &RunConfig,
    ) -> Rc<Self> {
        Rc::new(Session {
            node: node.clone(),
            endpoints,
            ttl_s: granted_ttl(config.lease).as_secs(),
            interval_ns: config.renew_every().map(|every| every.as_nanos() as i64),
            heartbeats: Heartbeats::default(),
            uses_wall_clock,
            lull: Lull::of(node),
            lease: Cell::new(None),
            is_in_doubt: Cell::new(false),
        })
    }

    /// Returns the latest lease, as if its keepalives had gone on while it rested.
    fn current(&self) -> Option<Lease> {
        let (lease, rested_ns) = (self.lease.get()?, self.lull.rested_ns());
        let new_ns = rested_ns - lease.rested_ns;
        Some(Lease {
            sent_ns: lease.sent_ns + new_ns,
            acked_ns: lease.acked_ns + new_ns as i64,
            rested_ns,
            ..lease
        })
    }

    /// Returns the latest lease, even if it has expired.
    pub(super) fn lease(&self) -> Option<LeaseId> {
        self.current().map(|lease| lease.id)
    }

    /// Returns the current lease if it is still being renewed, or else requests a new one.
    pub(super) async fn open(self: &Rc<Self>, header: &Traced<()>) -> Result<LeaseId, NoReply> {
        let is_alive =
            |lease: &Lease| self.interval_ns.is_some() && self.next_action(lease) != LeaseAction::End;
        if let Some(lease) = self.current().filter(is_alive) {
            return Ok(lease.id);
        }
        let replied = self.endpoints.call(header, Request::LeaseGrant { ttl_s: self.ttl_s }).await?;
        let Replied { reply: Response::Lease { id, ttl_s }, sent_ns } = replied else {
            return Err(NoReply::TimedOut);
        };
        let (ttl_ns, acked_ns) = (Duration::from_secs(ttl_s).as_nanos() as i64, self.clock_ns());
        self.lease.set(Some(Lease {
            id,
            ttl_ns,
            sent_ns,
            acked_ns,
            rested_ns: self.lull.rested_ns(),
            is_over: false,
        }));
        self.is_in_doubt.set(false);
        if self.interval_ns.is_some() {
            // These keepalives name no grant, because the lease outlives the current one.
            self.node.spawn(self.clone().keep_alive(id, Traced { hold: None, ..header.clone() }));
        }
        Ok(id)
    }

    /// Returns the send time of the last acknowledged grant or keepalive.
    pub(super) fn sent_ns(&self) -> u64 {
        self.current().map_or(0, |lease| lease.sent_ns)
    }

    /// Records an indeterminate request. It could take effect during the next tenure, which must therefore
    /// use a new lease.
    pub(super) fn mark_in_doubt(&self) {
        self.is_in_doubt.set(true);
    }

    /// Records a release, and abandons the lease if it is in doubt.
    pub(super) fn mark_released(&self) {
        if self.is_in_doubt.get() {
            self.abandon();
        }
    }

    /// Stops renewing the lease, so that it expires.
    pub(super) fn abandon(&self) {
        self.heartbeats.release();
        self.lease.set(self.current().map(|lease| Lease { is_over: true, ..lease }));
    }

    /// Reads the clock that schedules keepalives.
    fn clock_ns(&self) -> i64 {
        if self.uses_wall_clock { self.node.wall_ns() } else { self.node.monotonic_ns() as i64 }
    }

    /// Returns `true` if there is no lease or it has expired on the client's monotonic clock.
    pub(super) fn is_over(&self) -> bool {
        let is_over = |lease: Lease| self.node.monotonic_ns() >= lease.sent_ns + lease.ttl_ns as u64;
        self.current().is_none_or(is_over)
    }

    /// Waits until the holder must send a keepalive, or until the library gives the lease up, so that the renewal
    /// fails. Returns `None` if it already has.
    pub(super) fn keep_alive_due(&self) -> Option<impl Future<Output = ()>> {
        let live = || self.current().filter(|lease| self.next_action(lease) != LeaseAction::End);
        let deadline = async move {
            while let Some(Lease { acked_ns, ttl_ns, .. }) = live() {
                self.node.idle(Duration::from_nanos((acked_ns + ttl_ns - self.clock_ns()) as u64)).await;
            }
        };
        live().map(|_| async { _ = select(pin!(self.heartbeats.due()), pin!(deadline)).await })
    }

    fn next_action(&self, lease: &Lease) -> LeaseAction {
        let age_ns = self.clock_ns() - lease.acked_ns;
        if lease.is_over || age_ns >= lease.ttl_ns {
            LeaseAction::End
        } else if self.interval_ns.is_some_and(|interval_ns| age_ns >= interval_ns) {
            LeaseAction::Renew
        } else {
            LeaseAction::Nothing
        }
    }

    async fn keep_alive(self: Rc<Self>, id: LeaseId, header: Traced<()>) {
        let lull = &self.lull;
        let next_action = || {
            let Lease { acked_ns, ttl_ns, .. } = self.current().filter(|_| lull.resting_ns().is_none())?;
            let due_ns = acked_ns + self.interval_ns.map_or(ttl_ns, |interval_ns| interval_ns.min(ttl_ns));
            Some(Duration::from_nanos((due_ns - self.clock_ns()).max(0).unsigned_abs()))
        };
        while let Some(lease) = self.current().filter(|lease| lease.id == id) {
            match self.next_action(&lease) {
                LeaseAction::Nothing => {}
                LeaseAction::Renew if self.heartbeats.delegate() => {}
                LeaseAction::Renew => {
                    let _ = self.send_keep_alive(&header).await;
                    // A client that has acquired the lock in the meantime does not know the new deadline.
                    self.heartbeats.delegate();
                }
                LeaseAction::End => return self.end(id),
            }
            // The library repeats a keepalive twice a second until the lease is over, which may be a day later.
            if let (Some(Lease { acked_ns, ttl_ns, .. }), Some(interval_ns)) =
                (self.current(), self.interval_ns)
            {
                let [overdue, left] =
                    [self.clock_ns() - acked_ns - interval_ns, acked_ns + ttl_ns - self.clock_ns()]
                        .map(|ns| Duration::from_nanos(ns.max(0).unsigned_abs()));
                if let Some(rest) = lull.rest_after_failures(overdue, Duration::ZERO) {
                    lull.rest_until_change(self.node.idle(rest.min(left))).await;
                }
            }
            lull.idle_at_most(&self.node, POLL_INTERVAL, next_action).await;
        }
    }

    /// Sends the library's keepalive for a holder. Returns its send time, or `None` if the lease no longer exists.
    pub(super) async fn renew(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        let Some(lease) = self.current() else { return Ok(None) };
        if self.next_action(&lease) == LeaseAction::End {
            self.end(lease.id);
            return Err(NoReply::Error(OVER));
        }
        self.send_keep_alive(header).await
    }

    async fn send_keep_alive(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        let Some(id) = self.lease() else { return Ok(None) };
        let Replied { reply, sent_ns } = self.endpoints.call(header, Request::LeaseKeepAlive { id }).await?;
        let is_alive = matches!(reply, Response::Lease { ttl_s: 1.., .. });
        if !is_alive {
            self.end(id);
        } else if let Some(lease) = self.current().filter(|lease| lease.id == id) {
            let sent_ns = sent_ns.max(lease.sent_ns);
            self.lease.set(Some(Lease { sent_ns, acked_ns: self.clock_ns(), ..lease }));
        }
        Ok(is_alive.then_some(sent_ns))
    }

    /// Stops renewing lease `id`, if it is still the current one.
    fn end(&self, id: LeaseId) {
        if let Some(lease) = self.current().filter(|lease| lease.id == id) {
            self.lease.set(Some(Lease { is_over: true, ..lease }));
        }
    }
}
