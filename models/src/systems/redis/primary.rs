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
use super::command::{Command, RedisError, Reply};
use super::sentinel::{Request, Response, SENTINEL};
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::client::lock::RequestContext;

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

/// A connection to the primary.
#[derive(Debug)]
pub(super) struct Primary {
    locator: PrimaryLocator,
    server: Rpc<Traced<Command>, Reply>,
}

impl Primary {
    pub(super) fn new(node: &Node, locator: &PrimaryLocator, timeout: Duration) -> Self {
        let first = match locator {
            PrimaryLocator::At(server) => *server,
            PrimaryLocator::Named(_) => node.id(),
        };
        Primary { locator: locator.clone(), server: Rpc::new(node, first, SERVICE, timeout) }
    }

    /// Sends a command and waits for the response, discovering the primary first if necessary.
    pub(super) async fn execute(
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
