//! Decides whether a node executes a command or sends the client elsewhere.
//!
//! Source: `getNodeByQuery` in `cluster.c`.

use std::rc::{Rc, Weak};

use fencepost_sim::Incoming;

use super::conf::SlotState;
use super::migration::TARGET_SHARD;
use super::process::Process;
use crate::systems::redis::command::{Command, RedisError, Reply, Script};
use crate::systems::redis::sentinel::{Request, Response};
use crate::systems::redis::server::Gate;

/// The service name on which a node responds to `CLUSTER SLOTS`. Real Redis uses the client port.
pub(in crate::systems::redis) const SLOTS: &str = "cluster-slots";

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

    fn rejection(&self, command: &Command, is_asking: bool) -> Option<RedisError> {
        let (state, keys) = (self.state.borrow(), self.member.server.keys.borrow());
        let counter = match command {
            Command::Eval(Script::Acquire { counter, .. }) => Some(counter),
            _ => None,
        };
        let named = || command.key().into_iter().chain(counter);
        let found = || named().filter(|key| keys.read_only(self.node.wall_ms(), key).is_some()).count();
        let (map, id) = (state.conf.map, |number: usize| state.peers[number].id);
        match state.conf.slot {
            _ if state.is_down => Some(RedisError::ClusterDown),
            // Real `MIGRATE` blocks the server instead.
            _ if state.is_moving_key => Some(RedisError::TryAgain),
            SlotState::Migrating if found() == 0 => {
                Some(RedisError::Ask(id(map.claims[TARGET_SHARD].primary)))
            }
            SlotState::Migrating => (found() < named().count()).then_some(RedisError::TryAgain),
            SlotState::Importing if is_asking => {
                (counter.is_some() && found() < 2).then_some(RedisError::TryAgain)
            }
            _ => (map.owner() != self.me).then(|| RedisError::Moved(id(map.owner()))),
        }
    }
}

impl Gate for Process {
    fn reject(&self, command: &Command, is_asking: bool) -> Option<Reply> {
        let rejection = self.rejection(command, is_asking);
        if is_asking && rejection.is_none() {
            self.start_importing();
        }
        rejection.map(Reply::Error)
    }
}
