//! What the other clients have in common with the documentation's.

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::Node;

use super::RedisLock;
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Renewed};
use crate::resources::access::OwnConnection;
use crate::systems::redis::{Command, Reply};

/// A client that asks for its lock again and again: what it does otherwise than the documentation's. The rest it has from
/// there, and is a [`Lock`] by that.
pub(super) trait Polls: Sized + 'static {
    /// The documentation's client, of which it uses what it does in the same way.
    fn documented(&self) -> &RedisLock;

    /// The same client, with another lock of the documentation's.
    fn with(&self, documented: RedisLock) -> Self;

    /// Asks for the lock. Nothing comes out if somebody has it.
    async fn attempt(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply>;

    /// An attempt got no reply: the lock may be taken, or be taken later.
    async fn undo(&self, ask: &Ask) {
        let _ = self.release(ask).await;
    }

    /// [`Lock::acquire`].
    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        self.documented().attempts().until_granted(self, ask).await
    }

    /// [`Lock::renew`].
    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        self.documented().renew(ask).await
    }

    /// [`Lock::release`].
    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        self.documented().release(ask).await
    }
}

impl<Client: Polls> Lock for Client {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        self.with(self.documented().for_lock(lock))
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let outcome = self.attempt(ask).await;
        if outcome.as_ref().is_err_and(|no_reply| no_reply.is_silence()) {
            self.undo(ask).await;
        }
        outcome.map_err(NotGranted::NoReply)
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        Polls::acquire(self, ask).await
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        Polls::renew(self, ask).await
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        Polls::release(self, ask).await
    }
}

impl RedisLock {
    /// Sends a command.
    pub(super) async fn send(&self, ask: &Ask, command: Command) -> Result<Replied<Reply>, NoReply> {
        self.redis.execute(ask, command).await
    }

    /// Sends a command that may take the lock.
    pub(super) async fn take(&self, ask: &Ask, command: Command) -> Result<Replied<Reply>, NoReply> {
        self.node.point("before-acquire").await;
        self.send(ask, command).await
    }

    /// Sends a command that extends the lock, beside the work.
    pub(super) async fn extend(&self, ask: &Ask, command: Command) -> Result<Replied<Reply>, NoReply> {
        self.node.point("before-renew").await;
        self.watchdog.execute(ask, command).await
    }

    /// The server says that the lock is taken. Whatever the client does next, it can be stopped before that.
    pub(super) async fn is_taken(&self) {
        self.node.point("after-acquire").await;
    }
}

/// A grant that the server has confirmed.
pub(super) fn granted(token: Option<u64>, sent_ns: u64) -> Grant<OwnConnection> {
    Grant { token, sent_ns, attempts: 1, decided_by: Decider::Server, way: OwnConnection }
}

/// A watchdog that nobody stops: it extends a lock for as long as the lock is there, whether anybody uses it or not.
pub(super) fn renew_for_ever<L: Lock>(node: &Node, lock: L, ask: Ask) {
    let sleeper = node.clone();
    node.spawn(async move {
        loop {
            sleeper.sleep(ask.lease / 3).await;
            if lock.renew(&ask).await == Ok(Renewed::NotOwner) {
                return;
            }
        }
    });
}
