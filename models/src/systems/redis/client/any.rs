//! Dispatch over the Redis client variants.

use fencepost_checker::history::LockId;

use super::RedisLock;
use super::departures::{DepartingLock, Departure};
use super::getset::GetsetLock;
use super::reentrant::ReentrantLock;
use super::setnx::SetnxLock;
use super::variants::{Algorithm, algorithm};
use crate::base::policy::Variation;
use crate::base::rpc::NoReply;
use crate::client::lock::{Grant, Lock, NotGranted, Renewed, RequestContext};
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use crate::systems::redis::command::Copies;

/// Any lock client of one Redis primary.
#[derive(Debug)]
pub enum AnyRedisLock {
    /// The client from the Redis documentation.
    Documented(RedisLock),
    /// The documented client with one deviation.
    Deviating(DepartingLock),
    /// `SETNX`, then `EXPIRE`.
    Setnx(SetnxLock),
    /// A lock that stores its deadline as the value.
    Getset(GetsetLock),
    /// A re-entrant lock with a hold count.
    Reentrant(ReentrantLock),
}

impl AnyRedisLock {
    pub(in crate::systems::redis) fn new(documented: RedisLock, config: &RunConfig) -> Self {
        match algorithm(config.lock) {
            Algorithm::Documented => AnyRedisLock::Documented(documented),
            Algorithm::Synced => AnyRedisLock::Documented(documented.waiting_for(Copies::on_disk(1, 0))),
            Algorithm::Departs(departure) => {
                let reads_token = config.variation() == Some(Variation::ReadsToken);
                let departure = if reads_token { Departure::TokenGet } else { departure };
                AnyRedisLock::Deviating(DepartingLock::new(documented, departure, config.timeout))
            }
            Algorithm::Setnx { repairs } => AnyRedisLock::Setnx(SetnxLock::new(documented, repairs)),
            Algorithm::Getset { recognises } => AnyRedisLock::Getset(GetsetLock::new(documented, recognises)),
            Algorithm::Reentrant => AnyRedisLock::Reentrant(ReentrantLock::new(documented)),
        }
    }
}

/// Evaluates an expression on the wrapped client.
macro_rules! with {
    ($any:expr, $lock:ident => $do:expr) => {
        match $any {
            AnyRedisLock::Documented($lock) => $do,
            AnyRedisLock::Deviating($lock) => $do,
            AnyRedisLock::Setnx($lock) => $do,
            AnyRedisLock::Getset($lock) => $do,
            AnyRedisLock::Reentrant($lock) => $do,
        }
    };
}

impl Lock for AnyRedisLock {
    type Access = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        match self {
            AnyRedisLock::Documented(client) => AnyRedisLock::Documented(client.for_lock(lock)),
            AnyRedisLock::Deviating(client) => AnyRedisLock::Deviating(client.for_lock(lock)),
            AnyRedisLock::Setnx(client) => AnyRedisLock::Setnx(client.for_lock(lock)),
            AnyRedisLock::Getset(client) => AnyRedisLock::Getset(client.for_lock(lock)),
            AnyRedisLock::Reentrant(client) => AnyRedisLock::Reentrant(client.for_lock(lock)),
        }
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        with!(self, lock => lock.try_acquire(context).await)
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        with!(self, lock => lock.acquire(context).await)
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        with!(self, lock => lock.renew(context).await)
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        with!(self, lock => lock.release(context).await)
    }
}
