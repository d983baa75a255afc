//! The names by which a schedule refers to the nodes, roles, events and points that other crates treat specially.

use crate::base::fault_targets;

/// The node that stores the data, unless the lock's servers do.
pub const LEDGER: &str = crate::resources::ledger::FAULT_TARGETS.nodes[0].name;
/// The role of a client that is trying to acquire the lock.
pub const WAITER: &str = fault_targets::WAITER.name;
/// The role of a server that copies a primary asynchronously.
pub const REPLICA: &str = crate::systems::redis::replication::REPLICA.name;
/// The event of a client learning that it holds the lock.
pub const GRANT: &str = fault_targets::GRANT;
/// The event of a client releasing the lock.
pub const RELEASE: &str = fault_targets::RELEASE;
/// The point at which the server has granted the lock, and the client has yet to take its next step.
pub const AFTER_ACQUIRE: &str = fault_targets::AFTER_ACQUIRE.name;
/// The point at which a job's work begins.
pub const WORK: &str = fault_targets::WORK.name;
