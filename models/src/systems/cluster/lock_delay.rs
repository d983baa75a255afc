//! Lock-delay: after a holder's session fails, its lock is withheld so that its in-flight requests can drain.
//!
//! Sources: M. Burrows, "The Chubby lock service", §2.4; `agent/consul/state/delay.go` of hashicorp/consul.
//! Each server tracks the deadline in memory, on its monotonic clock: Consul's comments mention wall time, but Go
//! compares two results of `time.Now()` monotonically. The deadline is not replicated. A restart loses it, but
//! replaying the loss from the log starts a new delay.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use fencepost_checker::history::LockId;
use fencepost_sim::Node;
use futures_util::future::select;

use crate::consensus::{Machine, Member};
use crate::systems::cluster::registry::Registry;

/// The longest lock-delay that Chubby and Consul apply.
pub(crate) const LONGEST: Duration = Duration::from_secs(60);

/// One server's lock-delay deadlines.
#[derive(Debug)]
pub(crate) struct LockDelay {
    node: Node,
    /// The end of each delay, on the monotonic clock.
    until_ns: RefCell<BTreeMap<LockId, u64>>,
    /// The last log index processed.
    seen: Cell<u64>,
}

/// A state machine that remembers the locks recently lost with their sessions.
pub(crate) trait LostLocks {
    /// Returns the losses after `index`, as (log index, lock, lock-delay).
    fn lost_after(&self, index: u64) -> impl Iterator<Item = (u64, LockId, Duration)>;
}

impl LockDelay {
    /// Creates a tracker that ignores losses up to log index `applied`.
    pub(crate) fn new(node: &Node, applied: u64) -> Self {
        LockDelay { node: node.clone(), until_ns: RefCell::default(), seen: Cell::new(applied) }
    }

    /// Tracks lock-delays and, on the leader, records them in the history. Never returns.
    pub(crate) async fn run<M: Machine + LostLocks>(&self, member: &Member<M>, registry: &Registry) {
        loop {
            let change = member.change();
            self.sync(&*member.state());
            if member.leader_status().is_ready_leader {
                registry.set_delayed(self.is_any_delayed());
            }
            select(pin!(change), pin!(self.next_end())).await;
        }
    }

    /// Starts a delay for each newly lost lock. An acquire handler must call this first, because the loss may
    /// wake it before `run`.
    pub(crate) fn sync(&self, state: &impl LostLocks) {
        for (index, lock, delay) in state.lost_after(self.seen.get()) {
            self.seen.set(self.seen.get().max(index));
            let until_ns = self.node.monotonic_ns().saturating_add(delay.as_nanos() as u64);
            self.until_ns.borrow_mut().insert(lock, until_ns);
        }
    }

    pub(crate) fn is_delayed(&self, lock: LockId) -> bool {
        self.until_ns.borrow().get(&lock).is_some_and(|until_ns| self.node.monotonic_ns() < *until_ns)
    }

    fn is_any_delayed(&self) -> bool {
        let now_ns = self.node.monotonic_ns();
        self.until_ns.borrow().values().any(|until_ns| now_ns < *until_ns)
    }

    /// Waits until the earliest active delay ends, or forever if there is none.
    pub(crate) async fn next_end(&self) {
        let now_ns = self.node.monotonic_ns();
        let next = self.until_ns.borrow().values().copied().filter(|until_ns| *until_ns > now_ns).min();
        match next {
            Some(until_ns) => self.node.idle(Duration::from_nanos(until_ns - now_ns)).await,
            None => std::future::pending().await,
        }
    }
}
