//! Sequential specifications of mutexes and semaphores.

use crate::event::{F, Lock, Name, Process, Value};
use crate::model::Model;
use crate::operation::{Operation, Outcome};

/// A configurable lock model.
///
/// | lock | `by_owner` | `permits` | `depth` | `fenced` |
/// |---|---|---|---|---|
/// | mutex (Knossos) | no | 1 | 1 | no |
/// | owner-aware mutex | yes | 1 | 1 | no |
/// | re-entrant mutex | yes | 1 | 2 | no |
/// | fenced mutex | yes | 1 | 1 | yes |
/// | re-entrant fenced mutex | yes | 1 | 2 | yes |
/// | semaphore (`AcquiredPermits`) | yes | 2 | 2 | no |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Locks {
    /// Whether only a holder may release the lock.
    pub by_owner: bool,
    /// Maximum number of concurrent holders.
    pub permits: usize,
    /// Maximum number of nested acquisitions by one client.
    pub depth: usize,
    /// Whether each grant must carry a larger token than all earlier grants.
    pub fenced: bool,
}

impl Locks {
    /// A mutex that any client may release.
    pub const MUTEX: Locks = Locks { by_owner: false, permits: 1, depth: 1, fenced: false };
    /// A mutex that only its owner may release.
    pub const OWNER: Locks = Locks { by_owner: true, ..Locks::MUTEX };
    /// An owner-aware mutex that its owner may acquire twice.
    pub const REENTRANT: Locks = Locks { depth: 2, ..Locks::OWNER };
    /// An owner-aware mutex with strictly increasing fencing tokens.
    pub const FENCED: Locks = Locks { fenced: true, ..Locks::OWNER };
    /// A re-entrant mutex with fencing tokens.
    pub const REENTRANT_FENCED: Locks = Locks { fenced: true, ..Locks::REENTRANT };

    /// Returns a semaphore model. One client may hold several of the permits.
    pub const fn semaphore(permits: usize) -> Locks {
        Locks { permits, depth: permits, ..Locks::OWNER }
    }
}

/// The type of a lock operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LockOp {
    /// A client acquires the lock.
    Acquire,
    /// A holder renews its hold.
    Renew,
    /// A holder releases the lock.
    Release,
}

/// An action of the [`Locks`] model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Permit {
    /// The type of operation.
    pub deed: LockOp,
    /// The client, or `None` if the model ignores ownership.
    pub owner: Option<Name>,
    /// The fencing token of a grant, if the model is fenced.
    pub token: Option<i64>,
}

/// The state of a lock: each holder with its hold count and token, and the highest token granted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Held {
    holders: Vec<(Option<Name>, usize, Option<i64>)>,
    highest: Option<i64>,
}

/// A client's most recent hold of a lock.
struct LatestHold {
    key: (Value, Name),
    unit: usize,
    /// Number of acquires not yet released.
    count: usize,
    /// The unit of the client's first hold that has an indeterminate release.
    indeterminate: Option<usize>,
}

/// Returns an operation's lock fields, taken from the completion and otherwise from the invocation. The name
/// of the lock includes the operation's key.
pub(crate) fn lock_of(operation: &Operation) -> Lock {
    let fields = lock_fields(operation);
    Lock { lock: fields.lock.under(&operation.key), ..fields }
}

fn lock_fields(operation: &Operation) -> Lock {
    let request = if let Value::Lock(request) = &operation.input { request.clone() } else { Lock::default() };
    let Some(Outcome { value, .. }) = &operation.outcome else { return request };
    let Value::Lock(response) = value else { return Lock { token: token_of(value), ..request } };
    Lock {
        lock: if response.lock == Lock::default().lock { request.lock } else { response.lock.clone() },
        owner: response.owner.clone().or(request.owner),
        token: response.token,
        ttl_ns: response.ttl_ns.or(request.ttl_ns),
    }
}

/// Extracts the token from a grant's value, which is either a bare integer or a lock map.
pub(crate) fn token_of(response: &Value) -> Option<i64> {
    match response {
        Value::Lock(lock) => lock.token,
        Value::Int(token) => Some(*token),
        _ => None,
    }
}

/// Converts a function name to a lock operation.
///
/// # Errors
/// Fails unless `f` is `acquire`, `renew` or `release`.
pub(crate) fn lock_op(f: &F) -> Result<LockOp, String> {
    match f {
        F::Acquire => Ok(LockOp::Acquire),
        F::Renew => Ok(LockOp::Renew),
        F::Release => Ok(LockOp::Release),
        f => Err(format!("a lock supports acquire, renew and release, not {}", f.name())),
    }
}

/// Rejects a map whose contents the lock models would otherwise silently ignore.
///
/// # Errors
/// Describes the first unknown or ill-typed field.
pub(crate) fn validate_value(value: &Value) -> Result<(), String> {
    let Value::Map(pairs) = value else { return Ok(()) };
    let is_invalid = |(name, value): &&(Value, Value)| !matches!(name, Value::Text(name) if Lock::default().set(name, value));
    let Some((name, value)) = pairs.iter().find(is_invalid) else { return Ok(()) };
    let expected = match name {
        Value::Text(name) if matches!(&**name, "lock" | "owner") => "an integer or a string",
        Value::Text(name) if matches!(&**name, "token" | "ttl_ms") => "an integer",
        Value::Text(name) if **name == *"ttl" => "nanoseconds or a string such as \"10s\"",
        name => {
            return Err(format!(
                "a lock value has the fields lock, owner, token and ttl, not {name}; put other fields \
                 outside the value"
            ));
        }
    };
    Err(format!("the {name} of a lock must be {expected}, not {value}"))
}

/// Checks that a grant of a fenced lock carries a token.
pub(crate) fn require_token(token: Option<i64>) -> Result<(), String> {
    let why = "this grant has no token, which a fenced lock requires: use owner-mutex instead";
    token.map(|_| ()).ok_or_else(|| why.to_owned())
}

/// Returns the recorded owner, falling back to the process.
pub(crate) fn owner_of(lock: &Lock, process: Process) -> Name {
    lock.owner.clone().unwrap_or(match process {
        Process::Client(number) => Name::Int(number),
        Process::Nemesis => Name::Text("nemesis".into()),
    })
}

impl Model for Locks {
    type State = Held;
    type Action = Permit;

    fn init(&self) -> Held {
        Held::default()
    }

    fn action(&self, operation: &Operation) -> Result<Option<Permit>, String> {
        let deed = lock_op(&operation.f)?;
        validate_value(&operation.input)?;
        operation.outcome.iter().try_for_each(|outcome| validate_value(&outcome.value))?;
        let lock = lock_of(operation);
        let owner = self.by_owner.then(|| owner_of(&lock, operation.process));
        let token = lock.token.filter(|_| self.fenced && deed == LockOp::Acquire);
        if self.fenced && deed == LockOp::Acquire && operation.outcome.is_some() {
            require_token(token)?;
        }
        Ok(Some(Permit { deed, owner, token }))
    }

    fn step(&self, held: &Held, Permit { deed, owner, token }: &Permit) -> Option<Held> {
        let mut held = held.clone();
        let own = held.holders.iter().position(|(holder, ..)| holder == owner);
        if *deed == LockOp::Renew {
            return own.map(|_| held);
        }
        if *deed == LockOp::Release {
            let own = own?;
            held.holders[own].1 -= 1;
            if held.holders[own].1 == 0 {
                held.holders.remove(own);
            }
            return Some(held);
        }
        let taken: usize = held.holders.iter().map(|(_, count, _)| count).sum();
        let is_larger = token.is_none_or(|token| held.highest.is_none_or(|highest| token > highest));
        match own {
            Some(own) => {
                let (_, count, current) = &mut held.holders[own];
                let has_capacity = if self.permits > 1 { taken < self.permits } else { *count < self.depth };
                let token_matches = token.is_none() || *current == *token || (current.is_none() && is_larger);
                if !has_capacity || !token_matches {
                    return None;
                }
                *count += 1;
                *current = current.or(*token);
            }
            None if taken < self.permits && is_larger => {
                let index = held.holders.partition_point(|(holder, ..)| holder < owner);
                held.holders.insert(index, (owner.clone(), 1, *token));
            }
            None => return None,
        }
        held.highest = held.highest.max(*token);
        Some(held)
    }

    fn only_reads(&self, permit: &Permit) -> bool {
        permit.deed == LockOp::Renew
    }

    fn partition_key(&self, operation: &Operation) -> Value {
        match lock_of(operation).lock {
            Name::Int(0) => Value::Nil,
            Name::Int(number) => Value::Int(number),
            Name::Text(name) => Value::Text(name),
        }
    }

    /// Groups operations into whole holds, from a client's first acquire to the release that balances it. If
    /// the model ignores ownership, this assumes that no client releases another's hold.
    fn units(&self, operations: &[Operation]) -> Vec<Vec<usize>> {
        let mut units: Vec<Vec<usize>> = Vec::new();
        let (mut latest, mut renewals): (Vec<LatestHold>, Vec<usize>) = Default::default();
        for (index, operation) in operations.iter().enumerate() {
            let Ok(Some(permit)) = self.action(operation) else { continue };
            let client = permit.owner.unwrap_or_else(|| owner_of(&lock_of(operation), operation.process));
            let key = (self.partition_key(operation), client);
            let own = latest.iter().position(|other| other.key == key);
            match (permit.deed, own) {
                (LockOp::Renew, own) => {
                    renewals.push(index);
                    own.into_iter().for_each(|own| units[latest[own].unit].push(index));
                }
                (LockOp::Acquire, None) => {
                    latest.push(LatestHold { key, unit: units.len(), count: 1, indeterminate: None });
                    units.push(vec![index]);
                }
                (LockOp::Acquire, Some(own)) if latest[own].count == 0 => {
                    latest[own] = LatestHold {
                        key,
                        unit: units.len(),
                        count: 1,
                        indeterminate: latest[own].indeterminate,
                    };
                    units.push(vec![index]);
                }
                (LockOp::Acquire, Some(own)) => {
                    latest[own].count += 1;
                    units[latest[own].unit].push(index);
                }
                (LockOp::Release, Some(own)) => {
                    let own = &mut latest[own];
                    units[own.unit].push(index);
                    if operation.outcome.is_none() {
                        own.indeterminate.get_or_insert(own.unit);
                    }
                    own.count = own.count.saturating_sub(1);
                }
                // A release without an acquire is the violation itself, so it must stay.
                (LockOp::Release, None) => {}
            }
        }
        // A client's last hold may have been ended by an earlier indeterminate release, so the two form one
        // unit.
        for LatestHold { unit, indeterminate, .. } in latest {
            if let Some(indeterminate) = indeterminate.filter(|indeterminate| *indeterminate != unit) {
                let last = std::mem::take(&mut units[unit]);
                units[indeterminate].extend(last);
            }
        }
        // A renewal is read-only, so it is removable alone. A hold becomes removable once its renewals are
        // gone.
        let is_renewed = |unit: &[usize]| unit.iter().any(|index| renewals.binary_search(index).is_ok());
        units.retain(|unit| !unit.is_empty() && !is_renewed(unit));
        units.extend(renewals.iter().map(|index| vec![*index]));
        units
    }

    fn describe_state(&self, held: &Held) -> String {
        let holders: Vec<String> = held
            .holders
            .iter()
            .map(|(owner, count, _)| {
                let owner =
                    owner.as_ref().map_or_else(|| "a client".to_owned(), |owner| format!("client {owner}"));
                if *count > 1 { format!("{owner} ({count} times)") } else { owner }
            })
            .collect();
        if holders.is_empty() { "free".to_owned() } else { format!("held by {}", holders.join(" and ")) }
    }
}
