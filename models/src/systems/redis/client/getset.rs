//! The lock whose value is its deadline: what the page on `SETNX` describes.
//!
//! Source: <https://redis.io/docs/latest/commands/setnx/>, *Design pattern: Locking with SETNX*.
//!
//! 1. `SETNX resource_name deadline`, where `deadline` is the client's Unix time + the lease + 1, in whole seconds. If
//!    it answers 1, the lock is taken.
//! 2. If it answers 0, `GET resource_name`: the lock is somebody's as long as that deadline is not over.
//! 3. If it is over, `GETSET resource_name deadline`. If the answer, too, is a deadline that is over, the lock is taken.
//!    If not, somebody else was faster, and has got another deadline by this.
//! 4. To release the lock, `DEL resource_name`, unless the deadline is over.
//!
//! A client that *recognises* its own lock takes it, at step 2, if it finds the very deadline that it would write, or
//! has written before (abelaska/jedis-lock#5): which two clients have in common that ask in the same second.
//!
//! All of it compares the clocks of different machines with each other.

use std::cell::Cell;

use fencepost_checker::history::Decider;

use super::RedisLock;
use super::polling::{Polls, granted};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Ask, Grant, Renewed};
use crate::resources::access::OwnConnection;
use crate::systems::redis::names::{deadline_of, timestamp};
use crate::systems::redis::{Command, Reply, Text};

/// A client's lock.
#[derive(Clone, Debug)]
pub struct GetsetLock {
    documented: RedisLock,
    recognises: bool,
    /// The deadline that it wrote last, in seconds since 1970.
    written_s: Cell<i64>,
}

impl GetsetLock {
    pub(super) fn new(documented: RedisLock, recognises: bool) -> Self {
        GetsetLock { documented, recognises, written_s: Cell::new(0) }
    }

    fn now_s(&self) -> i64 {
        self.documented.node.wall_ms().div_euclid(1000)
    }

    fn is_over(&self, reply: &Reply) -> bool {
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

impl Polls for GetsetLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        GetsetLock::new(documented, self.recognises)
    }

    async fn attempt(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let key = || lock.resource_name.clone();
        let deadline_s = self.now_s() + ask.lease.as_secs() as i64 + 1;
        let value = timestamp(deadline_s);
        let concluded = |sent_ns| Grant { decided_by: Decider::Client, ..granted(None, sent_ns) };
        // 1
        let setnx = Command::SetNx { key: key(), value: value.clone() };
        let Replied { reply, sent_ns } = lock.take(ask, setnx).await?;
        if reply == Reply::Integer(1) {
            self.written_s.set(deadline_s);
            return Ok(Some(granted(None, sent_ns)));
        }
        // 2
        let Replied { reply, sent_ns } = lock.send(ask, Command::Get { key: key() }).await?;
        if self.is_mine(&reply, &value) {
            return Ok(Some(concluded(sent_ns)));
        }
        if !self.is_over(&reply) {
            return Ok(None);
        }
        // 3
        self.written_s.set(deadline_s);
        let getset = Command::GetSet { key: key(), value };
        let Replied { reply, sent_ns } = lock.send(ask, getset).await?;
        Ok(self.is_over(&reply).then(|| concluded(sent_ns)))
    }

    /// Whether the deadline in the key is its own nobody can tell, so it must run out.
    async fn undo(&self, _: &Ask) {}

    /// The page knows no way to extend the lock.
    async fn renew(&self, _: &Ask) -> Result<Renewed, NoReply> {
        Ok(Renewed::NotOwner)
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        if self.written_s.get() < self.now_s() {
            return Ok(false);
        }
        let key = self.documented.resource_name.clone();
        Ok(self.documented.send(ask, Command::Del { key }).await?.reply == Reply::Integer(1))
    }
}
