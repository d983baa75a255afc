//! `SETNX`, then `EXPIRE`: the lock of the years before `SET` could do both at once (Redis 2.6.12, 2013).
//!
//! Sources: laravel/horizon#1738, redis/redis-py#554 and many more; oaeproject/Hilary#793 for step 2.
//!
//! 1. `SETNX resource_name my_random_value`. If it answers 1, the lock is taken.
//! 2. If it answers 0, the key may be without a deadline, because its client died before step 3. A client that
//!    *repairs* looks: `PTTL resource_name`. If the answer is negative it sets the key anew, with a deadline.
//! 3. `PEXPIRE resource_name lease`.
//! 4. Extend and release as in the documentation of today.
//!
//! Whoever dies between 1 and 3 leaves a lock for ever. The repair brings another fault: `PTTL` is negative, too, if the
//! lock was given back between 1 and 2.

use super::polling::{Polls, granted};
use super::{RedisLock, milliseconds};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Ask, Grant};
use crate::resources::access::OwnConnection;
use crate::systems::redis::names::random_value;
use crate::systems::redis::{Command, Reply};

/// A client's lock.
#[derive(Clone, Debug)]
pub struct SetnxLock {
    documented: RedisLock,
    repairs: bool,
}

impl SetnxLock {
    pub(super) fn new(documented: RedisLock, repairs: bool) -> Self {
        SetnxLock { documented, repairs }
    }

    /// Step 2: if the key has no deadline, it gets one.
    async fn repair(&self, ask: &Ask) -> Result<(), NoReply> {
        let (lock, key) = (&self.documented, &self.documented.resource_name);
        let pttl = lock.send(ask, Command::Pttl { key: key.clone() }).await?.reply;
        if matches!(pttl, Reply::Integer(..0)) {
            let (value, px) = (random_value(ask.hold), Some(milliseconds(ask.lease)));
            lock.send(ask, Command::Set { key: key.clone(), value, px }).await?;
        }
        Ok(())
    }
}

impl Polls for SetnxLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        SetnxLock { documented, ..*self }
    }

    async fn attempt(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let (key, value) = (lock.resource_name.clone(), random_value(ask.hold));
        let setnx = lock.take(ask, Command::SetNx { key: key.clone(), value }).await?.reply;
        if setnx == Reply::Integer(0) {
            if self.repairs {
                self.repair(ask).await?;
            }
            return Ok(None);
        }
        lock.is_taken().await;
        let px = milliseconds(ask.lease);
        let Replied { sent_ns, .. } = lock.send(ask, Command::Pexpire { key, px }).await?;
        Ok(Some(granted(None, sent_ns)))
    }
}
