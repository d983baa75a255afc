//! A scheduled task that every node has, and that one of them shall run.
//!
//! Source: the README of ShedLock (`lockAtMostFor`, `lockAtLeastFor`). Quartz in a cluster, RedBeat and Laravel's
//! `onOneServer` go the same way:
//!
//! 1. At each tick of the node's own wall clock, ask for the lock once. If somebody else has it, skip this tick.
//! 2. Run the task.
//! 3. Give the lock back, but not before it was held for `lock_at_least`.
//!
//! Departures: ShedLock leaves the lock to run out at that instant, here the node waits for it and gives it back. A
//! node that is late for several ticks runs none of them afterwards, as with cron.

use std::time::Duration;

use fencepost_checker::history::JobId;
use fencepost_sim::EPOCH_NS;

use super::Worker;

impl Worker {
    /// Goes through all ticks.
    pub(super) async fn keep_schedule(&self) {
        while let Some(tick) = self.journal.job() {
            let due_ns = due_ns(tick, self.config.tick_every);
            if self.node.wall_ns() < due_ns {
                self.node.sleep_until_wall(due_ns).await;
                self.run_once(tick).await;
            }
            self.journal.close();
        }
    }

    /// Runs the task of a tick, if nobody else has the lock. Whatever goes wrong, the next tick is the next try.
    async fn run_once(&self, tick: JobId) {
        let Ok(Some(held)) = self.session.try_acquire(tick).await else { return };
        let kept_until_ns = self.node.monotonic_ns() + self.config.lock_at_least.as_nanos() as u64;
        let outcome = self.perform(&held, tick, None).await;
        let left_ns = kept_until_ns.saturating_sub(self.node.monotonic_ns());
        self.node.sleep(Duration::from_nanos(left_ns)).await;
        self.leave(&held, outcome).await;
    }
}

/// What a wall clock shows when a tick is due.
fn due_ns(tick: JobId, every: Duration) -> i64 {
    let since_start_ns = u128::from(tick.0) * every.as_nanos();
    EPOCH_NS.saturating_add(i64::try_from(since_start_ns).unwrap_or(i64::MAX))
}
