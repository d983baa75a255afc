//! A Chubby replica (§2.8 and §2.9 of the paper).
//!
//! The master holds each *KeepAlive* until the lease is close to expiry and then renews it, so one is almost
//! always pending. A new master restarts all leases, so time without a master does not count against them.
//!
//! A master renews sessions only during its *master lease*, for which a majority has promised to elect no other (§2.2).
//! The paper's master extends that lease all the time. This one does so when it needs it.

use std::cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;
use futures_util::future::select;

use super::api::{Request, Response};
use super::cell::{Cell, Command, SessionId, Text};
use super::names::lock_of;
use crate::base::rpc::Traced;
use crate::client::endpoints::PROGRESS;
use crate::consensus::server::RequestHandler;
use crate::consensus::{Ids, Leased, Lessor, LessorConfig, Member};
use crate::systems::cluster::lock_delay::LockDelay;
use crate::systems::cluster::registry::Registry;

/// Maximum wait for a proposal to be applied.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// "A few seconds". A replica ignores candidates for at least 3.5 s after a heartbeat, and the rest allows for clock drift.
const MASTER_LEASE: Duration = Duration::from_secs(3);

/// The in-memory state of a replica process.
#[derive(Debug)]
pub(super) struct Server {
    node: Node,
    member: Rc<Member<Cell>>,
    lessor: Rc<Lessor<Cell>>,
    lock_delay: LockDelay,
    ids: Ids,
    registry: Rc<Registry>,
    /// The end of the master lease, on the monotonic clock.
    master_until_ns: cell::Cell<u64>,
}

impl Server {
    pub(super) fn new(node: &Node, member: &Rc<Member<Cell>>, registry: &Rc<Registry>) -> Rc<Self> {
        let terms = LessorConfig {
            check_interval: Duration::from_millis(500),
            extend: Duration::ZERO,
            round_up_to: Duration::ZERO,
            confirms_leadership: true,
            forwards_revocations: false,
        };
        Rc::new(Server {
            node: node.clone(),
            member: member.clone(),
            lessor: Lessor::new(node, member, terms),
            lock_delay: LockDelay::new(node, member.applied()),
            ids: Ids::of(node),
            registry: registry.clone(),
            master_until_ns: cell::Cell::new(0),
        })
    }
}

impl RequestHandler for Server {
    type State = Cell;
    type Request = Request;
    type Response = Response;

    async fn handle(self: Rc<Self>, header: Traced<()>, request: Request) -> Response {
        if !self.member.leader_status().is_ready_leader {
            return Response::NotMaster;
        }
        let by = header.by();
        match request {
            Request::KeepAlive(id) => self.keep_alive(&header, id).await,
            Request::Acquire(file, id, delay) => {
                let acquired = self.acquire(&header, &file, id, delay);
                self.node.timeout(PROGRESS, acquired).await.unwrap_or(Response::NotYet)
            }
            Request::OpenSession(lease) => {
                let id = self.ids.next();
                self.write(Command::OpenSession(id, lease), |_| Response::Lease(id, Duration::ZERO)).await
            }
            Request::TryAcquire(file, id, _) if !self.check_available(&file, id) => Response::NotYet,
            Request::TryAcquire(file, id, delay) => {
                self.write(Command::Acquire(file, id, delay, by), sequencer).await
            }
            Request::Release(file, id) => {
                self.write(Command::Release(file, id, by), |done| Response::Released(done.is_some())).await
            }
        }
    }

    async fn run_background(self: Rc<Self>) {
        self.node.spawn(self.lessor.clone().run());
        self.lock_delay.run(&self.member, &self.registry).await;
    }
}

fn sequencer(generation: Option<u64>) -> Response {
    generation.map_or(Response::NotYet, Response::Sequencer)
}

impl Server {
    async fn write(&self, command: Command, to_response: impl FnOnce(Option<u64>) -> Response) -> Response {
        self.node
            .timeout(WRITE_TIMEOUT, self.member.propose(command))
            .await
            .map_or(Response::Unknown, to_response)
    }

    /// Renews the lease and responds once at most a third of it remains.
    async fn keep_alive(&self, header: &Traced<()>, id: SessionId) -> Response {
        let Some(lease) = self.member.state().ttl(id) else { return Response::Expired };
        let held = self.lessor.remaining(id).unwrap_or(lease).saturating_sub(lease / 3);
        self.node.idle(held).await;
        if !self.has_master_lease().await {
            return Response::NotMaster;
        }
        match self.lessor.renew(id).await {
            Ok(Some(lease)) => {
                self.registry.renewed(id, lease, header);
                Response::Lease(id, held)
            }
            Ok(None) => Response::Expired,
            Err(_) => Response::NotMaster,
        }
    }

    /// Returns `true` during the master lease. If that has run out, asks a majority for another.
    async fn has_master_lease(&self) -> bool {
        let asked_ns = self.node.monotonic_ns();
        if self.master_until_ns.get() <= asked_ns && self.lessor.is_primary() {
            let term = self.member.leader_status().term;
            let is_confirmed = self.node.timeout(MASTER_LEASE, self.member.read_index()).await.is_ok();
            // A replica that has been deposed meanwhile gets its confirmation from the new master.
            if is_confirmed && self.member.leader_status().term == term {
                self.master_until_ns.set(asked_ns + MASTER_LEASE.as_nanos() as u64);
            }
        }
        self.node.monotonic_ns() < self.master_until_ns.get()
    }

    fn check_available(&self, file: &Text, id: SessionId) -> bool {
        self.lock_delay.sync(&*self.member.state());
        let is_delayed = lock_of(file).is_some_and(|lock| self.lock_delay.is_delayed(lock));
        // A session that is about to end may take the lock with it, and so start a lock-delay before this acquire.
        let may_be_delayed = self.member.has_pending(|command| matches!(command, Command::EndSession(_)));
        !is_delayed && !may_be_delayed && self.member.state().is_free_for(file, id)
    }

    async fn acquire(&self, header: &Traced<()>, file: &Text, id: SessionId, delay: Duration) -> Response {
        loop {
            let change = self.member.change();
            if !self.member.leader_status().is_ready_leader {
                return Response::NotMaster;
            }
            if self.member.state().ttl(id).is_none() {
                return Response::Expired;
            }
            if self.member.state().is_superseded(id, header.by()) {
                return Response::NotYet;
            }
            if self.check_available(file, id) {
                let acquire = Command::Acquire(file.clone(), id, delay, header.by());
                let generation = self.member.propose_as_leader(acquire).await;
                let Some(generation) = generation else { return Response::NotMaster };
                if generation.is_some() {
                    return sequencer(generation);
                }
            } else {
                select(pin!(change), pin!(self.lock_delay.next_end())).await;
            }
        }
    }
}
