//! Tracks which locks guard each resource. Workers that guard the same data with different locks have no
//! mutual exclusion.

use rustc_hash::FxHashMap;

use crate::history::{LockId, ResourceId, WorkerId};

/// The locks used for each resource, and the workers that use them.
#[derive(Debug, Default)]
pub(crate) struct Guards {
    /// The locks of each resource, in order of first use.
    of: FxHashMap<ResourceId, Vec<Guard>>,
}

#[derive(Debug)]
struct Guard {
    lock: LockId,
    workers: Vec<WorkerId>,
}

impl Guards {
    /// Records that `worker` accessed `resource` under `lock`.
    pub(crate) fn record_use(&mut self, resource: ResourceId, lock: LockId, worker: WorkerId) {
        let guards = self.of.entry(resource).or_default();
        match guards.iter_mut().find(|guard| guard.lock == lock) {
            Some(guard) if guard.workers.contains(&worker) => {}
            Some(guard) => guard.workers.push(worker),
            None => guards.push(Guard { lock, workers: vec![worker] }),
        }
    }

    /// Returns the lock that fewer workers use for `resource` or, on a tie, the one first used later. Returns
    /// `None` if both are the same lock.
    pub(crate) fn minority_lock(&self, resource: ResourceId, one: LockId, other: LockId) -> Option<LockId> {
        if one == other {
            return None;
        }
        let guards = self.of.get(&resource)?;
        let weight = |lock: LockId| {
            let place = guards.iter().position(|guard| guard.lock == lock)?;
            Some((guards[place].workers.len(), std::cmp::Reverse(place)))
        };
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
