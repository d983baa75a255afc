//! A Consul server.
//!
//! Sources: `agent/consul/session_ttl.go`, `kvs_endpoint.go` and `session_endpoint.go` of hashicorp/consul.
//! Followers forward all requests. The leader alone tracks session expiry, and checks its local lock-delay
//! before it proposes an acquire.

use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use super::SERVICE;
use super::api::{Request, Response};
use super::catalog::{Catalog, Command, Reason, SessionId, Text};
use super::health::Checks;
use super::names::lock_of;
use crate::base::rpc::Traced;
use crate::consensus::server::{RequestHandler, forward_to_leader};
use crate::consensus::{Ids, Leased, Lessor, LessorConfig, Member};
use crate::systems::cluster::lock_delay::LockDelay;
use crate::systems::cluster::registry::Registry;

/// `RPCHoldTimeout`: the maximum time that a request waits for a leader.
const HOLD_TIMEOUT: Duration = Duration::from_secs(7);

/// The in-memory state of a server process.
#[derive(Debug)]
pub(super) struct Server {
    node: Node,
    member: Rc<Member<Catalog>>,
    lessor: Rc<Lessor<Catalog>>,
    lock_delay: LockDelay,
    ids: Ids,
    registry: Rc<Registry>,
    /// The health-check timeout, or `None` if checks are disabled.
    check_fails_after: Option<Duration>,
}

impl Server {
    pub(super) fn new(
        node: &Node,
        member: &Rc<Member<Catalog>>,
        registry: &Rc<Registry>,
        check_fails_after: Option<Duration>,
    ) -> Rc<Self> {
        let terms = LessorConfig {
            check_interval: Duration::from_millis(100),
            extend: Duration::ZERO,
            round_up_to: Duration::ZERO,
            confirms_leadership: false,
            forwards_revocations: false,
        };
        Rc::new(Server {
            node: node.clone(),
            member: member.clone(),
            lessor: Lessor::new(node, member, terms),
            lock_delay: LockDelay::new(node, member.applied()),
            ids: Ids::of(node),
            registry: registry.clone(),
            check_fails_after,
        })
    }
}

impl RequestHandler for Server {
    type State = Catalog;
    type Request = Request;
    type Response = Response;

    async fn handle(self: Rc<Self>, header: Traced<()>, request: Request) -> Response {
        let (begun_ns, timeout) = (self.node.monotonic_ns(), request.max_wait() + HOLD_TIMEOUT);
        let respond = async {
            while !self.member.leader_status().is_ready_leader {
                let (change, forwarded) = (self.member.change(), header.with_request(request.clone()));
                // `canRetry`: only the lack of a leader is worth a wait. An unreachable leader is an error.
                if self.member.leader_status().leader.is_some_and(|leader| leader != self.node.id()) {
                    let response =
                        forward_to_leader::<Server>(&self.node, &self.member, SERVICE, timeout, forwarded);
                    return response.await.unwrap_or(Response::Unknown);
                }
                let held = Duration::from_nanos(self.node.monotonic_ns() - begun_ns);
                if self.node.timeout(HOLD_TIMEOUT.saturating_sub(held), change).await.is_err() {
                    return Response::Unknown;
                }
            }
            self.handle_as_leader(&header, request.clone()).await
        };
        self.node.timeout(timeout, respond).await.unwrap_or(Response::Unknown)
    }

    async fn run_background(self: Rc<Self>) {
        self.node.spawn(self.lessor.clone().run());
        if let Some(fails_after) = self.check_fails_after {
            let checks = Checks::new(&self.node, &self.member, &self.registry, fails_after);
            self.node.spawn(checks.clone().listen());
            self.node.spawn(checks.probe());
        }
        self.lock_delay.run(&self.member, &self.registry).await;
    }
}

impl Server {
    async fn handle_as_leader(&self, header: &Traced<()>, request: Request) -> Response {
        let by = header.by();
        match request {
            Request::CreateSession(session) => {
                let id = self.ids.next();
                self.member.propose(Command::CreateSession(id, session)).await;
                Response::Session(id)
            }
            Request::RenewSession(id) => self.renew(header, id),
            Request::DestroySession(id) => {
                let end = Command::Invalidate(id, Reason::Destroyed(by));
                Response::Done(self.member.propose(end).await)
            }
            Request::Get { key, index, wait } => {
                self.member.read_index().await;
                let _ = self.node.timeout(wait, self.wait_for_change(&key, index)).await;
                Response::Pair(self.member.state().get(&key).cloned())
            }
            Request::Acquire(key, _) if self.check_lock_delay(&key) => Response::Done(false),
            Request::Acquire(_, session) if self.member.state().ttl(session).is_none() => Response::NoSession,
            Request::Acquire(key, session) => {
                Response::Done(self.member.propose(Command::Acquire(key, session, by)).await)
            }
            Request::Release(key, session) => {
                Response::Done(self.member.propose(Command::Release(key, session, by)).await)
            }
        }
    }

    fn check_lock_delay(&self, key: &Text) -> bool {
        self.lock_delay.sync(&*self.member.state());
        lock_of(key).is_some_and(|lock| self.lock_delay.is_delayed(lock))
    }

    fn renew(&self, header: &Traced<()>, id: SessionId) -> Response {
        let Some(doubled_ttl) = self.member.state().ttl(id) else { return Response::NoSession };
        self.lessor.touch(id);
        self.registry.renewed(id, doubled_ttl / 2, header);
        Response::Session(id)
    }

    async fn wait_for_change(&self, key: &Text, index: u64) {
        let modify_index = |catalog: &Catalog| catalog.get(key).map_or(0, |pair| pair.modify_index);
        self.member.until(|catalog| index == 0 || modify_index(catalog) != index).await;
    }
}
