//! Server-managed locks: row locks and advisory locks.
//!
//! Source: PostgreSQL's documentation, 13.3.2 and 13.3.5.
//!
//! - `SELECT … FOR UPDATE` locks a row until the transaction ends. A write in the same transaction cannot be
//!   stale, because losing the lock also aborts the write.
//! - An advisory lock has an application-defined integer key, and is scoped to a transaction or a session.
//!
//! Neither is a lease. The server releases a failed client's lock only when it detects the failure. The
//! holder's deadline is merely the earliest time at which that can happen. It runs from the grant, because a session
//! that waits for a lock is not idle. Past the deadline, the holder pings its session before it writes.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::key;
use super::variants::has_pooler;
use super::way::{PostgresWay, Route};
use crate::base::rpc::{NoReply, Traced};
use crate::client::lock::{DataPlacement, Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::systems::postgres::link::Link;
use crate::systems::postgres::{PING, POOL_MODE, Rows, Value, min_session_lifetime};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LockKind {
    /// `SELECT … FOR UPDATE`
    Row,
    /// `pg_advisory_xact_lock`
    Transaction,
    /// `pg_advisory_lock`
    Session,
    /// `pg_advisory_lock` around a transaction that commits after the unlock (Xof/django-pglocks#15).
    SessionAroundTransaction,
}

impl LockKind {
    /// Returns whether the lock is scoped to a transaction.
    pub(super) fn is_transaction(self) -> bool {
        matches!(self, LockKind::Row | LockKind::Transaction)
    }
}

/// A client of a row lock or advisory lock.
#[derive(Clone, Debug)]
pub struct KeptLock {
    node: Node,
    link: Rc<Link>,
    /// The advisory key or row ID.
    key: Value,
    kind: LockKind,
    way: PostgresWay,
    /// Transaction pooling shares a session lock between clients, so each only assumes that the grant is its own.
    decided_by: Decider,
    retry_delay: RangeInclusive<Duration>,
    give_up_after: Duration,
    session_lifetime: Duration,
    has_acquired: Cell<bool>,
}

impl KeptLock {
    pub(super) fn new(
        node: &Node,
        servers: &[NodeId],
        lock: LockId,
        kind: LockKind,
        config: &RunConfig,
    ) -> Self {
        let link = Rc::new(Link::new(node, servers, config.timeout));
        let route = match config.lock.data {
            DataPlacement::Elsewhere => Route::Own,
            _ if kind == LockKind::SessionAroundTransaction => {
                Route::Session { link: link.clone(), is_transaction: true }
            }
            DataPlacement::Beside if has_pooler(config.lock) => {
                Route::Session { link: link.clone(), is_transaction: false }
            }
            DataPlacement::Beside => Route::Pool(Rc::new(Link::new(node, servers, config.timeout))),
            DataPlacement::WithLock => {
                Route::Session { link: link.clone(), is_transaction: kind.is_transaction() }
            }
        };
        let shares_session = has_pooler(config.lock)
            && !kind.is_transaction()
            && config.settings.choice(&POOL_MODE) == "transaction";
        KeptLock {
            node: node.clone(),
            link,
            key: key(lock),
            kind,
            way: PostgresWay(route),
            decided_by: if shares_session { Decider::Client } else { Decider::Server },
            retry_delay: config.retry.clone(),
            give_up_after: config.give_up_after,
            session_lifetime: min_session_lifetime(config),
            has_acquired: Cell::new(false),
        }
    }

    async fn lock(
        &self,
        ask: &RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        let header = ask.header();
        let (sent_ns, rows) = match self.request_lock(&header, waits).await.inspect_err(|_| self.link.close())
        {
            // The server aborted the transaction or session. The client can retry.
            Err(NoReply::Error(_)) => return Ok(None),
            response => response?,
        };
        if rows.count == 1 && rows.rows[0][0] != Value::Bool(false) {
            self.has_acquired.set(true);
            let (token, decided_by, way) = (None, self.decided_by, self.way.clone());
            return Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, way }));
        }
        if self.kind.is_transaction() {
            self.link.execute(&header, "ROLLBACK", &[]).await?;
        }
        Ok(None)
    }

    /// Returns the earliest monotonic time at which the server can have granted the lock, and its response.
    async fn request_lock(&self, header: &Traced<()>, waits: bool) -> Result<(u64, Rows), NoReply> {
        self.link.open(header).await?;
        if self.kind.is_transaction() {
            self.link.execute(header, "BEGIN", &[]).await?;
        }
        let sql = match (self.kind, waits) {
            (LockKind::Row, true) => {
                "WITH locked AS (SELECT id FROM account WHERE id = $1 FOR UPDATE) \
                 SELECT id, clock_timestamp() - statement_timestamp() FROM locked"
            }
            (LockKind::Row, false) => "SELECT id FROM account WHERE id = $1 FOR UPDATE SKIP LOCKED",
            (LockKind::Transaction, true) => {
                "SELECT pg_advisory_xact_lock($1), clock_timestamp() - statement_timestamp()"
            }
            (LockKind::Transaction, false) => "SELECT pg_try_advisory_xact_lock($1)",
            (LockKind::Session | LockKind::SessionAroundTransaction, true) => {
                "SELECT pg_advisory_lock($1), clock_timestamp() - statement_timestamp()"
            }
            (LockKind::Session | LockKind::SessionAroundTransaction, false) => {
                "SELECT pg_try_advisory_lock($1)"
            }
        };
        let sent_ns = self.node.monotonic_ns();
        let rows =
            self.link.wait_for(header, sql, std::slice::from_ref(&self.key), self.give_up_after).await?;
        let waited_ns = match rows.rows.first().map(Vec::as_slice) {
            Some([_, Value::Interval(waited_ns)]) => u64::try_from(*waited_ns).unwrap_or(0),
            _ => 0,
        };
        let granted_ns = (sent_ns + waited_ns).min(self.node.monotonic_ns());
        if self.kind == LockKind::SessionAroundTransaction {
            self.link.execute(header, "BEGIN", &[]).await?;
        }
        Ok((granted_ns, rows))
    }

    async fn unlock(&self, header: &Traced<()>) -> Result<bool, NoReply> {
        let unlock = "SELECT pg_advisory_unlock($1)";
        let rows = self.link.execute(header, unlock, std::slice::from_ref(&self.key)).await?;
        Ok(rows.rows[0] == [Value::Bool(true)])
    }

    async fn commit(&self, header: &Traced<()>) -> Result<bool, NoReply> {
        Ok(self.link.execute(header, "COMMIT", &[]).await?.count == 1)
    }
}

impl Lock for KeptLock {
    type Way = PostgresWay;

    fn for_lock(&self, lock: LockId) -> Self {
        KeptLock { key: key(lock), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut RequestContext) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        self.lock(ask, false).await
    }

    async fn acquire(&self, ask: &mut RequestContext) -> Result<Grant<PostgresWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.give_up_after);
        attempts.until(ask, async |ask| self.lock(ask, true).await).await
    }

    async fn renew(&self, ask: &RequestContext) -> Result<Renewed, NoReply> {
        let sent_ns = self.node.monotonic_ns();
        self.link.execute(&ask.header(), PING, &[]).await?;
        Ok(Renewed::Extended { sent_ns })
    }

    fn has_grace(&self) -> bool {
        self.link.is_open()
    }

    /// Unlocks a session lock. A transaction lock is released by either commit or rollback.
    async fn release(&self, ask: &RequestContext) -> Result<bool, NoReply> {
        let header = ask.header();
        // A client that releases without ever having acquired stands for another connection of a pool.
        if !self.has_acquired.get() {
            self.link.open(&header).await?;
        }
        let outcome = match self.kind {
            LockKind::Session => self.unlock(&header).await,
            LockKind::SessionAroundTransaction => match self.unlock(&header).await {
                Ok(_) => self.commit(&header).await,
                unlocked => unlocked,
            },
            LockKind::Row | LockKind::Transaction => self.commit(&header).await,
        };
        outcome.inspect_err(|_| self.link.close())
    }

    fn abandon(&self) {
        self.link.close();
    }

    fn is_lost(&self) -> bool {
        !self.link.is_open()
    }

    fn lease(&self, _: Duration) -> Duration {
        self.session_lifetime
    }
}
