//! The lock that its holder can enter again: what `RedissonLock` does.
//!
//! Source: `RedissonLock.java`, `RedissonBaseLock.java` of redisson/redisson.
//!
//! 1. To acquire the lock, one script: if nobody has it, or the caller has, count one up and give it the lease anew.
//! 2. A command that gets no reply is sent again (`retryAttempts`).
//! 3. To release the lock, one script: if the caller has it, count one down; at 0, delete it.
//! 4. The watchdog extends the lock until the script of 3 says that it is deleted.
//!
//! A script whose reply was lost counts twice (redisson/redisson#7367). Then 3 leaves the lock behind, and 4 keeps it
//! for as long as the process lives.
//!
//! Departure: the caller is one job, not one thread, since most users of Redisson have a pool of threads.

use super::polling::{Polls, granted, renew_for_ever};
use super::{RedisLock, milliseconds};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Ask, Grant, Renewed};
use crate::resources::access::OwnConnection;
use crate::systems::redis::names::random_value;
use crate::systems::redis::{Command, Reentrance, Reply, Script};

/// How often a command is sent again: `retryAttempts` was 3 for long, and is 4 today.
const RETRIES: u32 = 4;

/// A client's lock.
#[derive(Clone, Debug)]
pub struct ReentrantLock {
    documented: RedisLock,
}

impl ReentrantLock {
    pub(super) fn new(documented: RedisLock) -> Self {
        ReentrantLock { documented }
    }

    fn script(&self, ask: &Ask, step: Reentrance) -> Command {
        let (key, value) = (self.documented.resource_name.clone(), random_value(ask.hold));
        Command::Eval(Script::Reentrant { step, key, value, px: milliseconds(ask.lease) })
    }
}

impl Polls for ReentrantLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        ReentrantLock::new(documented)
    }

    async fn attempt(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let enter = || self.documented.take(ask, self.script(ask, Reentrance::Enter));
        let mut outcome = enter().await;
        for _ in 0..RETRIES {
            if outcome.is_err() {
                outcome = enter().await;
            }
        }
        let Replied { reply, sent_ns } = outcome?;
        // A number is how long the lock will still be somebody's.
        if reply != Reply::Nil {
            return Ok(None);
        }
        self.documented.is_taken().await;
        Ok(Some(granted(None, sent_ns)))
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        let Replied { reply, sent_ns } =
            self.documented.extend(ask, self.script(ask, Reentrance::Stay)).await?;
        Ok(if reply == Reply::Integer(1) { Renewed::Extended { sent_ns } } else { Renewed::NotOwner })
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let reply = self.documented.send(ask, self.script(ask, Reentrance::Leave)).await?.reply;
        if reply == Reply::Integer(0) {
            // As far as the library knows, its holder is still inside.
            renew_for_ever(&self.documented.node, self.clone(), ask.clone());
        }
        Ok(reply != Reply::Nil)
    }
}
