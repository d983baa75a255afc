//! The loss of one lock server: which server it is, and whether it returns. `experiment::server_loss` injects
//! each such loss, and a review reports the longest outage for each [`Fate`].

use fencepost_models::base::fault_targets::{NodeCount, NodeInfo};
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;

/// The fate of a lost server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It never returns.
    Dies,
    /// It is back within a second.
    Restarts,
}

/// The role of a lost server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Victim {
    /// The lock has no other server.
    Only,
    /// A primary that a replica can replace.
    Primary,
    /// A replica that could replace the primary.
    Replica,
    /// Any other, such as a leader, a Sentinel or one of several equals.
    Other,
    /// A process that stores no lock, such as a pooler or a failover controller.
    Helper,
}

/// The fault of a test that loses one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerLoss {
    /// The server.
    pub victim: Victim,
    /// Its fate.
    pub fate: Fate,
}

impl ServerLoss {
    /// The death of a lock's only server, which no lock can survive.
    pub const TOTAL: ServerLoss = ServerLoss { victim: Victim::Only, fate: Fate::Dies };
}

/// Returns `true` if the model has one endpoint in place of a service's servers. A fault only silences that
/// endpoint.
pub fn hides_servers(lock: &LockInfo) -> bool {
    // A custom lock's server without a disk keeps its state in memory, and is a server like any other.
    catalogue::is_built_in(lock.family)
        && matches!(
            lock.family.fault_targets.nodes,
            [NodeInfo { count: NodeCount::One, has_disk: false, .. }]
        )
}

/// Returns this lock's client on servers with replicas, or else the nearest lock that has them. Returns
/// `None` if the lock's profile names no replicated variant.
pub fn replicated(lock: &'static LockInfo) -> Option<&'static LockInfo> {
    let nearest = catalogue::lock(lock.profile().replicated?)?;
    let same_client =
        nearest.profile().deployment.and_then(|deployment| catalogue::place(lock, deployment.name));
    Some(same_client.unwrap_or(nearest))
}
