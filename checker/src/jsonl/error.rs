//! Errors from reading a history.

use std::fmt;

use crate::contradiction::Contradiction;
use crate::history::SCHEMA;

/// An I/O or format error, with its position in the input.
#[derive(Debug, thiserror::Error)]
pub struct ReadError {
    /// The one-based line number.
    pub line: u64,
    /// The one-based byte position within the line.
    pub column: u64,
    /// The kind of error.
    #[source]
    pub problem: Problem,
}

/// An error that prevents a history from being analysed.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The input cannot be read or parsed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The history contradicts itself.
    #[error(transparent)]
    Contradiction(#[from] Contradiction),
}

/// The kind of a [`ReadError`].
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    /// The input is empty.
    #[error("the file is empty")]
    Empty,
    /// The first line is not a header.
    #[error("this is not a history: the first line is not a header")]
    NoHeader,
    /// The header declares an unsupported format version.
    #[error("unsupported history version {found:?}")]
    OtherVersion {
        /// The schema that the header declares.
        found: String,
    },
    /// The input ends in the middle of a line.
    #[error("the line is truncated")]
    CutOff,
    /// The line is not JSON.
    #[error("the line is not JSON: {message}")]
    NotJson {
        /// The parser's error message.
        message: String,
    },
    /// The line is valid JSON but does not match the schema.
    #[error("{message}")]
    Value {
        /// The parser's error message.
        message: String,
    },
    /// An ID refers to an item that the header does not declare.
    #[error("{field} is {found}, but the header lists {listed}")]
    OutOfRange {
        /// The kind of ID.
        field: &'static str,
        /// The invalid ID.
        found: u32,
        /// Number of items that the header declares.
        listed: usize,
    },
    /// An entry's index does not exceed its predecessor's.
    #[error("index {here} follows index {before}")]
    IndexGoesBack {
        /// The previous entry's index.
        before: u64,
        /// This entry's index.
        here: u64,
    },
    /// An entry's time is earlier than its predecessor's.
    #[error("time {here} ns follows time {before} ns")]
    TimeGoesBack {
        /// The previous entry's time, in nanoseconds.
        before: u64,
        /// This entry's time, in nanoseconds.
        here: u64,
    },
    /// The line is not valid UTF-8.
    #[error("the line is not UTF-8")]
    NotUtf8,
    /// The file cannot be read.
    #[error("the file cannot be read: {0}")]
    Io(std::io::Error),
}

impl ReadError {
    pub(crate) fn new(line: u64, column: u64, problem: Problem) -> Self {
        ReadError { line, column, problem }
    }

    /// Returns a description of the input expected at this position.
    pub fn expected(&self) -> String {
        match &self.problem {
            Problem::Empty | Problem::NoHeader | Problem::OtherVersion { .. } => {
                format!("a header, {{\"schema\":\"{SCHEMA}\", ...}}")
            }
            Problem::CutOff | Problem::NotJson { .. } => "one complete JSON object per line".into(),
            Problem::Value { .. } => "the fields and values of an entry".into(),
            Problem::OutOfRange { listed, .. } if *listed > 0 => {
                format!("a number from 0 to {}", listed - 1)
            }
            Problem::OutOfRange { .. } => "no such field, as the header lists none".into(),
            Problem::IndexGoesBack { before, .. } => format!("an index above {before}"),
            Problem::TimeGoesBack { before, .. } => format!("a time of at least {before} ns"),
            Problem::NotUtf8 => "UTF-8 text".into(),
            Problem::Io(_) => "a readable file".into(),
        }
    }

    /// Returns a hint for fixing the error.
    pub fn suggestion(&self) -> &'static str {
        match &self.problem {
            Problem::Empty => "was the run that wrote it interrupted?",
            Problem::NoHeader => "is it in another format? this reads what `fencepost scenario --save` wrote",
            Problem::OtherVersion { .. } => "read it with the version of the program that wrote it",
            Problem::CutOff => "the writer was interrupted; remove this line to read the rest",
            Problem::NotJson { .. } => "was the file edited or concatenated?",
            Problem::Value { .. } => "names are in kebab-case; was it written by a newer version?",
            Problem::OutOfRange { .. } => "do this entry and the header come from different histories?",
            Problem::IndexGoesBack { .. } | Problem::TimeGoesBack { .. } => {
                "sort the entries by time and renumber them"
            }
            Problem::NotUtf8 => "is the file compressed or corrupt?",
            Problem::Io(_) => "check the path and its permissions",
        }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReadError { line, column, problem } = self;
        write!(
            f,
            "line {line}, column {column}: {problem}; expected {}; {}",
            self.expected(),
            self.suggestion()
        )
    }
}

/// Returns the parser's message without its position, which is relative to a single line.
pub(super) fn parser_message(error: &serde_json::Error) -> String {
    let text = error.to_string();
    match text.rfind(" at line ") {
        Some(end) => text[..end].to_owned(),
        None => text,
    }
}
