//! Decides which experiment runs next.
//!
//! The workers of `session` take jobs from the queue and return their outcomes, which go onto the [`Card`].
//! An outcome can add jobs. An inconclusive experiment is retried, and one that fails a check is repeated to
//! confirm the finding. Once `session` has traced the client, a confirmation starts as soon as its finding is
//! known, beside the first runs.

use std::collections::VecDeque;

use fencepost_scenarios::failure::checks::Check;

use super::card::Card;
use super::experiment::Experiment;
use super::outcome::ExperimentOutcome;

/// The number of runs that an experiment gets to reach its goal, and that a finding gets to recur.
const ATTEMPTS: usize = 3;
/// The largest number of runs to confirm the failure of one check. Those beyond [`ATTEMPTS`] go to failing
/// experiments that have not been repeated yet.
const CONFIRMATIONS_MAX: usize = ATTEMPTS * 2;

/// One planned run of an experiment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Job {
    pub(super) experiment: Experiment,
    pub(super) purpose: Purpose,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    First,
    /// The previous run was inconclusive.
    Retry,
    /// An earlier run failed this check.
    Confirm(Check),
}

#[derive(Default)]
pub(super) struct Queue {
    pub(super) card: Card,
    /// Whether findings are repeated. They wait until tracing has measured the client's behaviour.
    pub(super) confirms: bool,
    /// The number of jobs that may start adapters at once. Interpreters would starve each other and the
    /// experiments.
    starts_max: usize,
    waiting: VecDeque<Job>,
    /// The running jobs that are still starting their adapters.
    starting: Vec<Job>,
    running: Vec<Job>,
    /// Every job that has started, including the finished ones.
    started: Vec<Job>,
}

impl Queue {
    pub(super) fn new(starts_max: usize) -> Self {
        Self { starts_max, ..Self::default() }
    }

    pub(super) fn add(&mut self, experiments: Vec<Experiment>) {
        self.waiting
            .extend(experiments.into_iter().map(|experiment| Job { experiment, purpose: Purpose::First }));
        self.add_confirmations();
    }

    /// Returns a job for a worker, or `None` if none can start yet. A worker that `has_adapters` running can
    /// reuse them for a first run, which then does not count towards `starts_max`. A repetition gets new
    /// processes, so that the state of an earlier experiment cannot decide it.
    ///
    /// After its adapters are set up, the worker must call [`Queue::set_up`].
    pub(super) fn next(&mut self, has_adapters: bool) -> Option<Job> {
        let is_warm = |job: &Job| has_adapters && job.purpose == Purpose::First;
        let index =
            self.waiting.iter().position(|job| is_warm(job) || self.starting.len() < self.starts_max)?;
        let job = self.waiting.remove(index)?;
        self.starting.extend((!is_warm(&job)).then(|| job.clone()));
        self.running.push(job.clone());
        self.started.push(job.clone());
        Some(job)
    }

    /// Records that a job's adapters are ready, so that another job can start its own.
    pub(super) fn set_up(&mut self, job: &Job) {
        self.starting.retain(|starting| starting != job);
    }

    pub(super) fn running(&self) -> usize {
        self.running.len()
    }

    pub(super) fn is_finished(&self) -> bool {
        self.waiting.is_empty() && self.running.is_empty()
    }

    /// Returns the numbers of finished and of planned runs.
    pub(super) fn progress(&self) -> (u64, u64) {
        (self.card.all().count() as u64, (self.started.len() + self.waiting.len()) as u64)
    }

    /// Records a job's outcome, and queues any retry or confirmation that it calls for.
    pub(super) fn finish(&mut self, job: &Job, outcome: ExperimentOutcome) {
        self.running.retain(|running| running != job);
        if let Purpose::Confirm(_) = job.purpose {
            self.card.repetitions.push(outcome);
        } else {
            let retry = Job { purpose: Purpose::Retry, ..job.clone() };
            let retries = self.started.iter().filter(|started| **started == retry).count();
            if !outcome.observations.inconclusive.is_empty() && retries + 1 < ATTEMPTS {
                self.waiting.push_back(retry);
            }
            self.card.outcomes.push(outcome);
        }
        self.add_confirmations();
    }

    /// Queues one repetition for each check that has failed and is not yet confirmed.
    fn add_confirmations(&mut self) {
        for &check in Check::ALL.iter().filter(|_| self.confirms) {
            let purpose = Purpose::Confirm(check);
            let tries = self.started.iter().filter(|job| job.purpose == purpose).count();
            let unfinished = || self.waiting.iter().chain(&self.running);
            let failing: Vec<_> = self.card.failing(check).map(|outcome| &outcome.experiment).collect();
            // A repetition for another check also counts, if its experiment has failed this check too.
            let is_under_way = unfinished().any(|job| {
                job.purpose == purpose
                    || matches!(job.purpose, Purpose::Confirm(_)) && failing.contains(&&job.experiment)
            });
            if tries == CONFIRMATIONS_MAX || is_under_way || self.card.confirmation(check).is_some() {
                continue;
            }
            // A server restart that also loses the lock is two faults in one, so any other experiment makes a
            // clearer proof.
            let mut candidates: Vec<_> = failing
                .iter()
                .copied()
                .filter(|experiment| **experiment != Experiment::HELD_RESTART)
                .collect();
            if candidates.is_empty() && unfinished().all(|job| job.purpose != Purpose::First) {
                candidates = failing;
            }
            let runs = |experiment: &&Experiment| {
                self.started
                    .iter()
                    .filter(|job| job.purpose == purpose && job.experiment == **experiment)
                    .count()
            };
            // A chance failure that comes first must not use up the tries of a reliable one.
            if let Some(experiment) = candidates
                .into_iter()
                .min_by_key(runs)
                .filter(|experiment| tries < ATTEMPTS || runs(experiment) == 0)
            {
                self.waiting.push_front(Job { experiment: experiment.clone(), purpose });
            }
        }
    }
}
