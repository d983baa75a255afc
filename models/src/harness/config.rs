//! The configuration of a run.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_checker::history::{FenceMode, JobId, RestartPolicy, RetryPolicy};
use fencepost_sim::EngineKind;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::base::setting::Settings;
use crate::client::lock::LockInfo;
use crate::resources::fence::Fence;
use crate::workload::WorkloadInfo;

/// A point at which a run is reseeded. The run is unchanged before it, and no new fault begins after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reseed {
    /// The true time of the reseeding.
    pub at: Duration,
    /// The seed of the continuation. Must not be 0.
    pub seed: u64,
}

/// The inputs that fully determine a run.
#[derive(Clone, Debug)]
pub struct RunConfig {
    /// The simulation engine.
    pub engine: EngineKind,
    /// The seed of all randomness.
    pub seed: u64,
    /// The lock and its client variant.
    pub lock: &'static LockInfo,
    /// The ledger's fence mode.
    pub fence: FenceMode,
    /// The workload.
    pub workload: &'static WorkloadInfo,
    /// The number of clients. Each runs one worker on its own host.
    pub clients: u32,
    /// The number of jobs per client, or in total if the workload shares its jobs.
    pub jobs: u32,
    /// The lease duration.
    pub lease: Duration,
    /// The number of renewals per lease duration, for clients that renew. 0 stands for the client's own interval.
    /// [`renew_every`](Self::renew_every) returns the result.
    pub renewals: u32,
    /// The duration of a job's work.
    pub work: RangeInclusive<Duration>,
    /// The delay between acquire attempts.
    pub retry: RangeInclusive<Duration>,
    /// The one-way latency of every link.
    pub latency: RangeInclusive<Duration>,
    /// The client's request timeout. At its default, a library keeps its [own](Self::request_timeout) for the lock
    /// service.
    pub timeout: Duration,
    /// The interval between ticks of a scheduled task.
    pub tick_every: Duration,
    /// The minimum time for which a scheduled task holds its lock.
    pub lock_at_least: Duration,
    /// The maximum number of attempts per job.
    pub attempts: u32,
    /// The time for which a client retries an unresponsive service before it gives up the job.
    pub give_up_after: Duration,
    /// The policy for retrying an indeterminate write or charge.
    pub retry_writes: RetryPolicy,
    /// The policy for a job whose write was in flight when the client restarted.
    pub restart: RestartPolicy,
    /// The fsync latency of the ledger's disk.
    pub fsync: RangeInclusive<Duration>,
    /// The clock drift of each node, in parts per million. Positive means fast.
    pub drift_ppm: RangeInclusive<i64>,
    /// The initial offset of each node's wall clock, in nanoseconds.
    pub clock_offset_ns: RangeInclusive<i64>,
    /// The amount that each job debits.
    pub amount: i64,
    /// The ledger's initial balance.
    pub balance: i64,
    /// The time limit of the run, in simulated time.
    pub limit: Duration,
    /// An optional reseeding, to explore other continuations of the same prefix.
    pub reseed: Option<Reseed>,
    /// The faults to inject. Results list them in this order.
    pub faults: Vec<Fault>,
    /// The settings of the lock's family, and those of the client's [`behaviour`](crate::catalogue::behaviour).
    pub settings: Settings,
    /// The constructor of the ledger's fence: [`fence`](crate::resources::fence::fence), except in tests that inject a broken one.
    pub make_fence: fn(FenceMode) -> Box<dyn Fence>,
}

impl RunConfig {
    /// Returns `true` if the schedule has no lying fsync, failing fsync or backup restore.
    pub fn trusts_disks(&self) -> bool {
        let breaks_trust = |what: &FaultKind| {
            matches!(what, FaultKind::LyingFsync | FaultKind::FailingFsync | FaultKind::RestoreBackup)
        };
        !self.faults.iter().any(|fault| breaks_trust(&fault.kind))
    }

    /// Returns `true` if a clock can differ from the true time.
    pub(crate) fn has_wrong_clocks(&self) -> bool {
        use FaultKind::{ClockRamp, ClockRate, ClockSlew, ClockStep, ClockStrobe};
        let moves_clock = |fault: &Fault| {
            matches!(
                fault.kind,
                ClockStep { .. }
                    | ClockRate { .. }
                    | ClockRamp { .. }
                    | ClockSlew { .. }
                    | ClockStrobe { .. }
            )
        };
        self.drift_ppm != (0..=0) || self.clock_offset_ns != (0..=0) || self.faults.iter().any(moves_clock)
    }

    /// Returns the timeout of a downstream call: the longest work duration plus the request timeout.
    pub(crate) fn call_timeout(&self) -> Duration {
        self.work.end().saturating_add(self.timeout)
    }

    /// Returns the number of distinct jobs across all clients.
    pub fn planned_jobs(&self) -> u64 {
        let clients = if self.workload.shares_jobs { 1 } else { self.clients };
        u64::from(clients) * u64::from(self.jobs)
    }

    /// Returns the jobs of `client`, which are the same for all clients if the workload shares them.
    pub(crate) fn jobs_of(&self, client: u32) -> Vec<JobId> {
        let jobs = u64::from(self.jobs);
        let first = if self.workload.shares_jobs { 1 } else { u64::from(client) * jobs + 1 };
        (first..first + jobs).map(JobId).collect()
    }
}
