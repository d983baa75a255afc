//! Traces a client, and then runs the experiments that follow from the traces.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use fencepost_scenarios::audit::Check;

use super::experiment::Experiment;
use super::finding::span;
use super::log::{A, B, Phase};
use super::outcome::ExperimentOutcome;
use super::profile::Profile;
use super::queue::{Purpose, Queue};
use super::trial::Trial;
use crate::error::Error;
use crate::process::lock;
use crate::subject::Subject;
use crate::testbed::{POLL, Pool, cancellable};

/// Shorter leases drown in scheduling delays. Longer ones outlast the time limit of an adapter's call.
pub(super) const LEASES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));
/// The number of parallel experiments that remain on a busy machine.
const PARALLEL_MIN: usize = 4;
/// The largest number of requests in a trace.
const TARGETS_MAX: usize = 60;

/// The state of a running audit.
pub(super) struct Session<'a> {
    pub(super) subject: &'a Subject,
    pub(super) pools: Vec<Pool>,
    pub(super) profile: Profile,
    pub(super) queue: Mutex<Queue>,
    pub(super) stop: &'a AtomicBool,
    pub(super) progress: &'a (dyn Fn(u64, u64) + Sync),
}

impl Session<'_> {
    pub(super) fn run(&mut self) -> Result<(), Error> {
        self.conduct(vec![Experiment::Cycle])?;
        if let Some(cycle) = lock(&self.queue).card.last(&Experiment::Cycle) {
            self.profile.adapter = cycle.ready.clone();
            self.profile.learn_cycle(&cycle.log, cycle.observations.finding(Check::Release).is_none());
        }
        if self.profile.adapter.is_election {
            self.trace_election()?;
        } else {
            self.trace_lock()?;
            self.find_unneeded_records()?;
        }
        ensure_testable(&self.profile)?;
        lock(&self.queue).confirms = true;
        self.conduct(Experiment::plan(&self.profile))
    }

    fn trace_lock(&mut self) -> Result<(), Error> {
        ensure_testable(&self.profile)?;
        let extension = self.profile.extends().then_some(Experiment::Extension);
        self.conduct([Experiment::Overstay, Experiment::Kill(None)].into_iter().chain(extension).collect())?;
        let queue = lock(&self.queue);
        let log = |experiment| queue.card.last(&experiment).map(|outcome| &outcome.log).into_iter();
        log(Experiment::Overstay).for_each(|log| self.profile.learn_renewals(log));
        log(Experiment::Cycle).for_each(|log| self.profile.forget_coincidences(log));
        log(Experiment::Extension).for_each(|log| self.profile.learn_extension(log));
        log(Experiment::Overstay).for_each(|log| self.profile.learn_waiting(log));
        log(Experiment::Kill(None)).for_each(|log| self.profile.learn_takeover(log));
        Ok(())
    }

    /// Removes each of several records in turn, so that a change of mere statistics is not taken for a defect.
    fn find_unneeded_records(&mut self) -> Result<(), Error> {
        let records =
            lock(&self.queue).card.last(&Experiment::Overstay).map(|it| self.profile.records(&it.log));
        let Some(records) = records.filter(|it| (2..=TARGETS_MAX).contains(&it.len())) else { return Ok(()) };
        self.conduct(records.iter().cloned().map(Experiment::Removal).collect())?;
        let mut queue = lock(&self.queue);
        let (unneeded, needed) = records.into_iter().partition::<BTreeSet<_>, _>(|record| {
            queue
                .card
                .last(&Experiment::Removal(record.clone()))
                .is_some_and(|it| it.observations.is_record_unneeded)
        });
        // If no record is needed, they stand in for each other.
        if needed.is_empty() || unneeded.is_empty() {
            return Ok(());
        }
        self.profile.bystanders.extend(unneeded);
        // The traces were judged with those records.
        let failed = queue.card.outcomes.extract_if(.., |it| !it.observations.findings.is_empty());
        let mut again = Vec::from_iter(failed.map(|it| it.experiment));
        drop(queue);
        again.sort_by_key(Experiment::main_check);
        again.dedup();
        self.conduct(again)
    }

    fn trace_election(&mut self) -> Result<(), Error> {
        self.profile.learn_lease(self.profile.adapter.lease);
        if self.profile.lease() <= LEASES.1 {
            self.conduct(vec![Experiment::CALM_ELECTION])?;
        }
        if let Some(calm) = lock(&self.queue).card.last(&Experiment::CALM_ELECTION) {
            self.profile.learn_election(&calm.log);
        }
        Ok(())
    }

    /// Runs experiments in parallel, and then whatever their outcomes call for.
    fn conduct(&self, experiments: Vec<Experiment>) -> Result<(), Error> {
        let pools = &self.pools[..if lock(&self.queue).confirms {
            self.pools.len()
        } else {
            experiments.len().min(self.pools.len())
        }];
        lock(&self.queue).add(experiments);
        let (error, cancelled) = (OnceLock::new(), AtomicBool::new(false));
        let is_cancelled = || {
            let is_over = self.stop.load(Ordering::Relaxed) || error.get().is_some();
            cancelled.store(is_over, Ordering::Relaxed);
            is_over
        };
        let work = |pool| self.work(pool, &cancelled).map_err(|cause| error.set(cause));
        cancellable(pools, &is_cancelled, || {
            thread::scope(|scope| pools.iter().for_each(|pool| drop(scope.spawn(|| drop(work(pool))))));
        });
        match error.into_inner() {
            _ if self.stop.load(Ordering::Relaxed) => Err(Error::Interrupted),
            error => error.map_or(Ok(()), Err),
        }
    }

    fn work(&self, pool: &Pool, cancelled: &AtomicBool) -> Result<(), Error> {
        while !cancelled.load(Ordering::Relaxed) && !lock(&self.queue).is_finished() {
            let (job, (finished, planned)) = {
                let mut queue = lock(&self.queue);
                (queue.next(pool.is_running(A) && pool.is_running(B)), queue.progress())
            };
            (self.progress)(finished, planned);
            let Some(job) = job else {
                thread::sleep(POLL);
                continue;
            };
            // State that an earlier experiment left in a process must not decide a check.
            [A, B]
                .into_iter()
                .filter(|_| job.purpose != Purpose::First)
                .for_each(|client| pool.discard(client));
            let trial = Trial::start(self.subject, &self.profile, pool, job.experiment.clients(), cancelled);
            lock(&self.queue).set_up(&job);
            let outcome =
                trial.map_err(Error::from).and_then(|trial| ExperimentOutcome::of(&job.experiment, trial));
            // After a cancellation, errors and findings may come from killed adapters.
            if !cancelled.load(Ordering::Relaxed) {
                let (outcome, mut queue) = (outcome?, lock(&self.queue));
                let is_late = outcome.is_late;
                queue.finish(&job, outcome);
                // A busy machine gets fewer experiments at once, rather than inconclusive ones.
                if is_late && queue.running() >= PARALLEL_MIN {
                    break;
                }
            }
        }
        Ok(())
    }
}

fn ensure_testable(profile: &Profile) -> Result<(), Error> {
    let has_requests =
        profile.targets.iter().any(|target| matches!(target.phase, Phase::Acquire | Phase::Campaign));
    let problem = if profile.lease() > LEASES.1 || profile.lifetime() > profile.lease() * 3 {
        format!(
            "the client obtained a lease of {} instead of {}, which the faults would not outlast\n\
                 use the `lease_ms` of `setup`, which is in milliseconds",
            span(profile.lifetime()),
            span(profile.requested)
        )
    } else if profile.server.is_some() && !has_requests {
        "the client acquired the lock without sending a request to the servers\n\
             connect only to the `endpoints` of `setup`, without TLS, or use --server none"
            .to_owned()
    } else if profile.targets.len() + profile.takeover.len() > TARGETS_MAX {
        format!("the client sends over {TARGETS_MAX} requests for one lock, the limit of an audit")
    } else {
        return Ok(());
    };
    Err(Error::Refused(problem))
}
