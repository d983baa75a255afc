//! Jepsen's native format: a sequence of EDN maps, optionally enclosed in a vector.
//!
//! A scanner splits the input into top-level maps and hands each to the parser, so only one is in memory at a
//! time.

use std::io::BufRead;

use clojure_reader::edn::{self, Edn};
use clojure_reader::error::Code;

use super::{Problem, ReadError};
use crate::event::{Event, F, Kind, Process, Value};

/// Nesting limit. It exceeds what any history needs and prevents a stack overflow.
const MAX_DEPTH: usize = 64;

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
    pub(super) fn next(&mut self, input: &mut impl BufRead) -> Result<Option<Event>, ReadError> {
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
                if let Some(event) = self.scan(byte)? {
                    return Ok(Some(event));
                }
            }
            // Discard the input before the current map.
            self.buffer.drain(..self.start);
            self.cursor -= self.start;
            self.line_start = self.line_start.wrapping_sub(self.start);
            self.start = 0;
            let more = input.fill_buf().map_err(|error| self.error(error.into()))?;
            let length = more.len();
            self.buffer.extend_from_slice(more);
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

    fn scan(&mut self, byte: u8) -> Result<Option<Event>, ReadError> {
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

    fn scan_plain(&mut self, byte: u8) -> Result<Option<Event>, ReadError> {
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
                    return self.event().map(Some);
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
            return Err(
                self.error(Problem::Unexpected(format!("values are nested more than {MAX_DEPTH} deep")))
            );
        }
        Ok(None)
    }

    fn event(&mut self) -> Result<Event, ReadError> {
        let (line, column) = self.start_position;
        let error = |cause: String| ReadError { line, column, problem: Problem::Unexpected(cause) };
        let text = std::str::from_utf8(&self.buffer[self.start..self.cursor]);
        let text = text.map_err(|_| error("invalid UTF-8".to_owned()))?;
        let parsed = edn::read_string(text).map_err(|cause| {
            let line = line + cause.line.unwrap_or(1) as u64 - 1;
            let column =
                if cause.line == Some(1) { column - 1 } else { 0 } + cause.column.unwrap_or(1) as u64;
            ReadError {
                line,
                column,
                problem: Problem::Unexpected(format!("invalid EDN: {}", describe_error(&cause.code))),
            }
        })?;
        let event = event(&parsed, line).map_err(error)?;
        self.start = self.cursor;
        Ok(event)
    }
}

fn event(map: &Edn<'_>, line: u64) -> Result<Event, String> {
    let Edn::Map(map) = map else { return Err("expected a map".to_owned()) };
    let (mut process, mut kind) = (None, None);
    let (mut f, mut value, mut time_ns) = (F::from(""), Value::Nil, None);
    let (mut key, mut error) = (None, None);
    let optional =
        |value| to_value(value).map(|value| Some(value).filter(|value| *value != Value::Nil).map(Box::new));
    for (name, field) in map {
        let Edn::Key(name) = name else { continue };
        match (&**name, field) {
            ("process", Edn::Int(number)) => process = Some(Process::Client(*number)),
            ("process", Edn::Key(name)) if name == "nemesis" => process = Some(Process::Nemesis),
            ("process", other) => return Err(format!(":process must be a number or :nemesis, not {other}")),
            ("type", Edn::Key(name)) => {
                let known = Kind::from_name(name);
                kind = Some(
                    known
                        .ok_or_else(|| format!(":type must be :invoke, :ok, :fail or :info, not :{name}"))?,
                );
            }
            ("f", Edn::Key(name) | Edn::Str(name) | Edn::Symbol(name)) => f = F::from(&**name),
            ("value", field) => value = to_value(field)?,
            ("time", Edn::Int(ns)) => time_ns = Some(*ns),
            ("key", field) => key = optional(field)?,
            ("error", field) => error = optional(field)?,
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
    to_value(
        &edn::read_string(text)
            .map_err(|error| format!("{text:?} is not valid EDN: {}", describe_error(&error.code)))?,
    )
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

fn to_value(value: &Edn<'_>) -> Result<Value, String> {
    let all = |items: &mut dyn Iterator<Item = &Edn<'_>>| items.map(to_value).collect::<Result<Vec<_>, _>>();
    Ok(match value {
        Edn::Nil => Value::Nil,
        Edn::Bool(is_true) => Value::Bool(*is_true),
        Edn::Int(number) => Value::Int(*number),
        Edn::Key(text) | Edn::Symbol(text) | Edn::Str(text) => Value::text(text),
        Edn::Vector(items) | Edn::List(items) => Value::List(all(&mut items.iter())?),
        Edn::Set(items) => Value::List(all(&mut items.iter())?),
        Edn::Map(pairs) => {
            let pairs =
                pairs.iter().map(|(name, value)| Ok::<_, String>((to_value(name)?, to_value(value)?)));
            Value::map(pairs.collect::<Result<_, _>>()?)
        }
        Edn::Tagged(_, inside) => to_value(inside)?,
        other => Value::text(&other.to_string()),
    })
}
