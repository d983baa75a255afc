//! The status of one check in an audit of a library or a job.

/// The status of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// At least one experiment tested it, and none failed it.
    Passed,
    /// An experiment failed it, and again when it was repeated with new processes.
    Failed,
    /// It does not apply to this client or server.
    NotTested,
    /// It applies, but no experiment decided it, or a failure did not recur.
    Inconclusive,
}
