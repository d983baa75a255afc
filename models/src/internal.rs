//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use crate::catalogue::{Library, base_lock};
use crate::client::lock::LockInfo;
use crate::harness::config::RunConfig;

pub use crate::catalogue::roles::{NodeRole, is_client_name};
pub use crate::harness::system_fault::SystemFault;
pub use crate::recording::notes::{Note, Notes};

/// The systems' advice on their settings.
pub mod advice {
    pub use crate::catalogue::advice::{named, of, on, why_ignored};
    pub use crate::harness::advice::{Advice, Hazard};
}

/// Returns the kinds of fault that belong to one system, in display order.
pub fn system_faults() -> impl Iterator<Item = &'static SystemFault> + Clone {
    [crate::systems::redis::cluster::migration::FAULTS].into_iter().flatten().copied()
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

/// Returns `true` if the library reports a suspended connection at the holder's deadline, as ZooKeeper's clients do.
pub fn reports_suspension(lock: &'static LockInfo) -> bool {
    base_lock(lock).profile().reports_suspension
}

/// Returns `true` for the built-in baseline whose clients take no lock.
pub fn is_unlocked(lock: &LockInfo) -> bool {
    crate::systems::none::LOCKS.contains(lock)
}
