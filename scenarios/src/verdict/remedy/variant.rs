//! Finds the lock that differs from a faulty variant only in its defect.

use fencepost_models::catalogue::{self, LOCKS, Library};
use fencepost_models::client::lock::{DataPlacement, LockInfo};

use crate::execution::trial::Change;
use crate::verdict::Case;

/// The suffixes that name a safeguard or a part of the deployment. Dropping one corrects nothing.
const NOT_DEFECTS: [&str; 7] =
    ["-wait", "-waitaof", "-here", "-timeline", "-is-owner", "-xact", "-pgbouncer"];

/// The suffixes of the variants that differ from their lock only in renewal and in the deadline check.
const BEHAVIOURS: [&str; 4] = ["", "-unchecked", "-no-renewal", "-naive"];

/// The libraries that have a setting which removes a defect, each with its name under that setting.
const RECONFIGURED: [(&str, &str); 2] =
    [("shedlock-jdbc", "shedlock-jdbc-db-time"), ("redis-py-no-timeout", "redis-py")];

/// Proposes the run's lock without its defect: `redis` for `redis-plain-del`.
pub(super) fn corrected(case: &Case<'_>) -> Option<Change> {
    without_defect(case.run?.config.lock).map(Change::Lock)
}

fn without_defect(lock: &'static LockInfo) -> Option<&'static LockInfo> {
    if Library::of(lock).is_some() {
        return catalogue::lock(RECONFIGURED.iter().find(|(name, _)| *name == lock.name)?.1);
    }
    if NOT_DEFECTS.iter().any(|suffix| lock.name.ends_with(suffix)) {
        return None;
    }
    let named = |name: &str| LOCKS.iter().find(|it| it.name == name && it.family == lock.family);
    let standard = lock.name.rmatch_indices('-').find_map(|(end, _)| named(&lock.name[..end]))?;
    // A better client, or data in another place, would take the credit for the correction.
    let rest = |it: &LockInfo| (it.check, it.renews, it.data == DataPlacement::Elsewhere);
    let mut variants = BEHAVIOURS.iter().filter_map(|suffix| named(&format!("{}{suffix}", standard.name)));
    variants.find(|it| *it != lock && rest(it) == rest(lock))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_correction_keeps_the_client_and_the_deployment() {
        for (lock, expected) in [
            ("redis-plain-del", Some("redis")),
            ("redis-renews-until-error", Some("redis-unchecked")),
            ("redis-getset-mine", Some("redis-getset")),
            ("redis-naive", None),
            ("shedlock-redis", None),
            ("shedlock-jdbc", Some("shedlock-jdbc-db-time")),
            ("postgres-advisory-pool", Some("postgres-advisory")),
            ("postgres-advisory-elsewhere", None),
            ("postgres-advisory-pgbouncer", None),
            ("postgres-advisory-xact-pgbouncer", None),
        ] {
            assert_eq!(without_defect(catalogue::lock(lock).unwrap()).map(|it| it.name), expected, "{lock}");
        }
    }
}
