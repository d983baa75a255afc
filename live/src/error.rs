//! The errors of a measurement.

use fencepost_scenarios::Exit;
use fencepost_scenarios::runner::RunError;
use fencepost_scenarios::selection::SelectionError;

use crate::process;

/// The reason why a measurement has no results.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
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
            Error::NoGrant(_) => Exit::Inconclusive,
            Error::Interrupted => Exit::Interrupted,
        }
    }
}
