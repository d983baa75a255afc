//! A checker for leases: locks that expire.
//!
//! A lease cannot be checked as a mutex with a fixed cut-off, because its exact start, and so its expiry, is
//! unknown. It may expire at any time from one TTL after its last acknowledged grant or renewal took effect,
//! but never earlier.
//!
//! **With tokens**, the grants are totally ordered and one greedy pass is exact. Each lease starts as early
//! as possible: at its invocation or at the end of the previous lease, whichever is later. If that is after
//! its completion, the history is illegal. Each lease also ends as early as possible: at the invocation of
//! its release, or one TTL after its start or the invocation of its last renewal. This constrains later
//! grants least, so no other choice could succeed where it fails.
//!
//! **Without tokens**, the history is legal if the greedy pass succeeds in completion order. It is illegal if
//! a grant was invoked and completed while another lease must have been in force. Otherwise the verdict is
//! unknown.

use std::collections::BTreeMap;

use crate::event::{F, Lock, Name};
use crate::models::{LockOp, lock_of, lock_op, owner_of, validate_value};
use crate::operation::{Moment, Operation};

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
    /// Invocation time of the last acknowledged renewal.
    renewed_ns: Option<i64>,
    released_ns: Option<i64>,
}

/// The result of a lease check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The leases can be ordered without overlap.
    Legal,
    /// The second grant completed before the first lease could have ended, or reused its token.
    Illegal(Box<[Grant; 2]>),
    /// The order of these grants cannot be determined without tokens.
    Unknown(Box<[Grant; 2]>),
}

/// Checks a lease history. `ttl_ns` applies to grants that do not record their own TTL.
///
/// # Errors
/// Fails if a timestamp or TTL is missing, a TTL is not positive, or an operation is not a valid lock
/// operation.
pub fn check(operations: &[Operation], ttl_ns: Option<i64>) -> Result<Verdict, String> {
    let mut locks: BTreeMap<Name, Vec<Grant>> = BTreeMap::new();
    for operation in operations {
        let line = operation.invoked.line;
        let output = operation.outcome.iter().map(|outcome| &outcome.value);
        let valid = output.chain([&operation.input]).try_for_each(validate_value);
        let deed = valid.and_then(|()| lock_op(&operation.f)).map_err(|why| format!("line {line}: {why}"))?;
        let Lock { lock, owner, token, ttl_ns: recorded_ttl_ns } = lock_of(operation);
        let client = owner_of(&Lock { owner, ..Lock::default() }, operation.process);
        let grants = locks.entry(lock.clone()).or_default();
        let time = |moment: Moment| {
            moment.time_ns.ok_or_else(|| format!("line {}: a lease needs a `time`", moment.line))
        };
        let invoked_ns = time(operation.invoked)?;
        let last = grants.iter_mut().rfind(|grant| grant.client == client);
        match (deed, &operation.outcome) {
            (LockOp::Acquire, Some(outcome)) => {
                time(outcome.at)?;
                let ttl_ns = recorded_ttl_ns.or(ttl_ns).ok_or_else(|| {
                    format!("line {line}: missing lease duration: add `ttl` to the value, or pass --ttl")
                })?;
                if ttl_ns <= 0 {
                    return Err(format!("line {line}: a lease duration must be positive, not {ttl_ns} ns"));
                }
                let (invoked, granted) = (operation.invoked, outcome.at);
                grants.push(Grant {
                    lock,
                    client,
                    token,
                    invoked,
                    granted,
                    ttl_ns,
                    renewed_ns: None,
                    released_ns: None,
                });
            }
            (LockOp::Renew, Some(_)) => {
                last.into_iter().for_each(|grant| grant.renewed_ns = grant.renewed_ns.max(Some(invoked_ns)))
            }
            (LockOp::Release, _) => last.into_iter().for_each(|grant| {
                grant.released_ns.get_or_insert(invoked_ns);
            }),
            _ => {}
        }
    }
    let mut unknown = None;
    for grants in locks.into_values() {
        match check_lock(grants) {
            Verdict::Legal => {}
            Verdict::Unknown(pair) => unknown = unknown.or(Some(pair)),
            illegal => return Ok(illegal),
        }
    }
    Ok(unknown.map_or(Verdict::Legal, Verdict::Unknown))
}

/// Returns the shortest and longest TTL granted, in nanoseconds, or `None` if no grant has one.
pub fn lengths_ns(operations: &[Operation], ttl_ns: Option<i64>) -> Option<[i64; 2]> {
    let length = |operation: &Operation| lock_of(operation).ttl_ns.or(ttl_ns);
    Some([granted(operations).filter_map(length).min()?, granted(operations).filter_map(length).max()?])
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

impl Grant {
    fn invoked_ns(&self) -> i64 {
        self.invoked.time_ns.unwrap_or_default()
    }

    fn granted_ns(&self) -> i64 {
        self.granted.time_ns.unwrap_or_default()
    }

    /// Returns the earliest possible end of the lease, given its start.
    fn earliest_end_ns(&self, start_ns: i64) -> i64 {
        let runs_from = self.renewed_ns.unwrap_or(start_ns).max(start_ns);
        let expires_ns = runs_from.saturating_add(self.ttl_ns);
        self.released_ns.map_or(expires_ns, |released_ns| released_ns.max(start_ns).min(expires_ns))
    }
}

fn check_lock(mut grants: Vec<Grant>) -> Verdict {
    let have_tokens = grants.iter().all(|grant| grant.token.is_some());
    if have_tokens {
        grants.sort_by_key(|grant| grant.token);
    } else {
        grants.sort_by_key(|grant| grant.granted);
    }
    let Some(pair) = first_conflict(&grants) else { return Verdict::Legal };
    if have_tokens {
        return Verdict::Illegal(pair);
    }
    // No other grant may fall entirely between a grant's completion and its earliest end.
    for held in &grants {
        let earliest_end_ns = held.earliest_end_ns(held.invoked_ns());
        let falls_into =
            |other: &&Grant| held.granted < other.invoked && other.granted_ns() < earliest_end_ns;
        if let Some(other) = grants.iter().find(falls_into) {
            return Verdict::Illegal(Box::new([held.clone(), other.clone()]));
        }
    }
    Verdict::Unknown(pair)
}

/// Runs the greedy pass in the given order and returns the first conflicting pair.
fn first_conflict(grants: &[Grant]) -> Option<Box<[Grant; 2]>> {
    let mut previous: Option<(&Grant, i64)> = None;
    for grant in grants {
        let start_ns = previous.map_or(i64::MIN, |(_, ended_ns)| ended_ns).max(grant.invoked_ns());
        let is_same_token =
            previous.is_some_and(|(last, _)| last.token.is_some() && last.token == grant.token);
        if let Some((last, _)) = previous.filter(|_| start_ns > grant.granted_ns() || is_same_token) {
            return Some(Box::new([last.clone(), grant.clone()]));
        }
        previous = Some((grant, grant.earliest_end_ns(start_ns)));
    }
    None
}
