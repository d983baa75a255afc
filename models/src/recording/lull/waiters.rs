//! Lets a client sleep instead of sending the requests whose outcome is already known.
//!
//! A refused poll changes nothing, and the next one is refused too unless something has changed. There are two ways to know
//! that nothing has. A *quiet* run records no event at all, which suits any lock. A busy run still shows that the lock is
//! *occupied*, which keeps the cost of a crowd of waiters in proportion to their jobs.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::time::Duration;

use fencepost_checker::history::{Event, Hold, LockId, NodeId, OpId};
use fencepost_sim::Node;
use futures_util::future::select;

use super::{AFTERMATH_NS, Lull};
use crate::base::signal::Signal;
use crate::catalogue;
use crate::client::profile::ExpiryClock;
use crate::harness::config::RunConfig;

/// The polls per lease that remain in a quiet run, for a change without an event, such as an expiry on a client's wrong clock.
const POLLS_PER_LEASE: u32 = 20;
/// The longest time for which a long poll is put off.
const LONGEST_REST: Duration = Duration::from_secs(3600);
/// The longest time for which a waiter sleeps on a held lock, which keeps sums of times within 64 bits.
const LONGEST_SLEEP: Duration = Duration::from_secs(7 * 86_400);
/// The delays that are drawn to place a waiter's next poll. Earlier ones count as average, and no longer affect its phase.
const DRAWN_DELAYS: u32 = 6;
/// A request that keeps failing is repeated after this fraction of the time for which it has failed.
const FAILURE_DIVISOR: u32 = 8;

/// Returns `true` if a run could change because its waiters sleep while the history shows a holder.
pub(super) fn needs_polls(config: &RunConfig) -> bool {
    let may_take_over = match config.expiry_clock() {
        ExpiryClock::Server => false,
        ExpiryClock::Client => config.has_wrong_clocks(),
        ExpiryClock::Waiter => true,
    };
    // A poll of a database is a transaction, which can hasten a delayed flush or put off an idle timeout.
    let is_tuned_database = config.profile().idle_setting.is_some()
        && !config.lock.family.settings.iter().all(|setting| config.settings.is_default(setting));
    // Another lock's code may do anything in a poll, and a mistake may leave a transaction open until the next one.
    may_take_over
        || is_tuned_database
        || !catalogue::is_built_in(config.lock.family)
        || config.mistake().is_some()
}

/// What the recorded events show about the holder of the lock.
#[derive(Debug, Default)]
pub(super) struct Occupancy {
    /// The refusals that are simulated before waiters may sleep, or `None` if they never may.
    pub(super) refusals_left: Cell<Option<u32>>,
    pub(super) clients: Cell<u32>,
    /// Whether a refused poll has an effect on the servers, so that not even a quiet run skips one.
    keeps_polls: Cell<bool>,
    holder: Cell<Option<(Hold, Option<OpId>)>>,
    /// The lock of the latest grant, and the server of the latest grant or end.
    place: Cell<Option<(LockId, NodeId)>>,
    /// The number of events, other than a plain handover, after which a poll may have another outcome.
    disturbances: Cell<u64>,
    last_disturbance_ns: Cell<u64>,
    /// Signalled at each of those, and when the lock becomes free.
    changed: Signal,
}

impl Occupancy {
    pub(super) fn observe(&self, event: &Event, now_ns: u64, has_had_fault: bool) {
        let holder = self.holder.get().map(|(hold, _)| hold);
        let is_disturbed = match event {
            Event::Grant(tenure) => {
                self.holder.set(Some((tenure.hold, tenure.by.op)));
                let (lock, server) = self
                    .place
                    .replace(Some((tenure.lock, tenure.server)))
                    .unwrap_or((tenure.lock, tenure.server));
                if lock != tenure.lock {
                    // The holder of one lock says nothing about the waiters for another.
                    self.refusals_left.set(None);
                }
                // After a fault, two servers may each grant the lock to their own clients.
                holder.is_some() || lock != tenure.lock || has_had_fault && server != tenure.server
            }
            Event::End(end) => {
                self.holder.set(None);
                self.place.update(|place| place.map(|(lock, _)| (lock, end.server)));
                self.changed.notify_all();
                holder != Some(end.hold)
            }
            // Each vote for the holder of a majority lock is such an event.
            Event::Authority(authority) => has_had_fault || holder != Some(authority.hold),
            Event::Block(_) => has_had_fault || holder.is_some(),
            Event::Revive(_) | Event::Recover(_) | Event::Nemesis(_) => true,
            _ => false,
        };
        if is_disturbed {
            self.disturb(now_ns);
        }
    }

    fn disturb(&self, now_ns: u64) {
        self.disturbances.update(|count| count + 1);
        self.last_disturbance_ns.set(now_ns);
        self.changed.notify_all();
    }
}

/// One request for the lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Poll {
    op: OpId,
    sent_ns: u64,
    disturbances: u64,
}

impl Lull {
    /// Simulates every poll from now on.
    pub(crate) fn keep_polls(&self) {
        self.state.occupancy.keeps_polls.set(true);
        self.state.occupancy.refusals_left.set(None);
    }

    /// Wakes the waiters for a change that the history does not record, after which a poll may have another outcome.
    pub(crate) fn wake_waiters(&self) {
        self.end();
        self.state.occupancy.disturb(self.probe.now_ns());
    }

    /// Notes the state of the run as an operation sends a poll.
    pub(crate) fn poll(&self, op: OpId) -> Poll {
        Poll { op, sent_ns: self.probe.now_ns(), disturbances: self.state.occupancy.disturbances.get() }
    }

    /// Counts a refusal. Returns the duration of its poll, if the following ones may be skipped.
    pub(crate) fn record_refusal(&self, poll: Poll, delay: &RangeInclusive<Duration>) -> Option<Duration> {
        let refusals_left = &self.state.occupancy.refusals_left;
        let left = refusals_left.replace(refusals_left.get().map(|left| left.saturating_sub(1)));
        let took = Duration::from_nanos(self.probe.now_ns() - poll.sent_ns);
        // Polls that are often in flight would race with the release, and a sleeping client has none.
        (left == Some(0) && took * 8 < *delay.start() + *delay.end()).then_some(took)
    }

    /// Sleeps through the polls that an occupied lock would refuse like `refused`, which took `took`. The next poll is
    /// due on entry and on return. Returns the number of those that were skipped.
    ///
    /// The client keeps its rhythm, so it has the same chance to be first after a release. Among all waiters, a few
    /// polls per lease remain, for a change without an event.
    pub(crate) async fn skip_while_occupied(
        &self,
        node: &Node,
        (refused, took): (Poll, Duration),
        delay: &RangeInclusive<Duration>,
        lease: Duration,
    ) -> u32 {
        let (state, occupancy) = (&self.state, &self.state.occupancy);
        let is_occupied = || {
            occupancy.holder.get().is_some_and(|(_, op)| op != Some(refused.op))
                && occupancy.disturbances.get() == refused.disturbances
                && state.last_fault_ns.get().is_none_or(|ns| refused.sent_ns > ns + AFTERMATH_NS)
                && state.flaky_nodes.borrow().is_empty()
        };
        let mean = took + (*delay.start() + *delay.end()) / 2;
        let longest = lease.saturating_mul(occupancy.clients.get().max(2)) / 4;
        let longest = node.draw_duration((lease / 2).min(LONGEST_SLEEP)..=longest.min(LONGEST_SLEEP));
        let (end_ns, mut skipped) = (node.monotonic_ns() + longest.as_nanos() as u64, 0_u32);
        while is_occupied() && node.monotonic_ns() < end_ns {
            let due_ns = node.monotonic_ns();
            _ = node.timeout(Duration::from_nanos(end_ns - due_ns), occupancy.changed.next()).await;
            let slept = Duration::from_nanos(node.monotonic_ns() - due_ns);
            let polls = u32::try_from(slept.as_nanos() / mean.as_nanos()).unwrap_or(u32::MAX);
            let average = polls.saturating_sub(DRAWN_DELAYS);
            let mut next = mean * average;
            skipped = skipped.saturating_add(average);
            while next < slept {
                next += took + node.draw_duration(delay.clone());
                skipped = skipped.saturating_add(1);
            }
            node.sleep(next - slept).await;
        }
        skipped
    }

    /// Returns the time for which a client that polls every `interval` can sleep unless something happens, if that saves a poll.
    pub(crate) fn spare_time(&self, interval: Duration, lease: Duration) -> Option<Duration> {
        let quiet_ns = self.probe.now_ns() - self.state.last_event_ns.get();
        let is_quiet =
            self.is_enabled() && !self.state.occupancy.keeps_polls.get() && quiet_ns > AFTERMATH_NS;
        let spare = Duration::from_nanos(quiet_ns.saturating_mul(3)).min(lease / POLLS_PER_LEASE);
        // An event within the last interval is one that the client has yet to see.
        (is_quiet && Duration::from_nanos(quiet_ns).min(spare) > 2 * interval).then_some(spare)
    }

    /// Puts off the next long poll until something happens, because servers without heartbeats change no state. A timer of
    /// theirs that ends without an event must do so within `longest_timer` of the last one.
    pub(crate) async fn skip_long_polls(&self, node: &Node, longest_timer: Duration) {
        let quiet = Duration::from_nanos(self.probe.now_ns() - self.state.last_event_ns.get());
        if self.is_still() && quiet > longest_timer {
            // The timeout keeps the run alive, as the poll would. Boxed, so as not to enlarge the future of every acquire.
            _ = Box::pin(node.timeout(LONGEST_REST, self.next_event())).await;
        }
    }

    /// Returns the time by which a request that has failed for `failing` can be put off, if that is worthwhile. The first
    /// `grace` of the failure, and of the time since the last fault or change of the service, does not count.
    pub(crate) fn rest_after_failures(&self, failing: Duration, grace: Duration) -> Option<Duration> {
        let steady =
            Duration::from_nanos(self.probe.now_ns() - self.state.occupancy.last_disturbance_ns.get());
        let rest = failing.min(steady).saturating_sub(grace) / FAILURE_DIVISOR;
        let is_steady = self.is_enabled() && self.state.flaky_nodes.borrow().is_empty();
        (is_steady && rest > Duration::from_nanos(AFTERMATH_NS)).then_some(rest)
    }

    /// Returns the time within which a client may recover by itself, as when TCP retransmits or gives up a connection.
    pub(crate) fn unaided_recovery(&self) -> Duration {
        self.state.unaided_recovery.get()
    }

    /// Waits for `rest`, or until a fault begins or ends, or the lock or its service changes state.
    pub(crate) async fn rest_until_change(&self, rest: impl Future<Output = ()>) {
        select(pin!(rest), pin!(self.state.occupancy.changed.next())).await;
    }
}
