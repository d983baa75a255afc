//! Relays one connection of a job, and applies a patch to its requests.
//!
//! The job must not notice, so the relay keeps the responses to its own statements from it. For a patch that
//! adds `FOR UPDATE` to a job without a transaction:
//!
//! ```text
//! The job sends    The server gets
//! SELECT …         BEGIN, then SELECT … FOR UPDATE
//! UPDATE …         UPDATE …
//! (it exits)       COMMIT
//! ```
//!
//! Such a commit, or the release of a lock that the patch takes or delays, is *owed* until it is sent. A
//! function that returns `Option` returns `None` if the connection has failed or the server has closed it.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::io::{Read, Write};
use std::mem;
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use fencepost_servers::process::{background, lock};
use fencepost_servers::proxy::connect;
use fencepost_servers::server::secret;
use fencepost_servers::wire::sql::{Dialect, rewrite};
use fencepost_servers::wire::{Decoder, Editor, Request, mysql, postgres, redis};

use super::{Lane, Turn};
use crate::record::A;
use crate::record::exchange::{Exchange, Server};
use crate::record::patch::Patch;

/// The interval at which a connection that owes a request checks whether its instance has ended. It is short,
/// because the run waits for that request.
const POLL: Duration = Duration::from_millis(5);

/// Bytes from one side. They are empty at the end of its stream.
enum Input {
    Client(Vec<u8>),
    Server(Vec<u8>),
}

/// One connection from the job, and the matching one to its proxy.
struct Session<'l> {
    lane: &'l Lane,
    client: TcpStream,
    server: TcpStream,
    /// The chunks from both sides, in the order of their arrival.
    inputs: Receiver<Input>,
    /// The client's chunks that have arrived while the relay was waiting for the server.
    backlog: VecDeque<Vec<u8>>,
    /// The decoder of the traffic as the client sees it: without the relay's own requests and edits.
    decoder: Box<dyn Decoder>,
    /// The editor of SQL messages. It is `None` exactly if the server is Redis.
    editor: Option<Box<dyn Editor>>,
    /// The number of the client's requests that still lack a response.
    unanswered: usize,
    is_in_transaction: bool,
    /// Whether the patch's opening statements have run in the current transaction.
    has_run_opening: bool,
    /// The statements with which the job has begun its latest transaction, such as `BEGIN ISOLATION LEVEL …`.
    beginning: Vec<String>,
    owed: Option<OwedRequest>,
}

/// A request that is due when an instance ends: the commit of the relay's own transaction, or a release.
struct OwedRequest {
    /// The instance's turn, which cannot finish while this reference exists.
    turn: Arc<Turn>,
    request: Vec<u8>,
}

/// Starts a thread that passes each chunk of a stream to `inputs`, so that one thread can wait for both
/// sides.
fn read_into(stream: &TcpStream, side: fn(Vec<u8>) -> Input, inputs: Sender<Input>) -> Option<()> {
    let (mut stream, mut chunk) = (stream.try_clone().ok()?, [0; 16 << 10]);
    stream.set_nodelay(true).ok()?;
    let read = move || {
        while let Ok(length @ 1..) = stream.read(&mut chunk) {
            let _ = inputs.send(side(chunk[..length].to_vec()));
        }
        let _ = inputs.send(side(Vec::new()));
    };
    background(read).ok()
}

/// Connects to the lane's proxy, and relays a client's connection until it ends.
pub(crate) fn relay_session(client: TcpStream, lane: &Lane) -> Option<()> {
    let (server, (sender, inputs)) = (connect(lane.port).ok()?, channel());
    read_into(&client, Input::Client, sender.clone())?;
    read_into(&server, Input::Server, sender)?;
    let (decoder, editor): (Box<dyn Decoder>, Option<Box<dyn Editor>>) = match lane.server {
        Server::Postgres => {
            (Box::<postgres::Connection>::default(), Some(Box::<postgres::Messages>::default()))
        }
        Server::Mysql => (Box::<mysql::Connection>::default(), Some(Box::<mysql::Messages>::default())),
        _ => (Box::<redis::Resp>::default(), None),
    };
    Session {
        lane,
        client,
        server,
        inputs,
        backlog: VecDeque::new(),
        decoder,
        editor,
        unanswered: 0,
        is_in_transaction: false,
        has_run_opening: false,
        beginning: Vec::new(),
        owed: None,
    }
    .run()
}

fn is_begin(signature: &str) -> bool {
    signature.starts_with("begin") || signature.starts_with("start transaction")
}

impl Session<'_> {
    /// Forwards both directions until the client has left and nothing is owed.
    fn run(&mut self) -> Option<()> {
        let mut has_left = false;
        while !has_left || self.owed.is_some() {
            let timeout = if self.owed.is_some() { POLL } else { Duration::MAX };
            let input = self
                .backlog
                .pop_front()
                .map(Input::Client)
                .or_else(|| self.inputs.recv_timeout(timeout).ok());
            match input {
                Some(Input::Client(chunk)) if chunk.is_empty() => has_left = true,
                Some(Input::Client(chunk)) => {
                    self.send(chunk)?;
                    // A server closes the connection after this, and some drivers wait for that.
                    has_left = self.editor.as_ref().is_some_and(|editor| editor.has_quit());
                }
                Some(Input::Server(chunk)) if chunk.is_empty() => return None,
                Some(Input::Server(chunk)) => self.deliver(chunk),
                None => {}
            }
            // A transaction ends with its connection, so a commit is due as soon as the client leaves. A
            // Redis lock outlives the connection, and its release waits for the end of the instance.
            if has_left && self.editor.is_some()
                || self.owed.as_ref().is_some_and(|owed| owed.turn.is_over.load(Ordering::Relaxed))
            {
                self.settle()?;
            }
        }
        Some(())
    }

    /// Applies the patch to a chunk from the client, and forwards it unless it is a release to delay.
    fn send(&mut self, chunk: Vec<u8>) -> Option<()> {
        let lane = self.lane;
        let requests = self.decoder.requests(&chunk);
        let mut signatures: Vec<String> = requests
            .iter()
            .flat_map(|request| request.signature.split("; "))
            .map(str::to_lowercase)
            .collect();
        let begins_transaction = signatures.iter().any(|signature| is_begin(signature));
        let owes_commit = self.owed.is_some() && matches!(lane.patch, Patch::Transaction { .. });
        let (edited, defined) = self.edit(&chunk, begins_transaction && owes_commit);
        // Some drivers prepare a query in a step of its own, which already takes the transaction's snapshot.
        if self.is_in_transaction && lane.server == Server::Postgres {
            signatures.extend(defined);
        }
        let has_any =
            |starts: &BTreeSet<String>| signatures.iter().any(|signature| starts.contains(signature));
        // Outside a turn, no instance's end would finish a transaction or free a lock, so none is begun.
        let turn = lock(&lane.turn).clone().filter(|turn| !turn.is_over.load(Ordering::Relaxed));
        match (&lane.patch, turn) {
            (Patch::Transaction { starts, opening, .. }, Some(turn)) if has_any(starts) => {
                self.open_transaction(opening, turn)?
            }
            (Patch::SessionLock { starts, opening, closing }, Some(turn)) if has_any(starts) => {
                self.lock_session(opening, closing, turn)?
            }
            (Patch::SideLock { starts, sql }, Some(turn)) if has_any(starts) => self.take_lock(sql, &turn)?,
            // The job would otherwise wait for the lock that it believes it has released.
            (Patch::LateRelease { acquire, .. }, _) if redis_fingerprint(&requests) == *acquire => {
                self.settle()?
            }
            (Patch::LateRelease { release, response, .. }, Some(turn))
                if redis_fingerprint(&requests) == *release =>
            {
                // The job gets the integer that Redis has returned in an earlier run, and Redis gets nothing
                // yet.
                self.settle()?;
                self.deliver(format!(":{response}\r\n").into_bytes());
                self.owed = Some(OwedRequest { turn, request: chunk });
                return Some(());
            }
            _ => {}
        }
        // If the job begins a transaction within the relay's, it takes that over, and its own commit ends it.
        if begins_transaction && matches!(lane.patch, Patch::Transaction { .. }) {
            self.owed = None;
        }
        for statement in requests.iter().flat_map(|request| &request.statements) {
            let lower = statement.to_lowercase();
            if is_begin(&lower) {
                self.beginning = vec![statement.clone()];
            } else if lower.starts_with("set transaction") || lower.starts_with("set local") {
                self.beginning.push(statement.clone());
            }
        }
        self.unanswered += requests.len();
        self.server.write_all(&edited).ok()
    }

    /// Returns a chunk with the patch's suffixes, and the signatures of the statements whose text it has.
    ///
    /// MySQL would commit at a `BEGIN` that `continues` the relay's transaction, so that becomes `DO 0`, which does
    /// nothing.
    fn edit(&mut self, chunk: &[u8], continues: bool) -> (Vec<u8>, Vec<String>) {
        let Some(editor) = &mut self.editor else { return (chunk.to_vec(), Vec::new()) };
        let dialect = self.lane.server.dialect();
        let signatures = RefCell::new(Vec::new());
        let edit = |statement: &str, signature: &str| {
            signatures.borrow_mut().push(signature.to_owned());
            let Patch::Transaction { suffixes, .. } = &self.lane.patch else { return None };
            match suffixes.get(signature) {
                // The line break ends any `--` comment at the end of the statement.
                Some(suffix) => Some(format!("{statement}\n{suffix}")),
                None => {
                    (continues && dialect == Dialect::Mysql && is_begin(signature)).then(|| "DO 0".to_owned())
                }
            }
        };
        (editor.edit(chunk, &|sql| rewrite(dialect, sql, edit)), signatures.take())
    }

    /// Forwards a chunk of responses to the client, and follows the state of the transaction.
    fn deliver(&mut self, mut chunk: Vec<u8>) {
        let adds_transaction = matches!(self.lane.patch, Patch::Transaction { .. });
        for response in self.decoder.responses(&chunk) {
            self.unanswered = self.unanswered.saturating_sub(1);
            self.is_in_transaction = response.summary.is_in_transaction;
            if !self.is_in_transaction && adds_transaction {
                // The transaction has ended, so no commit is owed.
                (self.has_run_opening, self.owed) = (false, None);
            }
        }
        // Some drivers act on a transaction that they have not begun.
        if let (Some(editor), Some(_), true) = (&self.editor, &self.owed, adds_transaction) {
            editor.hide_transaction(&mut chunk);
        }
        // A failure needs no handling here: `run` learns that the client has left from the end of its stream.
        let _ = self.client.write_all(&chunk);
    }

    /// Waits for the next chunk from the server. The client's chunks go to the backlog meanwhile.
    fn receive(&mut self) -> Option<Vec<u8>> {
        loop {
            match self.inputs.recv().ok()? {
                Input::Client(chunk) => self.backlog.push_back(chunk),
                Input::Server(chunk) => return Some(chunk).filter(|chunk| !chunk.is_empty()),
            }
        }
    }

    /// Waits for the responses to the client's own requests, so that the next response belongs to the relay.
    fn drain(&mut self) -> Option<()> {
        while self.unanswered > 0 {
            let chunk = self.receive()?;
            self.deliver(chunk);
        }
        Some(())
    }

    /// Sends a request whose response the client does not see. The inner error is the database's message.
    fn inject(&mut self, request: &[u8]) -> Option<Result<(), String>> {
        self.server.write_all(request).ok()?;
        let mut received = Vec::new();
        loop {
            received.extend(self.receive()?);
            // Redis's response to a release is one integer, so the first chunk is taken for all of it.
            let result = self.editor.as_mut().map_or(Some(Ok(())), |editor| editor.result(&mut received));
            if let Some(result) = result {
                // The editor has removed the response, and whatever remains is meant for the client.
                self.deliver(if self.editor.is_some() { received } else { Vec::new() });
                return Some(result);
            }
        }
    }

    /// Runs the `opening` statements, once in each transaction. If the job has no transaction, the relay
    /// begins one and owes its commit.
    fn open_transaction(&mut self, opening: &[String], turn: Arc<Turn>) -> Option<()> {
        self.drain()?;
        if mem::replace(&mut self.has_run_opening, true) {
            return Some(());
        }
        let was_in_transaction = mem::replace(&mut self.is_in_transaction, true);
        let begin = (!was_in_transaction).then_some("BEGIN");
        self.owed = begin.and(Some(OwedRequest { turn, request: self.editor.as_ref()?.statement("COMMIT") }));
        self.run_all(begin.into_iter().chain(opening.iter().map(String::as_str)))
    }

    /// Takes a session's lock on this connection, once in each turn, and owes its release.
    fn lock_session(&mut self, opening: &[String], closing: &str, turn: Arc<Turn>) -> Option<()> {
        if turn.has_session_lock.swap(true, Ordering::Relaxed) {
            return Some(());
        }
        self.drain()?;
        self.owed = Some(OwedRequest { turn, request: self.editor.as_ref()?.statement(closing) });
        let is_interrupted = self.is_in_transaction && opening.iter().any(|sql| sql == "COMMIT");
        let beginning = if is_interrupted { self.beginning.clone() } else { Vec::new() };
        self.run_all(opening.iter().chain(&beginning).map(String::as_str))
    }

    /// Runs statements of the patch. The server's refusal of one means that the fix has not been applied.
    fn run_all<'s>(&mut self, statements: impl Iterator<Item = &'s str>) -> Option<()> {
        for sql in statements {
            if let Err(message) = self.inject(&self.editor.as_ref()?.statement(sql))? {
                *lock(&self.lane.error) = Some(message);
            }
        }
        Some(())
    }

    /// Sends the owed request, if there is one.
    fn settle(&mut self) -> Option<()> {
        self.drain()?;
        // `_turn` keeps the turn from finishing until the server has responded.
        if let Some(OwedRequest { turn: _turn, request }) = self.owed.take() {
            // A commit may rightly fail, and the gate records that.
            let _ = self.inject(&request)?;
            (self.is_in_transaction, self.has_run_opening) = (false, false);
        }
        Some(())
    }

    /// Takes a session lock on a connection of its own, unless this turn already has it.
    ///
    /// That connection goes through the client's proxy, so the gate holds and records the request. It has no
    /// read timeout, because the other instance may be paused while it holds the lock.
    fn take_lock(&self, sql: &str, turn: &Turn) -> Option<()> {
        let Lane { server, port, database, .. } = self.lane;
        let mut session = lock(&turn.lock_session);
        if session.is_none() && *server == Server::Mysql {
            let mut client = mysql::Client::connect(*port, secret().ok()?)?;
            client.stream.set_read_timeout(None).ok()?;
            *session = Some(client.query(sql).map(|_| client.stream).ok()?);
        } else if session.is_none() {
            let mut client = postgres::Client::connect_to(*port, secret().ok()?, database)?;
            client.stream.set_read_timeout(None).ok()?;
            *session = Some(client.query(sql).map(|_| client.stream).ok()?);
        }
        Some(())
    }
}

/// Returns the fingerprint that the gate gives to these Redis requests. It depends on neither the instance
/// nor the connection.
fn redis_fingerprint(requests: &[Request]) -> String {
    Exchange::new(A, (Server::Redis, 0, 0), requests).id.fingerprint
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        let _ = [&self.client, &self.server].map(|stream| stream.shutdown(Shutdown::Both));
    }
}
