//! Batch processing, in which workers share a queue and each item has its own lock:
//!
//! 1. Take the next unfinished item.
//! 2. Try its lock once. If another worker holds it, move on to the next item.
//! 3. Process the item unless it has been finished in the meantime.
//! 4. Release the lock.
//!
//! If a worker crashes, its item stays in the queue, and another worker takes it once the lock is free.

use std::cell::RefCell;
use std::collections::VecDeque;

use fencepost_checker::history::{Event, GiveUp, GiveUpReason, JobId, LockId};

use super::Worker;
use crate::client::retry::RetryBudget;

/// The unfinished items. This stands in for a database query, but is instantaneous and never fails.
#[derive(Debug)]
pub(crate) struct Backlog {
    pending: RefCell<VecDeque<JobId>>,
}

impl Backlog {
    pub(crate) fn new(jobs: Vec<JobId>) -> Self {
        Backlog { pending: RefCell::new(jobs.into()) }
    }

    /// Returns the least recently taken item and moves it to the back.
    fn next(&self) -> Option<JobId> {
        let mut pending = self.pending.borrow_mut();
        let job = pending.pop_front()?;
        pending.push_back(job);
        Some(job)
    }

    fn mark_done(&self, job: JobId) {
        let mut pending = self.pending.borrow_mut();
        // Search from the back, because the job was taken recently.
        if let Some(index) = pending.iter().rposition(|it| *it == job) {
            pending.remove(index);
        }
    }
}

impl Worker {
    /// Processes items until the backlog is empty.
    pub(super) async fn run_batch(&self) {
        let budget = RetryBudget::new(&self.node, self.config.give_up_after);
        while let Some(job) = self.backlog.next() {
            // Discard the pending operations of the previous job.
            self.journal.advance();
            match self.session.for_lock(lock_of(job)).try_acquire(job).await {
                Ok(Some(held)) => {
                    budget.record_response();
                    let outcome = self.perform(&held, job, None).await;
                    if outcome.is_ok() {
                        self.backlog.mark_done(job);
                    }
                    self.leave(&held, outcome).await;
                    continue;
                }
                Ok(None) => budget.record_response(),
                Err(_) if budget.record_no_response() => {
                    let (worker, reason) = (self.scribe.worker(), GiveUpReason::NoAnswer);
                    return self.scribe.record(Event::GiveUp(GiveUp { worker, job, reason }));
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
