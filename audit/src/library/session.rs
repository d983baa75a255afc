//! Traces a client, and then runs the experiments that follow from the traces.
//!
//! The first experiments fill in the [`Profile`]: which requests the client sends, whether it renews, and
//! which records make up its lock. `Experiment::plan` derives the others from it. One worker thread for each
//! pool of adapters takes jobs from the [`Queue`], whose card `Auditor::run` reads at the end.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;

use super::experiment::Experiment;
use super::finding::span;
use super::log::{A, B, Phase};
use super::outcome::ExperimentOutcome;
use super::profile::Profile;
use super::queue::{Purpose, Queue};
use super::timing::Ratio;
use super::trial::AuditTrial;
use crate::error::Error;
use crate::subject::Subject;
use crate::testbed::{POLL, Pool, cancellable};

/// The shortest lease of an audit. The scripts time their steps in fractions of it, which would otherwise be
/// no longer than scheduling delays.
pub(super) const LEASE_MIN: Duration = Duration::from_millis(500);
/// The longest lease of an audit. The faults for a longer one would outlast the time limit of an adapter's
/// call.
pub(super) const LEASE_MAX: Duration = Duration::from_secs(5);
/// The longest time to live on the server, in leases. A longer one suggests that the adapter ignores
/// `lease_ms` or mistakes its unit, and the faults would not outlast it.
const LIFETIME_MAX: Ratio = Ratio::new(3, 1);
/// The number of parallel experiments that remain on a busy machine.
const PARALLEL_MIN: usize = 4;
/// The largest number of requests in a trace, and of records to remove in turn. Each costs at least one
/// experiment.
const TARGETS_MAX: usize = 60;

/// The state of a running audit.
pub(super) struct Session<'a> {
    pub(super) subject: &'a Subject,
    /// The adapters of each worker.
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

    /// Learns how a lock client renews, extends, waits, and takes over from a dead holder.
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

    /// Removes each of several records in turn, so that a change of mere statistics is not taken for a
    /// defect. For example, every acquire may increment a counter of calls, which would otherwise fail
    /// `acquire-owner`.
    fn find_unneeded_records(&mut self) -> Result<(), Error> {
        let records = lock(&self.queue)
            .card
            .last(&Experiment::Overstay)
            .map(|overstay| self.profile.records(&overstay.log));
        // A single record must be the lock itself.
        let Some(records) = records.filter(|records| (2..=TARGETS_MAX).contains(&records.len())) else {
            return Ok(());
        };
        self.conduct(records.iter().cloned().map(Experiment::Removal).collect())?;
        let mut queue = lock(&self.queue);
        let (unneeded, needed) = records.into_iter().partition::<BTreeSet<_>, _>(|record| {
            queue
                .card
                .last(&Experiment::Removal(record.clone()))
                .is_some_and(|removal| removal.observations.is_record_unneeded)
        });
        // If no single record is needed, they are redundant copies of the lock, and all of them count.
        if needed.is_empty() || unneeded.is_empty() {
            return Ok(());
        }
        self.profile.auxiliary_records.extend(unneeded);
        // The experiments so far took those records for part of the lock, so any with a finding runs again.
        let failed = queue.card.outcomes.extract_if(.., |outcome| !outcome.observations.findings.is_empty());
        let mut again: Vec<_> = failed.map(|outcome| outcome.experiment).collect();
        drop(queue);
        again.sort_by_key(Experiment::main_check);
        again.dedup();
        self.conduct(again)
    }

    fn trace_election(&mut self) -> Result<(), Error> {
        self.profile.learn_lease(self.profile.adapter.lease);
        // `ensure_testable` refuses a longer lease afterwards.
        if self.profile.lease() <= LEASE_MAX {
            self.conduct(vec![Experiment::CALM_ELECTION])?;
        }
        if let Some(calm) = lock(&self.queue).card.last(&Experiment::CALM_ELECTION) {
            self.profile.learn_election(&calm.log);
        }
        Ok(())
    }

    /// Runs experiments in parallel, and then whatever their outcomes call for.
    fn conduct(&self, experiments: Vec<Experiment>) -> Result<(), Error> {
        // While the client is traced, no finding is repeated, so further workers would have nothing to do.
        let workers = if lock(&self.queue).confirms {
            self.pools.len()
        } else {
            experiments.len().min(self.pools.len())
        };
        let pools = &self.pools[..workers];
        lock(&self.queue).add(experiments);
        // The first error of any worker cancels the others.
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

    /// Runs jobs on one pool of adapters until the queue is finished or the audit is cancelled.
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
            // A retry or confirmation gets new processes: state that an earlier experiment left in one must
            // not decide a check.
            if job.purpose != Purpose::First {
                pool.discard(A);
                pool.discard(B);
            }
            let trial =
                AuditTrial::start(self.subject, &self.profile, pool, job.experiment.clients(), cancelled);
            lock(&self.queue).set_up(&job);
            let outcome =
                trial.map_err(Error::from).and_then(|trial| ExperimentOutcome::of(&job.experiment, trial));
            // After a cancellation, errors and findings may come from killed adapters.
            if !cancelled.load(Ordering::Relaxed) {
                let (outcome, mut queue) = (outcome?, lock(&self.queue));
                let is_late = outcome.is_late;
                queue.finish(&job, outcome);
                // This worker retires, so that a busy machine gets fewer experiments at once, rather than
                // inconclusive ones.
                if is_late && queue.running() >= PARALLEL_MIN {
                    break;
                }
            }
        }
        Ok(())
    }
}

/// Refuses a client whose lease is too long, that bypasses the proxy, or that sends too many requests.
fn ensure_testable(profile: &Profile) -> Result<(), Error> {
    let has_requests =
        profile.targets.iter().any(|target| matches!(target.phase, Phase::Acquire | Phase::Campaign));
    let problem = if profile.lease() > LEASE_MAX || profile.lifetime() > LIFETIME_MAX.of(profile.lease()) {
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
