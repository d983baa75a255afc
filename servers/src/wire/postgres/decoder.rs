//! Pairs the requests and responses of one PostgreSQL connection.
//!
//! A `Query` or a `Sync` ends a request, and `ReadyForQuery` ends its response. A `Flush` after an `Execute` also ends
//! a request, whose response ends with the result of its last statement.

use std::collections::{HashMap, VecDeque};
use std::mem;
use std::sync::Arc;

use super::message::{Fields, Malformed, error_field, take};
use super::result::ResultReader;
use crate::wire::returned::Returned;
use crate::wire::sql::{self, Activity, Dialect, Kind, Statement, WIDTH};
use crate::wire::{Answer, Decoder, Request, Response, Summary, shorten, uuid};

/// The codes of `SSLRequest` and `GSSENCRequest`, to which the server responds with a single byte.
const NEGOTIATIONS: [i32; 2] = [80_877_103, 80_877_104];
/// The identifier of `uuid` in `pg_type`.
const UUID: i32 = 2950;

#[derive(Default)]
pub struct Connection {
    is_broken: bool,
    /// Whether the client has sent its `StartupMessage`. Only later messages have a type byte.
    has_started: bool,
    sent: Vec<u8>,
    received: Vec<u8>,
    /// The number of negotiations to which the server has not responded.
    negotiations: usize,
    /// The SQL of each prepared statement, and the types that the client has given its parameters.
    prepared: HashMap<String, (String, Vec<i32>)>,
    /// The SQL and the parameters of each portal.
    portals: HashMap<String, (String, Vec<Option<String>>)>,
    /// The statements that were executed since the last request.
    batch: Vec<Statement>,
    /// The number of `Execute` messages among them.
    executions: usize,
    /// Whether statements have been flushed, whose implicit transaction the next `Sync` commits.
    has_flushed_work: bool,
    boundaries: Vec<(u64, usize)>,
    activity: Activity,
    last_id: u64,
    /// The requests that await a response. The start-up has no identifier.
    pending: VecDeque<(Option<u64>, Ending)>,
    /// Whether a flushed statement has failed, so that the server skips everything up to the next `Sync`.
    is_skipping: bool,
    /// Whether the next `Sync` replaces one that the server ignored during `COPY`.
    repeats_sync: bool,
    /// The first column of the current statement's first row.
    first_value: Option<String>,
    /// The short form of each result in the current response.
    results: Vec<String>,
    result_reader: ResultReader,
    /// The rows of the last query in the current response.
    returned: Option<Returned>,
    summary: Summary,
}

/// The last message of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Query,
    Sync,
    /// A `Flush` after this many executions. No `ReadyForQuery` follows their results.
    Flush(usize),
}

impl Decoder for Connection {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut requests = Vec::new();
        self.boundaries.clear();
        self.is_broken = self.is_broken || self.decode_sent(chunk, &mut requests).is_err();
        requests
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        self.is_broken = self.is_broken || self.decode_received(chunk, &mut responses).is_err();
        responses
    }

    fn boundaries(&self) -> &[(u64, usize)] {
        &self.boundaries
    }

    fn has_partial_request(&self) -> bool {
        self.executions > 0 && !self.is_broken
    }

    fn omitted_responses(&mut self, last_id: u64) -> Vec<Response> {
        let mut skipped = Vec::new();
        while let Some(&(Some(id), Ending::Flush(_))) = self.pending.front()
            && self.is_skipping
            && id <= last_id
        {
            self.pending.pop_front();
            let summary = Summary { answer: Answer::Error, is_in_transaction: true, is_row_count: false };
            skipped.push(Response { summary, ..Response::plain(id, "skipped".to_owned()) });
        }
        skipped
    }
}

impl Connection {
    fn decode_sent(&mut self, chunk: &[u8], requests: &mut Vec<Request>) -> Result<(), Malformed> {
        self.sent.extend(chunk);
        while let Some((kind, body)) = take(&mut self.sent, self.has_started)? {
            self.note_sent(kind, Fields(&body)).ok_or(Malformed)?;
            self.executions += usize::from(kind == b'E');
            let ending = match kind {
                // `Query`, `FunctionCall`, `Sync` and `Flush`
                b'Q' | b'F' => Ending::Query,
                b'S' if !mem::take(&mut self.repeats_sync) => Ending::Sync,
                b'H' if self.executions > 0 => Ending::Flush(self.executions),
                _ => continue,
            };
            requests.push(self.finish_request(ending));
        }
        Ok(())
    }

    /// Tracks the statements that a client's message prepares, binds or runs. Returns `None` if it is malformed.
    fn note_sent(&mut self, kind: u8, mut fields: Fields) -> Option<()> {
        match kind {
            0 if NEGOTIATIONS.contains(&fields.i32()?) => self.negotiations += 1,
            0 => {
                self.has_started = true;
                self.pending.push_back((None, Ending::Query));
            }
            // `Query`
            b'Q' => {
                self.result_reader.parse("");
                self.batch.extend(statements(&fields.string()?, &[]));
            }
            // `FunctionCall`
            b'F' => self.batch.extend(statements(&format!("CALL function_{}", fields.i32()?), &[])),
            // `Parse`
            b'P' => {
                let (name, sql, count) = (fields.string()?, fields.string()?, fields.count()?);
                self.result_reader.parse(&name);
                self.prepared.insert(name, (sql, (0..count).map(|_| fields.i32()).collect::<Option<_>>()?));
            }
            // `Bind`
            b'B' => self.bind(fields)?,
            // `Execute`
            b'E' => self.batch.extend(match self.portals.get(&fields.string()?) {
                Some((sql, parameters)) => statements(sql, parameters),
                None => statements("FETCH", &[]),
            }),
            // `Close`, `Describe`, `Flush`, `Sync`, `Terminate`, the messages of `COPY`, and authentication
            b'C' | b'D' | b'H' | b'S' | b'X' | b'c' | b'd' | b'f' | b'p' => {}
            _ => return None,
        }
        Some(())
    }

    /// Takes the body of a `Bind`, which gives values to the parameters of a prepared statement.
    fn bind(&mut self, mut fields: Fields) -> Option<()> {
        let (portal, name, count) = (fields.string()?, fields.string()?, fields.count()?);
        let formats: Vec<_> = (0..count).map(|_| fields.count()).collect::<Option<_>>()?;
        let unknown = || (format!("EXECUTE {name}"), Vec::new());
        let (sql, types) = self.prepared.get(&name).cloned().unwrap_or_else(unknown);
        // The format 1 is binary. A single format applies to all parameters.
        let binary_type =
            |index| types.get(index).filter(|_| formats.get(index).or(formats.first()) == Some(&1));
        let values = fields.values()?.into_iter().enumerate();
        let parameters = values.map(|(index, value)| parameter(value, binary_type(index).copied())).collect();
        self.portals.insert(portal, (sql, parameters));
        let result_formats = fields.count().unwrap_or_default();
        self.result_reader.bind(&name, (0..result_formats).map_while(|_| fields.count()).collect());
        Some(())
    }

    /// Turns the statements since the last request into a request.
    fn finish_request(&mut self, ending: Ending) -> Request {
        (self.last_id, self.executions) = (self.last_id + 1, 0);
        self.pending.push_back((Some(self.last_id), ending));
        if self.batch.is_empty() {
            self.batch
                .push(Statement::named("Sync", if self.has_flushed_work { Kind::End } else { Kind::Setup }));
        }
        if let Ending::Flush(_) = ending {
            self.has_flushed_work |= self.batch.iter().any(|statement| statement.kind == Kind::Work);
        } else {
            self.has_flushed_work = false;
            self.boundaries.push((self.last_id, self.sent.len()));
        }
        self.activity.request(self.last_id, &mem::take(&mut self.batch))
    }

    fn decode_received(&mut self, chunk: &[u8], responses: &mut Vec<Response>) -> Result<(), Malformed> {
        self.received.extend(chunk);
        while self.negotiations > 0 && !self.received.is_empty() {
            self.negotiations -= 1;
            // Any other response starts encryption.
            if self.received.remove(0) != b'N' {
                return Err(Malformed);
            }
        }
        while let Some((kind, body)) = take(&mut self.received, true)? {
            responses.extend(self.omitted_responses(u64::MAX));
            let is_final = self.note_received(kind, &body).ok_or(Malformed)?;
            // No `ReadyForQuery` follows a `Flush`, so its response ends with its last result or an `ErrorResponse`.
            let ends_flush = matches!(
                self.pending.front(),
                Some(&(_, Ending::Flush(count))) if kind == b'E' || self.results.len() >= count
            );
            if is_final || ends_flush {
                self.is_skipping = ends_flush && kind == b'E';
                let results = mem::take(&mut self.results);
                let text = if results.is_empty() { "ready".to_owned() } else { results.join("; ") };
                // The body of `ReadyForQuery` is `T` in a transaction, and `E` in a failed one.
                let summary = Summary {
                    is_in_transaction: !is_final || matches!(body[..], [b'T' | b'E']),
                    ..mem::take(&mut self.summary)
                };
                let returned = self.returned.take().map(Arc::new);
                if let Some((Some(id), _)) = self.pending.pop_front() {
                    responses.push(Response {
                        id,
                        text: shorten(&text, WIDTH),
                        is_preliminary: false,
                        summary,
                        returned,
                    });
                }
            }
        }
        Ok(())
    }

    /// Adds a server's message to the current response. Returns `true` if it ends that, and `None` if it is malformed.
    fn note_received(&mut self, kind: u8, body: &[u8]) -> Option<bool> {
        match kind {
            // `ParameterDescription`. A client that leaves the types open may still send the values in binary form.
            b't' => {
                let mut fields = Fields(body);
                let types = (0..fields.count()?).map(|_| fields.i32()).collect::<Option<Vec<_>>>()?;
                let statement = self.prepared.get_mut(self.result_reader.statement());
                if let Some((_, known)) = statement.filter(|(_, known)| known.is_empty()) {
                    *known = types;
                }
            }
            // `RowDescription` and `DataRow`
            b'T' => self.result_reader.describe(Fields(body)),
            b'D' => {
                self.result_reader.add_row(Fields(body));
                if self.first_value.is_none() {
                    self.first_value = Fields(body).values()?.first().map(|&value| column(value));
                }
            }
            // `CommandComplete`
            b'C' => self.complete_statement(Some(Fields(body).string()?)),
            // `PortalSuspended`
            b's' => self.complete_statement(None),
            // `ErrorResponse`
            b'E' => {
                let severity = error_field(body, b'S');
                self.result_reader.finish();
                (self.first_value, self.summary.answer) = (None, Answer::Error);
                self.results.push(format!("{severity}: {}", error_field(body, b'M')));
                // The server closes the connection instead of becoming ready.
                return Some(matches!(severity.as_str(), "FATAL" | "PANIC"));
            }
            // `CopyInResponse` and `EmptyQueryResponse`
            b'G' => self.repeats_sync = matches!(self.pending.front(), Some((_, Ending::Sync))),
            b'I' => self.results.push("ready".to_owned()),
            _ => {}
        }
        Some(kind == b'Z')
    }

    /// Adds the result of a statement to the current response. `tag` is its command tag, such as `UPDATE 1`, or `None`
    /// if its portal has reached the client's row limit.
    fn complete_statement(&mut self, tag: Option<String>) {
        let is_suspended = tag.is_none();
        let tag = tag.unwrap_or_else(|| "first rows".to_owned());
        let count = tag.rsplit(' ').next().and_then(|last_word| last_word.parse().ok());
        match tag.split(' ').next() {
            Some("INSERT" | "UPDATE" | "DELETE" | "MERGE" | "COPY") => self.summary.add(count, None),
            // This is also the response to the `COMMIT` of a failed transaction.
            Some("ROLLBACK") => self.summary.answer = Answer::Error,
            _ if count.is_some() || is_suspended => self.summary.add(None, self.first_value.as_deref()),
            _ => {}
        }
        let result = self.result_reader.finish();
        if result.count > 0 || tag.starts_with("SELECT") {
            self.returned = Some(result);
        }
        let value = self.first_value.take().filter(|value| !value.is_empty());
        self.results.push(value.map_or(tag.clone(), |value| format!("{value} ({tag})")));
    }
}

pub(super) fn statements(text: &str, parameters: &[Option<String>]) -> Vec<Statement> {
    sql::statements(Dialect::Postgres, text, parameters)
}

/// Returns a value if it is printable UTF-8.
pub(super) fn as_text(value: &[u8]) -> Option<&str> {
    str::from_utf8(value).ok().filter(|text| !text.contains(char::is_control))
}

/// Returns a parameter as a literal, or `None` if it is in a binary form that is not known.
fn parameter(value: Option<&[u8]>, binary_type: Option<i32>) -> Option<String> {
    let Some(value) = value else { return Some("NULL".to_owned()) };
    match binary_type.and_then(|type_id| binary_value(value, type_id)) {
        Some(uuid) if binary_type == Some(UUID) => Some(format!("'{uuid}'")),
        None => Some(format!("'{}'", as_text(value)?.replace('\'', "''"))),
        number => number,
    }
}

/// Returns the text of a Boolean, a number or a UUID in binary form. `type_id` is the type's in `pg_type`.
pub(super) fn binary_value(value: &[u8], type_id: i32) -> Option<String> {
    Some(match type_id {
        16 => (value != [0]).to_string(),                              // bool
        20 => i64::from_be_bytes(value.try_into().ok()?).to_string(),  // int8
        21 => i16::from_be_bytes(value.try_into().ok()?).to_string(),  // int2
        23 => i32::from_be_bytes(value.try_into().ok()?).to_string(),  // int4
        701 => f64::from_be_bytes(value.try_into().ok()?).to_string(), // float8
        1700 => numeric(Fields(value))?,
        UUID => uuid(u128::from_be_bytes(value.try_into().ok()?)),
        _ => return None,
    })
}

/// Returns the text of a `numeric`, which is sent as groups of four digits. It is `None` for NaN and infinity.
fn numeric(mut fields: Fields) -> Option<String> {
    let (count, weight, sign, scale) =
        (fields.count()?, fields.count()? as i16, fields.count()?, fields.count()?);
    let groups: Vec<usize> = (0..count).map(|_| fields.count()).collect::<Option<_>>()?;
    // The weight is the power of 10,000 of the first group.
    let group = |power: i32| {
        let index = usize::try_from(i32::from(weight) - power).ok();
        format!("{:04}", index.and_then(|index| groups.get(index)).unwrap_or(&0))
    };
    let whole: String = (0..=i32::from(weight)).rev().map(group).collect();
    let fraction: String = (1..=scale.div_ceil(4) as i32).map(|place| group(-place)).collect();
    let sign = match sign {
        0 => "",
        0x4000 => "-",
        _ => return None,
    };
    let point = if scale > 0 { "." } else { "" };
    Some(format!("{sign}{:0>1}{point}{}", whole.trim_start_matches('0'), &fraction[..scale]))
}

/// Returns the text of a column. Of the binary forms, only a Boolean is recognisable without its type.
fn column(value: Option<&[u8]>) -> String {
    match value {
        None => "NULL",
        Some([0]) => "f",
        Some([1]) => "t",
        Some(value) => as_text(value).unwrap_or_default(),
    }
    .to_owned()
}

#[test]
fn a_binary_numeric_is_read_with_its_scale() {
    let read =
        |words: &[i16]| binary_value(&Vec::from_iter(words.iter().flat_map(|word| word.to_be_bytes())), 1700);
    assert_eq!(read(&[3, 1, 0, 2, 12, 345, 5000]).unwrap(), "120345.50");
    assert_eq!(read(&[1, -2, 0x4000, 5, 7000]).unwrap(), "-0.00007");
    assert_eq!(read(&[1, 1, 0, 0, 2]).unwrap(), "20000");
    assert_eq!(read(&[0, 0, 0, 0]).unwrap(), "0");
}
