//! Diagnoses the findings that are blamed on the lock service or the resource, and proposes changes for them.
//!
//! The history shows only that a grant ended early or a write was lost. The reason comes from the faults and
//! from the [`Notes`] of the models, which record such events as a promotion or a flush. A grant that
//! vanishes when a replica is promoted calls for synchronous replication, and one that vanishes in a restart
//! for an fsync. `remedy` then tests every candidate.

use std::cell::LazyCell;

use fencepost_checker::Finding;
use fencepost_checker::finding::{Assumption, ResourceFault, ServiceFault};
use fencepost_checker::history::{EndCause, Event, FenceMode, Nemesis, NodeId};
use fencepost_models::catalogue::roles::NodeRole;
use fencepost_models::catalogue::{self, Library};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::harness::advice::Hazard;
use fencepost_models::recording::notes::{Note, Notes};

use super::{Cause, Diagnosis, corrected, fences, repaired_fence};
use crate::advice::safeguards::separate_data;
use crate::failure::entries::server;
use crate::file::change::Change;
use crate::verdict::Case;
use crate::verdict::safeguards::durable_variant;

/// Diagnoses a broken guarantee of the lock service.
pub(super) fn service(case: &Case<'_>, finding: &Finding, fault: ServiceFault) -> Diagnosis {
    let blamed = Diagnosis::new(Cause::Blamed(finding.blame));
    let is_session = case.lock(finding.lock).is_some_and(|lock| lock.by_session);
    // Collecting them runs the simulation again.
    let notes = LazyCell::new(|| case.notes());
    let diagnosis = match fault {
        ServiceFault::EarlyEnd(_) if is_due_to_clock(case, finding) => Diagnosis::of(&server::SERVER_CLOCK),
        ServiceFault::EarlyEnd(EndCause::Forgotten) if is_session => {
            Diagnosis::of(&server::SESSION_FORGOTTEN).with(corrected(case))
        }
        ServiceFault::EarlyEnd(EndCause::Forgotten) | ServiceFault::DoubleGrant
            if is_lost_in_migration(case, finding, &notes) =>
        {
            Diagnosis::of(&server::INTERRUPTED_MIGRATION).with(case.against(Hazard::SplitBrain))
        }
        ServiceFault::EarlyEnd(EndCause::Forgotten) => lost_state(case, finding, &notes),
        ServiceFault::DoubleGrant => blamed.with(case.against(Hazard::SplitBrain)).with(waiting_lock(case)),
        ServiceFault::EarlyEnd(EndCause::Evicted)
            if notes.has(Note::FailedHealthCheck, ..=finding.time_ns) =>
        {
            // A lock-delay of one lease keeps others out for as long as the holder may still believe.
            let lease = case.parameter("lease").unwrap_or_default();
            let delay = case.model().and_then(|lock| lock.profile().expiry_setting);
            Diagnosis::of(&server::HEALTH_CHECK)
                .with(case.against(Hazard::FailedHealthCheck))
                .with(delay.map(|name| Change::Set(name, lease.to_owned())))
        }
        ServiceFault::EarlyEnd(EndCause::Evicted) if notes.has(Note::Flush, ..=finding.time_ns) => {
            Diagnosis::of(&server::FLUSH)
        }
        ServiceFault::EarlyEnd(EndCause::Evicted) => blamed.with(case.against(Hazard::FullMemory)),
        ServiceFault::EarlyEnd(_) | ServiceFault::BrokenDelay | ServiceFault::FalseOk => {
            blamed.with(case.against(Hazard::ServerBug)).with(corrected(case))
        }
    };
    // A service that loses grants may lose its tokens too, and a version check needs nothing from it.
    diagnosis.with(fences(case, finding, &[FenceMode::Version]))
}

/// Diagnoses a broken guarantee of the resource. If the data is on the lock's servers, a lost write has the
/// same causes as a lost grant.
pub(super) fn resource(case: &Case<'_>, finding: &Finding, fault: ResourceFault) -> Diagnosis {
    // A setting has put the data on the lock's servers, so another can move it away.
    let is_shared = case.run.is_some_and(|run| run.config.is_data_moved());
    let is_in_service = is_shared || case.model().is_some_and(|lock| lock.data != DataPlacement::Separate);
    let blamed = Cause::Blamed(finding.blame);
    let storage = || Diagnosis::new(broken_storage(case, finding, is_in_service).unwrap_or(blamed));
    match fault {
        ResourceFault::BrokenFence => storage().with(repaired_fence(case, finding)),
        ResourceFault::LostWrite if is_in_service => {
            let notes = case.notes();
            let diagnosis = match notes.has(Note::DeletedLedger, finding.time_ns..=finding.time_ns) {
                true => Diagnosis::of(&server::DELETED_DATA).with(case.against(Hazard::EvictedData)),
                false => lost_state(case, finding, &notes),
            };
            diagnosis.with(is_shared.then(separate_data))
        }
        ResourceFault::LostWrite => storage(),
        ResourceFault::ShowedThePast | ResourceFault::MadeUp => Diagnosis::new(blamed),
    }
}

/// Returns `true` if the server's clock ran ahead, unless experiments have shown every clock fault to be
/// harmless.
fn is_due_to_clock(case: &Case<'_>, finding: &Finding) -> bool {
    let is_of_clock =
        |fault: &Nemesis| matches!(fault, Nemesis::ClockStep { .. } | Nemesis::ClockRate { .. });
    let is_cleared = case.faults_until(finding.time_ns).any(is_of_clock)
        && !case.suspects_until(finding.time_ns).any(is_of_clock);
    finding.assumption == Some(Assumption::ClockDoesNotJump) && !is_cleared
}

/// Returns `true` if the finding's older grant was lost because a failover interrupted the migration of its
/// slot.
fn is_lost_in_migration(case: &Case<'_>, finding: &Finding, notes: &Notes) -> bool {
    case.until(finding.time_ns).iter().any(|entry| match &entry.event {
        Event::End(end) if Some(end.hold) == finding.older => {
            notes.at(entry.time_ns, end.server) == Some(Note::InterruptedSlotMove)
        }
        _ => false,
    })
}

/// Diagnoses the way in which the lock service lost acknowledged state: through its storage, an abandoned
/// slot migration, a failover, or else a crash.
fn lost_state(case: &Case<'_>, finding: &Finding, notes: &Notes) -> Diagnosis {
    if let Some(cause) = broken_storage(case, finding, true) {
        return Diagnosis::new(cause);
    }
    // The time at which the older grant ended, and the server on which it did.
    let last_end = case.until(finding.time_ns).iter().rev().find_map(|entry| match &entry.event {
        Event::End(end) if Some(end.hold) == finding.older => Some((entry.time_ns, end.server)),
        _ => None,
    });
    if last_end.is_some_and(|(time_ns, server)| notes.at(time_ns, server) == Some(Note::AbandonedSlotMove)) {
        return Diagnosis::of(&server::ABANDONED_MIGRATION).with(case.against(Hazard::StrandedKey));
    }
    // A grant that ends at the latest promoted server was lost after the failover, which is then not its
    // cause.
    let is_failover = match last_end {
        Some((time_ns, server)) => {
            notes.latest(Note::Promotion, time_ns).is_some_and(|promoted| promoted != server)
        }
        None => notes.has(Note::Promotion, ..=finding.time_ns),
    };
    let diagnosis = if is_failover { lost_in_failover(case) } else { None };
    let diagnosis = diagnosis.unwrap_or_else(|| lost_in_crash(case));
    diagnosis.with(case.run.and_then(|run| durable_variant(run.config.lock)).map(Change::Lock))
}

/// Diagnoses a promotion of a replica that lacked acknowledged state. Returns `None` if the service's
/// replicas cannot lack any.
fn lost_in_failover(case: &Case<'_>) -> Option<Diagnosis> {
    let safeguards = case.safeguards().filter(|safeguards| safeguards.lock.profile().has_async_replicas)?;
    let is_synchronous = case.waits_for_replica();
    if is_synchronous && safeguards.is_exposed_to(Hazard::UnsyncedReplica) {
        return Some(
            Diagnosis::of(&server::UNSYNCED_REPLICA).with(safeguards.against(Hazard::UnsyncedReplica)),
        );
    }
    let is_partly_synchronous = !is_synchronous && safeguards.addresses(Hazard::AsyncReplication);
    let cause = match (is_partly_synchronous, is_synchronous) {
        (true, _) => &server::PARTLY_SYNCHRONOUS,
        (false, true) => &server::SYNCHRONOUS_FAILOVER,
        (false, false) => &server::FAILOVER,
    };
    // Refusing writes without a replica is the second step, once commits wait for one at all.
    let first_step = safeguards.against(Hazard::AsyncReplication);
    let changes = if first_step.is_empty() { safeguards.against(Hazard::LonePrimary) } else { first_step };
    Some(Diagnosis::of(cause).with(changes).with(waiting_lock(case)))
}

/// Diagnoses a server that lost acknowledged state by itself.
fn lost_in_crash(case: &Case<'_>) -> Diagnosis {
    match case.against(Hazard::Crash) {
        changes if changes.is_empty() => {
            Diagnosis::of(&server::NOT_DURABLE).with(case.against(Hazard::ServerBug)).with(corrected(case))
        }
        changes => Diagnosis::of(&server::SERVER_RESTART).with(changes),
    }
}

/// Proposes the lock of the same family that waits for a replica. A library or a flawed client has no such
/// variant.
fn waiting_lock(case: &Case<'_>) -> Option<Change> {
    let lock = case.run?.config.lock;
    let is_sound = |other: &LockInfo| other.family == lock.family && other.profile().corrected.is_none();
    let is_plain = Library::of(lock).is_none() && is_sound(lock) && !case.waits_for_replica();
    catalogue::built_in_locks()
        .find(|other| is_plain && is_sound(other) && other.profile().waits_for_replica)
        .map(Change::Lock)
}

/// Returns an earlier fault against which syncing is no defence, if there was one: a restored backup or a
/// disk that lies. Only faults of the node that lost the state count, which is the ledger unless
/// `is_in_service`.
fn broken_storage(case: &Case<'_>, finding: &Finding, is_in_service: bool) -> Option<Cause> {
    let is_resource = |node: NodeId| NodeRole::of(case.header, node) == NodeRole::Ledger;
    case.suspects_until(finding.time_ns).find_map(|fault| match fault {
        Nemesis::Restore { node, .. } if is_resource(*node) != is_in_service => {
            Some(Cause::Entry(&server::RESTORED_BACKUP))
        }
        Nemesis::Disk { node, lies: true, .. } if is_resource(*node) != is_in_service => {
            Some(Cause::Entry(&server::LYING_DISK))
        }
        _ => None,
    })
}
