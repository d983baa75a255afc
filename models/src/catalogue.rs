//! What can be named in a scenario or on the command line.

use std::sync::LazyLock;

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};

use crate::client::lock::{self, Family};
use crate::systems::{chubby, consul, etcd, kubernetes, none, postgres, redis, zookeeper};
use crate::workload;

pub use crate::compat::catalogue::*;
pub use crate::resources::fence::FENCES;
pub use crate::workload::WORKLOADS;

/// All locks, family by family, in the order in which tables show them.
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

/// All lock families, in that order.
pub fn families() -> impl Iterator<Item = &'static Family> {
    let is_first = |place: usize| !LOCKS[..place].iter().any(|lock| lock.family == LOCKS[place].family);
    LOCKS.iter().enumerate().filter(move |(place, _)| is_first(*place)).map(|(_, lock)| lock.family)
}

/// Alternative names of locks and their families, each with the name that it stands for.
pub const ALIASES: &[(&str, &str)] = &[("raft", "etcd")];

/// Resolves an alias. Returns any other name unchanged.
pub fn canonical_name(name: &str) -> &str {
    ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, canonical)| canonical)
}

/// Returns the lock with this name or alias.
pub fn lock(name: &str) -> Option<&'static lock::LockInfo> {
    let name = canonical_name(name);
    LOCKS.iter().find(|lock| lock.name == name)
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
