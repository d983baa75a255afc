//! Client-side discovery of the primary.
//!
//! Source: "Guidelines for Redis clients with support for Redis Sentinel":
//!
//! 1. Query the Sentinels in turn for the primary's address, with a short timeout.
//! 2. Connect to that address.
//! 3. Start over after every disconnection.
//!
//! Deviation: a real client should also verify the server's `ROLE`. Here a replica rejects the next write,
//! and the client treats that as a disconnection.
//!
//! A Redis Cluster client does the same with `CLUSTER SLOTS`, and also follows redirections. The client of a managed
//! service resolves the endpoint each time that it connects.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};

use super::SERVICE;
use super::cluster::routing::SLOTS;
use super::command::{Command, RedisError, Reply, Script};
use super::sentinel::{Request, Response, SENTINEL};
use super::server::ASKING;
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::client::driver::{Driver, Traffic};
use crate::client::lock::RequestContext;
use crate::harness::config::RunConfig;

const DISCOVERY_TIMEOUT: Duration = Duration::from_millis(300);
/// The number of nodes to which a cluster client sends one command.
const REDIRECTIONS_MAX: usize = 5;

/// The source of the primary's address.
#[derive(Clone, Debug)]
pub(super) enum PrimaryLocator {
    /// A fixed address.
    At(NodeId),
    /// Sentinel discovery.
    Named(Rc<Directory>),
    /// The slot map of Redis Cluster.
    Slot(Rc<Directory>),
    /// A DNS name.
    Endpoint {
        dns: Rc<Cell<NodeId>>,
        /// Whether a replica closes a connection that writes to it.
        closes: bool,
    },
}

/// A client's connections to the nodes that know the primary's address.
#[derive(Debug)]
pub(super) struct Directory {
    all: Vec<Rpc<Request, Response>>,
    /// The index of the node that is queried first.
    first: Cell<usize>,
    /// The distance from the node that responded to the one that is queried first next time.
    stride: usize,
}

impl Directory {
    /// A client returns to the Sentinel that last responded.
    pub(super) fn of_sentinels(node: &Node, sentinels: &[NodeId]) -> Rc<Self> {
        Directory::new(node, sentinels, SENTINEL, 0)
    }

    /// A client takes the nodes in turn, so that one with a stale slot map cannot mislead it for good.
    pub(super) fn of_cluster(node: &Node, nodes: &[NodeId]) -> Rc<Self> {
        Directory::new(node, nodes, SLOTS, 1)
    }

    fn new(node: &Node, nodes: &[NodeId], service: &'static str, stride: usize) -> Rc<Self> {
        let all = nodes.iter().map(|server| Rpc::new(node, *server, service, DISCOVERY_TIMEOUT)).collect();
        Rc::new(Directory { all, first: Cell::new(0), stride })
    }

    async fn discover_primary(&self) -> Option<NodeId> {
        for index in 0..self.all.len() {
            let index = (self.first.get() + index) % self.all.len();
            let replied = self.all[index].call(Request::PrimaryAddress).await;
            if let Ok(Replied { reply: Response::PrimaryAddress(primary), .. }) = replied {
                self.first.set(index + self.stride);
                return Some(primary);
            }
        }
        None
    }
}

/// A connection to the primary, with the driver that uses it.
#[derive(Debug)]
pub(super) struct Primary {
    node: Node,
    locator: PrimaryLocator,
    server: Rpc<Traced<Command>, Reply>,
    /// The connection to the node that imports the lock's slot.
    importer: Rpc<Traced<Command>, Reply>,
    /// Whether the importer executed the last command.
    was_asked: Cell<bool>,
    driver: Driver,
}

/// The deadline of a Go context.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deadline {
    /// The monotonic time at which connection attempts and resends end.
    pub(super) at_ns: u64,
    /// Whether the wait for a response ends too.
    pub(super) interrupts: bool,
}

impl Primary {
    pub(super) fn new(
        node: &Node,
        locator: &PrimaryLocator,
        config: &RunConfig,
        traffic: Traffic,
        timeout: Duration,
    ) -> Self {
        let first = match locator {
            PrimaryLocator::At(server) => *server,
            _ => node.id(),
        };
        Primary {
            node: node.clone(),
            locator: locator.clone(),
            server: Rpc::new(node, first, SERVICE, timeout).driven_by(&config.request_policy()),
            importer: Rpc::new(node, first, ASKING, timeout),
            was_asked: Cell::new(false),
            driver: Driver::new(node, config, traffic, |error| {
                [RedisError::Loading, RedisError::ClusterDown, RedisError::TryAgain]
                    .map(RedisError::message)
                    .contains(&error)
            }),
        }
    }

    /// Uses a pool, even if the lock's library multiplexes one connection.
    pub(super) fn pooled(self) -> Self {
        Primary { server: self.server.pooled(), ..self }
    }

    /// Sends a command through the driver and waits for the response.
    pub(super) async fn execute(
        &self,
        context: &RequestContext,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        self.execute_by(context, command, None).await
    }

    /// Like [`execute`](Self::execute), with an optional deadline.
    pub(super) async fn execute_by(
        &self,
        context: &RequestContext,
        command: Command,
        deadline: Option<Deadline>,
    ) -> Result<Replied<Reply>, NoReply> {
        if self.driver.pipelines() {
            self.server.probe();
        }
        let attempt = async || {
            if self.driver.checks_connection() {
                self.server.replace_ended();
            }
            match deadline {
                None => self.execute_once(&context.header(), command.clone()).await,
                Some(deadline) => Box::pin(self.execute_once_by(context, command.clone(), deadline)).await,
            }
        };
        let answered =
            self.driver.send(deadline.map_or(u64::MAX, |deadline| deadline.at_ns), attempt).await?;
        // An earlier attempt may have deleted the key, so the outcome is indeterminate.
        if answered.may_be_repeat && is_release(&command) && answered.response.reply == Reply::Integer(0) {
            return Err(NoReply::TimedOut);
        }
        Ok(answered.response)
    }

    async fn execute_once_by(
        &self,
        context: &RequestContext,
        command: Command,
        deadline: Deadline,
    ) -> Result<Replied<Reply>, NoReply> {
        let left = Duration::from_nanos(deadline.at_ns.saturating_sub(self.node.monotonic_ns()));
        if deadline.interrupts {
            return self
                .node
                .timeout(left, self.execute_once(&context.header(), command))
                .await
                .unwrap_or(Err(NoReply::TimedOut));
        }
        // An application's pool is connected before a run begins, so the client dials only after a failure.
        if self.driver.has_failed() {
            self.server.connect_within(left).await?;
        }
        self.execute_once(&context.header(), command).await
    }

    /// Drops the connection if the server has ended it, as a pool does on checkout.
    pub(super) fn replace_ended(&self) {
        self.server.replace_ended();
    }

    /// Sends a command once, discovering the primary first if necessary.
    pub(super) async fn execute_once(
        &self,
        header: &Traced<()>,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        self.locate().await?;
        let replied = match self.locator {
            // Most deployments are not clusters, and this state would enlarge the future of every request.
            PrimaryLocator::Slot(_) => Box::pin(self.follow_redirections(header, command)).await?,
            _ => self.server.call(header.with_request(command)).await?,
        };
        let Reply::Error(error) = replied.reply else { return Ok(replied) };
        let keeps_replica = matches!(self.locator, PrimaryLocator::Endpoint { closes: false, .. });
        if error == RedisError::ClusterDown || error == RedisError::ReadOnly && !keeps_replica {
            self.server.disconnect();
        }
        Err(error.into())
    }

    /// Looks up the primary's address, unless there is a connection.
    async fn locate(&self) -> Result<(), NoReply> {
        match &self.locator {
            PrimaryLocator::At(_) => {}
            _ if self.server.is_connected() => {}
            PrimaryLocator::Named(directory) | PrimaryLocator::Slot(directory) => {
                self.server.set_server(directory.discover_primary().await.ok_or(NoReply::NotSent)?);
            }
            PrimaryLocator::Endpoint { dns, .. } => self.server.set_server(dns.get()),
        }
        Ok(())
    }

    async fn follow_redirections(
        &self,
        header: &Traced<()>,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        // `WAIT` has no key, and must go where the write went.
        let mut is_asked = command.key().is_none() && self.was_asked.get();
        for _ in 0..REDIRECTIONS_MAX {
            self.was_asked.set(is_asked);
            let node = if is_asked { &self.importer } else { &self.server };
            let replied = node.call(header.with_request(command.clone())).await?;
            is_asked = matches!(replied.reply, Reply::Error(RedisError::Ask(_)));
            match replied.reply {
                Reply::Error(RedisError::Moved(owner)) => self.server.set_server(owner),
                Reply::Error(RedisError::Ask(importer)) => self.importer.set_server(importer),
                _ => return Ok(replied),
            }
        }
        Err(NoReply::Error("too many cluster redirections"))
    }
}

fn is_release(command: &Command) -> bool {
    matches!(
        command,
        Command::Del { .. }
            | Command::DelexIfeq { .. }
            | Command::Eval(Script::CompareAndDelete { .. })
            | Command::EvalSha(Script::CompareAndDelete { .. })
    )
}
