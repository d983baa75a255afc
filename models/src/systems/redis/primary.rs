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

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};

use super::SERVICE;
use super::command::{Command, RedisError, Reply, Script};
use super::sentinel::{Request, Response, SENTINEL};
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::client::driver::{Driver, Traffic};
use crate::client::lock::RequestContext;
use crate::harness::config::RunConfig;

const SENTINEL_TIMEOUT: Duration = Duration::from_millis(300);

/// The source of the primary's address.
#[derive(Clone, Debug)]
pub(super) enum PrimaryLocator {
    /// A fixed address.
    At(NodeId),
    /// Sentinel discovery.
    Named(Rc<Sentinels>),
}

/// A client's connections to the Sentinels.
#[derive(Debug)]
pub(super) struct Sentinels {
    all: Vec<Rpc<Request, Response>>,
    /// The index of the Sentinel that last responded, which is queried first.
    first: Cell<usize>,
}

impl Sentinels {
    pub(super) fn new(node: &Node, sentinels: &[NodeId]) -> Rc<Self> {
        let all = sentinels.iter().map(|sentinel| Rpc::new(node, *sentinel, SENTINEL, SENTINEL_TIMEOUT));
        Rc::new(Sentinels { all: all.collect(), first: Cell::new(0) })
    }

    async fn discover_primary(&self) -> Option<NodeId> {
        for index in 0..self.all.len() {
            let index = (self.first.get() + index) % self.all.len();
            let replied = self.all[index].call(Request::PrimaryAddress).await;
            if let Ok(Replied { reply: Response::PrimaryAddress(primary), .. }) = replied {
                self.first.set(index);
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
            PrimaryLocator::Named(_) => node.id(),
        };
        Primary {
            node: node.clone(),
            locator: locator.clone(),
            server: Rpc::new(node, first, SERVICE, timeout).with_keepalive(config.request_policy().keepalive),
            driver: Driver::new(node, config, traffic, |error| error == RedisError::Loading.message()),
        }
    }

    /// Sends a command through the driver and waits for the response.
    pub(super) async fn execute(
        &self,
        ask: &RequestContext,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        self.execute_by(ask, command, None).await
    }

    /// Like [`execute`](Self::execute), with an optional deadline.
    pub(super) async fn execute_by(
        &self,
        ask: &RequestContext,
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
                None => self.execute_once(ask, command.clone()).await,
                Some(deadline) => Box::pin(self.execute_once_by(ask, command.clone(), deadline)).await,
            }
        };
        let answered = self.driver.send(deadline.map_or(u64::MAX, |it| it.at_ns), attempt).await?;
        // An earlier attempt may have deleted the key, so the outcome is indeterminate.
        if answered.may_be_repeat && is_release(&command) && answered.response.reply == Reply::Integer(0) {
            return Err(NoReply::TimedOut);
        }
        Ok(answered.response)
    }

    async fn execute_once_by(
        &self,
        ask: &RequestContext,
        command: Command,
        deadline: Deadline,
    ) -> Result<Replied<Reply>, NoReply> {
        let left = Duration::from_nanos(deadline.at_ns.saturating_sub(self.node.monotonic_ns()));
        if deadline.interrupts {
            return self
                .node
                .timeout(left, self.execute_once(ask, command))
                .await
                .unwrap_or(Err(NoReply::TimedOut));
        }
        // An application's pool is connected before a run begins, so the client dials only after a failure.
        if self.driver.has_failed() {
            self.server.connect_within(left).await?;
        }
        self.execute_once(ask, command).await
    }

    /// Sends a command once, discovering the primary first if necessary.
    pub(super) async fn execute_once(
        &self,
        ask: &RequestContext,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        if let PrimaryLocator::Named(sentinels) = &self.locator
            && !self.server.is_connected()
        {
            self.server.turn_to(sentinels.discover_primary().await.ok_or(NoReply::NotSent)?);
        }
        let replied = ask.call(&self.server, command).await?;
        let Reply::Error(error) = replied.reply else { return Ok(replied) };
        if error == RedisError::ReadOnly {
            self.server.disconnect();
        }
        Err(error.into())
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
