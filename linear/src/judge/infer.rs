//! Model inference, for checks that do not name a model.

use super::BadHistory;
use crate::event::{Event, F, Kind, Lock, Value};
use crate::formats::ReadError;

/// Infers the model from the first distinctive operation and, for a lock, from the fields of its first grant.
///
/// # Errors
/// Fails if an event cannot be read.
pub fn infer_model(
    events: &mut dyn Iterator<Item = Result<Event, ReadError>>,
) -> Result<&'static str, BadHistory> {
    let mut lock = None;
    for event in events {
        let event = event?;
        let is_granted = event.kind == Kind::Ok;
        match (event.f, event.value) {
            (F::Acquire | F::Renew | F::Release, Value::Lock(Lock { ttl_ns: Some(_), .. })) => {
                return Ok("lease-lock");
            }
            (F::Acquire, Value::Lock(Lock { token: Some(_), .. })) if is_granted => {
                return Ok("fenced-mutex");
            }
            (F::Acquire | F::Renew | F::Release, value) => {
                let is_named = matches!(value, Value::Lock(_) | Value::Map(_));
                let lock = *lock.get_or_insert(if is_named { "owner-mutex" } else { "mutex" });
                if is_granted {
                    return Ok(lock);
                }
            }
            (F::Write | F::Cas, _) => return Ok("cas-register"),
            (F::Get | F::Put | F::Append, _) => return Ok("kv"),
            (F::Txn, _) => return Ok("multi-register"),
            (F::Add, _) => return Ok("set-full"),
            (F::Other(f), _) if *f == *"debit" => return Ok("ledger"),
            _ => {}
        }
    }
    Ok(lock.unwrap_or("cas-register"))
}
