//! Lets a custom name hide the built-in one, so that a new built-in lock never breaks a program.
//!
//! A hidden family takes its locks and libraries with it. A hidden setting keeps its default.

use std::sync::LazyLock;

use super::{LOCKS, custom};
use crate::base::setting::Setting;
use crate::client::lock::{Family, LockInfo};

/// The effect of the installed locks on the built-in ones.
#[derive(Debug)]
pub(super) struct Takeover {
    /// The names of the installed locks and of their families.
    names: Vec<&'static str>,
    /// The custom settings that have the name of a different built-in one.
    replacements: Vec<&'static Setting>,
    /// The built-in settings that those replace, and those of hidden locks only.
    withdrawn: Vec<&'static Setting>,
}

impl Takeover {
    pub(super) fn by(installed: &[&'static LockInfo]) -> Self {
        let names = Vec::from_iter(installed.iter().flat_map(|lock| [lock.name, lock.family.name]));
        let replaces = |custom: &&Setting| {
            built_in_settings().any(|other| other.name == custom.name && other != *custom)
        };
        let replacements = Vec::from_iter(settings(installed.iter().copied()).filter(replaces));
        let is_replaced = |setting: &Setting| replacements.iter().any(|custom| custom.name == setting.name);
        let shown = LOCKS.iter().filter(|lock| !has_any_name(lock, &names));
        let kept = Vec::from_iter(settings(shown).filter(|setting| !is_replaced(setting)));
        let withdrawn = built_in_settings().filter(|setting| !kept.contains(setting)).collect();
        Takeover { names, replacements, withdrawn }
    }
}

fn settings<'l>(locks: impl Iterator<Item = &'l LockInfo>) -> impl Iterator<Item = &'static Setting> {
    locks.flat_map(|lock| lock.family.settings)
}

fn has_any_name(lock: &LockInfo, names: &[&str]) -> bool {
    names.contains(&lock.name) || names.contains(&lock.family.name)
}

/// Returns `true` if an installed lock has hidden a built-in lock, or a client that is placed on its family.
pub(super) fn is_hidden(built_in: &LockInfo) -> bool {
    has_any_name(built_in, &custom::takeover().names)
}

pub(super) fn is_built_in_setting(setting: &Setting) -> bool {
    built_in_settings().any(|built_in| built_in == setting)
}

/// Returns `true` for a built-in family or a copy of one, but not for a custom family of the same name.
pub fn is_built_in(family: &Family) -> bool {
    LOCKS.iter().any(|lock| is_alike(lock.family, family))
}

/// Compares everything but the entry points, which have an address in each crate that names them.
pub(super) fn is_alike(a: &Family, b: &Family) -> bool {
    (a.name, a.fault_targets, a.settings) == (b.name, b.fault_targets, b.settings)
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
        || built_in_settings().all(|built_in| built_in.name != setting.name || built_in == setting),
        |custom| *custom == setting,
    )
}

/// Returns the settings of the built-in families, once each.
fn built_in_settings() -> impl Iterator<Item = &'static Setting> {
    static ALL: LazyLock<Vec<&Setting>> = LazyLock::new(|| {
        let mut all = Vec::from_iter(settings(LOCKS.iter()));
        all.sort_by_key(|setting| setting.name);
        all.dedup();
        all
    });
    ALL.iter().copied()
}
