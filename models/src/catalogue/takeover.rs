//! Lets a custom lock keep a setting whose name a later version gave to a built-in one.
//!
//! Once such a lock is installed, the name refers to its setting in files and in `--set`, as it did before. The built-in
//! locks then run with the default of theirs.

use super::custom;
use crate::base::setting::Setting;
use crate::harness::requests::{OWNER_SCOPE, REQUEST_TIMEOUT, RESENDS};

/// The built-in settings whose names a custom lock could use in a release.
pub(super) static ADDED: [Setting; 3] = [REQUEST_TIMEOUT, RESENDS, OWNER_SCOPE];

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
