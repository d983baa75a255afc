//! Holds the tables against what the models do.

use std::time::Duration;

use fencepost_checker::history::{Entry, FenceMode};
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Target, Trigger};

use super::*;
use crate::base::setting::{READ, SettingKind};
use crate::catalogue::{WORKLOADS, built_in_locks, libraries};
use crate::harness::advice::Hazard;
use crate::harness::run::run_compact;

const SECOND: i64 = 1_000_000_000;

fn locks() -> impl Iterator<Item = &'static LockInfo> {
    built_in_locks().chain(libraries().iter().map(|library| &library.lock))
}

fn config(lock: &'static LockInfo) -> RunConfig {
    let base = RunConfig::new(1, lock, &WORKLOADS[0], FenceMode::Off);
    RunConfig { jobs: 2, limit: Duration::from_secs(100), ..base }
}

/// Returns the histories of a lock under faults that bring its timers and its durability into play.
fn histories(config: &RunConfig) -> Vec<Vec<Entry>> {
    let faults = [
        (FaultKind::Pause { cause: PauseCause::Gc }, "holder", Some(40 * SECOND)),
        (FaultKind::PowerOff, "holder", None),
        (FaultKind::PowerOff, "server", Some(2 * SECOND)),
        (FaultKind::Isolate, "server", Some(40 * SECOND)),
    ];
    let run = |(kind, role, duration_ns): (_, &str, _)| {
        let trigger = Trigger::Event { name: "grant".to_owned(), occurrence: 2, after_ns: SECOND / 10 };
        let faults = vec![Fault { kind, target: Target::Role(role.to_owned()), trigger, duration_ns }];
        run_compact(&RunConfig { faults, ..config.clone() }).entries
    };
    faults.into_iter().map(run).collect()
}

/// Asserts that no setting which a lock is said to ignore changes its history. Returns the number of those settings.
fn assert_ignores(lock: &'static LockInfo) -> usize {
    let (mut changed, mut names) = (config(lock), Vec::new());
    for setting in
        lock.family.settings.iter().filter(|setting| why_ignored(&config(lock), setting.name).is_some())
    {
        let other = if setting.kind == SettingKind::Duration { 3 * SECOND } else { setting.allowed.1 };
        changed.settings.set(setting, other, other);
        names.push(setting.name);
    }
    assert!(
        names.is_empty() || histories(&changed) == histories(&config(lock)),
        "{} uses one of {names:?}",
        lock.name
    );
    names.len()
}

#[test]
fn a_setting_that_is_said_to_be_ignored_changes_no_history() {
    assert!(locks().map(assert_ignores).sum::<usize>() > 0);
}

#[test]
fn the_model_reads_every_other_setting() {
    for lock in locks() {
        let config = RunConfig { limit: Duration::from_secs(5), ..config(lock) };
        READ.take();
        run_compact(&config);
        let read = READ.take();
        for setting in lock.family.settings.iter().filter(|setting| !read.contains(setting.name)) {
            assert!(
                why_ignored(&config, setting.name).is_some(),
                "{} never reads {}",
                lock.name,
                setting.name
            );
        }
    }
}

#[test]
fn each_setting_has_one_entry() {
    for advice in all() {
        assert_eq!(all().filter(|other| other.setting.name == advice.setting.name).count(), 1, "{advice:?}");
    }
}

#[test]
fn the_released_profiles_agree_with_the_tables() {
    for lock in locks() {
        for safeguard in lock.profile().safeguards {
            let hazard = if safeguard.is_for_failover { Hazard::AsyncReplication } else { Hazard::Crash };
            let SettingKind::Choice(words) = safeguard.setting.kind else { panic!("{safeguard:?}") };
            let safe = on(safeguard.setting).and_then(|advice| advice.safe_values(hazard));
            assert_eq!(safe, Some(&[words[safeguard.value as usize]][..]), "{}", lock.name);
        }
    }
}
