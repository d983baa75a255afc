//! Tracks which locks guard each resource. Workers that guard the same data with different locks have no
//! mutual exclusion.

use rustc_hash::FxHashMap;

use crate::history::{LockId, ResourceId, WorkerId};

/// The locks used for each resource, and the workers that use them.
#[derive(Debug, Default)]
pub(crate) struct Guards {
    of: FxHashMap<(ResourceId, LockId), Guard>,
}

#[derive(Debug)]
struct Guard {
    /// The position in order of first use.
    place: usize,
    workers: Vec<WorkerId>,
}

impl Guards {
    /// Records that `worker` accessed `resource` under `lock`.
    pub(crate) fn record_use(&mut self, resource: ResourceId, lock: LockId, worker: WorkerId) {
        let place = self.of.len();
        let guard = self.of.entry((resource, lock)).or_insert(Guard { place, workers: Vec::new() });
        if !guard.workers.contains(&worker) {
            guard.workers.push(worker);
        }
    }

    /// Returns the lock that fewer workers use for `resource` or, on a tie, the one first used later. Returns
    /// `None` if both are the same lock, or neither guards the resource.
    pub(crate) fn minority_lock(&self, resource: ResourceId, one: LockId, other: LockId) -> Option<LockId> {
        if one == other {
            return None;
        }
        let weight = |lock: LockId| {
            let guard = self.of.get(&(resource, lock))?;
            Some((guard.workers.len(), std::cmp::Reverse(guard.place)))
        };
        weight(one).or(weight(other))?;
        [other, one].into_iter().min_by_key(|&lock| weight(lock))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEDGER: ResourceId = ResourceId(0);
    const LOCK: LockId = LockId(3);
    const TYPO: LockId = LockId(1);

    #[test]
    fn the_odd_lock_is_the_one_with_fewer_workers_or_the_later_one() {
        let mut guards = Guards::default();
        guards.record_use(LEDGER, TYPO, WorkerId(0));
        guards.record_use(LEDGER, LOCK, WorkerId(1));
        assert_eq!(guards.minority_lock(LEDGER, TYPO, LOCK), Some(LOCK), "it came later");
        guards.record_use(LEDGER, LOCK, WorkerId(1));
        assert_eq!(guards.minority_lock(LEDGER, TYPO, LOCK), Some(LOCK), "the same worker again");
        guards.record_use(LEDGER, LOCK, WorkerId(2));
        assert_eq!(guards.minority_lock(LEDGER, LOCK, TYPO), Some(TYPO));
        assert_eq!(guards.minority_lock(LEDGER, TYPO, LOCK), Some(TYPO), "whichever is named first");
        assert_eq!(guards.minority_lock(LEDGER, LOCK, LOCK), None);
    }
}
