//! Session settings, with PostgreSQL's defaults.

use std::time::Duration;

use super::value::Value;

/// The settings of a session. A zero duration disables a timeout.
#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    pub(super) deadlock_timeout: Duration,
    pub(super) lock_timeout: Duration,
    pub(super) statement_timeout: Duration,
    pub(super) idle_in_transaction_session_timeout: Duration,
    pub(super) idle_session_timeout: Duration,
    pub(super) client_connection_check_interval: Duration,
    /// `tcp_keepalives_idle`
    pub(super) keepalives_idle: Duration,
    /// `tcp_user_timeout`
    pub(super) user_timeout: Duration,
    pub(super) synchronous_commit: SynchronousCommit,
}

/// The durability that a commit reaches before it is acknowledged or visible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SynchronousCommit {
    /// In memory only. It is flushed within 600 ms.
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
            deadlock_timeout: Duration::from_secs(1),
            lock_timeout: Duration::ZERO,
            statement_timeout: Duration::ZERO,
            idle_in_transaction_session_timeout: Duration::ZERO,
            idle_session_timeout: Duration::ZERO,
            client_connection_check_interval: Duration::ZERO,
            keepalives_idle: Duration::from_secs(7_200),
            user_timeout: Duration::ZERO,
            synchronous_commit: SynchronousCommit::On,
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
