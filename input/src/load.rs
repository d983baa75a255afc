//! Reads the text of a scenario, design or job file.

use std::fs;
use std::io::{self, Read};

use thiserror::Error;

use crate::diagnostic::ScenarioError;
use crate::nearest::after_colon;
use crate::shell::STDIN;
use crate::text::decoded;

/// The size limit of a scenario file. Real ones are a page or two long.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// The `format` of a job file, by which the reader of scenarios also recognises one.
pub const JOB_FORMAT: &str = "fencepost.job/1";

/// An error from loading a scenario.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Debug, Error)]
pub enum LoadError {
    /// No built-in scenario has this name.
    #[error("there is no scenario `{name}`{}\n{hint}", after_colon(.nearest))]
    Unknown {
        name: String,
        /// A "did you mean" suggestion.
        nearest: Option<String>,
        /// A hint on how to find a scenario.
        hint: String,
    },
    /// There is no such file.
    #[error("{path}: there is no such file")]
    NotFound { path: String },
    /// The path is a directory.
    #[error("{path}: this is a directory{details}")]
    Directory {
        path: String,
        /// The rest of the message, such as the files that it contains.
        details: String,
    },
    /// The file exceeds the size limit.
    #[error("{path}: this file is larger than {} KiB, the limit for a scenario", FILE_BYTES_MAX / 1024)]
    TooBig { path: String },
    /// The file is not UTF-8.
    #[error("{path}:{line}: this is not UTF-8 text\nsave the file as UTF-8")]
    NotText { path: String, line: usize },
    /// The file cannot be read.
    #[error("{path}: {error}")]
    Unreadable { path: String, error: io::Error },
    /// The file is not a valid scenario.
    #[error(transparent)]
    Invalid(#[from] ScenarioError),
}

/// Returns the label and the text of a file, or of stdin for `-`.
pub fn read_argument(path: &str) -> Result<(&str, String), LoadError> {
    match path {
        STDIN => Ok(("stdin", read_text("stdin", io::stdin().lock())?)),
        _ => read_file(path).map(|(text, _)| (path, text)),
    }
}

/// Returns the text of a file, and whether it can be read again.
pub fn read_file(path: &str) -> Result<(String, bool), LoadError> {
    let unreadable = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => LoadError::NotFound { path: path.to_owned() },
        _ => LoadError::Unreadable { path: path.to_owned(), error },
    };
    let file = fs::File::open(path).map_err(unreadable)?;
    let metadata = file.metadata().map_err(unreadable)?;
    if metadata.is_dir() {
        return Err(LoadError::Directory { path: path.to_owned(), details: ", not a file".to_owned() });
    }
    Ok((read_text(path, file)?, metadata.is_file()))
}

pub fn read_text(path: &str, stream: impl Read) -> Result<String, LoadError> {
    let unreadable = |error| LoadError::Unreadable { path: path.to_owned(), error };
    let mut bytes = Vec::new();
    // A pipe has no known size, so read one extra byte to detect oversized input.
    decoded(stream).take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(LoadError::TooBig { path: path.to_owned() });
    }
    String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        LoadError::NotText { path: path.to_owned(), line: valid.split(|byte| *byte == b'\n').count() }
    })
}
