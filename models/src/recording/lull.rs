//! Skips the polls and heartbeats that would fill a long lease while nothing happens.
//!
//! A refused poll changes nothing, and the next one is refused too unless something has changed. Nearly every change is
//! an entry of the history, including the expiry of a lease. A waiter can therefore sleep until the next entry, which
//! makes the cost of a wait independent of its length.
//!
//! Heartbeats stop too, once the failure detectors have dealt with the last fault. The detectors read a clock that stops with
//! them, so they do not take the gap for a failure.

use std::cell::Cell;
use std::time::Duration;

use fencepost_sim::Node;

use crate::base::setting::Setting;
use crate::base::signal::Signal;
use crate::recording::recorder::Recorder;

/// Whether a run skips such polls.
pub(crate) const IDLING: Setting =
    Setting::choice("idling", &["all", "skip"], "whether a waiting client polls while nothing happens").with_detail(
        "`skip` makes a long lease quick to simulate. After 5 s without an event, a client polls only 20 times per lease \
         until the next one, and Sentinels that have no fault to handle send no heartbeats. It has no effect on clients that \
         time a lease themselves.",
    );

/// The time after an entry for which clients keep polling, so that they meet its consequences.
const AFTERMATH: Duration = Duration::from_secs(5);
/// The time in which a deployment finishes starting.
const STARTUP: Duration = Duration::from_secs(20);
/// The polls per lease that remain, for a change without an entry, such as an expiry on a client's wrong clock.
const POLLS_PER_LEASE: u32 = 20;

/// The state of a run's waiting clients and heartbeats.
#[derive(Debug, Default)]
pub(crate) struct Lull {
    is_enabled: Cell<bool>,
    next_entry: Signal,
    /// The time that failure detectors need to notice a fault, or `None` if heartbeats never stop.
    detection_ns: Cell<Option<u64>>,
    last_fault_ns: Cell<u64>,
    /// The true time at which heartbeats stop, unless something happens first.
    still_from_ns: Cell<u64>,
    /// The total length of the periods without heartbeats that have ended.
    skipped_ns: Cell<u64>,
}

impl Lull {
    pub(crate) fn enable(&self) {
        self.is_enabled.set(true);
    }

    /// Lets heartbeats stop once `detection` has passed since the last fault.
    pub(crate) fn stop_heartbeats_after(&self, detection: Duration) {
        if self.is_enabled.get() {
            self.detection_ns.set(Some(detection.as_nanos() as u64));
            self.still_from_ns.set(STARTUP.as_nanos() as u64);
        }
    }

    /// Wakes the clients and servers, because the history has a new entry.
    pub(super) fn end(&self, now_ns: u64, is_fault: bool) {
        if let Some(detection_ns) = self.detection_ns.get() {
            self.skipped_ns.set(self.skipped_ns.get() + self.still_ns(now_ns));
            self.last_fault_ns.set(if is_fault { now_ns } else { self.last_fault_ns.get() });
            let busy_ns = if is_fault { detection_ns } else { AFTERMATH.as_nanos() as u64 };
            self.still_from_ns.set(self.still_from_ns.get().max(now_ns + busy_ns));
        }
        if self.is_enabled.get() {
            self.next_entry.notify_all();
        }
    }

    /// Returns the time since heartbeats stopped, or zero if they have not.
    fn still_ns(&self, now_ns: u64) -> u64 {
        self.detection_ns.get().map_or(0, |_| now_ns.saturating_sub(self.still_from_ns.get()))
    }
}

impl Recorder {
    /// Returns `true` if polls are skipped, and nothing has happened for a while.
    pub(crate) fn is_in_lull(&self) -> bool {
        let quiet_ns = || self.probe().now_ns() - self.entries().last().map_or(0, |it| it.time_ns);
        self.lull.is_enabled.get() && Duration::from_nanos(quiet_ns()) > AFTERMATH
    }

    /// Waits for `period`, and then for as long as heartbeats are stopped.
    pub(crate) async fn next_heartbeat(&self, node: &Node, period: Duration) {
        node.idle(period).await;
        if self.lull.still_ns(self.probe().now_ns()) > 0 {
            self.lull.next_entry.next().await;
            // Rounding must not make the clock of two heartbeats appear to step back.
            node.idle(period).await;
        }
    }

    /// Keeps the heartbeats going for a server that is still recovering, unless the last fault is older than `at_most`.
    pub(crate) fn keep_heartbeats(&self, at_most: Duration) {
        let (lull, now_ns) = (&self.lull, self.probe().now_ns());
        if let Some(detection_ns) = lull.detection_ns.get().filter(|_| lull.still_ns(now_ns) == 0) {
            let until_ns = (now_ns + detection_ns).min(lull.last_fault_ns.get() + at_most.as_nanos() as u64);
            lull.still_from_ns.set(lull.still_from_ns.get().max(until_ns));
        }
    }

    /// Returns a node's wall-clock time without the periods in which heartbeats were stopped.
    pub(crate) fn heartbeat_clock_ms(&self, node: &Node) -> i64 {
        let (probe, now_ns) = (self.probe(), self.probe().now_ns());
        let skipped_ns = self.lull.skipped_ns.get() + self.lull.still_ns(now_ns);
        if skipped_ns == 0 {
            return node.wall_ms();
        }
        // The node's clock drifts, so it has measured these periods as slightly longer or shorter.
        let true_ns = probe.true_ns_of_wall(node.id(), probe.wall_ns(node.id()) + skipped_ns as i64) - now_ns;
        node.wall_ms() - (u128::from(skipped_ns).pow(2) / u128::from(true_ns.max(1)) / 1_000_000) as i64
    }

    /// Waits until something happens, or until one of the remaining polls is due.
    pub(crate) async fn sit_out_lull(&self, node: &Node, lease: Duration) {
        _ = node.timeout(lease / POLLS_PER_LEASE, self.lull.next_entry.next()).await;
    }
}
