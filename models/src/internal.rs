//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use crate::catalogue::{Library, base_lock};
use crate::client::lock::LockInfo;
use crate::harness::config::RunConfig;

pub use crate::catalogue::roles::{NodeRole, is_client_name};
pub use crate::recording::notes::{Note, Notes};

/// The systems' advice on their settings.
pub mod advice {
    pub use crate::catalogue::advice::{named, of, on, why_ignored};
    pub use crate::harness::advice::{Advice, Hazard};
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
