//! Reads the keys and their leases through the JSON gateway.

use std::collections::HashMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::message::Message;
use crate::wire::http::Parser;
use crate::wire::{Record, Snapshot, connect, uninterrupted};

/// The time for which a lease's remaining time is cached. Each query costs a round trip to the leader.
const LEASE_QUERY_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Reader {
    port: u16,
    lock: Option<String>,
    client: Option<Client>,
    leases: HashMap<i64, Lease>,
}

#[derive(Clone, Copy)]
struct Lease {
    queried: Instant,
    earliest_end: Instant,
}

impl Reader {
    pub(super) fn new(port: u16, lock: Option<&str>) -> Self {
        Self { port, lock: lock.map(str::to_owned), client: None, leases: HashMap::new() }
    }

    pub(super) fn read(&mut self) -> Option<Snapshot> {
        // A kept connection may predate a restart.
        self.client
            .take()
            .and_then(|kept| self.read_with(kept))
            .or_else(|| self.read_with(Client::connect(self.port)?))
    }

    /// Deletes a key through the connection of the last read.
    pub(super) fn remove(&mut self, key: &str) -> Option<()> {
        self.client.as_mut()?.post("kv/deleterange", &json!({ "key": STANDARD.encode(key) })).map(drop)
    }

    /// Reads all keys. The client is kept for the next read only if this one succeeds.
    fn read_with(&mut self, mut client: Client) -> Option<Snapshot> {
        // From key `\0` to `\0` means all keys. The read is linearizable, so it includes writes through other members.
        let range = client.post("kv/range", &json!({ "key": "AA==", "range_end": "AA==" }))?;
        let mut snapshot = Snapshot::new();
        for pair in range["kvs"].as_array().into_iter().flatten().map(Message::Json) {
            let (key, value) = (pair.text((1, "key")), pair.text((5, "value")));
            if self.lock.as_ref().is_some_and(|lock| !key.contains(lock) && !value.contains(lock)) {
                continue;
            }
            let (created, modified) =
                (pair.integer((2, "create_revision")), pair.integer((3, "mod_revision")));
            let value = format!("{value:?}, created at revision {created}, modified at {modified}");
            let mut record = Record { value, ..Record::default() };
            let lease = pair.integer((6, "lease"));
            if lease != 0 {
                record.value += &format!(", lease {lease:x}");
                let end = self.earliest_end(&mut client, lease)?;
                record.remaining = Some(end.saturating_duration_since(Instant::now()));
            }
            snapshot.insert(key, record);
        }
        self.client = Some(client);
        Some(snapshot)
    }

    /// Returns a time before which a lease cannot expire. It stays true, because renewals and elections only extend it.
    fn earliest_end(&mut self, client: &mut Client, id: i64) -> Option<Instant> {
        let (now, known) = (Instant::now(), self.leases.get(&id).copied());
        if let Some(lease) = known.filter(|lease| now < lease.queried + LEASE_QUERY_INTERVAL) {
            return Some(lease.earliest_end);
        }
        // etcd rounds the time down to whole seconds. It is negative once the lease has expired.
        let response = client.post("lease/timetolive", &json!({ "ID": id.to_string() }))?;
        let seconds = Message::Json(&response).integer((3, "TTL")).try_into().unwrap_or(0);
        let earliest_end =
            (now + Duration::from_secs(seconds)).max(known.map_or(now, |lease| lease.earliest_end));
        self.leases.insert(id, Lease { queried: now, earliest_end });
        Some(earliest_end)
    }
}

struct Client {
    stream: TcpStream,
    parser: Parser,
}

impl Client {
    fn connect(port: u16) -> Option<Self> {
        Some(Self { stream: connect(port)?, parser: Parser::of_streams() })
    }

    /// Calls a method. Returns `None` unless it succeeds, which the response shows by its `header`.
    fn post(&mut self, path: &str, body: &Value) -> Option<Value> {
        let body = body.to_string();
        let head =
            format!("POST /v3/{path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {}\r\n\r\n", body.len());
        self.stream.write_all((head + &body).as_bytes()).ok()?;
        let (mut chunk, mut responses) = ([0; 4096], Vec::new());
        while responses.is_empty() {
            let length = uninterrupted(|| self.stream.read(&mut chunk)).ok().filter(|&length| length > 0)?;
            self.parser.parse(&chunk[..length], &mut responses)?;
        }
        responses.pop().map(|response| response.body).filter(|body| body["header"].is_object())
    }
}
