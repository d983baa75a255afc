//! The watchdog of a host: unless it is poked in time, it switches the host off and on again.
//!
//! Source: patroni.readthedocs.io, `watchdog`. Patroni pokes it when it has refreshed the leader key.

use std::pin::pin;
use std::time::Duration;

use fencepost_sim::{Incoming, Message, Node};
use futures_util::future::{Either, select};

use crate::base::aims::EVERYBODY;

pub(super) const WATCHDOG: &str = "watchdog";

/// How long a host takes to boot.
const BOOT: Duration = Duration::from_secs(30);

/// What it is told.
#[derive(Clone, Copy, Debug)]
pub(super) enum Poke {
    /// It must hear the next one within this time.
    Within(Duration),
    /// It has nothing to do any more.
    Off,
}

/// It was.
#[derive(Clone, Copy, Debug)]
pub(super) struct Heard;

impl Message for Poke {}
impl Message for Heard {}

/// The watchdog itself, a timer of the kernel.
pub(in crate::systems::postgres) async fn guard(node: Node) {
    node.enter_role(EVERYBODY.name);
    let pokes = node.bind::<Poke, Heard>(WATCHDOG).ignoring_endings();
    let mut within = None;
    loop {
        let poked = match within {
            None => pokes.recv().await,
            Some(within) => match select(pin!(pokes.recv()), pin!(node.idle(within))).await {
                Either::Left((poked, _)) => poked,
                Either::Right(_) => return node.reset_host(BOOT),
            },
        };
        if let (patroni, Incoming::Message(poke)) = poked {
            within = match poke {
                Poke::Within(within) => Some(within),
                Poke::Off => None,
            };
            patroni.send(Heard);
        }
    }
}
