//! The client of Jepsen's test of etcd 3.4.3, and the Java library jetcd in its hands.
//!
//! Sources: `src/jepsen/etcd/lock.clj` of jepsen-io/etcd, `LeaseImpl.java` of etcd-io/jetcd. Each client speaks to a server of
//! its own, and to no other. To take the lock, it
//!
//! 1. asks for a new lease,
//! 2. lets the library keep it alive,
//! 3. and asks the server to wait for the lock in its place.
//!
//! If there is no answer in time, it revokes the lease and goes without the lock. To give the lock back, it
//!
//! 4. lets the library keep the lease alive no longer,
//! 5. deletes its key, and revokes the lease.
//!
//! It never looks whether it still has the lock.

mod lease;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, CheckDepth, Decider, LockId};
use fencepost_sim::{Node, NodeId, Notice, World};

use super::api::{Request, Response};
use super::client::mutex::{Mutex, NotLocked, Waits};
use super::names::lock_name;
use super::store::{KeyValue, Text};
use super::{AIMS, COUNT, Etcd, FSYNC, SERVICE, Version};
use crate::base::rpc::{NoReply, Traced};
use crate::base::setting::Setting;
use crate::client::endpoints::Endpoints;
use crate::client::lock::{Ask, Data, Family, Grant, Lock, LockInfo, NotGranted, Renewed, Service};
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::resources::access::OwnConnection;
use lease::Lease;

const WITHOUT_KEEPALIVE: Setting = Setting::count(
    "etcd_without_keepalive",
    0,
    (0, 1_000),
    "how many clients have a library that keeps no lease alive, and does not say so",
);

const FAMILY: Family = Family {
    name: "etcd-jepsen",
    aims: &AIMS,
    settings: &[COUNT, FSYNC, WITHOUT_KEEPALIVE],
    run: run_with::<OneServerEach>,
};

pub(super) const V3_4_3: &str = "etcd-jepsen-3.4.3";

/// With the servers of today, and with those that Jepsen has tested.
pub const LOCKS: &[LockInfo] = &[
    LockInfo {
        name: "etcd-jepsen",
        family: &FAMILY,
        summary: "the client of Jepsen's test: a new lease for each lock, one server for each client, no check",
        tokens: true,
        check: CheckDepth::None,
        renews: true,
        slip: None,
        data: Data::Elsewhere,
    },
    LockInfo {
        name: V3_4_3,
        family: &FAMILY,
        summary: "the same, with servers of 2019, which do not look whether a waiter's lease is still there (#11456)",
        tokens: true,
        check: CheckDepth::None,
        renews: true,
        slip: None,
        data: Data::Elsewhere,
    },
];

/// Servers of etcd, each with clients of its own.
#[derive(Debug)]
pub struct OneServerEach(Etcd);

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

    fn on_fault(&self, notice: &Notice) {
        self.0.on_fault(notice);
    }
}

/// A client's lock.
#[derive(Clone, Debug)]
pub struct JepsenLock {
    node: Node,
    server: Rc<Endpoints<Request, Response>>,
    /// The library has a stream of its own for what keeps leases alive.
    stream: Rc<Endpoints<Request, Response>>,
    name: Text,
    mutex: Rc<Mutex>,
    waits: Waits,
    ttl: Duration,
    is_kept_alive: bool,
    lease: Rc<RefCell<Option<Rc<Lease>>>>,
}

impl JepsenLock {
    fn new(node: &Node, servers: &[NodeId], lock: LockId, version: Version, config: &RunConfig) -> Self {
        let place = node.id().0 - node.lookup("client-1").0;
        let own = [servers[place as usize % servers.len()]];
        let server = Rc::new(Endpoints::new(node, &own, SERVICE, config.timeout));
        let stream = Rc::new(Endpoints::new(node, &own, SERVICE, lease::silence_max(config.lease)));
        JepsenLock {
            node: node.clone(),
            name: lock_name(lock),
            mutex: Rc::new(Mutex::new(&server, lock_name(lock), version.waits())),
            server,
            stream,
            waits: version.waits(),
            ttl: config.lease,
            is_kept_alive: u64::from(place) >= config.settings.count(&WITHOUT_KEEPALIVE),
            lease: Rc::default(),
        }
    }

    /// Steps 1 to 3; `try_lock` in the place of the third if it shall not wait.
    async fn lock(&self, ask: &Ask, waits: bool) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let header = ask.header();
        let lease = Lease::grant(&self.node, &self.server, &self.stream, self.ttl, &header).await?;
        if self.is_kept_alive {
            self.node.spawn(lease.clone().keep_alive(header.clone()));
        } else {
            lease.close();
        }
        let locked = if waits {
            self.let_server_lock(&header, &lease).await.map(Some)
        } else {
            self.mutex.try_lock(&header, lease.id()).await.map_err(|not_locked| match not_locked {
                NotLocked::NoReply(no_reply) | NotLocked::StillThere(no_reply) => no_reply,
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
        Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, way: OwnConnection }))
    }

    async fn let_server_lock(&self, header: &Traced<()>, lease: &Lease) -> Result<KeyValue, NoReply> {
        let request = Request::Lock { name: self.name.clone(), lease: lease.id(), within: None };
        match self.server.ask(header, request).await?.reply {
            Response::Locked(key) => Ok(key),
            _ => Err(NoReply::TimedOut),
        }
    }
}

impl Lock for JepsenLock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        let mutex = Rc::new(Mutex::new(&self.server, lock_name(lock), self.waits));
        JepsenLock { name: lock_name(lock), mutex, lease: Rc::default(), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.lock(ask, false).await
    }

    /// Once: the next try belongs to the next job.
    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        Ok(self.lock(ask, true).await?.expect("who waits has the lock, or an error"))
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        let lease = self.lease.borrow().clone();
        let Some(lease) = lease else { return Ok(Renewed::NotOwner) };
        let sent_ns = lease.ask_for_time(&ask.header()).await?;
        Ok(sent_ns.map_or(Renewed::NotOwner, |sent_ns| Renewed::Extended { sent_ns }))
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let Some(lease) = self.lease.take() else { return Ok(false) };
        lease.close();
        let header = ask.header();
        let was_there = self.mutex.unlock(&header, lease.id()).await?;
        let _ = lease.revoke(&self.server, &header).await;
        Ok(was_there)
    }

    /// The lease may have run for a while when the lock is had.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
