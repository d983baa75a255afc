//! How a client finds the server that takes writes.
//!
//! Source: "Guidelines for Redis clients with support for Redis Sentinel":
//!
//! 1. Ask the Sentinels, one after the other, where the primary is; do not wait long for any of them.
//! 2. Connect to it.
//! 3. After every disconnection begin at 1.
//!
//! Departure: a client should also ask the server for its `ROLE`. Here a replica tells it by refusing the command that
//! follows, and that counts as a disconnection.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};

use super::SERVICE;
use super::command::{Command, RedisError, Reply};
use super::sentinel::{Answer, Request, SENTINEL};
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::client::lock::Ask;

/// How long a client waits for a Sentinel.
const PATIENCE: Duration = Duration::from_millis(300);

/// Where the primary is.
#[derive(Clone, Debug)]
pub(super) enum PrimaryLocator {
    /// Always there.
    At(NodeId),
    /// Where Sentinels say.
    Named(Rc<Sentinels>),
}

/// The Sentinels, as a client knows them.
#[derive(Debug)]
pub(super) struct Sentinels {
    all: Vec<Rpc<Request, Answer>>,
    /// Who answered last, and is asked first.
    first: Cell<usize>,
}

impl Sentinels {
    pub(super) fn new(node: &Node, sentinels: &[NodeId]) -> Rc<Self> {
        let all = sentinels.iter().map(|sentinel| Rpc::new(node, *sentinel, SENTINEL, PATIENCE));
        Rc::new(Sentinels { all: all.collect(), first: Cell::new(0) })
    }

    async fn name_primary(&self) -> Option<NodeId> {
        for place in 0..self.all.len() {
            let place = (self.first.get() + place) % self.all.len();
            let replied = self.all[place].call(Request::PrimaryAddress).await;
            if let Ok(Replied { reply: Answer::PrimaryAddress(primary), .. }) = replied {
                self.first.set(place);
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

    /// Sends a command, and waits until it is executed.
    pub(super) async fn execute(&self, ask: &Ask, command: Command) -> Result<Replied<Reply>, NoReply> {
        if let PrimaryLocator::Named(sentinels) = &self.locator
            && !self.server.is_connected()
        {
            self.server.turn_to(sentinels.name_primary().await.ok_or(NoReply::NotSent)?);
        }
        let replied = ask.call(&self.server, command).await?;
        let Reply::Error(error) = replied.reply else { return Ok(replied) };
        if error == RedisError::ReadOnly {
            self.server.disconnect();
        }
        Err(error.into())
    }
}
