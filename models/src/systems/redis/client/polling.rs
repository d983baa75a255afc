//! Code shared by the variants of the documented client.

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::Node;

use super::RedisLock;
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::recording::notes::{Note, note};
use crate::resources::access::OwnConnection;
use crate::systems::redis::{Command, Reply};

/// A client that polls for the lock. Implementors override the steps in which they differ from the documented
/// client, and get a blanket [`Lock`] implementation.
pub(super) trait PollingLock: Sized + 'static {
    /// Returns the documented client, which provides the default behaviour.
    fn documented(&self) -> &RedisLock;

    /// Returns this variant wrapped around `documented`.
    fn with(&self, documented: RedisLock) -> Self;

    /// Makes one acquire attempt. Returns `None` if the lock is held.
    async fn attempt(&self, context: &RequestContext) -> Result<Option<Grant<OwnConnection>>, NoReply>;

    /// Cleans up after an attempt with no response, which may have acquired the lock or may yet do so.
    async fn undo(&self, context: &RequestContext) {
        let _ = self.release(context).await;
    }

    /// [`Lock::acquire`].
    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        self.documented().attempts().until_granted(self, context).await
    }

    /// [`Lock::renew`].
    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        self.documented().renew(context).await
    }

    /// [`Lock::release`].
    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        self.documented().release(context).await
    }
}

impl<Client: PollingLock> Lock for Client {
    type Access = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        self.with(self.documented().for_lock(lock))
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let outcome = self.attempt(context).await;
        if outcome.as_ref().is_err_and(|no_reply| self.documented().cleans_up_after(*no_reply)) {
            note(&self.documented().node, Note::CleanUp);
            self.undo(context).await;
        }
        match outcome.map_err(NotGranted::NoReply)? {
            // Few clients wait for copies, and that state would enlarge the future of every attempt.
            Some(grant) if self.documented().copies.is_some() => {
                Ok(Box::pin(self.documented().confirm(context)).await?.then_some(grant))
            }
            outcome => Ok(outcome),
        }
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        PollingLock::acquire(self, context).await
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        PollingLock::renew(self, context).await
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        PollingLock::release(self, context).await
    }
}

impl RedisLock {
    pub(super) async fn send(
        &self,
        context: &RequestContext,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        self.redis.execute(context, command).await
    }

    /// Sends a command that may acquire the lock.
    pub(super) async fn take(
        &self,
        context: &RequestContext,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        self.node.point("before-acquire").await;
        self.send(context, command).await
    }

    /// Sends a renewal on the background connection.
    pub(super) async fn extend(
        &self,
        context: &RequestContext,
        command: Command,
    ) -> Result<Replied<Reply>, NoReply> {
        self.node.point("before-renew").await;
        self.watchdog.execute(context, command).await
    }

    /// Passes the `after-acquire` point, where a fault can fire before the client's next step.
    pub(super) async fn after_acquire(&self) {
        self.node.point("after-acquire").await;
    }
}

/// Builds a grant that the server has confirmed.
pub(super) fn granted(token: Option<u64>, sent_ns: u64) -> Grant<OwnConnection> {
    Grant { token, sent_ns, attempts: 1, decided_by: Decider::Server, access: OwnConnection }
}

/// Spawns an orphaned watchdog that renews the lock until ownership is lost, even if no worker uses it.
pub(super) fn renew_forever<L: Lock>(node: &Node, lock: L, context: RequestContext) {
    let sleeper = node.clone();
    node.spawn(async move {
        loop {
            sleeper.sleep(context.lease / 3).await;
            if lock.renew(&context).await == Ok(Renewed::NotOwner) {
                return;
            }
        }
    });
}
