//! Fixes for a lock service or resource that violated a guarantee.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Assumption, ResourceFault, ServiceFault};
use fencepost_checker::history::{EndCause, FenceMode, Nemesis};
use fencepost_models::client::lock::DataPlacement;

use super::{Flag, Remedy, sound_fence, standard_lock, with_fence};
use crate::story::plot::Plot;

pub(super) fn fix(plot: &Plot<'_>, finding: &Finding, fault: ServiceFault) -> Remedy {
    let server_bug = |text: &str| Remedy::new(text).set("etcd_version", "current").flags(standard_lock(plot));
    let remedy = match fault {
        ServiceFault::EarlyEnd(_) if finding.assumption == Some(Assumption::ClockDoesNotJump) => Remedy::new(
            "The server's clock ran ahead. Time leases with a monotonic clock, and allow for its drift.",
        ),
        ServiceFault::EarlyEnd(EndCause::Forgotten) if plot.cast.is_session(finding.lock) => Remedy::new(
            "A session lock does not survive a restart or failover of its server. Write in the session that \
             holds the lock, so that both fail together.",
        )
        .flags(standard_lock(plot)),
        ServiceFault::EarlyEnd(EndCause::Forgotten) => lost_state(plot, finding, "grant"),
        ServiceFault::DoubleGrant => Remedy::new(
            "Two grants were valid at once. A server must not act on the lock unless a quorum confirms \
             that it is still the primary.",
        )
        .set("redis_min_replicas", "1")
        .set("patroni_watchdog", "on")
        .flags(waiting_lock(plot)),
        ServiceFault::EarlyEnd(EndCause::Evicted) if plot.is_family("consul") => Remedy::new(
            "A failed health check ends a session while its holder still relies on the TTL. Create the session \
             without health checks, or use a lock-delay that is at least as long as the TTL.",
        )
        .set("consul_check_fails_after", "0s")
        .set("consul_lock_delay", plot.parameter("lease").unwrap_or_default()),
        ServiceFault::EarlyEnd(EndCause::Evicted) => {
            Remedy::new("Keep locks on a server that does not evict them.").set("redis_maxmemory", "enough")
        }
        ServiceFault::EarlyEnd(_) => server_bug("Use a lock service that never ends a tenure early."),
        ServiceFault::BrokenDelay => server_bug("Use a lock service that honours its lock-delay."),
        ServiceFault::FalseOk => server_bug("Use a lock service that acknowledges only valid grants."),
    };
    with_fence(remedy, plot, finding, &[FenceMode::Cas])
}

pub(super) fn fix_resource(plot: &Plot<'_>, finding: &Finding, fault: ResourceFault) -> Remedy {
    let is_in_service = plot.model().is_some_and(|lock| lock.data != DataPlacement::Elsewhere);
    match fault {
        ResourceFault::BrokenFence => broken_storage(plot, finding, "token", is_in_service)
            .unwrap_or_else(|| {
                Remedy::new(
                    "Validate every request atomically with its write, and store the state of the fence as \
                     durably as the data.",
                )
            })
            .flags(sound_fence(plot, finding)),
        ResourceFault::LostWrite if is_in_service => lost_state(plot, finding, "write"),
        ResourceFault::LostWrite => broken_storage(plot, finding, "write", false)
            .unwrap_or_else(|| Remedy::new("Make each write durable before acknowledging it.")),
        ResourceFault::ShowedThePast => Remedy::new("Serve reads from the replica that takes the writes."),
        ResourceFault::MadeUp => Remedy::new("Use a resource that applies only the requested debits."),
    }
}

/// Addresses the way in which the lock service lost an acknowledged `item`.
fn lost_state(plot: &Plot<'_>, finding: &Finding, item: &str) -> Remedy {
    if let Some(remedy) = broken_storage(plot, finding, item, true) {
        return remedy;
    }
    let has_replicas = plot.is_family("redis-sentinel") || plot.is_family("postgres-patroni");
    if has_replicas && plot.cast.has_several_servers(finding.lock) {
        return failover(plot, item);
    }
    let is_unsynced = plot.parameter("redis_persistence").is_some_and(|mode| mode != "always")
        || plot.parameter("postgres_synchronous_commit") == Some("off");
    if is_unsynced {
        Remedy::new(format!("Sync each {item} to disk before acknowledging it."))
            .set("redis_persistence", "always")
            .set("postgres_synchronous_commit", "on")
    } else {
        Remedy::new(format!(
            "The service must not acknowledge a {item} until it would survive a crash and a failover."
        ))
        .set("etcd_version", "current")
        .flags(standard_lock(plot))
    }
}

fn failover(plot: &Plot<'_>, item: &str) -> Remedy {
    if plot.waits_for_replica() {
        return Remedy::new(format!(
            "Replication was synchronous, but the failover still promoted a server without the {item}. Use a \
             service that commits by consensus."
        ))
        .set("patroni_synchronous_mode", "strict");
    }
    Remedy::new(format!(
        "The failover promoted a replica that lacked the {item}, so the old primary's disk does not help. Wait \
         for a replica before relying on a {item}. That narrows the gap; only consensus closes it."
    ))
    .set("patroni_synchronous_mode", "on")
    .flags(waiting_lock(plot))
}

/// Proposes the Sentinel lock that waits for a replica.
fn waiting_lock(plot: &Plot<'_>) -> Option<Flag> {
    (plot.is_family("redis-sentinel") && !plot.waits_for_replica())
        .then_some(Flag::Lock("redis-sentinel-wait"))
}

/// Addresses an earlier fault against which syncing is no defence, if there was one.
fn broken_storage(plot: &Plot<'_>, finding: &Finding, item: &str, is_in_service: bool) -> Option<Remedy> {
    let stores_it = |node| (plot.cast.machine(node) != plot.cast.resource(finding.resource)) == is_in_service;
    let text = plot.faults_until(finding.time_ns).find_map(|fault| match fault {
        Nemesis::Restore { node, .. } if stores_it(*node) => Some(format!(
            "A restored backup lacks every {item} made since it was taken, whether or not that was synced. \
             Recover those from a log before serving clients again."
        )),
        Nemesis::Disk { node, lies: true, .. } if stores_it(*node) => Some(format!(
            "The disk reported an fsync that it had not done. Use storage that honours fsync, or keep each \
             {item} on hosts that fail independently."
        )),
        _ => None,
    });
    text.map(Remedy::new)
}
