//! Requests and replies over one connection, as a client library does it.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::time::Duration;

use fencepost_checker::history::{By, Hold, OpId, WorkerId};
use fencepost_sim::{Connection, Message, NoMessage, Node, NodeId};
use futures_util::future::{Either, select};
use serde::{Deserialize, Serialize};

/// A request with what a trace header would carry: servers record it and never act on it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Traced<T> {
    /// The operation that the request belongs to.
    pub op: OpId,
    /// The worker that waits for the answer.
    pub worker: WorkerId,
    /// The grant under which it acts.
    pub hold: Option<Hold>,
    /// What the server is asked to do.
    pub request: T,
}

impl<T> Traced<T> {
    /// Its header alone.
    pub fn header(&self) -> Traced<()> {
        Traced { op: self.op, worker: self.worker, hold: self.hold, request: () }
    }
}

impl Traced<()> {
    /// The same header before a request.
    pub fn before<T>(&self, request: T) -> Traced<T> {
        Traced { op: self.op, worker: self.worker, hold: self.hold, request }
    }

    /// What the history says of an effect of it.
    pub fn by(&self) -> By {
        By { op: Some(self.op), hold: self.hold }
    }
}

impl<T: Send + 'static> Message for Traced<T> {
    fn operation(&self) -> Option<u64> {
        Some(self.op.0)
    }
}

/// A request got no reply to what it asked: whether it was or will be executed is unknown, unless it was not even sent or
/// the server says that it was not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoReply {
    /// Not within the time-out.
    TimedOut,
    /// The connection broke before the reply came.
    Disconnected,
    /// There is no connection: certainly not executed.
    NotSent,
    /// The server answers with this error: certainly not executed.
    Error(&'static str),
}

impl NoReply {
    /// What a client library would log.
    pub fn message(self) -> &'static str {
        match self {
            NoReply::TimedOut => "no reply within the time-out",
            NoReply::Disconnected => "connection lost",
            NoReply::NotSent => "no connection",
            NoReply::Error(message) => message,
        }
    }

    /// Whether nothing at all came back.
    pub fn is_silence(self) -> bool {
        !matches!(self, NoReply::Error(_))
    }

    /// Whether the request was certainly not executed, and will not be.
    pub fn is_certain(self) -> bool {
        matches!(self, NoReply::NotSent | NoReply::Error(_))
    }
}

/// What a request has brought.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replied<In> {
    /// What the server says.
    pub reply: In,
    /// What the client's monotonic clock showed before the request was sent, and before it was connected.
    pub sent_ns: u64,
}

/// One connection to one service, opened when it is needed and again after it broke. A request whose reply
/// is given up takes its connection with it, so that a late reply is not taken for another one's.
///
/// A request on a connection that the server has reset is not sent at all, and the client knows it. On one
/// that the server has closed in order it is sent all the same, and nobody knows what becomes of it.
#[derive(Debug)]
pub struct Rpc<Out: Message, In: Message> {
    node: Node,
    server: Cell<NodeId>,
    service: &'static str,
    timeout: Duration,
    connection: RefCell<Option<Connection<Out, In>>>,
    /// Whether no run needs to go on for its sake.
    is_idle: bool,
}

impl<Out: Message, In: Message> Rpc<Out, In> {
    /// A client of a service, which waits for `timeout` to be connected and for each reply.
    pub fn new(node: &Node, server: NodeId, service: &'static str, timeout: Duration) -> Self {
        let (node, server) = (node.clone(), Cell::new(server));
        Rpc { node, server, service, timeout, connection: RefCell::new(None), is_idle: false }
    }

    /// The same for what a client asks all the time, whether anybody needs it or not: no run goes on for its sake.
    #[must_use]
    pub fn idly(self) -> Self {
        Rpc { is_idle: true, ..self }
    }

    /// Whether there is a connection, as far as is known here.
    pub fn is_connected(&self) -> bool {
        self.connection.borrow().as_ref().is_some_and(|connection| !connection.is_reset())
    }

    /// Looks whether the server has ended the connection, before it is used again: then the next request gets a new one.
    pub fn replace_ended(&self) {
        if self.connection.borrow().as_ref().is_some_and(Connection::has_ended) {
            self.disconnect();
        }
    }

    /// Closes the connection, if there is one.
    pub fn disconnect(&self) {
        drop(self.connection.take());
    }

    /// Asks another server from now on.
    pub fn turn_to(&self, server: NodeId) {
        self.disconnect();
        self.server.set(server);
    }

    /// Sends a request and waits for its reply. One call at a time.
    ///
    /// # Errors
    /// [`NoReply`].
    pub async fn call(&self, request: Out) -> Result<Replied<In>, NoReply> {
        let sent_ns = self.node.monotonic_ns();
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        if connection.is_reset() {
            return Err(NoReply::NotSent);
        }
        connection.send(request);
        let reply = if self.is_idle {
            match select(pin!(connection.recv()), pin!(self.node.idle(self.timeout))).await {
                Either::Left((reply, _)) => reply.map_err(|_| NoReply::Disconnected)?,
                Either::Right(_) => return Err(NoReply::TimedOut),
            }
        } else {
            connection.recv_within(self.timeout).await.map_err(|error| match error {
                NoMessage::TimedOut => NoReply::TimedOut,
                NoMessage::Disconnected(_) => NoReply::Disconnected,
            })?
        };
        self.connection.replace(Some(connection));
        Ok(Replied { reply, sent_ns })
    }

    async fn connect(&self) -> Result<Connection<Out, In>, NoReply> {
        if self.is_idle {
            let opening = pin!(self.node.connect_idly(self.server.get(), self.service));
            return match select(opening, pin!(self.node.idle(self.timeout))).await {
                Either::Left((opened, _)) => opened.map_err(|_| NoReply::NotSent),
                Either::Right(_) => Err(NoReply::NotSent),
            };
        }
        let opening = self.node.connect(self.server.get(), self.service);
        // Nothing was sent yet: whatever it was, it certainly did not happen.
        let opened = self.node.timeout(self.timeout, opening).await.map_err(|_| NoReply::NotSent)?;
        opened.map_err(|_| NoReply::NotSent)
    }
}
