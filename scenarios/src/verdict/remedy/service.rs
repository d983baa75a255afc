//! Causes in a lock service or a resource, and the changes that address them.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Assumption, ResourceFault, ServiceFault};
use fencepost_checker::history::{EndCause, Event, FenceMode, Nemesis, NodeId};
use fencepost_models::catalogue::{self, Library};
use fencepost_models::client::lock::{DataPlacement, LockInfo};

use super::{Cause, Diagnosis, corrected, fences, repaired_fence};
use crate::execution::trial::Change;
use crate::syntax::distinct::distinct;
use crate::verdict::Case;
use crate::verdict::design::candidates::{durable_commits, durable_deployment};

pub(super) fn service(case: &Case<'_>, finding: &Finding, fault: ServiceFault) -> Diagnosis {
    let blamed = Diagnosis::new(Cause::Blamed(finding.blame));
    let is_session = case.lock(finding.lock).is_some_and(|lock| lock.by_session);
    let diagnosis = match fault {
        ServiceFault::EarlyEnd(_) if finding.assumption == Some(Assumption::ClockDoesNotJump) => {
            Diagnosis::new(Cause::ServerClock)
        }
        ServiceFault::EarlyEnd(EndCause::Forgotten) if is_session => {
            Diagnosis::new(Cause::SessionForgotten).with(corrected(case))
        }
        ServiceFault::EarlyEnd(EndCause::Forgotten) => lost_state(case, finding),
        ServiceFault::DoubleGrant => {
            blamed.set("redis_min_replicas", "1").set("patroni_watchdog", "on").with(waiting_lock(case))
        }
        ServiceFault::EarlyEnd(EndCause::Evicted) if case.is_family("consul") => {
            Diagnosis::new(Cause::HealthCheck)
                .set("consul_check_fails_after", "0s")
                .set("consul_lock_delay", case.parameter("lease").unwrap_or_default())
        }
        ServiceFault::EarlyEnd(EndCause::Evicted) => blamed.set("redis_maxmemory", "enough"),
        ServiceFault::EarlyEnd(_) | ServiceFault::BrokenDelay | ServiceFault::FalseOk => {
            blamed.set("etcd_version", "current").with(corrected(case))
        }
    };
    diagnosis.with(fences(case, finding, &[FenceMode::Cas]))
}

pub(super) fn resource(case: &Case<'_>, finding: &Finding, fault: ResourceFault) -> Diagnosis {
    let is_in_service = case.model().is_some_and(|lock| lock.data != DataPlacement::Elsewhere);
    let blamed = Cause::Blamed(finding.blame);
    let storage = || Diagnosis::new(broken_storage(case, finding, is_in_service).unwrap_or(blamed));
    match fault {
        ResourceFault::BrokenFence => storage().with(repaired_fence(case, finding)),
        ResourceFault::LostWrite if is_in_service => lost_state(case, finding),
        ResourceFault::LostWrite => storage(),
        ResourceFault::ShowedThePast | ResourceFault::MadeUp => Diagnosis::new(blamed),
    }
}

/// Diagnoses the way in which the lock service lost acknowledged state.
fn lost_state(case: &Case<'_>, finding: &Finding) -> Diagnosis {
    if let Some(cause) = broken_storage(case, finding, true) {
        return Diagnosis::new(cause);
    }
    // Without a fault, nothing else can have lost it.
    if case.is_migrating(finding.time_ns) && case.parameter("cluster_migration") == Some("abandoned") {
        return Diagnosis::new(Cause::AbandonedMigration).set("cluster_migration", "completed");
    }
    volatile_state(case).with(case.run.and_then(|run| durable_deployment(run.config.lock)))
}

/// Diagnoses a service that acknowledges state before it is safe from a crash or a failover.
fn volatile_state(case: &Case<'_>) -> Diagnosis {
    let has_replicas = case.run.is_some_and(|run| run.config.lock.profile().has_async_replicas);
    let commit = case.parameter("postgres_synchronous_commit");
    let skips_fsync = |has_standby| commit.is_some_and(|it| !durable_commits(has_standby).contains(&it));
    let is_unsynced =
        case.parameter("redis_persistence").is_some_and(|mode| mode != "always") || skips_fsync(false);
    if case.waits_for_replica() && skips_fsync(true) {
        Diagnosis::new(Cause::UnsyncedReplica).set("postgres_synchronous_commit", "on")
    } else if has_replicas && servers(case).len() > 1 {
        let is_synchronous = case.waits_for_replica();
        let safeguards = case.run.map_or(&[][..], |run| run.config.lock.profile().safeguards);
        // The first safeguard turns the wait on, which by default it is not.
        let is_on = case
            .run
            .zip(safeguards.first())
            .is_some_and(|(run, it)| run.config.settings.count(it.setting) as i64 != it.setting.default.0);
        let cause = if is_on && !is_synchronous {
            Cause::PartlySynchronous
        } else {
            Cause::Failover { is_synchronous }
        };
        Diagnosis::new(cause)
            .with(case.missing_safeguard(true))
            .set("patroni_synchronous_mode", if is_synchronous { "strict" } else { "on" })
            .set("redis_min_replicas", "1")
            .with(waiting_lock(case))
    } else if is_unsynced || case.missing_safeguard(false).is_some() {
        Diagnosis::new(Cause::Unsynced)
            .with(case.missing_safeguard(false))
            .set("redis_persistence", "always")
            .set("postgres_synchronous_commit", "on")
    } else {
        Diagnosis::new(Cause::NotDurable).set("etcd_version", "current").with(corrected(case))
    }
}

/// Returns the servers that acted on a lock.
pub(super) fn servers(case: &Case<'_>) -> Vec<NodeId> {
    distinct(case.entries.iter().filter_map(|entry| match &entry.event {
        Event::Grant(tenure) | Event::Renew(tenure) => Some(tenure.server),
        Event::Authority(authority) => Some(authority.server),
        _ => None,
    }))
}

/// Proposes the lock of the same family that waits for a replica. A library or a flawed client has no such variant.
fn waiting_lock(case: &Case<'_>) -> Option<Change> {
    let lock = case.run?.config.lock;
    let is_sound = |it: &LockInfo| it.family == lock.family && it.profile().corrected.is_none();
    let is_plain = Library::of(lock).is_none() && is_sound(lock) && !case.waits_for_replica();
    catalogue::built_in_locks()
        .find(|it| is_plain && is_sound(it) && it.profile().waits_for_replica)
        .map(Change::Lock)
}

/// Returns an earlier fault against which syncing is no defence, if there was one.
fn broken_storage(case: &Case<'_>, finding: &Finding, is_in_service: bool) -> Option<Cause> {
    let resource = case.header.resources.get(finding.resource.unwrap_or_default().0 as usize);
    let is_resource = |node: NodeId| case.header.nodes.get(node.0 as usize) == resource.map(|it| &it.name);
    case.faults_until(finding.time_ns).find_map(|fault| match fault {
        Nemesis::Restore { node, .. } if is_resource(*node) != is_in_service => Some(Cause::RestoredBackup),
        Nemesis::Disk { node, lies: true, .. } if is_resource(*node) != is_in_service => {
            Some(Cause::LyingDisk)
        }
        _ => None,
    })
}
