//! Finds the settings under which a lock can lose or repeat a write, even if no run has shown it.

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::advice::{self, Hazard};

use crate::definition::design::{Design, behind_pooler};
use crate::definition::parameters::{Parameter, Parameters};

/// The settings of one lock, as a defence against hazards.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Safeguards<'a> {
    pub(crate) lock: &'static LockInfo,
    pub(crate) parameters: &'a Parameters,
}

impl<'a> Safeguards<'a> {
    /// Returns each of the lock's settings that bears on a hazard, with its safe values.
    fn guards(
        self,
        hazard: Hazard,
    ) -> impl Iterator<Item = (&'static str, &'a Parameter, &'static [&'static str])> {
        advice::of(self.lock).filter_map(move |it| {
            Some((it.setting.name, self.parameters.get(it.setting.name)?, it.safe_values(hazard)?))
        })
    }

    /// Returns each setting that does not prevent the hazard but could, with the value that would.
    pub(crate) fn unsafe_settings(
        self,
        hazard: Hazard,
    ) -> impl Iterator<Item = (&'static str, &'static str)> {
        let is_safe = |given: &Parameter, safe: &[&str]| safe.contains(&&*given.span.written(given.kind));
        let unsafe_ones = self.guards(hazard).filter(move |(_, given, safe)| !is_safe(given, safe));
        unsafe_ones.map(|(name, _, safe)| (name, safe[0]))
    }

    /// Returns `true` if a setting could prevent the hazard, and does not.
    pub(crate) fn is_exposed_to(self, hazard: Hazard) -> bool {
        self.unsafe_settings(hazard).next().is_some()
    }

    /// Returns `true` if the lock has settings against the hazard, and all of them are safe.
    pub(crate) fn prevents(self, hazard: Hazard) -> bool {
        self.guards(hazard).next().is_some() && !self.is_exposed_to(hazard)
    }

    /// Returns `true` if a setting against the hazard has been changed from its default.
    pub(crate) fn addresses(self, hazard: Hazard) -> bool {
        self.guards(hazard).any(|(_, given, _)| given.known().is_some_and(|it| it.default != given.written))
    }
}

/// The reason why a design's storage can lose acknowledged writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WriteLoss {
    /// Its settings leave it exposed to these hazards.
    Settings(Vec<Hazard>),
    /// Its replication is asynchronous, unlike that of this variant of the service.
    Deployment(&'static LockInfo),
    /// Its replication is always asynchronous, as that of Sentinel and Redis Cluster is.
    Unavoidable,
}

/// A retry that can apply a write twice. That takes a fault at the very write, which a short hunt rarely finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BlindRetry {
    /// A restarted client does its job again.
    Job,
    /// A client computes a write again after a timeout.
    Write,
}

impl Design {
    pub(crate) fn safeguards(&self) -> Safeguards<'_> {
        Safeguards { lock: self.row.lock, parameters: self.parameters() }
    }

    /// Returns `None` unless the data may be on servers that can lose acknowledged writes.
    pub(crate) fn write_loss(&self) -> Option<WriteLoss> {
        if !self.holds_data() {
            return None;
        }
        let (lock, safeguards) = (self.row.lock, self.safeguards());
        let mut hazards = vec![Hazard::EvictedData, Hazard::Crash];
        if lock.profile().has_async_replicas {
            let can_wait_for_replica = safeguards.guards(Hazard::AsyncReplication).next().is_some();
            if !can_wait_for_replica {
                return Some(durable_variant(lock).map_or(WriteLoss::Unavoidable, WriteLoss::Deployment));
            }
            hazards.extend([Hazard::UnsyncedReplica, Hazard::AsyncReplication]);
        }
        hazards.retain(|hazard| safeguards.is_exposed_to(*hazard));
        (!hazards.is_empty()).then_some(WriteLoss::Settings(hazards))
    }

    /// Returns the lock that simulates a pooler, if the team has set one to share the session of a lock that has none.
    #[doc(hidden)]
    pub fn omitted_pooler(&self) -> Option<&'static LockInfo> {
        let mut sharing = self.safeguards().unsafe_settings(Hazard::SharedSession);
        sharing.find(|(name, _)| self.sets(name)).and_then(|_| behind_pooler(self.row.lock))
    }

    /// Returns the retries that this fence may not make harmless.
    pub(crate) fn blind_retries(&self) -> Vec<BlindRetry> {
        let (config, fence) = (self.scenario.run_config(self.row, 0), self.row.fence);
        let mut retries = Vec::new();
        // An idempotency key makes every repetition harmless.
        if fence == FenceMode::Idempotency {
            return retries;
        }
        if config.restart == RestartPolicy::Redo {
            retries.push(BlindRetry::Job);
        }
        // With tokens on reads, the read for the second write makes the resource reject the first.
        if config.retry_writes == RetryPolicy::Recompute && fence != FenceMode::ReadWrite {
            retries.push(BlindRetry::Write);
        }
        retries
    }
}

/// Returns the lock on the variant of its service that loses no acknowledged write, if there is one.
pub(crate) fn durable_variant(lock: &'static LockInfo) -> Option<&'static LockInfo> {
    catalogue::place(lock, lock.profile().deployment?.durable?)
}
