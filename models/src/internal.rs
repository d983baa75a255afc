//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use std::time::Duration;

use fencepost_sim::internal::system_fault::SystemKind;

use crate::base::setting::Setting;
use crate::catalogue::{Library, base_lock};
use crate::client::lock::LockInfo;
use crate::harness::config::RunConfig;
use crate::systems::redis::cluster::migration;

pub use crate::catalogue::library::{Notation, OwnName};
pub use crate::catalogue::roles::{NodeRole, client_number, is_client_name};
pub use crate::harness::system_fault::SystemFault;
pub use crate::recording::notes::{Note, Notes};
pub use crate::systems::redis::flush::FLUSH;

/// The systems' advice on their settings.
pub mod advice {
    pub use crate::catalogue::advice::{named, of, on, why_ignored};
    pub use crate::harness::advice::{Advice, Hazard};
}

/// The names by which a schedule refers to the nodes, roles, events and points that other crates treat specially.
pub mod targets {
    use crate::base::aims;

    /// The node that stores the data, unless the lock's servers do.
    pub const LEDGER: &str = crate::resources::ledger::AIMS.nodes[0].name;
    /// The role of a client that is trying to acquire the lock.
    pub const WAITER: &str = aims::WAITER.name;
    /// The role of a server that copies a primary asynchronously.
    pub const REPLICA: &str = crate::systems::redis::replication::REPLICA.name;
    /// The event of a client learning that it holds the lock.
    pub const GRANT: &str = aims::GRANT;
    /// The event of a client releasing the lock.
    pub const RELEASE: &str = aims::RELEASE;
    /// The point at which a job's work begins.
    pub const WORK: &str = aims::WORK.name;
}

/// The time after which Sentinel takes a primary for dead.
pub const SENTINEL_DOWN_AFTER: &Setting = &crate::systems::redis::replicated::DOWN_AFTER;

/// Returns the settings for the fsync latency of a lock's servers. Custom locks too name them `SYSTEM_fsync`.
pub fn fsync_settings(lock: &LockInfo) -> impl Iterator<Item = &'static Setting> + use<> {
    lock.family.settings.iter().filter(|it| it.name.ends_with("_fsync"))
}

/// Returns `true` if a holder releases the lock when it is told to stop.
pub fn releases_on_sigterm(config: &RunConfig) -> bool {
    config.releases_on_sigterm()
}

/// Returns the declaration of a system's fault.
pub fn system_fault(kind: SystemKind) -> &'static SystemFault {
    match kind {
        SystemKind::SlotMigration => &migration::COMPLETED,
        SystemKind::AbandonedMigration => &migration::ABANDONED,
        SystemKind::Flush => &FLUSH,
    }
}

/// Runs `config`, and returns the notes of its models.
pub fn notes(config: &RunConfig) -> Notes {
    crate::harness::run::run_for_notes(config)
}

/// Returns why the real library would refuse the timings of `config`, or `None` if it accepts them. The model runs
/// with any.
pub fn library_refusal(config: &RunConfig) -> Option<&'static str> {
    (Library::of(config.lock)?.refusal)(config)
}

/// Returns a library's own names for its settings. Any other lock has none.
pub fn own_names(lock: &LockInfo) -> &'static [OwnName] {
    Library::of(lock).map_or(&[], |it| it.own_names)
}

/// Returns `true` for a library that exists to run a scheduled job on one node.
pub fn is_scheduler(lock: &LockInfo) -> bool {
    Library::of(lock).is_some_and(|it| it.is_scheduler)
}

/// Returns the lease that the lock's servers grant to a client that asks for `requested_ns`, in nanoseconds.
pub fn granted_lease_ns(lock: &LockInfo, requested_ns: i64) -> i64 {
    lock.profile().granted_lease(Duration::from_nanos(requested_ns.unsigned_abs())).as_nanos() as i64
}

/// Returns `true` if the lock's servers watch each other, so that they can fail over.
pub fn has_heartbeats(lock: &LockInfo) -> bool {
    lock.profile().failover_setting.is_some() || lock.family.aims.events.contains(&crate::consensus::ELECTED)
}

/// Returns `true` if the library reports a suspended connection at the holder's deadline, as ZooKeeper's clients do.
pub fn reports_suspension(lock: &'static LockInfo) -> bool {
    base_lock(lock).profile().reports_suspension
}

/// Returns `true` if one client has the first primary's address, while the others discover the current one.
pub fn has_stale_address(lock: &LockInfo) -> bool {
    lock.profile().has_stale_address
}

/// Returns `true` for the built-in baseline whose clients take no lock.
pub fn is_unlocked(lock: &LockInfo) -> bool {
    crate::systems::none::LOCKS.contains(lock)
}
