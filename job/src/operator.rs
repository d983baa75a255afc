//! The callbacks through which a running audit reaches its user. The command line supplies them.

use std::sync::atomic::AtomicBool;

use fencepost_input::secrets::Secrets;

use crate::result::JobAudit;

/// The user's side of a running audit.
pub struct Operator<'a> {
    /// Ends the audit early once it is set.
    pub stop: &'a AtomicBool,
    /// Receives the name of each stage as it begins, such as "racing after 2 runs". It quotes nothing from
    /// the job.
    pub stage: &'a dyn Fn(&str),
    /// Receives the numbers of finished and planned experiments of the current stage.
    pub progress: &'a dyn Fn(u64, u64),
    /// Receives the likely reason for a long wait. It quotes nothing from the job, and so needs no redaction.
    pub warn: &'a dyn Fn(&str),
    /// Receives a clause such as "when a response is lost" as soon as the job is known to fail.
    pub fail: &'a dyn Fn(&str),
    /// Receives the redacted verdict, with the secrets so far, before the first fix is tried and after each. It
    /// is not called if no fix is tried.
    pub announce: &'a dyn Fn(&JobAudit, &Secrets),
}
