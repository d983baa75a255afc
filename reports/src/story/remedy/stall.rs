//! Fixes for a run that is safe but does not make progress.

use fencepost_checker::Analysis;
use fencepost_checker::chronicle::GrantFate;
use fencepost_checker::history::{CeaseReason, Event};

use super::{Remedy, client, standard_lock};
use crate::story::plot::Plot;

/// Returns a remedy if the run stalled for a known reason.
pub(super) fn fix(plot: &Plot<'_>, analysis: &Analysis) -> Option<Remedy> {
    if !plot.run.map_or(analysis.waiting_at_end > 0, |run| run.result.is_stuck()) {
        return plot.long_outage().and_then(|_| missing_replica(plot));
    }
    if let Some(remedy) = plot.chronicle.grants.iter().find_map(|grant| orphaned(plot, grant)) {
        return Some(remedy);
    }
    let renews = plot.cast.header().workers.iter().any(|worker| worker.renew_every_ns.is_some());
    let expired =
        |event: &Event| matches!(event, Event::Cease(it) if it.reason == CeaseReason::DeadlinePassed);
    if plot.cast.is_lease(None) && !renews && plot.entries.iter().any(|entry| expired(&entry.event)) {
        return Some(client::outlast_the_work(plot));
    }
    missing_replica(plot)
}

/// Returns a remedy if clients that wait for a replica repeatedly had to discard their grants.
fn missing_replica(plot: &Plot<'_>) -> Option<Remedy> {
    let unconfirmed = plot.chronicle.grants.iter().filter(|grant| grant.believed.is_empty()).count() > 1;
    (plot.waits_for_replica() && unconfirmed).then(|| {
        Remedy::new(
            "A client accepts a grant only once a replica has it, so a primary without a replica cannot serve \
             the lock. Run enough replicas that one is left after a failover.",
        )
    })
}

/// Returns a remedy if `grant` kept the lock for more than two leases while its client did not use it.
fn orphaned(plot: &Plot<'_>, grant: &GrantFate) -> Option<Remedy> {
    let lock = plot.cast.lock(Some(grant.lock))?;
    let lease_ns =
        plot.run.and_then(|run| u64::try_from(run.config.lease.as_nanos()).ok()).unwrap_or(lock.ttl_ns);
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
        let remedy = Remedy::new(
            "The lock lasts as long as its session, which outlived the holder's use of it. Have the server end \
             idle sessions soon after the longest job would have finished.",
        );
        return Some(
            client::set_beyond_work(remedy, plot, "postgres_idle_timeout")
                .set("pgbouncer_pool_mode", "session"),
        );
    }
    let (executed_ns, last) = plot.entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Grant(tenure) | Event::Renew(tenure) if tenure.hold == grant.hold => {
            Some((entry.time_ns, tenure))
        }
        _ => None,
    })?;
    let text = if executed_ns > overdue_ns {
        "A client keeps renewing a grant that it does not use, so the lease does not expire. Stop the renewals \
         and release the grant whenever an acquire is abandoned or the work ends."
    } else if last.ttl_ns.is_none_or(|ttl_ns| ttl_ns > lease_ns.saturating_mul(2)) {
        "An unused grant has no expiry, or one far beyond the lease. Set the expiry atomically with the grant."
    } else {
        return None;
    };
    Some(Remedy::new(text).flags(standard_lock(plot)))
}
