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
    ],
    "a mistake in the application's use of the lock",
);

/// A mistake in the code that calls a lock library. Every client makes it in every job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
}

impl RunConfig {
    /// Returns the application's mistake, or `None` if it makes none or the lock leaves no room for it.
    pub fn mistake(&self) -> Option<Mistake> {
        self.chosen_mistake().filter(|_| self.precludes_mistake().is_none())
    }

    /// Returns the value of [`MISTAKE`]. In the configuration that a model sees, it always applies.
    pub(super) fn chosen_mistake(&self) -> Option<Mistake> {
        use Mistake::{IgnoreFailedTry, ReleaseBeforeCommit, ReleaseOnOtherConnection, UnbalancedReentry};
        let all = [ReleaseBeforeCommit, IgnoreFailedTry, ReleaseOnOtherConnection, UnbalancedReentry];
        Some(all[self.settings.count(&MISTAKE).checked_sub(1)? as usize])
    }

    /// Returns why the chosen mistake cannot be made with this lock.
    pub(super) fn precludes_mistake(&self) -> Option<&'static str> {
        let (mistake, profile) = (self.chosen_mistake()?, self.profile());
        let is_session = profile.lifetime == Lifetime::Connection;
        Some(match mistake {
            Mistake::ReleaseBeforeCommit | Mistake::IgnoreFailedTry
                if self.lock.data != DataPlacement::Elsewhere =>
            {
                "the model makes this mistake only if the data is outside the lock's server, as with an -elsewhere lock"
            }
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
        Some(match mistake {
            _ if self.workload.pace == Pace::FromAList || self.workload.elects_leader() => {
                "only the workloads ledger, invoice and tick make the chosen mistake"
            }
            Mistake::ReleaseBeforeCommit | Mistake::UnbalancedReentry
                if self.workload.pace == Pace::AtEachTick && !self.lock_at_least.is_zero() =>
            {
                "lock_at_least delays the release, which the chosen mistake replaces"
            }
            Mistake::ReleaseBeforeCommit if self.retry_writes != RetryPolicy::Never => {
                "a write is retried under the lock, which this client has released by then"
            }
            _ => return None,
        })
    }
}
