//! Decodes the traffic between a client and a server, and reads the server's state.
//!
//! Each server's module implements [`Wire`], which a tap uses to read the state, and [`Decoder`], which turns
//! the bytes that a proxy forwards into [`Request`]s and [`Response`]s. The SQL servers also have an [`Editor`].

#[cfg(test)]
mod capture;
mod etcd;
pub mod http;
pub mod mysql;
pub mod postgres;
pub mod redis;
pub mod returned;
pub mod sql;
mod zookeeper;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use fencepost_input::escape::shorten;
use serde::{Deserialize, Serialize};

pub use etcd::Etcd;
pub use mysql::Mysql;
pub use postgres::Postgres;
pub use redis::Redis;
use returned::Returned;
pub use zookeeper::ZooKeeper;

/// The protocol and the state of one cluster.
pub trait Wire: Send + Sync {
    /// Returns a decoder for a new connection to a node.
    fn decoder(&self, node: usize) -> Box<dyn Decoder>;

    /// Reads everything that clients have stored or locked on a node, past the proxies. Returns `None` if the node
    /// does not respond. It runs twice for each request, so it must take about a millisecond.
    fn read(&self, node: usize) -> Option<Snapshot>;

    /// Tries to remove the record with this name from a store. Only the next read shows whether that has worked.
    fn remove(&self, node: usize, name: &str);

    /// Starts recording the commands that scripts run on a node.
    fn record_scripts(&self, _node: usize) {}

    /// Ends the recording, and returns its commands, or `None` if they are unknown.
    fn script_commands(&self, _node: usize) -> Option<Vec<Request>> {
        None
    }

    /// Returns `true` if all nodes have one state, or parts of one, which is then read from node 0.
    fn has_one_store(&self) -> bool {
        false
    }

    /// Removes every record that has an expiry, as a long idle time would. Returns `false` if that is not supported.
    fn expire_all(&self, _node: usize) -> bool {
        false
    }

    /// Makes a node respond to each write with an error, or ends that. Returns `false` if it cannot.
    fn refuse_writes(&self, _node: usize, _refuses: bool) -> bool {
        false
    }

    /// Empties a node's script cache. Returns `false` if it has none, or does not respond.
    fn flush_scripts(&self, _node: usize) -> bool {
        false
    }
}

/// A passive observer of both directions of one connection. Chunks can end anywhere. After bytes that it cannot
/// parse, it returns nothing more.
pub trait Decoder: Send {
    /// Returns the requests that end in this chunk.
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request>;

    /// Returns the responses that end in this chunk, at most one for each request.
    fn responses(&mut self, chunk: &[u8]) -> Vec<Response>;

    /// Returns the places at which the last chunk of requests can be cut: a request's `id`, and the bytes after it.
    fn boundaries(&self) -> &[(u64, usize)] {
        &[]
    }

    /// Returns `true` if the server would already run a part of a request that has not ended.
    fn has_partial_request(&self) -> bool {
        false
    }

    /// Returns a stand-in, once, for each response that the server will not send to the requests up to `last_id`.
    fn omitted_responses(&mut self, _last_id: u64) -> Vec<Response> {
        Vec::new()
    }
}

/// Changes the SQL that a client sends on one connection, and adds statements of its own.
pub trait Editor {
    /// Returns the messages that a chunk completes, with their SQL edited. It keeps back those of an unfinished request.
    fn edit(&mut self, chunk: &[u8], edit: &dyn Fn(&str) -> String) -> Vec<u8>;

    /// Returns `true` once the client has announced that it leaves. That message is kept back, because the
    /// session must last until the added statements have run.
    fn has_quit(&self) -> bool;

    /// Returns the messages that run a statement between two of the client's requests.
    fn statement(&self, sql: &str) -> Vec<u8>;

    /// Removes the response to such a statement from `received`. Returns `None` until it is complete.
    fn result(&mut self, received: &mut Vec<u8>) -> Option<Result<(), String>>;

    /// Makes a response say that no transaction is open, where drivers act on that.
    fn hide_transaction(&self, _response: &mut [u8]) {}
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The number by which the response refers to it, unique on its connection.
    pub id: u64,
    /// A short form for display, such as `SET name 3f2a… NX PX 1000`.
    pub text: String,
    /// The part that is equal in every run of the same code, such as the command without its arguments.
    pub signature: String,
    pub role: Role,
    pub access: Access,
    /// The keys or tables in which it stores something, or the first key of its script, as far as they are known.
    pub keys: Vec<String>,
    /// The text of each SQL statement. Only long literals are cut.
    pub statements: Vec<String>,
}

/// Returns requests on one line. Their scripts are shown by the `commands` that they ran, if those are known.
pub fn shown<'a>(requests: impl Iterator<Item = &'a Request>, commands: Option<&[Request]>) -> String {
    let join = |requests: Vec<&Request>| {
        Vec::from_iter(requests.iter().map(|request| request.text.as_str())).join("; ")
    };
    let (scripts, others): (Vec<_>, Vec<_>) = requests.partition(|request| request.access == Access::Script);
    let Some(first) = scripts.first() else { return join(others) };
    let script = match (commands.unwrap_or_default(), first.keys.first()) {
        ([], None) => "a script".to_owned(),
        ([], Some(key)) => format!("a script on {key}"),
        (commands, _) => format!("script [{}]", join(commands.iter().collect())),
    };
    let (before, after) = others.into_iter().partition(|request| request.id < first.id);
    Vec::from_iter([join(before), script, join(after)].into_iter().filter(|part| !part.is_empty())).join("; ")
}

/// The intent of a request, as far as the protocol shows it. Of several, the greatest stands for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Access {
    /// It only tests the connection, or keeps its session alive.
    Ping,
    /// It changes nothing.
    Read,
    /// It asks for notifications.
    Subscribe,
    Other,
    /// It stores a value or an expiry.
    Store,
    /// It runs a Redis script.
    Script,
}

/// The relevance of a request to the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It neither reads nor changes a lock: a handshake, a ping, a command that a transaction queues, or one that
    /// the node will redirect.
    Chatter,
    /// The server responds without waiting for another client.
    Immediate,
    /// The server may wait for another client before it responds.
    MayBlock,
}

/// The response to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The request's `id`.
    pub id: u64,
    /// A short form for display.
    pub text: String,
    /// Whether the server ran nothing and expects the request in another form, as after `NOSCRIPT` or `MOVED`.
    pub is_preliminary: bool,
    pub summary: Summary,
    /// The result of the last SQL statement in it that has one.
    pub returned: Option<Arc<Returned>>,
}

impl Response {
    /// Returns a response of which only the text is known.
    fn plain(id: u64, text: String) -> Self {
        Self { id, text, is_preliminary: false, summary: Summary::default(), returned: None }
    }
}

/// The meaning of a response, as far as the protocol shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub answer: Answer,
    /// Whether the answer is the row count of a write, and so shows for certain whether that took effect.
    pub is_row_count: bool,
    /// Whether an SQL transaction is open afterwards.
    pub is_in_transaction: bool,
}

/// The class of a response. Of several results, the greatest stands for all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Answer {
    /// An acknowledgement without a value, as for `COMMIT`.
    #[default]
    Done,
    /// No row, or a null.
    Nothing,
    /// Zero or false.
    No,
    /// Any other value, or at least one row written.
    Yes,
    Error,
}

impl Summary {
    /// Adds the result of one SQL statement: the rows that it wrote, or else the first value that it returned.
    fn add(&mut self, written: Option<u64>, first_value: Option<&str>) {
        let answer = match (written, first_value) {
            (Some(0), _) | (None, None | Some("NULL")) => Answer::Nothing,
            (None, Some("0" | "f")) => Answer::No,
            _ => Answer::Yes,
        };
        self.merge(Summary { answer, is_row_count: written.is_some(), ..*self });
    }

    /// Adds a later response. A write's row count outweighs what a read returns.
    pub fn merge(&mut self, next: Summary) {
        let rank =
            |summary: &Summary| (summary.answer == Answer::Error, summary.is_row_count, summary.answer);
        let decisive = if rank(&next) > rank(self) { next } else { *self };
        *self = Summary { is_in_transaction: next.is_in_transaction, ..decisive };
    }
}

/// The records of a server, by a readable name.
pub(crate) type Snapshot = BTreeMap<String, Record>;

/// The smallest piece of state that one client can own: a key, a member of a collection, a row or a session's lock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The content. It changes only if a client writes it.
    pub(crate) value: String,
    /// The server's time of expiry, in milliseconds, if only a client's request can change it.
    pub(crate) deadline_ms: Option<i64>,
    /// A lower bound on the time until the server removes the record, or `None` if it has no expiry.
    pub(crate) remaining: Option<Duration>,
    /// The peer port of the connection that owns the record, if the server knows one.
    pub(crate) session: Option<u16>,
}

/// Returns `true` if the record with this name is a transaction's lock on a row.
pub fn is_row_lock(name: &str) -> bool {
    name.starts_with("lock on ") && name.contains(" row ")
}

/// Opens a reader's connection, on which no step waits for more than a second.
pub fn connect(port: u16) -> Option<TcpStream> {
    let timeout = Duration::from_secs(1);
    let stream = TcpStream::connect_timeout(&(Ipv4Addr::LOCALHOST, port).into(), timeout).ok()?;
    stream.set_read_timeout(Some(timeout)).ok()?;
    Some(stream)
}

/// Repeats a read that a signal has interrupted.
///
/// The kernel does not restart a read from a socket with a timeout. The exit of any child can interrupt one while
/// another thread is starting a process, and the response would then be taken for that to the next request.
pub fn uninterrupted<T>(mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match read() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result,
        }
    }
}

/// Writes 128 bits in the form of a UUID.
pub fn uuid(bits: u128) -> String {
    let hex = format!("{bits:032x}");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

#[test]
fn a_read_is_repeated_only_after_a_signal() {
    let mut errors =
        [io::ErrorKind::Interrupted, io::ErrorKind::Interrupted, io::ErrorKind::TimedOut].into_iter();
    let result = uninterrupted(|| Err::<(), _>(errors.next().unwrap().into()));
    assert_eq!(result.unwrap_err().kind(), io::ErrorKind::TimedOut);
}
