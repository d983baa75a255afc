//! SQL errors.

use std::fmt;

/// An error, with its code as in appendix A of PostgreSQL's documentation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SqlError {
    /// `SQLSTATE`
    pub code: &'static str,
    /// The error message.
    pub message: &'static str,
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.code, self.message)
    }
}

impl SqlError {
    /// Returns whether the error terminates the session.
    pub(super) fn is_fatal(self) -> bool {
        [IDLE_IN_TRANSACTION, IDLE_SESSION, CONNECTION_LOST, TERMINATED]
            .iter()
            .any(|fatal| fatal.code == self.code)
    }
}

const fn error(code: &'static str, message: &'static str) -> SqlError {
    SqlError { code, message }
}

pub(super) const UNIQUE_VIOLATION: SqlError =
    error("23505", "duplicate key value violates unique constraint");
pub(super) const FAILED_TRANSACTION: SqlError =
    error("25P02", "current transaction is aborted, commands ignored until end of transaction block");
pub(crate) const IDLE_IN_TRANSACTION: SqlError =
    error("25P03", "terminating connection due to idle-in-transaction timeout");
pub(crate) const IDLE_SESSION: SqlError =
    error("57P05", "terminating connection due to idle-session timeout");
pub(crate) const READ_ONLY: SqlError = error("25006", "cannot execute this in a read-only transaction");
pub(super) const CANCELED: SqlError = error("57014", "canceling statement due to user request");
pub(super) const TERMINATED: SqlError = error("57P01", "terminating connection due to administrator command");
pub(super) const CONCURRENT_UPDATE: SqlError =
    error("40001", "could not serialize access due to concurrent update");
pub(super) const DEPENDENCIES: SqlError =
    error("40001", "could not serialize access due to read/write dependencies among transactions");
pub(crate) const DEADLOCK: SqlError = error("40P01", "deadlock detected");
pub(super) const LOCK_NOT_AVAILABLE: SqlError = error("55P03", "could not obtain lock on row");
pub(crate) const LOCK_TIMEOUT: SqlError = error("55P03", "canceling statement due to lock timeout");
pub(super) const STATEMENT_TIMEOUT: SqlError = error("57014", "canceling statement due to statement timeout");
pub(crate) const CONNECTION_LOST: SqlError = error("57P01", "connection to client lost");
pub(super) const SYNTAX: SqlError = error("42601", "syntax error");
pub(super) const UNDEFINED: SqlError = error("42703", "there is no such table, column, function or operator");
