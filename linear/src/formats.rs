//! History file formats: JSON Lines, Jepsen EDN and Jepsen logs.
//!
//! The reader streams events, so a history need not fit in memory.

mod edn;
mod jsonl;
mod log;
mod write;

use std::io::{self, BufRead, Read};

use thiserror::Error;

use crate::event::Event;
use edn::Scanner;
pub use edn::{EdnMap, edn_maps, value};
pub use log::LogParser;
pub use write::{edn as write_edn, jsonl as write_jsonl};

/// The size limit of a line or an event, in bytes.
pub const MAX_RECORD_BYTES: usize = 4 << 20;

/// The nesting limit of EDN. It exceeds what any history needs and prevents a stack overflow.
const MAX_DEPTH: usize = 64;

/// A read or parse error, with its position.
#[derive(Debug, Error)]
#[error("line {line}, column {column}: {problem}")]
pub struct ReadError {
    /// The 1-based line number.
    pub line: u64,
    /// The 1-based byte offset within the line.
    pub column: u64,
    /// The cause of the error.
    pub problem: Problem,
}

/// The cause of a [`ReadError`].
#[derive(Debug, Error)]
pub enum Problem {
    /// The underlying reader failed.
    #[error("cannot read the history: {0}")]
    Io(#[from] io::Error),
    /// The input is truncated.
    #[error("the input ends in the middle of an event")]
    CutOff,
    /// The input is malformed.
    #[error("{0}")]
    Unexpected(String),
}

impl Problem {
    /// Returns the problem of a line or an event that exceeds [`MAX_RECORD_BYTES`].
    pub fn too_long() -> Self {
        let limit = MAX_RECORD_BYTES >> 20;
        Problem::Unexpected(format!(
            "the record is longer than the limit of {limit} MiB; is a line break or a closing quote missing?"
        ))
    }
}

/// A history file format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// One JSON object per line, with Jepsen's field names.
    Jsonl,
    /// A sequence of EDN maps, optionally enclosed in a vector.
    Edn,
    /// Jepsen log lines, such as `INFO  jepsen.util - 3  :invoke  :read  nil`.
    Log,
}

/// An iterator over the events of a history file. It ends after the first error.
#[derive(Debug)]
pub struct Reader<R> {
    input: R,
    format: Format,
    line: u64,
    buffer: Vec<u8>,
    scanner: Scanner,
    log: LogParser,
    is_finished: bool,
}

impl<R: BufRead> Reader<R> {
    /// Creates a reader, detecting the format from the first bytes of the input.
    ///
    /// # Errors
    /// Returns any I/O error from `input`.
    pub fn new(mut input: R) -> io::Result<Self> {
        let start = input.fill_buf()?;
        let first = start.iter().position(|byte| !byte.is_ascii_whitespace()).unwrap_or(0);
        let format = match &start[first..] {
            [b'{', rest @ ..] if rest.iter().find(|byte| !byte.is_ascii_whitespace()) != Some(&b':') => {
                Format::Jsonl
            }
            [b'{' | b'[' | b'(' | b'#' | b';', ..] => Format::Edn,
            _ => Format::Log,
        };
        Ok(Reader::of(input, format))
    }

    /// Creates a reader for the given format.
    pub fn of(input: R, format: Format) -> Self {
        Reader {
            input,
            format,
            line: 0,
            buffer: Vec::with_capacity(512),
            scanner: Scanner::default(),
            log: LogParser::default(),
            is_finished: false,
        }
    }

    /// Returns the format of the input.
    pub fn format(&self) -> Format {
        self.format
    }

    fn read(&mut self) -> Result<Option<Event>, ReadError> {
        if self.format == Format::Edn {
            return self.scanner.next(&mut self.input)?.map(EdnMap::into_event).transpose();
        }
        loop {
            self.buffer.clear();
            self.line += 1;
            let at = |column: usize, problem| ReadError { line: self.line, column: column as u64, problem };
            let mut limited = self.input.by_ref().take(MAX_RECORD_BYTES as u64 + 1);
            let length = limited.read_until(b'\n', &mut self.buffer).map_err(|error| at(1, error.into()))?;
            if length > MAX_RECORD_BYTES {
                return Err(at(1, Problem::too_long()));
            }
            if length == 0 {
                return Ok(None);
            }
            if self.buffer.trim_ascii().is_empty() {
                continue;
            }
            if self.format == Format::Jsonl {
                return jsonl::event(&self.buffer, self.line)
                    .map(Some)
                    .map_err(|(column, problem)| at(column, problem));
            }
            if let Some(event) = self.log.parse(&self.buffer, self.line)? {
                return Ok(Some(event));
            }
            if self.line == 1 {
                log::require_level(&self.buffer).map_err(|problem| at(1, problem))?;
            }
        }
    }
}

impl<R: BufRead> Iterator for Reader<R> {
    type Item = Result<Event, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_finished {
            return None;
        }
        let event = self.read().transpose();
        self.is_finished = !matches!(event, Some(Ok(_)));
        event
    }
}
