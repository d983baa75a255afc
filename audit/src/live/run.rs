//! One real run. Each client and each fault has a thread, and the calling thread serves the ledger.
//!
//! The threads share one [`State`] behind a mutex, which orders the history and stamps it with one monotonic clock.

mod deadlines;
mod effects;
mod errors;
mod ledger;
mod nemesis;
mod removals;
mod state;
mod worker;

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_checker::history::{self, Header, Resource, TokenOrigin, compact};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_models::resources::ledger::Ledger;
use fencepost_servers::process::{self, lock};
use fencepost_servers::server::Kind;
use fencepost_sim::RunEnd;

use crate::live::control::Expiry;
use crate::live::plan::LEDGER;
use crate::testbed::{POLL, Testbed};
pub(crate) use errors::Errors;
use state::{Node, State};

/// A finished run.
pub(crate) struct Recording {
    pub(crate) output: RunOutput,
    /// The longest time by which the machine woke a thread or restarted a server late.
    pub(crate) lag: Duration,
    pub(crate) errors: Errors,
}

/// The reason why a thread stops what it is doing.
enum Halt {
    /// The run has ended.
    Over,
    /// A fault killed the worker's client.
    Killed,
    Failed(process::Error),
}

impl From<process::Error> for Halt {
    fn from(error: process::Error) -> Self {
        Halt::Failed(error)
    }
}

/// The result of a thread's action. `?` unwinds the thread when it must stop.
type Step<T = ()> = Result<T, Halt>;

/// The context that all threads of a run share.
struct Run<'a> {
    testbed: &'a Testbed<'a>,
    config: &'a RunConfig,
    /// The servers, the ledger and the clients, in the order of their IDs in the history.
    nodes: Vec<(Node, String)>,
    state: Mutex<State>,
    /// Signals a change of `state`.
    changed: Condvar,
}

/// Runs the workload under the faults of `config`. Returns `None` if it was cancelled.
pub(crate) fn record(
    testbed: &Testbed<'_>,
    config: &RunConfig,
    expiry: Expiry,
    is_cancelled: &dyn Fn() -> bool,
) -> process::Result<Option<Recording>> {
    let (subject, clients) = (&testbed.plan.subject, config.clients as usize);
    let servers = (0..).map(Node::Server).zip(subject.server_names());
    let workers = (0..clients).map(|client| (Node::Client(client), format!("client-{}", client + 1)));
    let (plan, offset) = (testbed.plan, testbed.pool.offset);
    // On servers that other runs share, the tap reads only the keys of this run's lock.
    let own_keys = plan.shares_servers().then_some(testbed.lock.as_str());
    let tap = testbed
        .cluster
        .filter(|_| plan.is_tapped())
        .and_then(|cluster| cluster.tap(offset..offset + clients, own_keys));
    let run = &Run {
        testbed,
        config,
        nodes: servers.chain([(Node::Ledger, LEDGER.to_owned())]).chain(workers).collect(),
        state: Mutex::new(State::new(testbed.connect_all(clients)?, &config.faults)),
        changed: Condvar::new(),
    };
    let end = thread::scope(|scope| {
        for fault in 0..config.faults.len() {
            scope.spawn(move || run.report(nemesis::inject(run, fault)));
        }
        for client in 0..clients {
            scope.spawn(move || run.report(worker::work(run, client)));
        }
        if subject.server == Some(Kind::PostgresStandby) {
            scope.spawn(|| run.report(effects::promote_standby(run)));
        }
        run.serve(is_cancelled)
    });
    let mut state = lock(&run.state);
    if end == RunEnd::Stopped {
        return state.error.take().map_or(Ok(None), Err);
    }
    testbed.cluster.map(|cluster| cluster.verify()).transpose()?;
    let mut entries = std::mem::take(&mut state.entries);
    let header = run.header(compact::schema_for(&entries));
    deadlines::move_losses_to_releases(&mut entries);
    deadlines::estimate(&header, &mut entries, expiry);
    if let Some(tap) = tap {
        let expiries =
            tap.with_traffic(|traffic| removals::expiries(traffic, offset, |at| state.time_ns(at)));
        deadlines::correct(&mut entries, &expiries);
        let writes = tap.with_traffic(|traffic| removals::writes(traffic, offset, |at| state.time_ns(at)));
        removals::record(&mut entries, &writes);
    }
    let faults_fired = state.faults.iter().map(|fault| fault.has_fired).collect();
    let output =
        RunOutput { workload: config.workload, header, entries, end, faults_fired, engine_digest: 0 };
    Ok(Some(Recording { output, lag: state.lag, errors: std::mem::take(&mut state.errors) }))
}

impl Run<'_> {
    /// Serves the ledger until the run ends, then releases every other thread.
    fn serve(&self, is_cancelled: &dyn Fn() -> bool) -> RunEnd {
        let mut ledger = Ledger::new((self.config.make_fence)(self.config.fence), self.config.balance);
        let mut state = lock(&self.state);
        let end = loop {
            let next_delivery = ledger::deliver(self, &mut state, &mut ledger);
            if state.error.is_some() || is_cancelled() {
                break RunEnd::Stopped;
            } else if next_delivery.is_none()
                && state.clients.iter().all(|client| client.is_done || client.is_gone)
            {
                break RunEnd::Quiescent;
            } else if state.started.elapsed() >= self.config.limit {
                break RunEnd::TimeLimit;
            }
            let timeout = next_delivery.unwrap_or(POLL).min(POLL);
            state = self.changed.wait_timeout(state, timeout).unwrap_or_else(PoisonError::into_inner).0;
        };
        state.is_over = true;
        // An adapter that is still busy or paused cannot serve the next run.
        for client in 0..state.clients.len() {
            if !state.clients[client].is_done || !state.is_running(Node::Client(client)) {
                self.testbed.pool.discard(client);
            }
        }
        self.changed.notify_all();
        end
    }

    /// Keeps the first failure of any thread, which stops the run. One after the end of the run is ignored.
    fn report(&self, outcome: Step) {
        if let (Err(Halt::Failed(error)), Ok(mut state)) = (outcome, self.lock()) {
            state.error.get_or_insert(error);
        }
    }

    /// Locks the state, unless the run has ended. Waiting threads see the changes once the guard is dropped.
    fn lock(&self) -> Step<MutexGuard<'_, State>> {
        self.wait(|_| true)
    }

    /// Locks the state as soon as it `is_ready`.
    fn wait(&self, is_ready: impl Fn(&State) -> bool) -> Step<MutexGuard<'_, State>> {
        self.wait_at_most(Duration::MAX, is_ready)
    }

    /// Locks the state as soon as it `is_ready`, or after `timeout`.
    fn wait_at_most(
        &self,
        timeout: Duration,
        is_ready: impl Fn(&State) -> bool,
    ) -> Step<MutexGuard<'_, State>> {
        let started = Instant::now();
        let waited = self
            .changed
            .wait_timeout_while(lock(&self.state), timeout, |state| !state.is_over && !is_ready(state));
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        if state.is_over {
            return Err(Halt::Over);
        }
        state.lag = state.lag.max(started.elapsed().saturating_sub(timeout));
        self.changed.notify_all();
        Ok(state)
    }

    fn sleep(&self, duration: Duration) -> Step {
        self.wait_at_most(duration, |_| false).map(drop)
    }

    fn id(&self, node: Node) -> history::NodeId {
        let index = self.nodes.iter().position(|(known, _)| *known == node).expect("the node is in the run");
        history::NodeId(index as u32)
    }

    fn header(&self, schema: &str) -> Header {
        let config = self.config;
        let worker = |(node, name): &(Node, String)| history::Worker {
            name: name.clone(),
            node: self.id(*node),
            check: config.check(),
            renew_every_ns: config.renew_every().map(|every| every.as_nanos() as u64),
            retry: config.retry_writes,
            restart: config.restart,
        };
        let lock = history::Lock {
            name: self.testbed.lock.clone(),
            service: true,
            ttl_ns: config.lease.as_nanos() as u64,
            clock_rate_bound_ppm: 0,
            granularity_ns: 0,
            lock_delay_ns: 0,
            by_session: false,
            tokens: if config.has_tokens() { TokenOrigin::WithGrant } else { TokenOrigin::None },
        };
        let ledger = Resource {
            name: LEDGER.to_owned(),
            fence: config.fence,
            with_lock: false,
            balance: config.balance,
        };
        Header {
            schema: schema.to_owned(),
            nodes: self.nodes.iter().map(|(_, name)| name.clone()).collect(),
            workers: self
                .nodes
                .iter()
                .filter(|(node, _)| matches!(node, Node::Client(_)))
                .map(worker)
                .collect(),
            locks: vec![lock],
            resources: vec![ledger],
        }
    }
}
