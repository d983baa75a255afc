//! Health checks. Whoever leads asks the processes of clients whether they are well, and ends the sessions of those that do not
//! answer, however much is left of their TTL.
//!
//! Source: "Sessions" in the documentation of hashicorp/consul: "The Consul lock system prefers liveness over safety."
//! Departure: there the agent on a client's machine asks, and tells the servers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Datagrams, Message, Node, NodeId};

use super::catalog::{Catalog, Command, Reason};
use crate::consensus::Member;

const PORT: &str = "consul-health";
const EVERY: Duration = Duration::from_secs(1);

/// A question, and its answer.
#[derive(Clone, Copy, Debug)]
struct AreYouWell;

impl Message for AreYouWell {}

/// What a client's process does: it answers.
pub(super) async fn answer(node: Node) {
    let port: Datagrams<AreYouWell> = node.datagrams(PORT);
    loop {
        let (server, question) = port.recv().await;
        port.send(server, question);
    }
}

/// The checks, as one server keeps them.
pub(super) struct Checks {
    node: Node,
    member: Rc<Member<Catalog>>,
    port: Datagrams<AreYouWell>,
    /// After how long without an answer one fails.
    fails_after: Duration,
    /// What the monotonic clock showed when each client was last well.
    well_ns: RefCell<BTreeMap<NodeId, u64>>,
}

impl Checks {
    pub(super) fn new(node: &Node, member: &Rc<Member<Catalog>>, fails_after: Duration) -> Rc<Self> {
        let (node, member, well_ns) = (node.clone(), member.clone(), RefCell::default());
        Rc::new(Checks { port: node.datagrams(PORT), node, member, fails_after, well_ns })
    }

    pub(super) async fn listen(self: Rc<Self>) {
        loop {
            let (client, _) = self.port.recv().await;
            self.well_ns.borrow_mut().insert(client, self.node.monotonic_ns());
        }
    }

    pub(super) async fn ask(self: Rc<Self>) {
        loop {
            self.node.idle(EVERY).await;
            if !self.member.standing().leads {
                self.well_ns.borrow_mut().clear();
                continue;
            }
            let sessions: Vec<_> = self.member.state().checked_sessions().collect();
            for (session, client) in sessions {
                self.port.send(client, AreYouWell);
                if self.is_silent(client) {
                    let (member, end) =
                        (self.member.clone(), Command::Invalidate(session, Reason::CheckFailed));
                    self.node.spawn(async move {
                        member.propose(end).await;
                    });
                }
            }
        }
    }

    fn is_silent(&self, client: NodeId) -> bool {
        let now_ns = self.node.monotonic_ns();
        let well_ns = *self.well_ns.borrow_mut().entry(client).or_insert(now_ns);
        now_ns - well_ns > self.fails_after.as_nanos() as u64
    }
}
