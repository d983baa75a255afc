//! File contents and their durability.

use std::collections::BTreeMap;

use super::journal::Journal;
use crate::rng::RngStream;

/// A file's data, independent of its name.
#[derive(Default)]
pub(super) struct Content {
    /// The page cache's view, which reads return.
    cached: Vec<u8>,
    /// Changes that are not yet durable.
    journal: Journal<UndoRecord>,
    /// On-disk bytes, by offset, where a failed fsync left the disk out of step with the cache.
    stale_on_disk: BTreeMap<usize, u8>,
}

/// The undo record of a write or truncation.
struct UndoRecord {
    at: usize,
    /// Number of bytes written; 0 for a truncation.
    written: usize,
    /// The overwritten or truncated bytes, up to the previous end of the file.
    old: Vec<u8>,
    old_length: usize,
}

impl Content {
    pub(super) fn bytes(&self) -> &[u8] {
        &self.cached
    }

    pub(super) fn len(&self) -> usize {
        self.cached.len()
    }

    /// Returns the journal position after the latest change, for [`sync`](Content::sync).
    pub(super) fn latest(&self) -> u64 {
        self.journal.end()
    }

    /// Writes at byte offset `at`, zero-filling any gap after the end of the file.
    pub(super) fn write_at(&mut self, now_ns: u64, at: usize, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let old_length = self.cached.len();
        self.cached.resize(old_length.max(at), 0);
        let (over, behind) = bytes.split_at(bytes.len().min(self.cached.len() - at));
        let place = &mut self.cached[at..at + over.len()];
        let old = place.to_vec();
        place.copy_from_slice(over);
        self.cached.extend_from_slice(behind);
        self.journal.push(now_ns, UndoRecord { at, written: bytes.len(), old, old_length });
    }

    /// Truncates and rewrites the file. These are two changes, and a power loss can separate them.
    pub(super) fn replace(&mut self, now_ns: u64, bytes: Vec<u8>) {
        let written = bytes.len();
        let old = std::mem::replace(&mut self.cached, bytes);
        if !old.is_empty() {
            let old_length = old.len();
            self.journal.push(now_ns, UndoRecord { at: 0, written: 0, old, old_length });
        }
        if written > 0 {
            self.journal.push(now_ns, UndoRecord { at: 0, written, old: Vec::new(), old_length: 0 });
        }
    }

    /// Sets the file's length in bytes, truncating it or extending it with zeros.
    pub(super) fn truncate(&mut self, now_ns: u64, length: usize) {
        let old_length = self.cached.len();
        let old = self.cached.get(length..).map(<[u8]>::to_vec).unwrap_or_default();
        self.cached.resize(length, 0);
        self.journal.push(now_ns, UndoRecord { at: length.min(old_length), written: 0, old, old_length });
    }

    /// Persists the changes before journal position `end`.
    pub(super) fn sync(&mut self, end: u64) {
        while let Some(change) = self.journal.pop_before(end) {
            self.settle(&change, change.written);
        }
    }

    /// Persists the changes that are old enough for kernel writeback.
    pub(super) fn write_back(&mut self, now_ns: u64) {
        while let Some(change) = self.journal.pop_written_back(now_ns) {
            self.settle(&change, change.written);
        }
    }

    /// Records a failed fsync: marks the changes before `end` clean without persisting their data.
    pub(super) fn fail_sync(&mut self, end: u64) {
        while let Some(change) = self.journal.pop_before(end) {
            self.settle(&change, 0);
            for offset in 0..change.written {
                let on_disk = change.old.get(offset).copied().unwrap_or(0);
                self.stale_on_disk.entry(change.at + offset).or_insert(on_disk);
            }
        }
    }

    /// Records that the first `written` bytes of `change` reached the disk. A truncation always does.
    fn settle(&mut self, change: &UndoRecord, written: usize) {
        if change.written == 0 {
            self.stale_on_disk.split_off(&change.at);
        }
        let rewritten = change.at..change.at + written;
        while let Some((&at, _)) = self.stale_on_disk.range(rewritten.clone()).next() {
            self.stale_on_disk.remove(&at);
        }
    }

    /// Simulates a power loss: keeps a random prefix of the unsynced changes and may tear the last of them.
    pub(super) fn lose_power(&mut self, rng: &mut RngStream) {
        let kept = rng.between(0, self.journal.len() as u64) as usize;
        while self.journal.len() > kept
            && let Some(change) = self.journal.pop_latest()
        {
            self.undo(&change, 0);
        }
        let last = self.journal.pop_latest();
        self.sync(self.journal.end());
        if let Some(last) = last {
            let mut written = last.written;
            if written > 1 && rng.below(2) == 0 {
                written = rng.between(1, written as u64 - 1) as usize;
                self.undo(&last, written);
            }
            self.settle(&last, written);
        }
        for (at, on_disk) in std::mem::take(&mut self.stale_on_disk) {
            if let Some(byte) = self.cached.get_mut(at) {
                *byte = on_disk;
            }
        }
    }

    /// Undoes the latest change, except for its first `kept` bytes.
    fn undo(&mut self, change: &UndoRecord, kept: usize) {
        let length = if kept == 0 { change.old_length } else { change.old_length.max(change.at + kept) };
        self.cached.resize(length, 0);
        if kept < change.old.len() {
            self.cached[change.at + kept..change.at + change.old.len()].copy_from_slice(&change.old[kept..]);
        }
    }
}
