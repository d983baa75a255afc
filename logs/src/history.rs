//! Turns events into a well-formed history: in order, split by key, and with matching completions.

pub(crate) mod forced;
pub(crate) mod jepsen;
pub(crate) mod order;
pub(crate) mod pairing;

use fencepost_linear::event::{Event, F, Kind, Lock, Process, Value};

#[inline]
pub(crate) fn is_lock(f: &F) -> bool {
    matches!(f, F::Acquire | F::Renew | F::Release)
}

/// Returns `true` if the function changes the data.
pub(crate) fn is_write(f: &F) -> bool {
    matches!(f, F::Write | F::Cas | F::Put | F::Append | F::Add) || f.name() == "debit"
}

/// Returns `true` if the function belongs to a model other than a lock.
pub(crate) fn is_data(f: &F) -> bool {
    matches!(f, F::Read | F::Get | F::Txn) || is_write(f)
}

/// Returns the events of clients.
pub(crate) fn clients(events: &[Event]) -> impl Iterator<Item = &Event> {
    events.iter().filter(|event| event.process != Process::Nemesis)
}

/// Returns the lock fields of a lock operation, if it has any.
#[inline]
pub(crate) fn fields(event: &Event) -> Option<&Lock> {
    match &event.value {
        Value::Lock(lock) if is_lock(&event.f) => Some(lock),
        _ => None,
    }
}

/// Changes the lock fields of an event. A bare integer is kept as the token.
pub(crate) fn amend(event: &mut Event, change: impl FnOnce(&mut Lock)) {
    let mut lock = match std::mem::take(&mut event.value) {
        Value::Lock(lock) => lock,
        Value::Int(token) => Lock { token: Some(token), ..Lock::default() },
        _ => Lock::default(),
    };
    change(&mut lock);
    event.value = Value::Lock(lock);
}

/// Turns an event of a lock operation into one of an operation without any effect: a renewal that failed.
pub(crate) fn disregard(event: &mut Event) {
    event.f = F::Renew;
    event.kind = if event.kind == Kind::Invoke { Kind::Invoke } else { Kind::Fail };
}
