//! Finds the defects of a lock library by injecting a fault at each of its requests in turn.

// The layers, from the bottom: log and finding; profile; experiment; trial; script and invariants; outcome; card.
mod behaviour;
mod card;
mod evidence;
mod experiment;
mod finding;
mod invariants;
mod log;
mod outcome;
mod profile;
mod script;
mod trial;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use fencepost_scenarios::audit::{Audit, Check};

use crate::error::Error;
use crate::process::lock;
use crate::server::Kind;
use crate::subject::Subject;
use crate::testbed::{Pool, cancellable};
use card::Card;
use experiment::Experiment;
use finding::span;
use log::{A, B, Phase};
use outcome::Outcome;
use profile::Profile;

/// The number of runs that an experiment gets to reach its goal, and that a finding gets to recur.
const ATTEMPTS: usize = 3;
/// Shorter leases drown in scheduling delays. Longer ones outlast the time limit of an adapter's call.
const LEASES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));
/// The largest number of requests in a trace.
const TARGETS_MAX: usize = 60;

/// An audit of one lock client.
#[derive(Debug)]
pub struct Auditor {
    subject: Subject,
    lease: Duration,
    parallel: usize,
}

impl Auditor {
    /// Prepares an audit. Unless it is given, the number of `parallel` experiments follows from that of `processors`.
    ///
    /// # Errors
    /// Fails if the lease is out of range, or if the servers can fail over.
    pub fn new(
        subject: Subject,
        lease: Option<Duration>,
        parallel: Option<usize>,
        processors: usize,
    ) -> Result<Self, Error> {
        let (lease_s, per_processor) = match subject.server {
            None | Some(Kind::Redis | Kind::Valkey) => (1, 6),
            Some(Kind::Redlock | Kind::Postgres) => (1, 3),
            // etcd grants no shorter lease.
            Some(Kind::Etcd) => (2, 3),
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
        Ok(Self { subject, lease, parallel: parallel.unwrap_or(processors.min(4) * per_processor).max(1) })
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
            card: Card::default(),
            stop,
            progress,
        };
        let result = session.run();
        audit.interrupted = stop.load(Ordering::Relaxed);
        let Session { card, profile, .. } = &session;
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
        if !profile.renews
            && profile.granted.is_some()
            && profile.targets.iter().any(|it| it.phase == Phase::Renew)
        {
            let note = "The client sends requests while it holds the lock, but they do not keep it beyond one lease.";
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
    card: Card,
    stop: &'a AtomicBool,
    progress: &'a (dyn Fn(u64, u64) + Sync),
}

impl Session<'_> {
    fn run(&mut self) -> Result<(), Error> {
        self.trace()?;
        self.conduct(Experiment::plan(&self.profile))?;
        for round in 0..ATTEMPTS {
            let repeated = self.card.to_repeat(round);
            self.run_all(&repeated, true, |card| &mut card.repetitions)?;
        }
        Ok(())
    }

    fn trace(&mut self) -> Result<(), Error> {
        self.conduct(vec![Experiment::Cycle])?;
        let Some(cycle) = self.card.last(&Experiment::Cycle) else { return Ok(()) };
        self.profile.can_check = cycle.ready.can_check;
        self.profile.learn_cycle(&cycle.log, cycle.observations.finding(Check::Release).is_none());
        self.ensure_testable()?;
        self.conduct(vec![Experiment::Overstay, Experiment::Kill(None)])?;
        let log = |experiment| self.card.last(&experiment).map(|outcome| &outcome.log);
        log(Experiment::Overstay).into_iter().for_each(|log| self.profile.learn_renewals(log));
        log(Experiment::Cycle).into_iter().for_each(|log| self.profile.forget_coincidences(log));
        log(Experiment::Kill(None)).into_iter().for_each(|log| self.profile.learn_takeover(log));
        self.ensure_testable()
    }

    fn ensure_testable(&self) -> Result<(), Error> {
        let profile = &self.profile;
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

    /// Runs experiments, and again those that leave a doubt.
    fn conduct(&mut self, mut experiments: Vec<Experiment>) -> Result<(), Error> {
        for attempt in 0..ATTEMPTS {
            self.run_all(&experiments, attempt > 0, |card| &mut card.outcomes)?;
            experiments.retain(|it| self.card.last(it).is_some_and(|outcome| !outcome.doubts.is_empty()));
        }
        Ok(())
    }

    /// Runs experiments in parallel, with new adapter processes if `is_fresh`, and adds their outcomes to a list.
    fn run_all(
        &mut self,
        experiments: &[Experiment],
        is_fresh: bool,
        list: fn(&mut Card) -> &mut Vec<Outcome>,
    ) -> Result<(), Error> {
        let (next, finished, error) = (AtomicUsize::new(0), Mutex::new(Vec::new()), OnceLock::new());
        let (before, cancelled) = (self.card.all().count(), AtomicBool::new(false));
        let (subject, profile, progress) = (self.subject, &self.profile, self.progress);
        let report = |done: usize| progress((before + done) as u64, (before + experiments.len()) as u64);
        let work = |pool: &Pool| {
            loop {
                let index = next.fetch_add(1, Ordering::Relaxed);
                let Some(experiment) = experiments.get(index).filter(|_| !cancelled.load(Ordering::Relaxed))
                else {
                    return;
                };
                [A, B].into_iter().filter(|_| is_fresh).for_each(|client| pool.discard(client));
                match Outcome::of(experiment, (subject, profile), pool, &cancelled) {
                    // After a cancellation, errors and findings may come from killed adapters.
                    _ if cancelled.load(Ordering::Relaxed) => return,
                    Ok(outcome) => lock(&finished).push((index, outcome)),
                    Err(cause) => return drop(error.set(cause)),
                }
                report(lock(&finished).len());
            }
        };
        let is_cancelled = || {
            let is_over = self.stop.load(Ordering::Relaxed) || error.get().is_some();
            cancelled.store(is_over, Ordering::Relaxed);
            is_over
        };
        report(0);
        let pools = &self.pools[..experiments.len().min(self.pools.len())];
        cancellable(pools, &is_cancelled, || {
            thread::scope(|scope| pools.iter().for_each(|pool| drop(scope.spawn(|| work(pool)))));
        });
        let mut finished = std::mem::take(&mut *lock(&finished));
        finished.sort_by_key(|(index, _)| *index);
        list(&mut self.card).extend(finished.into_iter().map(|(_, outcome)| outcome));
        match error.into_inner() {
            _ if self.stop.load(Ordering::Relaxed) => Err(Error::Interrupted),
            error => error.map_or(Ok(()), Err),
        }
    }
}
