//! An etcd server.
//!
//! Sources: `server/etcdserver/v3_server.go` and `api/v3rpc` of etcd-io/etcd. Every server accepts requests.
//! It proposes each write and responds after applying it locally. It forwards keepalives to the leader.

use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use super::api::{LEASE_NOT_FOUND, NOT_OWNER, Request, Response};
use super::client::mutex::{Mutex, NotLocked};
use super::store::{Command, Output, Store, Text};
use super::{ELECTION, SERVICE, Version};
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::{Endpoints, PROGRESS};
use crate::consensus::server::{RequestHandler, forward_to_leader};
use crate::consensus::{Ids, LeaseId, Lessor, LessorConfig, Member, NotLeader};
use crate::systems::cluster::registry::Registry;

/// `ReqTimeout`: 5 s and two election timeouts.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(7);
/// Delay between attempts to forward a keepalive.
const FORWARD_RETRY_DELAY: Duration = Duration::from_millis(50);
/// One and a half election timeouts, rounded up to whole seconds.
pub(super) const MIN_TTL_S: u64 = 2;

/// The in-memory state of a server process.
#[derive(Debug)]
pub(super) struct Server {
    node: Node,
    version: Version,
    member: Rc<Member<Store>>,
    lessor: Rc<Lessor<Store>>,
    lease_ids: Ids,
    registry: Rc<Registry>,
}

impl Server {
    pub(super) fn new(
        node: &Node,
        member: &Rc<Member<Store>>,
        version: Version,
        registry: &Rc<Registry>,
    ) -> Rc<Self> {
        let terms = LessorConfig {
            check_interval: Duration::from_millis(500),
            extend: ELECTION,
            round_up_to: Duration::ZERO,
            // Since 3.5.13 (etcd-io/etcd#15247).
            confirms_leadership: version.confirms_leadership(),
            // Real current releases still have a short window for this just after a pause.
            forwards_revocations: !version.confirms_leadership(),
        };
        Rc::new(Server {
            node: node.clone(),
            version,
            member: member.clone(),
            lessor: Lessor::new(node, member, terms),
            lease_ids: Ids::of(node),
            registry: registry.clone(),
        })
    }
}

impl RequestHandler for Server {
    type State = Store;
    type Request = Request;
    type Response = Response;

    async fn handle(self: Rc<Self>, header: Traced<()>, request: Request) -> Response {
        match request {
            // These wait for other clients.
            Request::WatchDelete { key, revision } => {
                match self.node.timeout(PROGRESS, self.wait_for_delete(&key, revision)).await {
                    Ok(()) => Response::Deleted,
                    Err(_) if self.member.leader_status().leader.is_none() => Response::NoLeader,
                    Err(_) => Response::Progress,
                }
            }
            Request::Lock { name, lease, timeout } => self.lock(&header, name, lease, timeout).await,
            request => {
                let result =
                    self.node.timeout(REQUEST_TIMEOUT, self.handle_non_blocking(&header, request)).await;
                result.unwrap_or(Response::TimedOut)
            }
        }
    }

    async fn run_background(self: Rc<Self>) {
        self.lessor.clone().run().await;
    }
}

impl Server {
    async fn handle_non_blocking(&self, header: &Traced<()>, request: Request) -> Response {
        match request {
            Request::LeaseGrant { ttl_s } => {
                let (id, ttl_s) = (self.lease_ids.next(), ttl_s.max(MIN_TTL_S));
                self.member.propose(Command::LeaseGrant { id, ttl_s }).await;
                Response::Lease { id, ttl_s }
            }
            Request::LeaseKeepAlive { id } => self.keep_alive(header, id).await,
            Request::LeaseRevoke { id } => {
                let revoke = Command::LeaseRevoke { id, by: header.by() };
                Response::Output(self.member.propose(revoke).await)
            }
            Request::Txn(txn) => match self.member.propose(Command::Txn(txn)).await {
                Output::LeaseNotFound => Response::Rejected(LEASE_NOT_FOUND),
                output => Response::Output(output),
            },
            Request::IfOwner(guarded) => match self.member.propose(Command::IfOwner(guarded)).await {
                Output::Ledger(done) => Response::Ledger(done.response),
                _ => Response::Rejected(NOT_OWNER),
            },
            Request::Get(key) => {
                self.member.read_index().await;
                let store = self.member.state();
                Response::Found(store.get(&key).cloned(), store.revision())
            }
            Request::GetLastCreate { prefix, max_create_revision } => {
                self.member.read_index().await;
                let store = self.member.state();
                Response::Found(store.last_created(&prefix, max_create_revision).cloned(), store.revision())
            }
            Request::WatchDelete { .. } | Request::Lock { .. } => {
                unreachable!("`handle` serves blocking requests")
            }
        }
    }

    /// Waits until the key that existed at `revision` is deleted or recreated.
    async fn wait_for_delete(&self, key: &str, revision: u64) {
        let exists = |store: &Store| store.get(key).is_some_and(|entry| entry.create_revision <= revision);
        // A lagging server may not have the key yet.
        self.member.until(|store| store.revision() >= revision && !exists(store)).await;
    }

    /// Implements the `Lock` service by running the client library's mutex against this server. Deletes the
    /// key if `within` elapses first.
    async fn lock(
        &self,
        header: &Traced<()>,
        name: Text,
        lease: LeaseId,
        within: Option<Duration>,
    ) -> Response {
        let itself = Rc::new(Endpoints::new(&self.node, &[self.node.id()], SERVICE, REQUEST_TIMEOUT));
        let mutex = Mutex::new(&itself, name, self.version.waits());
        let lock = mutex.lock(header, lease);
        let locked = match within {
            Some(within) => self.node.timeout(within, lock).await,
            None => Ok(lock.await),
        };
        match locked {
            Ok(Ok(key_value)) => Response::Locked(key_value),
            Ok(Err(NotLocked::SessionExpired)) => Response::Rejected(LEASE_NOT_FOUND),
            Ok(Err(NotLocked::NoReply(NoReply::Error(why)))) => Response::Rejected(why),
            Ok(Err(_)) => Response::TimedOut,
            Err(_) => match mutex.unlock(header, lease).await {
                Ok(true) => Response::Progress,
                // A missing key may still be created.
                Ok(false) | Err(_) => Response::TimedOut,
            },
        }
    }

    async fn keep_alive(&self, header: &Traced<()>, id: LeaseId) -> Response {
        while !self.lessor.is_primary() {
            let request = header.with_request(Request::LeaseKeepAlive { id });
            let result =
                forward_to_leader::<Server>(&self.node, &self.member, SERVICE, REQUEST_TIMEOUT, request)
                    .await;
            if let Some(response @ Response::Lease { .. }) = result {
                return response;
            }
            self.node.sleep(FORWARD_RETRY_DELAY).await;
        }
        match self.lessor.renew(id).await {
            Ok(Some(ttl)) => {
                self.registry.renewed(id, ttl, header);
                Response::Lease { id, ttl_s: ttl.as_secs() }
            }
            Ok(None) => Response::Lease { id, ttl_s: 0 },
            // Makes the client try another server.
            Err(NotLeader) => Response::NoLeader,
        }
    }
}
