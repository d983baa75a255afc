//! Reads the tree of znodes through a session of its own.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use super::packet::{DELETE, Fields, GET_CHILDREN, GET_DATA, NO_NODE, sized, take};
use super::{Deadlines, RESERVED};
use crate::process::lock;
use crate::wire::{Record, Snapshot, connect, uninterrupted};

const SESSION_TIMEOUT_MS: i32 = 60_000;
const NO_WATCH: &[u8] = &[0];
const ANY_VERSION: i32 = -1;
/// The offset of `ephemeralOwner` in a znode's `Stat`.
const OWNER_OFFSET: usize = 44;

pub(super) struct Reader {
    port: u16,
    client: Option<Client>,
    deadlines: Deadlines,
}

impl Reader {
    pub(super) fn new(port: u16, deadlines: Deadlines) -> Self {
        Self { port, client: None, deadlines }
    }

    pub(super) fn read(&mut self) -> Option<Snapshot> {
        // A kept connection may predate a restart.
        self.client
            .take()
            .and_then(|kept| self.read_with(kept))
            .or_else(|| self.read_with(Client::connect(self.port)?))
    }

    /// Deletes a znode through the connection of the last read.
    pub(super) fn remove(&mut self, path: &str) -> Option<()> {
        self.client.as_mut()?.call(DELETE, path, &ANY_VERSION.to_be_bytes()).map(drop)
    }

    /// Walks the tree. The client is kept for the next read only if this one succeeds.
    fn read_with(&mut self, mut client: Client) -> Option<Snapshot> {
        let (mut snapshot, mut unread) = (Snapshot::new(), client.children("/")?);
        unread.retain(|path| path != RESERVED);
        while let Some(path) = unread.pop() {
            let body = client.call(GET_DATA, &path, NO_WATCH)?;
            let Some(record) = self.record(Fields(&body)) else { continue };
            // Only an ephemeral znode has an expiry, and it cannot have children.
            if record.remaining.is_none() {
                unread.extend(client.children(&path)?);
            }
            snapshot.insert(path, record);
        }
        self.client = Some(client);
        Some(snapshot)
    }

    /// Converts the response to `getData`. Returns `None` if the znode is gone.
    fn record(&self, mut fields: Fields) -> Option<Record> {
        let data = fields.bytes()?.escape_ascii();
        let owner = Fields(fields.0.get(OWNER_OFFSET..)?).long()?;
        let (_created, modified) = (fields.long()?, fields.long()?);
        let left = lock(&self.deadlines).get(&owner).map(|end| end.saturating_duration_since(Instant::now()));
        // The owner of a persistent znode is 0. A session that no decoder has seen may expire at any time.
        let remaining = (owner != 0).then(|| left.unwrap_or_default());
        Some(Record { value: format!("{data}, written at zxid {modified}"), remaining, ..Record::default() })
    }
}

struct Client(TcpStream);

impl Client {
    fn connect(port: u16) -> Option<Self> {
        let mut client = Self(connect(port)?);
        // The protocol's version and the last zxid, the timeout, and an empty session with its password.
        client.exchange(
            &[&[0; 12][..], &SESSION_TIMEOUT_MS.to_be_bytes(), &[0; 8], &sized(&[0; 16])[..]].concat(),
        )?;
        Some(client)
    }

    fn children(&mut self, path: &str) -> Option<Vec<String>> {
        let body = self.call(GET_CHILDREN, path, NO_WATCH)?;
        let (mut fields, parent) = (Fields(&body), path.trim_end_matches('/'));
        (0..fields.int().unwrap_or(0)).map(|_| Some(format!("{parent}/{}", fields.string()?))).collect()
    }

    /// Returns the body of the response, which is empty if the znode is gone.
    fn call(&mut self, code: i32, path: &str, rest: &[u8]) -> Option<Vec<u8>> {
        let header = [1, code].map(i32::to_be_bytes).concat();
        let response = self.exchange(&[&header, &sized(path.as_bytes()), rest].concat())?;
        let mut fields = Fields(&response);
        matches!(fields.header()?, (_, 0 | NO_NODE)).then(|| fields.0.to_vec())
    }

    fn exchange(&mut self, packet: &[u8]) -> Option<Vec<u8>> {
        self.0.write_all(&sized(packet)).ok()?;
        let (mut bytes, mut chunk) = (Vec::new(), [0; 4096]);
        loop {
            let length = uninterrupted(|| self.0.read(&mut chunk)).ok().filter(|length| *length > 0)?;
            bytes.extend(&chunk[..length]);
            if let Some(packet) = take(&mut bytes) {
                return Some(packet);
            }
        }
    }
}
