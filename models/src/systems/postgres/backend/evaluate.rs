//! Evaluation of expressions and built-in functions.

use std::cell::RefCell;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::EndCause;

use super::Backend;
use crate::systems::postgres::alarms::Alarm;
use crate::systems::postgres::error::{LOCK_TIMEOUT, READ_ONLY, SqlError, UNDEFINED};
use crate::systems::postgres::locks::{BackendId, Lockable, Scope, Strength};
use crate::systems::postgres::observer::Reading;
use crate::systems::postgres::settings::Settings;
use crate::systems::postgres::sql::{Expr, Name, Select, WaitPolicy};
use crate::systems::postgres::table::Snapshot;
use crate::systems::postgres::value::Value;

/// The interval at which a waiter in `timed_lock` checks that its client is still connected.
const CONNECTION_CHECK: Duration = Duration::from_secs(1);

/// The result of a subquery.
type Found = Rc<Vec<Vec<Value>>>;

/// The evaluation state of one statement.
#[derive(Debug)]
pub(super) struct QueryContext<'q> {
    pub(super) parameters: &'q [Value],
    pub(super) snapshot: Snapshot,
    /// The results of its `WITH` queries.
    pub(super) with: RefCell<Vec<(Name, Rc<Relation>)>>,
    /// Cached subquery results. Each subquery runs once, on first use.
    done: RefCell<Vec<(*const Select, Found)>>,
}

impl<'q> QueryContext<'q> {
    pub(super) fn new(parameters: &'q [Value], snapshot: Snapshot) -> Self {
        QueryContext { parameters, snapshot, with: RefCell::default(), done: RefCell::default() }
    }
}

/// An intermediate result set.
#[derive(Debug, Default)]
pub(super) struct Relation {
    pub(super) columns: Vec<Name>,
    pub(super) rows: Vec<Vec<Value>>,
}

/// A row against which column references are resolved.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bound<'r> {
    pub(super) table: &'r str,
    pub(super) columns: &'r [Name],
    pub(super) row: &'r [Value],
}

type Evaluation<'e> = Pin<Box<dyn Future<Output = Result<Value, SqlError>> + 'e>>;

impl Backend {
    /// Evaluates `filter` on a row. An absent filter matches every row.
    pub(super) async fn passes(
        &self,
        context: &QueryContext<'_>,
        filter: Option<&Expr>,
        row: &[Bound<'_>],
    ) -> Result<bool, SqlError> {
        match filter {
            Some(filter) => Ok(self.eval(context, filter, row).await?.is_true()),
            None => Ok(true),
        }
    }

    pub(super) fn eval<'e>(
        &'e self,
        context: &'e QueryContext<'_>,
        expr: &'e Expr,
        row: &'e [Bound<'e>],
    ) -> Evaluation<'e> {
        Box::pin(async move {
            Ok(match expr {
                Expr::Value(value) => value.clone(),
                Expr::Parameter(number) => context.parameters.get(*number).cloned().ok_or(UNDEFINED)?,
                Expr::Column { table, column } => column_of(table.as_deref(), column, row)?,
                Expr::Not(inside) => match self.eval(context, inside, row).await? {
                    Value::Bool(is_true) => Value::Bool(!is_true),
                    _ => Value::Null,
                },
                Expr::IsNull(inside) => Value::Bool(self.eval(context, inside, row).await? == Value::Null),
                Expr::Binary(left, operator, right) => {
                    let left = self.eval(context, left, row).await?;
                    left.combine(*operator, &self.eval(context, right, row).await?).ok_or(UNDEFINED)?
                }
                Expr::Call(function, arguments) => {
                    let mut values = Vec::new();
                    for argument in arguments {
                        values.push(self.eval(context, argument, row).await?);
                    }
                    self.call(self.database.dialect.function(function), &values).await?
                }
                Expr::Subquery(select) => {
                    let rows = self.subquery(context, select).await?;
                    rows.first().and_then(|row| row.first()).cloned().unwrap_or_default()
                }
                Expr::Exists(select) => Value::Bool(!self.subquery(context, select).await?.is_empty()),
                Expr::In(value, select) => {
                    let value = self.eval(context, value, row).await?;
                    let rows = self.subquery(context, select).await?;
                    Value::Bool(rows.iter().any(|row| row.first() == Some(&value)))
                }
            })
        })
    }

    async fn subquery(&self, context: &QueryContext<'_>, select: &Select) -> Result<Found, SqlError> {
        let known = context
            .done
            .borrow()
            .iter()
            .find(|(query, _)| std::ptr::eq(*query, select))
            .map(|(_, rows)| rows.clone());
        if let Some(rows) = known {
            return Ok(rows);
        }
        let rows = Rc::new(self.select(context, select).await?.rows);
        context.done.borrow_mut().push((select, rows.clone()));
        Ok(rows)
    }

    fn use_time(&self, reading: Reading) -> Value {
        self.with(|transaction| transaction.read = Some(reading));
        Value::Time(reading.wall_ns)
    }

    async fn call(&self, function: &str, arguments: &[Value]) -> Result<Value, SqlError> {
        if let Some(rest) = function.strip_prefix("pg_").map(|name| name.strip_prefix("try_").unwrap_or(name))
        {
            let wait_policy = if function.contains("_try_") { WaitPolicy::Skips } else { WaitPolicy::Waits };
            if let Some(value) = self.advisory(rest, wait_policy, arguments).await? {
                return Ok(value);
            }
        }
        Ok(match (function, arguments) {
            ("now", []) => self.use_time(self.with(|transaction| transaction.began)),
            ("statement_timestamp", []) => self.use_time(self.arrived.get()),
            ("clock_timestamp", []) => self.use_time(Reading::take(&self.node)),
            ("coalesce", values) => {
                values.iter().find(|value| **value != Value::Null).cloned().unwrap_or_default()
            }
            ("timed_lock", [Value::Int(key), Value::Int(seconds)]) => self.timed_lock(*key, *seconds).await?,
            ("pg_backend_pid", []) => Value::Int(self.id.0.into()),
            ("pg_cancel_backend", [Value::Int(pid)]) => self.interrupt(*pid, Alarm::Cancel),
            ("pg_terminate_backend", [Value::Int(pid)]) => self.interrupt(*pid, Alarm::Terminate),
            ("pg_promote", []) => Value::Bool(self.database.promote().await.is_ok()),
            ("pg_is_in_recovery", []) => Value::Bool(self.database.is_standby.get()),
            // The token recipe of `docs/which-lock.md`, with a smaller factor that keeps narratives readable. It takes
            // the timeline from `pg_walfile_name(pg_current_wal_lsn())`, which changes at the promotion.
            ("next_token", [last]) => {
                let first = i64::from(self.database.wal.timeline()) * 1_000_000;
                Value::Int(if let Value::Int(last) = last { first.max(*last) } else { first } + 1)
            }
            ("nextval", [_]) if self.database.is_standby.get() => return Err(READ_ONLY),
            ("nextval", [Value::Text(sequence)]) => {
                let (next, is_logged) = self.database.next_value(sequence).ok_or(UNDEFINED)?;
                self.with(|transaction| transaction.has_logged |= is_logged);
                Value::Int(next)
            }
            ("pg_sleep", [Value::Int(seconds)]) => {
                self.wait(self.node.sleep(Duration::from_secs(seconds.unsigned_abs()))).await?;
                Value::Null
            }
            _ => return Err(UNDEFINED),
        })
    }

    /// Takes a session lock, and returns `false` after `seconds`. A negative limit waits for as long as the client
    /// stays connected.
    async fn timed_lock(&self, key: i64, seconds: i64) -> Result<Value, SqlError> {
        let session = *self.settings.borrow();
        self.settings.replace(Settings {
            lock_timeout: Duration::from_secs(seconds.max(0).unsigned_abs()),
            client_connection_check_interval: CONNECTION_CHECK,
            ..session
        });
        self.alarms.set(Alarm::Connection, CONNECTION_CHECK);
        let wait_policy = if seconds == 0 { WaitPolicy::Skips } else { WaitPolicy::Waits };
        let outcome =
            self.lock(Lockable::Advisory(key, None), Scope::Session, Strength::Update, wait_policy).await;
        self.alarms.stop(Alarm::Connection);
        self.settings.replace(session);
        if outcome == Err(LOCK_TIMEOUT) { Ok(false) } else { outcome }.map(Value::Bool)
    }

    /// Interrupts the session `pid`, and returns whether it exists.
    fn interrupt(&self, pid: i64, alarm: Alarm) -> Value {
        let sessions = self.database.sessions.borrow();
        let session = u32::try_from(pid).ok().and_then(|pid| sessions.get(&BackendId(pid)));
        session.inspect(|session| session.trigger(alarm));
        Value::Bool(session.is_some())
    }

    /// Calls an advisory lock function. Returns `None` if `function` is not one.
    async fn advisory(
        &self,
        function: &str,
        wait_policy: WaitPolicy,
        arguments: &[Value],
    ) -> Result<Option<Value>, SqlError> {
        let (function, strength) = match function.strip_suffix("_shared") {
            Some(function) => (function, Strength::Share),
            None => (function, Strength::Update),
        };
        let what = match arguments {
            [Value::Int(key)] => Lockable::Advisory(*key, None),
            [Value::Int(one), Value::Int(two)] => Lockable::Advisory(*one, Some(*two)),
            _ => Lockable::Advisory(0, None),
        };
        let scope = match function {
            "advisory_lock" => Scope::Session,
            "advisory_xact_lock" => self.scope(),
            "advisory_unlock" => {
                let had_it = self.database.locks.unlock(what, self.id, strength);
                if had_it && !self.database.locks.holds(what, self.id) {
                    let header = self.header.borrow();
                    self.database.observer.freed(what, EndCause::Released, header.as_ref());
                }
                return Ok(Some(Value::Bool(had_it)));
            }
            "advisory_unlock_all" => {
                self.release_locks(|scope| scope == Scope::Session, EndCause::Released);
                return Ok(Some(Value::Null));
            }
            _ => return Ok(None),
        };
        let has_it = self.lock(what, scope, strength, wait_policy).await?;
        Ok(Some(if wait_policy == WaitPolicy::Skips { Value::Bool(has_it) } else { Value::Null }))
    }
}

fn column_of(table: Option<&str>, column: &str, row: &[Bound<'_>]) -> Result<Value, SqlError> {
    let mut tables = row.iter().filter(|bound| table.is_none_or(|table| bound.table == table));
    let value = tables.find_map(|bound| {
        let index = bound.columns.iter().position(|name| &**name == column)?;
        Some(bound.row[index].clone())
    });
    value.ok_or(UNDEFINED)
}
