//! The process that serves one session (`src/backend/tcop/postgres.c`).
//!
//! A backend reads a command, executes it and responds. It does not read while it waits for a lock, so by
//! default it does not notice a disconnected client. The command continues and may still commit.

mod evaluate;
mod query;
mod transaction;

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::pin::pin;
use std::rc::Rc;

use fencepost_checker::history::EndCause;
use fencepost_sim::{Connection, Disconnected, Keepalive, Node};
use futures_util::future::{Either, select};

use super::alarms::{Alarm, Alarms};
use super::database::Database;
use super::error::{
    CANCELED, CONNECTION_LOST, DEADLOCK, FAILED_TRANSACTION, IDLE_IN_TRANSACTION, IDLE_SESSION,
    LOCK_NOT_AVAILABLE, LOCK_TIMEOUT, READ_ONLY, STATEMENT_TIMEOUT, SYNTAX, SqlError, TERMINATED, UNDEFINED,
};
use super::locks::{BackendId, LockRequest, Lockable, Scope, Strength};
use super::observer::Reading;
use super::settings::Settings;
use super::sql::{Statement, WaitPolicy};
use super::{Command, PING, Reply, Rows, Value};
use crate::base::rpc::Traced;
use crate::recording::lull::Lull;
use crate::resources::ledger;
use transaction::Transaction;

pub(super) struct Backend {
    node: Node,
    pub(super) database: Rc<Database>,
    pub(super) id: BackendId,
    connection: Connection<Reply, Traced<Command>>,
    alarms: Rc<Alarms>,
    settings: RefCell<Settings>,
    transaction: RefCell<Option<Transaction>>,
    /// The trace header of the current command.
    header: RefCell<Option<Traced<()>>>,
    /// The arrival time of the current command.
    arrived: Cell<Reading>,
}

impl Backend {
    pub(super) fn new(
        node: &Node,
        database: &Rc<Database>,
        id: BackendId,
        connection: Connection<Reply, Traced<Command>>,
        settings: Settings,
    ) -> Self {
        let idle = settings.keepalives_idle;
        connection.set_keepalive(Some(Keepalive { idle, ..Keepalive::default() }));
        connection.set_user_timeout(Some(settings.user_timeout).filter(|timeout| !timeout.is_zero()));
        let alarms = Rc::new(Alarms::new(node, settings.dialect.has_wall_clock_timers));
        database.sessions.borrow_mut().insert(id, alarms.clone());
        Backend {
            node: node.clone(),
            database: database.clone(),
            id,
            connection,
            alarms,
            settings: RefCell::new(settings),
            transaction: RefCell::default(),
            header: RefCell::default(),
            arrived: Cell::new(Reading::take(node)),
        }
    }

    /// Serves the session until it disconnects, times out or is terminated.
    pub(super) async fn run(self) {
        let why = loop {
            let (idle, error) = match &*self.transaction.borrow() {
                Some(_) => (self.settings.borrow().idle_in_transaction_session_timeout, IDLE_IN_TRANSACTION),
                None => (self.settings.borrow().idle_session_timeout, IDLE_SESSION),
            };
            self.alarms.set(Alarm::Idle, idle);
            let traced = match select(pin!(self.connection.recv()), pin!(self.alarms.next())).await {
                Either::Left((Ok(traced), _)) => traced,
                // A TCP timeout counts as expiry. Any other disconnect is a release by the client.
                Either::Left((Err(Disconnected::TimedOut), _)) => break EndCause::Expired,
                Either::Left((Err(_), _)) => break EndCause::Released,
                Either::Right((Alarm::Idle, _)) => {
                    self.connection.send(Reply::Error(self.database.dialect.word(error)));
                    break EndCause::Expired;
                }
                Either::Right((Alarm::Terminate, _)) => {
                    self.connection.send(Reply::Error(TERMINATED));
                    break EndCause::Deleted;
                }
                // There is nothing to cancel.
                Either::Right(_) => continue,
            };
            self.alarms.stop(Alarm::Idle);
            let reply = self.serve(&traced).await.unwrap_or_else(Reply::Error);
            let end = match &reply {
                Reply::Error(error) if *error == TERMINATED => Some(EndCause::Deleted),
                Reply::Error(error) if error.is_fatal() => Some(EndCause::Released),
                _ => None,
            };
            self.connection.send(match reply {
                Reply::Error(error) => Reply::Error(self.database.dialect.word(error)),
                other => other,
            });
            if let Some(why) = end {
                break why;
            }
        };
        self.database.sessions.borrow_mut().remove(&self.id);
        if let Some(last) = self.header.take().filter(|_| why == EndCause::Released) {
            for what in self.database.locks.held_by(self.id) {
                self.database.observer.disconnected(what, &last);
            }
        }
        // An abandoned transaction may have blocked the other clients for hours.
        if why == EndCause::Expired && self.transaction.borrow().is_some() {
            Lull::of(&self.node).wake_waiters();
        }
        self.abort(why);
        self.release_locks(|_| true, why);
    }

    async fn serve(&self, traced: &Traced<Command>) -> Result<Reply, SqlError> {
        self.header.replace(Some(traced.header()));
        self.arrived.set(Reading::take(&self.node));
        let Settings { statement_timeout, client_connection_check_interval, .. } = *self.settings.borrow();
        self.alarms.set(Alarm::Statement, statement_timeout);
        self.alarms.set(Alarm::Connection, client_connection_check_interval);
        if let Command::Sql { sql: PING, .. } = traced.request {
            for what in self.database.locks.held_by(self.id) {
                self.database.observer.confirmed(what, &traced.header());
            }
        }
        let result = match &traced.request {
            Command::Sql { sql, parameters } => self.execute(sql, parameters).await.map(Reply::Rows),
            Command::Ledger(request) => {
                self.call_ledger(traced.header().with_request(request.clone())).await.map(Reply::Ledger)
            }
        };
        self.alarms.stop(Alarm::Statement);
        self.alarms.stop(Alarm::Connection);
        result
    }

    async fn execute(&self, sql: &'static str, parameters: &[Value]) -> Result<Rows, SqlError> {
        let statement = self.database.plan(sql).ok_or(SYNTAX)?;
        match &*statement {
            Statement::Begin(isolation) => self.begin(*isolation, true),
            Statement::Commit => {
                return Ok(Rows { count: u64::from(self.commit().await?), ..Rows::default() });
            }
            Statement::Rollback => self.roll_back(),
            Statement::Savepoint(name) => self.set_savepoint(name),
            Statement::RollbackTo(name) => self.roll_back_to(name)?,
            Statement::Prepare(name) => self.prepare(name).await?,
            Statement::EndPrepared { name, is_committed } => self.end_prepared(name, *is_committed).await?,
            Statement::Release(name) => self.release_savepoint(name)?,
            Statement::Set { name, value } => self.settings.borrow_mut().set(name, value).ok_or(UNDEFINED)?,
            Statement::Discard => self.release_locks(|scope| scope == Scope::Session, EndCause::Released),
            Statement::CreateTable { .. } | Statement::CreateSequence(_) => return Err(UNDEFINED),
            Statement::Query(query) => return self.run_query(query, parameters).await,
        }
        Ok(Rows::default())
    }
}

/// The ledger.
impl Backend {
    /// Calls a ledger function. A write or charge locks the ledger until the transaction ends.
    async fn call_ledger(&self, request: Traced<ledger::Request>) -> Result<ledger::Response, SqlError> {
        self.begin(None, false);
        if self.with(|transaction| transaction.has_failed) {
            return Err(FAILED_TRANSACTION);
        }
        let is_change = match request.request {
            ledger::Request::Write { .. } | ledger::Request::Charge { .. } => true,
            // Such a read is an `UPDATE` of the highest token. In a transaction, the lease row already orders it.
            ledger::Request::Read { token, .. } | ledger::Request::Charged { token, .. } => {
                token.is_some() && !self.is_in_block()
            }
        };
        if is_change {
            self.lock_ledger().await.inspect_err(|error| self.handle_ledger_error(*error))?;
        } else if self.database.dialect.has_current_reads {
            self.snapshot();
        }
        let ledger_store = self.database.ledger_store.as_ref().ok_or(UNDEFINED)?;
        let response = self.with(|transaction| {
            ledger_store.call(
                &mut transaction.pending_update,
                transaction.level,
                transaction.ledger_snapshot.as_ref(),
                &request,
            )
        });
        if !self.is_in_block() {
            self.commit().await?;
        }
        Ok(response)
    }

    async fn lock_ledger(&self) -> Result<(), SqlError> {
        if self.database.is_standby.get() {
            return Err(READ_ONLY);
        }
        self.lock(Lockable::Ledger, self.scope(), Strength::NoKeyUpdate, WaitPolicy::Waits).await.map(drop)
    }

    fn handle_ledger_error(&self, error: SqlError) {
        if !self.is_in_block() || error == DEADLOCK {
            self.roll_back();
        }
    }
}

/// Locks.
impl Backend {
    /// Acquires a lock. Returns `false` if it is unavailable and the policy is to skip it.
    async fn lock(
        &self,
        what: Lockable,
        scope: Scope,
        strength: Strength,
        wait_policy: WaitPolicy,
    ) -> Result<bool, SqlError> {
        let request = LockRequest { what, by: self.id, scope, strength };
        let (locks, had_it) = (&self.database.locks, self.database.locks.holds(what, self.id));
        if !locks.try_lock(request) {
            match wait_policy {
                WaitPolicy::Skips => return Ok(false),
                WaitPolicy::Fails => return Err(LOCK_NOT_AVAILABLE),
                WaitPolicy::Waits => {}
            }
            let (ticket, granted) = locks.wait(request);
            let Settings { deadlock_timeout, lock_timeout, .. } = *self.settings.borrow();
            self.alarms.set(Alarm::Deadlock, deadlock_timeout);
            self.alarms.set(Alarm::Lock, lock_timeout);
            let outcome = self.wait(granted).await;
            self.alarms.stop(Alarm::Deadlock);
            self.alarms.stop(Alarm::Lock);
            if let Err(error) = outcome {
                locks.leave(what, ticket);
                return Err(error);
            }
        }
        match self.header.borrow().as_ref() {
            Some(header) if had_it => self.database.observer.reentered(what, header),
            Some(header) => self.database.observer.locked(what, header),
            None => {}
        }
        Ok(true)
    }

    /// Awaits `future`, unless a timeout, deadlock, lost connection or interrupt aborts the wait.
    async fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T, SqlError> {
        let mut future = pin!(future);
        loop {
            match select(future.as_mut(), pin!(self.alarms.next())).await {
                Either::Left((output, _)) => return Ok(output),
                Either::Right((Alarm::Lock, _)) => return Err(LOCK_TIMEOUT),
                Either::Right((Alarm::Statement, _)) => return Err(STATEMENT_TIMEOUT),
                Either::Right((Alarm::Deadlock, _)) if self.database.locks.is_deadlocked(self.id) => {
                    return Err(DEADLOCK);
                }
                Either::Right((Alarm::Connection, _)) if self.connection.has_ended() => {
                    return Err(CONNECTION_LOST);
                }
                Either::Right((Alarm::Connection, _)) => {
                    let every = self.settings.borrow().client_connection_check_interval;
                    self.alarms.set(Alarm::Connection, every);
                }
                Either::Right((Alarm::Cancel, _)) => return Err(CANCELED),
                Either::Right((Alarm::Terminate, _)) => return Err(TERMINATED),
                Either::Right((Alarm::Deadlock | Alarm::Idle | Alarm::Standby, _)) => {}
            }
        }
    }

    /// Releases the session's locks whose scope matches `is_over`.
    fn release_locks(&self, is_over: impl Fn(Scope) -> bool, why: EndCause) {
        for what in self.database.locks.release(self.id, is_over) {
            self.notify_released(what, why);
        }
    }

    pub(super) fn notify_released(&self, what: Lockable, why: EndCause) {
        self.database.observer.freed(what, why, self.header.borrow().as_ref());
    }
}
