//! A session: a lease that is kept alive for as long as the client lives.
//!
//! Sources: `client/v3/concurrency/session.go` and `client/v3/lease.go` of etcd-io/etcd, `LeaseImpl.java` of etcd-io/jetcd.
//! The library asks for more time once a third of the TTL is over. When none has come for a whole TTL, it gives the lease up,
//! and asks no more. The Go library measures that by the monotonic clock, jetcd by the wall clock.
//!
//! Whoever holds a lock asks besides, to hear how long it is his.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::harness::config::RunConfig;
use crate::systems::etcd::api::{Request, Response};

/// How often the library looks whether a lease wants more time.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Why the library does not ask for more time: it keeps the lease alive no longer.
const OVER: &str = "the session is over";
/// Or it sees no need, which by the wall clock can be wrong.
const NOT_DUE: &str = "no keepalive is due";

/// A client's session.
#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Endpoints<Request, Response>,
    /// How long its leases shall run.
    ttl_s: u64,
    is_kept_alive: bool,
    goes_by_wall: bool,
    lease: Cell<Option<Lease>>,
    /// Whether a request under it got no answer: what it asked for may still come.
    is_in_doubt: Cell<bool>,
}

/// A lease, as the client sees it.
#[derive(Clone, Copy, Debug)]
struct Lease {
    id: LeaseId,
    /// How long the server lets it run.
    ttl_ns: i64,
    /// What the client's monotonic clock showed when it last asked for time, and got it.
    sent_ns: u64,
    /// What the library's clock showed when that was answered.
    answered_ns: i64,
    /// Whether the library keeps it alive no longer.
    is_over: bool,
}

/// What a lease needs now, as the library sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Nothing,
    Time,
    /// It is too late.
    End,
}

impl Session {
    pub(super) fn new(
        node: &Node,
        endpoints: Endpoints<Request, Response>,
        goes_by_wall: bool,
        config: &RunConfig,
    ) -> Rc<Self> {
        Rc::new(Session {
            node: node.clone(),
            endpoints,
            ttl_s: config.lease.as_millis().div_ceil(1000) as u64,
            is_kept_alive: config.lock.renews,
            goes_by_wall,
            lease: Cell::new(None),
            is_in_doubt: Cell::new(false),
        })
    }

    /// The last lease, whether it has run out or not.
    pub(super) fn lease(&self) -> Option<LeaseId> {
        self.lease.get().map(|lease| lease.id)
    }

    /// A lease for the next lock: a new one if nobody keeps the last one alive.
    pub(super) async fn open(self: &Rc<Self>, header: &Traced<()>) -> Result<LeaseId, NoReply> {
        let is_alive = |lease: &Lease| self.is_kept_alive && self.need(lease, Duration::ZERO) != Need::End;
        if let Some(lease) = self.lease.get().filter(is_alive) {
            return Ok(lease.id);
        }
        let replied = self.endpoints.ask(header, Request::LeaseGrant { ttl_s: self.ttl_s }).await?;
        let Replied { reply: Response::Lease { id, ttl_s }, sent_ns } = replied else {
            return Err(NoReply::TimedOut);
        };
        let (ttl_ns, answered_ns) = (Duration::from_secs(ttl_s).as_nanos() as i64, self.clock_ns());
        self.lease.set(Some(Lease { id, ttl_ns, sent_ns, answered_ns, is_over: false }));
        self.is_in_doubt.set(false);
        if self.is_kept_alive {
            // On nobody's behalf: it may hold other locks by then.
            self.node.spawn(self.clone().keep_alive(id, Traced { hold: None, ..header.clone() }));
        }
        Ok(id)
    }

    /// When the client last asked for time, and got it.
    pub(super) fn sent_ns(&self) -> u64 {
        self.lease.get().map_or(0, |lease| lease.sent_ns)
    }

    /// A request under it got no answer. It may be carried out when the next lock is held: that gets another lease.
    pub(super) fn doubt(&self) {
        self.is_in_doubt.set(true);
    }

    /// The lock was given back.
    pub(super) fn let_go(&self) {
        if self.is_in_doubt.get() {
            self.abandon();
        }
    }

    /// Lets the lease run out.
    pub(super) fn abandon(&self) {
        self.lease.set(self.lease.get().map(|lease| Lease { is_over: true, ..lease }));
    }

    /// The clock that the library looks at.
    fn clock_ns(&self) -> i64 {
        if self.goes_by_wall { self.node.wall_ns() } else { self.node.monotonic_ns() as i64 }
    }

    /// Whether the lease has run out, as far as the client can tell.
    pub(super) fn is_over(&self) -> bool {
        let is_over = |lease: Lease| self.node.monotonic_ns() >= lease.sent_ns + lease.ttl_ns as u64;
        self.lease.get().is_none_or(is_over)
    }

    /// What a lease needs if nobody looks again for so long.
    fn need(&self, lease: &Lease, for_so_long: Duration) -> Need {
        let age_ns = self.clock_ns() - lease.answered_ns;
        if lease.is_over || age_ns >= lease.ttl_ns {
            Need::End
        } else if age_ns + for_so_long.as_nanos() as i64 >= lease.ttl_ns / 3 {
            Need::Time
        } else {
            Need::Nothing
        }
    }

    async fn keep_alive(self: Rc<Self>, id: LeaseId, header: Traced<()>) {
        while let Some(lease) = self.lease.get().filter(|lease| lease.id == id) {
            match self.need(&lease, Duration::ZERO) {
                Need::Nothing => {}
                Need::Time => drop(self.ask_for_time(&header).await),
                Need::End => return self.end(id),
            }
            self.node.idle(LOOK_EVERY).await;
        }
    }

    /// Keeps the lease alive for a lock that is held. Tells when the client asked for time, or nothing if there is no such
    /// lease any more.
    pub(super) async fn renew(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        let Some(lease) = self.lease.get() else { return Ok(None) };
        match self.need(&lease, LOOK_EVERY) {
            Need::Nothing if self.goes_by_wall => Err(NoReply::Error(NOT_DUE)),
            Need::Nothing | Need::Time => self.ask_for_time(header).await,
            Need::End => {
                self.end(lease.id);
                Err(NoReply::Error(OVER))
            }
        }
    }

    async fn ask_for_time(&self, header: &Traced<()>) -> Result<Option<u64>, NoReply> {
        let Some(id) = self.lease() else { return Ok(None) };
        let Replied { reply, sent_ns } = self.endpoints.ask(header, Request::LeaseKeepAlive { id }).await?;
        let is_alive = matches!(reply, Response::Lease { ttl_s: 1.., .. });
        if !is_alive {
            self.end(id);
        } else if let Some(lease) = self.lease.get().filter(|lease| lease.id == id) {
            let sent_ns = sent_ns.max(lease.sent_ns);
            self.lease.set(Some(Lease { sent_ns, answered_ns: self.clock_ns(), ..lease }));
        }
        Ok(is_alive.then_some(sent_ns))
    }

    /// The library keeps a lease alive no longer.
    fn end(&self, id: LeaseId) {
        if let Some(lease) = self.lease.get().filter(|lease| lease.id == id) {
            self.lease.set(Some(Lease { is_over: true, ..lease }));
        }
    }
}
