//! The reasons a history gets no verdict.

use std::{fmt, io};

use fencepost_linear::formats::{Problem, ReadError};

/// A problem that prevents a verdict.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input or an option is invalid or ambiguous.
    #[error("{0}")]
    Invalid(String),
    /// The history cannot be streamed, and does not fit in the memory budget.
    #[error("memory limit reached (--memory): the history cannot be streamed, and only {0} events fit")]
    TooLarge(usize),
}

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    pub(crate) fn new(cause: impl fmt::Display) -> Self {
        Error::Invalid(cause.to_string())
    }

    pub(crate) fn at(line: u64, cause: impl fmt::Display) -> Self {
        Error::Invalid(format!("line {line}: {cause}"))
    }

    /// Rewrites the message of an invalid input.
    pub(crate) fn map(self, rewrite: impl FnOnce(&str) -> String) -> Self {
        match self {
            Error::Invalid(message) => Error::Invalid(rewrite(&message)),
            other => other,
        }
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Error::new(Problem::Io(error))
    }
}

impl From<ReadError> for Error {
    fn from(error: ReadError) -> Self {
        Error::new(error)
    }
}
