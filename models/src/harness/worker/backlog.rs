//! The queue of jobs that all workers share in the batch and leader workloads.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use fencepost_checker::history::{JobId, RestartPolicy, WorkerId};

use super::{JobError, Worker};
use crate::client::session::Held;
use crate::harness::erased::AnyLock;

/// The unfinished jobs. This stands in for a database query, but is instantaneous and never fails.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    pending: RefCell<VecDeque<JobId>>,
    /// The job that each worker started last.
    started: RefCell<BTreeMap<WorkerId, JobId>>,
    /// The jobs that a worker must not repeat, because its write is indeterminate. Other workers cannot know that.
    abandoned: RefCell<BTreeSet<(WorkerId, JobId)>>,
    /// Whether a worker has made the mistake that occurs once in a run.
    pub(super) has_erred: Cell<bool>,
}

impl Backlog {
    pub(crate) fn new(jobs: Vec<JobId>) -> Self {
        Backlog { pending: RefCell::new(jobs.into()), ..Backlog::default() }
    }

    /// Returns the first job that `worker` has not abandoned.
    pub(super) fn first(&self, worker: WorkerId) -> Option<JobId> {
        self.position(worker).map(|index| self.pending.borrow()[index])
    }

    /// Returns the [`first`](Self::first) job and moves it to the back.
    pub(super) fn rotate(&self, worker: WorkerId) -> Option<JobId> {
        let index = self.position(worker)?;
        let mut pending = self.pending.borrow_mut();
        let job = pending.remove(index)?;
        pending.push_back(job);
        Some(job)
    }

    fn position(&self, worker: WorkerId) -> Option<usize> {
        self.pending.borrow().iter().position(|&job| !self.abandoned.borrow().contains(&(worker, job)))
    }

    fn mark_done(&self, job: JobId) {
        let mut pending = self.pending.borrow_mut();
        // The job is at the front, unless it was recently moved to the back.
        if pending.front() == Some(&job) {
            pending.pop_front();
        } else if let Some(index) = pending.iter().rposition(|other| *other == job) {
            pending.remove(index);
        }
    }

    fn abandon_latest(&self, worker: WorkerId) {
        self.abandoned.borrow_mut().extend(self.started.borrow().get(&worker).map(|&job| (worker, job)));
    }
}

impl Worker {
    /// Deals with a write that was in flight when the previous incarnation died. Unless the worker forgets that job, it
    /// meets it again in the queue.
    pub(super) fn recover_backlog(&self) {
        if self.config.restart == RestartPolicy::Forget && self.journal.last_pending().is_some() {
            self.backlog.abandon_latest(self.recorder.worker());
        }
        self.journal.clear_pending();
    }

    /// Performs a job from the backlog, and records the outcome there.
    pub(super) async fn perform_shared(&self, held: &Rc<Held<AnyLock>>, job: JobId) -> Result<(), JobError> {
        self.backlog.started.borrow_mut().insert(self.recorder.worker(), job);
        let outcome = self.perform(held, job, None).await;
        match outcome {
            Ok(()) => self.backlog.mark_done(job),
            Err(JobError::Unknown) => self.backlog.abandon_latest(self.recorder.worker()),
            Err(JobError::Retryable | JobError::NoResponse) => {}
        }
        self.journal.clear_pending();
        outcome
    }
}
