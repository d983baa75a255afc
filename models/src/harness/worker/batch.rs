//! Batch processing, in which workers share a queue and each item has its own lock:
//!
//! 1. Take the next unfinished item.
//! 2. Try its lock once. If another worker holds it, move on to the next item.
//! 3. Process the item unless it has been finished in the meantime.
//! 4. Release the lock.
//!
//! If a worker crashes or abandons an indeterminate charge, its item stays in the queue, and another worker takes it
//! once the lock is free.

use fencepost_checker::history::{Event, GiveUp, GiveUpReason, JobId, LockId};

use super::Worker;
use crate::client::retry::RetryBudget;

impl Worker {
    /// Processes items until the backlog is empty.
    pub(super) async fn run_batch(&self) {
        let budget = RetryBudget::new(&self.node, self.config.give_up_after);
        self.recover_backlog();
        while let Some(job) = self.backlog.rotate(self.recorder.worker()) {
            match self.session.for_lock(lock_of(job)).try_acquire(job).await {
                Ok(Some(held)) => {
                    budget.record_response();
                    let outcome = self.perform_shared(&held, job).await;
                    self.leave(&held, outcome).await;
                    continue;
                }
                Ok(None) => budget.record_response(),
                Err(_) if budget.record_no_response() => {
                    let (worker, reason) = (self.recorder.worker(), GiveUpReason::NoAnswer);
                    return self.recorder.record(Event::GiveUp(GiveUp { worker, job, reason }));
                }
                Err(_) => {}
            }
            let delay = self.node.draw_duration(self.config.retry.clone());
            self.node.sleep(budget.backoff(delay)).await;
        }
    }
}

fn lock_of(job: JobId) -> LockId {
    LockId(u32::try_from(job.0 - 1).expect("job IDs start at 1 and fit in a u32"))
}
