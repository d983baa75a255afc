//! The ways in which a running audit reaches its user.

use std::sync::atomic::AtomicBool;

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::{Contact, JobAudit};

/// The user's side of a running audit.
pub struct Operator<'a> {
    /// Ends the audit early once it is set.
    pub stop: &'a AtomicBool,
    /// Gets the numbers of finished and planned runs.
    pub progress: &'a dyn Fn(u64, u64),
    /// Returns `true` if the job may reach an address outside the audit.
    pub ask: &'a dyn Fn(&Contact) -> bool,
    /// Gets the likely reason for a long wait. It quotes nothing from the job.
    pub warn: &'a dyn Fn(&str),
    /// Gets the redacted verdict, with the secrets so far, before any fix is tried. Without such a search, it is not called.
    pub announce: &'a dyn Fn(&JobAudit, &Secrets),
}
