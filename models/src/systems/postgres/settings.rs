//! Session settings, with PostgreSQL's defaults.

use std::time::Duration;

use super::dialect::{Dialect, POSTGRES};
use super::sql::Isolation;
use super::value::Value;

/// The settings of a session. A zero duration disables a timeout.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub(crate) dialect: &'static Dialect,
    /// The level of a transaction that names none.
    pub(crate) isolation: Isolation,
    pub(crate) deadlock_timeout: Duration,
    pub(crate) lock_timeout: Duration,
    pub(crate) statement_timeout: Duration,
    pub(crate) idle_in_transaction_session_timeout: Duration,
    pub(crate) idle_session_timeout: Duration,
    pub(crate) client_connection_check_interval: Duration,
    /// `tcp_keepalives_idle`
    pub(crate) keepalives_idle: Duration,
    /// `tcp_user_timeout`
    pub(crate) user_timeout: Duration,
    pub(crate) synchronous_commit: SynchronousCommit,
    /// Whether an asynchronous commit stays in the server's memory until it is flushed, instead of in the page cache.
    pub(crate) buffers_log: bool,
    /// The time after which commits stop waiting for a standby, until it has caught up.
    pub(crate) standby_timeout: Duration,
    /// Whether a commit becomes visible and releases its locks before it waits for a standby.
    pub(crate) is_visible_before_standby: bool,
}

/// The durability that a commit reaches before it is acknowledged or visible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SynchronousCommit {
    /// In memory only. It is flushed within the dialect's delay.
    Off,
    /// Flushed to the local disk.
    Local,
    /// Also written to a standby's page cache.
    RemoteWrite,
    /// Also flushed to a standby's disk.
    On,
    /// Also visible to queries on a standby.
    RemoteApply,
}

impl SynchronousCommit {
    /// The accepted values, with the default first.
    pub(super) const WORDS: [&str; 5] = ["on", "off", "local", "remote_write", "remote_apply"];

    pub(super) fn named(word: &str) -> Option<Self> {
        Some(match word {
            "on" => SynchronousCommit::On,
            "off" => SynchronousCommit::Off,
            "local" => SynchronousCommit::Local,
            "remote_write" => SynchronousCommit::RemoteWrite,
            "remote_apply" => SynchronousCommit::RemoteApply,
            _ => return None,
        })
    }
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            dialect: &POSTGRES,
            isolation: Isolation::ReadCommitted,
            deadlock_timeout: Duration::from_secs(1),
            lock_timeout: Duration::ZERO,
            statement_timeout: Duration::ZERO,
            idle_in_transaction_session_timeout: Duration::ZERO,
            idle_session_timeout: Duration::ZERO,
            client_connection_check_interval: Duration::ZERO,
            keepalives_idle: Duration::from_secs(7_200),
            user_timeout: Duration::ZERO,
            synchronous_commit: SynchronousCommit::On,
            buffers_log: false,
            standby_timeout: Duration::ZERO,
            is_visible_before_standby: false,
        }
    }
}

impl Settings {
    /// Applies `SET name = value`. Returns `None` for an unknown setting or an invalid value.
    pub(super) fn set(&mut self, name: &str, value: &Value) -> Option<()> {
        if name == "synchronous_commit" {
            let Value::Text(word) = value else { return None };
            self.synchronous_commit = SynchronousCommit::named(word)?;
            return Some(());
        }
        let field = match name {
            "deadlock_timeout" => &mut self.deadlock_timeout,
            "lock_timeout" => &mut self.lock_timeout,
            "statement_timeout" => &mut self.statement_timeout,
            "idle_in_transaction_session_timeout" => &mut self.idle_in_transaction_session_timeout,
            "idle_session_timeout" => &mut self.idle_session_timeout,
            "client_connection_check_interval" => &mut self.client_connection_check_interval,
            _ => return None,
        };
        let Value::Int(ms) = value else { return None };
        *field = Duration::from_millis(ms.unsigned_abs());
        Some(())
    }
}
