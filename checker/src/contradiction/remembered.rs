//! Bounded retention of closed operations and grants.

use std::collections::VecDeque;

/// Number of closed IDs to retain.
const REMEMBERED: usize = 2048;

/// A FIFO queue of closed IDs, with a high-water mark of the evicted ones.
#[derive(Debug)]
pub(super) struct Remembered<T> {
    names: VecDeque<T>,
    /// The largest evicted ID. IDs increase, so an unknown ID above this one is new.
    forgotten: Option<T>,
}

impl<T> Default for Remembered<T> {
    fn default() -> Self {
        Remembered { names: VecDeque::new(), forgotten: None }
    }
}

impl<T: Copy + Ord> Remembered<T> {
    /// Queues a closed ID and returns the oldest one if the queue overflows. A caller that evicts the
    /// returned ID must report it with [`forget`](Self::forget).
    pub(super) fn push(&mut self, name: T) -> Option<T> {
        self.names.push_back(name);
        if self.names.len() > REMEMBERED { self.names.pop_front() } else { None }
    }

    pub(super) fn forget(&mut self, name: T) {
        self.forgotten = self.forgotten.max(Some(name));
    }

    /// Returns `true` if an unknown ID may have been evicted.
    pub(super) fn may_have_known(&self, name: T) -> bool {
        self.forgotten.is_some_and(|forgotten| name <= forgotten)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_no_larger_than_anything_forgotten_may_have_been_known() {
        let mut remembered = Remembered::default();
        for name in 0..REMEMBERED {
            assert_eq!(remembered.push(name), None);
        }
        assert!(!remembered.may_have_known(0));
        assert_eq!(remembered.push(REMEMBERED), Some(0));
        remembered.forget(7);
        remembered.forget(0);
        assert_eq!([6, 7, 8].map(|name| remembered.may_have_known(name)), [true, true, false]);
    }
}
