//! The jetcd-based client from Jepsen's test of etcd 3.4.3.
//!
//! Sources: `src/jepsen/etcd/lock.clj` of jepsen-io/etcd, `LeaseImpl.java` of etcd-io/jetcd. Each client is
//! pinned to one server. To acquire the lock, it:
//!
//! 1. Requests a new lease.
//! 2. Starts the library's keepalives.
//! 3. Calls the server's `Lock` service.
//!
//! On a timeout it revokes the lease, and the acquire fails. To release the lock, it stops the keepalives,
//! deletes its key and revokes the lease. It never checks whether it still holds the lock.

mod lease;
mod stream;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, CheckDepth, Decider, LockId};
use fencepost_sim::{FaultEvent, Node, NodeId, World};

use super::api::{Request, Response};
use super::client::mutex::{Mutex, NotLocked, WaitPolicy};
use super::names::lock_name;
use super::store::{KeyValue, Text};
use super::{COUNT, Etcd, FAULT_TARGETS, FSYNC, SERVICE, Version};
use crate::base::rpc::{NoReply, Traced};
use crate::base::setting::Setting;
use crate::client::endpoints::Endpoints;
use crate::client::lock::{Family, Grant, Lock, LockInfo, NotGranted, Renewed, RequestContext, Service};
use crate::client::profile::{Lifetime, Profile};
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::resources::access::OwnConnection;
use lease::Lease;

pub(super) const WITHOUT_KEEPALIVE: Setting = Setting::count(
    "etcd_without_keepalive",
    0,
    (0, 1_000),
    "number of clients whose library silently fails to send keepalives",
);

const FAMILY: Family = Family {
    name: "etcd-jepsen",
    fault_targets: &FAULT_TARGETS,
    settings: &[COUNT, FSYNC, WITHOUT_KEEPALIVE],
    profile,
    run: run_with::<OneServerEach>,
};

pub(super) const V3_4_3: &str = "etcd-jepsen-3.4.3";

/// Jepsen's client against current servers and against etcd 3.4.3.
pub const LOCKS: &[LockInfo] = &[
    LockInfo {
        check: CheckDepth::None,
        ..LockInfo::new(
            &FAMILY,
            "etcd-jepsen",
            "Jepsen's etcd test client: one lease per acquire, one server per client, no lease check",
        )
    },
    LockInfo {
        check: CheckDepth::None,
        ..LockInfo::new(
            &FAMILY,
            V3_4_3,
            "Jepsen's client on etcd 3.4.3, where a waiter can acquire with an expired lease (etcd#11456)",
        )
    },
];

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(lock: &LockInfo) -> Profile {
    let session = Profile::session(Lifetime::Heartbeats).corrected_by("etcd-jepsen", lock);
    Profile { proof_terms: super::PROOF_TERMS, ..session }
}

/// An etcd cluster in which each client is pinned to one server.
#[derive(Debug)]
pub(crate) struct OneServerEach(Etcd);

impl Service for OneServerEach {
    type Client = JepsenLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        OneServerEach(Etcd::start(world, recorder, config))
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> JepsenLock {
        let OneServerEach(Etcd { cluster, version }) = self;
        cluster.add_client(node);
        JepsenLock::new(node, &cluster.servers, lock, *version, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        self.0.declaration(lock, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.0.on_fault(notice);
    }
}

/// The lock handle of Jepsen's client.
#[derive(Clone, Debug)]
pub(crate) struct JepsenLock {
    node: Node,
    server: Rc<Endpoints<Request, Response>>,
    /// The library's separate keepalive stream.
    stream: Rc<stream::Stream>,
    name: Text,
    mutex: Rc<Mutex>,
    waits: WaitPolicy,
    ttl: Duration,
    is_kept_alive: bool,
    lease: Rc<RefCell<Option<Rc<Lease>>>>,
}

impl JepsenLock {
    fn new(node: &Node, servers: &[NodeId], lock: LockId, version: Version, config: &RunConfig) -> Self {
        let index = node.id().0 - node.lookup("client-1").0;
        let own = [servers[index as usize % servers.len()]];
        let server = Rc::new(Endpoints::new(node, &own, SERVICE, config.timeout));
        let stream = Endpoints::new(node, &own, SERVICE, lease::max_response_wait(config.lease));
        let stream = Rc::new(stream::Stream::new(node, stream));
        JepsenLock {
            node: node.clone(),
            name: lock_name(lock),
            mutex: Rc::new(Mutex::new(&server, lock_name(lock), version.waits())),
            server,
            stream,
            waits: version.waits(),
            ttl: config.lease,
            is_kept_alive: u64::from(index) >= config.settings.count(&WITHOUT_KEEPALIVE),
            lease: Rc::default(),
        }
    }

    /// Performs steps 1 to 3. If `waits` is false, `try_lock` replaces step 3.
    async fn lock(
        &self,
        context: &RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let header = context.header();
        let lease = Lease::grant(&self.node, &self.server, &self.stream, self.ttl, &header).await?;
        if self.is_kept_alive {
            self.node.spawn(lease.clone().keep_alive(header.clone()));
        } else {
            lease.close();
        }
        let locked = if waits {
            self.lock_on_server(&header, &lease).await.map(Some)
        } else {
            self.mutex.try_lock(&header, lease.id()).await.map_err(|not_locked| match not_locked {
                NotLocked::NoReply(no_reply) | NotLocked::MaybeQueued(no_reply) => no_reply,
                NotLocked::SessionExpired => NoReply::Error("the lease has run out"),
            })
        };
        let Ok(Some(key)) = locked else {
            lease.close();
            let _ = lease.revoke(&self.server, &header).await;
            return Ok(locked.map(|_| None)?);
        };
        let sent_ns = lease.hold();
        self.lease.replace(Some(lease));
        let (token, decided_by) = (Some(key.create_revision), Decider::Server);
        Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, access: OwnConnection }))
    }

    async fn lock_on_server(&self, header: &Traced<()>, lease: &Lease) -> Result<KeyValue, NoReply> {
        let request = Request::Lock { name: self.name.clone(), lease: lease.id(), timeout: None };
        match self.server.call(header, request).await?.reply {
            Response::Locked(key) => Ok(key),
            _ => Err(NoReply::TimedOut),
        }
    }
}

impl Lock for JepsenLock {
    type Access = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        let mutex = Rc::new(Mutex::new(&self.server, lock_name(lock), self.waits));
        JepsenLock { name: lock_name(lock), mutex, lease: Rc::default(), ..self.clone() }
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.lock(context, false).await
    }

    /// Makes a single attempt per job.
    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        Ok(self.lock(context, true).await?.expect("a blocking acquire returns a grant or an error"))
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        let lease = self.lease.borrow().clone();
        let Some(lease) = lease else { return Ok(Renewed::NotOwner) };
        let sent_ns = lease.send_keep_alive(&context.header()).await?;
        Ok(sent_ns.map_or(Renewed::NotOwner, |sent_ns| Renewed::Extended { sent_ns }))
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        let Some(lease) = self.lease.take() else { return Ok(false) };
        lease.close();
        let header = context.header();
        let existed = self.mutex.unlock(&header, lease.id()).await?;
        let _ = lease.revoke(&self.server, &header).await;
        Ok(existed)
    }

    /// The lease starts before the grant.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
