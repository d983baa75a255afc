//! Lets a custom lock keep its names if a later version gave them to built-in locks, families or settings.
//!
//! Once such a lock is installed, each name means what it did before:
//!
//! - A built-in family that is not [`released`] is hidden, with its locks, libraries and settings, if the custom lock uses
//!   any name of that family.
//! - In a released family, only the newer lock is hidden, or the newer setting keeps its default.

use std::sync::LazyLock;

use super::{LOCKS, custom, released};
use crate::base::setting::Setting;
use crate::client::lock::{Family, LockInfo};

/// The effect of the installed locks on the built-in ones.
#[derive(Debug)]
pub(super) struct Takeover {
    /// The names of the hidden locks.
    hidden: Vec<&'static str>,
    /// The hidden families.
    families: Vec<&'static Family>,
    /// The custom settings that have the name of a different built-in one.
    replacements: Vec<&'static Setting>,
    /// The built-in settings that those replace, and those of hidden families only.
    withdrawn: Vec<&'static Setting>,
}

impl Takeover {
    pub(super) fn by(installed: &[&'static LockInfo]) -> Self {
        let is_used = |name| installed.iter().any(|lock| lock.name == name || lock.family.name == name);
        let replacements: Vec<_> = settings(installed.iter().copied())
            .filter(|custom| {
                added().iter().any(|built_in| built_in.name == custom.name && built_in != custom)
            })
            .collect();
        let is_replaced = |setting: &Setting| replacements.iter().any(|custom| custom.name == setting.name);
        // A setting that a released family also has is no reason to hide a recent one.
        let shared: Vec<_> = settings(LOCKS.iter().filter(|lock| !is_recent(lock.family))).collect();
        let collides = |lock: &&LockInfo| {
            let Family { name, settings, .. } = *lock.family;
            is_used(lock.name)
                || is_used(name)
                || settings.iter().any(|setting| is_replaced(setting) && !shared.contains(&setting))
        };
        let families: Vec<_> = LOCKS
            .iter()
            .filter(|lock| is_recent(lock.family))
            .filter(collides)
            .map(|lock| lock.family)
            .collect();
        let (hidden, shown): (Vec<_>, Vec<_>) =
            LOCKS.iter().partition(|lock| is_used(lock.name) || families.contains(&lock.family));
        let kept: Vec<_> = settings(shown.into_iter()).filter(|setting| !is_replaced(setting)).collect();
        let withdrawn = added().iter().copied().filter(|setting| !kept.contains(setting)).collect();
        Takeover { hidden: hidden.iter().map(|lock| lock.name).collect(), families, replacements, withdrawn }
    }
}

fn settings<'l>(locks: impl Iterator<Item = &'l LockInfo>) -> impl Iterator<Item = &'static Setting> {
    locks.flat_map(|lock| lock.family.settings)
}

/// Returns `true` if an installed lock has hidden a built-in lock, or a client that is placed on its family.
pub(super) fn is_hidden(built_in: &LockInfo) -> bool {
    let Takeover { hidden, families, .. } = custom::takeover();
    hidden.contains(&built_in.name) || families.contains(&built_in.family)
}

/// Returns `true` if `setting` is a built-in one whose name a custom lock may use for another.
pub(super) fn yields_its_name(setting: &Setting) -> bool {
    added().contains(&setting)
}

/// Returns `true` for a built-in family or a copy of one, but not for a custom family of the same name.
pub fn is_built_in(family: &Family) -> bool {
    LOCKS.iter().any(|lock| is_alike(lock.family, family))
}

/// Compares everything but the entry points, which have an address in each crate that names them.
pub(super) fn is_alike(a: &Family, b: &Family) -> bool {
    (a.name, a.fault_targets, a.settings) == (b.name, b.fault_targets, b.settings)
}

/// Returns `true` for a built-in family whose names were free in a release that had custom locks.
pub fn is_recent(built_in: &Family) -> bool {
    !released::has_family(built_in.name)
}

/// Returns `true` if an installed lock has replaced the built-in parameter `name` with a setting of its own, or has hidden
/// every family that declares it.
pub fn is_taken_over(name: &str) -> bool {
    custom::takeover().withdrawn.iter().any(|setting| setting.name == name)
}

/// Returns `false` if the parameter with the name of `setting` stands for a different setting.
pub fn is_addressable(setting: &Setting) -> bool {
    let replacement = custom::takeover().replacements.iter().find(|custom| custom.name == setting.name);
    replacement.map_or_else(
        // A lock that is not installed has no parameter, even if a built-in one has the name of its setting.
        || added().iter().all(|built_in| built_in.name != setting.name || *built_in == setting),
        |custom| *custom == setting,
    )
}

/// Returns the built-in settings that [yield their names](yields_its_name), once each.
fn added() -> &'static [&'static Setting] {
    static ADDED: LazyLock<Vec<&Setting>> = LazyLock::new(|| {
        let mut added: Vec<_> = settings(LOCKS.iter()).collect();
        added.sort_by_key(|setting| setting.name);
        added.dedup();
        added.retain(|setting| !released::has_setting(setting.name));
        added
    });
    &ADDED
}
