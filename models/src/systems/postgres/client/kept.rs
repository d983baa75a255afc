//! Locks that the server keeps for a client.
//!
//! Source: PostgreSQL's documentation, 13.3.2 and 13.3.5.
//!
//! - `SELECT … FOR UPDATE` locks a row until the transaction ends. Who changes the data in that very transaction cannot lose
//!   the lock and go on: whatever ends the one ends the other.
//! - An advisory lock is a number on which everybody has agreed. It lasts as long as the transaction or as long as the session,
//!   whichever it was asked for.
//!
//! None of them is a lease. The server frees the lock when it notices that the client is gone, and not before.

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::key;
use super::variants::has_pooler;
use super::way::{PostgresWay, Route};
use crate::base::rpc::{NoReply, Traced};
use crate::client::lock::{Ask, Data, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::systems::postgres::link::Link;
use crate::systems::postgres::{Rows, Value, session_lasts};

/// What is locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum What {
    /// `SELECT … FOR UPDATE`
    Row,
    /// `pg_advisory_xact_lock`
    Transaction,
    /// `pg_advisory_lock`
    Session,
    /// The same around a transaction, which is committed only when the lock is given back (Xof/django-pglocks#15).
    SessionAroundTransaction,
}

impl What {
    /// Whether the lock is that of a transaction.
    fn is_transaction(self) -> bool {
        matches!(self, What::Row | What::Transaction)
    }
}

/// A client's lock.
#[derive(Clone, Debug)]
pub struct KeptLock {
    node: Node,
    link: Rc<Link>,
    /// The number of the advisory lock, or of the row.
    key: Value,
    what: What,
    way: PostgresWay,
    /// A pooler does not know whose lock it is: who goes through one decides by himself that he has it.
    decided_by: Decider,
    retry_delay: RangeInclusive<Duration>,
    patience: Duration,
    lasts: Duration,
}

impl KeptLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, what: What, config: &RunConfig) -> Self {
        let link = Rc::new(Link::new(node, servers, config.timeout));
        let route = match config.lock.data {
            Data::Elsewhere => Route::Own,
            _ if what == What::SessionAroundTransaction => {
                Route::Session { link: link.clone(), is_transaction: true }
            }
            Data::Beside if has_pooler(config.lock) => {
                Route::Session { link: link.clone(), is_transaction: false }
            }
            Data::Beside => Route::Pool(Rc::new(Link::new(node, servers, config.timeout))),
            Data::WithLock => Route::Session { link: link.clone(), is_transaction: what.is_transaction() },
        };
        KeptLock {
            node: node.clone(),
            link,
            key: key(lock),
            what,
            way: PostgresWay(route),
            decided_by: if has_pooler(config.lock) { Decider::Client } else { Decider::Server },
            retry_delay: config.retry.clone(),
            patience: config.give_up_after,
            lasts: session_lasts(config),
        }
    }

    async fn lock(&self, ask: &Ask, waits: bool) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        let header = ask.header();
        let (sent_ns, rows) = match self.ask_for_it(&header, waits).await.inspect_err(|_| self.link.close()) {
            // The server has ended the transaction or the session: both can begin anew.
            Err(NoReply::Error(_)) => return Ok(None),
            answer => answer?,
        };
        if rows.count == 1 && rows.rows[0] != [Value::Bool(false)] {
            let (token, decided_by, way) = (None, self.decided_by, self.way.clone());
            return Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, way }));
        }
        if self.what.is_transaction() {
            self.link.execute(&header, "ROLLBACK", &[]).await?;
        }
        Ok(None)
    }

    async fn ask_for_it(&self, header: &Traced<()>, waits: bool) -> Result<(u64, Rows), NoReply> {
        self.link.open(header).await?;
        if self.what.is_transaction() {
            self.link.execute(header, "BEGIN", &[]).await?;
        }
        let sql = match (self.what, waits) {
            (What::Row, true) => "SELECT id FROM account WHERE id = $1 FOR UPDATE",
            (What::Row, false) => "SELECT id FROM account WHERE id = $1 FOR UPDATE SKIP LOCKED",
            (What::Transaction, true) => "SELECT pg_advisory_xact_lock($1)",
            (What::Transaction, false) => "SELECT pg_try_advisory_xact_lock($1)",
            (What::Session | What::SessionAroundTransaction, true) => "SELECT pg_advisory_lock($1)",
            (What::Session | What::SessionAroundTransaction, false) => "SELECT pg_try_advisory_lock($1)",
        };
        let sent_ns = self.node.monotonic_ns();
        let rows = self.link.wait_for(header, sql, std::slice::from_ref(&self.key), self.patience).await?;
        if self.what == What::SessionAroundTransaction {
            self.link.execute(header, "BEGIN", &[]).await?;
        }
        Ok((sent_ns, rows))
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

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<PostgresWay>>, NotGranted> {
        self.lock(ask, false).await
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<PostgresWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.patience);
        attempts.until(ask, async |ask| self.lock(ask, true).await).await
    }

    async fn renew(&self, _: &Ask) -> Result<Renewed, NoReply> {
        unreachable!("there is no lease")
    }

    /// The lock of a transaction is given back by its end, whatever that is.
    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let header = ask.header();
        let outcome = match self.what {
            What::Session => self.unlock(&header).await,
            What::SessionAroundTransaction => match self.unlock(&header).await {
                Ok(_) => self.commit(&header).await,
                unlocked => unlocked,
            },
            What::Row | What::Transaction => self.commit(&header).await,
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
        self.lasts
    }
}
