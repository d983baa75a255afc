//! Finds the settings under which a lock can lose or repeat a write, even if no run has shown it.

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::advice::{self, Hazard};

use crate::definition::design::Design;
use crate::definition::parameters::{Parameter, Parameters};
use crate::execution::trial::Change;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::written_duration;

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

    /// Returns a change for each setting that does not prevent the hazard, but could.
    pub(crate) fn against(self, hazard: Hazard) -> Vec<Change> {
        let is_safe = |given: &Parameter, safe: &[&str]| safe.contains(&&*given.span.written(given.kind));
        let unsafe_ones = self.guards(hazard).filter(|(_, given, safe)| !is_safe(given, safe));
        unsafe_ones.map(|(name, _, safe)| Change::Set(name, safe[0].to_owned())).collect()
    }

    /// Returns `true` if a setting could prevent the hazard, and does not.
    pub(crate) fn is_exposed_to(self, hazard: Hazard) -> bool {
        !self.against(hazard).is_empty()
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

impl Design {
    pub(crate) fn safeguards(&self) -> Safeguards<'_> {
        Safeguards { lock: self.row.lock, parameters: self.parameters() }
    }

    /// Returns `None` unless the data may be on servers that can lose acknowledged writes. Otherwise returns the
    /// settings that stop them, which are none for Sentinel and Redis Cluster: their replication is always asynchronous.
    pub fn durability_fixes(&self) -> Option<Vec<Change>> {
        if !self.holds_data() {
            return None;
        }
        let (lock, safeguards) = (self.row.lock, self.safeguards());
        let mut hazards = vec![Hazard::EvictedData, Hazard::Crash];
        if lock.profile().has_async_replicas {
            let can_wait_for_replica = safeguards.guards(Hazard::AsyncReplication).next().is_some();
            if !can_wait_for_replica {
                return Some(Vec::from_iter(durable_deployment(lock)));
            }
            hazards.extend([Hazard::UnsyncedReplica, Hazard::AsyncReplication]);
        }
        let fixes = distinct(hazards.into_iter().flat_map(|hazard| safeguards.against(hazard)));
        (!fixes.is_empty()).then_some(fixes)
    }

    /// Returns a correction for each retry policy that can apply a write twice under this fence. That takes two
    /// faults at once, which a short hunt rarely finds.
    pub fn retry_fixes(&self) -> Vec<Change> {
        let (config, fence) = (self.scenario.run_config(self.row, 0), self.row.fence);
        let mut fixes = Vec::new();
        // An idempotency key makes every repetition harmless.
        if fence == FenceMode::Idempotency {
            return fixes;
        }
        if config.restart == RestartPolicy::Redo {
            fixes.push(Change::Set("restart", "ask".to_owned()));
        }
        // With tokens on reads, the read for the second write makes the resource reject the first.
        if config.retry_writes == RetryPolicy::Recompute && fence != FenceMode::ReadWrite {
            fixes.push(Change::Set("retry_writes", "never".to_owned()));
        }
        fixes
    }
}

/// Proposes the variant of a lock's service that loses no acknowledged write, if there is one.
pub(crate) fn durable_deployment(lock: &'static LockInfo) -> Option<Change> {
    catalogue::place(lock, lock.profile().deployment?.durable?).map(Change::Lock)
}

/// Returns the change that lets an idle session last, which a server's default does.
pub(crate) fn no_idle_limit(lock: &LockInfo) -> Option<Change> {
    lock.profile().idle_setting.map(|it| Change::Set(it.name, written_duration(it.default.1)))
}
