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
use fencepost_sim::Node;

use super::access::{PostgresWay, Route};
use super::key;
use crate::base::rpc::{NoReply, Traced};
use crate::client::lock::{DataPlacement, Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::systems::postgres::error::LOCK_TIMEOUT;
use crate::systems::postgres::link::{Endpoint, Link};
use crate::systems::postgres::{PING, POOL_MODE, Rows, Value};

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
    /// `pg_advisory_lock` in a transaction that is rolled back, which does not release it.
    SessionRolledBack,
    /// `pg_advisory_xact_lock` in a transaction that is rolled back, after which the job begins another.
    TransactionRolledBack,
}

impl LockKind {
    /// Returns whether the lock is scoped to a transaction.
    pub(super) fn is_transaction(self) -> bool {
        matches!(self, LockKind::Row | LockKind::Transaction | LockKind::TransactionRolledBack)
    }

    pub(super) fn steps(self) -> &'static KeptSteps {
        const SESSION: KeptSteps = KeptSteps {
            before: &[],
            wait: "SELECT pg_advisory_lock($1), clock_timestamp() - statement_timestamp()",
            attempt: "SELECT pg_try_advisory_lock($1)",
            after: &[],
            release: &[UNLOCK],
            ignores_timeout: false,
        };
        const UNLOCK: Step = Step::Unlock("SELECT pg_advisory_unlock($1)");
        const TRANSACTION: KeptSteps = KeptSteps {
            before: &["BEGIN"],
            wait: "SELECT pg_advisory_xact_lock($1), clock_timestamp() - statement_timestamp()",
            attempt: "SELECT pg_try_advisory_xact_lock($1)",
            release: &[Step::Commit],
            ..SESSION
        };
        match self {
            LockKind::Row => &KeptSteps {
                wait: "WITH locked AS (SELECT id FROM account WHERE id = $1 FOR UPDATE) \
                       SELECT id, clock_timestamp() - statement_timestamp() FROM locked",
                attempt: "SELECT id FROM account WHERE id = $1 FOR UPDATE SKIP LOCKED",
                ..TRANSACTION
            },
            LockKind::Transaction => &TRANSACTION,
            LockKind::Session => &SESSION,
            LockKind::SessionRolledBack => &KeptSteps { before: &["BEGIN"], after: &["ROLLBACK"], ..SESSION },
            LockKind::TransactionRolledBack => &KeptSteps { after: &["ROLLBACK", "BEGIN"], ..TRANSACTION },
            LockKind::SessionAroundTransaction => {
                &KeptSteps { after: &["BEGIN"], release: &[UNLOCK, Step::Commit], ..SESSION }
            }
        }
    }
}

/// The statements of a server-managed lock. `$1` is its row ID or key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeptSteps {
    /// The statements before the lock. If there are any, they begin a transaction.
    pub(crate) before: &'static [&'static str],
    /// Waits for the lock. Its second column is the length of the wait.
    pub(crate) wait: &'static str,
    /// Tries the lock once. It returns `false` or no row if the lock is held.
    pub(crate) attempt: &'static str,
    pub(crate) after: &'static [&'static str],
    pub(crate) release: &'static [Step],
    /// Whether the client proceeds as the holder after its wait has timed out.
    pub(crate) ignores_timeout: bool,
}

/// A statement of a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Unlock(&'static str),
    Commit,
}

impl KeptSteps {
    fn commits(&self) -> bool {
        self.release.contains(&Step::Commit)
    }

    /// Returns `true` if the client ends the transaction that has the lock, and then only assumes that it has it.
    fn frees_own_lock(&self) -> bool {
        self.commits() && self.after.contains(&"ROLLBACK")
    }
}

/// A client of a row lock or advisory lock.
#[derive(Clone, Debug)]
pub struct KeptLock {
    node: Node,
    link: Rc<Link>,
    /// The advisory key or row ID.
    key: Value,
    steps: &'static KeptSteps,
    /// The message of the error that ends a wait for the lock.
    timeout_message: &'static str,
    access: PostgresWay,
    /// Transaction pooling shares a session lock between clients, so each only assumes that the grant is its own.
    decided_by: Decider,
    retry_delay: RangeInclusive<Duration>,
    give_up_after: Duration,
    session_lifetime: Duration,
    has_acquired: Cell<bool>,
}

impl KeptLock {
    pub(crate) fn new(
        node: &Node,
        endpoint: &Endpoint,
        lock: LockId,
        steps: &'static KeptSteps,
        session_lifetime: Duration,
        config: &RunConfig,
    ) -> Self {
        let link = Rc::new(Link::new(node, endpoint, config.timeout));
        let in_session = || Route::Session { link: link.clone(), is_transaction: steps.commits() };
        let route = match config.lock.data {
            DataPlacement::Separate => Route::Own,
            // These use the lock's session, but can commit without the lock.
            DataPlacement::Colocated if !steps.after.is_empty() || steps.ignores_timeout => in_session(),
            DataPlacement::Colocated => Route::Pool(Rc::new(Link::new(node, endpoint, config.timeout))),
            DataPlacement::WithLock => in_session(),
        };
        KeptLock {
            node: node.clone(),
            link,
            key: key(lock),
            steps,
            timeout_message: endpoint.dialect.word(LOCK_TIMEOUT).message,
            access: PostgresWay(route),
            decided_by: if steps.frees_own_lock() { Decider::Client } else { Decider::Server },
            retry_delay: config.retry.clone(),
            give_up_after: config.give_up_after,
            session_lifetime,
            has_acquired: Cell::new(false),
        }
    }

    /// Adapts the client to PgBouncer, to which it has a single connection.
    pub(super) fn pooled(mut self, config: &RunConfig) -> Self {
        if config.lock.data == DataPlacement::Colocated {
            self.access = PostgresWay(Route::Session { link: self.link.clone(), is_transaction: false });
        }
        if !self.steps.commits() && config.settings.choice(&POOL_MODE) == "transaction" {
            self.decided_by = Decider::Client;
        }
        self
    }

    async fn lock(
        &self,
        context: &RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        let header = context.header();
        let grant = |sent_ns, decided_by| {
            self.has_acquired.set(true);
            Ok(Some(Grant { token: None, sent_ns, attempts: 1, decided_by, access: self.access.clone() }))
        };
        let response = self.request_lock(&header, waits).await;
        let timed_out = NoReply::Error(self.timeout_message);
        if self.steps.ignores_timeout && response == Err(timed_out) {
            return grant(self.node.monotonic_ns(), Decider::Client);
        }
        let (sent_ns, rows) = match response.inspect_err(|_| self.link.close()) {
            // Like any other fruitless wait, this counts towards giving up.
            Err(error) if error == timed_out => return Err(NotGranted::NoReply(error)),
            // The server aborted the statement, transaction or session. The client can retry.
            Err(NoReply::Error(_)) => return Ok(None),
            response => response?,
        };
        if rows.count == 1 && rows.rows[0][0] != Value::Bool(false) {
            return grant(sent_ns, self.decided_by);
        }
        if !self.steps.before.is_empty() {
            self.link.execute(&header, "ROLLBACK", &[]).await?;
        }
        Ok(None)
    }

    /// Returns the earliest monotonic time at which the server can have granted the lock, and its response.
    async fn request_lock(&self, header: &Traced<()>, waits: bool) -> Result<(u64, Rows), NoReply> {
        let key = std::slice::from_ref(&self.key);
        self.link.open(header).await?;
        for sql in self.steps.before {
            self.link.execute(header, sql, key).await?;
        }
        let sql = if waits { self.steps.wait } else { self.steps.attempt };
        let sent_ns = self.node.monotonic_ns();
        let rows = self.link.wait_for(header, sql, key, self.give_up_after).await?;
        let waited_ns = match rows.rows.first().map(Vec::as_slice) {
            Some([_, Value::Interval(waited_ns)]) => u64::try_from(*waited_ns).unwrap_or(0),
            _ => 0,
        };
        let granted_ns = (sent_ns + waited_ns).min(self.node.monotonic_ns());
        for sql in self.steps.after {
            self.link.execute(header, sql, key).await?;
        }
        Ok((granted_ns, rows))
    }

    /// Returns whether the step unlocked or committed.
    async fn run(&self, header: &Traced<()>, step: Step) -> Result<bool, NoReply> {
        Ok(match step {
            Step::Unlock(sql) => {
                self.link.execute(header, sql, std::slice::from_ref(&self.key)).await?.rows[0]
                    == [Value::Bool(true)]
            }
            Step::Commit => self.link.execute(header, "COMMIT", &[]).await?.count == 1,
        })
    }
}

impl Lock for KeptLock {
    type Access = PostgresWay;

    fn for_lock(&self, lock: LockId) -> Self {
        KeptLock { key: key(lock), ..self.clone() }
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        self.lock(context, false).await
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<PostgresWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.give_up_after);
        attempts.until(context, async |context| self.lock(context, true).await).await
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        let sent_ns = self.node.monotonic_ns();
        self.link.execute(&context.header(), PING, &[]).await?;
        Ok(Renewed::Extended { sent_ns })
    }

    fn has_grace(&self) -> bool {
        self.link.is_open()
    }

    /// Unlocks a session lock. A transaction lock is released by either commit or rollback.
    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        let header = context.header();
        // A client that releases without ever having acquired stands for another connection of a pool.
        if !self.has_acquired.get() {
            self.link.open(&header).await?;
        }
        let (mut is_released, mut committed) = (false, None);
        for step in self.steps.release {
            match self.run(&header, *step).await.inspect_err(|_| self.link.close()) {
                Ok(is_done) if *step == Step::Commit => committed = Some(is_done),
                Ok(is_done) => is_released = is_done,
                // The outcome of the write is known, and closing the session releases the lock.
                Err(error) => return committed.ok_or(error),
            }
        }
        Ok(committed.unwrap_or(is_released))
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
