//! The places at which the worker loop makes a [`Mistake`].

use std::future::pending;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::JobId;

use super::Worker;
use crate::client::lock::NotGranted;
use crate::client::session::Held;
use crate::harness::erased::AnyLock;
use crate::harness::mistake::Mistake;
use crate::resources::access::{AnyAccess, OwnConnection};
use crate::workload::Pace;

/// The time in which a framework flushes its statements after the method has returned. It is an assumption.
const FLUSH: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(20);

impl Worker {
    /// Returns the hold that a mistake takes in place of an ordinary acquire, or `None` if there is none.
    pub(super) async fn acquire_mistakenly(
        &self,
        job: JobId,
    ) -> Option<Result<Rc<Held<AnyLock>>, NotGranted>> {
        match self.mistake? {
            Mistake::IgnoreFailedTry => {
                Some(self.session.try_and_proceed(job, AnyAccess::new(OwnConnection)).await)
            }
            // The thread enters the lock that it still holds.
            Mistake::UnbalancedReentry => self.reentered.take().filter(|held| !held.is_over()).map(Ok),
            _ => None,
        }
    }

    /// Leaves the lock in the way of a mistake. Returns `false` if the ordinary way applies.
    pub(super) fn leave_mistakenly(&self, held: &Rc<Held<AnyLock>>) -> bool {
        match self.mistake {
            _ if held.is_over() => return false,
            _ if !held.is_granted() => held.release_in_vain("not the owner"),
            Some(Mistake::UnbalancedReentry) => self.reentered.set(Some(held.clone())),
            _ => return false,
        }
        true
    }

    /// Releases the lock before the write takes effect, if that is the application's mistake.
    pub(super) async fn release_before_commit(&self, held: &Held<AnyLock>) {
        // A minimum hold outlasts the commit.
        let is_kept = self.config.workload.pace == Pace::Scheduled && !self.config.lock_at_least.is_zero();
        if self.mistake.is_some_and(Mistake::commits_late) && !is_kept {
            // The outcome is already in the history.
            _ = held.release().await;
            self.node.sleep(self.node.draw_duration(FLUSH)).await;
        }
    }

    /// Returns `true` if this is the application's mistake, and no client has made it yet.
    pub(super) fn errs_once(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake) && !self.backlog.has_erred.replace(true)
    }

    pub(super) fn skips_release(&self, held: &Held<AnyLock>) -> bool {
        !held.is_over() && self.errs_once(Mistake::SkipRelease)
    }

    /// Leaves the job without a release. The library renews the grant, or keeps its session, as if the job went on.
    pub(super) async fn skip_release(&self, held: &Held<AnyLock>) {
        held.release_in_vain("an error path skipped the release");
        // Boxed, because its state would enlarge the future of every worker.
        Box::pin(held.renew_unused_while(|| true)).await;
        if self.config.profile().lifetime.is_database_session() {
            pending().await
        }
    }

    /// Never returns if the application does not recover from a failed acquire or a lost lock.
    pub(super) async fn stop_competing(&self) {
        if self.mistake == Some(Mistake::StopCompeting) {
            pending().await
        }
    }

    /// Keeps the process and its connections alive after the last job, if a mistake has left it with the lock.
    pub(super) async fn linger(&self) {
        if let Some(held) = self.reentered.take().filter(|held| !held.is_over()) {
            held.release_in_vain("the lock was acquired twice and released once");
            held.renew_unused_while(|| true).await;
        }
        if matches!(self.mistake, Some(Mistake::ReleaseOnOtherConnection | Mistake::UnbalancedReentry)) {
            pending().await
        }
    }
}
