//! Validates lease operations, and keeps the few numbers of each that the search needs.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::event::{Name, Value};
use crate::models::{LockOp, lock_of, lock_op, owner_of, validate_value};
use crate::operation::{Moment, Operation};

/// The completion time of an indeterminate request.
pub(super) const NEVER: i64 = i64::MAX;

/// An operation on one lease.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    /// Identifies the operation. Increases with the order of invocation.
    pub(super) operation: u64,
    pub(super) op: LockOp,
    pub(super) lock: u32,
    pub(super) client: u32,
    /// The hold that an acquire or a renewal seems to belong to, as a position in their [likely order](super::holds).
    pub(super) hold: u32,
    /// The token that an acquire returned, or that of the grant that a release names.
    pub(super) token: Option<i64>,
    /// The lease that an acquire or a renewal sets. Zero if it is unknown.
    pub(super) ttl_ns: i64,
    pub(super) invoked_ns: i64,
    pub(super) completed_ns: i64,
}

impl Request {
    pub(super) fn is_acknowledged(&self) -> bool {
        self.completed_ns != NEVER
    }

    /// Returns `true` for a request that every linearization must order: an acknowledged acquire or renewal.
    pub(super) fn is_required(&self) -> bool {
        self.is_acknowledged() && self.op != LockOp::Release
    }
}

/// The requests of a history.
#[derive(Default)]
pub(super) struct Requests {
    pub(super) all: Vec<Request>,
    pub(super) locks: FxHashMap<Name, u32>,
    clients: FxHashMap<Name, u32>,
}

impl Requests {
    /// Validates an operation and returns its request, which the caller may add to `all`.
    pub(super) fn convert(
        &mut self,
        id: u64,
        operation: &Operation,
        default_ttl_ns: Option<i64>,
    ) -> Result<Request, String> {
        let (line, outcome) = (operation.invoked.line, operation.outcome.as_ref());
        let valid = outcome
            .iter()
            .map(|outcome| &outcome.value)
            .chain([&operation.input])
            .try_for_each(validate_value);
        let op = valid.and_then(|()| lock_op(&operation.f)).map_err(|why| format!("line {line}: {why}"))?;
        let time = |at: Moment| {
            let ns = at.time_ns.ok_or_else(|| format!("line {}: a lease needs a `time`", at.line));
            ns.map(|ns| ns.min(NEVER - 1))
        };
        let invoked_ns = time(operation.invoked)?;
        let completed_ns = outcome.map_or(Ok(NEVER), |outcome| time(outcome.at))?.max(invoked_ns);
        let lock = lock_of(operation);
        let (ttl_ns, token) = match (op, &operation.input) {
            (LockOp::Acquire, _) => (lock.ttl_ns.or(default_ttl_ns), outcome.and(lock.token)),
            (LockOp::Renew, _) => (lock.ttl_ns.or(default_ttl_ns.filter(|ns| *ns <= 0)), None),
            (LockOp::Release, Value::Lock(named)) => (None, named.token),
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
        let client = intern(&mut self.clients, owner_of(&lock, operation.process));
        let lock = intern(&mut self.locks, lock.lock);
        Ok(Request { operation: id, op, lock, client, hold: 0, token, ttl_ns, invoked_ns, completed_ns })
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&self.all[..])
            + (self.locks.capacity() + self.clients.capacity()) * size_of::<(Name, u32)>()
    }
}

fn intern(ids: &mut FxHashMap<Name, u32>, name: Name) -> u32 {
    let next = ids.len() as u32;
    *ids.entry(name).or_insert(next)
}

/// Completes the requests of one lock, given in invocation order, with what each takes from its client's earlier ones.
pub(super) fn inherit(requests: &mut [Request], default_ttl_ns: Option<i64>) {
    let (mut ttls_ns, mut granted) = (FxHashMap::default(), FxHashSet::default());
    for Request { op, client, token, ttl_ns, .. } in requests {
        match op {
            LockOp::Acquire => {
                ttls_ns.extend((*ttl_ns > 0).then_some((*client, *ttl_ns)));
                granted.extend(token.map(|token| (*client, token)));
            }
            LockOp::Renew if *ttl_ns > 0 => {}
            LockOp::Renew => *ttl_ns = ttls_ns.get(client).copied().or(default_ttl_ns).unwrap_or(0),
            LockOp::Release => *token = token.filter(|token| granted.contains(&(*client, *token))),
        }
    }
}
