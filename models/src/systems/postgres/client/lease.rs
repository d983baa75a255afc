//! A lock that is a row: it says who has the lock, until when, and how often it was taken.
//!
//! The time is that of the server. Whoever wants the lock
//!
//! 1. locks the row, and waits for as long as that takes;
//! 2. only then looks at the time, and if the lease is over, writes his name into the row, and when his own lease ends.
//!
//! Who looks at the time before he waits writes a lease that may be over already. So does `now()`: that is when the transaction
//! began. Source: PostgreSQL's documentation, 9.9.5.

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::key;
use super::way::{PostgresWay, Route};
use crate::base::rpc::NoReply;
use crate::client::lock::{Ask, Data, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::systems::postgres::link::Link;
use crate::systems::postgres::records::ONE_HOST;
use crate::systems::postgres::{ROW_LOCKED, Value};

/// What a client does, right or wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Habit {
    /// All of the above.
    Careful,
    /// All of them, and its tokens begin with the timeline of the server, so that they grow over a failover.
    CarefulWithTimeline,
    /// It takes `now()` for the time (event-driven-io/emmett#339).
    Now,
    /// It takes its own clock (lukas-krecan/ShedLock#231).
    ClientClock,
    /// It extends the lease without asking whose it is (oban-bg/oban#1488).
    RenewsAny,
    /// It gives the lock back without asking whose it is (lukas-krecan/ShedLock#74).
    ReleasesAny,
    /// It writes the name of its host for the owner, and takes what that host has already (oban-bg/oban-py#32).
    HostName,
    /// It looks whether the lease is over, and then writes by the number of the row alone (riverqueue/river#1302,
    /// quartz-scheduler/quartz#107).
    TakesById,
    /// It has no lease: the row is a flag (spinnaker/spinnaker#6625, liquibase/liquibase#1311).
    NeverEnds,
}

/// `$1` is the number of the lock, `$2` its new owner, `$3` how long he wants it, `$4` what his own clock shows, and `$5` what it
/// shows when that is over.
impl Habit {
    fn acquire(self) -> &'static str {
        match self {
            Habit::TakesById => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 RETURNING token"
            }
            Habit::Careful | Habit::RenewsAny | Habit::ReleasesAny => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp()) RETURNING token"
            }
            Habit::CarefulWithTimeline => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = next_token(token) \
                 WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp()) RETURNING token"
            }
            Habit::Now => {
                "UPDATE lease SET owner = $2, expires = now() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < now()) RETURNING token"
            }
            Habit::ClientClock => {
                "UPDATE lease SET owner = $2, expires = $5, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < $4) RETURNING token"
            }
            Habit::HostName => {
                "UPDATE lease SET owner = $2, expires = clock_timestamp() + $3, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp() OR owner = $2) RETURNING token"
            }
            Habit::NeverEnds => {
                "UPDATE lease SET owner = $2, token = coalesce(token, 0) + 1 \
                 WHERE id = $1 AND owner IS NULL RETURNING token"
            }
        }
    }

    fn renew(self) -> &'static str {
        match self {
            Habit::RenewsAny => "UPDATE lease SET expires = clock_timestamp() + $3 WHERE id = $1",
            Habit::ClientClock => "UPDATE lease SET expires = $5 WHERE id = $1 AND owner = $2",
            _ => "UPDATE lease SET expires = clock_timestamp() + $3 WHERE id = $1 AND owner = $2",
        }
    }

    fn release(self) -> &'static str {
        match self {
            Habit::ReleasesAny => "UPDATE lease SET owner = null, expires = null WHERE id = $1",
            _ => "UPDATE lease SET owner = null, expires = null WHERE id = $1 AND owner = $2",
        }
    }
}

/// A client's lock.
#[derive(Clone, Debug)]
pub struct LeaseLock {
    node: Node,
    link: Rc<Link>,
    /// Renewals have a connection of their own: the other one may be in use.
    renewals: Rc<Link>,
    /// By which the data are reached, if they are here.
    data: Option<Rc<Link>>,
    key: Value,
    habit: Habit,
    retry_delay: RangeInclusive<Duration>,
    patience: Duration,
}

impl LeaseLock {
    pub(super) fn new(
        node: &Node,
        servers: &[NodeId],
        lock: LockId,
        habit: Habit,
        config: &RunConfig,
    ) -> Self {
        let link = || Rc::new(Link::new(node, servers, config.timeout));
        LeaseLock {
            node: node.clone(),
            link: link(),
            renewals: link(),
            data: (config.lock.data == Data::WithLock).then(link),
            key: key(lock),
            habit,
            retry_delay: config.retry.clone(),
            patience: config.give_up_after,
        }
    }

    /// The name that it writes into the row.
    fn owner(&self, ask: &Ask) -> Value {
        Value::Int(if self.habit == Habit::HostName { ONE_HOST } else { ask.hold.0 as i64 })
    }

    fn parameters(&self, ask: &Ask) -> Vec<Value> {
        let (lease_ns, wall_ns) = (ask.lease.as_nanos() as i64, self.node.wall_ns());
        let (lease, now, then) = (Value::Interval(lease_ns), Value::Time(wall_ns), wall_ns + lease_ns);
        vec![self.key.clone(), self.owner(ask), lease, now, Value::Time(then)]
    }

    /// Locks the row, and writes into it if it is free; the token, and when that was sent.
    async fn take(&self, ask: &Ask) -> Result<Option<(u64, u64)>, NoReply> {
        // Who goes by his own clock looks at it before he waits (lukas-krecan/ShedLock#132).
        let (header, parameters) = (ask.header(), self.parameters(ask));
        self.link.open(&header).await?;
        if self.habit == Habit::TakesById {
            let look =
                "SELECT id FROM lease WHERE id = $1 AND (expires IS NULL OR expires < clock_timestamp())";
            if self.link.execute(&header, look, std::slice::from_ref(&self.key)).await?.count == 0 {
                return Ok(None);
            }
        }
        self.link.execute(&header, "BEGIN", &[]).await?;
        let lock_row = "SELECT id FROM lease WHERE id = $1 FOR UPDATE";
        self.link.wait_for(&header, lock_row, std::slice::from_ref(&self.key), self.patience).await?;
        self.node.point(ROW_LOCKED.name).await;
        let sent_ns = self.node.monotonic_ns();
        let taken = self.link.execute(&header, self.habit.acquire(), &parameters).await?;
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

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        let taken = self.take(ask).await.inspect_err(|_| self.link.close())?;
        Ok(taken.map(|(token, sent_ns)| {
            let route = match &self.data {
                Some(link) => {
                    Route::WhileMine { link: link.clone(), mine: [self.key.clone(), self.owner(ask)] }
                }
                None => Route::Own,
            };
            let way = PostgresWay(route);
            Grant { token: Some(token), sent_ns, attempts: 1, decided_by: Decider::Client, way }
        }))
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<PostgresWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.patience);
        attempts.until_granted(self, ask).await
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        self.renewals.open(&ask.header()).await?;
        let sent_ns = self.node.monotonic_ns();
        let renewed = self.renewals.execute(&ask.header(), self.habit.renew(), &self.parameters(ask)).await?;
        Ok(if renewed.count == 1 { Renewed::Extended { sent_ns } } else { Renewed::NotOwner })
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        self.link.open(&ask.header()).await?;
        let released = self.link.execute(&ask.header(), self.habit.release(), &self.parameters(ask)).await?;
        Ok(released.count == 1)
    }

    /// The row becomes visible some time after the lease has begun: the client knows how much is left of it.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
