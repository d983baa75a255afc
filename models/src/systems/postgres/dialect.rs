//! The ways in which another database that runs on this SQL engine departs from PostgreSQL.

use std::time::Duration;

use super::SERVICE;
use super::error::SqlError;

/// The names and the behaviour of one database product.
#[derive(Debug)]
pub(crate) struct Dialect {
    /// The service name that clients connect to.
    pub(crate) service: &'static str,
    /// The service name that a failover controller connects to.
    pub(crate) control: &'static str,
    pub(crate) log_file: &'static str,
    /// The name of a replica's role in the cluster view.
    pub(crate) replica: &'static str,
    /// Its own functions, each with the engine's function that implements it.
    pub(crate) functions: &'static [(&'static str, &'static str)],
    /// Its own messages for the engine's errors.
    pub(crate) messages: &'static [(SqlError, &'static str)],
    /// Whether only plain reads of a table take and use the transaction's snapshot. Writes and locking reads then see
    /// the newest row without a serialization error, and above `READ COMMITTED` lock it even if it does not match.
    pub(crate) has_current_reads: bool,
    /// Whether an error other than a deadlock undoes only its statement, so that the transaction can still commit.
    pub(crate) undoes_only_statement: bool,
    /// Whether a row lock is written to the log, so that the commit must flush.
    pub(crate) logs_row_locks: bool,
    /// Whether timeouts run on the wall clock instead of the monotonic one.
    pub(crate) has_wall_clock_timers: bool,
    /// The longest time for which an asynchronous commit stays unflushed.
    pub(crate) flush_delay: Duration,
    /// Whether a lease client retries an error like a missing response, because contention and failover cause errors.
    pub(crate) retries_errors: bool,
}

pub(super) const POSTGRES: Dialect = Dialect {
    service: SERVICE,
    control: "pg_ctl",
    log_file: "pg_wal",
    replica: "standby",
    functions: &[],
    messages: &[],
    has_current_reads: false,
    undoes_only_statement: false,
    logs_row_locks: true,
    has_wall_clock_timers: true,
    // At most three times the `wal_writer_delay` of 200 ms.
    flush_delay: Duration::from_millis(600),
    retries_errors: false,
};

impl Dialect {
    /// Returns the engine's name for a function.
    pub(super) fn function<'n>(&self, name: &'n str) -> &'n str {
        self.functions.iter().find(|(own, _)| *own == name).map_or(name, |(_, engines)| engines)
    }

    /// Returns an error as the client receives it.
    pub(super) fn word(&self, error: SqlError) -> SqlError {
        let own = self.messages.iter().find(|(engines, _)| *engines == error);
        own.map_or(error, |&(_, message)| SqlError { message, ..error })
    }
}
