//! Jepsen's native format: a sequence of EDN maps, optionally enclosed in a vector.
//!
//! A scanner splits the input into top-level maps and hands each to the parser, so only one is in memory at a
//! time.

mod prepare;

use std::io::BufRead;

use clojure_reader::edn::{self, Edn};
use clojure_reader::error::Code;

use super::{MAX_DEPTH, MAX_RECORD_BYTES, Problem, ReadError};
use crate::event::{Event, F, Kind, Process, Value};
use prepare::prepare;

/// A top-level map whose fields are not yet interpreted.
#[derive(Debug)]
pub struct EdnMap {
    /// The 1-based line on which the map starts.
    pub line: u64,
    column: u64,
    /// The entries. No nested map has been converted to a [`Value::Lock`].
    pub fields: Vec<(Value, Value)>,
}

/// Streams the top-level maps of an EDN history. The caller must stop at the first error.
pub fn edn_maps(mut input: impl BufRead) -> impl Iterator<Item = Result<EdnMap, ReadError>> {
    let mut scanner = Scanner::default();
    std::iter::from_fn(move || scanner.next(&mut input).transpose())
}

/// Bytes that can start or end a collection, string, character, comment or line.
const IS_DELIMITER: [bool; 256] = {
    let (mut table, bytes, mut index) = ([false; 256], *b"{}[]()\"\\;\n", 0);
    while index < bytes.len() {
        table[bytes[index] as usize] = true;
        index += 1;
    }
    table
};

/// A scanner that splits its input into top-level maps.
#[derive(Debug, Default)]
pub(super) struct Scanner {
    /// Buffered input.
    buffer: Vec<u8>,
    /// Buffer offset of the current map.
    start: usize,
    /// Buffer offset of the next byte to scan.
    cursor: usize,
    depth: usize,
    state: State,
    line: u64,
    /// Buffer offset of the current line. Wraps below zero once the start of the line is discarded.
    line_start: usize,
    /// Line and column at which the current map starts.
    start_position: (u64, u64),
    /// Whether an enclosing vector has been opened.
    has_vector: bool,
    is_vector_closed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Plain,
    Text,
    Escape,
    Comment,
    /// After a backslash outside a string: `\{` is a character literal.
    Character,
}

impl Scanner {
    pub(super) fn next(&mut self, input: &mut impl BufRead) -> Result<Option<EdnMap>, ReadError> {
        loop {
            while self.cursor < self.buffer.len() {
                // Fast path: skip bytes that cannot affect where the map ends.
                if self.state == State::Plain && self.depth > 0 {
                    let rest = &self.buffer[self.cursor..];
                    self.cursor +=
                        rest.iter().position(|byte| IS_DELIMITER[*byte as usize]).unwrap_or(rest.len());
                    if self.cursor == self.buffer.len() {
                        break;
                    }
                }
                let byte = self.buffer[self.cursor];
                self.cursor += 1;
                if let Some(map) = self.scan(byte)? {
                    return Ok(Some(map));
                }
            }
            if self.cursor - self.start > MAX_RECORD_BYTES {
                return Err(self.error(Problem::too_long()));
            }
            // Discard the input before the current map.
            self.buffer.drain(..self.start);
            self.cursor -= self.start;
            self.line_start = self.line_start.wrapping_sub(self.start);
            self.start = 0;
            let more = input.fill_buf().map_err(|error| self.error(error.into()))?;
            let length = more.len().min(1 << 16);
            self.buffer.extend_from_slice(&more[..length]);
            input.consume(length);
            if length == 0 {
                let is_complete = self.depth == 0 && (!self.has_vector || self.is_vector_closed);
                return if is_complete { Ok(None) } else { Err(self.error(Problem::CutOff)) };
            }
        }
    }

    fn column(&self) -> u64 {
        self.cursor.wrapping_sub(self.line_start) as u64
    }

    fn error(&self, problem: Problem) -> ReadError {
        ReadError { line: self.line + 1, column: self.column().max(1), problem }
    }

    fn scan(&mut self, byte: u8) -> Result<Option<EdnMap>, ReadError> {
        if byte == b'\n' {
            self.line += 1;
            self.line_start = self.cursor;
        }
        self.state = match (self.state, byte) {
            (State::Text, b'\\') => State::Escape,
            (State::Text, b'"') | (State::Comment, b'\n') | (State::Character, _) => State::Plain,
            (State::Escape, _) => State::Text,
            (State::Text | State::Comment, _) => self.state,
            (State::Plain, b'"') => State::Text,
            (State::Plain, b';') => State::Comment,
            (State::Plain, b'\\') => State::Character,
            (State::Plain, _) => return self.scan_plain(byte),
        };
        Ok(None)
    }

    fn scan_plain(&mut self, byte: u8) -> Result<Option<EdnMap>, ReadError> {
        match byte {
            b'{' => {
                if self.depth == 0 {
                    (self.start, self.start_position) = (self.cursor - 1, (self.line + 1, self.column()));
                }
                self.depth += 1;
            }
            b'[' | b'(' if self.depth == 0 => {
                if self.has_vector {
                    return Err(
                        self.error(Problem::Unexpected("expected an event map, found a list".to_owned()))
                    );
                }
                self.has_vector = true;
            }
            b'[' | b'(' => self.depth += 1,
            b']' | b')' if self.depth == 0 => self.is_vector_closed = true,
            b'}' | b']' | b')' => {
                if self.depth == 0 {
                    return Err(self.error(Problem::Unexpected("unmatched closing delimiter".to_owned())));
                }
                self.depth -= 1;
                if self.depth == 0 {
                    return self.parse().map(Some);
                }
            }
            _ if self.depth > 0 || self.has_vector || byte.is_ascii_whitespace() => {}
            // A tag such as `#jepsen.history.Op`, or a comma.
            _ if byte == b',' || byte == b'#' || byte.is_ascii_alphanumeric() || b"._-/".contains(&byte) => {}
            _ => {
                return Err(
                    self.error(Problem::Unexpected("expected a map such as {:type :invoke, …}".to_owned()))
                );
            }
        }
        if self.depth > MAX_DEPTH {
            return Err(self.error(Problem::Unexpected(too_deep())));
        }
        Ok(None)
    }

    fn parse(&mut self) -> Result<EdnMap, ReadError> {
        let (line, column) = self.start_position;
        let error = |cause: String| ReadError { line, column, problem: Problem::Unexpected(cause) };
        let text = std::str::from_utf8(&self.buffer[self.start..self.cursor]);
        let text = text.map_err(|_| error("invalid UTF-8".to_owned()))?;
        let text = prepare(text).ok_or_else(|| error(too_deep()))?;
        let parsed = edn::read_string(&text).map_err(|cause| {
            let line = line + cause.line.unwrap_or(1) as u64 - 1;
            let column =
                if cause.line == Some(1) { column - 1 } else { 0 } + cause.column.unwrap_or(1) as u64;
            ReadError {
                line,
                column,
                problem: Problem::Unexpected(format!("invalid EDN: {}", describe_error(&cause.code))),
            }
        })?;
        let Value::Map(fields) = to_value(&parsed) else { return Err(error("expected a map".to_owned())) };
        self.start = self.cursor;
        Ok(EdnMap { line, column, fields })
    }
}

fn too_deep() -> String {
    format!("values are nested more than {MAX_DEPTH} deep")
}

impl EdnMap {
    pub(super) fn into_event(self) -> Result<Event, ReadError> {
        let EdnMap { line, column, fields } = self;
        event(fields, line).map_err(|cause| ReadError { line, column, problem: Problem::Unexpected(cause) })
    }
}

fn event(fields: Vec<(Value, Value)>, line: u64) -> Result<Event, String> {
    let (mut process, mut kind) = (None, None);
    let (mut f, mut value, mut time_ns) = (F::from(""), Value::Nil, None);
    let (mut key, mut error) = (None, None);
    let optional = |value| (value != Value::Nil).then(|| Box::new(with_locks(value)));
    for (name, field) in fields {
        let Value::Text(name) = name else { continue };
        match (&*name, field) {
            ("process", Value::Int(number)) => process = Some(Process::Client(number)),
            ("process", Value::Text(name)) if *name == *"nemesis" => process = Some(Process::Nemesis),
            ("process", other) => return Err(format!(":process must be a number or :nemesis, not {other}")),
            ("type", Value::Text(name)) => {
                let unknown = || format!(":type must be :invoke, :ok, :fail or :info, not :{name}");
                kind = Some(Kind::from_name(&name).ok_or_else(unknown)?);
            }
            ("f", Value::Text(name)) => f = F::from(&*name),
            ("value", field) => value = with_locks(field),
            ("time", Value::Int(ns)) => time_ns = Some(ns),
            ("key", field) => key = optional(field),
            ("error", field) => error = optional(field),
            _ => {}
        }
    }
    let process = process.ok_or_else(|| "missing :process".to_owned())?;
    let kind = kind.ok_or_else(|| "missing :type".to_owned())?;
    Ok(Event { process, kind, f, key, value, error, time_ns, line })
}

/// Parses a single EDN value. An empty string yields [`Value::Nil`].
///
/// # Errors
/// Returns a description of the syntax error.
pub fn value(text: &str) -> Result<Value, String> {
    if text.is_empty() {
        return Ok(Value::Nil);
    }
    let prepared = prepare(text).ok_or_else(too_deep)?;
    let parsed = edn::read_string(&prepared)
        .map_err(|error| format!("`{text:.60}` is not valid EDN: {}", describe_error(&error.code)))?;
    Ok(with_locks(to_value(&parsed)))
}

/// Converts a parser error code to a message.
fn describe_error(code: &Code) -> String {
    let text = match code {
        Code::HashMapDuplicateKey => "duplicate key in a map",
        Code::SetDuplicateKey => "duplicate element in a set",
        Code::InvalidChar => "invalid character literal",
        Code::InvalidEscape => "invalid escape in a string",
        Code::InvalidKeyword => "invalid keyword",
        Code::InvalidNumber | Code::InvalidRadix(_) => "invalid number",
        Code::InvalidTag => "invalid tag",
        Code::UnexpectedEOF => "unexpected end of input",
        Code::UnmatchedDelimiter(closing) => return format!("unmatched {closing}"),
        Code::NoFloatFeature => "floating-point numbers are not supported",
        _ => "syntax error",
    };
    text.to_owned()
}

fn to_value(value: &Edn<'_>) -> Value {
    match value {
        Edn::Nil => Value::Nil,
        Edn::Bool(is_true) => Value::Bool(*is_true),
        Edn::Int(number) => Value::Int(*number),
        Edn::Key(text) | Edn::Symbol(text) | Edn::Str(text) => Value::text(text),
        Edn::Vector(items) | Edn::List(items) => Value::List(items.iter().map(to_value).collect()),
        Edn::Set(items) => Value::List(items.iter().map(to_value).collect()),
        Edn::Map(pairs) => {
            Value::Map(pairs.iter().map(|(name, value)| (to_value(name), to_value(value))).collect())
        }
        Edn::Tagged(_, inside) => to_value(inside),
        other => Value::text(&other.to_string()),
    }
}

/// Converts each map of lock fields to a [`Value::Lock`].
fn with_locks(value: Value) -> Value {
    match value {
        Value::List(items) => Value::List(items.into_iter().map(with_locks).collect()),
        Value::Map(pairs) => {
            Value::map(pairs.into_iter().map(|(name, value)| (with_locks(name), with_locks(value))).collect())
        }
        other => other,
    }
}
