//! Resolves the lock names that scenario files and flags use.

use fencepost_models::catalogue::{self, ALIASES};
use fencepost_models::client::lock::LockInfo;

/// Returns the lock with this name or, if there is none, the locks of that family: `redis` is one lock, `redis*` is
/// the family.
pub fn locks_named(name: &str) -> Vec<&'static LockInfo> {
    if let Some(lock) = catalogue::lock(name) {
        return vec![lock];
    }
    let family = catalogue::canonical_name(name.strip_suffix('*').unwrap_or(name));
    catalogue::locks().into_iter().filter(|lock| lock.family.name == family).collect()
}

/// Returns a test of whether `name` is that of a lock or of its family. Unlike [`locks_named`], a family includes its
/// libraries.
pub(crate) fn covered_by(name: &str) -> impl Fn(&LockInfo) -> bool + use<> {
    let (is_family, named) = (catalogue::lock(name).is_none(), locks_named(name));
    move |lock| named.iter().any(|named| *named == lock || is_family && named.family == lock.family)
}

/// Returns every lock name and alias.
pub(crate) fn all() -> Vec<&'static str> {
    catalogue::locks()
        .into_iter()
        .map(|lock| lock.name)
        .chain(ALIASES.iter().map(|(alias, _)| *alias))
        .collect()
}

/// Returns the flag that selects a lock or library by name.
pub fn lock_flag(name: &str) -> String {
    let is_library = catalogue::lock(name).is_some_and(|lock| catalogue::base_lock(lock) != lock);
    format!("--{} {name}", if is_library { "library" } else { "lock" })
}
