//! Detects the format of a history from its content, and splits it into records.
//!
//! The input is the decoded text of a [`Source`]. `json`, `table` and `text` each split their own format, and
//! EDN and Jepsen logs are converted here. `read` passes the records on to `survey` and `mapping`.

use std::fmt;

use fencepost_input::source::{Input, Source};
use fencepost_linear::event::Process;
use fencepost_linear::formats::{LogParser, edn_maps};

use super::datum::{Annotations, Datum, Record};
use super::lines::lines;
use super::table::Table;
use super::text::{Library, Text};
use super::{CONTINUE, Flow, STOP, json};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::options::Options;

/// A consumer of records and their line numbers. Only a line of text has annotations.
pub(super) type Sink<'s> = dyn FnMut(u64, &Record<'_>, Option<&Annotations<'_>>) -> Flow + 's;

/// The format of one file.
pub(super) enum Format {
    JsonLines,
    /// An array of objects, or objects that span several lines.
    Json,
    Edn,
    /// The operations in a `jepsen.log` or a `history.txt`.
    Jepsen,
    Table(Table),
    /// Lines of text or of JSON, possibly in the framing of a log collector.
    Text(Text),
}

impl Format {
    /// Detects the format, and returns it with whether the file is gzipped. File names play no part.
    pub(super) fn detect(source: &Source<'_>, options: &Options) -> Result<(Format, bool)> {
        let (head, is_gzipped) = source.head()?;
        let Some(structured) = Format::of_head(&head, options)? else {
            return Ok((Format::Text(Text::detect(source, options)?), is_gzipped));
        };
        // JSON or CSV may only wrap lines of text, as in `{"msg":"Obtained lock x"}`.
        let may_be_text = match structured {
            Format::Edn | Format::Jepsen => !options.patterns.is_empty(),
            _ => Text::may_apply(&head, options),
        };
        let text = may_be_text.then(|| Text::detect(source, options)).transpose()?;
        Ok((text.filter(Text::is_certain).map_or(structured, Format::Text), is_gzipped))
    }

    /// Returns the format that the start of the text shows, or `None` for any other text.
    fn of_head(head: &[u8], options: &Options) -> Result<Option<Format>> {
        // The first three characters suffice to tell EDN from JSON.
        let start: Vec<u8> =
            head.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).take(3).collect();
        let lines = || head.trim_ascii_start().split(|byte| *byte == b'\n');
        let has = |word: &str| String::from_utf8_lossy(head).contains(word);
        let is_operation = |line| !matches!(LogParser::default().parse(line, 1), Ok(None));
        let is_one_line =
            |line: &[u8]| line.trim_ascii_end().ends_with(b"}") && !line.trim_ascii().contains(&b'\r');
        Ok(Some(match start[..] {
            // `{:type`, `[{:type`, or a list that is empty or starts with a tag or a comment.
            [b'{', b':', ..] | [b'[' | b'(', b'{', b':'] | [b'[' | b'(', b'#' | b';' | b']' | b')', ..] => {
                Format::Edn
            }
            [] | [b'{', ..] if start.is_empty() || lines().next().is_some_and(is_one_line) => {
                Format::JsonLines
            }
            [b'{', ..] | [b'[', b'{', ..] => Format::Json,
            // A tag or a comment, which other formats may also start with.
            [b'#' | b';', ..] if has(":process") => Format::Edn,
            _ if lines().any(is_operation) => Format::Jepsen,
            // Text has no NUL bytes, and most binary formats have one near their start.
            _ if head.iter().take(64).any(|byte| *byte == 0) => {
                return Err(Error::new(
                    "this is a binary file, or UTF-16 without a byte order mark; save text as UTF-8 and a workbook as CSV, \
                     and unpack any archive but gzip",
                ));
            }
            _ => match Table::detect(head, options) {
                Some(table) => Format::Table(table),
                None if has("jepsen") => Format::Jepsen,
                None if !head.contains(&b'\n') && head.trim_ascii().contains(&b'\r') => {
                    return Err(Error::new(
                        "the lines end with a carriage return alone; convert them with tr '\\r' '\\n'",
                    ));
                }
                None => return Ok(None),
            },
        }))
    }

    pub(super) fn library(&self) -> Option<Library> {
        if let Format::Text(text) = self { text.library() } else { None }
    }

    /// Explains why a file has no lock operations, unless its format is certain.
    pub(super) fn explain_emptiness(&self, source: &Source<'_>) -> Option<Error> {
        if let Format::Text(text) = self { Some(text.explain_emptiness(source)) } else { None }
    }

    /// Passes each record to `sink`, and accounts in `remarks` for the lines that yield none.
    pub(super) fn records(
        &self,
        input: Input<'_>,
        options: &Options,
        remarks: &mut Assumptions,
        sink: &mut Sink<'_>,
    ) -> Flow {
        match self {
            Format::JsonLines => json::lines(input, sink),
            Format::Json => json::objects(input, remarks, sink),
            Format::Edn => edn(input, sink),
            Format::Jepsen => jepsen(input, remarks, sink),
            Format::Table(table) => table.records(input, options, remarks, sink),
            Format::Text(text) => text.records(input, options, remarks, sink),
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Format::JsonLines => "JSON Lines",
            Format::Json => "JSON",
            Format::Edn => "EDN",
            Format::Jepsen => "Jepsen log",
            Format::Table(table) => table.name,
            Format::Text(text) => return text.fmt(f),
        })
    }
}

/// Passes each EDN map to `sink` as a record.
fn edn(input: Input<'_>, sink: &mut Sink<'_>) -> Flow {
    for map in edn_maps(input) {
        let map = map?;
        let record: Vec<_> = map.fields.iter().map(|(name, value)| (name.into(), value.into())).collect();
        if sink(map.line, &record, None)?.is_break() {
            return STOP;
        }
    }
    CONTINUE
}

/// Passes each operation of a Jepsen log to `sink`, with the fields that it would have in EDN.
fn jepsen(input: Input<'_>, remarks: &mut Assumptions, sink: &mut Sink<'_>) -> Flow {
    let (mut parser, mut skipped) = (LogParser::default(), 0_u64);
    let flow = lines(input, |line, text| {
        let Some(event) = parser.parse(text, line)? else {
            skipped += 1;
            return CONTINUE;
        };
        let process =
            if let Process::Client(number) = event.process { Datum::Int(number) } else { "nemesis".into() };
        let record = [
            ("process".into(), process),
            ("type".into(), event.kind.name().into()),
            ("f".into(), event.f.name().into()),
            ("value".into(), Datum::from(&event.value)),
            ("error".into(), event.error.as_deref().map_or(Datum::Null, Datum::from)),
        ];
        sink(line, &record, None)
    });
    remarks.records.ignore("not an operation", skipped);
    flow
}
