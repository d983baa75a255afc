//! Causes of a run that is safe but makes no progress, and the changes that address them.

use fencepost_checker::Chronicle;
use fencepost_checker::chronicle::GrantFate;
use fencepost_checker::history::{CeaseReason, Event};

use super::{Cause, Diagnosis, client, corrected};
use crate::verdict::Case;

/// Returns a diagnosis if the run stalled for a known reason.
pub(super) fn diagnose(case: &Case<'_>) -> Option<Diagnosis> {
    let is_stuck = case.run.map_or(case.analysis.waiting_at_end > 0, |run| run.result.is_stuck());
    if !is_stuck && case.long_outage().is_none() {
        return None;
    }
    let grants = Chronicle::of(case.header, case.entries).grants;
    let expired = |it: &Event| matches!(it, Event::Cease(it) if it.reason == CeaseReason::DeadlinePassed);
    let is_too_short = case.is_lease(None) && !client::renews(case) && case.has(expired);
    let of_holder = || {
        let orphan = grants.iter().find_map(|grant| orphaned(case, grant));
        orphan.or_else(|| is_too_short.then(|| client::outlast_the_work(case)))
    };
    is_stuck.then(of_holder).flatten().or_else(|| unconfirmed(case, &grants))
}

/// Returns a diagnosis if clients repeatedly had to discard grants that the service could not confirm.
fn unconfirmed(case: &Case<'_>, grants: &[GrantFate]) -> Option<Diagnosis> {
    grants.iter().filter(|grant| grant.believed.is_empty()).nth(1)?;
    let has_log = matches!(case.parameter("redis_persistence"), Some("everysec" | "always"));
    if case.model()?.name.ends_with("-waitaof") && !has_log {
        return Some(Diagnosis::new(Cause::MissingLog).set("redis_persistence", "always"));
    }
    case.waits_for_replica().then(|| Diagnosis::new(Cause::MissingReplica))
}

/// Returns a diagnosis if `grant` kept the lock for more than two leases while its client did not use it.
fn orphaned(case: &Case<'_>, grant: &GrantFate) -> Option<Diagnosis> {
    let lock = case.lock(Some(grant.lock))?;
    let lease_ns =
        case.run.and_then(|run| u64::try_from(run.config.lease.as_nanos()).ok()).unwrap_or(lock.ttl_ns);
    let owned = grant.owned.last()?;
    let unused = match grant.believed.last() {
        Some(believed) => believed.to?.0,
        None => owned.from,
    };
    let overdue_ns = unused.time_ns.saturating_add(lease_ns.saturating_mul(2));
    if owned.to.is_some_and(|(ended, _)| ended.time_ns <= overdue_ns) {
        return None;
    }
    if lock.by_session {
        let idle =
            Diagnosis::new(Cause::IdleSession).with(client::beyond_work(case, "postgres_idle_timeout"));
        return client::pooled_session(case).or(Some(idle));
    }
    let (executed_ns, last) = case.entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Grant(tenure) | Event::Renew(tenure) if tenure.hold == grant.hold => {
            Some((entry.time_ns, tenure))
        }
        _ => None,
    })?;
    let cause = if executed_ns > overdue_ns {
        Cause::OrphanRenewal
    } else if last.ttl_ns.is_none_or(|ttl_ns| ttl_ns > lease_ns.saturating_mul(2)) {
        Cause::NoExpiry
    } else {
        return None;
    };
    Some(Diagnosis::new(cause).with(corrected(case)))
}
