//! The legacy lock from the `SETNX` documentation, which stores its deadline as the value.
//!
//! Source: <https://redis.io/docs/latest/commands/setnx/>, *Design pattern: Locking with SETNX*.
//!
//! 1. Send `SETNX resource_name deadline`, where `deadline` is the client's Unix time + the lease + 1, in
//!    whole seconds. A reply of 1 acquires the lock.
//! 2. Otherwise send `GET resource_name`. The lock is held until the returned deadline.
//! 3. If that has passed, send `GETSET resource_name deadline`, which acquires the lock if the old value has
//!    also passed. Otherwise another client won the race, and its deadline has just been overwritten.
//! 4. To release, send `DEL resource_name` unless the deadline has passed.
//!
//! With `recognises`, a client treats the lock as its own in step 2 if the value equals the deadline that it
//! would write or last wrote (abelaska/jedis-lock#5). Clients that acquire in the same second share a
//! deadline.
//!
//! The algorithm depends on comparing the clocks of different machines.

use std::cell::Cell;

use fencepost_checker::history::Decider;

use super::RedisLock;
use super::polling::{PollingLock, granted};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Grant, Renewed, RequestContext};
use crate::resources::access::OwnConnection;
use crate::systems::redis::names::{deadline_of, timestamp};
use crate::systems::redis::{Command, Reply, Text};

/// A client of the `SETNX`/`GETSET` lock.
#[derive(Clone, Debug)]
pub struct GetsetLock {
    documented: RedisLock,
    recognises: bool,
    /// The last deadline that this client wrote, in Unix seconds.
    written_s: Cell<i64>,
}

impl GetsetLock {
    pub(super) fn new(documented: RedisLock, recognises: bool) -> Self {
        GetsetLock { documented, recognises, written_s: Cell::new(0) }
    }

    fn now_s(&self) -> i64 {
        self.documented.node.wall_ms().div_euclid(1000)
    }

    fn is_expired(&self, reply: &Reply) -> bool {
        match reply {
            Reply::Bulk(value) => deadline_of(value).is_none_or(|deadline_s| deadline_s < self.now_s()),
            _ => true,
        }
    }

    fn is_mine(&self, reply: &Reply, deadline: &Text) -> bool {
        let written = timestamp(self.written_s.get());
        self.recognises && matches!(reply, Reply::Bulk(value) if *value == *deadline || *value == written)
    }
}

impl PollingLock for GetsetLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        GetsetLock::new(documented, self.recognises)
    }

    async fn attempt(&self, context: &RequestContext) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let key = || lock.resource_name.clone();
        let deadline_s = self.now_s() + context.lease.as_secs() as i64 + 1;
        let value = timestamp(deadline_s);
        let concluded = |sent_ns| Grant { decided_by: Decider::Client, ..granted(None, sent_ns) };
        // 1
        let setnx = Command::SetNx { key: key(), value: value.clone() };
        let Replied { reply, sent_ns } = lock.take(context, setnx).await?;
        if reply == Reply::Integer(1) {
            self.written_s.set(deadline_s);
            return Ok(Some(concluded(sent_ns)));
        }
        // 2
        let Replied { reply, sent_ns } = lock.send(context, Command::Get { key: key() }).await?;
        if self.is_mine(&reply, &value) {
            return Ok(Some(concluded(sent_ns)));
        }
        if !self.is_expired(&reply) {
            return Ok(None);
        }
        // 3
        self.written_s.set(deadline_s);
        let getset = Command::GetSet { key: key(), value };
        let Replied { reply, sent_ns } = lock.send(context, getset).await?;
        Ok(self.is_expired(&reply).then(|| concluded(sent_ns)))
    }

    /// Leaves the lock to expire, because a deadline does not identify its owner.
    async fn undo(&self, _: &RequestContext) {}

    /// Always fails: the algorithm has no renewal.
    async fn renew(&self, _: &RequestContext) -> Result<Renewed, NoReply> {
        Ok(Renewed::NotOwner)
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        if self.written_s.get() < self.now_s() {
            return Ok(false);
        }
        let key = self.documented.resource_name.clone();
        Ok(self.documented.send(context, Command::Del { key }).await?.reply == Reply::Integer(1))
    }
}
