//! An etcd session: a lease that is renewed for the lifetime of the client.
//!
//! Sources: `client/v3/concurrency/session.go` and `client/v3/lease.go` of etcd-io/etcd, `LeaseImpl.java` of
//! etcd-io/jetcd. The library sends a keepalive after a third of the TTL, and abandons the lease after a full
//! TTL without a response. The Go library uses the monotonic clock for this, and jetcd the wall clock.
//!
//! A holder also sends its own keepalives, to learn its deadline.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::harness::config::RunConfig;
use crate::systems::etcd::api::{Request, Response};

/// Interval between checks for a due keepalive.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The renewal error after the library has abandoned the lease.
const OVER: &str = "the session is over";
/// The renewal error when the wall clock, which may be wrong, shows that no keepalive is due.
const NOT_DUE: &str = "no keepalive is due";

#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Endpoints<Request, Response>,
    /// The TTL to request.
    ttl_s: u64,
    is_kept_alive: bool,
    /// The keepalive interval, or `None` for a third of the TTL.
    interval_ns: Option<i64>,
    uses_wall_clock: bool,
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
            ttl_s: config.lease.as_millis().div_ceil(1000) as u64,
            is_kept_alive: config.renew_every().is_some(),
            interval_ns: config.chosen_renewal_interval().map(|every| every.as_nanos() as i64),
            uses_wall_clock,
            lease: Cell::new(None),
            is_in_doubt: Cell::new(false),
        })
    }

    /// Returns the latest lease, even if it has expired.
    pub(super) fn lease(&self) -> Option<LeaseId> {
        self.lease.get().map(|lease| lease.id)
    }

    /// Returns the current lease if it is still being renewed, or else requests a new one.
    pub(super) async fn open(self: &Rc<Self>, header: &Traced<()>) -> Result<LeaseId, NoReply> {
        let is_alive =
            |lease: &Lease| self.is_kept_alive && self.next_action(lease, Duration::ZERO) != LeaseAction::End;
        if let Some(lease) = self.lease.get().filter(is_alive) {
            return Ok(lease.id);
        }
        let replied = self.endpoints.ask(header, Request::LeaseGrant { ttl_s: self.ttl_s }).await?;
        let Replied { reply: Response::Lease { id, ttl_s }, sent_ns } = replied else {
            return Err(NoReply::TimedOut);
        };
        let (ttl_ns, acked_ns) = (Duration::from_secs(ttl_s).as_nanos() as i64, self.clock_ns());
        self.lease.set(Some(Lease { id, ttl_ns, sent_ns, acked_ns, is_over: false }));
        self.is_in_doubt.set(false);
        if self.is_kept_alive {
            // These keepalives name no grant, because the lease outlives the current one.
            self.node.spawn(self.clone().keep_alive(id, Traced { hold: None, ..header.clone() }));
        }
        Ok(id)
    }

    /// Returns the send time of the last acknowledged grant or keepalive.
    pub(super) fn sent_ns(&self) -> u64 {
        self.lease.get().map_or(0, |lease| lease.sent_ns)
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
        self.lease.set(self.lease.get().map(|lease| Lease { is_over: true, ..lease }));
    }

    /// Reads the clock that schedules keepalives.
    fn clock_ns(&self) -> i64 {
        if self.uses_wall_clock { self.node.wall_ns() } else { self.node.monotonic_ns() as i64 }
    }

    /// Returns `true` if there is no lease or it has expired on the client's monotonic clock.
    pub(super) fn is_over(&self) -> bool {
        let is_over = |lease: Lease| self.node.monotonic_ns() >= lease.sent_ns + lease.ttl_ns as u64;
        self.lease.get().is_none_or(is_over)
    }

    /// Returns the action that is due, including a renewal that falls due within `lookahead`.
    fn next_action(&self, lease: &Lease, lookahead: Duration) -> LeaseAction {
        let age_ns = self.clock_ns() - lease.acked_ns;
        if lease.is_over || age_ns >= lease.ttl_ns {
            LeaseAction::End
        } else if age_ns + lookahead.as_nanos() as i64 >= self.interval_ns.unwrap_or(lease.ttl_ns / 3) {
            LeaseAction::Renew
        } else {
            LeaseAction::Nothing
        }
    }

    async fn keep_alive(self: Rc<Self>, id: LeaseId, header: Traced<()>) {
        while let Some(lease) = self.lease.get().filter(|lease| lease.id == id) {
            match self.next_action(&lease, Duration::ZERO) {
                LeaseAction::Nothing => {}
                LeaseAction::Renew => drop(self.send_keep_alive(&header).await),
                LeaseAction::End => return self.end(id),
            }
            self.node.idle(POLL_INTERVAL).await;
        }
    }

    /// Renews the lease for a holder. Returns the keepalive's send time, or `None` if the lease no longer
    /// exists.
    pub(super) async fn renew(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        let Some(lease) = self.lease.get() else { return Ok(None) };
        match self.next_action(&lease, POLL_INTERVAL) {
            LeaseAction::Nothing if self.uses_wall_clock => Err(NoReply::Error(NOT_DUE)),
            LeaseAction::Nothing | LeaseAction::Renew => self.send_keep_alive(header).await,
            LeaseAction::End => {
                self.end(lease.id);
                Err(NoReply::Error(OVER))
            }
        }
    }

    async fn send_keep_alive(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        let Some(id) = self.lease() else { return Ok(None) };
        let Replied { reply, sent_ns } = self.endpoints.ask(header, Request::LeaseKeepAlive { id }).await?;
        let is_alive = matches!(reply, Response::Lease { ttl_s: 1.., .. });
        if !is_alive {
            self.end(id);
        } else if let Some(lease) = self.lease.get().filter(|lease| lease.id == id) {
            let sent_ns = sent_ns.max(lease.sent_ns);
            self.lease.set(Some(Lease { sent_ns, acked_ns: self.clock_ns(), ..lease }));
        }
        Ok(is_alive.then_some(sent_ns))
    }

    /// Stops renewing lease `id`, if it is still the current one.
    fn end(&self, id: LeaseId) {
        if let Some(lease) = self.lease.get().filter(|lease| lease.id == id) {
            self.lease.set(Some(Lease { is_over: true, ..lease }));
        }
    }
}
