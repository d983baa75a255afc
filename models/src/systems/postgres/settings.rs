//! What a session can be set to, with PostgreSQL's defaults.

use std::time::Duration;

use super::value::Value;

/// The settings of a session. A time of nothing is never.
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

/// How far a commit has come when its client is told, or others see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SynchronousCommit {
    /// No further than the memory of the server, which writes it down within 600 ms.
    Off,
    /// It is on the disk.
    Local,
    /// The kernel of a standby has it, too.
    RemoteWrite,
    /// The disk of a standby has it.
    On,
    /// Who reads from that standby sees it.
    RemoteApply,
}

impl SynchronousCommit {
    /// The words for it, the default first.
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
    /// `SET name = value`. Nothing comes out if there is no such setting.
    pub(super) fn set(&mut self, name: &str, value: &Value) -> Option<()> {
        if name == "synchronous_commit" {
            let Value::Text(word) = value else { return None };
            self.synchronous_commit = SynchronousCommit::named(word)?;
            return Some(());
        }
        let place = match name {
            "deadlock_timeout" => &mut self.deadlock_timeout,
            "lock_timeout" => &mut self.lock_timeout,
            "statement_timeout" => &mut self.statement_timeout,
            "idle_in_transaction_session_timeout" => &mut self.idle_in_transaction_session_timeout,
            "idle_session_timeout" => &mut self.idle_session_timeout,
            "client_connection_check_interval" => &mut self.client_connection_check_interval,
            _ => return None,
        };
        let Value::Int(ms) = value else { return None };
        *place = Duration::from_millis(ms.unsigned_abs());
        Some(())
    }
}
