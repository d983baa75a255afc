//! An undo log of changes that are in the page cache but not yet on disk.
//!
//! Each entry reverts one change, so the cost is proportional to the change rather than to the file. A change
//! becomes durable when its entry is discarded.

use std::collections::VecDeque;

/// Age at which the kernel writes a change back (`vm.dirty_expire_centisecs`).
const WRITTEN_BACK_AFTER_NS: u64 = 30_000_000_000;

/// Unsynced changes, oldest first.
pub(super) struct Journal<T> {
    /// Position of the oldest entry, which is the number of entries removed from the front.
    start: u64,
    changes: VecDeque<(u64, T)>,
}

impl<T> Default for Journal<T> {
    fn default() -> Self {
        Journal { start: 0, changes: VecDeque::new() }
    }
}

impl<T> Journal<T> {
    pub(super) fn push(&mut self, now_ns: u64, undo: T) {
        assert!(self.changes.back().is_none_or(|(at_ns, _)| *at_ns <= now_ns), "time went backwards");
        self.changes.push_back((now_ns, undo));
    }

    pub(super) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Returns the position after the latest change.
    pub(super) fn end(&self) -> u64 {
        self.start + self.changes.len() as u64
    }

    /// Removes the oldest change if its position is before `end`.
    pub(super) fn pop_before(&mut self, end: u64) -> Option<T> {
        if self.start >= end { None } else { self.pop_oldest() }
    }

    /// Removes the oldest change if it is due for writeback.
    pub(super) fn pop_written_back(&mut self, now_ns: u64) -> Option<T> {
        let (at_ns, _) = self.changes.front()?;
        if at_ns + WRITTEN_BACK_AFTER_NS > now_ns { None } else { self.pop_oldest() }
    }

    fn pop_oldest(&mut self) -> Option<T> {
        let (_, undo) = self.changes.pop_front()?;
        self.start += 1;
        Some(undo)
    }

    /// Removes the latest change so that the caller can undo it.
    pub(super) fn pop_latest(&mut self) -> Option<T> {
        self.changes.pop_back().map(|(_, undo)| undo)
    }
}
