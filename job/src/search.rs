//! Chooses the concurrent runs of an audit, and turns their outcomes into one result for each condition.
//!
//! The search starts no process. It gets each run from a [`Runner`], has `comparison` judge it, and fills in
//! the [`JobAudit`] that becomes the report.
//!
//! A *schedule* names a condition and a *stop*: the request before which instance A is held while instance B
//! runs. An *experiment* is a schedule with its parameters, such as the time to skip, and a *trial* is one
//! run of an experiment. Conditions are tried from the weakest, so that a job that breaks without any fault
//! is not blamed on an expired lease.
//!
//! # Example
//!
//! A job sends four requests. `calibration` runs it serially, and learns that two runs leave a balance of 80
//! and that the key `lock` keeps B out. `plan` then lists the schedules.
//!
//! ```text
//! 1  SET lock <owner> NX PX 30000
//! 2  SELECT balance FROM accounts       -> 100
//! 3  UPDATE accounts SET balance = 90
//! 4  DEL lock
//!
//! order:2         B is refused the lock, and gives up. The data is that of one run: a pass.
//! order:3         Skipped by `pruning`: B sent nothing to the database, so request 2 cannot matter.
//! order:lockstep  A and B take turns, request by request: a pass.
//! expiry:2        `leases` finds that B takes over once 34 s are skipped. A then reads 90: a pass.
//! expiry:3        A has read 100, so both write 90. `decision` repeats this, and reports a failure.
//! ```
//!
//! Four more modules add runs: `switches` pauses both instances, `race_paths` does so at requests that no
//! serial run has, `later_runs` races them on the data of an earlier run, and `drain` runs a program once
//! more after a race. `forecast` tells the runner which trials are likely to follow, so that it can run those
//! side by side.

mod calibration;
mod crashes;
mod decision;
mod drain;
mod forecast;
pub(crate) mod later_runs;
mod leases;
mod plan;
mod pruning;
mod race_paths;
mod switches;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use self::calibration::{Calibration, Untestable};
use self::crashes::Crashes;
use self::drain::Follower;
use self::later_runs::one_sided_place;
use self::leases::Leases;
use self::plan::{Stage, sample, schedules_of, stages};
use self::pruning::is_reordered;
use self::race_paths::RacePaths;
use self::switches::schedules_with_switches;
use super::comparison::footprint::Footprint;
use super::comparison::profile::Profile;
use super::comparison::stale_read::{SharedRead, shared_reads};
use super::explanation::coverage::describe_coverage;
use super::explanation::tally::{ScheduleOutcome, Tally};
use super::explanation::untested::{TimeSkip, without_trials};
use super::record::serial::SerialRuns;
use super::record::state::Place;
use super::record::{B, Ending, Record, ServerInfo, Trial, Wait};
use super::runner::{Abort, Experiment, Runner};
use crate::error::Error;
use crate::result::{ConditionResult, JobAudit};
use crate::settings::{Condition, Job, Schedule, Switches};

/// The state of a search on one set of prepared data.
pub(crate) struct Search<'s> {
    runner: &'s mut dyn Runner,
    job: &'s Job,
    profile: Profile,
    serial_runs: SerialRuns,
    server_info: ServerInfo,
    /// The trials that have been run but not yet judged, by the key of their experiment.
    unjudged: BTreeMap<String, Trial>,
    /// The `order` schedules that have passed or were pruned.
    footprints: Vec<KnownFootprint>,
    /// The place of a record that the prepared data lacks, and for which the instances therefore cannot race.
    unraced: Option<Place>,
    /// The `expiry` schedules that have passed or were pruned, with the behaviour of B in each of their
    /// experiments.
    takeovers: Vec<(Schedule, Vec<Footprint>)>,
    /// The `order` schedules whose trial has sent other requests before the stop than the trace does.
    reordered: Vec<Schedule>,
    race_paths: RacePaths,
    leases: Leases,
    followers: Vec<Follower>,
    /// The schedules that are planned and have not been run, in order.
    pending: VecDeque<Schedule>,
    /// The number of schedules that have been run or pruned.
    finished: u64,
    /// The best chance to take over that skipped time has given B. It explains an `expiry` that has no trial.
    time_skip: TimeSkip,
    crashes: Crashes,
    /// The reads after which both instances have committed, in a schedule that passed.
    shared_reads: BTreeSet<SharedRead>,
    /// Whether B has once been left waiting for the lock of a killed A. One such trial is run per search.
    has_tried_waiter: bool,
    /// The number of runs since the calibration that could have shown unstable data.
    stable_runs: usize,
    /// The latest run of each schedule that did not pass or had a crash, by the schedule's name.
    suspects: BTreeMap<String, FailedRun>,
    /// The ending of B in the latest passed schedule in which it had to wait for A.
    waiter: Option<Ending>,
    scope: Scope,
}

/// The behaviour of B while A was paused in a schedule without a fault.
struct KnownFootprint {
    schedule: Schedule,
    footprint: Footprint,
}

/// The schedules that a search runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Every planned schedule. A recording uses this.
    Exhaustive,
    /// Every planned schedule, except those that are equivalent to the one before them.
    Pruned,
    /// No schedule. This gets the serial runs with which a fix is compared.
    SerialOnly,
    /// As `Pruned`, but only for `order` and the conditions that can change the exit code, and with fewer
    /// switches.
    Decisive,
    /// The test of a fix for the condition that has `failed`: as `Pruned`, but only for those conditions,
    /// and perhaps without `wait`. A failure is repeated only if that needs a real wait.
    Fix { skips_wait: bool, failed: Condition },
}

/// The knowledge that a search has gained about a job, from which fixes are chosen and tested.
pub(crate) struct SearchResult {
    pub(crate) profile: Profile,
    pub(crate) serial_runs: SerialRuns,
    /// The run behind the audit's failure.
    pub(crate) failed: Option<FailedRun>,
    /// The way in which B has ended after it had to wait for A, if it ever had to.
    pub(crate) waiter: Option<Ending>,
    /// The reads after which both instances have committed, in a schedule that passed.
    pub(crate) shared_reads: BTreeSet<SharedRead>,
}

/// A run that did not pass, and the experiment that repeats it.
#[derive(Clone)]
pub(crate) struct FailedRun {
    pub(crate) experiment: Experiment,
    pub(crate) record: Record,
}

/// Fills in an audit, each result as soon as it is known, so that an interrupted audit keeps its results.
///
/// Returns `None` if the job cannot be tested. The reason is then in the audit's `obstacle`.
pub(crate) fn run_search(
    runner: &mut dyn Runner,
    audit: &mut JobAudit,
    scope: Scope,
    progress: &dyn Fn(u64, u64),
) -> Result<Option<SearchResult>, Error> {
    let job = &audit.job.clone();
    let Calibration { profile, serial_runs, server_info, unjudged, unraced } =
        match Calibration::run(runner, job) {
            Ok(calibration) => calibration,
            Err(Untestable::Fatal(error)) => return Err(error),
            Err(Untestable::Obstacle(obstacle)) => {
                audit.obstacle = Some(*obstacle);
                return Ok(None);
            }
        };
    let stages = stages(&profile, job.has_rival());
    let only = audit.only.map(|schedule| locate(schedule, &stages)).transpose()?;
    let request_count = stages.iter().map(|stage| stage.trace.exchanges.len()).sum();
    let sampled_count = stages.iter().map(|stage| sample(stage.trace).len()).sum();
    audit.requests = (request_count, sampled_count);
    let mut search = Search {
        runner,
        job,
        profile,
        serial_runs,
        server_info,
        unjudged,
        unraced,
        footprints: Vec::new(),
        takeovers: Vec::new(),
        reordered: Vec::new(),
        race_paths: RacePaths::default(),
        leases: Leases::new(),
        followers: Vec::new(),
        pending: VecDeque::new(),
        finished: 0,
        time_skip: TimeSkip::None,
        crashes: Crashes::default(),
        shared_reads: BTreeSet::new(),
        has_tried_waiter: false,
        stable_runs: 0,
        suspects: BTreeMap::new(),
        waiter: None,
        scope,
    };
    let result = search.run(audit, only, progress);
    if result.is_err() {
        audit.untried = search.untried();
    }
    audit.has_deadlock = search.crashes.has_deadlock;
    search.conclude_interleavings(audit);
    let failure = audit.failure().and_then(|result| result.finding.as_ref());
    let failed = failure.and_then(|finding| search.suspects.remove(&finding.schedule.to_string()));
    // The search identifies a stop by its index in the trace, and the user by its number in `--schedule`.
    for finding in audit.results.iter_mut().flat_map(|result| &mut result.finding) {
        finding.schedule = search.profile.numbered(finding.schedule);
    }
    describe_coverage(audit, &search.profile, &search.serial_runs);
    let one_sided = one_sided_place(&search.profile).filter(|_| audit.failure().is_none());
    audit.notes.extend(one_sided.map(|Place { name, .. }| {
        format!(
            "One program creates a record in {name} that the other changes, so not every race for an existing record was \
             tested. If the first program also updates such records, add one to the prepared data."
        )
    }));
    result.map(|()| {
        Some(SearchResult {
            profile: search.profile,
            serial_runs: search.serial_runs,
            failed,
            waiter: search.waiter,
            shared_reads: search.shared_reads,
        })
    })
}

/// Translates the stop of the user's `--schedule` into an index of the trace. Fails if the job has no such
/// request, or if the condition is `expiry` and nothing can expire there.
fn locate(schedule: Schedule, stages: &[Stage<'_>]) -> Result<Schedule, Error> {
    let stage = stages.iter().find(|Stage { base, .. }| {
        (base.is_swapped, base.is_later_run) == (schedule.is_swapped, schedule.is_later_run)
    });
    let located = stage.and_then(|Stage { trace, .. }| {
        let Some(number) = schedule.stop else { return Some(schedule) };
        let stop = *trace.numbering().get(number)?;
        (schedule.condition != Condition::Expiry || !trace.expiries(stop).is_empty())
            .then_some(Schedule { stop: Some(stop), ..schedule })
    });
    let advice = "its requests may have changed; run the audit without --schedule";
    located.ok_or_else(|| Error::Refused(format!("the job has no schedule {schedule}\n{advice}")))
}

impl Search<'_> {
    /// Returns the schedules of a condition that are within the scope, or the `only` one that the user asked
    /// for.
    fn plan(&self, condition: Condition, only: Option<Schedule>) -> Vec<Schedule> {
        let contended: Vec<Schedule> = self
            .footprints
            .iter()
            .filter(|known| known.footprint.wait == Some(Wait::Lock))
            .map(|known| known.schedule)
            .collect();
        // `order` always runs, because `wait` and `errors` are derived from its trials.
        let is_moot = condition != Condition::Order && !self.job.is_decisive(condition);
        let is_needless = match self.scope {
            Scope::Exhaustive | Scope::Pruned => false,
            Scope::SerialOnly => true,
            Scope::Decisive => is_moot,
            Scope::Fix { skips_wait, .. } => is_moot || skips_wait && condition == Condition::Wait,
        };
        match only {
            _ if is_needless => Vec::new(),
            Some(schedule) => (schedule.condition == condition).then_some(schedule).into_iter().collect(),
            None => schedules_of(&self.profile, self.job, condition, &contended),
        }
    }

    /// Tests each condition in turn, and stores its result in the audit.
    fn run(
        &mut self,
        audit: &mut JobAudit,
        only: Option<Schedule>,
        progress: &dyn Fn(u64, u64),
    ) -> Result<(), Error> {
        if self.job.has_rival() && self.scope != Scope::SerialOnly {
            self.followers = self.find_followers().map_err(Abort::into_error)?;
        }
        let mut conditions: Vec<_> = Condition::ALL.into_iter().enumerate().collect();
        // Each trial of `wait` takes seconds, which a fix that fails in any case is not worth.
        if matches!(self.scope, Scope::Fix { failed, .. } if failed != Condition::Wait) {
            conditions.sort_by_key(|(_, condition)| *condition == Condition::Wait);
        }
        for (turn, &(index, condition)) in conditions.iter().enumerate() {
            // The plan of a condition can depend on the trials of those before it.
            self.pending = conditions[turn..].iter().flat_map(|(_, later)| self.plan(*later, only)).collect();
            // Whatever breaks under a weak condition would break under the stronger ones too. A caution would
            // only delay the report, unless `--require` names it.
            let is_moot = audit.failure().is_some() && !self.job.required.contains(&condition);
            audit.results[index] = if only.is_some_and(|schedule| schedule.condition != condition) {
                ConditionResult::not_tested(condition, "Only one schedule was run.")
            } else if is_moot {
                ConditionResult {
                    is_moot,
                    ..ConditionResult::not_tested(condition, "A weaker condition already breaks the job.")
                }
            } else {
                self.run_condition(condition, only.is_some(), progress)?
            };
        }
        Ok(())
    }

    /// Returns a phrase for the pending schedules of each condition.
    fn untried(&self) -> Vec<String> {
        let describe = |condition: Condition| match self
            .pending
            .iter()
            .filter(|schedule| schedule.condition == condition)
            .count()
        {
            0 => None,
            1 => Some(format!("1 schedule of {}", condition.name())),
            count => Some(format!("{count} schedules of {}", condition.name())),
        };
        Condition::ALL.into_iter().filter_map(describe).collect()
    }

    /// Runs the pending schedules of one condition, until more of them could not change its result.
    /// `is_replay` says that the user has asked for just one.
    fn run_condition(
        &mut self,
        condition: Condition,
        is_replay: bool,
        progress: &dyn Fn(u64, u64),
    ) -> Result<ConditionResult, Error> {
        let mut tally = Tally::default();
        let may_prune = self.scope != Scope::Exhaustive && !is_replay;
        let mut awaits_switches = condition == Condition::Order && !is_replay;
        let mut awaits_race_paths = awaits_switches;
        while !tally.is_settled() {
            let Some(schedule) = self.pending.front().copied().filter(|next| next.condition == condition)
            else {
                let is_repeated = self.scope == Scope::Decisive;
                // Each round is chosen from the trials before it.
                let with_switches = if std::mem::take(&mut awaits_switches) {
                    schedules_with_switches(&self.profile, &self.footprints, is_repeated)
                } else if std::mem::take(&mut awaits_race_paths) {
                    self.race_paths.take(is_repeated)
                } else {
                    break;
                };
                self.pending = with_switches.into_iter().chain(self.pending.drain(..)).collect();
                continue;
            };
            progress(self.finished, self.finished + self.pending.len() as u64);
            if let Some(footprint) = self.equivalent(schedule).filter(|_| may_prune) {
                self.footprints.push(KnownFootprint { schedule, footprint });
            } else if let Some(footprints) = self.equivalent_takeovers(schedule).filter(|_| may_prune) {
                self.takeovers.push((schedule, footprints));
            } else {
                self.add_schedule(schedule, &mut tally)?;
            }
            self.pending.pop_front();
            self.finished += 1;
        }
        Ok(match self.scope {
            _ if !tally.is_moot() => tally.result(condition),
            // The first search has shown whether the condition can be tested. Here, no work may be left to
            // take over.
            Scope::Decisive => ConditionResult::absent(condition, "It does not arise after earlier runs."),
            _ => without_trials(condition, &self.profile, &self.server_info, self.time_skip),
        })
    }

    /// Runs a schedule, and adds its outcomes to the tally of its condition.
    fn add_schedule(&mut self, schedule: Schedule, tally: &mut Tally) -> Result<(), Error> {
        let forecast = self.forecast();
        self.runner.expect(&self.profile, forecast);
        let mut outcomes = self.run_schedule(schedule)?;
        // A slow moment on the machine must not make the result inconclusive.
        if matches!(
            outcomes.last(),
            Some(ScheduleOutcome::Inconclusive(_, None) | ScheduleOutcome::Unreached)
        ) {
            self.runner.expect(&self.profile, Vec::new());
            outcomes = self.run_schedule(schedule)?;
        }

        // The footprint of a trial lacks any second run of B.
        let footprint = |outcome: &ScheduleOutcome| match outcome {
            ScheduleOutcome::Passed(trial, _) if trial.record.instances.len() == 2 => {
                Some(Footprint::of(trial))
            }
            _ => None,
        };
        if schedule.condition == Condition::Expiry
            && let Some(footprints) = outcomes.iter().map(footprint).collect()
        {
            self.takeovers.push((schedule, footprints));
        }

        // An unreached stop makes the result inconclusive only if it is a write. A run may well lack a
        // request that changes no data, such as a renewal.
        let is_essential = schedule
            .stop
            .is_none_or(|stop| self.profile.has_written(&self.profile.trace(schedule).exchanges[stop]));
        if outcomes.is_empty() {
            tally.add_moot_stop();
        }
        for outcome in outcomes {
            if let (ScheduleOutcome::Passed(trial, _), Condition::Order) = (&outcome, schedule.condition) {
                self.learn_from(trial, schedule);
            }
            tally.add(outcome, is_essential);
        }
        Ok(())
    }

    /// Returns the outcome of each experiment of a schedule, up to the first failure.
    fn run_schedule(&mut self, schedule: Schedule) -> Result<Vec<ScheduleOutcome>, Error> {
        let mut decide_all = || {
            let Some(experiments) = self.experiments(schedule)? else {
                return Ok(vec![ScheduleOutcome::Unreached]);
            };
            let mut outcomes = Vec::new();
            for experiment in experiments {
                if !matches!(outcomes.last(), Some(ScheduleOutcome::Failed(_))) {
                    let outcome = self.decide(&experiment)?;
                    outcomes.push(self.revise_after_drain(&experiment, outcome)?);
                }
            }
            Ok(outcomes)
        };
        decide_all().or_else(|abort| match abort {
            Abort::Fatal(error) => Err(error),
            Abort::Limit(problem, _) => Ok(vec![ScheduleOutcome::Inconclusive(
                format!(
                    "In the schedule {}, an instance {problem}. {}",
                    self.profile.numbered(schedule),
                    problem.advice()
                ),
                None,
            )]),
        })
    }

    /// Returns a trial of an experiment, or `None` if A did not reach its stop.
    ///
    /// The trial stays in `unjudged`, so that the run from which a lock or a lease is learnt also gives a
    /// verdict.
    fn probe(&mut self, experiment: &Experiment) -> Result<Option<&Trial>, Abort> {
        let key = experiment.key();
        if !self.unjudged.contains_key(&key) {
            let trial = self.runner.trial(&self.profile, experiment)?;
            self.unjudged.extend(trial.map(|trial| (key.clone(), trial)));
        }
        Ok(self.unjudged.get(&key))
    }

    /// Records the footprint and the crashes of an `order` trial whose data was correct.
    fn learn_from(&mut self, trial: &Trial, schedule: Schedule) {
        if schedule.switches == Switches::None {
            self.footprints.push(KnownFootprint { schedule, footprint: Footprint::of(trial) });
        }
        self.shared_reads.extend(shared_reads(&trial.record, &self.profile));
        self.reordered.extend(is_reordered(&self.profile, schedule, &trial.record).then_some(schedule));
        self.race_paths.learn(&self.profile, schedule, &trial.record);
        self.stable_runs += 1;
        if trial.notes.rival_wait.is_some() {
            self.waiter = trial.record.ending(B).cloned();
        }
        self.note_crashes(trial, schedule);
    }

    /// Returns the behaviour of B at the stop of an `order` schedule, or `None` if that takes a run to find
    /// out.
    fn footprint(&self, schedule: Schedule) -> Option<Footprint> {
        match schedule.stop {
            // No trace shows what a rival does after a run of its own.
            Some(0) if schedule.is_later_run && self.job.has_rival() => None,
            // A has sent nothing yet, so B behaves as it does alone.
            Some(0) => Some(Footprint::alone(self.profile.rival_trace(schedule))),
            _ => self
                .footprints
                .iter()
                .find(|known| known.schedule == schedule)
                .map(|known| known.footprint.clone()),
        }
    }
}
