//! Mistakes that an application can make with a correct lock or library, and where each applies.

use fencepost_checker::history::RetryPolicy;

use super::config::RunConfig;
use crate::base::setting::Setting;
use crate::client::lock::DataPlacement;
use crate::client::profile::Lifetime;
use crate::workload::Pace;

/// The application's [`Mistake`].
pub const MISTAKE: Setting = Setting::choice(
    "mistake",
    &[
        "none",
        "release-before-commit",
        "ignore-failed-try",
        "release-on-other-connection",
        "unbalanced-reentry",
        "different-names",
        "read-before-lock",
        "lock-in-transaction",
        "skip-release",
        "hang",
        "stop-competing",
        "no-done-check",
    ],
    "a mistake in the application's use of the lock",
);

/// A mistake in the code that calls a lock library. Unless stated otherwise, every client makes it in every job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// The transaction commits after the lock is released, as when a `@Transactional` method unlocks
    /// (redisson/redisson#2183).
    ReleaseBeforeCommit,
    /// The application tries the lock once, and proceeds whatever the result (redisson/redisson#581).
    IgnoreFailedTry,
    /// The unlock runs on another connection of the pool, whose session does not hold the lock
    /// (jeremyevans/sequel#1879).
    ReleaseOnOtherConnection,
    /// A re-entrant lock is acquired twice and released once (redisson/redisson#6144).
    UnbalancedReentry,
    /// The first client guards the same data with a lock of another name.
    DifferentNames,
    /// The application reads the data before it acquires the lock (bavix/laravel-wallet#124).
    ReadBeforeLock,
    /// The lock is taken inside a transaction that is already open. Its snapshot precedes the lock, and its commit follows
    /// the release. If the first client's lease is a row, its statements also join an old transaction, whose `now()` is
    /// stale (lukas-krecan/ShedLock#3682).
    LockInTransaction,
    /// The first job of the run ends on an error path that skips the release (paperclipai/paperclip#13808).
    SkipRelease,
    /// The first job of the run never returns, while its process and any renewals go on (opsmill/infrahub#9051).
    Hang,
    /// A client never asks for the lock again once it has lost it or an acquire has failed (apache/curator#594).
    StopCompeting,
    /// A client that has waited for the lock runs the job, even if the previous holder has already done it.
    NoDoneCheck,
}

impl Mistake {
    /// In the order of the values of [`MISTAKE`].
    const ALL: [Mistake; 11] = [
        Mistake::ReleaseBeforeCommit,
        Mistake::IgnoreFailedTry,
        Mistake::ReleaseOnOtherConnection,
        Mistake::UnbalancedReentry,
        Mistake::DifferentNames,
        Mistake::ReadBeforeLock,
        Mistake::LockInTransaction,
        Mistake::SkipRelease,
        Mistake::Hang,
        Mistake::StopCompeting,
        Mistake::NoDoneCheck,
    ];

    /// Returns `true` if the data is read before the lock is acquired.
    pub(crate) fn reads_first(self) -> bool {
        matches!(self, Mistake::ReadBeforeLock | Mistake::LockInTransaction)
    }

    /// Returns `true` if a write takes effect after the release.
    pub(crate) fn commits_late(self) -> bool {
        matches!(self, Mistake::ReleaseBeforeCommit | Mistake::LockInTransaction)
    }
}

impl RunConfig {
    /// Returns the application's mistake, or `None` if it makes none or the lock leaves no room for it.
    pub fn mistake(&self) -> Option<Mistake> {
        self.chosen_mistake().filter(|_| self.precludes_mistake().is_none())
    }

    /// Returns the value of [`MISTAKE`]. In the configuration that a model sees, it always applies.
    pub(crate) fn chosen_mistake(&self) -> Option<Mistake> {
        Some(Mistake::ALL[self.settings.count(&MISTAKE).checked_sub(1)? as usize])
    }

    /// Returns why the chosen mistake cannot be made with this lock.
    pub(super) fn precludes_mistake(&self) -> Option<&'static str> {
        let (mistake, profile) = (self.chosen_mistake()?, self.profile());
        let is_session = profile.lifetime == Lifetime::Connection;
        Some(match mistake {
            Mistake::ReleaseBeforeCommit
            | Mistake::IgnoreFailedTry
            | Mistake::ReadBeforeLock
            | Mistake::LockInTransaction
                if self.lock.data != DataPlacement::Separate =>
            {
                "the model makes this mistake only if the data is outside the lock's server, as with an -elsewhere lock"
            }
            Mistake::DifferentNames if profile.is_row_lock => "the lock is that of the data's own row",
            Mistake::ReleaseOnOtherConnection if !is_session => {
                "the lock does not belong to a database session"
            }
            Mistake::UnbalancedReentry if !profile.is_reentrant => "the lock is not re-entrant",
            Mistake::UnbalancedReentry if !is_session && self.renew_every().is_none() => {
                "the lease is not renewed, so it simply expires"
            }
            _ => return None,
        })
    }

    /// Returns why the mistake cannot be modelled with this workload or setting.
    pub(super) fn mistake_conflict(&self) -> Option<&'static str> {
        let mistake = self.mistake()?;
        let (pace, is_leader) = (self.workload.pace, self.workload.elects_leader());
        let suits_leader =
            matches!(mistake, Mistake::DifferentNames | Mistake::Hang | Mistake::StopCompeting);
        let is_scheduled = pace == Pace::Scheduled;
        Some(match mistake {
            Mistake::NoDoneCheck if pace != Pace::Sequential || is_leader || !self.workload.shares_jobs => {
                "only the workload invoice makes the chosen mistake"
            }
            _ if suits_leader && is_leader => return None,
            _ if pace == Pace::Batch || is_leader => match suits_leader {
                true => "only the workloads ledger, invoice, tick and leader make the chosen mistake",
                false => "only the workloads ledger, invoice and tick make the chosen mistake",
            },
            Mistake::ReadBeforeLock if is_scheduled => {
                "the workload tick does not read. For a task that does, use ledger"
            }
            _ if mistake.reads_first() && self.fence.promise().compares_tokens(true) => {
                "this client reads before it has a token, so the fence would reject every read and no job would finish"
            }
            Mistake::ReleaseBeforeCommit | Mistake::UnbalancedReentry
                if is_scheduled && !self.lock_at_least.is_zero() =>
            {
                "lock_at_least delays the release, which the chosen mistake replaces"
            }
            _ if mistake.commits_late() && self.retry_writes != RetryPolicy::Never => {
                "a write is retried under the lock, which this client has released by then"
            }
            _ => return None,
        })
    }
}
