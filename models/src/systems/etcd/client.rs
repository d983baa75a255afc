//! etcd's Go client: `clientv3` and its `concurrency` package. `client/variants.rs` lists the variants.
//!
//! A client reuses one session, and thus one lease, for successive locks. Differences from the library:
//!
//! - After a failed release, an abandoned lock or an indeterminate request, the model opens a new session and
//!   lets the old lease expire.
//! - It uses several connections instead of several streams on one connection.

mod access;
pub(crate) mod mutex;
mod session;
mod variants;

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::api::{LEASE_NOT_FOUND, Request, Response};
use super::names::lock_name;
use super::store::{KeyValue, Text};
use super::{SERVICE, Version, granted_ttl};
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::{Endpoints, PROGRESS};
use crate::client::lock::{DataPlacement, Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::consensus::LeaseId;
use crate::harness::config::RunConfig;
use access::{EtcdWay, LedgerConfig};
use mutex::{Mutex, NotLocked, WaitPolicy};
use session::Session;
use variants::Deviation;
pub(super) use variants::{infos, version};

/// A client's handle to an etcd lock.
#[derive(Clone, Debug)]
pub struct EtcdLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    session: Rc<Session>,
    name: Text,
    mutex: Rc<Mutex>,
    waits: WaitPolicy,
    deviation: Option<Deviation>,
    /// The configuration of the ledger, or `None` if it is not stored in etcd.
    ledger_store: Option<LedgerConfig>,
    retry_delay: RangeInclusive<Duration>,
    give_up_after: Duration,
}

impl EtcdLock {
    pub(super) fn new(
        node: &Node,
        servers: &[NodeId],
        lock: LockId,
        version: Version,
        config: &RunConfig,
    ) -> Self {
        let deviation = variants::deviation(config.lock);
        let waits = if deviation == Some(Deviation::WaitsForOne) {
            WaitPolicy::PredecessorOnly
        } else {
            version.waits()
        };
        let endpoints = Rc::new(Endpoints::new(node, servers, SERVICE, config.timeout));
        let session_endpoints = Endpoints::new(node, servers, SERVICE, config.timeout);
        let name = lock_name(lock);
        EtcdLock {
            node: node.clone(),
            session: Session::new(node, session_endpoints, deviation == Some(Deviation::Java), config),
            mutex: Rc::new(Mutex::new(&endpoints, name.clone(), waits)),
            endpoints,
            name,
            waits,
            deviation,
            ledger_store: (config.lock.data == DataPlacement::WithLock).then(|| LedgerConfig::of(config)),
            retry_delay: config.retry.clone(),
            give_up_after: config.give_up_after,
        }
    }

    async fn lock(
        &self,
        context: &mut RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<EtcdWay>>, NotGranted> {
        let header = context.header();
        let lease = self.session.open(&header).await?;
        let by_server = waits && self.deviation == Some(Deviation::Java);
        let locked = match waits {
            true if by_server => self.lock_on_server(&header, lease).await,
            true => self.mutex.lock(&header, lease).await.map(Some),
            false => self.mutex.try_lock(&header, lease).await,
        };
        match locked {
            Ok(Some(_)) if self.waits == WaitPolicy::VerifyOwnKey && self.session.is_over() => {
                // `<-session.Done()`: the lease has expired, but the server has not revoked it yet.
                self.session.abandon();
                context.use_another_hold();
                Ok(None)
            }
            Ok(Some(key_value)) => {
                // The key may come from an earlier attempt whose response was lost.
                context.hold = key_value.by.hold.unwrap_or(context.hold);
                self.session.heartbeats.hold();
                let (token, sent_ns) = (Some(key_value.create_revision), self.session.sent_ns());
                let decided_by = if by_server { Decider::Server } else { Decider::Client };
                let access = self.ledger_store.map_or(EtcdWay::External, |ledger_store| {
                    ledger_store.access(&self.endpoints, &key_value)
                });
                Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, access }))
            }
            Ok(None) | Err(NotLocked::SessionExpired) => {
                if locked.is_err() {
                    self.session.abandon();
                }
                // The failed attempt may briefly have owned the lock, so its grant ID cannot be reused.
                context.use_another_hold();
                Ok(None)
            }
            Err(NotLocked::NoReply(no_reply)) => {
                self.session.mark_in_doubt();
                Err(no_reply.into())
            }
            Err(NotLocked::MaybeQueued(no_reply)) => {
                self.session.abandon();
                Err(no_reply.into())
            }
        }
    }

    /// Acquires through the `Lock` service. Returns `None` if the server's wait times out.
    async fn lock_on_server(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<Option<KeyValue>, NotLocked> {
        let request = Request::Lock { name: self.name.clone(), lease, timeout: Some(PROGRESS) };
        match self.endpoints.wait(header, request).await {
            Ok(Response::Locked(key_value)) => Ok(Some(key_value)),
            Ok(_) => Ok(None),
            Err(NoReply::Error(LEASE_NOT_FOUND)) => Err(NotLocked::SessionExpired),
            Err(no_reply) => Err(NotLocked::MaybeQueued(no_reply)),
        }
    }
}

impl Lock for EtcdLock {
    type Access = EtcdWay;

    fn for_lock(&self, lock: LockId) -> Self {
        let name = lock_name(lock);
        let mutex = Rc::new(Mutex::new(&self.endpoints, name.clone(), self.waits));
        EtcdLock { name, mutex, ..self.clone() }
    }

    async fn try_acquire(&self, context: &mut RequestContext) -> Result<Option<Grant<EtcdWay>>, NotGranted> {
        let outcome = self.lock(context, false).await;
        outcome.inspect_err(|_| self.session.abandon())
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<EtcdWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.give_up_after);
        let outcome = attempts.until(context, async |context| self.lock(context, true).await).await;
        outcome.inspect_err(|_| self.session.abandon())
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        Ok(match self.session.renew(&context.header()).await? {
            Some(sent_ns) => Renewed::Extended { sent_ns },
            None => Renewed::NotOwner,
        })
    }

    fn renewal_due(&self) -> Option<impl Future<Output = ()>> {
        self.session.keep_alive_due()
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        self.session.heartbeats.release();
        let Some(lease) = self.session.lease() else { return Ok(false) };
        let mut unlocked = self.mutex.unlock(&context.header(), lease).await;
        if unlocked.is_err() && self.deviation == Some(Deviation::UnlockRetry) {
            unlocked = self.mutex.unlock(&context.header(), lease).await;
        }
        match unlocked {
            Ok(_) => self.session.mark_released(),
            Err(_) => self.session.abandon(),
        }
        unlocked
    }

    fn abandon(&self) {
        self.session.abandon();
    }

    fn lease(&self, requested: Duration) -> Duration {
        granted_ttl(requested)
    }

    /// The lease may start before the grant, and the client knows how much remains.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
