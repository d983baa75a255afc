//! Chubby's client library.
//!
//! 1. The client opens a session and always keeps a *KeepAlive* pending at the master.
//! 2. `Acquire` blocks at the master until the lock is free.
//! 3. The *sequencer* counts the lock's grants, so a resource can use it to reject stale requests. The
//!    lock-delay protects resources that cannot.
//! 4. When the lease expires on the client's clock, calls block until the session is confirmed or expires
//!    (`chubby/client/session.rs`). Sessions survive a master failover, and calls are retried.

mod session;

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::SERVICE;
use super::api::{Request, Response};
use super::cell::{SessionId, Text};
use super::lock_delay;
use super::names::file_name;
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::{Endpoints, PROGRESS};
use crate::client::lock::{Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use session::{OpenSession, Session};

/// A client's handle to a Chubby lock.
#[derive(Clone, Debug)]
pub struct ChubbyLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    session: Rc<Session>,
    file: Text,
    lock_delay: Duration,
    retry: RangeInclusive<Duration>,
    give_up_after: Duration,
}

impl ChubbyLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        ChubbyLock {
            node: node.clone(),
            endpoints: Rc::new(Endpoints::new(node, servers, SERVICE, config.timeout)),
            session: Session::new(node, servers, config),
            file: file_name(lock),
            lock_delay: lock_delay(config),
            retry: config.retry.clone(),
            give_up_after: config.give_up_after,
        }
    }

    async fn request_lock(
        &self,
        header: &Traced<()>,
        id: SessionId,
        waits: bool,
    ) -> Result<Response, NoReply> {
        if !waits {
            let acquire = Request::TryAcquire(self.file.clone(), id, self.lock_delay);
            return Ok(self.endpoints.call(header, acquire).await?.reply);
        }
        let acquire = Request::Acquire(self.file.clone(), id, self.lock_delay);
        loop {
            match self.endpoints.wait(header, acquire.clone()).await {
                // A lock-delay ends without an event, and may start late: when the master next hears from a waiter.
                Ok(Response::NotYet) => {
                    self.endpoints.skip_idle_polls(2 * (self.lock_delay + PROGRESS)).await
                }
                Err(_) if self.confirm_session(id).await => self.random_delay().await,
                response => return response,
            }
        }
    }

    /// Opens a session at whichever replica is the master, so that a single attempt does not fail at another one.
    async fn locate_master(&self, header: &Traced<()>) -> Result<SessionId, NoReply> {
        let mut opened = self.session.open(header).await;
        for _ in 1..self.endpoints.count() {
            if opened.is_err() {
                opened = self.session.open(header).await;
            }
        }
        self.endpoints.follow(&self.session.endpoints);
        opened
    }

    async fn confirm_session(&self, id: SessionId) -> bool {
        self.session.wait_until_safe().await.is_some_and(|open| open.id == id)
    }

    async fn random_delay(&self) {
        self.node.sleep(self.node.draw_duration(self.retry.clone())).await;
    }

    async fn lock(
        &self,
        context: &mut RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let header = context.header();
        let id = if waits { self.session.open(&header).await? } else { self.locate_master(&header).await? };
        let response = self.request_lock(&header, id, waits).await;
        // Without a response the client may own the lock unknowingly. Letting the session expire frees it.
        if matches!(response, Err(_) | Ok(Response::Expired)) {
            self.session.abandon();
        }
        let Response::Sequencer(generation) = response? else { return Ok(None) };
        if !self.confirm_session(id).await {
            context.use_another_hold();
            return Ok(None);
        }
        let (token, sent_ns) = (Some(generation), self.session.hold());
        Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by: Decider::Server, access: OwnConnection }))
    }
}

impl Lock for ChubbyLock {
    type Access = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        ChubbyLock { file: file_name(lock), ..self.clone() }
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.lock(context, false).await
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry.clone(), self.give_up_after);
        let outcome = attempts.until(context, async |context| self.lock(context, true).await).await;
        outcome.inspect_err(|_| self.session.abandon())
    }

    /// Sends no request, because a *KeepAlive* is already pending at the master.
    async fn renew(&self, _: &RequestContext) -> Result<Renewed, NoReply> {
        let safe = self.session.wait_until_safe().await;
        Ok(safe.map_or(Renewed::NotOwner, |open| Renewed::Extended { sent_ns: open.since_ns }))
    }

    fn has_grace(&self) -> bool {
        true
    }

    fn abandon(&self) {
        self.session.abandon();
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        let mut is_repeated = false;
        while let Some(OpenSession { id, .. }) = self.session.wait_until_safe().await {
            let release = Request::Release(self.file.clone(), id);
            if let Ok(released) = self.endpoints.call(&context.header(), release).await {
                self.session.mark_released();
                // If a retry finds the lock not held, an earlier attempt released it.
                return Ok(is_repeated || released.reply == Response::Released(true));
            }
            is_repeated = true;
            self.random_delay().await;
        }
        Ok(false)
    }

    /// The lease starts before the grant, and the master's clock may run slightly fast.
    fn margin(&self, lease: Duration) -> Option<Duration> {
        Some(lease / 1000)
    }
}
