//! A blocking connection that runs simple queries as the superuser.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::message::{Fields, error_field, frame, take};
use crate::wire::{connect, uninterrupted};

const PROTOCOL_3: i32 = 3 << 16;
const CLEARTEXT_PASSWORD: i32 = 3;

/// The columns of a row, as text. `NULL` is empty.
pub(crate) type Row = Vec<String>;

pub enum Failure {
    /// The connection is unusable.
    Broken,
    /// The server reported an error with this SQLSTATE and message.
    Refused(String, String),
}

pub struct Client {
    pub stream: TcpStream,
    received: Vec<u8>,
    /// The channel and payload of each notification so far.
    pub notifications: Vec<(String, String)>,
}

impl Client {
    pub(crate) fn connect(port: u16, password: &str) -> Option<Self> {
        Self::connect_to(port, password, "postgres")
    }

    pub fn connect_to(port: u16, password: &str, database: &str) -> Option<Self> {
        let stream = connect(port)?;
        let mut client = Self { stream, received: Vec::new(), notifications: Vec::new() };
        // These settings override any default that a client stores for the database or the role.
        let settings =
            b"user\0postgres\0application_name\0fencepost\0search_path\0pg_catalog\0TimeZone\0UTC\0\
            default_transaction_isolation\0read committed\0log_min_messages\0fatal\0database\0";
        // The startup message has no type byte, which is written as the type 0.
        client.send(0, &[&PROTOCOL_3.to_be_bytes()[..], settings, database.as_bytes(), b"\0\0"].concat())?;
        let (b'R', challenge) = client.receive()? else { return None };
        if Fields(&challenge).i32()? == CLEARTEXT_PASSWORD {
            client.send(b'p', format!("{password}\0").as_bytes())?;
        }
        client.results().ok().map(|_| client)
    }

    /// Runs the statements in one transaction, and returns the rows of all of them.
    pub fn query(&mut self, sql: &str) -> Result<Vec<Row>, Failure> {
        self.send(b'Q', format!("{sql}\0").as_bytes()).ok_or(Failure::Broken)?;
        self.results()
    }

    /// Reads `DataRow`, `ErrorResponse` and `NotificationResponse` messages up to the next `ReadyForQuery`.
    fn results(&mut self) -> Result<Vec<Row>, Failure> {
        let (mut rows, mut error) = (Vec::new(), None);
        let text = |value: Option<&[u8]>| String::from_utf8_lossy(value.unwrap_or_default()).into_owned();
        loop {
            match self.receive().ok_or(Failure::Broken)? {
                (b'D', body) => {
                    rows.push(Fields(&body).values().ok_or(Failure::Broken)?.into_iter().map(text).collect());
                }
                (b'E', body) => {
                    let (sqlstate, message) = (error_field(&body, b'C'), error_field(&body, b'M'));
                    error = Some(Failure::Refused(sqlstate, message));
                }
                (b'A', body) => {
                    let mut fields = Fields(&body);
                    let _sender = fields.i32();
                    self.notifications.extend(fields.string().zip(fields.string()));
                }
                (b'Z', _) => return error.map_or(Ok(rows), Err),
                _ => {}
            }
        }
    }

    fn send(&mut self, kind: u8, body: &[u8]) -> Option<()> {
        // A longer message would overflow its length field.
        i32::try_from(body.len() + 4).ok()?;
        self.stream.write_all(&frame(kind, body)).ok()
    }

    fn receive(&mut self) -> Option<(u8, Vec<u8>)> {
        let has_type = true;
        loop {
            if let Some(message) = take(&mut self.received, has_type).ok()? {
                return Some(message);
            }
            let mut chunk = [0; 4096];
            let length = uninterrupted(|| self.stream.read(&mut chunk)).ok().filter(|&length| length > 0)?;
            self.received.extend(&chunk[..length]);
        }
    }
}
