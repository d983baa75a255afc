//! The JSON Lines history format: the header on the first line, then one entry per line.
//!
//! Histories round-trip without loss. The reader streams line by line, and its errors give the position, the
//! expected input and a suggested fix.

mod encode;
mod error;
mod object;
mod range;

use std::io::{self, BufRead, Write};

use serde::Deserialize;

use crate::analysis::Analysis;
use crate::checker::Checker;
use crate::history::debit_lists::DebitLists;
use crate::history::{Entry, Event, Header, SCHEMA, compact};
use range::Limits;

pub use error::{HistoryError, Problem, ReadError};

/// The number of bytes to buffer before writing. BLAKE3 in particular is fastest on large inputs.
const CHUNK_SIZE: usize = 32 * 1024;

/// Writes a history in the format that its header names.
///
/// # Errors
///
/// Returns any I/O error from the writer.
pub fn write<'a>(
    header: &Header,
    entries: impl IntoIterator<Item = &'a Entry>,
    to: &mut impl Write,
) -> io::Result<()> {
    let mut text = Vec::with_capacity(CHUNK_SIZE + 4096);
    serde_json::to_writer(&mut text, header)?;
    text.push(b'\n');
    let mut lists = lists_of(header);
    for entry in entries {
        match lists.as_mut().and_then(|lists| abbreviated(entry, lists)) {
            Some(entry) => encode::entry(&mut text, &entry),
            None => encode::entry(&mut text, entry),
        }
        while text.len() >= CHUNK_SIZE {
            to.write_all(text.drain(..CHUNK_SIZE).as_slice())?;
        }
    }
    to.write_all(&text)?;
    to.flush()
}

/// Returns the state needed for abbreviations, or `None` if the format has none.
fn lists_of(header: &Header) -> Option<DebitLists> {
    (header.schema == compact::SCHEMA).then(|| DebitLists::new(header))
}

/// Returns the next entry with its debits abbreviated, or `None` if it is to be written unchanged.
fn abbreviated(entry: &Entry, lists: &mut DebitLists) -> Option<Entry> {
    // Abbreviate first: a list may refer only to earlier writes, not to its own.
    let debits = lists.abbreviate(compact::debits_of(&entry.event)?);
    lists.observe(&entry.event);
    let (debits, mut entry) = (debits?, entry.clone());
    compact::set_debits(&mut entry.event, debits);
    Some(entry)
}

/// Reads a whole history.
///
/// # Errors
///
/// Returns the first I/O or format error.
pub fn read(from: impl BufRead) -> Result<(Header, Vec<Entry>), ReadError> {
    let (header, entries) = Reader::new(from)?;
    let entries = entries.collect::<Result<_, _>>()?;
    Ok((header, entries))
}

/// Reads a whole history, leaving its lists of debits [abbreviated](compact).
///
/// # Errors
///
/// Returns the first I/O or format error.
pub fn read_compact(from: impl BufRead) -> Result<(Header, Vec<Entry>), ReadError> {
    let (header, entries) = Reader::compact(from)?;
    Ok((header, entries.collect::<Result<_, _>>()?))
}

/// Reads and analyses a history as a stream.
///
/// The checker retains debits and open state rather than entries, so the history need not fit in memory.
///
/// # Errors
///
/// Returns a [`HistoryError`] for the first I/O or format error, or else for the first contradiction.
pub fn analyse(from: impl BufRead) -> Result<Analysis, HistoryError> {
    let (header, mut reader) = Reader::compact(from)?;
    let mut checker = Checker::new(&header);
    while let Some(entry) = reader.next() {
        checker.push_line(&entry?, Some(reader.line()));
    }
    Ok(checker.finish()?)
}

/// A streaming iterator over the entries of a history. It ends after the first error.
#[derive(Debug)]
pub struct Reader<R> {
    lines: Lines<R>,
    limits: Limits,
    /// The time and index of the previous entry.
    last: Option<(u64, u64)>,
    is_over: bool,
    lists: Option<DebitLists>,
    /// Whether abbreviated lists are replaced with complete ones.
    expands: bool,
}

impl<R: BufRead> Reader<R> {
    /// Reads the header and returns it with an iterator over the entries.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read or does not start with a valid header of this format version.
    #[allow(clippy::new_ret_no_self, reason = "the header comes first, the entries follow")]
    pub fn new(from: R) -> Result<(Header, Self), ReadError> {
        let mut lines = Lines { from, number: 0, bytes: Vec::new() };
        if !lines.advance()? {
            return Err(ReadError::new(1, 1, Problem::Empty));
        }
        let header = read_header(&lines)?;
        let limits = Limits::of(&header);
        limits.check_header(&header).map_err(|problem| ReadError::new(lines.number, 1, problem))?;
        let lists = lists_of(&header);
        Ok((header, Reader { lines, limits, last: None, is_over: false, lists, expands: true }))
    }

    /// Reads the header and returns it with an iterator that leaves lists of debits [abbreviated](compact).
    ///
    /// # Errors
    ///
    /// Fails like [`new`](Self::new).
    pub(crate) fn compact(from: R) -> Result<(Header, Self), ReadError> {
        Self::new(from).map(|(header, reader)| (header, Reader { expands: false, ..reader }))
    }

    /// Returns the one-based number of the last line read.
    pub fn line(&self) -> u64 {
        self.lines.number
    }

    fn read_entry(&mut self) -> Result<Option<Entry>, ReadError> {
        loop {
            if !self.lines.advance()? {
                return Ok(None);
            }
            if !self.lines.is_blank() {
                break;
            }
        }
        let mut entry: Entry = self.lines.parse()?;
        let on_this_line = |problem| ReadError::new(self.lines.number, 1, problem);
        self.limits.check_entry(&entry).map_err(on_this_line)?;
        if let Some((time_ns, index)) = self.last {
            if entry.index <= index {
                return Err(on_this_line(Problem::IndexGoesBack { before: index, here: entry.index }));
            }
            if entry.time_ns < time_ns {
                return Err(on_this_line(Problem::TimeGoesBack { before: time_ns, here: entry.time_ns }));
            }
        }
        self.last = Some((entry.time_ns, entry.index));
        self.resolve_debits(&mut entry.event)
            .map_err(|problem| ReadError::new(self.lines.number, 1, problem))?;
        Ok(Some(entry))
    }

    /// Validates the abbreviated list in `event`, if it has one, and expands it if the reader should.
    fn resolve_debits(&mut self, event: &mut Event) -> Result<(), Problem> {
        let (Some(lists), Some(debits)) = (&mut self.lists, compact::debits_of(event)) else { return Ok(()) };
        if compact::tail(debits).is_some() && lists.resolve(debits).is_none() {
            let message =
                "invalid abbreviation in `debits`, expected 0 and then the debit of an earlier write";
            return Err(Problem::Value { message: message.to_owned() });
        }
        if let Some(list) = lists.observe(event).filter(|_| self.expands) {
            compact::set_debits(event, lists.to_vec(list));
        }
        Ok(())
    }
}

impl<R: BufRead> Iterator for Reader<R> {
    type Item = Result<Entry, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over {
            return None;
        }
        let entry = self.read_entry().transpose();
        self.is_over = !matches!(entry, Some(Ok(_)));
        entry
    }
}

/// The field common to all header versions. The rest is parsed only if the version is supported.
#[derive(Deserialize)]
struct Schema {
    schema: String,
}

fn read_header<R: BufRead>(lines: &Lines<R>) -> Result<Header, ReadError> {
    let text = lines.text()?;
    let at = |problem| ReadError::new(lines.number, 1, problem);
    let family = SCHEMA.split('/').next().unwrap_or(SCHEMA);
    match serde_json::from_str::<Schema>(text) {
        Ok(Schema { schema }) if schema == SCHEMA || schema == compact::SCHEMA => lines.parse(),
        Ok(Schema { schema }) if schema.split('/').next() == Some(family) => {
            Err(at(Problem::OtherVersion { found: schema }))
        }
        Ok(_) | Err(_) if lines.is_truncated(text) => {
            Err(lines.parse::<Header>().err().unwrap_or_else(|| at(Problem::NoHeader)))
        }
        Ok(_) | Err(_) => Err(at(Problem::NoHeader)),
    }
}

/// A line reader that reuses its buffer.
#[derive(Debug)]
struct Lines<R> {
    from: R,
    number: u64,
    bytes: Vec<u8>,
}

impl<R: BufRead> Lines<R> {
    /// Reads the next line. Returns `false` at the end of the input.
    fn advance(&mut self) -> Result<bool, ReadError> {
        self.bytes.clear();
        self.number += 1;
        match self.from.read_until(b'\n', &mut self.bytes) {
            Ok(read) => Ok(read > 0),
            Err(error) => Err(ReadError::new(self.number, 1, Problem::Io(error))),
        }
    }

    fn is_blank(&self) -> bool {
        self.bytes.iter().all(u8::is_ascii_whitespace)
    }

    fn text(&self) -> Result<&str, ReadError> {
        std::str::from_utf8(&self.bytes).map_err(|error| {
            let column = error.valid_up_to() as u64 + 1;
            ReadError::new(self.number, column, Problem::NotUtf8)
        })
    }

    /// Returns `true` if the input ends in the middle of a JSON value on this line.
    fn is_truncated(&self, text: &str) -> bool {
        !text.ends_with('\n')
            && serde_json::from_str::<serde::de::IgnoredAny>(text).is_err_and(|error| error.is_eof())
    }

    fn parse<T: for<'de> Deserialize<'de>>(&self) -> Result<T, ReadError> {
        let text = self.text()?;
        serde_json::from_str(text).map_err(|error| {
            let column = u64::try_from(error.column()).unwrap_or(u64::MAX).max(1);
            let problem = match error.classify() {
                _ if self.is_truncated(text) => Problem::CutOff,
                serde_json::error::Category::Data => {
                    Problem::Value { message: error::parser_message(&error) }
                }
                _ => Problem::NotJson { message: error::parser_message(&error) },
            };
            ReadError::new(self.number, column, problem)
        })
    }
}
