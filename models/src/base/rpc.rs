//! Request-response RPC over a single connection.

mod multiplexed;

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

use fencepost_checker::history::{By, Hold, OpId, WorkerId};
use fencepost_sim::{Connection, Keepalive, Message, NoMessage, Node, NodeId};
use futures_util::future::{Either, select};
use serde::{Deserialize, Serialize};

use super::policy::RequestPolicy;
use multiplexed::Pipeline;

/// A request with a tracing header. Servers record the header but never act on it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Traced<T> {
    /// The operation that the request belongs to.
    pub op: OpId,
    /// The worker that awaits the response.
    pub worker: WorkerId,
    /// The grant under which the worker acts, if any.
    pub hold: Option<Hold>,
    /// The payload.
    pub request: T,
}

impl<T> Traced<T> {
    /// Returns the header without the payload.
    pub fn header(&self) -> Traced<()> {
        Traced { op: self.op, worker: self.worker, hold: self.hold, request: () }
    }
}

impl Traced<()> {
    /// Attaches a copy of this header to `request`.
    pub fn with_request<T>(&self, request: T) -> Traced<T> {
        Traced { op: self.op, worker: self.worker, hold: self.hold, request }
    }

    /// Returns the attribution to record with the effects of this request.
    pub fn by(&self) -> By {
        By { op: Some(self.op), hold: self.hold }
    }
}

impl<T: Send + 'static> Message for Traced<T> {
    fn operation(&self) -> Option<u64> {
        Some(self.op.0)
    }
}

/// The reason why a request produced no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoReply {
    /// The request timed out. The outcome is indeterminate.
    TimedOut,
    /// The connection broke before the response arrived. The outcome is indeterminate.
    Disconnected,
    /// There was no connection, so the request was not executed.
    NotSent,
    /// The server returned this error without executing the request.
    Error(&'static str),
}

impl NoReply {
    /// Returns the error message to record in the history.
    pub fn message(self) -> &'static str {
        match self {
            NoReply::TimedOut => "no reply within the time-out",
            NoReply::Disconnected => "connection lost",
            NoReply::NotSent => "no connection",
            NoReply::Error(message) => message,
        }
    }

    /// Returns `true` if the server did not respond at all.
    pub(crate) fn is_silence(self) -> bool {
        !matches!(self, NoReply::Error(_))
    }

    /// Returns `true` if the request was not executed and never will be.
    pub fn is_definite(self) -> bool {
        matches!(self, NoReply::NotSent | NoReply::Error(_))
    }
}

/// A response, with the send time of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replied<In> {
    /// The server's response.
    pub reply: In,
    /// The client's monotonic time just before it connected, if necessary, and sent the request.
    pub sent_ns: u64,
}

/// An RPC client that connects lazily and reconnects after a failure.
///
/// Abandoning a request closes the connection, so a late response cannot be matched to another request.
///
/// If the server has reset the connection, the request fails with [`NoReply::NotSent`]. If it has closed the
/// connection gracefully, the request is still sent and its outcome is indeterminate.
#[derive(Debug)]
pub struct Rpc<Out: Message, In: Message> {
    node: Node,
    server: Cell<NodeId>,
    service: &'static str,
    timeout: Duration,
    /// Each call takes it out and puts it back.
    connection: RefCell<Option<Rc<Connection<Out, In>>>>,
    /// The connection of the latest call, while that waits for its response.
    in_flight: RefCell<Weak<Connection<Out, In>>>,
    is_probing: Cell<bool>,
    keepalive: Option<Keepalive>,
    user_timeout: Option<Duration>,
    /// The state of a connection that outlasts a timeout.
    pipeline: Option<Pipeline>,
    /// Whether this is background traffic, which does not keep the run alive.
    is_idle: bool,
}

impl<Out: Message, In: Message> Rpc<Out, In> {
    /// Creates a client. `timeout` applies separately to connecting and to each response.
    pub fn new(node: &Node, server: NodeId, service: &'static str, timeout: Duration) -> Self {
        let (node, server) = (node.clone(), Cell::new(server));
        let (connection, in_flight, is_probing) = Default::default();
        Rpc {
            node,
            server,
            service,
            timeout,
            connection,
            in_flight,
            is_probing,
            keepalive: None,
            user_timeout: None,
            pipeline: None,
            is_idle: false,
        }
    }

    /// Treats each connection as the driver of `policy` does.
    pub(crate) fn driven_by(self, policy: &RequestPolicy) -> Self {
        let RequestPolicy { keepalive, user_timeout, multiplexing, .. } = *policy;
        Rpc { keepalive, user_timeout, pipeline: multiplexing.map(Pipeline::new), ..self }
    }

    /// Makes a request after a timeout use a new connection, on which it can overtake the earlier one.
    pub(crate) fn pooled(self) -> Self {
        Rpc { pipeline: None, ..self }
    }

    /// Marks the requests as background traffic, which does not keep the run alive.
    #[must_use]
    pub(crate) fn background(self) -> Self {
        Rpc { is_idle: true, ..self }
    }

    /// Returns `true` if there is a connection that is not known to be reset.
    pub(crate) fn is_connected(&self) -> bool {
        self.connection.borrow().as_ref().is_some_and(|connection| !connection.is_reset())
    }

    /// Drops the connection if the server has ended it, so that the next request reconnects.
    pub(crate) fn replace_ended(&self) {
        if self.connection.borrow().as_deref().is_some_and(Connection::has_ended) {
            self.disconnect();
        }
    }

    /// Closes the connection, if there is one.
    pub(crate) fn disconnect(&self) {
        drop(self.connection.take());
    }

    /// Disconnects and directs future requests to `server`.
    pub(crate) fn set_server(&self, server: NodeId) {
        self.disconnect();
        self.server.set(server);
    }

    /// Sends a request and waits for its response. A call that overlaps another opens a new connection.
    ///
    /// # Errors
    /// Fails if the connection cannot be established, breaks or times out.
    pub async fn call(&self, request: Out) -> Result<Replied<In>, NoReply> {
        if let Some(pipeline) = &self.pipeline {
            // Few drivers multiplex, and that state would enlarge the future of every call.
            return Box::pin(self.call_multiplexed(pipeline, request)).await;
        }
        let sent_ns = self.node.monotonic_ns();
        let connection = match self.connection.take() {
            Some(connection) => connection,
            // Connecting is rare, and its state would enlarge the future of every call.
            None => Rc::new(Box::pin(self.connect()).await?),
        };
        if connection.is_reset() {
            return Err(NoReply::NotSent);
        }
        connection.send(request);
        self.in_flight.replace(Rc::downgrade(&connection));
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
        self.stop_probing(&connection);
        self.connection.replace(Some(connection));
        Ok(Replied { reply, sent_ns })
    }

    fn stop_probing(&self, connection: &Connection<Out, In>) {
        self.in_flight.take();
        if self.is_probing.take() {
            connection.set_keepalive(self.keepalive);
        }
    }

    /// Stands in for a request that is pipelined behind the one in flight, if there is one. Like any data, that is
    /// retransmitted until the server's host responds, and so reveals a connection that the host has forgotten.
    pub(crate) fn probe(&self) {
        const RETRANSMISSIONS: Keepalive =
            Keepalive { idle: Duration::from_millis(1), interval: Duration::from_secs(2), count: 450 };
        if let Some(connection) = self.in_flight.borrow().upgrade() {
            connection.set_keepalive(Some(RETRANSMISSIONS));
            self.is_probing.set(true);
        }
    }

    /// Connects unless there is a connection, and gives up after `limit` at the latest.
    pub(crate) async fn connect_within(&self, limit: Duration) -> Result<(), NoReply> {
        if self.connection.borrow().is_none() {
            let connection =
                self.node.timeout(limit, self.connect()).await.map_err(|_| NoReply::NotSent)??;
            self.connection.replace(Some(Rc::new(connection)));
        }
        Ok(())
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
        // The request has not been sent yet, so any failure is definite.
        let opened = self.node.timeout(self.timeout, opening).await.map_err(|_| NoReply::NotSent)?;
        let connection = opened.map_err(|_| NoReply::NotSent)?;
        if self.keepalive.is_some() {
            connection.set_keepalive(self.keepalive);
        }
        connection.set_user_timeout(self.user_timeout);
        Ok(connection)
    }
}
