//! What can be named in a scenario or on the command line.

mod custom;

use std::sync::LazyLock;

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};

use crate::client::lock::{self, Family};
use crate::systems::{chubby, consul, etcd, kubernetes, none, postgres, redis, zookeeper};
use crate::workload;

pub use crate::compat::catalogue::*;
pub use crate::resources::fence::FENCES;
pub use crate::workload::WORKLOADS;
pub use custom::{Catalogue, CatalogueError};

/// The built-in locks, grouped by family, in display order. [`locks`] also returns the installed ones.
pub static LOCKS: LazyLock<Vec<lock::LockInfo>> = LazyLock::new(|| {
    [
        redis::LOCKS,
        redis::SENTINEL_LOCKS,
        redis::redlock::LOCKS,
        etcd::LOCKS,
        etcd::jepsen::LOCKS,
        zookeeper::LOCKS,
        consul::LOCKS,
        chubby::LOCKS,
        kubernetes::LOCKS,
        postgres::LOCKS,
        none::LOCKS,
    ]
    .concat()
});

/// Returns the built-in locks, followed by the installed ones in order of installation.
pub fn locks() -> Vec<&'static lock::LockInfo> {
    LOCKS.iter().chain(custom::installed().iter().copied()).collect()
}

/// Returns the family of each of the [`locks`], once, in the same order.
pub fn families() -> impl Iterator<Item = &'static Family> {
    let mut families = Vec::new();
    for lock in locks() {
        if !families.contains(&lock.family) {
            families.push(lock.family);
        }
    }
    families.into_iter()
}

/// Alternative names of locks and their families, each with the name that it stands for.
pub const ALIASES: &[(&str, &str)] = &[("raft", "etcd")];

/// Resolves an alias. Returns any other name unchanged.
pub fn canonical_name(name: &str) -> &str {
    ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, canonical)| canonical)
}

/// Returns the built-in or installed lock with this name or alias.
pub fn lock(name: &str) -> Option<&'static lock::LockInfo> {
    let name = canonical_name(name);
    locks().into_iter().find(|lock| lock.name == name)
}

/// The workload of this name.
pub fn workload(name: &str) -> Option<&'static workload::WorkloadInfo> {
    WORKLOADS.iter().find(|workload| workload.name == name)
}

/// The fence mode of this name.
pub fn fence(name: &str) -> Option<FenceMode> {
    FENCES.iter().find(|fence| fence.name == name).map(|fence| fence.mode)
}

/// What a client does after a write or charge without an answer, by name.
pub const RETRIES: &[(&str, RetryPolicy)] = &[
    ("never", RetryPolicy::Never),
    ("identical", RetryPolicy::Identical),
    ("recompute", RetryPolicy::Recompute),
];

/// What a restarted client does with a job whose write or charge was in flight, by name.
pub const RESTARTS: &[(&str, RestartPolicy, &str)] = &[
    ("forget", RestartPolicy::Forget, "does not touch it again"),
    ("ask", RestartPolicy::Ask, "looks under the lock whether it is done, and does it only if not"),
    ("redo", RestartPolicy::Redo, "does it again without looking"),
];
