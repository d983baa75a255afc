//! A failover controller for a source and its replica. It follows no particular product.
//!
//! It polls the source, and the other server unless that is replicating. Once the source has been silent for long enough, it promotes the replica, whatever that has
//! received. It cannot stop a source that it does not reach. When it reaches the old source again, it makes it read-only
//! (`super_read_only`), and later restarts it as a replica, which discards the commits that its successor lacks.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId, World};

use super::MYSQL;
use crate::base::fault_targets::ALL_NODES;
use crate::base::rpc::Rpc;
use crate::systems::postgres::engine::{ControlRequest, ServerStatus};

/// The interval between polls, and the timeout of each. It is an assumption.
const POLL: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
pub(super) struct Timers {
    /// The silence after which the source is replaced.
    pub(super) failover: Duration,
    /// The time for which a demoted source stays read-only.
    pub(super) rebuild: Duration,
}

/// The controller's decision, which survives its restarts.
#[derive(Clone, Copy, Debug)]
struct Decision {
    /// The index of the server that is to be the source.
    source: usize,
    /// The timeline of its log, or `None` until it is known to have been promoted.
    timeline: Option<u32>,
}

struct Controller {
    node: Node,
    ids: [NodeId; 2],
    servers: [Rpc<ControlRequest, ServerStatus>; 2],
    decision: Rc<Cell<Decision>>,
    timers: Timers,
    waits_for_standby: bool,
    /// The monotonic time of the first poll that the source has missed since its last response.
    silent_since_ns: Option<u64>,
    /// The monotonic time at which the old source was made read-only, until it is rebuilt.
    demoted_ns: Option<u64>,
}

/// Adds the controller of the servers `ids`, of which the first is the source.
pub(super) fn add(world: &mut World, ids: [NodeId; 2], timers: Timers, waits_for_standby: bool) {
    let decision = Rc::new(Cell::new(Decision { source: 0, timeline: Some(1) }));
    world.add_node("controller", move |node| {
        let (servers, decision) =
            (ids.map(|id| Rpc::new(&node, id, MYSQL.control, POLL).background()), decision.clone());
        let (silent_since_ns, demoted_ns) = (None, None);
        Controller { node, ids, servers, decision, timers, waits_for_standby, silent_since_ns, demoted_ns }
            .run()
    });
}

/// Returns `false` for a server that has restarted, and waits for a role.
fn has_role(status: ServerStatus) -> bool {
    status.position.0 > 0
}

impl Controller {
    async fn run(mut self) {
        self.node.enter_role(ALL_NODES.name);
        loop {
            self.node.idle(POLL).await;
            let (Decision { source, timeline }, asked_ns) = (self.decision.get(), self.node.monotonic_ns());
            if let Some(status) = self.call(source, ControlRequest::Status).await {
                self.silent_since_ns = None;
                self.lead(status).await;
                if status.leads && status.standby.is_some() {
                    continue;
                }
            } else {
                self.silent_since_ns.get_or_insert(asked_ns);
            }
            let Some(other) = self.follow(1 - source).await else { continue };
            // A server that has not rejoined since the last failover would undo it.
            let (other_timeline, _) = other.position;
            let is_eligible = !other.leads && timeline.is_some_and(|timeline| other_timeline >= timeline);
            if is_eligible && self.has_elapsed(self.silent_since_ns, self.timers.failover) {
                self.decision.set(Decision { source: 1 - source, timeline: None });
                self.silent_since_ns = None;
                self.lead(other).await;
            }
        }
    }

    /// Makes the chosen server, whose state is `status`, accept writes.
    async fn lead(&self, mut status: ServerStatus) -> Option<()> {
        let Decision { source, timeline } = self.decision.get();
        if !status.leads {
            // Only the promotion of a replica starts a new timeline, by which the other server finds the fork.
            if timeline.is_none() && !has_role(status) {
                self.call(source, ControlRequest::Follow(None)).await?;
            }
            status =
                self.call(source, ControlRequest::Lead { waits_for_standby: self.waits_for_standby }).await?;
        }
        self.decision.set(Decision { source, timeline: Some(status.position.0) });
        Some(())
    }

    /// Takes the next step that makes `server` a replica, and returns its state.
    async fn follow(&mut self, server: usize) -> Option<ServerStatus> {
        let status = self.call(server, ControlRequest::Status).await?;
        if status.leads {
            self.demoted_ns = Some(self.node.monotonic_ns());
            return self.call(server, ControlRequest::ReadOnly).await;
        }
        let is_waiting = self.demoted_ns.is_some() && !self.has_elapsed(self.demoted_ns, self.timers.rebuild);
        if is_waiting && has_role(status) {
            return Some(status);
        }
        self.demoted_ns = None;
        self.call(server, ControlRequest::Follow(Some(self.ids[1 - server]))).await
    }

    fn has_elapsed(&self, since_ns: Option<u64>, time: Duration) -> bool {
        since_ns.is_some_and(|since_ns| Duration::from_nanos(self.node.monotonic_ns() - since_ns) >= time)
    }

    async fn call(&self, server: usize, request: ControlRequest) -> Option<ServerStatus> {
        Some(self.servers[server].call(request).await.ok()?.reply)
    }
}
