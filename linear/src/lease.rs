//! A checker for leases: locks that expire.
//!
//! Each operation takes effect at one instant between the timestamps of its invocation and its completion:
//!
//! - An **acquire** needs a lock that is free, or whose lease has lasted its TTL. Its token, if any, must exceed all
//!   earlier ones. [`LeaseStart`] defines when its own lease starts.
//! - A **renewal** needs its client to be the latest holder, and not to have released the lock. It replaces the lease
//!   by one of its own TTL, or else that of the client's latest acquire. A lease may expire late, so a renewal may
//!   succeed after the TTL.
//! - A **release** frees the lock if its client holds it, and names no other grant by its token. Any other release may
//!   succeed but changes nothing: a former holder's release does not end its successor's lease.

mod request;
mod search;

use std::time::Instant;

use crate::engine::{Budget, ExhaustedLimit};
use crate::event::{F, Name};
use crate::models::{lock_of, owner_of};
use crate::operation::{Moment, Operation};
use request::Request;

/// The earliest instant from which the TTL of a grant may run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaseStart {
    /// The invocation of the acquire. In etcd, the lease already runs while the client waits for the lock.
    #[default]
    Invocation,
    /// The grant, as in Redis. This reading is stricter.
    Grant,
}

/// An acknowledged lease grant.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Grant {
    /// The name of the lock.
    pub lock: Name,
    /// The holder.
    pub client: Name,
    /// The fencing token, if any.
    pub token: Option<i64>,
    /// The invocation of the acquire.
    pub invoked: Moment,
    /// The completion of the acquire.
    pub granted: Moment,
    /// Lease duration, in nanoseconds.
    pub ttl_ns: i64,
    /// The invocation and the TTL of the last renewal that was acknowledged before the conflict.
    pub renewal: Option<(Moment, i64)>,
}

/// The result of a lease check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The leases can be ordered without overlap.
    Legal,
    /// The second grant completed before the first lease could have ended, or reused its token. For a renewal
    /// by a client that did not hold the lock, the second entry describes that renewal.
    Illegal(Box<[Grant; 2]>),
    /// The search exhausted its budget while trying to order these grants.
    Unknown(Box<[Grant; 2]>),
}

/// The furthest point that the search reached.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Conflict {
    /// The acquire that is in the way, if any.
    pub(crate) holder: Option<Request>,
    /// The request that could not take effect.
    pub(crate) blocked: Request,
    /// The limit that stopped the search, or `None` if the violation is certain.
    pub(crate) exhausted: Option<ExhaustedLimit>,
}

/// Checks a lease history. `ttl_ns` applies to grants that do not record their own TTL.
///
/// # Errors
/// Fails if a timestamp or TTL is missing, a TTL is not positive, or an operation is not a valid lock
/// operation.
pub fn check(operations: &[Operation], ttl_ns: Option<i64>) -> Result<Verdict, String> {
    Ok(match find_conflict(operations, ttl_ns, LeaseStart::default(), Budget::default())? {
        None => Verdict::Legal,
        Some(conflict) if conflict.exhausted.is_some() => {
            Verdict::Unknown(Box::new(conflict.grants(operations)))
        }
        Some(conflict) => Verdict::Illegal(Box::new(conflict.grants(operations))),
    })
}

/// Returns the earliest violation, or else a search that was cut short, or `None` if the history is legal.
pub(crate) fn find_conflict(
    operations: &[Operation],
    ttl_ns: Option<i64>,
    start: LeaseStart,
    budget: Budget,
) -> Result<Option<Conflict>, String> {
    let config = search::Config { start, deadline: Instant::now() + budget.time, memory: budget.memory };
    let conflicts =
        request::by_lock(operations, ttl_ns)?.into_iter().filter_map(|lock| search::run(lock, config));
    Ok(conflicts.min_by_key(|it| (it.exhausted.is_some(), it.blocked.completed_ns)))
}

/// Returns the shortest and longest TTL granted or renewed, in nanoseconds, or `None` if no grant has one.
pub fn lengths_ns(operations: &[Operation], ttl_ns: Option<i64>) -> Option<[i64; 2]> {
    let length = |operation: &Operation| lock_of(operation).ttl_ns.or(ttl_ns);
    let renewals = operations.iter().filter(|it| it.f == F::Renew && it.outcome.is_some());
    let lengths: Vec<i64> =
        granted(operations).filter_map(length).chain(renewals.filter_map(|it| lock_of(it).ttl_ns)).collect();
    Some([*lengths.iter().min()?, *lengths.iter().max()?])
}

/// Returns `true` if there are grants and each took longer than its TTL to complete. A pass is then vacuous,
/// because every lease may have expired before its client learned of it.
pub fn are_over_at_once(operations: &[Operation], ttl_ns: Option<i64>) -> bool {
    let is_expired = |operation: &Operation| {
        let completed_ns = operation.outcome.as_ref().and_then(|outcome| outcome.at.time_ns);
        let latency_ns =
            completed_ns.zip(operation.invoked.time_ns).map(|(end, start)| end.saturating_sub(start));
        latency_ns > lock_of(operation).ttl_ns.or(ttl_ns)
    };
    granted(operations).next().is_some() && granted(operations).all(is_expired)
}

fn granted(operations: &[Operation]) -> impl Iterator<Item = &Operation> {
    operations.iter().filter(|it| it.f == F::Acquire && it.outcome.is_some())
}

impl Conflict {
    pub(crate) fn grants(&self, operations: &[Operation]) -> [Grant; 2] {
        [self.holder.unwrap_or(self.blocked), self.blocked].map(|request| self.grant(request, operations))
    }

    fn grant(
        &self,
        Request { operation: index, token, ttl_ns, .. }: Request,
        operations: &[Operation],
    ) -> Grant {
        let holder = |it: &Operation| (lock_of(it).lock, owner_of(&lock_of(it), it.process));
        let acquire = &operations[index];
        let is_earlier = |it: &Operation| {
            it.outcome.as_ref().is_some_and(|outcome| outcome.at.time_ns < self.blocked.completed_ns)
        };
        let renewal = operations[index..]
            .iter()
            .rfind(|it| it.f == F::Renew && is_earlier(it) && holder(it) == holder(acquire));
        let renewal = renewal.map(|it| (it.invoked, lock_of(it).ttl_ns.unwrap_or(ttl_ns)));
        let ((lock, client), invoked) = (holder(acquire), acquire.invoked);
        let granted = acquire.outcome.as_ref().map_or(invoked, |outcome| outcome.at);
        Grant { lock, client, token, invoked, granted, ttl_ns, renewal }
    }
}
