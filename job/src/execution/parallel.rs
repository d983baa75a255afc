//! Runs trials side by side, each on a *lane*: a thread with its own servers, services and files.
//!
//! The search is sequential, and asks for one trial at a time. It also announces those that are likely to
//! follow. The lanes start on these, so that the result is often ready when the search asks for it. Serial
//! runs, and any trial that was not announced, such as the repetition of a failure, run on the first testbed.
//!
//! A trial of `wait` is mostly sleep. It is left to a lane, while the first testbed does other work.
//!
//! Starting a lane costs seconds, so by default none is started until the trials so far show that the rest will
//! take longer than that.
//!
//! A lane only saves time. If it fails in any way, its work falls to the first testbed, which reports any
//! error that occurs there too.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::lock;

use super::testbed::copy::Blueprint;
use super::testbed::{Pace, Testbed};
use crate::comparison::profile::Profile;
use crate::error::Error;
use crate::operator::Operator;
use crate::record::serial::{Order, SerialRun};
use crate::record::{ServerInfo, Trial};
use crate::runner::{Abort, Experiment, Purpose, Runner};
use crate::servers::relay::Relays;
use crate::servers::tables::{Tables, Watch};
use crate::settings::Condition;

/// The most experiments that run at once by default. Each lane starts a database, and two copies of a
/// service.
const DEFAULT_MAX: usize = 4;
/// The time that the announced trials must be expected to take for lanes to be started by default.
const WORK_MIN: Duration = Duration::from_secs(4);
/// The interval at which the search checks for an interruption while it waits for a lane.
const POLL: Duration = Duration::from_millis(50);

/// The results of the calibration that a lane needs.
#[derive(Clone)]
struct Briefing {
    profile: Profile,
    pace: Pace,
    secrets: Secrets,
    watch: Watch,
}

/// The work that the search shares with its lanes. Experiments are named by their keys.
#[derive(Default)]
struct Queue {
    briefing: Option<Briefing>,
    waiting: VecDeque<Experiment>,
    /// The experiments that have ever been started. None is started early a second time, so a repetition is
    /// always a new run.
    started: BTreeSet<String>,
    running: BTreeSet<String>,
    finished: BTreeMap<String, Trial>,
    /// The number of lanes that have started and not failed.
    lanes: usize,
}

fn is_wait(experiment: &Experiment) -> bool {
    experiment.schedule.condition == Condition::Wait
}

impl Queue {
    fn start_next(&mut self, is_eligible: fn(&Experiment) -> bool) -> Option<Experiment> {
        let experiment = self.waiting.remove(self.waiting.iter().position(is_eligible)?)?;
        self.started.insert(experiment.key());
        self.running.insert(experiment.key());
        Some(experiment)
    }
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    /// Signals a change of `queue` or `is_over`.
    changed: Condvar,
    is_over: AtomicBool,
}

impl Shared {
    fn finish(&self, experiment: &Experiment, trial: Option<Trial>) {
        let mut queue = lock(&self.queue);
        queue.running.remove(&experiment.key());
        queue.finished.extend(trial.map(|trial| (experiment.key(), trial)));
        self.changed.notify_all();
    }

    /// Waits for an experiment to start. Returns `None` once the search is over.
    fn next(&self) -> Option<Experiment> {
        let is_over = || self.is_over.load(Ordering::Relaxed);
        let queue =
            self.changed.wait_while(lock(&self.queue), |queue| queue.waiting.is_empty() && !is_over());
        queue.unwrap_or_else(PoisonError::into_inner).start_next(|_| true).filter(|_| !is_over())
    }
}

/// Work for the first testbed while it has to wait for a lane's trial of `wait`. It is done at most once.
pub(crate) type SpareWork<'w, 'a> = &'w mut dyn FnMut(&mut Testbed<'a>, &Profile);

/// The first testbed, and the queue from which the lanes help it. Dropping it ends them.
struct Parallel<'p, 'a> {
    testbed: &'p mut Testbed<'a>,
    shared: &'p Shared,
    /// Starts the lanes, or is `None` if that has been done or there are to be none.
    start_lanes: Option<&'p mut dyn FnMut(&mut Testbed<'a>)>,
    has_lanes: bool,
    /// The times that trials have taken on the first testbed.
    trial_times: Vec<Duration>,
    spare_work: Option<SpareWork<'p, 'a>>,
}

impl Drop for Parallel<'_, '_> {
    fn drop(&mut self) {
        // Set under the lock, so that no lane is between its test of the flag and its wait.
        let _queue = lock(&self.shared.queue);
        self.shared.is_over.store(true, Ordering::Relaxed);
        self.shared.changed.notify_all();
    }
}

/// The end of a lane.
#[derive(Default)]
struct LaneReport {
    /// The error that ended it early.
    error: Option<Error>,
    /// Whether its runs may have changed a table that it did not read.
    has_missed_changes: bool,
}

impl<'a> Testbed<'a> {
    /// Calls `search` with a runner that uses up to `--parallel` sets of servers, or with `is_single` only
    /// this one.
    ///
    /// If a run turns out to have changed a table that was not being read, `search` is called again.
    pub(crate) fn with_runner<T>(
        &mut self,
        is_single: bool,
        spare_work: SpareWork<'_, 'a>,
        mut search: impl FnMut(&mut dyn Runner) -> T,
    ) -> T {
        // Half of a trial is spent waiting, so there is work for one more than there are processors.
        let default = || thread::available_parallelism().map_or(1, |count| DEFAULT_MAX.min(count.get() + 1));
        let lane_count = if is_single { 0 } else { self.job.parallel.unwrap_or_else(default) - 1 };
        loop {
            let was_selective = self.servers.tables.as_ref().is_some_and(|tables| !tables.watch.has_failed);
            let (shared, blueprint) = (Shared::default(), OnceLock::new());
            let (result, reports) = thread::scope(|scope| {
                let (shared, blueprint, mut lanes) = (&shared, &blueprint, Vec::new());
                let mut start_lanes = |testbed: &mut Testbed<'a>| {
                    if testbed.guard.admits_lanes()
                        && let Ok(original) = blueprint.get_or_init(|| testbed.blueprint())
                    {
                        lanes
                            .extend((0..lane_count).map(|_| scope.spawn(move || run_lane(original, shared))));
                    }
                };
                let result = search(&mut Parallel {
                    testbed: self,
                    shared,
                    start_lanes: (lane_count > 0).then_some(&mut start_lanes),
                    has_lanes: false,
                    trial_times: Vec::new(),
                    spare_work: Some(&mut *spare_work),
                });
                let join = |lane: thread::ScopedJoinHandle<'_, _>| {
                    lane.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                };
                (result, lanes.into_iter().map(join).collect::<Vec<LaneReport>>())
            });

            let errors = reports.iter().filter_map(|report| report.error.as_ref());
            if errors
                .chain(blueprint.get().and_then(|result| result.as_ref().err()))
                .any(|error| !matches!(error, Error::Interrupted))
                && self.job.parallel.is_some()
                && !std::mem::replace(&mut self.has_lost_lane, true)
            {
                (self.operator.warn)(
                    "--parallel had no full effect: the data could not be copied, the job changes its schema, or a \
                     further copy of the service did not start.",
                );
            }
            // A search that was cut short is no pass in any case.
            if self.is_stopped() {
                return result;
            }
            self.servers.has_missed_changes();
            let Some(Tables { watch, .. }) = &mut self.servers.tables else { return result };
            watch.has_failed |= reports.iter().any(|report| report.has_missed_changes);
            if !(was_selective && watch.has_failed) {
                return result;
            }
        }
    }
}

/// Starts a copy of the testbed, and runs announced experiments on it until the search is over.
fn run_lane(blueprint: &Blueprint<'_>, shared: &Shared) -> LaneReport {
    let operator = Operator {
        stop: &shared.is_over,
        stage: &|_| {},
        progress: &|_, _| {},
        warn: &|_| {},
        fail: &|_| {},
        announce: &|_, _| {},
    };
    let mut secrets = Secrets::inherited().clone();
    let mut testbed = match Testbed::start_copy(blueprint, &operator, &mut secrets) {
        Ok(testbed) => testbed,
        Err(error) => return LaneReport { error: Some(error), ..LaneReport::default() },
    };

    lock(&shared.queue).lanes += 1;
    let (mut profile, mut error) = (None, None);
    while error.is_none()
        && let Some(experiment) = shared.next()
    {
        if profile.is_none() {
            let briefing = lock(&shared.queue).briefing.clone();
            profile = briefing.map(|briefing| briefing.apply(&mut testbed));
        }
        let trial = match profile.as_ref().map(|profile| testbed.trial(profile, &experiment)) {
            Some(Ok(trial)) => trial.filter(|_| testbed.relays.as_ref().and_then(Relays::error).is_none()),
            Some(Err(Abort::Fatal(fatal))) => {
                error = Some(fatal);
                None
            }
            Some(Err(Abort::Limit(..))) | None => None,
        };
        shared.finish(&experiment, trial);
    }
    lock(&shared.queue).lanes -= 1;
    LaneReport { error, has_missed_changes: profile.is_some() && testbed.servers.has_missed_changes() }
}

impl Briefing {
    /// Passes the knowledge of the first testbed to that of a lane, and returns the profile for its trials.
    fn apply(self, testbed: &mut Testbed<'_>) -> Profile {
        (testbed.pace, *testbed.secrets) = (self.pace, self.secrets);
        if let Some(tables) = &mut testbed.servers.tables {
            tables.watch = self.watch;
        }
        self.profile
    }
}

impl Runner for Parallel<'_, '_> {
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort> {
        self.testbed.serial(order, purpose)
    }

    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort> {
        let key = experiment.key();
        loop {
            let mut queue = lock(&self.shared.queue);
            let is_for_lane = is_wait(experiment)
                && queue.lanes > 0
                && queue.waiting.iter().any(|other| other.key() == key);
            if self.testbed.is_stopped() {
                return Err(Error::Interrupted.into());
            } else if let Some(trial) = queue.finished.remove(&key) {
                return Ok(Some(trial));
            } else if !queue.running.contains(&key) && !is_for_lane {
                queue.waiting.retain(|other| other.key() != key);
                queue.started.insert(key);
                drop(queue);
                let started = Instant::now();
                let trial = self.testbed.trial(profile, experiment);
                self.trial_times.push(started.elapsed());
                return trial;
            }

            // A lane has it, so this testbed is free for the next one.
            let Some(next) = queue.start_next(|next| !is_wait(next)) else {
                match self.spare_work.take_if(|_| is_wait(experiment)) {
                    Some(work) => {
                        drop(queue);
                        work(self.testbed, profile);
                    }
                    None => drop(self.shared.changed.wait_timeout(queue, POLL)),
                }
                continue;
            };
            drop(queue);
            match self.testbed.trial(profile, &next) {
                Err(Abort::Fatal(error)) => return Err(error.into()),
                result => self.shared.finish(&next, result.ok().flatten()),
            }
        }
    }

    fn expect(&mut self, profile: &Profile, experiments: Vec<Experiment>) {
        // The median ignores the few trials that have to start a service again.
        self.trial_times.sort();
        let usual = self.trial_times.get(self.trial_times.len() / 2).copied().unwrap_or_default();
        let is_worth_it = self.testbed.job.parallel.is_some()
            || experiments.iter().filter(|experiment| is_wait(experiment)).count() > 1
            || usual * experiments.len() as u32 > WORK_MIN;
        if let Some(start_lanes) = self.start_lanes.take_if(|_| is_worth_it) {
            start_lanes(self.testbed);
            self.has_lanes = true;
        }
        if !self.has_lanes {
            return;
        }
        let queue = &mut *lock(&self.shared.queue);
        let Testbed { pace, secrets, servers, .. } = &*self.testbed;
        queue.briefing.get_or_insert_with(|| Briefing {
            profile: profile.clone(),
            pace: *pace,
            secrets: (*secrets).clone(),
            watch: servers.tables.as_ref().map(|tables| tables.watch.clone()).unwrap_or_default(),
        });
        let mut keys = queue.started.clone();
        queue.waiting = experiments.into_iter().filter(|experiment| keys.insert(experiment.key())).collect();
        self.shared.changed.notify_all();
    }

    fn server_info(&mut self) -> Result<ServerInfo, Abort> {
        self.testbed.server_info()
    }

    fn session_timer(&mut self, lease: Duration, has_transaction: bool) -> Result<Option<Duration>, Abort> {
        self.testbed.session_timer(lease, has_transaction)
    }
}
