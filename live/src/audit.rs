//! Finds the defects of a lock library by injecting a fault at each of its requests in turn.

// The layers, from the bottom: log and finding; profile; experiment; trial; script and invariants; outcome; card;
// queue.
mod behaviour;
mod card;
mod evidence;
mod experiment;
mod finding;
mod invariants;
mod log;
mod outcome;
mod profile;
mod queue;
mod script;
mod trial;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use fencepost_scenarios::audit::{Audit, Check};

use crate::error::Error;
use crate::process::lock;
use crate::server::Kind;
use crate::subject::Subject;
use crate::testbed::{POLL, Pool, cancellable};
use experiment::Experiment;
use finding::span;
use log::{A, B, Phase};
use outcome::ExperimentOutcome;
use profile::Profile;
use queue::{Purpose, Queue};
use trial::Trial;

/// Shorter leases drown in scheduling delays. Longer ones outlast the time limit of an adapter's call.
const LEASES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));
/// The number of parallel experiments that remain on a busy machine.
const PARALLEL_MIN: usize = 4;
/// The largest number of requests in a trace.
const TARGETS_MAX: usize = 60;

/// An audit of one lock client.
#[derive(Debug)]
pub struct Auditor {
    subject: Subject,
    lease: Duration,
    parallel: usize,
    processors: usize,
}

impl Auditor {
    /// Prepares an audit. Unless it is given, the number of `parallel` experiments follows from that of `processors`.
    ///
    /// # Errors
    /// Fails if the lease is out of range, or if the servers can fail over.
    pub fn new(
        mut subject: Subject,
        lease: Option<Duration>,
        parallel: Option<usize>,
        processors: usize,
    ) -> Result<Self, Error> {
        // Replicas would only add processes, and equal shards expose a script that uses an undeclared key.
        if subject.server == Some(Kind::RedisCluster) {
            subject.server = Some(Kind::RedisShards);
        }
        let (lease_s, per_processor) = match subject.server {
            None | Some(Kind::Redis | Kind::Valkey) => (1, 6),
            Some(Kind::Redlock | Kind::RedisCluster | Kind::RedisShards | Kind::Postgres) => (1, 3),
            // Each server needs about 250 MB.
            Some(Kind::Mysql) => (1, 2),
            // etcd grants no shorter lease.
            Some(Kind::Etcd) => (2, 2),
            Some(kind @ (Kind::Sentinel | Kind::PostgresStandby)) => {
                let single = if kind == Kind::Sentinel { Kind::Redis } else { Kind::Postgres };
                return Err(Error::Refused(format!(
                    "an audit tests the client, not a failover, so it does not run on --server {}\n\
                     use --server {}, and `fencepost live failover` for the failover",
                    kind.name(),
                    single.name()
                )));
            }
        };
        let lease = lease.unwrap_or(Duration::from_secs(lease_s));
        if !(LEASES.0..=LEASES.1).contains(&lease) {
            let (low, high) = (span(LEASES.0), span(LEASES.1));
            return Err(Error::Refused(format!("an audit needs a lease of {low} to {high}\nchange --lease")));
        }
        let parallel = parallel.unwrap_or(processors.min(4) * per_processor).max(1);
        Ok(Self { subject, lease, parallel, processors: processors.max(1) })
    }

    /// Runs the experiments, and calls `progress` with the numbers of finished and planned ones. If `stop` is set, the
    /// audit is interrupted and contains the findings so far.
    ///
    /// # Errors
    /// Fails if a server or library is missing or fails, or if the client does not work without faults.
    pub fn run(&self, stop: &AtomicBool, progress: &(dyn Fn(u64, u64) + Sync)) -> Result<Audit, Error> {
        let mut audit = Audit::default();
        audit.server = self.subject.server.map(Kind::version).transpose()?;
        let mut session = Session {
            subject: &self.subject,
            pools: (0..self.parallel).map(|_| Pool::new(2, 0)).collect(),
            profile: Profile::new(self.subject.server, self.lease),
            queue: Mutex::new(Queue::new(self.processors)),
            stop,
            progress,
        };
        let result = session.run();
        audit.interrupted = stop.load(Ordering::Relaxed);
        let (card, profile) = (&lock(&session.queue).card, &session.profile);
        let Some(cycle) = card.last(&Experiment::Cycle).filter(|_| result.is_ok() || audit.interrupted)
        else {
            return Err(result.err().filter(|_| !audit.interrupted).unwrap_or(Error::Interrupted));
        };
        audit.library = cycle.ready.library.clone().unwrap_or_else(|| self.subject.name().to_owned());
        audit.adapter = self.subject.is_shipped().then(|| self.subject.name().to_owned());
        audit.server_kind = self.subject.server.map_or("none", Kind::name).to_owned();
        audit.results = Check::ALL.iter().map(|&check| card.result(check, profile, result.is_ok())).collect();
        audit.trace = card.trace(profile);
        audit.behaviour = behaviour::measure(profile, &card.outcomes, &audit.results);
        audit.experiments = card.all().count() as u64;
        audit.adapter_errors = card.adapter_errors();
        audit.adapter_crashed = card.outcomes.iter().any(|it| it.has_crashed);
        if !profile.renews
            && profile.granted.is_some()
            && profile.targets.iter().any(|it| it.phase == Phase::Renew)
        {
            let note = "The client sends requests while it holds the lock, but they do not keep it beyond one lease.";
            audit.notes.push(note.to_owned());
        }
        if card.has_confounded_restart() {
            let note = "The client also fails after a restart while it holds the lock. That counts under recovery, \
                        so restart covers only a restart while the lock is free.";
            audit.notes.push(note.to_owned());
        }
        Ok(audit)
    }
}

/// The state of a running audit.
struct Session<'a> {
    subject: &'a Subject,
    pools: Vec<Pool>,
    profile: Profile,
    queue: Mutex<Queue>,
    stop: &'a AtomicBool,
    progress: &'a (dyn Fn(u64, u64) + Sync),
}

impl Session<'_> {
    fn run(&mut self) -> Result<(), Error> {
        self.conduct(vec![Experiment::Cycle])?;
        if let Some(cycle) = lock(&self.queue).card.last(&Experiment::Cycle) {
            self.profile.can_check = cycle.ready.can_check;
            self.profile.learn_cycle(&cycle.log, cycle.observations.finding(Check::Release).is_none());
        }
        ensure_testable(&self.profile)?;
        self.conduct(vec![Experiment::Overstay, Experiment::Kill(None)])?;
        let mut queue = lock(&self.queue);
        let log = |experiment| queue.card.last(&experiment).map(|outcome| &outcome.log).into_iter();
        log(Experiment::Overstay).for_each(|log| self.profile.learn_renewals(log));
        log(Experiment::Cycle).for_each(|log| self.profile.forget_coincidences(log));
        log(Experiment::Overstay).for_each(|log| self.profile.learn_waiting(log));
        log(Experiment::Kill(None)).for_each(|log| self.profile.learn_takeover(log));
        ensure_testable(&self.profile)?;
        queue.confirms = true;
        drop(queue);
        self.conduct(Experiment::plan(&self.profile))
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
            let trial = Trial::start(self.subject, &self.profile, pool, cancelled);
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
    let has_requests = profile.targets.iter().any(|target| target.phase == Phase::Acquire);
    let problem = if profile.server.is_some() && !has_requests {
        "the client acquired the lock without sending a request to the servers\n\
             connect only to the `endpoints` of `setup`, without TLS, or use --server none"
            .to_owned()
    } else if profile.lease() > LEASES.1 || profile.lifetime() > profile.lease() * 3 {
        format!(
            "the client obtained a lease of {} instead of {}, which the faults would not outlast\n\
                 use the `lease_ms` of `setup`, which is in milliseconds",
            span(profile.lifetime()),
            span(profile.requested)
        )
    } else if profile.targets.len() + profile.takeover.len() > TARGETS_MAX {
        format!("the client sends over {TARGETS_MAX} requests for one lock, the limit of an audit")
    } else {
        return Ok(());
    };
    Err(Error::Refused(problem))
}
