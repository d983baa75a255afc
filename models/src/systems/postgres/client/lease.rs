//! A lease stored in a row, with an owner, an expiry time and a fencing token.
//!
//! Expiry uses the server's clock. To acquire, a client
//!
//! 1. locks the row, waiting if necessary;
//! 2. only then reads the time and, if the lease has expired, writes its own ID and expiry time.
//!
//! Reading the time before the wait can produce a lease that has already expired. So can `now()`, which is
//! the start time of the transaction. Source: PostgreSQL's documentation, 9.9.5.

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{CheckDepth, Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::key;
use super::way::{PostgresWay, Route};
use crate::base::rpc::NoReply;
use crate::client::lock::{DataPlacement, Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::systems::postgres::link::Link;
use crate::systems::postgres::records::ONE_HOST;
use crate::systems::postgres::{ROW_LOCKED, Value};

/// A correct or buggy implementation of the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaseVariant {
    /// The algorithm described in the module documentation.
    Careful,
    /// Prefixes tokens with the server's timeline ID, so that they increase across a failover.
    CarefulWithTimeline,
    /// Reads the time with `now()` (event-driven-io/emmett#339).
    Now,
    /// Uses the client's clock (lukas-krecan/ShedLock#231).
    ClientClock,
    /// Renews without an owner check (oban-bg/oban#1488).
    RenewsAny,
    /// Releases without an owner check (lukas-krecan/ShedLock#74).
    ReleasesAny,
    /// Uses the hostname as the owner, and acquires any lease that its host holds (oban-bg/oban-py#32).
    HostName,
    /// Checks for expiry, then updates by row ID without rechecking (riverqueue/river#1302,
    /// quartz-scheduler/quartz#107).
    TakesById,
    /// Uses the row as a flag that never expires (spinnaker/spinnaker#6625, liquibase/liquibase#1311).
    NeverEnds,
}

/// The SQL of each variant. `$1` is the row ID, `$2` the owner, `$3` the lease duration, `$4` the client's
/// wall-clock time, and `$5` the expiry time on that clock.
impl LeaseVariant {
    fn acquire(self) -> &'static str {
        match self {
            LeaseVariant::TakesById => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 RETURNING token"
            }
            LeaseVariant::Careful | LeaseVariant::RenewsAny | LeaseVariant::ReleasesAny => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp()) RETURNING token"
            }
            LeaseVariant::CarefulWithTimeline => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = next_token(token) \
                 WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp()) RETURNING token"
            }
            LeaseVariant::Now => {
                "UPDATE lease SET owner = $2, expires = now() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < now()) RETURNING token"
            }
            LeaseVariant::ClientClock => {
                "UPDATE lease SET owner = $2, expires = $5, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < $4) RETURNING token"
            }
            LeaseVariant::HostName => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp() OR owner = $2) RETURNING token"
            }
            LeaseVariant::NeverEnds => {
                "UPDATE lease SET owner = $2, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND owner IS NULL RETURNING token"
            }
        }
    }

    fn renew(self) -> &'static str {
        match self {
            LeaseVariant::RenewsAny => "UPDATE lease SET expires = clock_timestamp() + $3 WHERE id = $1",
            LeaseVariant::ClientClock => "UPDATE lease SET expires = $5 WHERE id = $1 AND owner = $2",
            _ => "UPDATE lease SET expires = clock_timestamp() + $3 WHERE id = $1 AND owner = $2",
        }
    }

    fn release(self) -> &'static str {
        match self {
            LeaseVariant::ReleasesAny => "UPDATE lease SET owner = null, expires = null WHERE id = $1",
            _ => "UPDATE lease SET owner = null, expires = null WHERE id = $1 AND owner = $2",
        }
    }
}

/// A client of a lease row.
#[derive(Clone, Debug)]
pub struct LeaseLock {
    node: Node,
    link: Rc<Link>,
    /// A separate connection for renewals, because `link` may be busy.
    renewals: Rc<Link>,
    /// The connection for ledger requests, or `None` if the ledger is outside the database.
    data: Option<Rc<Link>>,
    key: Value,
    variant: LeaseVariant,
    /// Whether the client discards a lease that expired before its commit was acknowledged.
    checks_deadline: bool,
    retry_delay: RangeInclusive<Duration>,
    give_up_after: Duration,
}

impl LeaseLock {
    pub(super) fn new(
        node: &Node,
        servers: &[NodeId],
        lock: LockId,
        variant: LeaseVariant,
        config: &RunConfig,
    ) -> Self {
        let link = || Rc::new(Link::new(node, servers, config.timeout));
        LeaseLock {
            node: node.clone(),
            link: link(),
            renewals: link(),
            data: (config.lock.data == DataPlacement::WithLock).then(link),
            key: key(lock),
            variant,
            checks_deadline: config.check() != CheckDepth::None,
            retry_delay: config.retry.clone(),
            give_up_after: config.give_up_after,
        }
    }

    /// Returns the value for the `owner` column.
    fn owner(&self, ask: &RequestContext) -> Value {
        Value::Int(if self.variant == LeaseVariant::HostName { ONE_HOST } else { ask.hold.0 as i64 })
    }

    fn parameters(&self, ask: &RequestContext) -> Vec<Value> {
        let (lease_ns, wall_ns) = (ask.lease.as_nanos() as i64, self.node.wall_ns());
        let (lease, now, then) = (Value::Interval(lease_ns), Value::Time(wall_ns), wall_ns + lease_ns);
        vec![self.key.clone(), self.owner(ask), lease, now, Value::Time(then)]
    }

    /// Locks the row and claims the lease. Returns the token and the send time of the update, or `None` if
    /// the lease is held.
    async fn take(&self, ask: &RequestContext) -> Result<Option<(u64, u64)>, NoReply> {
        // The client's clock is read before the wait (lukas-krecan/ShedLock#132).
        let (header, parameters) = (ask.header(), self.parameters(ask));
        self.link.open(&header).await?;
        if self.variant == LeaseVariant::TakesById {
            let check =
                "SELECT id FROM lease WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp())";
            if self.link.execute(&header, check, std::slice::from_ref(&self.key)).await?.count == 0 {
                return Ok(None);
            }
        }
        self.link.execute(&header, "BEGIN", &[]).await?;
        let lock_row = "SELECT id FROM lease WHERE id = $1 FOR UPDATE";
        self.link.wait_for(&header, lock_row, std::slice::from_ref(&self.key), self.give_up_after).await?;
        self.node.point(ROW_LOCKED.name).await;
        let sent_ns = self.node.monotonic_ns();
        let taken = self.link.execute(&header, self.variant.acquire(), &parameters).await?;
        self.link.execute(&header, "COMMIT", &[]).await?;
        Ok(match taken.rows.first().map(Vec::as_slice) {
            Some([Value::Int(token)]) => Some((token.unsigned_abs(), sent_ns)),
            _ => None,
        })
    }
}

impl Lock for LeaseLock {
    type Way = PostgresWay;

    fn for_lock(&self, lock: LockId) -> Self {
        LeaseLock { key: key(lock), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut RequestContext) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        let taken = self.take(ask).await.inspect_err(|_| self.link.close())?;
        if let Some((_, sent_ns)) = taken
            && self.checks_deadline
            && Duration::from_nanos(self.node.monotonic_ns() - sent_ns) >= ask.lease
        {
            ask.use_another_hold();
            return Ok(None);
        }
        Ok(taken.map(|(token, sent_ns)| {
            let route = match &self.data {
                Some(link) => {
                    Route::OwnerChecked { link: link.clone(), mine: [self.key.clone(), self.owner(ask)] }
                }
                None => Route::Own,
            };
            let way = PostgresWay(route);
            Grant { token: Some(token), sent_ns, attempts: 1, decided_by: Decider::Client, way }
        }))
    }

    async fn acquire(&self, ask: &mut RequestContext) -> Result<Grant<PostgresWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.give_up_after);
        attempts.until_granted(self, ask).await
    }

    async fn renew(&self, ask: &RequestContext) -> Result<Renewed, NoReply> {
        self.renewals.open(&ask.header()).await?;
        let sent_ns = self.node.monotonic_ns();
        let renewed =
            self.renewals.execute(&ask.header(), self.variant.renew(), &self.parameters(ask)).await?;
        Ok(if renewed.count == 1 { Renewed::Extended { sent_ns } } else { Renewed::NotOwner })
    }

    async fn release(&self, ask: &RequestContext) -> Result<bool, NoReply> {
        self.link.open(&ask.header()).await?;
        let released =
            self.link.execute(&ask.header(), self.variant.release(), &self.parameters(ask)).await?;
        Ok(released.count == 1)
    }

    /// The row commits some time after the lease starts, so the client accounts for the remaining time
    /// itself.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
