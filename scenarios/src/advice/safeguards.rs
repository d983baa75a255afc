//! Proposes the settings that remove an exposure which `verdict::safeguards` has found.
//!
//! A Redis that can lose a write in a crash gets the change that makes it sync every write, for example. The
//! safe values come from the models. Diagnoses and reviews test these changes like any other candidate.

use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::written_duration;
use fencepost_models::catalogue::behaviour::MISTAKE;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::advice::Hazard;
use fencepost_models::harness::behaviour::DATA;

use crate::design::Design;
use crate::file::change::Change;
use crate::verdict::safeguards::{BlindRetry, Safeguards, WriteLoss};
use crate::verdict::{Case, sound_fences};

impl Safeguards<'_> {
    /// Returns a change for each setting that does not prevent the hazard, but could.
    pub fn against(self, hazard: Hazard) -> Vec<Change> {
        self.unsafe_settings(hazard).map(|(name, safe)| Change::Set(name, safe.to_owned())).collect()
    }
}

impl Case<'_> {
    /// Returns the changes against a hazard, which are none if the run's settings are unknown.
    pub(super) fn against(&self, hazard: Hazard) -> Vec<Change> {
        self.safeguards().map(|safeguards| safeguards.against(hazard)).unwrap_or_default()
    }
}

impl Design {
    /// Returns the changes that keep the lock's servers from losing acknowledged writes to the data.
    ///
    /// Returns `None` unless the data may be on servers that can lose them. The list is empty if nothing
    /// helps, as with Sentinel and Redis Cluster, whose replication is always asynchronous.
    pub fn durability_fixes(&self) -> Option<Vec<Change>> {
        Some(match self.write_loss()? {
            WriteLoss::Settings(hazards) => {
                distinct(hazards.into_iter().flat_map(|hazard| self.safeguards().against(hazard)))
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
    let setting = lock.profile().idle_setting?;
    let (_, default_ns) = setting.default;
    Some(Change::Set(setting.name, written_duration(default_ns)))
}

/// Returns the change that removes an application's deliberate mistake.
pub fn no_mistake() -> Change {
    Change::Set(MISTAKE.name, "none".to_owned())
}

/// Returns the change that moves the data off the lock's servers.
pub fn separate_data() -> Change {
    Change::Set(DATA.name, "separate".to_owned())
}

impl Design {
    /// Returns the sound fences for the workload that the storage can implement.
    pub fn available_fences(&self) -> Vec<FenceMode> {
        let is_offered =
            |fence: &FenceMode| self.storage().is_none_or(|storage| storage.fences().contains(fence));
        sound_fences(self.row.workload).iter().copied().filter(is_offered).collect()
    }

    /// Returns the lease that the service grants, in nanoseconds.
    pub fn lease_ns(&self) -> u64 {
        self.granted_lease_ns().unsigned_abs()
    }

    /// Returns the longest work of one job, in nanoseconds.
    pub fn longest_job_ns(&self) -> u64 {
        self.parameters().work().high.unsigned_abs()
    }
}
