//! Decides whether a node executes a command or sends the client elsewhere.
//!
//! Source: `getNodeByQuery` in `cluster.c`.

use std::rc::{Rc, Weak};

use fencepost_sim::{Incoming, NodeId};

use super::conf::SlotState;
use super::migration::TARGET_SHARD;
use super::process::Process;
use crate::systems::redis::command::{Command, Reply, Script};
use crate::systems::redis::sentinel::{Request, Response};
use crate::systems::redis::server::Gate;

/// The service name on which a node responds to `CLUSTER SLOTS`. Real Redis uses the client port.
pub(in crate::systems::redis) const SLOTS: &str = "cluster-slots";

pub(in crate::systems::redis) const CLUSTERDOWN: &str = "CLUSTERDOWN The cluster is down";
pub(in crate::systems::redis) const TRYAGAIN: &str =
    "TRYAGAIN Multiple keys request during rehashing of slot";

/// The reason why a node did not execute a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) enum Rejection {
    /// This node owns the slot.
    Moved(NodeId),
    /// This node may have the key, and serves one command after `ASKING`.
    Ask(NodeId),
    /// A migration has separated the command's keys.
    TryAgain,
    Down,
}

impl Rejection {
    /// Encodes the error as Redis does, because the released `RedisError` cannot gain variants. No value starts with `-`.
    fn to_reply(self) -> Reply {
        let line = match self {
            Rejection::Moved(node) => format!("-MOVED {}", node.0),
            Rejection::Ask(node) => format!("-ASK {}", node.0),
            Rejection::TryAgain => "-TRYAGAIN".to_owned(),
            Rejection::Down => "-CLUSTERDOWN".to_owned(),
        };
        Reply::Bulk(line.into())
    }

    pub(in crate::systems::redis) fn of(reply: &Reply) -> Option<Rejection> {
        let Reply::Bulk(line) = reply else { return None };
        match line.split_once(' ').unwrap_or((line, "")) {
            ("-MOVED", node) => node.parse().ok().map(|id| Rejection::Moved(NodeId(id))),
            ("-ASK", node) => node.parse().ok().map(|id| Rejection::Ask(NodeId(id))),
            ("-TRYAGAIN", _) => Some(Rejection::TryAgain),
            ("-CLUSTERDOWN", _) => Some(Rejection::Down),
            _ => None,
        }
    }
}

impl Process {
    /// Puts this node between the clients and its server, and serves its slot map.
    pub(super) fn route_commands(self: &Rc<Self>) {
        let gate: Weak<Process> = Rc::downgrade(self);
        self.member.server.set_gate(gate);
        self.member.server.accept_asking();
        let (this, inbox) = (self.clone(), self.node.bind::<Request, Response>(SLOTS).ignoring_endings());
        self.node.spawn(async move {
            loop {
                if let (client, Incoming::Message(_)) = inbox.recv().await {
                    let state = this.state.borrow();
                    client.send(Response::PrimaryAddress(state.peers[state.conf.map.owner()].id));
                }
            }
        });
    }

    fn rejection(&self, command: &Command, is_asking: bool) -> Option<Rejection> {
        let (state, keys) = (self.state.borrow(), self.member.server.keys.borrow());
        let counter = match command {
            Command::Eval(Script::Acquire { counter, .. }) => Some(counter),
            _ => None,
        };
        let named = || command.key().into_iter().chain(counter);
        let found = || named().filter(|key| keys.read_only(self.node.wall_ms(), key).is_some()).count();
        let (map, id) = (state.conf.map, |number: usize| state.peers[number].id);
        match state.conf.slot {
            _ if state.is_down => Some(Rejection::Down),
            // Real `MIGRATE` blocks the server instead.
            _ if state.is_moving_key => Some(Rejection::TryAgain),
            SlotState::Migrating if found() == 0 => {
                Some(Rejection::Ask(id(map.claims[TARGET_SHARD].primary)))
            }
            SlotState::Migrating => (found() < named().count()).then_some(Rejection::TryAgain),
            SlotState::Importing if is_asking => {
                (counter.is_some() && found() < 2).then_some(Rejection::TryAgain)
            }
            _ => (map.owner() != self.me).then(|| Rejection::Moved(id(map.owner()))),
        }
    }
}

impl Gate for Process {
    fn reject(&self, command: &Command, is_asking: bool) -> Option<Reply> {
        let rejection = self.rejection(command, is_asking);
        if is_asking && rejection.is_none() {
            self.start_importing();
        }
        rejection.map(Rejection::to_reply)
    }
}
