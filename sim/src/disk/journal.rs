//! What the page cache knows and the disk does not yet.
//!
//! A journal of *undoing*: each entry says how to take one change back, so what it costs goes by what changed and
//! not by the size of the file. To become durable is to be forgotten here.

use std::collections::VecDeque;

/// How old a change is when the kernel has written it back by itself: `vm.dirty_expire_centisecs`.
const WRITTEN_BACK_AFTER_NS: u64 = 30_000_000_000;

/// The changes that are not durable, oldest first.
pub(super) struct Journal<T> {
    /// How many changes have left it at its old end.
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
        debug_assert!(self.changes.back().is_none_or(|(at_ns, _)| *at_ns <= now_ns), "time goes on");
        self.changes.push_back((now_ns, undo));
    }

    pub(super) fn len(&self) -> usize {
        self.changes.len()
    }

    /// The place behind the latest change.
    pub(super) fn end(&self) -> u64 {
        self.start + self.changes.len() as u64
    }

    /// Takes out the oldest change if its place is before `end`.
    pub(super) fn pop_before(&mut self, end: u64) -> Option<T> {
        if self.start >= end { None } else { self.pop_oldest() }
    }

    /// Takes out the oldest change if the kernel has written it back.
    pub(super) fn pop_written_back(&mut self, now_ns: u64) -> Option<T> {
        let (at_ns, _) = self.changes.front()?;
        if at_ns + WRITTEN_BACK_AFTER_NS > now_ns { None } else { self.pop_oldest() }
    }

    fn pop_oldest(&mut self) -> Option<T> {
        let (_, undo) = self.changes.pop_front()?;
        self.start += 1;
        Some(undo)
    }

    /// Takes out the latest change, to take it back.
    pub(super) fn pop_latest(&mut self) -> Option<T> {
        self.changes.pop_back().map(|(_, undo)| undo)
    }
}
