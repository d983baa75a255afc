//! Skips the polls and heartbeats that would fill a long wait.
//!
//! Nearly every change is an entry of the history, including the expiry of a lease. A client can therefore sleep until the
//! next such event, which makes the cost of a wait independent of its length. [`waiters`] says when it does.
//!
//! Heartbeats stop too, once the failure detectors have dealt with the last fault. Their timers and clocks stop with them, so
//! they do not take the gap for a failure, and go on where they were at the next event. They never stop while a link is slow or
//! loses packets, because any one of them can then start a failover.

mod waiters;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, Event, Nemesis};
use fencepost_sim::{Node, NodeId, Probe};
use futures_util::future::select;

use crate::base::setting::Setting;
use crate::base::signal::Signal;
use crate::harness::config::RunConfig;

pub(crate) use waiters::Poll;

/// Whether a run skips such polls and heartbeats.
pub(crate) const IDLING: Setting =
    Setting::choice("idling", &["auto", "all", "skip"], "whether polls and heartbeats go on while nothing happens").with_detail(
        "With `skip`, after 2 s without an event, a waiting client polls ever less often, and servers that have no fault to \
         handle send no heartbeats. `auto` begins that after the first 5 min without an event. With both, waiters sleep while \
         the lock is held if there are more than 8 clients, or once 2,000 polls were refused. `all` simulates everything.",
    );

/// The time after an event for which everything goes on as usual, so that it meets that event's consequences.
const AFTERMATH_NS: u64 = 2 * SECOND_NS;
const SECOND_NS: u64 = 1_000_000_000;
/// The time without an event after which `auto` begins to skip. Runs of the usual size are simulated in full.
const PATIENCE_NS: u64 = 300 * SECOND_NS;
/// Linux's `TCP_RTO_MAX`.
const RETRANSMISSION_INTERVAL_MAX: Duration = Duration::from_secs(120);
/// The refused polls that a run simulates before its waiters sleep, unless it has more than `CROWD` clients.
const REFUSALS: u32 = 2_000;
const CROWD: u32 = 8;

/// A handle to the quiet periods of one run.
#[derive(Clone, Debug)]
pub(crate) struct Lull {
    probe: Probe,
    state: Rc<State>,
}

/// All times are true times, in nanoseconds.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The time at which skipping begins, or `None` if it never does. Each event before that time postpones it.
    enabled_from_ns: Cell<Option<u64>>,
    occupancy: waiters::Occupancy,
    unaided_recovery: Cell<Duration>,
    next_event: Signal,
    /// The time that failure detectors need to deal with a fault, or `None` if heartbeats never stop.
    detection_ns: Cell<Option<u64>>,
    last_event_ns: Cell<u64>,
    last_fault_ns: Cell<Option<u64>>,
    /// The time at which heartbeats stop, unless something happens first.
    still_from_ns: Cell<u64>,
    /// The total length of the periods without heartbeats that have ended.
    skipped_ns: Cell<u64>,
    /// The time without an event after which sessions rest too, or `None` if they never do.
    rest_after_ns: Cell<Option<u64>>,
    /// The total length of those rests that have ended.
    rested_ns: Cell<u64>,
    flaky_nodes: RefCell<BTreeSet<history::NodeId>>,
    gaps: RefCell<BTreeMap<NodeId, Gap>>,
}

/// The periods without heartbeats, as one node's drifting clock has measured them when it was last read.
#[derive(Debug, Default)]
struct Gap {
    true_ns: u64,
    measured_ns: u64,
    /// The true length of a second on that clock. A change is an event, so this holds throughout the next period.
    second_ns: Option<u64>,
}

/// The start of a silence that a failure detector times.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopwatch {
    monotonic_ns: u64,
    awake_ns: u64,
    skipped_ns: u64,
}

/// Events.
impl Lull {
    pub(crate) fn of(node: &Node) -> Lull {
        Lull::of_world(&Probe::of(node))
    }

    pub(crate) fn of_world(probe: &Probe) -> Lull {
        Lull { probe: probe.clone(), state: super::Shared::of(probe).lull.clone() }
    }

    /// Applies the [`IDLING`] of a run, before it starts.
    pub(crate) fn configure(&self, config: &RunConfig) {
        let enabled_from_ns = match config.settings.choice(&IDLING) {
            "all" => return,
            "skip" => 0,
            _ => PATIENCE_NS,
        };
        self.state.enabled_from_ns.set(Some(enabled_from_ns));
        self.stay_until(enabled_from_ns + AFTERMATH_NS);
        let needs_polls = waiters::needs_polls(config);
        let refusals = if config.clients > CROWD { 0 } else { REFUSALS };
        self.state.occupancy.refusals_left.set((!needs_polls).then_some(refusals));
        self.state.occupancy.clients.set(config.clients);
        self.state.unaided_recovery.set(config.time_with_dead_primary() + RETRANSMISSION_INTERVAL_MAX);
    }

    fn is_enabled(&self) -> bool {
        self.state.enabled_from_ns.get().is_some_and(|ns| self.probe.now_ns() >= ns)
    }

    /// Lets heartbeats stop once `detection` has passed since the start and since the last fault. The longest one counts.
    pub(crate) fn stop_heartbeats_after(&self, detection: Duration) {
        if self.state.enabled_from_ns.get().is_some() {
            self.state.detection_ns.update(|longest_ns| longest_ns.max(Some(detection.as_nanos() as u64)));
            self.stay_until(detection.as_nanos() as u64);
        }
    }

    /// Wakes the clients and servers, because something has happened.
    pub(crate) fn end(&self) {
        let state = &self.state;
        let Some(enabled_from_ns) = state.enabled_from_ns.get() else { return };
        let now_ns = self.probe.now_ns();
        state.rested_ns.set(self.rested_ns());
        state.last_event_ns.set(now_ns);
        if now_ns < enabled_from_ns {
            state.enabled_from_ns.set(Some(now_ns + PATIENCE_NS));
            return self.stay_until(now_ns + PATIENCE_NS + AFTERMATH_NS);
        }
        state.skipped_ns.set(self.skipped_ns());
        self.stay_until(now_ns + AFTERMATH_NS);
        state.next_event.notify_all();
    }

    /// Wakes them for an entry of the history. After a fault, they stay awake for as long as the failure detectors need.
    pub(super) fn end_with(&self, event: &Event) {
        self.end();
        self.state.occupancy.observe(event, self.probe.now_ns(), self.state.last_fault_ns.get().is_some());
        let Event::Nemesis(fault) = event else { return };
        if let Nemesis::Links { node, slower_by_ns, lost_percent, reordered_percent, .. } = *fault {
            let mut nodes = self.state.flaky_nodes.borrow_mut();
            match slower_by_ns > 0 || lost_percent > 0 || reordered_percent > 0 {
                true => nodes.insert(node),
                false => nodes.remove(&node),
            };
        }
        self.state.last_fault_ns.set(Some(self.probe.now_ns()));
        self.await_detection();
    }

    /// Keeps the heartbeats going for long enough to detect a failure that the last event has brought to light.
    pub(crate) fn await_detection(&self) {
        if let Some(detection_ns) = self.state.detection_ns.get().filter(|_| !self.is_still()) {
            self.stay_until(self.state.last_event_ns.get() + detection_ns);
        }
    }

    /// Keeps the heartbeats going for a server that is still recovering, unless the last fault is older than `at_most`.
    pub(crate) fn await_recovery(&self, at_most: Duration) {
        if let Some(detection_ns) = self.state.detection_ns.get().filter(|_| !self.is_still()) {
            let limit_ns = self.state.last_fault_ns.get().unwrap_or(0) + at_most.as_nanos() as u64;
            self.stay_until(limit_ns.min(self.probe.now_ns() + detection_ns));
        }
    }

    fn stay_until(&self, time_ns: u64) {
        self.state.still_from_ns.update(|from_ns| from_ns.max(time_ns));
    }

    pub(crate) fn next_event(&self) -> impl Future<Output = ()> + '_ {
        self.state.next_event.next()
    }
}

/// Heartbeats.
impl Lull {
    /// Returns `true` while heartbeats are stopped.
    pub(crate) fn is_still(&self) -> bool {
        let state = &self.state;
        self.probe.now_ns() > state.still_from_ns.get()
            && state.detection_ns.get().is_some()
            && state.flaky_nodes.borrow().is_empty()
    }

    fn skipped_ns(&self) -> u64 {
        let still_ns = if self.is_still() { self.probe.now_ns() - self.state.still_from_ns.get() } else { 0 };
        self.state.skipped_ns.get() + still_ns
    }

    /// Returns the true time without the periods in which heartbeats were stopped.
    pub(crate) fn awake_ns(&self) -> u64 {
        self.probe.now_ns() - self.skipped_ns()
    }

    /// Waits like [`Node::idle`], but does not count the periods in which heartbeats are stopped.
    pub(crate) async fn idle(&self, node: &Node, period: Duration) {
        let (skipped_ns, end_ns) = (self.skipped_ns(), self.awake_ns() + period.as_nanos() as u64);
        node.idle(period).await;
        while self.skipped_ns() != skipped_ns && self.awake_ns() < end_ns {
            match self.is_still() {
                true => self.next_event().await,
                false => node.idle(Duration::from_nanos(end_ns - self.awake_ns())).await,
            }
        }
    }

    /// Waits like [`idle`](Self::idle) for the next of some periodic checks. The first one after `due` is not skipped.
    pub(crate) async fn idle_at_most(
        &self,
        node: &Node,
        period: Duration,
        due: impl FnOnce() -> Option<Duration>,
    ) {
        match self.is_still().then(due) {
            Some(None) => self.idle(node, period).await,
            Some(Some(due)) if due > period => {
                // The check would have been anywhere in its period.
                let check = node.idle(due + node.draw_duration(Duration::ZERO..=period));
                select(pin!(self.idle(node, period)), pin!(check)).await;
            }
            _ => node.idle(period).await,
        }
    }

    /// Returns a node's wall-clock time without the periods in which heartbeats were stopped.
    pub(crate) fn wall_ms(&self, node: &Node) -> i64 {
        (node.wall_ns() - self.gap_ns(node) as i64).div_euclid(1_000_000)
    }

    pub(crate) fn stopwatch(&self, node: &Node) -> Stopwatch {
        Stopwatch {
            monotonic_ns: node.monotonic_ns(),
            awake_ns: self.awake_ns(),
            skipped_ns: self.skipped_ns(),
        }
    }

    /// Returns the time since `start` on the node's monotonic clock or, if heartbeats have stopped meanwhile, the true time
    /// without those periods.
    pub(crate) fn elapsed(&self, node: &Node, start: Stopwatch) -> Duration {
        Duration::from_nanos(match self.skipped_ns() == start.skipped_ns {
            true => node.monotonic_ns() - start.monotonic_ns,
            false => self.awake_ns() - start.awake_ns,
        })
    }

    fn gap_ns(&self, node: &Node) -> u64 {
        if !self.is_enabled() || self.state.detection_ns.get().is_none() {
            return 0;
        }
        let (mut gaps, probe) = (self.state.gaps.borrow_mut(), &self.probe);
        let gap = gaps.entry(node.id()).or_default();
        let new_ns = self.skipped_ns() - gap.true_ns;
        if new_ns > 0 {
            gap.true_ns += new_ns;
            gap.measured_ns += (u128::from(new_ns) * u128::from(SECOND_NS)
                / u128::from(gap.second_ns.unwrap_or(SECOND_NS))) as u64;
        }
        let later_ns = probe.true_ns_of_wall(node.id(), probe.wall_ns(node.id()) + SECOND_NS as i64);
        gap.second_ns = Some((later_ns - probe.now_ns()).max(1));
        gap.measured_ns
    }
}

/// Sessions.
///
/// A session that holds a lock is renewed or expires within a lease, and both are events. After a few leases without one,
/// every session is idle, as between the runs of a scheduled job. Its keepalives then stop, and so do the clocks on which
/// its client and its server time it.
impl Lull {
    /// Lets sessions with this TTL rest. Their clients and servers must subtract [`rested_ns`](Self::rested_ns).
    pub(crate) fn rest_sessions_of(&self, ttl: Duration, config: &RunConfig) {
        // A rest is measured in true time.
        self.state.rest_after_ns.set((!config.has_wrong_clocks()).then_some(3 * ttl.as_nanos() as u64));
    }

    /// Returns the length of the current rest, or `None` if sessions are not resting.
    pub(crate) fn resting_ns(&self) -> Option<u64> {
        let state = &self.state;
        let from_ns = state.last_event_ns.get().saturating_add(state.rest_after_ns.get()?);
        self.probe.now_ns().checked_sub(from_ns.max(state.still_from_ns.get())).filter(|_| self.is_still())
    }

    /// Returns the total time for which sessions have rested.
    pub(crate) fn rested_ns(&self) -> u64 {
        self.state.rested_ns.get() + self.resting_ns().unwrap_or(0)
    }
}
