//! Helpers that configure a run, analyse it and search its history.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_checker::history::{Event, FenceMode};
use fencepost_checker::{Analysis, analyse};
use fencepost_models::base::setting::Setting;
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};

/// Returns the default run of a lock and a workload from the catalogue.
pub fn run_config(seed: u64, lock: &str, workload: &str, fence: FenceMode) -> RunConfig {
    RunConfig::new(seed, catalogue::lock(lock).unwrap(), catalogue::workload(workload).unwrap(), fence)
}

/// Returns the default run of a lock, with the ledger workload and no fence.
pub fn unfenced_ledger(seed: u64, lock: &str) -> RunConfig {
    run_config(seed, lock, "ledger", FenceMode::Off)
}

pub fn exactly_ms(ms: u64) -> RangeInclusive<Duration> {
    Duration::from_millis(ms)..=Duration::from_millis(ms)
}

pub fn exactly_s(seconds: u64) -> RangeInclusive<Duration> {
    Duration::from_secs(seconds)..=Duration::from_secs(seconds)
}

fn family_setting(config: &RunConfig, name: &str) -> &'static Setting {
    config.lock.family.settings.iter().find(|setting| setting.name == name).expect(name)
}

/// Fixes a setting of the lock's family at one value. Durations are in nanoseconds.
pub fn set(config: &mut RunConfig, name: &str, value: i64) {
    config.settings.set(family_setting(config, name), value, value);
}

/// Selects an option of a setting of the lock's family.
pub fn choose(config: &mut RunConfig, name: &str, option: &str) {
    config.settings.choose(family_setting(config, name), option);
}

pub fn analysis_of(output: &RunOutput) -> Analysis {
    analyse(&output.header, &output.entries).expect("the history does not contradict itself")
}

pub fn analysed(config: &RunConfig) -> (RunOutput, Analysis) {
    let output = run(config);
    let analysis = analysis_of(&output);
    (output, analysis)
}

/// Like [`analysed`], but requires every fault to fire, so that a test cannot pass because nothing happened.
pub fn judged(config: &RunConfig) -> (RunOutput, Analysis) {
    let (output, analysis) = analysed(config);
    assert!(output.faults_fired.iter().all(|fired| *fired), "every fault of a test fires");
    (output, analysis)
}

pub fn events(output: &RunOutput) -> impl Iterator<Item = &Event> {
    output.entries.iter().map(|entry| &entry.event)
}

/// Returns the times of the matching events.
pub fn times_ns(output: &RunOutput, is_match: impl Fn(&Event) -> bool) -> Vec<u64> {
    output.entries.iter().filter(|entry| is_match(&entry.event)).map(|entry| entry.time_ns).collect()
}

/// Returns the whole seconds at which the matching events occurred.
pub fn times_s(output: &RunOutput, is_match: impl Fn(&Event) -> bool) -> Vec<u64> {
    times_ns(output, is_match).into_iter().map(|ns| ns / 1_000_000_000).collect()
}
