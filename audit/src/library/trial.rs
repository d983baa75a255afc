//! The servers and the clients of one experiment, and the steps that scripts are made of.
//!
//! `session` starts an [`AuditTrial`], and a script drives it: it makes calls, injects faults and waits. Each call
//! runs on its own thread, so a script can `begin` A's release, let B acquire the lock meanwhile, and then
//! `finish` A's call. The calls and faults go into the [`Log`], which `invariants` judges afterwards.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::{self, Context, background, lock};
use fencepost_servers::server::{Cluster, Config, Peer};
use fencepost_servers::tap::{Exchange, Tap, Traffic};
use fencepost_servers::wire::Wire;

use super::finding::{Finding, Observations};
use super::log::{A, B, CLIENTS, Call, Caller, Completion, Log, Mark, Phase, TimedMark};
use super::profile::{Profile, RETRY};
use super::timing::{LAG_TOLERANCE, LONG_WAIT_LAG_TOLERANCE, SHORT_ACQUIRE};
use crate::adapter::{Adapter, Operation, Ready, Setup};
use crate::subject::Subject;
use crate::testbed::{POLL, Pool, unused_lock_name};

/// The time beyond its `wait_ms` after which a call on a healthy link counts as hung.
pub(super) const HANG_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval at which a script tests a condition that it waits for, or retries an acquire.
pub(super) const SCRIPT_POLL: Duration = POLL.checked_div(2).expect("the divisor is not zero");

/// The reason why a script ends early.
#[derive(Debug)]
pub(super) enum Abort {
    /// A server or proxy failed, or an adapter could not start.
    Broken(process::Error),
    /// An adapter exited or broke the protocol during a call.
    Crashed(process::Error),
    /// A client did not return from a call.
    Hung(usize, Phase),
    /// The experiment did not reach the state that it is meant to test, for this reason.
    Missed(String),
    /// A client could not acquire a free lock before any fault. The text is its last error.
    NoGrant(String),
    /// The only candidate of an election was not elected before any fault, as this text says.
    NoLeader(String),
    /// Locks of different names exclude each other.
    FixedName,
    /// The audit was cancelled.
    Interrupted,
}

impl From<process::Error> for Abort {
    fn from(error: process::Error) -> Self {
        Self::Broken(error)
    }
}

/// The result of one step of a script.
pub(super) type Step<T = ()> = Result<T, Abort>;

/// One run of an experiment.
pub(super) struct AuditTrial<'a> {
    pub(super) profile: &'a Profile,
    /// `None`, like `tap`, if the adapter brings its own service. Faults of links and servers then do
    /// nothing.
    pub(super) cluster: Option<Cluster>,
    pub(super) tap: Option<Arc<Tap>>,
    /// The adapter's response to `setup`.
    pub(super) ready: Ready,
    pub(super) observations: Observations,
    pub(super) log: Arc<Mutex<Log>>,
    subject: &'a Subject,
    pub(super) pool: &'a Pool,
    stop: &'a AtomicBool,
    /// The result of each unfinished call.
    pending: BTreeMap<Caller, Receiver<process::Result<()>>>,
}

impl<'a> AuditTrial<'a> {
    /// Starts new servers, so that no experiment sees another's keys, scripts or connections.
    pub(super) fn start(
        subject: &'a Subject,
        profile: &'a Profile,
        pool: &'a Pool,
        clients: usize,
        stop: &'a AtomicBool,
    ) -> process::Result<Self> {
        let cluster = subject.server.map(|kind| Cluster::start(&Config::new(kind, clients))).transpose()?;
        let mut trial = Self {
            profile,
            tap: cluster.as_ref().and_then(|cluster| cluster.tap(0..clients, None)),
            cluster,
            ready: Ready::default(),
            observations: Observations::default(),
            log: Arc::new(Mutex::new(Log::new(unused_lock_name()))),
            subject,
            pool,
            stop,
            pending: BTreeMap::new(),
        };
        let were_running: Vec<_> = (0..clients).map(|client| pool.is_running(client)).collect();
        // B's process is spawned before the loop waits for A's, so that both interpreters start at once.
        pool.adapter(B, &subject.launch)?;
        for (client, was_running) in were_running.into_iter().enumerate() {
            trial.ready = match trial.connect(client, "") {
                // An adapter need not outlive the servers of its previous experiment.
                Err(_) if was_running && trial.ensure_running().is_ok() => {
                    pool.discard(client);
                    trial.connect(client, "")?
                }
                ready => ready?,
            };
        }
        Ok(trial)
    }

    /// Sets a client up for this experiment's lock or, with a `suffix`, for another one.
    pub(super) fn connect(&self, client: usize, suffix: &str) -> process::Result<Ready> {
        let name = lock(&self.log).lock.clone() + suffix;
        self.adapter(client)?.setup(&Setup {
            server: self.subject.server,
            endpoints: self.cluster.as_ref().map(|cluster| cluster.endpoints(client)).unwrap_or_default(),
            client,
            lock: name,
            lease: self.profile.requested,
            retry: RETRY,
        })
    }

    pub(super) fn adapter(&self, client: usize) -> process::Result<Arc<Adapter>> {
        self.pool.adapter(client, &self.subject.launch)
    }

    /// Waits for the caller's previous call, and then invokes a new one without waiting for it. Only an
    /// acquire uses `wait`.
    pub(super) fn begin(&mut self, caller: impl Into<Caller> + Copy, phase: Phase, wait: Duration) -> Step {
        self.finish(caller)?;
        let Caller { client, scope } = caller.into();
        let operation = match phase {
            Phase::Acquire => Operation::Acquire(wait),
            Phase::Check => Operation::Check,
            Phase::Extend | Phase::Renew => Operation::Extend(self.profile.requested),
            Phase::Release => Operation::Release,
            Phase::Campaign => Operation::Campaign,
            Phase::Resign => Operation::Resign,
        };
        let (adapter, log) = (self.adapter(client)?, Arc::clone(&self.log));
        let name = scope.suffix().map(|suffix| lock(&log).lock.clone() + &suffix);
        let index = lock(&log).calls.len();
        lock(&log).calls.push(Call { client, scope, phase, invoked: Instant::now(), completion: None });
        let (sender, receiver) = mpsc::channel();
        self.pending.insert(caller.into(), receiver);
        let call = move || {
            let outcome = adapter.perform(operation, scope.thread, name.as_deref())?;
            let outcome = outcome.map(|grant| (phase == Phase::Acquire).then_some(grant));
            lock(&log).calls[index].completion = Some(Completion { time: Instant::now(), outcome });
            Ok(())
        };
        Ok(background(move || drop(sender.send(call()))).context("start a thread")?)
    }

    /// Returns `true` as soon as the client has no unfinished call, or `false` after `timeout`.
    pub(super) fn is_done_within(
        &mut self,
        caller: impl Into<Caller> + Copy,
        timeout: Duration,
    ) -> Step<bool> {
        let Some(pending) = self.pending.get(&caller.into()) else { return Ok(true) };
        let result = pending.recv_timeout(timeout);
        self.ensure_running()?;
        match result {
            Err(RecvTimeoutError::Timeout) => return Ok(false),
            Ok(Err(error)) => return Err(Abort::Crashed(error)),
            _ => drop(self.pending.remove(&caller.into())),
        }
        Ok(true)
    }

    /// Waits for the client's unfinished call, if any. Aborts the script if the call hangs.
    pub(super) fn finish(&mut self, caller: impl Into<Caller> + Copy) -> Step {
        if self.is_done_within(caller, HANG_TIMEOUT)? {
            return Ok(());
        }
        Err(Abort::Hung(
            caller.into().client,
            self.last_call(caller).map_or(Phase::Acquire, |call| call.phase),
        ))
    }

    /// Makes a call, and returns `true` if its outcome is `ok`.
    pub(super) fn call(
        &mut self,
        caller: impl Into<Caller> + Copy,
        phase: Phase,
        wait: Duration,
    ) -> Step<bool> {
        self.begin(caller, phase, wait)?;
        self.is_done_within(caller, wait)?;
        self.finish(caller)?;
        Ok(self.last_call(caller).is_some_and(|call| call.is_ok()))
    }

    pub(super) fn check(&mut self, caller: impl Into<Caller> + Copy) -> Step<bool> {
        self.call(caller, Phase::Check, Duration::ZERO)
    }

    /// Releases the lock if the client believes that it holds it. Returns `false` if the release reports a
    /// failure.
    pub(super) fn release_if_held(&mut self, caller: impl Into<Caller> + Copy) -> Step<bool> {
        self.finish(caller)?;
        Ok(!self.holds(caller) || self.call(caller, Phase::Release, Duration::ZERO)?)
    }

    /// Tries to acquire the lock for `window`, and returns `true` if the caller then holds it. The last
    /// attempt starts after the window, so a slow machine cannot cut it short. A window of zero means one
    /// attempt.
    pub(super) fn acquire_within(
        &mut self,
        caller: impl Into<Caller> + Copy,
        window: Duration,
    ) -> Step<bool> {
        let end = Instant::now() + window;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            // A library may sleep through an expiry, so each attempt is short, unless a new attempt would
            // cost the client its place in a queue.
            let short_wait = SHORT_ACQUIRE.of(self.profile.lease());
            let wait = if self.profile.has_queue() {
                left.max(short_wait)
            } else {
                left.clamp(POLL, short_wait.max(POLL))
            };
            if self.call(caller, Phase::Acquire, wait)? || left.is_zero() {
                return Ok(self.holds(caller));
            }
            self.sleep(SCRIPT_POLL)?;
        }
    }

    /// Acquires a free lock before any fault, or aborts the script.
    pub(super) fn must_acquire(&mut self, caller: impl Into<Caller> + Copy) -> Step {
        if self.acquire_within(caller, self.profile.acquire_timeout())? {
            return self.sleep(POLL);
        }
        Err(Abort::NoGrant(self.last_error(caller).unwrap_or_default()))
    }

    /// Returns `true` if the caller believes that it holds the lock, even if its lease has ended.
    pub(super) fn holds(&self, caller: impl Into<Caller> + Copy) -> bool {
        lock(&self.log).tenure_at(caller, Instant::now()).is_some()
    }

    pub(super) fn last_call(&self, caller: impl Into<Caller> + Copy) -> Option<Call> {
        lock(&self.log).calls.iter().rfind(|call| call.caller() == caller.into()).cloned()
    }

    pub(super) fn last_error(&self, caller: impl Into<Caller> + Copy) -> Option<String> {
        let call = self.last_call(caller)?;
        Some(lock(&self.log).normalise(call.error()?))
    }

    /// Pauses A's process.
    pub(super) fn pause(&self) -> Step {
        self.adapter(A)?.pause();
        self.mark(Mark::Pause);
        Ok(())
    }

    pub(super) fn resume(&self) -> Step {
        self.mark(Mark::Resume);
        self.adapter(A)?.resume();
        Ok(())
    }

    /// Kills a client's process, and forgets its unfinished calls.
    pub(super) fn kill(&mut self, client: usize) {
        self.mark(Mark::Kill(client));
        self.pool.discard(client);
        self.pending.retain(|caller, _| caller.client != client);
    }

    pub(super) fn restart_servers(&self) -> Step {
        let (Some(cluster), Some(tap)) = (&self.cluster, &self.tap) else { return Ok(()) };
        self.mark(Mark::Restart);
        (0..tap.nodes()).for_each(|node| cluster.kill(node));
        (0..tap.nodes()).try_for_each(|node| cluster.restart(node))?;
        Ok(cluster.wait_until_joined()?)
    }

    pub(super) fn flush_scripts(&self) -> Step {
        self.on_servers(Mark::FlushScripts, |wire, node| wire.flush_scripts(node))
    }

    pub(super) fn refuse_writes(&self, refuses: bool) -> Step {
        self.on_servers(Mark::RefuseWrites(refuses), |wire, node| wire.refuse_writes(node, refuses))
    }

    pub(super) fn expire_all(&self) -> Step {
        self.on_servers(Mark::ExpireAll, |wire, node| wire.expire_all(node))
    }

    /// Logs `mark`, and runs `inject` on each server. Aborts the script if that returns `false`.
    fn on_servers(&self, mark: Mark, inject: impl Fn(&dyn Wire, usize) -> bool) -> Step {
        self.mark(mark);
        let is_done = self.tap.iter().all(|tap| (0..tap.nodes()).all(|node| inject(&*tap.wire, node)));
        if is_done {
            Ok(())
        } else {
            Err(Abort::Missed("a server did not accept the fault's command".to_owned()))
        }
    }

    pub(super) fn reset_connections(&self) {
        self.mark(Mark::Reset);
        self.cluster.iter().for_each(|cluster| cluster.reset(A));
    }

    /// Holds back everything between A and the servers, except the first `spared` ones.
    pub(super) fn partition(&self, spared: usize) {
        self.disarm();
        let (Some(cluster), Some(tap)) = (&self.cluster, &self.tap) else { return };
        for node in (spared..tap.nodes()).map(Peer::Node) {
            cluster.cut(Peer::Client(A), node);
            cluster.cut(node, Peer::Client(A));
        }
    }

    /// Delivers the responses that a fault has held back, and holds back A's requests.
    pub(super) fn partition_requests(&self) {
        self.disarm();
        self.mark(Mark::PartitionRequests);
        let (Some(cluster), Some(tap)) = (&self.cluster, &self.tap) else { return };
        for node in (0..tap.nodes()).map(Peer::Node) {
            cluster.cut(Peer::Client(A), node);
            cluster.heal(node, Peer::Client(A));
        }
    }

    /// Holds back a client's requests if `is_delayed`, and otherwise delivers them.
    pub(super) fn delay_requests(&self, client: usize, is_delayed: bool) {
        let (Some(cluster), Some(tap)) = (&self.cluster, &self.tap) else { return };
        self.mark(Mark::DelayRequests(client, is_delayed));
        if is_delayed {
            (0..tap.nodes()).for_each(|node| cluster.cut(Peer::Client(client), Peer::Node(node)));
        } else {
            cluster.reconnect(client);
        }
    }

    /// Restores A's link, and delivers everything that was held back.
    pub(super) fn heal(&self) {
        self.disarm();
        self.cluster.iter().for_each(|cluster| cluster.reconnect(A));
    }

    /// Stops the tap from injecting faults at further requests.
    pub(super) fn disarm(&self) {
        self.tap.iter().for_each(|tap| tap.set_trigger(None));
    }

    /// Leaves everything so far out of the evidence.
    pub(super) fn begin_evidence(&self) {
        lock(&self.log).started = Instant::now();
    }

    pub(super) fn mark(&self, mark: Mark) {
        lock(&self.log).marks.push(TimedMark { time: Instant::now(), mark });
    }

    /// Sleeps, but aborts the script as soon as the audit is cancelled.
    pub(super) fn sleep(&self, duration: Duration) -> Step {
        self.wait_for(duration, |_| false).map(drop)
    }

    pub(super) fn has_seen(&self, is_met: impl Fn(&Traffic) -> bool) -> bool {
        self.tap.as_ref().is_some_and(|tap| tap.with_traffic(is_met))
    }

    /// Returns `true` as soon as the traffic meets a condition, or `false` after `timeout`.
    pub(super) fn wait_for(&self, timeout: Duration, is_met: impl Fn(&Traffic) -> bool) -> Step<bool> {
        let end = Instant::now() + timeout;
        while !self.has_seen(&is_met) {
            self.ensure_running()?;
            let Some(left) = end.checked_duration_since(Instant::now()) else { return Ok(false) };
            thread::sleep(left.min(SCRIPT_POLL));
        }
        Ok(true)
    }

    /// Returns `true` as soon as a server has run a request that a client sent after `since`.
    pub(super) fn is_served_within(&self, client: usize, since: Instant, timeout: Duration) -> Step<bool> {
        let is_served = |exchange: &Exchange| {
            exchange.client == client
                && exchange.sent > since
                && exchange.is_significant()
                && exchange.ended.is_some()
                && !exchange.is_preliminary()
        };
        self.wait_for(timeout, |traffic| traffic.exchanges.iter().any(is_served))
    }

    fn ensure_running(&self) -> Step {
        if self.stop.load(Ordering::Relaxed) { Err(Abort::Interrupted) } else { Ok(()) }
    }

    /// Returns the log so far, with the current state of the servers.
    pub(super) fn current_log(&self) -> Log {
        let mut traffic = Traffic::default();
        if let (Some(tap), Some(cluster)) = (&self.tap, &self.cluster) {
            tap.stores().filter(|&node| cluster.is_running(node)).for_each(|node| drop(tap.refresh(node)));
            traffic = tap.with_traffic(Clone::clone);
        }
        let log = lock(&self.log).clone();
        Log { traffic, ..log }.with_rightful_owners()
    }

    /// Records that the experiment has tested a check. A finding for that check takes precedence, so scripts
    /// call this after a failure too.
    pub(super) fn pass(&mut self, check: Check) {
        self.observations.passed.insert(check);
    }

    /// Records that a client did not do something within a part of its lease.
    pub(super) fn fail(&mut self, check: Check, explanation: String) {
        self.observations.findings.push(Finding::timed(
            check,
            LAG_TOLERANCE.of(self.profile.lease()),
            explanation,
        ));
    }

    /// Records that a client did not do something within several leases.
    pub(super) fn fail_after_waiting(&mut self, check: Check, explanation: String) {
        let tolerance = LONG_WAIT_LAG_TOLERANCE.of(self.profile.lease());
        self.observations.findings.push(Finding::timed(check, tolerance, explanation));
    }
}

impl Drop for AuditTrial<'_> {
    /// Kills the adapters that the next experiment cannot reuse, because they still owe a response or may be
    /// paused. Those beyond A and B go too, since most experiments do not set them up.
    fn drop(&mut self) {
        let log = lock(&self.log);
        let is_paused = log.marked(Mark::Pause).is_some() && log.marked(Mark::Resume).is_none();
        for client in 0..CLIENTS.len() {
            if is_paused || client > B || self.pending.keys().any(|caller| caller.client == client) {
                self.pool.discard(client);
            }
        }
    }
}
