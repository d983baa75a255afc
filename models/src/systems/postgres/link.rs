//! A client connection, whose lifetime is that of the server session.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Keepalive, NoMessage, Node, NodeId};

use super::dialect::Dialect;
use super::error::READ_ONLY;
use super::{Command, Reply, Rows, Value};
use crate::base::rpc::{NoReply, Traced};
use crate::resources::ledger;

/// The driver's `tcp_user_timeout` and keepalive, which end a long wait on an unreachable host. Without them, a waiter
/// would sleep through a failover and never contend on the new primary.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(90);
const KEEPALIVE: Keepalive =
    Keepalive { idle: Duration::from_secs(60), interval: Duration::from_secs(10), count: 3 };

/// The servers that a driver connects to.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(super) dialect: &'static Dialect,
    servers: Rc<[NodeId]>,
    /// Whether each connection starts at a random server instead of the first.
    is_balanced: bool,
}

impl Endpoint {
    /// Tries the servers as with `target_session_attrs=read-write load_balance_hosts=random`.
    pub(crate) fn new(dialect: &'static Dialect, servers: &[NodeId]) -> Self {
        Endpoint { dialect, servers: servers.into(), is_balanced: true }
    }

    /// Uses a server only if those before it do not respond.
    pub(crate) fn in_order(self) -> Self {
        Endpoint { is_balanced: false, ..self }
    }
}

/// A driver connection. It is opened explicitly and never reconnects on its own.
#[derive(Debug)]
pub(super) struct Link {
    node: Node,
    endpoint: Endpoint,
    timeout: Duration,
    /// Whether a long wait ends after [`SILENCE_MAX`] without a sign of the server.
    detects_silence: bool,
    connection: RefCell<Option<Connection<Traced<Command>, Reply>>>,
}

impl Link {
    pub(super) fn new(node: &Node, endpoint: &Endpoint, timeout: Duration) -> Self {
        Link {
            node: node.clone(),
            endpoint: endpoint.clone(),
            timeout,
            detects_silence: true,
            connection: RefCell::default(),
        }
    }

    /// Leaves the socket at the kernel's defaults, so that it survives a partition of several minutes.
    pub(super) fn without_socket_timeouts(self) -> Self {
        Link { detects_silence: false, ..self }
    }

    /// Returns whether the client's kernel considers the connection open.
    pub(super) fn is_open(&self) -> bool {
        self.connection.borrow().as_ref().is_some_and(|connection| !connection.has_ended())
    }

    /// Connects unless already connected.
    pub(super) async fn open(&self, header: &Traced<()>) -> Result<(), NoReply> {
        if self.is_open() {
            return Ok(());
        }
        self.close();
        let Endpoint { servers, is_balanced, .. } = &self.endpoint;
        if let [server] = **servers {
            return self.connect(server).await;
        }
        let first = if *is_balanced { self.node.draw(0..=servers.len() as u64 - 1) as usize } else { 0 };
        for server in servers.iter().cycle().skip(first).take(servers.len()) {
            if self.connect(*server).await.is_ok() && self.takes_writes(header).await {
                return Ok(());
            }
            self.close();
        }
        Err(NoReply::NotSent)
    }

    async fn connect(&self, server: NodeId) -> Result<(), NoReply> {
        let opening = self.node.connect(server, self.endpoint.dialect.service);
        let opened = self.node.timeout(self.timeout, opening).await.map_err(|_| NoReply::NotSent)?;
        self.connection.replace(Some(opened.map_err(|_| NoReply::NotSent)?));
        Ok(())
    }

    async fn takes_writes(&self, header: &Traced<()>) -> bool {
        let result = self.execute(header, "SELECT pg_is_in_recovery()", &[]).await;
        result.is_ok_and(|result| result.rows == [[Value::Bool(false)]])
    }

    /// Closes the session, which releases its locks.
    pub(super) fn close(&self) {
        drop(self.connection.take());
    }

    /// Executes a statement that is not expected to block, with the default timeout.
    pub(super) async fn execute(
        &self,
        header: &Traced<()>,
        sql: &'static str,
        parameters: &[Value],
    ) -> Result<Rows, NoReply> {
        self.wait_for(header, sql, parameters, self.timeout).await
    }

    /// Executes a statement that may block, waiting up to `timeout` and at least as long as for any other.
    pub(super) async fn wait_for(
        &self,
        header: &Traced<()>,
        sql: &'static str,
        parameters: &[Value],
        timeout: Duration,
    ) -> Result<Rows, NoReply> {
        let command = Command::Sql { sql, parameters: parameters.to_vec() };
        match self.request(header.with_request(command), timeout.max(self.timeout)).await? {
            Reply::Rows(rows) => Ok(rows),
            other => unreachable!("unexpected response to SQL: {other:?}"),
        }
    }

    /// Calls a function of the ledger.
    pub(super) async fn call(&self, request: Traced<ledger::Request>) -> Result<ledger::Response, NoReply> {
        let header = request.header();
        match self.request(header.with_request(Command::Ledger(request.request)), self.timeout).await? {
            Reply::Ledger(response) => Ok(response),
            other => unreachable!("unexpected response to a ledger request: {other:?}"),
        }
    }

    /// Sends a command. Drops the connection if no response arrives, because a late one would be mistaken for
    /// the next command's.
    async fn request(&self, command: Traced<Command>, timeout: Duration) -> Result<Reply, NoReply> {
        let connection = self.connection.take().filter(|connection| !connection.is_reset());
        let connection = connection.ok_or(NoReply::NotSent)?;
        let detect_silence = |on: bool| {
            if self.detects_silence && timeout > SILENCE_MAX {
                connection.set_keepalive(on.then_some(KEEPALIVE));
                connection.set_user_timeout(on.then_some(SILENCE_MAX));
            }
        };
        detect_silence(true);
        connection.send(command);
        let reply = connection.recv_within(timeout).await.map_err(|error| match error {
            NoMessage::TimedOut => NoReply::TimedOut,
            NoMessage::Disconnected(_) => NoReply::Disconnected,
        })?;
        detect_silence(false);
        if let Reply::Error(error) = reply {
            // A read-only server has been demoted, so the next connection looks for its successor.
            if !error.is_fatal() && error.code != READ_ONLY.code {
                self.connection.replace(Some(connection));
            }
            return Err(NoReply::Error(error.message));
        }
        self.connection.replace(Some(connection));
        Ok(reply)
    }
}
