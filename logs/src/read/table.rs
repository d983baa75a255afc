//! Splits CSV and TSV into records, as spreadsheets save them: with any common delimiter, title rows and
//! empty rows.
//!
//! ```text
//! Lock report, March             a title, which is skipped
//! owner;start;end                the header: the row with the most known column names
//! a;09:00:01;09:00:09            one record
//! ```
//!
//! `format` calls [`Table::detect`] on the start of a file, and then [`Table::records`] for each pass.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::io::{self, Read};

use csv::{ByteRecord, Reader, ReaderBuilder};
use fencepost_input::source::Input;
use fencepost_linear::formats::{self, MAX_RECORD_BYTES, Problem};

use super::datum::{Datum, integer};
use super::decimal_mark::with_decimal_point;
use super::format::Sink;
use super::meaning::is_known;
use super::{CONTINUE, Flow, STOP};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::options::{DecimalMark, Options};

const DELIMITERS: [(u8, &str); 4] =
    [(b',', "CSV"), (b';', "CSV with semicolons"), (b'\t', "TSV"), (b'|', "CSV with vertical bars")];
/// The header must be among this many rows.
pub(crate) const HEADER_ROWS: usize = 50;
/// Spellings of a missing value, in any letter case. `#N/A` is Excel's, and `\N` is that of PostgreSQL and
/// MySQL.
const NULLS: [&str; 6] = ["", "null", "nil", "n/a", "#n/a", "\\n"];

/// The layout of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Table {
    delimiter: u8,
    /// The name of the format, for the report.
    pub(super) name: &'static str,
    /// Number of rows above the header.
    titles: usize,
}

impl Table {
    /// Finds the delimiter and the row that give the most known column names, and of equal ones the first.
    /// Returns `None` unless there are at least two, because a line of any text may be a word such as `lock`.
    pub(super) fn detect(head: &[u8], options: &Options) -> Option<Table> {
        let mut candidates = Vec::new();
        for (delimiter, name) in DELIMITERS {
            let mut rows = Rows::new(Box::new(head), delimiter);
            for titles in 0..HEADER_ROWS {
                let Ok(Some(_)) = rows.advance() else { break };
                // Names are compared without their punctuation, so a piece of JSON such as `{"time":` would
                // pass for one.
                let known = rows
                    .row
                    .iter()
                    .filter_map(|cell| Some(str::from_utf8(cell).ok()?.trim_matches(is_padding)))
                    .filter(|cell| !cell.contains(['"', '{', ':']) && is_known(cell, options));
                candidates.push((known.count(), Table { delimiter, name, titles }));
            }
        }
        let (known, table) = candidates.into_iter().min_by_key(|(known, _)| Reverse(*known))?;
        (known >= 2).then_some(table)
    }

    pub(super) fn has_semicolons(self) -> bool {
        self.delimiter == b';'
    }

    /// Passes each row below the header to `sink`. Fails if a row does not fit the header.
    pub(super) fn records(
        self,
        input: Input<'_>,
        options: &Options,
        remarks: &mut Assumptions,
        sink: &mut Sink<'_>,
    ) -> Flow {
        let mut rows = Rows::new(Box::new(input), self.delimiter);
        for _ in 0..self.titles {
            rows.advance()?;
        }
        let header_line = rows.advance()?.unwrap_or(1);
        remarks.records.ignore("above the header", self.titles as u64);
        let header = Vec::from_iter(cells_of(&rows.row, header_line)?.into_iter().map(Cow::into_owned));
        // A spreadsheet may pad every row with empty cells.
        let width = header.iter().rposition(|name| !name.is_empty()).map_or(0, |last| last + 1);
        while let Some(line) = rows.advance()? {
            let mut cells = cells_of(&rows.row, line)?;
            // Concatenated files repeat the header.
            if cells == header || cells.iter().all(|cell| cell.is_empty()) {
                remarks.records.ignore("repeating the header", u64::from(cells == header));
                continue;
            }
            if cells.get(width..).is_none_or(|extra| extra.iter().any(|cell| !cell.is_empty())) {
                return Err(Error::at(
                    line,
                    format!(
                        "the header has {width} columns, but this row has {}; complete it, or quote cells that contain the delimiter",
                        cells.len()
                    ),
                ));
            }
            if options.decimal_mark == Some(DecimalMark::Comma) {
                cells.iter_mut().for_each(with_decimal_point);
            }
            let named = header.iter().zip(&cells).filter(|(name, _)| !name.is_empty());
            let record: Vec<_> = named.map(|(name, cell)| (name.as_str().into(), datum(cell))).collect();
            if sink(line, &record, None)?.is_break() {
                return STOP;
            }
        }
        CONTINUE
    }
}

/// A row reader that enforces the size limit and tracks line numbers.
struct Rows<'a> {
    reader: Reader<io::Take<LineFeeds<'a>>>,
    row: ByteRecord,
}

impl<'a> Rows<'a> {
    fn new(input: Box<dyn Read + 'a>, delimiter: u8) -> Self {
        let input = LineFeeds { input, previous: b'\n', is_exhausted: false }.take(0);
        let reader =
            ReaderBuilder::new().delimiter(delimiter).has_headers(false).flexible(true).from_reader(input);
        Rows { reader, row: ByteRecord::new() }
    }

    /// Reads the next row and returns its first line.
    fn advance(&mut self) -> Result<Option<u64>> {
        let after_previous = self.reader.position().line();
        // The size limit applies to each row, so it is renewed here.
        self.reader.get_mut().set_limit(MAX_RECORD_BYTES as u64);
        let has_row = self.reader.read_byte_record(&mut self.row).map_err(Error::new)?;
        if self.reader.get_ref().limit() == 0 {
            return Err(Error::at(after_previous, Problem::too_long()));
        }
        // Every line ends with a line feed, so only an open quote makes a row reach the end of the input.
        if has_row && self.reader.get_ref().get_ref().is_exhausted {
            return Err(Error::at(after_previous, "a quoted cell has no closing quote"));
        }
        // The reader is at the line after the row, whose quoted cells may span several.
        let breaks = self.row.as_slice().iter().filter(|byte| **byte == b'\n').count() as u64;
        Ok(has_row.then(|| self.reader.position().line() - breaks - 1))
    }
}

/// A reader that ends every line, the last one too, with a single line feed. [`Rows`] relies on that to count
/// lines.
struct LineFeeds<'a> {
    input: Box<dyn Read + 'a>,
    previous: u8,
    is_exhausted: bool,
}

impl Read for LineFeeds<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.input.read(buffer)?;
        if read == 0 {
            self.is_exhausted = std::mem::replace(&mut self.previous, b'\n') == b'\n';
            return if self.is_exhausted { Ok(0) } else { b"\n".as_slice().read(buffer) };
        }
        let mut length = 0;
        // Turn each carriage return into a line feed, and drop a line feed that follows one.
        for index in 0..read {
            let byte = buffer[index];
            if (std::mem::replace(&mut self.previous, byte), byte) != (b'\r', b'\n') {
                buffer[length] = if byte == b'\r' { b'\n' } else { byte };
                length += 1;
            }
        }
        // Returning 0 would signal the end of the input.
        if length == 0 { self.read(buffer) } else { Ok(length) }
    }
}

/// Returns the trimmed cells of a row. Replacing invalid bytes could make two names equal, so they are refused.
fn cells_of(row: &ByteRecord, line: u64) -> Result<Vec<Cow<'_, str>>> {
    let not_text = |_| {
        Error::at(line, "this is not UTF-8 text; save the file as UTF-8, which Excel calls \"CSV UTF-8\"")
    };
    row.iter()
        .map(|cell| Ok(str::from_utf8(cell).map_err(not_text)?.trim_matches(is_padding).into()))
        .collect()
}

/// Concatenated files have a byte order mark before each header.
fn is_padding(character: char) -> bool {
    character.is_whitespace() || character == '\u{feff}'
}

/// Interprets a cell. A list or a map may be written as JSON or as EDN.
fn datum(cell: &str) -> Datum<'_> {
    let is = |word: &str| cell.eq_ignore_ascii_case(word);
    let parsed = if NULLS.into_iter().any(is) {
        Some(Datum::Null)
    } else if is("true") || is("false") {
        Some(Datum::Bool(is("true")))
    } else if cell.starts_with(['[', '{']) && cell.ends_with([']', '}']) {
        serde_json::from_str(cell).ok().or_else(|| formats::value(cell).ok().map(|value| Datum::from(&value)))
    } else {
        integer(cell).map(Datum::Int)
    };
    parsed.unwrap_or(cell.into())
}
