//! Failures of servers and adapters.

use std::io;

/// The result of an operation on a server or an adapter.
pub type Result<T> = std::result::Result<T, Error>;

/// A failure of a server or an adapter.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A program or library is not installed.
    #[error("{name} was not found. To install it:\n  {install}")]
    Missing {
        /// The program or library.
        name: String,
        /// The command that installs it.
        install: String,
    },
    /// A fault cannot be injected, for the given reason.
    #[error("{0}")]
    Unsupported(String),
    /// A child process exited, hung or broke the protocol.
    #[error("{problem}{}", quote(tail))]
    Failed {
        /// The process and its failure.
        problem: String,
        /// The last lines of its log.
        tail: Vec<String>,
    },
    /// A system call failed.
    #[error("cannot {action}: {cause}")]
    Io {
        /// The attempted action.
        action: String,
        /// The operating system's error.
        cause: io::Error,
    },
}

fn quote(tail: &[String]) -> String {
    if tail.is_empty() {
        return "\nIts stderr is empty.".to_owned();
    }
    format!("\nIts stderr ends with:\n  | {}", tail.join("\n  | "))
}

/// Adds the attempted action to an I/O error.
pub trait Context<T> {
    fn context(self, action: impl Into<String>) -> Result<T>;
}

impl<T> Context<T> for io::Result<T> {
    fn context(self, action: impl Into<String>) -> Result<T> {
        self.map_err(|cause| Error::Io { action: action.into(), cause })
    }
}
