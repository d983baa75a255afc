//! A blocking connection that runs text queries as a user without a password.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::DATABASE;
use super::packet::capability::{
    FOUND_ROWS, MULTI_STATEMENTS, PLUGIN_AUTH, PROTOCOL_41, SECURE_CONNECTION, WITH_DATABASE,
};
use super::packet::{frame, take};
use super::reply::{Expected, Reply, Table};
use crate::wire::{connect, uninterrupted};

const UTF8MB4: u8 = 45;
const COM_QUERY: u8 = 3;

#[derive(Debug, PartialEq, Eq)]
pub enum Failure {
    /// The connection is unusable.
    Broken,
    /// The server reported an error with this code and message.
    Refused(u64, String),
}

pub struct Client {
    pub stream: TcpStream,
    received: Vec<u8>,
}

impl Client {
    /// Connects with `CLIENT_FOUND_ROWS`, so that an `UPDATE` counts the rows that it matches.
    pub fn connect(port: u16, user: &str) -> Option<Self> {
        let mut client = Self { stream: connect(port)?, received: Vec::new() };
        let _greeting = client.packet()?;
        let flags =
            FOUND_ROWS | WITH_DATABASE | PROTOCOL_41 | SECURE_CONNECTION | MULTI_STATEMENTS | PLUGIN_AUTH;
        let names = format!("{user}\0\0{DATABASE}\0caching_sha2_password\0");
        // The capabilities, a maximum packet size of 16 MiB, the character set, a filler, and the names.
        let login = [&flags.to_le_bytes()[..4], &[0, 0, 0, 1, UTF8MB4], &[0; 23], names.as_bytes()];
        client.write(1, &login.concat())?;
        client.reply(Expected::Login).ok().map(|_| client)
    }

    /// Runs statements, and returns the result of the last.
    pub fn query(&mut self, sql: &str) -> Result<Table, Failure> {
        self.send(sql)?;
        self.receive()
    }

    pub fn send(&mut self, sql: impl AsRef<[u8]>) -> Result<(), Failure> {
        self.write(0, &[&[COM_QUERY], sql.as_ref()].concat()).ok_or(Failure::Broken)
    }

    pub fn receive(&mut self) -> Result<Table, Failure> {
        self.reply(Expected::Result)?.tables.pop().ok_or(Failure::Broken)
    }

    fn reply(&mut self, expected: Expected) -> Result<Reply, Failure> {
        let mut reply = Reply::new(expected, true, false);
        while !self.packet().and_then(|payload| reply.add(&payload)).ok_or(Failure::Broken)? {}
        reply.error.take().map_or(Ok(reply), |(code, message)| Err(Failure::Refused(code, message)))
    }

    fn write(&mut self, sequence: u8, payload: &[u8]) -> Option<()> {
        self.stream.write_all(&frame(sequence, payload, &[])).ok()
    }

    fn packet(&mut self) -> Option<Vec<u8>> {
        loop {
            if let Some((_, payload)) = take(&mut self.received) {
                return Some(payload);
            }
            let mut chunk = [0; 4096];
            let length = uninterrupted(|| self.stream.read(&mut chunk)).ok().filter(|&length| length > 0)?;
            self.received.extend(&chunk[..length]);
        }
    }
}
