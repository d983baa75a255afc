//! A re-entrant lock, modelled on `RedissonLock`.
//!
//! Source: `RedissonLock.java`, `RedissonBaseLock.java` of redisson/redisson.
//!
//! 1. The acquire script increments the hold count and resets the TTL if the lock is free or the caller owns
//!    it.
//! 2. A command that gets no response is resent (`retryAttempts`).
//! 3. The release script decrements the caller's hold count, and deletes the key at 0.
//! 4. The watchdog renews the lock until a release deletes the key.
//!
//! An acquire whose response was lost is counted twice (redisson/redisson#7367). The release then leaves the
//! key behind, and the watchdog renews it for the life of the process.
//!
//! Deviation: the caller is a job rather than a thread, because most Redisson applications use a thread pool.

use super::polling::{PollingLock, granted, renew_forever};
use super::{RedisLock, milliseconds};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Grant, Renewed, RequestContext};
use crate::resources::access::OwnConnection;
use crate::systems::redis::names::random_value;
use crate::systems::redis::{Command, Reentrance, Reply, Script};

/// The default `retryAttempts`. Older versions used 3.
const RETRIES: u32 = 4;

/// A client of the re-entrant lock.
#[derive(Clone, Debug)]
pub struct ReentrantLock {
    documented: RedisLock,
}

impl ReentrantLock {
    pub(super) fn new(documented: RedisLock) -> Self {
        ReentrantLock { documented }
    }

    fn script(&self, context: &RequestContext, step: Reentrance) -> Command {
        let (key, value) = (self.documented.resource_name.clone(), random_value(context.hold));
        Command::Eval(Script::Reentrant { step, key, value, px: milliseconds(context.lease) })
    }
}

impl PollingLock for ReentrantLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        ReentrantLock::new(documented)
    }

    async fn attempt(&self, context: &RequestContext) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let enter = || self.documented.take(context, self.script(context, Reentrance::Acquire));
        let mut outcome = enter().await;
        for _ in 0..RETRIES {
            if outcome.is_err() {
                outcome = enter().await;
            }
        }
        let Replied { reply, sent_ns } = outcome?;
        // An integer reply is the current holder's remaining TTL.
        if reply != Reply::Nil {
            return Ok(None);
        }
        self.documented.after_acquire().await;
        Ok(Some(granted(None, sent_ns)))
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        let Replied { reply, sent_ns } =
            self.documented.extend(context, self.script(context, Reentrance::Renew)).await?;
        Ok(if reply == Reply::Integer(1) { Renewed::Extended { sent_ns } } else { Renewed::NotOwner })
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        let reply = self.documented.send(context, self.script(context, Reentrance::Release)).await?.reply;
        if reply == Reply::Integer(0) {
            // The hold count is still positive, so the library keeps renewing.
            renew_forever(&self.documented.node, self.clone(), context.clone());
        }
        Ok(reply != Reply::Nil)
    }
}
