//! Validates lease operations and groups them by lock.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::event::{Name, Value};
use crate::models::{LockOp, lock_of, lock_op, owner_of, validate_value};
use crate::operation::{Moment, Operation};

/// An operation on one lease.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    /// Index in the history.
    pub(crate) operation: usize,
    pub(crate) op: LockOp,
    pub(super) client: usize,
    /// The token that an acquire returned, or that of the grant that a release names.
    pub(super) token: Option<i64>,
    /// The lease that an acquire or a renewal sets. Zero for a release, which ends the lease at once.
    pub(super) ttl_ns: i64,
    pub(super) invoked_ns: i64,
    /// `None` if the operation is indeterminate.
    pub(super) completed_ns: Option<i64>,
}

/// Returns the requests for each lock, in invocation order.
pub(super) fn by_lock(
    operations: &[Operation],
    default_ttl_ns: Option<i64>,
) -> Result<Vec<Vec<Request>>, String> {
    let mut locks: BTreeMap<Name, Vec<Request>> = BTreeMap::new();
    // The number of each client of each lock, and the TTL of its latest acquire.
    let mut clients: FxHashMap<(Name, Name), (usize, Option<i64>)> = FxHashMap::default();
    let mut granted = FxHashSet::default();
    for (index, operation) in operations.iter().enumerate() {
        let (line, outcome) = (operation.invoked.line, operation.outcome.as_ref());
        let valid = outcome.iter().map(|it| &it.value).chain([&operation.input]).try_for_each(validate_value);
        let op = valid.and_then(|()| lock_op(&operation.f)).map_err(|why| format!("line {line}: {why}"))?;
        let time = |at: Moment| at.time_ns.ok_or_else(|| format!("line {}: a lease needs a `time`", at.line));
        let invoked_ns = time(operation.invoked)?;
        let completed_ns = outcome.map(|it| time(it.at)).transpose()?.map(|ns| ns.max(invoked_ns));
        let (lock, next) = (lock_of(operation), clients.len());
        let (client, acquired_ttl_ns) =
            clients.entry((lock.lock.clone(), owner_of(&lock, operation.process))).or_insert((next, None));
        let (ttl_ns, token) = match (op, &operation.input) {
            (LockOp::Acquire, _) => {
                let (ttl_ns, token) = (lock.ttl_ns.or(default_ttl_ns), outcome.and(lock.token));
                *acquired_ttl_ns = ttl_ns.or(*acquired_ttl_ns);
                granted.extend(token.map(|token| (*client, token)));
                (ttl_ns, token)
            }
            (LockOp::Renew, _) => (lock.ttl_ns.or(*acquired_ttl_ns).or(default_ttl_ns), None),
            (LockOp::Release, Value::Lock(named)) => {
                (None, named.token.filter(|it| granted.contains(&(*client, *it))))
            }
            (LockOp::Release, _) => (None, None),
        };
        let ttl_ns = match ttl_ns {
            Some(ns @ ..=0) => {
                return Err(format!("line {line}: a lease duration must be positive, not {ns} ns"));
            }
            None if op == LockOp::Acquire && outcome.is_some() => {
                return Err(format!(
                    "line {line}: missing lease duration: add `ttl` to the value, or pass --ttl"
                ));
            }
            ttl_ns => ttl_ns.unwrap_or(0),
        };
        let request =
            Request { operation: index, op, client: *client, token, ttl_ns, invoked_ns, completed_ns };
        locks.entry(lock.lock).or_default().push(request);
    }
    Ok(locks.into_values().collect())
}
