//! Long-lived leader election on any lock.
//!
//! Source: `Run` in `tools/leaderelection/leaderelection.go` of kubernetes/client-go (commit 32ce75a7d). A replica:
//!
//! 1. Campaigns until it has the lock. It never gives up.
//! 2. Runs one task after another, while the session renews the lease.
//! 3. Steps down if it loses the lock or misses its renew deadline. With `ReleaseOnCancel` on Kubernetes, it first tries
//!    to release the lock.
//! 4. On SIGTERM, cancels its task and, with `ReleaseOnCancel`, releases the lock before it exits.
//!
//! Departures: a replica that steps down campaigns again instead of exiting.
//! A leader also steps down after an indeterminate write. When no task is left, each replica leads once and resigns.

use std::rc::Rc;

use super::{JobError, Worker};
use crate::client::lock::DataPlacement;
use crate::client::session::Held;
use crate::harness::erased::AnyLock;

impl Worker {
    /// Takes part in the election until no task is left.
    pub(super) async fn run_election(&self) {
        self.recover_backlog();
        while let Some(job) = self.backlog.first(self.recorder.worker()) {
            self.wait_to_retry().await;
            let Ok(held) = self.session.acquire(job).await else {
                self.stop_competing().await;
                continue;
            };
            let outcome = self.lead(&held).await;
            if held.is_over() {
                self.stop_competing().await;
            }
            self.leave(&held, outcome).await;
        }
    }

    /// `OnStartedLeading`: runs tasks until none is left or the term ends.
    async fn lead(&self, held: &Rc<Held<AnyLock>>) -> Result<(), JobError> {
        while let Some(job) = self.backlog.first(self.recorder.worker()) {
            match self.perform_shared(held, job).await {
                Ok(()) => {}
                Err(JobError::Unknown) => return Err(JobError::Unknown),
                // A store that shares the lock reports its loss by failing a request.
                Err(error) if self.config.lock.data == DataPlacement::WithLock => return Err(error),
                Err(_) => _ = held.guard(self.wait_to_retry()).await,
            }
            if !held.may_continue().await {
                break;
            }
            held.next_serial();
        }
        Ok(())
    }

    async fn wait_to_retry(&self) {
        self.node.sleep(self.node.draw_duration(self.config.retry.clone())).await;
    }
}
