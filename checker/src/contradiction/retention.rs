//! Bounded retention of closed operations and grants.

use std::collections::VecDeque;

/// Number of closed IDs to retain.
const MAX_RETAINED: usize = 2048;

/// A FIFO queue of closed IDs, with a high-water mark of the evicted ones.
#[derive(Debug)]
pub(super) struct RetentionQueue<T> {
    ids: VecDeque<T>,
    /// The largest evicted ID. IDs increase, so an unknown ID above this one is new.
    forgotten: Option<T>,
}

impl<T> Default for RetentionQueue<T> {
    fn default() -> Self {
        RetentionQueue { ids: VecDeque::new(), forgotten: None }
    }
}

impl<T: Copy + Ord> RetentionQueue<T> {
    /// Queues a closed ID and returns the oldest one if the queue overflows. A caller that evicts the
    /// returned ID must report it with [`forget`](Self::forget).
    pub(super) fn push(&mut self, id: T) -> Option<T> {
        self.ids.push_back(id);
        if self.ids.len() > MAX_RETAINED { self.ids.pop_front() } else { None }
    }

    pub(super) fn forget(&mut self, id: T) {
        self.forgotten = self.forgotten.max(Some(id));
    }

    /// Returns `true` if an unknown ID may have been evicted.
    pub(super) fn may_be_evicted(&self, id: T) -> bool {
        self.forgotten.is_some_and(|forgotten| id <= forgotten)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_up_to_the_high_water_mark_may_be_evicted() {
        let mut retention = RetentionQueue::default();
        for id in 0..MAX_RETAINED {
            assert_eq!(retention.push(id), None);
        }
        assert!(!retention.may_be_evicted(0));
        assert_eq!(retention.push(MAX_RETAINED), Some(0));
        retention.forget(7);
        retention.forget(0);
        assert_eq!([6, 7, 8].map(|id| retention.may_be_evicted(id)), [true, true, false]);
    }
}
