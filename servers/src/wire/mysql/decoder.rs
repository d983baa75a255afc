//! Pairs each command with its response.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use super::packet::capability::{DEPRECATE_EOF, OPAQUE, PROTOCOL_41, QUERY_ATTRIBUTES};
use super::packet::{Fields, Value, take};
use super::reply::{Expected, Reply, Table};
use crate::wire::returned::{Returned, UNREAD};
use crate::wire::sql::{Activity, Dialect, Kind, Statement, WIDTH, statements};
use crate::wire::{Answer, Decoder, Request, Response, Summary, shorten};

// The first byte of each command: `COM_QUIT`, `COM_QUERY` and so on.
pub(super) const QUIT: u64 = 0x01;
pub(super) const QUERY: u64 = 0x03;
const FIELD_LIST: u64 = 0x04;
const KILL: u64 = 0x0c;
const PING: u64 = 0x0e;
const CHANGE_USER: u64 = 0x11;
pub(super) const PREPARE: u64 = 0x16;
const EXECUTE: u64 = 0x17;
const SEND_LONG_DATA: u64 = 0x18;
const CLOSE: u64 = 0x19;
const FETCH: u64 = 0x1c;
const RESET_CONNECTION: u64 = 0x1f;

#[derive(Default)]
pub struct Connection {
    is_broken: bool,
    sent: Vec<u8>,
    received: Vec<u8>,
    /// The client's capabilities, once it has sent them.
    flags: Option<u64>,
    /// The prepared statements, by the server's identifier.
    prepared: HashMap<u64, Prepared>,
    activity: Activity,
    is_in_transaction: bool,
    last_id: u64,
    pending: VecDeque<Pending>,
}

struct Pending {
    /// `None` for the first login.
    id: Option<u64>,
    reply: Reply,
    /// The statement that the request prepares.
    sql: String,
}

struct Prepared {
    sql: String,
    parameters: u64,
    /// A client need send the types of the parameters only once.
    types: Vec<u64>,
}

impl Decoder for Connection {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut requests = Vec::new();
        self.is_broken = self.is_broken || self.decode_sent(chunk, &mut requests).is_none();
        requests
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        self.is_broken = self.is_broken || self.decode_received(chunk, &mut responses).is_none();
        responses
    }
}

impl Connection {
    fn has(&self, flag: u64) -> bool {
        self.flags.is_some_and(|flags| flags & flag != 0)
    }

    fn decode_sent(&mut self, chunk: &[u8], requests: &mut Vec<Request>) -> Option<()> {
        self.sent.extend(chunk);
        while let Some((sequence, payload)) = take(&mut self.sent) {
            let mut fields = Fields(&payload);
            if self.flags.is_none() {
                // The first packet is the login. An encrypted or compressed connection cannot be decoded.
                let flags = fields.int(4)?;
                if flags & OPAQUE != 0 || flags & PROTOCOL_41 == 0 {
                    return None;
                }
                self.flags = Some(flags);
                let reply = Reply::new(Expected::Login, false, false);
                self.pending.push_back(Pending { id: None, reply, sql: String::new() });
            } else if sequence == 0 {
                // Only the first packet of a sequence is a command. Others continue an authentication, or carry a file.
                match fields.int(1)? {
                    // The server does not respond to these three.
                    QUIT | SEND_LONG_DATA => {}
                    CLOSE => _ = self.prepared.remove(&fields.int(4)?),
                    command => requests.push(self.request(command, fields)?),
                }
            }
        }
        Some(())
    }

    fn request(&mut self, command: u64, fields: Fields) -> Option<Request> {
        let named = |name, kind| vec![Statement::named(name, kind)];
        let sql = if command == PREPARE { Fields(fields.0).rest() } else { String::new() };
        let (expected, mut batch) = match command {
            QUERY => (Expected::Result, self.query(fields)?),
            EXECUTE => (Expected::Result, self.execute(fields)?),
            PREPARE => (Expected::Prepared, named("COM_STMT_PREPARE", Kind::Setup)),
            FETCH => (Expected::Rows, named("COM_STMT_FETCH", Kind::Work)),
            FIELD_LIST => (Expected::Rows, named("COM_FIELD_LIST", Kind::Setup)),
            KILL => (Expected::Result, named("COM_PROCESS_KILL", Kind::Work)),
            // Like a ping, these two matter once the session can have a lock: they release it.
            CHANGE_USER => (Expected::Login, named("COM_CHANGE_USER", Kind::Ping)),
            RESET_CONNECTION => (Expected::Result, named("COM_RESET_CONNECTION", Kind::Ping)),
            PING => (Expected::Result, named("COM_PING", Kind::Ping)),
            _ => (Expected::Ignored(1), named("another command", Kind::Setup)),
        };
        // JDBC code often ends a transaction by turning autocommit on again.
        for statement in &mut batch {
            if self.is_in_transaction
                && statement.kind == Kind::Setup
                && statement.signature.to_lowercase().contains("autocommit =")
            {
                statement.kind = Kind::End;
            }
        }
        self.last_id += 1;
        let reply = Reply::new(expected, !self.has(DEPRECATE_EOF), command != QUERY);
        self.pending.push_back(Pending { id: Some(self.last_id), reply, sql });
        Some(self.activity.request(self.last_id, &batch))
    }

    /// Reads the statements of a `COM_QUERY`, after skipping its attributes.
    fn query(&self, mut fields: Fields) -> Option<Vec<Statement>> {
        if self.has(QUERY_ATTRIBUTES) {
            let (attributes, _sets) = (fields.count()?, fields.count()?);
            parameters(&mut fields, attributes, &mut Vec::new(), true)?;
        }
        Some(statements(Dialect::Mysql, &fields.rest(), &[]))
    }

    /// Reads a `COM_STMT_EXECUTE`, and returns its statement with the values of the parameters.
    fn execute(&mut self, mut fields: Fields) -> Option<Vec<Statement>> {
        let has_names = self.has(QUERY_ATTRIBUTES);
        let Some(prepared) = self.prepared.get_mut(&fields.int(4)?) else {
            return Some(vec![Statement::named("COM_STMT_EXECUTE", Kind::Work)]);
        };
        // The cursor flags and the iteration count.
        fields.bytes(5)?;
        let count = if has_names { fields.count().unwrap_or(0) } else { prepared.parameters };
        // The values are only shown, and one that was sent in advance leaves the others unreadable.
        let values = parameters(&mut fields, count, &mut prepared.types, has_names).unwrap_or_default();
        Some(statements(Dialect::Mysql, &prepared.sql, &values))
    }

    fn decode_received(&mut self, chunk: &[u8], responses: &mut Vec<Response>) -> Option<()> {
        self.received.extend(chunk);
        while let Some((_, payload)) = take(&mut self.received) {
            // The greeting has no request, and neither has the error before an idle session is closed.
            let Some(pending) = self.pending.front_mut() else { continue };
            if !pending.reply.add(&payload)? {
                continue;
            }
            let Pending { id, reply, sql } = self.pending.pop_front()?;
            self.is_in_transaction = reply.is_in_transaction.unwrap_or(self.is_in_transaction);
            if let Some((statement, parameters)) = reply.prepared {
                self.prepared.insert(statement, Prepared { sql, parameters, types: Vec::new() });
            }
            let summary = Summary { is_in_transaction: self.is_in_transaction, ..summarise(&reply) };
            responses.extend(id.map(|id| Response {
                id,
                text: describe(&reply),
                is_preliminary: false,
                summary,
                returned: returned(&reply).map(Arc::new),
            }));
        }
        Some(())
    }
}

/// Reads the parameters of a prepared statement or the attributes of a query, as literals.
fn parameters(
    fields: &mut Fields,
    count: u64,
    types: &mut Vec<u64>,
    has_names: bool,
) -> Option<Vec<Option<String>>> {
    if count == 0 {
        return Some(Vec::new());
    }
    let nulls = fields.bytes(count.div_ceil(8))?;
    // This flag says that the types follow. Otherwise, those of the last execution apply.
    if fields.int(1)? == 1 {
        let mut kind = || fields.int(2).filter(|_| !has_names || fields.string().is_some());
        *types = (0..count).map(|_| kind()).collect::<Option<_>>()?;
    }
    // The low byte of a type is its code, and the highest bit marks an unsigned integer.
    let value = |(index, kind): (usize, &u64)| match nulls.get(index / 8)? >> (index % 8) & 1 {
        1 => Some(Value::Null.into_literal()),
        _ => fields.binary_value(kind & 0xff, kind & 0x8000 != 0).map(Value::into_literal),
    };
    types.iter().enumerate().map(value).collect()
}

fn summarise(reply: &Reply) -> Summary {
    let mut summary = Summary::default();
    for table in &reply.tables {
        let first_value = table.rows.first().and_then(|row| row.first());
        summary.add(table.matched.or(table.affected), first_value.map(String::as_str));
    }
    if reply.error.is_some() { Summary { answer: Answer::Error, ..summary } } else { summary }
}

/// Returns the last result that has columns.
fn returned(reply: &Reply) -> Option<Returned> {
    let table = reply.tables.iter().rfind(|table| !table.columns.is_empty())?;
    let columns = table.columns.iter().map(|column| column.name.clone()).collect();
    let mut returned = Returned { columns, ..Returned::default() };
    table.rows.iter().for_each(|row| returned.add(|| row.clone()));
    Some(returned)
}

/// Returns the short form of a response: the row count or first value of each result, and the error.
fn describe(reply: &Reply) -> String {
    let rows = |count: u64| format!("{count} row{}", if count == 1 { "" } else { "s" });
    let result = |table: &Table| {
        if let Some(written) = table.matched.or(table.affected) {
            return format!("OK, {}", rows(written));
        }
        let count = rows(table.rows.len() as u64);
        match table.rows.first().and_then(|row| row.first()) {
            Some(value) if !value.is_empty() && value != UNREAD => format!("{value} ({count})"),
            _ => count,
        }
    };
    let error = reply.error.iter().map(|(code, message)| format!("ERROR {code}: {message}"));
    let parts: Vec<_> = reply.tables.iter().map(result).chain(error).collect();
    if parts.is_empty() { "OK".to_owned() } else { shorten(&parts.join("; "), WIDTH) }
}
