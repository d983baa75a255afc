//! A watchdog that resets its host unless it receives a keepalive in time.
//!
//! Source: patroni.readthedocs.io, `watchdog`. Patroni sends a keepalive after renewing the leader key.

use std::pin::pin;
use std::time::Duration;

use fencepost_sim::{Incoming, Label, Message, Node};
use futures_util::future::{Either, select};

use crate::base::fault_targets::ALL_NODES;

pub(super) const WATCHDOG: &str = "watchdog";

/// The boot time of a host.
const BOOT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
pub(super) enum Keepalive {
    /// Arms the watchdog with this timeout.
    Within(Duration),
    /// Disarms the watchdog.
    Off,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Ack;

impl Message for Keepalive {
    fn label(&self) -> Option<Label> {
        Some(Label::Heartbeat("keepalive"))
    }
}

impl Message for Ack {}

/// Runs the watchdog, which stands in for a kernel timer. `within` is its timeout if it starts armed.
pub(in crate::systems::postgres) async fn guard(node: Node, mut within: Option<Duration>) {
    node.enter_role(ALL_NODES.name);
    let inbox = node.bind::<Keepalive, Ack>(WATCHDOG).ignoring_endings();
    loop {
        let received = match within {
            None => inbox.recv().await,
            Some(within) => match select(pin!(inbox.recv()), pin!(node.idle(within))).await {
                Either::Left((received, _)) => received,
                Either::Right(_) => return node.reset_host(BOOT),
            },
        };
        if let (patroni, Incoming::Message(keepalive)) = received {
            within = match keepalive {
                Keepalive::Within(within) => Some(within),
                Keepalive::Off => None,
            };
            patroni.send(Ack);
        }
    }
}
