//! Health checks. The leader probes clients and invalidates the sessions of unresponsive ones, regardless of
//! the remaining TTL.
//!
//! Source: "Sessions" in the documentation of hashicorp/consul: "The Consul lock system prefers liveness over
//! safety." In Consul itself, the agent on the client's host runs the check and reports to the servers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Datagrams, Label, Message, Node, NodeId};

use super::catalog::{Catalog, Command, Reason, SessionId};
use crate::consensus::Member;
use crate::recording::lull::{Lull, Stopwatch};
use crate::recording::notes::Note;
use crate::systems::cluster::registry::Registry;

const PORT: &str = "consul-health";
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// A health probe, which the client echoes.
#[derive(Clone, Copy, Debug)]
struct AreYouWell;

impl Message for AreYouWell {
    fn label(&self) -> Option<Label> {
        Some(Label::Heartbeat("health check"))
    }
}

/// Responds to probes on a client node.
pub(super) async fn respond(node: Node) {
    let port: Datagrams<AreYouWell> = node.datagrams(PORT);
    loop {
        let (server, probe) = port.recv().await;
        port.send(server, probe);
    }
}

/// One server's health-check state.
pub(super) struct Checks {
    node: Node,
    member: Rc<Member<Catalog>>,
    registry: Rc<Registry>,
    port: Datagrams<AreYouWell>,
    /// Time without a response after which a check fails.
    fails_after: Duration,
    /// Monotonic time of the first unanswered probe, for each session and its client.
    silent_since: RefCell<BTreeMap<(SessionId, NodeId), Stopwatch>>,
}

impl Checks {
    pub(super) fn new(
        node: &Node,
        member: &Rc<Member<Catalog>>,
        registry: &Rc<Registry>,
        fails_after: Duration,
    ) -> Rc<Self> {
        let (node, member, silent_since) = (node.clone(), member.clone(), RefCell::default());
        Rc::new(Checks {
            port: node.datagrams(PORT),
            node,
            member,
            registry: registry.clone(),
            fails_after,
            silent_since,
        })
    }

    pub(super) async fn listen(self: Rc<Self>) {
        loop {
            let (client, _) = self.port.recv().await;
            self.silent_since.borrow_mut().retain(|(_, probed), _| *probed != client);
        }
    }

    pub(super) async fn probe(self: Rc<Self>) {
        let lull = Lull::of(&self.node);
        loop {
            lull.idle(&self.node, PROBE_INTERVAL).await;
            if !self.member.leader_status().is_ready_leader {
                self.silent_since.borrow_mut().clear();
                continue;
            }
            let sessions: Vec<_> = self.member.state().checked_sessions().collect();
            for (session, client) in sessions {
                self.port.send(client, AreYouWell);
                if self.check_timeout(session, client, &lull) {
                    self.registry.note(self.node.id(), Note::FailedHealthCheck);
                    let (member, end) =
                        (self.member.clone(), Command::Invalidate(session, Reason::CheckFailed));
                    self.node.spawn(async move {
                        member.propose(end).await;
                    });
                }
            }
        }
    }

    fn check_timeout(&self, session: SessionId, client: NodeId, lull: &Lull) -> bool {
        let since =
            *self.silent_since.borrow_mut().entry((session, client)).or_insert(lull.stopwatch(&self.node));
        lull.elapsed(&self.node, since) >= self.fails_after
    }
}
