//! Runs the rows and seeds of a plan, several at once, and checks their histories.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Barrier, Mutex, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::definition::measurement::Measurement;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::{Results, Row, RowResult, Scenario};
use fencepost_servers::process::{self, lock};
use fencepost_servers::server::{Cluster, Kind};

use crate::error::Error;
use crate::live::control::Control;
use crate::live::expiry::has_outlived_lease;
use crate::live::plan::Plan;
use crate::live::run::{self, Errors, Recording};
use crate::live::{notes, predict};
use crate::testbed::{Pool, Testbed, cancellable, start_servers};

/// The counts that need a view of the inside of the service or library.
pub const UNOBSERVED: &[&str] =
    &["double_grants", "double_grant_ms", "locks_lost", "stuck_ms", "blocked_ms", "acquire_attempts"];

/// The time for the control and the runs, if no number of seeds is given.
const BUDGET: Duration = Duration::from_secs(45);
/// The largest default number of seeds.
const SEEDS_MAX: u64 = 30;

/// The runs of a plan, for a client that passed the control.
#[derive(Debug)]
pub struct Batch<'a> {
    plan: &'a Plan,
    control: Control,
    scenario: Scenario,
    rows: Vec<Row>,
    first_seed: u64,
    seeds: u64,
    /// The number of runs at a time.
    parallel: usize,
    /// The time after which no further seed starts, unless the seeds were given.
    cutoff: Option<Duration>,
}

/// The progress of a batch. Runs are numbered by seed, then by row.
struct Queue<'a> {
    started: Instant,
    next: AtomicU64,
    finished: Mutex<Vec<FinishedRun>>,
    error: OnceLock<process::Error>,
    stop: Option<&'a AtomicBool>,
    progress: &'a (dyn Fn() + Sync),
}

struct FinishedRun {
    row: Row,
    seed: u64,
    recording: Recording,
}

impl Queue<'_> {
    fn is_cancelled(&self) -> bool {
        self.error.get().is_some() || self.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
    }

    /// Keeps the first error. After a cancellation, errors only come from killed adapters.
    fn report(&self, outcome: process::Result<()>) {
        if let Some(error) = outcome.err().filter(|_| !self.is_cancelled()) {
            self.error.get_or_init(|| error);
        }
    }
}

impl<'a> Batch<'a> {
    /// Selects the rows that the client supports. Unless it is given, the number of `parallel` runs follows from the
    /// number of `processors`.
    ///
    /// # Errors
    /// Fails if a selected fence needs tokens and the client has none.
    pub fn new(
        plan: &'a Plan,
        control: Control,
        parallel: Option<usize>,
        processors: usize,
    ) -> Result<Self, Error> {
        let (scenario, selection) = plan.select(control.lock(plan.subject.model()))?;
        let rows: Vec<Row> = selection.rows.iter().map(|(row, _)| *row).collect();
        let parallel = parallel.unwrap_or(default_parallelism(plan, processors));
        let run_times: Vec<Duration> =
            rows.iter().map(|row| expected_time(plan, &scenario.run_config(*row, 0))).collect();
        let per_seed = run_times.iter().sum::<Duration>() / parallel as u32;
        let remaining = BUDGET.saturating_sub(control.took);
        let (seeds, cutoff) = if plan.filter.seed.or(plan.filter.seeds).is_some() {
            let (_, seeds) = selection.rows[0];
            (seeds, None)
        } else {
            let seeds = (remaining.div_duration_f64(per_seed) as u64).clamp(1, SEEDS_MAX);
            // The last seed must start early enough for its runs to end within the budget.
            let last_seed_takes = run_times.into_iter().fold(per_seed, Duration::max);
            (seeds, Some(remaining.saturating_sub(last_seed_takes)))
        };
        let parallel = (seeds * rows.len() as u64).min(parallel as u64) as usize;
        Ok(Batch { plan, control, scenario, rows, first_seed: selection.first_seed, seeds, parallel, cutoff })
    }

    /// Returns the number of planned runs.
    pub fn runs(&self) -> u64 {
        self.seeds * self.rows.len() as u64
    }

    /// Records and checks the runs, calling `progress` after each, and simulates them for comparison. Returns the
    /// scaled scenario, to be marked as [measured](Scenario::measured).
    ///
    /// If `options.stop` is set or a process fails, the results are interrupted and contain the finished runs.
    ///
    /// # Errors
    /// Fails if a history contradicts itself.
    pub fn measure(
        self,
        options: &Options,
        progress: &(dyn Fn() + Sync),
    ) -> Result<(Scenario, Results, Measurement), Error> {
        let (next, finished, error) = Default::default();
        let queue = Queue { started: Instant::now(), next, finished, error, stop: options.stop, progress };
        queue.report(self.record_all(&queue));
        let mut runs = std::mem::take(&mut *lock(&queue.finished));
        runs.sort_by_key(|run| run.seed);

        let mut results =
            Results { rows: Vec::new(), first_seed: self.first_seed, interrupted: queue.is_cancelled() };
        for &row in &self.rows {
            let own = runs.iter().filter(|run| run.row == row).map(|run| (run.seed, &run.recording.output));
            let mut result = RowResult::of_recorded(&self.scenario, row, own.clone())?;
            if own.into_iter().any(|(_, run)| has_outlived_lease(run, self.control.expiry)) {
                result.record_expired_lease();
            }
            results.rows.push(result);
        }
        results.rows.retain(|row| row.seeds > 0);

        let mut measurement = notes::describe(self.plan, &self.control);
        measurement.notes.extend(notes::overload(self.plan, runs.iter().map(|run| run.recording.lag)));
        measurement.notes.extend(notes::removals(runs.iter().map(|run| &run.recording.output)));
        measurement.advice = notes::advice(self.plan, &self.control, &results);
        measurement.unobserved = UNOBSERVED;
        measurement.adapter_errors = Errors::sum(runs.iter().map(|run| &run.recording.errors));
        measurement.error = queue.error.get().map(ToString::to_string);
        measurement.runs = runs.into_iter().map(|run| (run.row, run.seed, run.recording.output)).collect();
        if self.plan.subject.is_shipped() && !results.interrupted {
            predict::compare(self.plan, &results, options, &mut measurement)?;
        }
        Ok((self.scenario, results, measurement))
    }

    /// Records the runs on `parallel` threads, each with its own pool of adapters.
    fn record_all(&self, queue: &Queue<'_>) -> process::Result<()> {
        let (plan, clients) = (self.plan, self.plan.clients());
        let shared = if plan.shares_servers() { start_servers(plan, clients * self.parallel)? } else { None };
        let stride = if shared.is_some() { clients } else { 0 };
        let pools: Vec<Pool> = (0..self.parallel).map(|slot| Pool::new(clients, slot * stride)).collect();
        let all_started = Barrier::new(pools.len());
        let work = |pool| {
            // Starting the interpreters would distort the first runs, so the adapters start in advance.
            if plan.shares_servers() {
                let testbed = Testbed::new(plan, shared.as_ref(), pool, plan.control_lease());
                queue.report(testbed.connect_all(clients).map(drop));
            }
            all_started.wait();
            queue.report(self.record_some(queue, shared.as_ref(), pool));
        };
        cancellable(&pools, &|| queue.is_cancelled(), || {
            thread::scope(|scope| pools.iter().for_each(|pool| drop(scope.spawn(|| work(pool)))));
        });
        Ok(())
    }

    /// Records runs one after the other until the queue ends. Without `shared` servers, each run starts its own.
    fn record_some(&self, queue: &Queue<'_>, shared: Option<&Cluster>, pool: &Pool) -> process::Result<()> {
        while let Some((row, seed)) = self.next_run(queue) {
            let config = self.scenario.run_config(row, seed);
            let fresh = if shared.is_none() { start_servers(self.plan, self.plan.clients())? } else { None };
            let testbed = Testbed::new(self.plan, shared.or(fresh.as_ref()), pool, config.lease);
            if let Some(recording) =
                run::record(&testbed, &config, self.control.expiry, &|| queue.is_cancelled())?
            {
                lock(&queue.finished).push(FinishedRun { row, seed, recording });
                (queue.progress)();
            }
        }
        Ok(())
    }

    /// Takes the row and seed of the next run. After the cutoff, the current seed is still finished, so that all
    /// rows have the same seeds, and at least one.
    fn next_run(&self, queue: &Queue<'_>) -> Option<(Row, u64)> {
        let rows = self.rows.len() as u64;
        let is_late = self.cutoff.is_some_and(|cutoff| queue.started.elapsed() > cutoff);
        let advance = |next: u64| {
            let end = if is_late { next.max(1).next_multiple_of(rows) } else { self.runs() };
            (next < end && !queue.is_cancelled()).then_some(next + 1)
        };
        let number = queue.next.fetch_update(Ordering::Relaxed, Ordering::Relaxed, advance).ok()?;
        Some((self.rows[(number % rows) as usize], self.first_seed + number / rows))
    }
}

/// Returns the number of runs at a time if the user gives none. Heavier servers halve it.
fn default_parallelism(plan: &Plan, processors: usize) -> usize {
    let is_light = match plan.subject.server {
        None | Some(Kind::Redis | Kind::Valkey) => true,
        Some(Kind::Redlock) => false,
        Some(_) => plan.shares_servers(),
    };
    let clients_per_processor = if is_light { 12 } else { 6 };
    (processors.min(4) * clients_per_processor / plan.clients()).max(1)
}

/// Estimates the duration of a run: the start of its processes, its jobs in sequence, and a stall of one lease.
fn expected_time(plan: &Plan, config: &RunConfig) -> Duration {
    let starts_slowly = !plan.shares_servers()
        && (plan.subject.uses_postgres()
            || matches!(
                plan.subject.server,
                Some(Kind::Sentinel | Kind::RedisCluster | Kind::Etcd | Kind::Mysql)
            ));
    let start = Duration::from_secs(if starts_slowly { 4 } else { 1 });
    start
        + (plan.duration("work") + plan.duration("retry")) * config.planned_jobs() as u32
        + plan.control_lease()
}
