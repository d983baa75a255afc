//! Turns the server settings that a lock's profile declares into changes.

use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::config::RunConfig;

use crate::execution::trial::Change;
use crate::syntax::quantity::written_duration;

/// Returns the change with which acknowledged commits survive a failover, or else a crash. Returns `None` if they
/// already do, or if the lock declares no such setting.
pub(crate) fn missing(config: &RunConfig, is_for_failover: bool) -> Option<Change> {
    let all = config.lock.profile().safeguards.iter();
    let unmet = all.filter(|it| it.is_for_failover == is_for_failover && !it.is_met(&config.settings));
    let mut changes = Vec::from_iter(unmet.map(|it| set(it.setting, it.value)));
    if changes.len() > 1 { Some(Change::All(changes)) } else { changes.pop() }
}

/// Returns `true` if every commit waits for a replica, however long that takes.
pub(crate) fn waits_for_replica(config: &RunConfig) -> bool {
    config.lock.profile().safeguards.iter().any(|it| it.is_for_failover) && missing(config, true).is_none()
}

/// Returns the change that lets an idle session last, which a server's default does.
pub(crate) fn no_idle_limit(lock: &LockInfo) -> Option<Change> {
    lock.profile().idle_setting.map(|it| set(it, it.default.1))
}

fn set(setting: &Setting, value: i64) -> Change {
    let written = match setting.kind {
        SettingKind::Choice(words) => words[value as usize].to_owned(),
        SettingKind::Duration => written_duration(value),
        SettingKind::Count => value.to_string(),
    };
    Change::Set(setting.name, written)
}
