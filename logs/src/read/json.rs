//! Splits JSON into records: one per line, in an array, or pretty-printed one after the other.
//!
//! `format` calls this for a JSON history, and `text` for a log line that is an object. Each object is tried
//! with the fast parser in `plain` first, and then with `serde_json`, which also supplies the error messages.

use std::io::Read;

use fencepost_input::source::Input;
use fencepost_linear::formats::{MAX_RECORD_BYTES, Problem, ReadError};

use super::datum::Datum;
use super::format::Sink;
use super::lines::blocks;
use super::plain::{self, Entries};
use super::{CONTINUE, Flow, STOP};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};

/// Parses the object that starts on `line`.
pub(super) fn record(text: &[u8], line: u64) -> Result<Entries<'_>> {
    let mut record = Vec::with_capacity(8);
    parse(text, line, &mut record).map(|()| record)
}

/// Passes the object on each line to `sink`.
pub(super) fn lines(input: Input<'_>, sink: &mut Sink<'_>) -> Flow {
    blocks(input, |block| {
        // One record serves all lines of a block, so that `plain` can overwrite it in place.
        let mut record = Vec::new();
        for (line, text) in block {
            parse(text, line, &mut record)?;
            if sink(line, &record, None)?.is_break() {
                return STOP;
            }
        }
        CONTINUE
    })
}

/// Parses an object into `record`. `line` is the number of its first line, for errors.
fn parse<'t>(text: &'t [u8], line: u64, record: &mut Entries<'t>) -> Result<()> {
    let text = str::from_utf8(text)
        .map_err(|_| Error::at(line, "invalid UTF-8; save the file as UTF-8 or UTF-16"))?;
    if plain::object(text, record).is_some() {
        return Ok(());
    }
    match serde_json::from_str(text) {
        Ok(Datum::Map(entries)) => {
            *record = entries;
            Ok(())
        }
        Ok(other) => Err(Error::at(line, format!("expected a JSON object, found {other}"))),
        Err(_) if !text.trim_start().starts_with('{') => Err(Error::at(
            line,
            "this line is not JSON; remove it if it is no lock operation, or read the file with --pattern",
        )),
        Err(error) => {
            let message = error.to_string();
            // `serde_json` appends a position within the object, which is replaced by one within the file.
            let problem = match message.rsplit_once(" at line ").map_or(&*message, |(cause, _)| cause) {
                _ if error.is_eof() => Problem::CutOff,
                "recursion limit exceeded" => {
                    Problem::Unexpected("values are nested more than 127 deep".to_owned())
                }
                cause => Problem::Unexpected(format!("invalid JSON: {cause}")),
            };
            let line = line + error.line().saturating_sub(1) as u64;
            Err(ReadError { line, column: error.column().max(1) as u64, problem }.into())
        }
    }
}

/// Passes each top-level object to `sink`.
pub(super) fn objects(input: Input<'_>, remarks: &mut Assumptions, sink: &mut Sink<'_>) -> Flow {
    split(input, remarks, &mut |line, object| sink(line, &record(object, line)?, None))
}

/// Splits the input into its top-level objects, so that only one is in memory at a time.
pub(super) fn split(
    input: Input<'_>,
    remarks: &mut Assumptions,
    sink: &mut dyn FnMut(u64, &[u8]) -> Flow,
) -> Flow {
    let (mut object, mut nesting) = (Vec::new(), Nesting::default());
    // `number` labels the current object. It is its first line, unless an earlier object has taken that
    // number.
    let (mut line, mut number, mut is_in_array) = (1, 0, false);
    for byte in input.bytes() {
        let byte = byte?;
        line += u64::from(byte == b'\n');
        if object.is_empty() {
            match (byte, is_in_array) {
                (b'{', _) => number = line.max(number + 1),
                (b'[', false) | (b']', true) => is_in_array = !is_in_array,
                (b',' | b' ' | b'\t' | b'\r' | b'\n', _) => {}
                _ => {
                    return Err(Error::at(line, format!("expected a JSON object, found {:?}", byte as char)));
                }
            }
            if byte != b'{' {
                continue;
            }
            if number > line {
                remarks.add("lines", "records share a line, so line numbers count records");
            }
        }
        object.push(byte);
        if object.len() > MAX_RECORD_BYTES {
            return Err(Error::at(number, Problem::too_long()));
        }
        if nesting.push(byte) == 0 {
            if sink(number, &object)?.is_break() {
                return STOP;
            }
            object.clear();
        }
    }
    if !object.is_empty() {
        // The parser names the place at which the unclosed object goes wrong.
        record(&object, number)?;
    }
    if is_in_array { Err(Error::at(line, "the input ends before the closing `]`")) } else { CONTINUE }
}

/// A counter of the braces outside strings, which finds the end of an object without parsing it.
#[derive(Default)]
struct Nesting {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Nesting {
    /// Returns the number of objects that are open after `byte`.
    fn push(&mut self, byte: u8) -> usize {
        match (byte, self.is_in_string) {
            _ if self.is_escaped => self.is_escaped = false,
            (b'\\', true) => self.is_escaped = true,
            (b'"', _) => self.is_in_string = !self.is_in_string,
            (b'{', false) => self.depth += 1,
            (b'}', false) => self.depth -= 1,
            _ => {}
        }
        self.depth
    }
}
