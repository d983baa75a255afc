//! Lets a custom lock keep its name, and those of its settings, if a later version gave them to built-in ones.
//!
//! Once such a lock is installed, the name refers to it or its setting, as it did before. The built-in locks then run
//! with the default of their setting.

use super::custom;
use crate::base::setting::Setting;
use crate::client::lock::LockInfo;
use crate::harness::requests::{OWNER_SCOPE, REQUEST_TIMEOUT, RESENDS};

/// The built-in settings whose names a custom lock could use in a release.
pub(super) static ADDED: [Setting; 3] = [REQUEST_TIMEOUT, RESENDS, OWNER_SCOPE];

/// The built-in locks whose names a custom lock or family could use in a release.
pub(super) const ADDED_LOCKS: [&str; 2] = ["zookeeper-latch", "zookeeper-latch-old-session"];

/// Returns `true` if an installed lock or family has the name of this built-in lock.
pub(super) fn is_hidden(built_in: &LockInfo) -> bool {
    ADDED_LOCKS.contains(&built_in.name)
        && custom::installed_locks().any(|it| [it.name, it.family.name].contains(&built_in.name))
}

/// Returns `true` if an installed lock has replaced the built-in parameter `name` with a setting of its own.
pub fn is_taken_over(name: &str) -> bool {
    added(name).and_then(replacement).is_some()
}

/// Returns `false` if the parameter with the name of `setting` stands for a different setting.
pub fn is_addressable(setting: &Setting) -> bool {
    added(setting.name).is_none_or(|built_in| replacement(built_in).unwrap_or(built_in) == setting)
}

fn added(name: &str) -> Option<&'static Setting> {
    ADDED.iter().find(|it| it.name == name)
}

fn replacement(built_in: &Setting) -> Option<&'static Setting> {
    let mut settings = custom::installed_locks().flat_map(|lock| lock.family.settings);
    settings.find(|it| it.name == built_in.name && *it != built_in)
}
