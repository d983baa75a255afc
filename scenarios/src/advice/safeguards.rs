//! Proposes the settings that remove an exposure which `verdict` has found.

use fencepost_models::catalogue::behaviour::MISTAKE;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::DATA;
use fencepost_models::internal::advice::Hazard;

use crate::definition::design::Design;
use crate::file::change::Change;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::written_duration;
use crate::verdict::Case;
use crate::verdict::safeguards::{BlindRetry, Safeguards, WriteLoss};

impl Safeguards<'_> {
    /// Returns a change for each setting that does not prevent the hazard, but could.
    pub(super) fn against(self, hazard: Hazard) -> Vec<Change> {
        self.unsafe_settings(hazard).map(|(name, safe)| Change::Set(name, safe.to_owned())).collect()
    }
}

impl Case<'_> {
    /// Returns the changes against a hazard, which are none if the run's settings are unknown.
    pub(super) fn against(&self, hazard: Hazard) -> Vec<Change> {
        self.safeguards().map(|it| it.against(hazard)).unwrap_or_default()
    }
}

impl Design {
    /// Returns `None` unless the data may be on servers that can lose acknowledged writes. Otherwise returns the
    /// settings that stop them, which are none for Sentinel and Redis Cluster: their replication is always asynchronous.
    pub fn durability_fixes(&self) -> Option<Vec<Change>> {
        Some(match self.write_loss()? {
            WriteLoss::Settings(all) => {
                distinct(all.into_iter().flat_map(|it| self.safeguards().against(it)))
            }
            WriteLoss::Deployment(durable) => vec![Change::Lock(durable)],
            WriteLoss::Unavoidable => Vec::new(),
        })
    }

    /// Returns a correction for each retry policy that can apply a write twice under this fence.
    pub fn retry_fixes(&self) -> Vec<Change> {
        let correction = |retry| match retry {
            BlindRetry::Job => Change::Set("restart", "ask".to_owned()),
            BlindRetry::Write => Change::Set("retry_writes", "never".to_owned()),
        };
        self.blind_retries().into_iter().map(correction).collect()
    }
}

/// Returns the change that lets an idle session last, which a server's default does.
pub(super) fn no_idle_limit(lock: &LockInfo) -> Option<Change> {
    lock.profile().idle_setting.map(|it| Change::Set(it.name, written_duration(it.default.1)))
}

/// Returns the change that removes an application's deliberate mistake.
pub(crate) fn no_mistake() -> Change {
    Change::Set(MISTAKE.name, "none".to_owned())
}

/// Returns the change that moves the data off the lock's servers.
pub(super) fn separate_data() -> Change {
    Change::Set(DATA.name, "separate".to_owned())
}
