//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use fencepost_sim::internal::system_fault::SystemKind;

use crate::base::setting::Setting;
use crate::systems::redis::cluster::migration;

pub use crate::catalogue::facts::{LockTerms, ServerFaults, facts};
pub use crate::catalogue::library::{Literal, Notation, OwnName};
pub use crate::catalogue::roles::{NodeRole, client_number, is_client_name};
pub use crate::harness::behaviour::DATA;
pub use crate::harness::run::run_for_notes;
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
    /// The point at which the server has granted the lock, and the client has yet to take its next step.
    pub const AFTER_ACQUIRE: &str = aims::AFTER_ACQUIRE.name;
    /// The point at which a job's work begins.
    pub const WORK: &str = aims::WORK.name;
}

/// The time after which Sentinel takes a primary for dead.
pub const SENTINEL_DOWN_AFTER: &Setting = &crate::systems::redis::replicated::DOWN_AFTER;

/// Returns the declaration of a system's fault.
pub fn system_fault(kind: SystemKind) -> &'static SystemFault {
    match kind {
        SystemKind::SlotMigration => &migration::COMPLETED,
        SystemKind::AbandonedMigration => &migration::ABANDONED,
        SystemKind::Flush => &FLUSH,
    }
}
