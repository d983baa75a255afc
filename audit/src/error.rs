//! The errors of a measurement.

use fencepost_reports::exit::Exit;
use fencepost_scenarios::definition::selection::SelectionError;
use fencepost_scenarios::execution::runner::RunError;
use fencepost_servers::process;

/// The reason why a measurement has no results.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request cannot be carried out on real servers.
    #[error("{0}")]
    Refused(String),
    /// A server or an adapter is missing or failed.
    #[error(transparent)]
    Process(#[from] process::Error),
    /// The selected rows do not exist.
    #[error(transparent)]
    Selection(#[from] SelectionError),
    /// A history could not be checked.
    #[error(transparent)]
    Run(#[from] RunError),
    /// Two clients held the lock in the control.
    #[error(
        "the control failed: without any fault, a second client acquired the lock within the first one's lease\n\
         check that all clients use the `lock` and `lease_ms` of `setup`, and that `acquire` reports a refusal"
    )]
    NoExclusion,
    /// A client could not obtain a free lock in the control.
    #[error("the control failed: without any fault, {0}\nruns with this client would test nothing")]
    NoGrant(String),
    /// A release did not free the lock in the control.
    #[error(
        "the control failed: without any fault, {0}\n\
         runs would only wait for leases to expire. `fencepost audit` with the same client shows what its release does"
    )]
    NoRelease(String),
    /// One lock blocked another in the control.
    #[error(
        "the control failed: while one lock was held, a lock of another name could not be acquired\n\
         use the `lock` of each `setup` as the name; if an acquire takes most of a lease, raise --lease"
    )]
    FixedName,
    /// The lock did not expire in the control, and the adapter does not declare that.
    #[error(
        "the control is inconclusive: the lock outlasted a pause of two leases, so the faults would be too short\n\
         check the units: `lease_ms` is in milliseconds. If the lease is fixed, give it with --lease\n\
         if the lock has no lease, respond to `acquire` with \"lease_ms\": 0"
    )]
    NoExpiry,
    /// A signal arrived before the first run.
    #[error("interrupted before the first run")]
    Interrupted,
}

impl Error {
    /// Returns the exit status for this error.
    pub fn exit(&self) -> Exit {
        match self {
            Error::Refused(_) | Error::Process(_) | Error::Selection(_) => Exit::BadInput,
            Error::Run(error) => error.exit(),
            Error::NoExclusion => Exit::Safety,
            Error::NoGrant(_) | Error::NoRelease(_) | Error::FixedName | Error::NoExpiry => {
                Exit::Inconclusive
            }
            Error::Interrupted => Exit::Interrupted,
        }
    }
}
