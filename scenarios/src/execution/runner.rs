//! Runs a scenario over its seeds, on all cores.
//!
//! Each simulation runs on one thread, and results are merged in seed order, so neither the thread count nor the
//! execution order affects them. All rows advance through the seeds together, so an interrupted run still has
//! comparable rows.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use fencepost_checker::history::{Entry, FenceMode};
use fencepost_checker::{Analysis, Checker, Contradiction, Digest, analyse, digest, linearizability};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_models::resources::fence::{self, Fence};
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::grouped;
use fencepost_sim::{EngineKind, RngDomain, RngStream};

use crate::definition::fence_names::fence_name;
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::Selection;
use crate::execution::fired::fired;
use crate::execution::liveness::ending::end_of_work;
use crate::execution::obstacle::{Obstacle, holds_back_client};
use crate::execution::row::{Liveness, RowResult, SeedResult};

/// Execution options for [`run_scenario`].
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The number of threads, or 0 for one per CPU. Capped at the number of runs.
    pub threads: usize,
    /// A seed for shuffling the execution order, to check that results do not depend on it.
    pub shuffle: Option<u64>,
    /// The simulation engine.
    pub engine: EngineKind,
    /// The fence constructor. Tests substitute faulty fences.
    pub make_fence: fn(FenceMode) -> Box<dyn Fence>,
    /// A cancellation flag. Once it is set, runs in progress are abandoned and the completed seeds are returned.
    pub stop: Option<&'static AtomicBool>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            threads: 0,
            shuffle: None,
            engine: EngineKind::default(),
            make_fence: fence::fence,
            stop: None,
        }
    }
}

impl Options {
    /// Returns the number of threads to use for `runs` runs.
    pub fn threads_for(&self, runs: u64) -> usize {
        let wanted = match self.threads {
            0 => std::thread::available_parallelism().map_or(1, usize::from),
            threads => threads,
        };
        wanted.min(usize::try_from(runs).unwrap_or(usize::MAX)).max(1)
    }

    /// Returns these options with few enough threads that the runs of a row fit in memory together.
    ///
    /// # Errors
    /// Fails if even one of them would not.
    pub fn for_load(&self, scenario: &Scenario, row: Row) -> Result<Options, RunError> {
        let parameters = scenario.parameters_of(row.lock);
        let (clients, jobs) = (parameters.clients().high, parameters.jobs().high);
        match JOBS_MAX / (clients * jobs).unsigned_abs() {
            0 => Err(RunError::TooLarge { clients, jobs }),
            runs => Ok(Options { threads: self.threads_for(runs), ..*self }),
        }
    }

    /// Starts the threads for `runs` runs.
    pub fn pool(&self, runs: u64) -> Result<rayon::ThreadPool, ThreadsError> {
        let threads = self.threads_for(runs);
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build();
        pool.map_err(|source| ThreadsError { threads, source })
    }
}

/// The aggregated results of a scenario.
#[derive(Clone, Debug)]
pub struct Results {
    /// The rows, in table order.
    pub rows: Vec<RowResult>,
    /// The first seed of every row.
    pub first_seed: u64,
    /// Whether the run was interrupted. Only seeds that all rows completed are included.
    pub interrupted: bool,
}

/// The threads cannot be started.
#[derive(Debug, thiserror::Error)]
#[error("cannot start {threads} threads: {source}")]
pub struct ThreadsError {
    threads: usize,
    source: rayon::ThreadPoolBuildError,
}

/// An error that aborts a scenario.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The threads cannot be started.
    #[error(transparent)]
    Threads(#[from] ThreadsError),
    /// A run would need too much memory.
    #[error(
        "clients={clients} and jobs={jobs} make more than {} jobs in one run\n\
         set jobs={} or less, and add --seeds to test more",
        grouped(JOBS_MAX), JOBS_MAX / clients.unsigned_abs()
    )]
    TooLarge { clients: i64, jobs: i64 },
    /// A history contradicts itself, which is a bug in a model. Reports the first such run by seed, then row.
    #[error(
        "the history of seed {seed} (lock {}, fence {}, workload {}) contradicts itself: {contradiction}\n\
         this is an internal error, please report it",
        row.lock.name, fence_name(row.fence), row.workload.name
    )]
    Contradiction { row: Row, seed: u64, contradiction: Contradiction },
}

impl RunError {
    /// Returns the exit status for this error.
    pub fn exit(&self) -> Exit {
        match self {
            RunError::Threads(_) | RunError::TooLarge { .. } => Exit::BadInput,
            RunError::Contradiction { .. } => Exit::InternalError,
        }
    }
}

/// The most jobs of all clients, in all runs that are in memory at once. Each takes 8 to 15 kB, and twice that while its
/// history grows.
const JOBS_MAX: u64 = 60_000;

/// The approximate number of runs per thread between merges. Unmerged results fragment the heap, which slows the runs
/// down, whereas each merge leaves the threads idle for about one run.
const BATCH: usize = 128;

/// Runs every selected row and seed, calling `progress` after each run.
///
/// # Errors
/// [`RunError`].
pub fn run_scenario(
    scenario: &Scenario,
    selection: &Selection,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Results, RunError> {
    let options =
        &selection.rows.iter().try_fold(*options, |options, (row, _)| options.for_load(scenario, *row))?;
    let pool = options.pool(selection.runs())?;
    let mut rows: Vec<RowResult> =
        selection.rows.iter().map(|(row, _)| RowResult::empty(scenario, *row)).collect();
    let mut interrupted = false;
    for batch in batches(selection, BATCH * pool.current_num_threads()) {
        let mut order: Vec<usize> = (0..batch.len()).collect();
        if let Some(seed) = options.shuffle {
            RngStream::new(seed, RngDomain::Schedule, 0).shuffle(&mut order);
        }
        let run_one = |index: usize| {
            let (row_index, seed) = batch[index];
            let (row, _) = selection.rows[row_index];
            let mut config = scenario.run_config(row, seed);
            config.make_fence = options.make_fence;
            config.engine = options.engine;
            let result = run_and_cross_check(&config, options.stop).transpose()?;
            progress();
            Some((index, result))
        };
        // Threads take one run at a time from a shared queue, so that an interruption discards little work.
        let next = AtomicUsize::new(0);
        let next_index = || order.get(next.fetch_add(1, Ordering::Relaxed)).copied();
        let work = || -> Vec<_> {
            std::iter::from_fn(|| if is_set(options.stop) { None } else { next_index() })
                .map_while(run_one)
                .collect()
        };
        let mut results: Vec<_> = pool.broadcast(|_| work()).into_iter().flatten().collect();
        results.sort_by_key(|(index, _)| *index);
        let complete = complete_prefix(&batch, results.iter().map(|(index, _)| *index));
        for (index, result) in results.into_iter().take(complete) {
            let (row_index, seed) = batch[index];
            let sum = &mut rows[row_index];
            let (liveness, result, linearizability) = result
                .map_err(|contradiction| RunError::Contradiction { row: sum.row, seed, contradiction })?;
            sum.add(&result, linearizability, &liveness);
            sum.look_for_event(scenario, seed, &liveness);
        }
        if complete < batch.len() {
            interrupted = true;
            break;
        }
    }
    Ok(Results { rows, first_seed: selection.first_seed, interrupted })
}

/// A row index and a seed.
type RunId = (usize, u64);

/// Yields the runs in seed-major order, in batches that never split a seed.
fn batches(selection: &Selection, size: usize) -> impl Iterator<Item = Vec<RunId>> {
    let longest = selection.rows.iter().map(|(_, seeds)| *seeds).max().unwrap_or(0);
    let mut offsets = 0..longest;
    std::iter::from_fn(move || {
        let mut batch = Vec::new();
        while batch.len() < size {
            let Some(offset) = offsets.next() else { break };
            let rows = selection.rows.iter().enumerate().filter(|(_, (_, seeds))| offset < *seeds);
            batch.extend(rows.map(|(row, _)| (row, selection.first_seed + offset)));
        }
        (!batch.is_empty()).then_some(batch)
    })
}

/// Returns the length of the batch's finished prefix, rounded down to whole seeds. `finished` must be sorted.
fn complete_prefix(batch: &[RunId], finished: impl Iterator<Item = usize>) -> usize {
    let in_order = finished.enumerate().take_while(|(position, index)| position == index).count();
    match batch.get(in_order) {
        None => in_order,
        Some((_, unfinished_seed)) => batch.partition_point(|(_, seed)| seed < unfinished_seed),
    }
}

/// Runs once and checks the history.
///
/// # Errors
/// Fails if the history contradicts itself, which is a bug in a model.
pub fn run_seed(config: &RunConfig) -> Result<SeedResult, Contradiction> {
    judge(config, &run::run_compact(config))
}

/// Runs once, checks the history and judges its liveness.
///
/// # Errors
/// Fails if the history contradicts itself, which is a bug in a model.
pub fn run_with_liveness(config: &RunConfig) -> Result<(SeedResult, Liveness), Contradiction> {
    let output = run::run_compact(config);
    let result = judge(config, &output)?;
    let liveness = Liveness::of(config, &output, &result.analysis);
    Ok((result, liveness))
}

/// Runs once, and checks the history against the contract and for linearizability.
/// Returns `None` if `stop` is set before the result is complete.
pub fn run_and_cross_check(
    config: &RunConfig,
    stop: Option<&'static AtomicBool>,
) -> Result<Option<(Liveness, SeedResult, linearizability::Linearizability)>, Contradiction> {
    let output = simulate(config, stop);
    let digest = Digest::of_history(&output.header, entries_until(&output, stop));
    let result = judge_until(config, &output, digest, stop)?;
    Ok(result.map(|result| {
        let liveness = Liveness::of(config, &output, &result.analysis);
        (liveness, result, linearizability::check(&output.header, &output.entries))
    }))
}

/// Simulates a run to its end, or until `stop` is set.
pub fn simulate(config: &RunConfig, stop: Option<&'static AtomicBool>) -> RunOutput {
    run::run_compact_supervised(config, supervisor(stop))
}

/// Simulates a run only for as long as its clients can change the data.
pub fn simulate_writes(config: &RunConfig, stop: Option<&'static AtomicBool>) -> RunOutput {
    run::run_until_last_write(config, supervisor(stop))
}

fn supervisor(stop: Option<&'static AtomicBool>) -> impl Fn() -> ControlFlow<()> {
    move || if is_set(stop) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// Checks the history of a run, like [`judge`]. Returns `None` if `stop` is set before it has been read.
pub fn judge_until(
    config: &RunConfig,
    output: &RunOutput,
    digest: Digest,
    stop: Option<&AtomicBool>,
) -> Result<Option<SeedResult>, Contradiction> {
    let mut checker = Checker::new(&output.header);
    entries_until(output, stop).for_each(|entry| checker.push(entry));
    if is_set(stop) {
        return Ok(None);
    }
    Ok(Some(summarise(config, output, checker.finish()?, digest)))
}

fn entries_until<'a>(output: &'a RunOutput, stop: Option<&AtomicBool>) -> impl Iterator<Item = &'a Entry> {
    output.entries.iter().take_while(move |_| !is_set(stop))
}

pub(crate) fn is_set(stop: Option<&AtomicBool>) -> bool {
    stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
}

/// Checks the history of a run.
///
/// # Errors
/// Fails if the history contradicts itself, which is a bug in a model.
pub fn judge(config: &RunConfig, output: &RunOutput) -> Result<SeedResult, Contradiction> {
    let analysis = analyse(&output.header, &output.entries)?;
    Ok(summarise(config, output, analysis, digest(&output.header, &output.entries)))
}

/// Combines the checker's analysis with what only the run's configuration shows, such as its planned jobs and
/// faults.
fn summarise(config: &RunConfig, output: &RunOutput, mut analysis: Analysis, digest: Digest) -> SeedResult {
    // Jobs that no client attempted do not appear in the history.
    let counts = &mut analysis.counts;
    let known = counts.jobs_finished + counts.jobs_given_up + counts.jobs_unfinished;
    let unrecorded = config.planned_jobs().saturating_sub(known);
    counts.jobs_unfinished += unrecorded;
    counts.jobs_missed += unrecorded;
    let is_finished = counts.jobs_unfinished == 0 && analysis.waiting_at_end == 0;
    let is_held_back = holds_back_client(config, output);
    let mut obstacles = Obstacle::all(config, output);
    // The time limit has prevented nothing if all work is done and no client could still write.
    if is_finished && !is_held_back {
        obstacles.retain(|obstacle| !obstacle.is_limit());
    }
    let fired = fired(config, output, is_finished);
    SeedResult {
        seed: config.seed,
        digest,
        engine_digest: output.engine_digest,
        end: if is_held_back { output.end } else { end_of_work(config, output) },
        obstacles,
        fired,
        planned_jobs: config.planned_jobs(),
        analysis,
    }
}

impl Results {
    /// Returns the combined digest of all rows, in table order.
    pub fn digest(&self) -> Digest {
        let bytes: Vec<u8> = self.rows.iter().flat_map(|row| *row.digest().as_bytes()).collect();
        Digest::of(&bytes)
    }

    /// Returns the simulated time of all runs, in nanoseconds.
    pub fn simulated_ns(&self) -> u64 {
        self.rows.iter().map(|row| row.simulated_ns).sum()
    }

    /// Returns the largest number of seeds of any row.
    pub fn seeds(&self) -> u64 {
        self.rows.iter().map(|row| row.seeds).max().unwrap_or(0)
    }

    /// Returns the total number of runs.
    pub fn runs(&self) -> u64 {
        self.rows.iter().map(|row| row.seeds).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::builtin;

    /// gc-pause with two rows of five seeds and one of two.
    fn three_rows() -> (Scenario, Selection) {
        let scenario = builtin::find("gc-pause").unwrap().scenario().unwrap();
        let mut selection = Selection::all(&scenario).at_most(5);
        selection.rows.truncate(3);
        selection.rows[1].1 = 2;
        (scenario, selection)
    }

    #[test]
    fn there_are_never_more_threads_than_runs() {
        let threads = |threads| Options { threads, ..Options::default() };
        assert_eq!(threads(5_000).threads_for(32), 32);
        assert_eq!(threads(5_000).threads_for(1 << 53), 5_000);
        assert_eq!(threads(2).threads_for(0), 1);
        assert!(threads(0).threads_for(u64::MAX) >= 1);
        assert_eq!(threads(0).threads_for(1), 1);
    }

    #[test]
    fn the_first_seed_of_all_rows_comes_before_the_second_of_any() {
        let (_, selection) = three_rows();
        let batches: Vec<Vec<RunId>> = batches(&selection, 16_384).collect();
        let expected =
            [(0, 0), (1, 0), (2, 0), (0, 1), (1, 1), (2, 1), (0, 2), (2, 2), (0, 3), (2, 3), (0, 4), (2, 4)];
        assert_eq!(batches, [expected]);
    }

    #[test]
    fn batches_are_lazy_and_end_between_seeds() {
        let (_, mut selection) = three_rows();
        selection.rows.iter_mut().for_each(|(_, seeds)| *seeds = 1 << 53);
        let first: Vec<Vec<RunId>> = batches(&selection, 16_384).take(2).collect();
        assert_eq!(first[0].last(), Some(&(2, 5461)));
        assert_eq!(first[1].first(), Some(&(0, 5462)));
    }

    #[test]
    fn runs_after_the_last_complete_seed_are_discarded() {
        let (_, selection) = three_rows();
        let batch = batches(&selection, 16_384).next().unwrap();
        let complete = |finished: &[usize]| complete_prefix(&batch, finished.iter().copied());
        assert_eq!(complete(&[]), 0);
        assert_eq!(complete(&[0, 1]), 0);
        assert_eq!(complete(&[0, 1, 2]), 3);
        assert_eq!(complete(&[0, 1, 2, 3, 4, 5, 6, 8, 9]), 6);
        assert_eq!(complete(&[0, 1, 2, 3, 4, 5, 6, 7, 9]), 8);
        assert_eq!(complete(&[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]), 0);
        assert_eq!(complete(&(0..12).collect::<Vec<_>>()), 12);
    }

    #[test]
    fn an_interrupted_run_has_the_same_number_of_seeds_in_every_row() {
        static STOP: AtomicBool = AtomicBool::new(false);
        let (scenario, selection) = three_rows();
        let options = Options { threads: 1, stop: Some(&STOP), ..Options::default() };
        let finished = AtomicUsize::new(0);
        let results = run_scenario(&scenario, &selection, &options, &|| {
            if finished.fetch_add(1, Ordering::Relaxed) == 10 {
                STOP.store(true, Ordering::Relaxed);
            }
        });
        let results = results.unwrap();
        assert!(results.interrupted);
        assert_eq!(results.rows.iter().map(|row| row.seeds).collect::<Vec<_>>(), [4, 2, 4]);

        let mut fewer = selection.clone();
        fewer.rows.iter_mut().for_each(|(_, seeds)| *seeds = 4.min(*seeds));
        let again = run_scenario(&scenario, &fewer, &Options::default(), &|| {}).unwrap();
        assert!(!again.interrupted);
        assert_eq!(results.digest(), again.digest(), "equals a complete run with fewer seeds");
    }

    #[test]
    fn a_stop_ends_the_run_in_progress() {
        static STOP: AtomicBool = AtomicBool::new(true);
        let (scenario, _) = three_rows();
        let config = scenario.run_config(scenario.rows()[0], 0);
        assert_eq!(simulate(&config, Some(&STOP)).end, fencepost_sim::RunEnd::Stopped);
    }

    #[test]
    fn a_contradictory_history_is_an_internal_error() {
        let scenario = builtin::find("calm").unwrap().scenario().unwrap();
        let (row, seed) = (scenario.rows()[0], 3);
        let config = scenario.run_config(row, seed);
        let mut output = run::run(&config);
        assert!(judge(&config, &output).is_ok());
        let again = output.entries[0].clone();
        output.entries.push(again);
        let error =
            RunError::Contradiction { row, seed, contradiction: judge(&config, &output).unwrap_err() };
        assert_eq!(error.exit(), Exit::InternalError);
        let message = error.to_string();
        assert!(message.contains("seed 3 (lock redis, fence off, workload ledger)"), "{message}");
        assert!(message.contains("entry 0 follows entry"), "{message}");
    }
}
