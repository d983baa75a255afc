//! A test case in a form that can be printed and stored.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_models::catalogue;
use fencepost_models::harness::behaviour::DATA;
use fencepost_models::harness::config::{Reseed, RunConfig};
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};
use serde::{Deserialize, Serialize};

/// No fault begins after this time.
const LAST_FAULT: Duration = Duration::from_secs(60);

/// The start of the latecomer. Temporary faults end by 100 s, and TCP backs off for up to 120 s.
pub const RECOVERED: Duration = Duration::from_secs(240);

/// Longer default timeouts, such as two hours for TCP keepalive, would postpone recovery beyond the run.
const LONGEST_TIMEOUT_NS: i64 = 60_000_000_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Case {
    pub lock: String,
    pub workload: String,
    pub fence: FenceMode,
    pub restart: RestartPolicy,
    pub retry_writes: RetryPolicy,
    pub seed: u64,
    /// The number of clients, excluding the latecomer.
    pub clients: u32,
    pub lease_s: u64,
    pub fsync_ms: u64,
    pub settings: BTreeMap<String, i64>,
    pub faults: Vec<Fault>,
}

impl Case {
    /// Returns the name of an extra client that starts after the faults, to show whether work resumes.
    pub fn latecomer(&self) -> String {
        format!("client-{}", self.clients + 1)
    }

    pub fn waits_for_fsync(&self) -> bool {
        self.lock.ends_with("waitaof")
    }

    pub fn config(&self) -> RunConfig {
        let (lock, workload) =
            (catalogue::lock(&self.lock).unwrap(), catalogue::workload(&self.workload).unwrap());
        let mut config = RunConfig::new(self.seed, lock, workload, self.fence);
        (config.clients, config.restart, config.retry_writes) =
            (self.clients + 1, self.restart, self.retry_writes);
        (config.lease, config.limit) = (Duration::from_secs(self.lease_s), Duration::from_secs(600));
        config.fsync = Duration::ZERO..=Duration::from_millis(self.fsync_ms);
        config.reseed = Some(Reseed { at: LAST_FAULT, seed: 1 });
        for setting in lock.family.settings.iter().chain([&DATA]) {
            let shortened = (setting.default.1 > LONGEST_TIMEOUT_NS).then_some(LONGEST_TIMEOUT_NS);
            if let Some(value) = self.settings.get(setting.name).copied().or(shortened) {
                config.settings.set(setting, value, value);
            }
        }
        if self.waits_for_fsync() {
            // An acquire can take two seconds.
            config.timeout = Duration::from_secs(5);
            config.lease += Duration::from_secs(2);
        }
        let (target, duration_ns) = (Target::Node(self.latecomer()), Some(RECOVERED.as_nanos() as i64));
        config.faults.clone_from(&self.faults);
        config.faults.push(Fault {
            kind: FaultKind::Kill,
            target,
            trigger: Trigger::Time { ns: 1 },
            duration_ns,
        });
        config
    }

    /// Returns the cases that have one fault or setting fewer.
    pub fn smaller(&self) -> Vec<Case> {
        let mut all = vec![self.clone(); self.faults.len() + self.settings.len()];
        let (by_fault, by_setting) = all.split_at_mut(self.faults.len());
        for (index, case) in by_fault.iter_mut().enumerate() {
            case.faults.remove(index);
        }
        for (name, case) in self.settings.keys().zip(by_setting) {
            case.settings.remove(name);
        }
        all
    }
}
