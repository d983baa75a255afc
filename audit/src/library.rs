//! Finds the defects of a lock library by injecting a fault at each of its requests in turn.
//!
//! An experiment runs copies of the client against new servers. Client A suffers the fault, and client B is
//! its rival. Each is an *adapter*, a child process that calls the library. A *tap* in the proxy records
//! every request and the changes that it makes to the server's *records*: its keys, rows and locks.
//!
//! For a library that releases with a plain `DEL`, and a lease of 1 s:
//!
//! ```text
//! profile     without a fault, an acquire sends SET NX PX, and a release sends DEL
//! experiment  one of the plan: delay the release's DEL until B holds the lock
//! script      0.01 s  A acquires the lock
//!             0.04 s  A calls release, and the proxy holds back its DEL
//!             1.06 s  A's key has expired, and B acquires the lock
//!             1.11 s  the proxy delivers the DEL, which deletes B's key
//! invariants  A's release has changed B's lock within B's lease, which fails `release-owner`
//! queue       repeats the experiment with new processes
//! card        the finding has recurred, so the check is reported as failed, with those steps as evidence
//! ```
//!
//! [`Auditor`] is the entry point. `docs/audit.md` defines the checks.
//!
//! # Known gaps
//!
//! `docs/audit.md` has the general limits. These narrower ones are candidates for new experiments:
//!
//! - An election is judged by its events alone, so a candidate that unseats the leader without an overlap passes.
//! - A lost wake-up passes if the waiter retries when the lease ends. A waiter that enters after losing its place in
//!   a queue may raise only `late-grant`, and `node-etcd3` shows that caution only in some runs.
//! - On PostgreSQL and MySQL, only the rows of the adapter's database are read. On etcd, a deletion in a lease's last
//!   second and the renewal of another client's lease are missed.
//! - After a pause, some runtimes fire a timeout although the response has arrived. The call's later requests are
//!   then not tested.
//! - Only Redis and Valkey are made to refuse writes. A Lua script that only reads at that moment gets no error, and
//!   the card counts that call as tested.

// The layers, from the bottom: timing, log and finding; profile; experiment; trial; invariants; script;
// outcome; coverage and card; queue; session.
mod behaviour;
mod card;
mod coverage;
mod evidence;
mod experiment;
mod finding;
mod invariants;
mod log;
mod outcome;
mod profile;
mod queue;
pub mod report;
pub mod result;
mod script;
mod session;
mod timing;
mod trial;

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;
use fencepost_servers::server::Kind;

use crate::adapter::{Launch, Module};
use crate::error::Error;
use crate::subject::Subject;
use crate::testbed::Pool;
use experiment::Experiment;
use finding::span;
use log::{CLIENTS, Phase};
use profile::Profile;
use queue::Queue;
use result::Audit;
use session::{LEASE_MAX, LEASE_MIN, Session};

/// The largest number of processors for which the default number of parallel experiments grows.
const PROCESSORS_MAX: usize = 4;
/// The largest number of parallel experiments per processor for a Java client. Starting more virtual machines
/// would take longer than their experiments.
const JAVA_PER_PROCESSOR_MAX: usize = 3;

/// An audit of one lock client.
#[derive(Debug)]
pub struct Auditor {
    subject: Subject,
    lease: Duration,
    parallel: usize,
    processors: usize,
}

impl Auditor {
    /// Prepares an audit. Unless it is given, the number of `parallel` experiments follows from that of
    /// `processors`.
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
        // The default lease, and the number of parallel experiments per processor. An experiment mostly
        // waits, but starts its own servers, so fewer fit if those are many or heavy.
        let (lease_s, per_processor) = match subject.server {
            None | Some(Kind::Redis | Kind::Valkey) => (1, 6),
            Some(Kind::Redlock | Kind::RedisCluster | Kind::RedisShards | Kind::Postgres) => (1, 3),
            // Each server needs about 250 MB.
            Some(Kind::Mysql) => (1, 2),
            // etcd grants no shorter lease.
            Some(Kind::Etcd) => (2, 2),
            // Java's client waits for a second before it reconnects.
            Some(Kind::ZooKeeper) => (2, 2),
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
        if !(LEASE_MIN..=LEASE_MAX).contains(&lease) {
            let (low, high) = (span(LEASE_MIN), span(LEASE_MAX));
            return Err(Error::Refused(format!("an audit needs a lease of {low} to {high}\nchange --lease")));
        }
        let is_java = matches!(subject.launch, Launch::Module(module) if module.is_java());
        let per_processor = if is_java { per_processor.min(JAVA_PER_PROCESSOR_MAX) } else { per_processor };
        let parallel = parallel.unwrap_or(processors.min(PROCESSORS_MAX) * per_processor).max(1);
        Ok(Self { subject, lease, parallel, processors: processors.max(1) })
    }

    /// Runs the experiments, and calls `progress` with the numbers of finished and planned ones. If `stop` is
    /// set, the audit is interrupted and contains the findings so far.
    ///
    /// # Errors
    /// Fails if a server or library is missing or fails, or if the client does not work without faults.
    pub fn run(&self, stop: &AtomicBool, progress: &(dyn Fn(u64, u64) + Sync)) -> Result<Audit, Error> {
        let mut audit =
            Audit { server: self.subject.server.map(Kind::version).transpose()?, ..Audit::default() };
        let subject = self.built_subject(stop, &mut audit.notes)?;
        let mut session = Session {
            subject: &subject,
            pools: (0..self.parallel).map(|_| Pool::new(CLIENTS.len(), 0)).collect(),
            profile: Profile::new(self.subject.server, self.lease),
            queue: Mutex::new(Queue::new(self.processors)),
            stop,
            progress,
        };
        let result = session.run();
        audit.interrupted = stop.load(Ordering::Relaxed);
        let (card, profile) = (&lock(&session.queue).card, &session.profile);
        // An interrupted audit still reports its findings, provided that its first experiment has finished.
        let Some(cycle) = card.last(&Experiment::Cycle).filter(|_| result.is_ok() || audit.interrupted)
        else {
            return Err(result.err().filter(|_| !audit.interrupted).unwrap_or(Error::Interrupted));
        };
        audit.library = cycle.ready.library.clone().unwrap_or_else(|| self.subject.name().to_owned());
        audit.adapter = self.subject.is_shipped().then(|| self.subject.name().to_owned());
        audit.server_kind = self.subject.server.map_or("none", Kind::name).to_owned();
        audit.results = Check::ALL.iter().map(|&check| card.result(check, profile, result.is_ok())).collect();
        audit.is_election = profile.adapter.is_election;
        audit.not_tried = card.not_tried(profile);
        if card.has_crashed_at_error() {
            let note = "The client exited or broke the protocol after an error response, so that fault was not tested. \
                        The library may have ended the process, or the adapter may not have handled the error.";
            audit.notes.push(note.to_owned());
        }
        audit.trace = card.trace(profile);
        audit.behaviour = behaviour::measure(profile, &card.outcomes, &audit.results);
        audit.experiments = card.all().count() as u64;
        audit.adapter_errors = card.adapter_errors();
        audit.adapter_crashed = card
            .outcomes
            .iter()
            .any(|outcome| outcome.has_crashed && !outcome.observations.inconclusive.is_empty());
        if !profile.renews
            && profile.adapter.renews.is_none()
            && !card.has_ineffective_renewal()
            && profile.granted.is_some()
            && profile.targets.iter().any(|target| target.phase == Phase::Renew)
        {
            let note = "The client sends requests while it holds the lock, but none tries to extend it. If it is meant \
                        to renew, add \"renews\": true to the response to setup.";
            audit.notes.push(note.to_owned());
        }
        if card.has_confounded_restart() {
            let note = "The client also fails after a restart while it holds the lock. That counts under recovery, \
                        so restart covers only a restart while the lock is free.";
            audit.notes.push(note.to_owned());
        }
        card::redact(&mut audit, &mut self.subject.launch.secrets());
        Ok(audit)
    }

    /// Builds the library's compiled adapter (its module), if it has one. If the build fails and a shipped
    /// script has the same name, uses that script instead, and adds a note.
    fn built_subject(&self, stop: &AtomicBool, notes: &mut Vec<String>) -> Result<Subject, Error> {
        let mut subject = self.subject.clone();
        let Some(module) = Module::named(subject.name()) else { return Ok(subject) };
        match (module.build(stop), &subject.launch) {
            _ if stop.load(Ordering::Relaxed) => return Err(Error::Interrupted),
            (Ok(()), _) => subject.launch = Launch::Module(module),
            (Err(error), Launch::Shipped(_)) => notes.push(format!(
                "The library was audited through a command-line tool, because its own adapter could not be built: {}",
                error.to_string().lines().take(2).collect::<Vec<_>>().join(" ")
            )),
            (Err(error), _) => return Err(error.into()),
        }
        Ok(subject)
    }
}
