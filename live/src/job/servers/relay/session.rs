//! Relays one connection. A method returns `None` once the server has closed it.

use std::collections::{BTreeSet, VecDeque};
use std::io::{Read, Write};
use std::mem;
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use super::{Lane, Turn};
use crate::job::record::A;
use crate::job::record::exchange::{Exchange, Server};
use crate::job::record::patch::Patch;
use crate::process::{background, lock};
use crate::proxy::connect;
use crate::server::secret;
use crate::wire::sql::{Dialect, rewrite};
use crate::wire::{Decoder, Editor, Request, mysql, postgres, redis};

/// The interval at which a connection that owes something checks whether its instance has ended.
const POLL: Duration = Duration::from_millis(5);

/// Bytes from one side. They are empty at the end of its stream.
enum Input {
    Client(Vec<u8>),
    Server(Vec<u8>),
}

struct Session<'l> {
    lane: &'l Lane,
    client: TcpStream,
    server: TcpStream,
    inputs: Receiver<Input>,
    /// The client's chunks that have arrived while the relay was waiting for the server.
    backlog: VecDeque<Vec<u8>>,
    /// It sees the traffic as the client does.
    decoder: Box<dyn Decoder>,
    /// Redis has none.
    editor: Option<Box<dyn Editor>>,
    unanswered: usize,
    is_in_transaction: bool,
    /// Whether the patch's statements have run in that transaction.
    is_opened: bool,
    /// The request that is due when an instance ends: the commit of the relay's own transaction, or a release.
    owed: Option<(Arc<Turn>, Vec<u8>)>,
}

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
    let (backlog, unanswered, is_in_transaction, is_opened, owed) = Default::default();
    Session {
        lane,
        client,
        server,
        inputs,
        backlog,
        decoder,
        editor,
        unanswered,
        is_in_transaction,
        is_opened,
        owed,
    }
    .run()
}

fn is_begin(signature: &str) -> bool {
    signature.starts_with("begin") || signature.starts_with("start transaction")
}

impl Session<'_> {
    fn run(&mut self) -> Option<()> {
        let mut has_left = false;
        while !has_left || self.owed.is_some() {
            let timeout = if self.owed.is_some() { POLL } else { Duration::MAX };
            match self
                .backlog
                .pop_front()
                .map(Input::Client)
                .or_else(|| self.inputs.recv_timeout(timeout).ok())
            {
                Some(Input::Client(chunk)) if chunk.is_empty() => has_left = true,
                Some(Input::Client(chunk)) => self.send(chunk)?,
                Some(Input::Server(chunk)) if chunk.is_empty() => return None,
                Some(Input::Server(chunk)) => self.deliver(chunk),
                None => {}
            }
            if has_left && self.editor.is_some()
                || self.owed.as_ref().is_some_and(|(turn, _)| turn.is_over.load(Ordering::Relaxed))
            {
                self.settle()?;
            }
        }
        Some(())
    }

    fn send(&mut self, mut chunk: Vec<u8>) -> Option<()> {
        let (lane, requests) = (self.lane, self.decoder.requests(&chunk));
        let signatures = Vec::from_iter(
            requests.iter().flat_map(|request| request.signature.split("; ")).map(str::to_lowercase),
        );
        let has_any =
            |starts: &BTreeSet<String>| signatures.iter().any(|signature| starts.contains(signature));
        let turn = lock(&lane.turn).clone().filter(|turn| !turn.is_over.load(Ordering::Relaxed));
        match (&lane.patch, turn) {
            (Patch::Transaction { starts, opening, .. }, Some(turn)) if has_any(starts) => {
                self.open(opening, turn)?
            }
            (Patch::SessionLock { starts, sql }, Some(turn)) if has_any(starts) => {
                self.take_lock(sql, &turn)?
            }
            (Patch::LateRelease { acquire, .. }, _) if shape_of(&requests) == *acquire => self.settle()?,
            (Patch::LateRelease { release, response, .. }, Some(turn)) if shape_of(&requests) == *release => {
                self.settle()?;
                self.deliver(format!(":{response}\r\n").into_bytes());
                self.owed = Some((turn, chunk));
                return Some(());
            }
            _ => {}
        }
        if let (Patch::Transaction { suffixes, .. }, Some(editor)) = (&lane.patch, &mut self.editor) {
            // The job's own transaction continues that of the relay. In MySQL, its start would commit that.
            let is_continued =
                signatures.iter().any(|signature| is_begin(signature)) && self.owed.take().is_some();
            let dialect = if lane.server == Server::Mysql { Dialect::Mysql } else { Dialect::Postgres };
            let edit = |statement: &str, signature: &str| match suffixes.get(signature) {
                Some(suffix) => Some(format!("{statement}\n{suffix}")),
                None => (is_continued && dialect == Dialect::Mysql && is_begin(signature))
                    .then(|| "DO 0".to_owned()),
            };
            chunk = editor.edit(&chunk, &|sql| rewrite(dialect, sql, edit));
        }
        self.unanswered += requests.len();
        self.server.write_all(&chunk).ok()
    }

    fn deliver(&mut self, mut chunk: Vec<u8>) {
        for response in self.decoder.responses(&chunk) {
            self.unanswered = self.unanswered.saturating_sub(1);
            self.is_in_transaction = response.summary.is_in_transaction;
            if !self.is_in_transaction && self.editor.is_some() {
                (self.is_opened, self.owed) = (false, None);
            }
        }
        if let (Some(editor), Some(_)) = (&self.editor, &self.owed) {
            editor.hide_transaction(&mut chunk);
        }
        // The end of the client's stream shows that it has left.
        let _ = self.client.write_all(&chunk);
    }

    fn receive(&mut self) -> Option<Vec<u8>> {
        loop {
            match self.inputs.recv().ok()? {
                Input::Client(chunk) => self.backlog.push_back(chunk),
                Input::Server(chunk) => return Some(chunk).filter(|chunk| !chunk.is_empty()),
            }
        }
    }

    /// Waits for the responses to the client's own requests.
    fn drain(&mut self) -> Option<()> {
        while self.unanswered > 0 {
            let chunk = self.receive()?;
            self.deliver(chunk);
        }
        Some(())
    }

    /// Sends a request whose response the client does not see.
    fn inject(&mut self, request: &[u8]) -> Option<Result<(), String>> {
        self.server.write_all(request).ok()?;
        let mut received = Vec::new();
        loop {
            received.extend(self.receive()?);
            if let Some(result) =
                self.editor.as_mut().map_or(Some(Ok(())), |editor| editor.result(&mut received))
            {
                self.deliver(if self.editor.is_some() { received } else { Vec::new() });
                return Some(result);
            }
        }
    }

    fn open(&mut self, opening: &[String], turn: Arc<Turn>) -> Option<()> {
        self.drain()?;
        if mem::replace(&mut self.is_opened, true) {
            return Some(());
        }
        let begin = (!mem::replace(&mut self.is_in_transaction, true)).then_some("BEGIN");
        self.owed = begin.and(Some((turn, self.editor.as_ref()?.statement("COMMIT"))));
        for sql in begin.into_iter().chain(opening.iter().map(String::as_str)) {
            if let Err(message) = self.inject(&self.editor.as_ref()?.statement(sql))? {
                *lock(&self.lane.error) = Some(message);
            }
        }
        Some(())
    }

    fn settle(&mut self) -> Option<()> {
        self.drain()?;
        if let Some((_turn, request)) = self.owed.take() {
            // A commit may rightly fail, and the gate records that.
            let _ = self.inject(&request)?;
            (self.is_in_transaction, self.is_opened) = (false, false);
        }
        Some(())
    }

    fn take_lock(&self, sql: &str, turn: &Turn) -> Option<()> {
        let (Lane { server, port, database, .. }, mut session) = (self.lane, lock(&turn.lock_session));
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

fn shape_of(requests: &[Request]) -> String {
    Exchange::new(A, (Server::Redis, 0, 0), requests).id.fingerprint
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        let _ = [&self.client, &self.server].map(|stream| stream.shutdown(Shutdown::Both));
    }
}
