//! Everything that one run depends on.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_checker::history::{FenceMode, JobId, RestartPolicy, RetryPolicy};
use fencepost_sim::EngineKind;
use fencepost_sim::fault::{Fault, What};

use crate::base::setting::Settings;
use crate::client::lock::LockInfo;
use crate::resources::fence::{self, Fence};
use crate::workload::WorkloadInfo;

/// The same run up to a moment, and from there on another luck: whatever is random is drawn anew, and no other fault begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn {
    /// When, in true time.
    pub at: Duration,
    /// Which luck: any number but 0.
    pub luck: u64,
}

/// Everything that a run depends on.
#[derive(Clone, Debug)]
pub struct RunConfig {
    /// What runs the world.
    pub engine: EngineKind,
    /// The seed of all randomness.
    pub seed: u64,
    /// The lock, and how its client uses it.
    pub lock: &'static LockInfo,
    /// What the ledger checks.
    pub fence: FenceMode,
    /// What the workers do.
    pub workload: &'static WorkloadInfo,
    /// How many clients there are: one worker each, on a machine of its own.
    pub clients: u32,
    /// How many jobs each of them does.
    pub jobs: u32,
    /// How long a grant lasts.
    pub lease: Duration,
    /// How often a client that renews does so within one lease.
    pub renewals: u32,
    /// How long the work of a job takes.
    pub work: RangeInclusive<Duration>,
    /// How long a client waits between attempts to acquire.
    pub retry: RangeInclusive<Duration>,
    /// Latency of every link, one way.
    pub latency: RangeInclusive<Duration>,
    /// How long a client waits for the reply to a request.
    pub timeout: Duration,
    /// How long it is from one tick to the next.
    pub tick_every: Duration,
    /// How long the lock of a scheduled task is held at least.
    pub lock_at_least: Duration,
    /// How often a client tries a job before it gives it up.
    pub attempts: u32,
    /// How long a client goes on with a job while a service does not answer, before it gives it up.
    pub give_up_after: Duration,
    /// What a client does after a write or charge without an answer.
    pub retry_writes: RetryPolicy,
    /// What a restarted client does with the job whose write was in flight.
    pub restart: RestartPolicy,
    /// How long the ledger's disk takes to make a change durable.
    pub fsync: RangeInclusive<Duration>,
    /// How much the clocks of each node gain, in parts per million.
    pub drift_ppm: RangeInclusive<i64>,
    /// How far off the wall clock of each node is at the start, in nanoseconds.
    pub clock_offset_ns: RangeInclusive<i64>,
    /// What a job debits.
    pub amount: i64,
    /// What the ledger starts with.
    pub balance: i64,
    /// After how much simulated time a run is cut off.
    pub limit: Duration,
    /// Whether its luck turns on the way: to ask what else could have come of a moment.
    pub turn: Option<Turn>,
    /// What goes wrong, in the order in which results name it.
    pub faults: Vec<Fault>,
    /// What only the locks of this family have to set.
    pub settings: Settings,
    /// What makes the ledger's fence: [`fence::fence`], except in tests that plant a broken one.
    pub make_fence: fn(FenceMode) -> Box<dyn Fence>,
}

impl RunConfig {
    /// What a scenario file changes: three clients, a Redis lock, a calm world.
    pub fn new(
        seed: u64,
        lock: &'static LockInfo,
        workload: &'static WorkloadInfo,
        fence: FenceMode,
    ) -> Self {
        let (ms, us) = (Duration::from_millis, Duration::from_micros);
        RunConfig {
            engine: EngineKind::Native,
            seed,
            lock,
            fence,
            workload,
            clients: 3,
            jobs: 4,
            lease: Duration::from_secs(10),
            renewals: 3,
            work: ms(500)..=ms(4000),
            retry: ms(50)..=ms(150),
            latency: us(100)..=us(300),
            timeout: Duration::from_secs(1),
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
            turn: None,
            faults: Vec::new(),
            settings: Settings::default(),
            make_fence: fence::fence,
        }
    }

    /// Whether what disks say is true, as far as the schedule goes.
    pub fn trusts_disks(&self) -> bool {
        let breaks_trust =
            |what: &What| matches!(what, What::LyingFsync | What::FailingFsync | What::RestoreBackup);
        !self.faults.iter().any(|fault| breaks_trust(&fault.what))
    }

    /// How often the client renews its lease; never if it does not.
    pub fn renew_every(&self) -> Option<Duration> {
        self.lock.renews.then(|| self.lease / self.renewals)
    }

    /// How long a client waits for the slow service: as long as its work may take, and for the messages.
    pub(crate) fn call_timeout(&self) -> Duration {
        self.work.end().saturating_add(self.timeout)
    }

    /// How many different jobs all clients together have to do.
    pub fn planned_jobs(&self) -> u64 {
        let clients = if self.workload.shares_jobs { 1 } else { self.clients };
        u64::from(clients) * u64::from(self.jobs)
    }

    /// The jobs of a client: its own, or those that all clients go through.
    pub(crate) fn jobs_of(&self, client: u32) -> Vec<JobId> {
        let jobs = u64::from(self.jobs);
        let first = if self.workload.shares_jobs { 1 } else { u64::from(client) * jobs + 1 };
        (first..first + jobs).map(JobId).collect()
    }
}
