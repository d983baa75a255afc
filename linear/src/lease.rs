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

mod excerpt;
mod history;
mod holds;
mod request;
mod rules;
mod search;
mod timeline;

use std::convert::Infallible;

use crate::engine::{Budget, ExhaustedLimit};
use crate::event::{F, Name};
use crate::models::lock_of;
use crate::operation::{Moment, Operation};
pub(crate) use history::{Evidence, Findings, examine};
use request::Request;

/// The earliest instant from which the TTL of a grant may run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeaseStart {
    /// The invocation of the acquire. In etcd, the lease already runs while the client waits for the lock.
    #[default]
    Invocation,
    /// The grant, as in Redis. This reading is stricter.
    Grant,
}

/// An acknowledged lease grant.
#[derive(Clone, Debug, PartialEq, Eq)]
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
struct Conflict {
    /// The acquire that is in the way, if any.
    holder: Option<Request>,
    /// The request that could not take effect.
    blocked: Request,
    /// The limit that stopped the search, or `None` if the violation is certain.
    exhausted: Option<ExhaustedLimit>,
}

/// Checks a lease history. `ttl_ns` applies to grants that do not record their own TTL.
///
/// # Errors
/// Fails if a timestamp or TTL is missing, a TTL is not positive, or an operation is not a valid lock
/// operation.
pub fn check(operations: &[Operation], ttl_ns: Option<i64>) -> Result<Verdict, String> {
    Ok(match examine_all(operations, ttl_ns, LeaseStart::default(), Budget::default())?.evidence {
        None => Verdict::Legal,
        Some(Evidence { grants, exhausted: Some(_), .. }) => Verdict::Unknown(Box::new(grants)),
        Some(Evidence { grants, .. }) => Verdict::Illegal(Box::new(grants)),
    })
}

pub(crate) fn examine_all(
    operations: &[Operation],
    ttl_ns: Option<i64>,
    start: LeaseStart,
    budget: Budget,
) -> Result<Findings, String> {
    let mut replay = |visit: history::Visitor<'_>| {
        (0..).zip(operations).for_each(|(id, operation)| visit(id, operation));
        Ok::<_, Infallible>(())
    };
    let Ok(findings) = examine(&mut replay, ttl_ns, start, budget);
    findings
}

/// Statistics of the acknowledged operations.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) answered: u64,
    /// The shortest and longest TTL granted or renewed, in nanoseconds, or `None` if no grant has one.
    pub(crate) lengths_ns: Option<[i64; 2]>,
    /// Whether each grant took longer than its TTL to complete, or `None` if there is no grant. A pass is then vacuous,
    /// because every lease may have expired before its client learned of it.
    pub(crate) are_over_at_once: Option<bool>,
}

impl Summary {
    fn push(&mut self, operation: &Operation, default_ttl_ns: Option<i64>) {
        let Some(outcome) = &operation.outcome else { return };
        self.answered += 1;
        let ttl_ns = match operation.f {
            F::Acquire => lock_of(operation).ttl_ns.or(default_ttl_ns),
            F::Renew => lock_of(operation).ttl_ns,
            _ => return,
        };
        if let Some(ns) = ttl_ns {
            let [shortest, longest] = self.lengths_ns.unwrap_or([ns; 2]);
            self.lengths_ns = Some([shortest.min(ns), longest.max(ns)]);
        }
        if operation.f == F::Acquire {
            let span = outcome.at.time_ns.zip(operation.invoked.time_ns);
            *self.are_over_at_once.get_or_insert(true) &=
                span.map(|(end, start)| end.saturating_sub(start)) > ttl_ns;
        }
    }
}
