//! ZooKeeper's Java client with Curator's lock.
//!
//! Unlike Curator, the model does not report SUSPENDED to the holder if a broken connection is re-established
//! immediately.

mod lock;
mod session;

use std::future::Future;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::names::lock_path;
use super::server::negotiated;
use super::variants::deviation;
use crate::base::rpc::NoReply;
use crate::client::lock::{Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use lock::{Acquired, InterProcessMutex, NotLocked};
use session::Session;

/// A client's handle to a ZooKeeper lock.
#[derive(Clone, Debug)]
pub struct ZooKeeperLock {
    node: Node,
    session: Rc<Session>,
    mutex: Rc<InterProcessMutex>,
    retry_delay: RangeInclusive<Duration>,
    give_up_after: Duration,
}

impl ZooKeeperLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        let session = Session::new(node, servers, config);
        let mutex = InterProcessMutex::new(&session, lock_path(lock), deviation(config.lock));
        ZooKeeperLock {
            node: node.clone(),
            session,
            mutex: Rc::new(mutex),
            retry_delay: config.retry.clone(),
            give_up_after: config.give_up_after,
        }
    }

    async fn lock(
        &self,
        ask: &mut RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        match self.mutex.acquire(&ask.header(), waits).await {
            Ok(Some(Acquired { protection, node, checks })) => {
                if Some(node.session) == self.session.id() {
                    // The znode may come from an earlier attempt whose response was lost.
                    ask.hold = protection;
                } else {
                    // The grant belongs to the previous session, which this client no longer keeps alive.
                    ask.use_another_hold();
                }
                self.session.hold(true);
                let (token, sent_ns) = (Some(node.fencing_token()), self.session.last_acked_ns());
                let (decided_by, way) = (Decider::Client, OwnConnection);
                Ok(Some(Grant { token, sent_ns, attempts: checks, decided_by, way }))
            }
            Ok(None) | Err(NotLocked::SessionExpired) => Ok(None),
            Err(NotLocked::NoReply(no_reply)) => Err(no_reply.into()),
        }
    }
}

impl Lock for ZooKeeperLock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        ZooKeeperLock { mutex: Rc::new(self.mutex.for_path(lock_path(lock))), ..self.clone() }
    }

    async fn try_acquire(
        &self,
        ask: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let outcome = self.lock(ask, false).await;
        outcome.inspect_err(|_| self.mutex.give_up(&ask.header()))
    }

    async fn acquire(&self, ask: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.give_up_after);
        let outcome = attempts.until(ask, async |ask| self.lock(ask, true).await).await;
        outcome.inspect_err(|_| self.mutex.give_up(&ask.header()))
    }

    /// Pings to check the connection. ZooKeeper has no explicit renewal: pings keep the session alive.
    async fn renew(&self, ask: &RequestContext) -> Result<Renewed, NoReply> {
        if !self.session.ping(&ask.header()).await? {
            return Ok(Renewed::NotOwner);
        }
        if !self.session.is_held() {
            // Curator reported LOST in the meantime, so the ping belonged to another session.
            return Err(NoReply::NotSent);
        }
        Ok(Renewed::Extended { sent_ns: self.session.last_acked_ns() })
    }

    async fn release(&self, ask: &RequestContext) -> Result<bool, NoReply> {
        self.session.hold(false);
        self.mutex.release(&ask.header()).await
    }

    /// Listens for the LOST state.
    fn monitor(&self, _ask: &RequestContext) -> Option<impl Future<Output = ()> + 'static> {
        Some(self.session.ended())
    }

    fn abandon(&self) {
        self.mutex.abandon();
        self.session.abandon();
    }

    /// The connection is SUSPENDED after two thirds of the session timeout without a response.
    fn margin(&self, lease: Duration) -> Option<Duration> {
        Some(lease.saturating_sub(negotiated(lease) * 2 / 3))
    }
}
