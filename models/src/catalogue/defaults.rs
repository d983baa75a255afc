//! The default configuration of a run, which depends on the lock or library.

use std::time::Duration;

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_sim::EngineKind;

use super::Library;
use crate::base::setting::Settings;
use crate::client::lock::LockInfo;
use crate::harness::config::RunConfig;
use crate::resources::fence;
use crate::workload::WorkloadInfo;

impl RunConfig {
    /// Creates the default configuration, with three clients and no faults. A library has its own defaults.
    pub fn new(
        seed: u64,
        lock: &'static LockInfo,
        workload: &'static WorkloadInfo,
        fence: FenceMode,
    ) -> Self {
        let (ms, us) = (Duration::from_millis, Duration::from_micros);
        let mut config = RunConfig {
            engine: EngineKind::Native,
            seed,
            lock,
            fence,
            workload,
            clients: 3,
            jobs: 4,
            lease: Duration::from_secs(10),
            renewals: if lock.profile().renewal_interval.is_some() { 0 } else { 3 },
            work: ms(500)..=ms(4000),
            retry: ms(50)..=ms(150),
            latency: us(100)..=us(300),
            timeout: crate::harness::requests::DEFAULT_TIMEOUT,
            tick_every: Duration::from_secs(10),
            lock_at_least: Duration::ZERO,
            attempts: 100,
            give_up_after: Duration::from_secs(90),
            retry_writes: RetryPolicy::Never,
            restart: RestartPolicy::Forget,
            fsync: us(200)..=ms(1),
            drift_ppm: 0..=0,
            clock_offset_ns: 0..=0,
            amount: 120,
            balance: 100_000,
            limit: Duration::from_secs(600),
            reseed: None,
            faults: Vec::new(),
            settings: Settings::default(),
            make_fence: fence::fence,
        };
        if let Some(library) = Library::of(lock) {
            library.apply_defaults(&mut config);
        }
        config
    }
}
