//! `SETNX`, then `EXPIRE`: the usual lock until `SET` could do both atomically (Redis 2.6.12, 2013).
//!
//! Sources: laravel/horizon#1738, redis/redis-py#554 and many more; oaeproject/Hilary#793 for step 2.
//!
//! 1. Send `SETNX resource_name my_random_value`. A reply of 1 acquires the lock.
//! 2. On 0, the key may lack a TTL because its client crashed before step 3. With `repairs`, the client sends
//!    `PTTL resource_name` and, if the reply is negative, overwrites the key with one that has a TTL.
//! 3. Send `PEXPIRE resource_name lease`.
//! 4. Renew and release as in the current documentation.
//!
//! A crash between steps 1 and 3 leaves a lock that never expires. The repair has its own bug: `PTTL` is also
//! negative if the lock was released between steps 1 and 2.

use super::polling::{PollingLock, granted};
use super::{RedisLock, milliseconds};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Grant, RequestContext};
use crate::resources::access::OwnConnection;
use crate::systems::redis::{Command, Reply};

/// A client of the `SETNX`/`EXPIRE` lock.
#[derive(Clone, Debug)]
pub struct SetnxLock {
    documented: RedisLock,
    repairs: bool,
}

impl SetnxLock {
    pub(super) fn new(documented: RedisLock, repairs: bool) -> Self {
        SetnxLock { documented, repairs }
    }

    /// Step 2: overwrites the key if `PTTL` is negative.
    async fn repair(&self, context: &RequestContext) -> Result<(), NoReply> {
        let (lock, key) = (&self.documented, &self.documented.resource_name);
        let pttl = lock.send(context, Command::Pttl { key: key.clone() }).await?.reply;
        if matches!(pttl, Reply::Integer(..0)) {
            let (value, px) = (lock.value(context), Some(milliseconds(context.lease)));
            lock.send(context, Command::Set { key: key.clone(), value, px }).await?;
        }
        Ok(())
    }
}

impl PollingLock for SetnxLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        SetnxLock { documented, ..*self }
    }

    async fn attempt(&self, context: &RequestContext) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let (key, value) = (lock.resource_name.clone(), lock.value(context));
        let setnx = lock.take(context, Command::SetNx { key: key.clone(), value }).await?.reply;
        if setnx == Reply::Integer(0) {
            if self.repairs {
                self.repair(context).await?;
            }
            return Ok(None);
        }
        lock.after_acquire().await;
        let px = milliseconds(context.lease);
        let Replied { sent_ns, .. } = lock.send(context, Command::Pexpire { key, px }).await?;
        Ok(Some(granted(None, sent_ns)))
    }
}
