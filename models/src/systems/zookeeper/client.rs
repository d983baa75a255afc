//! ZooKeeper's Java client with Curator's recipes.
//!
//! A holder that listens to the connection state stops at SUSPENDED. The holder of a mutex then releases it, which
//! takes effect once the client has reconnected. A latch stays in the queue, and leads again if it is still first.

mod connection;
mod lock;
mod session;

use std::future::Future;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{CheckDepth, Decider, LockId};
use fencepost_sim::{Node, NodeId};
use futures_channel::oneshot;

use super::names::lock_path;
use super::server::negotiated;
use super::variants::{Recipe, behaviour};
use crate::base::rpc::NoReply;
use crate::client::lock::{ClientMisuse, Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use connection::State;
use lock::{Acquired, Contender, NotLocked};
use session::Session;

/// A client's handle to a ZooKeeper lock.
#[derive(Clone, Debug)]
pub struct ZooKeeperLock {
    node: Node,
    session: Rc<Session>,
    contender: Rc<Contender>,
    /// The states in which the holder stops, or `None` if it has no listener.
    stops_in: Option<fn(State) -> bool>,
    /// Set for a latch that stays open between terms. Dropping it closes the latch.
    open_latch: Option<Rc<oneshot::Sender<()>>>,
    has_tokens: bool,
    retry_delay: RangeInclusive<Duration>,
    give_up_after: Duration,
}

impl ZooKeeperLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        let (session, (recipe, deviation)) = (Session::new(node, servers, config), behaviour(config.lock));
        let contender = Contender::new(&session, lock_path(lock), recipe, deviation);
        let ignores_suspended = recipe == Recipe::Mutex && config.misuse() == Some(ClientMisuse::OnlyListens);
        let stops_in = if ignores_suspended { State::is_final } else { |state| state != State::Connected };
        // Other workloads use a latch for one job, and close it afterwards.
        let open_latch = (recipe == Recipe::Latch && config.workload.elects_leader()).then(|| {
            let ((open, closed), contender) = (oneshot::channel(), contender.clone());
            node.spawn(async move {
                let _ = closed.await;
                contender.delete_in_background();
            });
            Rc::new(open)
        });
        ZooKeeperLock {
            node: node.clone(),
            session,
            contender,
            stops_in: (config.check() != CheckDepth::None).then_some(stops_in),
            open_latch,
            has_tokens: config.lock.tokens,
            retry_delay: config.retry.clone(),
            give_up_after: config.give_up_after,
        }
    }

    async fn lock(
        &self,
        context: &mut RequestContext,
        waits: bool,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        match self.contender.acquire(&context.header(), waits).await {
            Ok(Some(Acquired { protection, node, checks, sent_ns })) => {
                let decided_by = if Some(node.session) == self.session.id() {
                    // The znode may come from an earlier attempt or, for a latch, an earlier term.
                    context.hold = protection;
                    // Curator relays what a server listed, and makes no claim about the time that has passed since.
                    Decider::Server
                } else {
                    // The grant belongs to the previous session, which this client no longer keeps alive.
                    context.use_another_hold();
                    Decider::Client
                };
                self.session.heartbeats().hold();
                let token = self.has_tokens.then(|| node.fencing_token());
                Ok(Some(Grant { token, sent_ns, attempts: checks, decided_by, access: OwnConnection }))
            }
            Ok(None) => Ok(None),
            Err(NotLocked::SessionExpired) => {
                // The next znode needs a prefix of its own.
                context.use_another_hold();
                Ok(None)
            }
            Err(NotLocked::NoReply(no_reply)) => Err(no_reply.into()),
        }
    }
}

impl Lock for ZooKeeperLock {
    type Access = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        ZooKeeperLock {
            contender: self.contender.for_path(lock_path(lock)),
            open_latch: None,
            ..self.clone()
        }
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.lock(context, false).await.inspect_err(|_| self.contender.leave())
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        // Each request waits for the connection, so there is no need to back off.
        let attempts =
            Attempts::new(&self.node, self.retry_delay.clone(), self.give_up_after).without_backoff();
        let outcome = attempts.until(context, async |context| self.lock(context, true).await).await;
        outcome.inspect_err(|_| self.contender.leave())
    }

    /// ZooKeeper has no explicit renewal: pings keep the session alive.
    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        self.session.ping(&context.header()).await
    }

    fn renewal_due(&self) -> Option<impl Future<Output = ()>> {
        Some(self.session.heartbeats().due())
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        self.session.heartbeats().release();
        self.contender.release(&context.header()).await
    }

    /// Listens to the connection state.
    fn monitor(&self, _context: &RequestContext) -> Option<impl Future<Output = ()> + 'static> {
        self.stops_in.map(|states| self.session.until(states))
    }

    fn step_down(&self) {
        self.session.heartbeats().release();
        if self.open_latch.is_none() {
            self.contender.delete_in_background();
        }
    }

    fn abandon(&self) {
        self.session.heartbeats().release();
        self.contender.forget();
        self.session.abandon();
    }

    fn lease(&self, requested: Duration) -> Duration {
        negotiated(requested)
    }

    /// The connection is SUSPENDED after two thirds of the session timeout without a response.
    fn margin(&self, lease: Duration) -> Option<Duration> {
        Some(lease - lease * 2 / 3)
    }
}
