//! Reads and removes the keys of Redis and Valkey servers, and decodes their protocol, RESP.

mod decoder;
mod frame;
mod monitor;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use super::{Decoder, Record, Request, Snapshot, Wire, connect, uninterrupted};
use crate::process::lock;
pub use decoder::{READS, Resp};
pub use frame::Frame;
pub use monitor::Monitor;

/// A script that returns the name, value, time to live and deadline of each record whose key matches `ARGV[1]`, in
/// every database. A script is atomic, so all records are from one instant. A member of a collection is a record of
/// its own, because several clients may share the key.
///
/// With `ARGV[2]`, it also removes the record of that name. The two `pcall`s are needed because a cluster has only
/// one database, and Redis 6 has no `PEXPIRETIME`.
const READ_KEYS: &str = "
local records = {}
for db = 0, 15 do
    if redis.pcall('select', db).err then break end
    for _, key in ipairs(redis.call('keys', ARGV[1])) do
        local kind, ttl, deadline = redis.call('type', key).ok, redis.call('pttl', key), redis.pcall('pexpiretime', key)
        if type(deadline) ~= 'number' then
            local now = redis.call('time')
            deadline = ttl < 0 and -1 or now[1] * 1000 + math.floor(now[2] / 1000) + ttl
        end
        local function add(member, value)
            local name = (db > 0 and 'db' .. db .. ' ' or '') .. key .. (member and ' ' .. member or '')
            records[#records + 1] = {name, value, ttl, deadline}
            if name ~= ARGV[2] then return
            elseif not member then redis.call('del', key)
            elseif kind == 'list' then redis.call('lrem', key, 0, member)
            else redis.call(({hash = 'hdel', zset = 'zrem', set = 'srem'})[kind], key, member) end
        end
        local function add_all(items, step)
            for i = 1, #items, step do add(items[i], step == 2 and items[i + 1] or '') end
        end
        if kind == 'string' then add(nil, redis.call('get', key))
        elseif kind == 'hash' then add_all(redis.call('hgetall', key), 2)
        elseif kind == 'zset' then add_all(redis.call('zrange', key, 0, -1, 'withscores'), 2)
        elseif kind == 'set' then add_all(redis.call('smembers', key), 1)
        elseif kind == 'list' then add_all(redis.call('lrange', key, 0, -1), 1)
        elseif kind ~= 'none' then add(nil, redis.sha1hex(redis.call('dump', key))) end
    end
end
return records";

/// A script that deletes every key that has an expiry.
const EXPIRE_ALL: &str = "
for db = 0, 15 do
    if redis.pcall('select', db).err then break end
    for _, key in ipairs(redis.call('keys', '*')) do
        if redis.call('pttl', key) >= 0 then redis.call('del', key) end
    end
end
return 0";

pub struct Redis {
    /// The port of each node, and the open connection to it.
    nodes: Vec<(u16, Mutex<Option<TcpStream>>)>,
    /// One for each node. There are none if other runs share the servers, because a monitor would record their
    /// scripts too.
    monitors: Vec<Mutex<Monitor>>,
    /// The glob pattern of the keys to read.
    pattern: String,
    /// The hash slots of each primary of a cluster. These are the first nodes.
    shards: Vec<Range<u16>>,
}

impl Redis {
    /// With a `lock`, reads only the keys that contain its name.
    pub fn new(ports: impl Iterator<Item = u16>, lock: Option<&str>) -> Self {
        let pattern = lock.map_or_else(|| "*".to_owned(), |name| format!("*{name}*"));
        let nodes = Vec::from_iter(ports.map(|port| (port, Mutex::default())));
        let monitors = match lock {
            None => nodes.iter().map(|(port, _)| Mutex::new(Monitor::new(*port))).collect(),
            Some(_) => Vec::new(),
        };
        Self { nodes, monitors, pattern, shards: Vec::new() }
    }

    /// Treats the nodes as a cluster, whose slots stay where they are.
    pub(crate) fn sharded(self, shards: Vec<Range<u16>>) -> Self {
        Self { shards, ..self }
    }

    /// Returns the nodes that hold the keys of a store: all primaries of a cluster, or else the node itself.
    fn nodes_of(&self, store: usize) -> Range<usize> {
        if self.has_one_store() { 0..self.shards.len() } else { store..store + 1 }
    }

    fn read_node(&self, node: usize) -> Option<Snapshot> {
        let Frame::List(records) = self.call(node, &["EVAL", READ_KEYS, "0", &self.pattern])? else {
            return None;
        };
        records.iter().map(record).collect()
    }

    /// Runs a command on a node, past the proxies. Returns `None` if the node does not respond.
    pub fn call(&self, node: usize, arguments: &[&str]) -> Option<Frame> {
        let (port, connection) = &self.nodes[node];
        let mut connection = lock(connection);
        // The open connection is useless after a restart.
        let reused = connection.take().and_then(|stream| exchange(stream, arguments));
        let (stream, response) = reused.or_else(|| exchange(connect(*port)?, arguments))?;
        *connection = Some(stream);
        Some(response)
    }
}

impl Wire for Redis {
    fn decoder(&self, node: usize) -> Box<dyn Decoder> {
        Box::new(decoder::Resp::serving(self.shards.get(node).cloned()))
    }

    fn read(&self, node: usize) -> Option<Snapshot> {
        let parts: Vec<_> = self.nodes_of(node).map(|node| self.read_node(node)).collect::<Option<_>>()?;
        Some(parts.into_iter().flatten().collect())
    }

    fn remove(&self, node: usize, name: &str) {
        for node in self.nodes_of(node) {
            self.call(node, &["EVAL", READ_KEYS, "0", &self.pattern, name]);
        }
    }

    fn record_scripts(&self, node: usize) {
        if let Some(monitor) = self.monitors.get(node) {
            lock(monitor).start();
        }
    }

    fn script_commands(&self, node: usize) -> Option<Vec<Request>> {
        lock(self.monitors.get(node)?).stop()
    }

    fn has_one_store(&self) -> bool {
        !self.shards.is_empty()
    }

    fn expire_all(&self, node: usize) -> bool {
        matches!(self.call(node, &["EVAL", EXPIRE_ALL, "0"]), Some(Frame::Number(_)))
    }

    fn refuse_writes(&self, node: usize, refuses: bool) -> bool {
        // An audit's servers have no replicas, so a node that requires one refuses every write.
        let command = ["CONFIG", "SET", "min-replicas-to-write", if refuses { "1" } else { "0" }];
        matches!(self.call(node, &command), Some(Frame::Text(_)))
    }

    fn flush_scripts(&self, node: usize) -> bool {
        matches!(self.call(node, &["SCRIPT", "FLUSH"]), Some(Frame::Text(_)))
    }
}

/// Converts an element of the result of [`READ_KEYS`]. A negative time means that the key has no expiry.
fn record(frame: &Frame) -> Option<(String, Record)> {
    let Frame::List(fields) = frame else { return None };
    let [Frame::Text(name), Frame::Text(value), Frame::Number(ttl_ms), Frame::Number(deadline_ms)] =
        &fields[..]
    else {
        return None;
    };
    let record = Record {
        value: value.clone(),
        deadline_ms: (*deadline_ms >= 0).then_some(*deadline_ms),
        remaining: u64::try_from(*ttl_ms).ok().map(Duration::from_millis),
        session: None,
    };
    Some((name.clone(), record))
}

/// Sends a command and reads its response. Returns the stream for reuse, unless it has failed.
fn exchange(mut stream: TcpStream, arguments: &[&str]) -> Option<(TcpStream, Frame)> {
    let body: String =
        arguments.iter().map(|argument| format!("${}\r\n{argument}\r\n", argument.len())).collect();
    stream.write_all(format!("*{}\r\n{body}", arguments.len()).as_bytes()).ok()?;
    let (mut bytes, mut chunk) = (Vec::new(), [0; 4096]);
    loop {
        let length = uninterrupted(|| stream.read(&mut chunk)).ok().filter(|length| *length > 0)?;
        bytes.extend(&chunk[..length]);
        if let Some(frame) = Frame::take(&mut bytes).ok()? {
            return Some((stream, frame));
        }
    }
}
