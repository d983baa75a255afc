//! Assembles the packets of one MySQL response. They have no types, so each is read by what must come next.

use super::packet::{CONTINUED, Fields, Value};

// The flags of the server's status.
const IN_TRANSACTION: u64 = 1;
const MORE_RESULTS: u64 = 1 << 3;
const CURSOR_EXISTS: u64 = 1 << 6;

// The flags of a column.
const PRIMARY_KEY: u64 = 1 << 1;
const UNSIGNED: u64 = 1 << 5;

// The first bytes that mark a packet's kind.
const OK: u8 = 0;
const LOCAL_FILE: u8 = 0xfb;
const EOF: u8 = 0xfe;
const ERROR: u8 = 0xff;

/// The next packet of a response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Expected {
    /// Any part of an authentication.
    Login,
    /// The first packet of a statement's result.
    Result,
    /// The identifier of a new prepared statement.
    Prepared,
    /// This many packets that say nothing of interest, and end the response.
    Ignored(u64),
    /// This many definitions of columns.
    Columns(u64),
    EndOfColumns,
    Rows,
    /// The response is complete.
    Nothing,
}

/// The result of one statement.
#[derive(Debug, Default)]
pub struct Table {
    pub columns: Vec<Column>,
    /// The values as text.
    pub rows: Vec<Vec<String>>,
    /// The row count of a statement that returns no rows.
    pub affected: Option<u64>,
    /// The rows that an `UPDATE` matched. Most clients' row counts leave out those that already had the new values.
    pub(super) matched: Option<u64>,
}

#[derive(Debug)]
pub struct Column {
    pub name: String,
    kind: u64,
    flags: u64,
}

impl Column {
    /// Returns `true` if the column is part of the primary key. Without one, MySQL marks the first unique index that
    /// cannot be `NULL`.
    pub(super) fn is_key(&self) -> bool {
        self.flags & PRIMARY_KEY != 0
    }

    fn parse(mut fields: Fields) -> Option<Self> {
        // The catalogue, the database, two names of the table and two of the column.
        let mut names: Vec<_> = (0..6).map(|_| fields.string()).collect::<Option<_>>()?;
        // The length of the fixed fields, the character set and the column's length.
        fields.bytes(7)?;
        Some(Self { name: names.swap_remove(4), kind: fields.int(1)?, flags: fields.int(2)? })
    }
}

/// A response, as far as it has arrived.
pub(super) struct Reply {
    expected: Expected,
    /// Whether the client gets `EOF` packets after definitions and rows.
    has_eof: bool,
    /// Whether rows are in the binary format of prepared statements.
    is_binary: bool,
    current: Table,
    pub(super) tables: Vec<Table>,
    /// The code and message of the error that ended the response.
    pub(super) error: Option<(u64, String)>,
    /// The identifier of a new prepared statement, and the number of its parameters.
    pub(super) prepared: Option<(u64, u64)>,
    /// Whether a transaction is open afterwards, if the response says so.
    pub(super) is_in_transaction: Option<bool>,
}

impl Reply {
    pub(super) fn new(expected: Expected, has_eof: bool, is_binary: bool) -> Self {
        let (current, tables) = (Table::default(), Vec::new());
        Self {
            expected,
            has_eof,
            is_binary,
            current,
            tables,
            error: None,
            prepared: None,
            is_in_transaction: None,
        }
    }

    /// Returns `true` if the packet ends the response, and `None` if it is malformed.
    pub(super) fn add(&mut self, payload: &[u8]) -> Option<bool> {
        use Expected::{Columns, EndOfColumns, Ignored, Login, Nothing, Prepared, Result, Rows};
        let (&first, rest) = payload.split_first()?;
        let (mut whole, mut rest) = (Fields(payload), Fields(rest));
        self.expected = match (self.expected, first) {
            (_, ERROR) => {
                let code = rest.int(2)?;
                // The SQLSTATE is missing before the handshake.
                rest.bytes(if rest.0.starts_with(b"#") { 6 } else { 0 })?;
                self.error = Some((code, rest.rest()));
                Nothing
            }
            (Login, OK) | (Ignored(..=1) | Nothing, _) => Nothing,
            (Login, _) => Login,
            (Ignored(left), _) => Ignored(left - 1),
            (Prepared, _) => {
                let (id, columns, parameters) = (rest.int(4)?, rest.int(2)?, rest.int(2)?);
                self.prepared = Some((id, parameters));
                let packets = |count: u64| count + u64::from(self.has_eof && count > 0);
                match packets(columns) + packets(parameters) {
                    0 => Nothing,
                    definitions => Ignored(definitions),
                }
            }
            (Result, OK) => {
                self.current.affected = Some(Fields(rest.0).count()?);
                let information = Fields(rest.0).rest();
                let matched =
                    information.split_once("Rows matched: ").and_then(|(_, after)| after.split(' ').next());
                self.current.matched = matched.and_then(|digits| digits.parse().ok());
                self.finish(status(rest, false)?)
            }
            // The server asks for a local file, and responds once it has it.
            (Result, LOCAL_FILE) => Result,
            (Result, _) => Columns(whole.count()?),
            (Columns(left), _) => {
                self.current.columns.push(Column::parse(whole)?);
                match left {
                    2.. => Columns(left - 1),
                    _ if self.has_eof => EndOfColumns,
                    _ => Rows,
                }
            }
            (EndOfColumns, _) => match status(rest, true)? {
                // The rows of a cursor are fetched by separate commands.
                status if status & CURSOR_EXISTS != 0 => self.finish(status),
                _ => Rows,
            },
            // A row can begin with the same byte, but only if it fills its packet.
            (Rows, EOF) if payload.len() < CONTINUED => self.finish(status(rest, self.has_eof)?),
            (Rows, _) => {
                let row = if self.is_binary { self.binary_row(rest)? } else { self.text_row(whole)? };
                self.current.rows.push(row.into_iter().map(Value::into_text).collect());
                Rows
            }
        };
        Some(self.expected == Nothing)
    }

    /// Ends the result of one statement.
    fn finish(&mut self, status: u64) -> Expected {
        self.tables.push(std::mem::take(&mut self.current));
        self.is_in_transaction = Some(status & IN_TRANSACTION != 0);
        if status & MORE_RESULTS == 0 { Expected::Nothing } else { Expected::Result }
    }

    fn text_row(&self, mut fields: Fields) -> Option<Vec<Value>> {
        self.current.columns.iter().map(|_| fields.text_value()).collect()
    }

    fn binary_row(&self, mut fields: Fields) -> Option<Vec<Value>> {
        let columns = &self.current.columns;
        // The rows of a cursor come without their columns.
        if columns.is_empty() {
            return Some(Vec::new());
        }
        let nulls = fields.bytes((columns.len() as u64 + 2).div_ceil(8))?;
        // The bitmap of nulls starts at its third bit.
        let value = |(bit, column): (usize, &Column)| match nulls[bit / 8] >> (bit % 8) & 1 {
            1 => Some(Value::Null),
            _ => fields.binary_value(column.kind, column.flags & UNSIGNED != 0),
        };
        (2..).zip(columns).map(value).collect()
    }
}

/// Reads the server's status from an `EOF` or `OK` packet, after its first byte.
fn status(mut fields: Fields, is_eof: bool) -> Option<u64> {
    if is_eof {
        // The number of warnings.
        fields.int(2)?;
    } else {
        // The affected rows and the last inserted ID.
        fields.count().and_then(|_| fields.count())?;
    }
    fields.int(2)
}
