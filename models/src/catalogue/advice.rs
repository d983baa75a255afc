//! Looks up the systems' advice on their settings.

use super::is_taken_over;
use crate::base::setting::Setting;
use crate::client::lock::LockInfo;
use crate::harness::advice::{Advice, CLIENTS};
use crate::harness::config::RunConfig;
use crate::systems::{chubby, consul, dynamodb, etcd, mysql, postgres, redis};

const TABLES: &[&[Advice]] = &[
    etcd::ADVICE,
    consul::ADVICE,
    chubby::ADVICE,
    postgres::ADVICE,
    postgres::replicated::ADVICE,
    mysql::ADVICE,
    mysql::replicated::ADVICE,
    dynamodb::ADVICE,
];

fn all() -> impl Iterator<Item = &'static Advice> {
    [CLIENTS].iter().chain(redis::ADVICE).chain(TABLES).copied().flatten()
}

/// Returns the advice on a setting. A custom setting has none, even under the name of a built-in one.
pub fn on(setting: &Setting) -> Option<&'static Advice> {
    all().find(|advice| advice.setting == setting)
}

/// Returns the advice on the built-in setting of this name.
pub fn named(name: &str) -> Option<&'static Advice> {
    all().find(|advice| advice.setting.name == name && !is_taken_over(name))
}

/// Returns the advice on the settings of a lock's family, in the order in which to propose them.
pub fn of(lock: &LockInfo) -> impl Iterator<Item = &'static Advice> + use<> {
    let settings = lock.family.settings;
    all().filter(|advice| settings.contains(advice.setting))
}

/// Returns a clause on why a run ignores a setting of its lock's family, or `None` if it does not.
pub fn why_ignored(config: &RunConfig, name: &str) -> Option<String> {
    of(config.lock).find(|advice| advice.setting.name == name)?.why_ignored(config)
}

#[cfg(test)]
mod tests;
