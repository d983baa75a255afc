//! Chubby's client library.
//!
//! 1. It opens a session, and keeps a *KeepAlive* waiting at the master all the time.
//! 2. `Acquire` waits at the master until the lock is free.
//! 3. The *sequencer* of the lock says how often it was taken: a resource that compares them can refuse what comes too late.
//!    For one that cannot there is the lock-delay.
//! 4. When the session's lease is over by the client's clock, all calls wait until it knows more (`chubby/client/session.rs`).
//!    A master that fails ends neither session nor call: what was not answered is asked again.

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
use crate::client::endpoints::Endpoints;
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use session::{Open, Session};

/// A client's lock.
#[derive(Clone, Debug)]
pub struct ChubbyLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    session: Rc<Session>,
    file: Text,
    lock_delay: Duration,
    retry: RangeInclusive<Duration>,
    patience: Duration,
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
            patience: config.give_up_after,
        }
    }

    async fn ask_for_file(
        &self,
        header: &Traced<()>,
        id: SessionId,
        waits: bool,
    ) -> Result<Response, NoReply> {
        if !waits {
            let acquire = Request::TryAcquire(self.file.clone(), id, self.lock_delay);
            return Ok(self.endpoints.ask(header, acquire).await?.reply);
        }
        let acquire = Request::Acquire(self.file.clone(), id, self.lock_delay);
        loop {
            match self.endpoints.wait(header, acquire.clone()).await {
                Ok(Response::NotYet) => {}
                Err(_) if self.is_safe(id).await => self.random_delay().await,
                response => return response,
            }
        }
    }

    async fn is_safe(&self, id: SessionId) -> bool {
        self.session.safe().await.is_some_and(|open| open.id == id)
    }

    async fn random_delay(&self) {
        self.node.sleep(self.node.draw_duration(self.retry.clone())).await;
    }

    async fn lock(&self, ask: &mut Ask, waits: bool) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let header = ask.header();
        let id = self.session.open(&header).await?;
        let response = self.ask_for_file(&header, id, waits).await;
        // Without an answer it may have the lock, and not know it: that ends with the session.
        if matches!(response, Err(_) | Ok(Response::Expired)) {
            self.session.forget();
        }
        let Response::Sequencer(generation) = response? else { return Ok(None) };
        if !self.is_safe(id).await {
            ask.use_another_hold();
            return Ok(None);
        }
        let (token, sent_ns) = (Some(generation), self.session.hold());
        Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by: Decider::Server, way: OwnConnection }))
    }
}

impl Lock for ChubbyLock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        ChubbyLock { file: file_name(lock), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.lock(ask, false).await
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry.clone(), self.patience);
        let outcome = attempts.until(ask, async |ask| self.lock(ask, true).await).await;
        outcome.inspect_err(|_| self.session.forget())
    }

    /// Nothing has to be asked: a *KeepAlive* is waiting at the master already.
    async fn renew(&self, _: &Ask) -> Result<Renewed, NoReply> {
        let safe = self.session.safe().await;
        Ok(safe.map_or(Renewed::NotOwner, |open| Renewed::Extended { sent_ns: open.since_ns }))
    }

    fn has_grace(&self) -> bool {
        true
    }

    fn abandon(&self) {
        self.session.forget();
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let mut is_repeated = false;
        while let Some(Open { id, .. }) = self.session.safe().await {
            let release = Request::Release(self.file.clone(), id);
            if let Ok(released) = self.endpoints.ask(&ask.header(), release).await {
                self.session.let_go();
                // What is not held any more, an earlier request has released.
                return Ok(is_repeated || released.reply == Response::Released(true));
            }
            is_repeated = true;
            self.random_delay().await;
        }
        Ok(false)
    }

    /// The lease has run for a while when the lock is had, and the master's clock may be a bit faster.
    fn margin(&self, lease: Duration) -> Option<Duration> {
        Some(lease / 1000)
    }
}
