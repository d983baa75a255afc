//! The errors of a job's audit.

use fencepost_reports::exit::Exit;
use fencepost_servers::process;

/// The reason why a job's audit has no results.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The audit cannot be carried out as it was requested.
    #[error("{0}")]
    Refused(String),
    /// A server or a program is missing or failed.
    #[error(transparent)]
    Process(#[from] process::Error),
    /// A signal arrived before the first run.
    #[error("interrupted before the first run")]
    Interrupted,
}

impl Error {
    /// Returns the exit status for this error.
    pub fn exit(&self) -> Exit {
        if matches!(self, Error::Interrupted) { Exit::Interrupted } else { Exit::BadInput }
    }
}
