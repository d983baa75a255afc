//! A batch that many workers go through together, each item under a lock of its own.
//!
//! 1. Take the next item that is not done.
//! 2. Ask for its lock once. If somebody else has it, he is at it: take another one.
//! 3. Look whether it is done by now; if not, do it.
//! 4. Give the lock back.
//!
//! Whoever dies in the middle of an item leaves it in the list, and somebody else takes it once its lock is free.

use std::cell::RefCell;
use std::collections::VecDeque;

use fencepost_checker::history::{Event, GiveUp, GiveUpReason, JobId, LockId};

use super::Worker;
use crate::client::retry::RetryBudget;

/// The items that are not done, as a query of the database would list them. To ask costs no time here, and never
/// fails.
#[derive(Debug)]
pub(crate) struct Backlog {
    open: RefCell<VecDeque<JobId>>,
}

impl Backlog {
    pub(crate) fn new(jobs: Vec<JobId>) -> Self {
        Backlog { open: RefCell::new(jobs.into()) }
    }

    /// The one that nobody has taken for the longest time.
    fn next(&self) -> Option<JobId> {
        let mut open = self.open.borrow_mut();
        let job = open.pop_front()?;
        open.push_back(job);
        Some(job)
    }

    fn is_done(&self, job: JobId) {
        let mut open = self.open.borrow_mut();
        // It was taken a short while ago.
        if let Some(place) = open.iter().rposition(|it| *it == job) {
            open.remove(place);
        }
    }
}

impl Worker {
    /// Works until the list is empty.
    pub(super) async fn work_off_list(&self) {
        let budget = RetryBudget::new(&self.node, self.config.give_up_after);
        while let Some(job) = self.backlog.next() {
            // What became of another job is of no matter to this one.
            self.journal.close();
            match self.session.for_lock(lock_of(job)).try_acquire(job).await {
                Ok(Some(held)) => {
                    budget.record_response();
                    let outcome = self.perform(&held, job, None).await;
                    if outcome.is_ok() {
                        self.backlog.is_done(job);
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

/// The lock of an item.
fn lock_of(job: JobId) -> LockId {
    LockId(u32::try_from(job.0 - 1).expect("jobs are counted by a u32, from 1"))
}
