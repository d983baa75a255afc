//! A task that is scheduled on every node but should run on only one.
//!
//! Source: the ShedLock README (`lockAtMostFor`, `lockAtLeastFor`). Clustered Quartz, RedBeat and Laravel's
//! `onOneServer` follow the same pattern:
//!
//! 1. At each tick of the node's wall clock, try the lock once. If another node holds it, skip the tick.
//! 2. Run the task.
//! 3. Release the lock once it has been held for `lock_at_least`.
//!
//! ShedLock unlocks when the task ends, by setting the lock to expire at that time. This model likewise invokes the
//! release at once, and delays its request, so a process that ends meanwhile leaves the lock to expire. As with cron, a
//! node does not catch up on missed ticks.

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::JobId;
use fencepost_sim::EPOCH_NS;

use super::{JobError, Worker};
use crate::client::session::Held;
use crate::harness::erased::AnyLock;

impl Worker {
    /// Processes all ticks.
    pub(super) async fn run_scheduled(&self) {
        while let Some(tick) = self.journal.job() {
            let due_ns = due_ns(tick, self.config.tick_every);
            if self.node.wall_ns() < due_ns {
                self.node.sleep_until_wall(due_ns).await;
                self.run_once(tick).await;
            }
            self.journal.advance();
        }
    }

    /// Runs the task if the lock is free. A failed tick is not retried.
    async fn run_once(&self, tick: JobId) {
        let acquired = match self.acquire_mistakenly(tick).await {
            Some(acquired) => acquired.map(Some),
            None => self.session.try_acquire(tick).await,
        };
        let held = match acquired {
            Ok(Some(held)) => held,
            Ok(None) => return,
            Err(_) => return self.stop_competing().await,
        };
        self.kept_until_ns.set(self.node.monotonic_ns() + self.config.lock_at_least.as_nanos() as u64);
        let outcome = self.perform(&held, tick, None).await;
        self.leave_when_due(&held, outcome).await;
    }

    /// Leaves the lock, but keeps that of a scheduled task for the rest of `lock_at_least`.
    pub(super) async fn leave_when_due(&self, held: &Rc<Held<AnyLock>>, outcome: Result<(), JobError>) {
        let left_ns = self.kept_until_ns.get().saturating_sub(self.node.monotonic_ns());
        if left_ns == 0 || held.is_over() || !held.is_granted() || outcome == Err(JobError::Unknown) {
            return self.leave(held, outcome).await;
        }
        if self.skips_release(held) {
            return self.skip_release(held).await;
        }
        self.to_release.set(None);
        // The outcome is already in the history.
        _ = held
            .release_after(Duration::from_nanos(left_ns), self.config.profile().lifetime.has_lease())
            .await;
    }
}

/// Returns the wall clock time at which `tick` is due.
fn due_ns(tick: JobId, every: Duration) -> i64 {
    let since_start_ns = u128::from(tick.0) * every.as_nanos();
    EPOCH_NS.saturating_add(i64::try_from(since_start_ns).unwrap_or(i64::MAX))
}
