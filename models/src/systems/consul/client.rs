//! The lock of Consul's Go client.
//!
//! Source: `api/lock.go` of hashicorp/consul. To acquire the lock, a client:
//!
//! 1. Creates a session (`consul/client/session.rs`).
//! 2. Reads the key, blocking while another session holds it.
//! 3. Tries to acquire the key.
//! 4. On failure, reads the key again. If the key is free, a *lock-delay* is in force and the client retries
//!    after 5 s. If its session has ended, it starts over.
//! 5. On success, monitors the key with blocking queries (`monitorLock`). The lock is lost if the session no
//!    longer holds the key or a query fails.
//!
//! To unlock, the client releases the key and destroys the session.
//!
//! Differences from the library: each query in step 2 blocks for 5 s instead of 15 s. The library has no
//! fencing token, so the model reads the key after acquiring it and uses the index of that modification.

mod session;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::api::{Request, Response};
use super::catalog::{Index, KvPair, SessionId, Text};
use super::names::lock_key;
use super::{LATE_INDEX, LOCK_INDEX, MONITOR_RETRY, SERVICE};
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::{Endpoints, PROGRESS};
use crate::client::lock::{Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use session::Session;

/// `DefaultLockRetryTime`.
const RETRY_TIME: Duration = Duration::from_secs(5);
/// `DefaultMonitorRetryTime`.
const MONITOR_RETRY_TIME: Duration = Duration::from_secs(2);
/// The server's default wait for a blocking query.
const WAIT_TIME: Duration = Duration::from_secs(300);

/// A client's handle to a Consul lock.
#[derive(Clone, Debug)]
pub struct ConsulLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    /// A connection with a long timeout, for the monitor's blocking queries.
    monitor: Rc<Endpoints<Request, Response>>,
    key: Text,
    session: Rc<Session>,
    /// The source of the fencing token.
    index: Index,
    /// `MonitorRetries`: the number of consecutive failed queries that the monitor tolerates.
    monitor_retries: u32,
    give_up_after: Duration,
}

enum AcquireOutcome {
    Acquired(KvPair),
    /// Another session holds the key, which has this ModifyIndex.
    HeldByOther(u64),
    /// The key is free, but under a lock-delay.
    Delayed,
    /// The client's session has ended.
    NoSession,
}

impl ConsulLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        let endpoints = |timeout| Rc::new(Endpoints::new(node, servers, SERVICE, timeout));
        let index = match config.lock.name {
            LOCK_INDEX => Index::Lock,
            LATE_INDEX => Index::ModifyLate,
            _ => Index::Modify,
        };
        let to_servers = endpoints(config.timeout);
        ConsulLock {
            node: node.clone(),
            session: Session::new(node, &to_servers, index, config),
            endpoints: to_servers,
            monitor: endpoints(WAIT_TIME + config.timeout),
            key: lock_key(lock),
            index,
            monitor_retries: if config.lock.name == MONITOR_RETRY { 5 } else { 0 },
            give_up_after: config.give_up_after,
        }
    }

    /// `Lock`, from step 2 on.
    async fn lock(&self, header: &Traced<()>, id: SessionId, waits: bool) -> Result<Option<KvPair>, NoReply> {
        let mut index = 0;
        loop {
            let pair = self.get(header, index).await?;
            let holder = pair.filter(|pair| pair.session.is_some_and(|holder| holder != id));
            let outcome = match holder {
                Some(pair) => AcquireOutcome::HeldByOther(pair.modify_index),
                None => self.acquire_key(header, id).await?,
            };
            match outcome {
                AcquireOutcome::Acquired(pair) => return Ok(Some(pair)),
                AcquireOutcome::NoSession => return Ok(None),
                _ if !waits => return Ok(None),
                AcquireOutcome::HeldByOther(since) => {
                    index = since;
                    self.endpoints.skip_idle_polls(Duration::ZERO).await;
                }
                AcquireOutcome::Delayed => {
                    self.node.sleep(RETRY_TIME).await;
                    index = 0;
                }
            }
        }
    }

    async fn acquire_key(&self, header: &Traced<()>, id: SessionId) -> Result<AcquireOutcome, NoReply> {
        let acquire = Request::Acquire(self.key.clone(), id);
        let reply = self.endpoints.call(header, acquire).await?.reply;
        if reply == Response::NoSession {
            return Ok(AcquireOutcome::NoSession);
        }
        let is_acquired = reply == Response::Done(true);
        if is_acquired {
            self.node.point("after-acquire").await;
        }
        Ok(match self.get(header, 0).await? {
            Some(pair) if is_acquired && self.index == Index::ModifyLate => AcquireOutcome::Acquired(pair),
            Some(pair) if pair.session == Some(id) => AcquireOutcome::Acquired(pair),
            Some(pair) if pair.session.is_some() => AcquireOutcome::HeldByOther(pair.modify_index),
            _ => AcquireOutcome::Delayed,
        })
    }

    async fn get(&self, header: &Traced<()>, index: u64) -> Result<Option<KvPair>, NoReply> {
        let get = Request::Get { key: self.key.clone(), index, wait: PROGRESS };
        match self.endpoints.wait(header, get).await? {
            Response::Pair(pair) => Ok(pair),
            _ => Err(NoReply::TimedOut),
        }
    }

    /// `monitorLock`.
    async fn monitor_lock(self, header: Traced<()>, id: SessionId) {
        // Go's `http.Transport` repeats a GET that fails on an idle connection, so an earlier fault cannot end this monitor.
        self.monitor.reconnect_like(&self.endpoints);
        let (mut index, mut retries) = (0, self.monitor_retries);
        loop {
            let get = Request::Get { key: self.key.clone(), index, wait: WAIT_TIME };
            match self.monitor.call(&header, get).await.map(|replied| replied.reply) {
                Ok(Response::Pair(Some(pair))) if pair.session == Some(id) => {
                    (index, retries) = (pair.modify_index, self.monitor_retries);
                }
                Err(_) if retries > 0 => {
                    retries -= 1;
                    index = 0;
                    self.node.idle(MONITOR_RETRY_TIME).await;
                }
                _ => return,
            }
        }
    }

    async fn attempt(
        &self,
        context: &RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let header = context.header();
        let id = self.session.create(&header).await?;
        let locked = self.lock(&header, id, waits).await;
        let Ok(Some(pair)) = locked else {
            self.session.end(&header).await;
            return Ok(locked.map(|_| None)?);
        };
        let token = Some(if self.index == Index::Lock { pair.lock_index } else { pair.modify_index });
        let (sent_ns, decided_by, access) = (self.session.hold(), Decider::Server, OwnConnection);
        Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, access }))
    }
}

impl Lock for ConsulLock {
    type Access = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        ConsulLock { key: lock_key(lock), session: self.session.another(), ..self.clone() }
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.attempt(context, false).await
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        let attempts = Attempts::new(&self.node, RETRY_TIME..=RETRY_TIME, self.give_up_after);
        attempts.until(context, async |context| self.attempt(context, true).await).await
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        self.session.renew(&context.header()).await
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        let header = context.header();
        let Some(id) = self.session.id() else { return Ok(false) };
        let released = self.endpoints.call(&header, Request::Release(self.key.clone(), id)).await;
        self.session.end(&header).await;
        Ok(released?.reply == Response::Done(true))
    }

    fn monitor(&self, context: &RequestContext) -> Option<impl Future<Output = ()> + 'static> {
        self.session.id().map(|id| self.clone().monitor_lock(context.header(), id))
    }

    fn lease(&self, requested: Duration) -> Duration {
        super::session_ttl(requested)
    }

    fn abandon(&self) {
        self.session.abandon();
    }

    fn renewal_due(&self) -> Option<impl Future<Output = ()>> {
        self.session.retry_delay().map(|delay| self.node.sleep(delay))
    }

    fn continues_renewals(&self) -> bool {
        true
    }

    /// The session's TTL starts before the grant.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
