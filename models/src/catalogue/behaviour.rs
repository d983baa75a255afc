//! The settings that compose with any lock, and the behaviour that a lock declares.

use crate::client::lock::LockInfo;
use crate::client::profile::{HasProfile, Profile};

pub use crate::harness::behaviour::{
    DEADLINE_CHECK, ON_SIGTERM, RENEW, RENEW_DEADLINE, RENEW_EVERY, SETTINGS, TOKENS,
};
pub use crate::harness::mistake::{MISTAKE, Mistake};

impl LockInfo {
    /// Returns the properties that the lock declares. A custom lock declares them with
    /// [`Catalogue::with_profile`](super::Catalogue::with_profile).
    pub fn profile(&self) -> Profile {
        self.declared_profile()
    }
}

/// Returns `true` if a grant expires unless it is renewed.
pub fn has_lease(lock: &LockInfo) -> bool {
    lock.profile().lifetime.has_lease()
}

/// Returns the client's own renewal interval as a fraction of the lease, or `None` for the usual third.
pub fn own_renewal_interval(lock: &LockInfo) -> Option<(u32, u32)> {
    lock.profile().renewal_interval
}

/// Returns `true` if the client ignores [`RunConfig::retry`](crate::harness::config::RunConfig::retry) while it waits
/// for the lock.
pub fn has_own_retry_delay(lock: &LockInfo) -> bool {
    lock.profile().has_own_retry_delay
}
