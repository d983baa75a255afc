//! The Raft log (§5.3) and its compaction (§7).

use serde::{Deserialize, Serialize};

/// The position of a log entry. Positions are ordered by term, then index, so the log with the greater last
/// position is more up to date (§5.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    /// The term in which the entry was created.
    pub(crate) term: u64,
    /// The log index, starting at 1.
    pub index: u64,
}

/// A proposal ID, used for deduplication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Proposal {
    /// The unique ID of the proposing process.
    pub session: u64,
    /// The sequence number within the session, starting at 1.
    pub serial: u64,
}

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The term and index.
    #[serde(rename = "place")]
    pub position: LogPosition,
    /// The proposal ID, or `None` for a leader's no-op entry.
    pub(crate) proposal: Option<Proposal>,
    /// The command, or `None` for a leader's no-op entry.
    pub command: Option<C>,
}

/// The entries that have not been compacted into a snapshot.
#[derive(Clone, Debug)]
pub struct Log<C> {
    /// The last entry that the snapshot covers.
    start: LogPosition,
    entries: Vec<Entry<C>>,
    /// The lowest index that changed since the last `take_change`.
    changed_from: Option<u64>,
}

impl<C> Log<C> {
    /// Creates a log whose entries follow `start`.
    pub fn new(start: LogPosition, entries: Vec<Entry<C>>) -> Self {
        Log { start, entries, changed_from: None }
    }

    /// Returns the position of the last compacted entry, or zero if there is none.
    pub fn start(&self) -> LogPosition {
        self.start
    }

    /// Returns the position of the last entry, or [`start`](Self::start) if the log is empty.
    pub fn last(&self) -> LogPosition {
        self.entries.last().map_or(self.start, |entry| entry.position)
    }

    /// Returns the term at `index`, or `None` if `index` is before [`start`](Self::start) or past the end.
    pub fn term_of(&self, index: u64) -> Option<u64> {
        if index == self.start.index {
            return Some(self.start.term);
        }
        self.after(index.checked_sub(1)?).first().map(|entry| entry.position.term)
    }

    /// Returns the entries after `index`, or an empty slice if `index` is outside the log.
    pub fn after(&self, index: u64) -> &[Entry<C>] {
        let skipped = index.checked_sub(self.start.index).map(|skipped| skipped as usize);
        skipped.and_then(|skipped| self.entries.get(skipped..)).unwrap_or_default()
    }

    /// Returns the last position at which this log can match a log that contains `other`: the last whose
    /// index and term do not exceed those of `other`.
    pub fn last_common_with(&self, other: LogPosition) -> LogPosition {
        let upto = self.entries.partition_point(|entry| entry.position.index <= other.index);
        let common = self.entries[..upto].iter().rev().find(|entry| entry.position.term <= other.term);
        common.map_or(self.start, |entry| entry.position)
    }

    pub(super) fn push(&mut self, entry: Entry<C>) {
        assert_eq!(entry.position.index, self.last().index + 1, "log indices must be contiguous");
        self.mark_changed(entry.position.index);
        self.entries.push(entry);
    }

    /// Removes the entry at `index` and all later entries.
    pub(super) fn truncate(&mut self, index: u64) {
        self.mark_changed(index);
        self.entries.truncate((index - self.start.index - 1) as usize);
    }

    /// Removes the entries up to and including `index`, which a snapshot covers.
    pub(crate) fn compact(&mut self, index: u64) {
        if let Some(term) = self.term_of(index) {
            self.entries.drain(..(index - self.start.index) as usize);
            self.start = LogPosition { term, index };
        }
    }

    /// Discards all entries and continues after a snapshot that ends at `start`.
    pub(super) fn reset(&mut self, start: LogPosition) {
        *self = Log { start, entries: Vec::new(), changed_from: Some(1) };
    }

    fn mark_changed(&mut self, index: u64) {
        self.changed_from = Some(self.changed_from.map_or(index, |before| before.min(index)));
    }

    /// Returns the lowest index that changed since the last call, if any.
    pub(crate) fn take_change(&mut self) -> Option<u64> {
        self.changed_from.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(start: (u64, u64), terms: &[u64]) -> Log<()> {
        let (term, index) = start;
        let entry = |(place, &term): (usize, &u64)| Entry {
            position: LogPosition { term, index: index + 1 + place as u64 },
            proposal: None,
            command: None,
        };
        Log::new(LogPosition { term, index }, terms.iter().enumerate().map(entry).collect())
    }

    #[test]
    fn later_term_is_more_up_to_date_than_longer_log() {
        assert!(log((0, 0), &[1, 1, 3]).last() > log((0, 0), &[1, 1, 2, 2, 2]).last());
        assert!(log((0, 0), &[1, 2, 2]).last() > log((0, 0), &[1, 2]).last());
    }

    #[test]
    fn compaction_keeps_only_the_term_of_the_last_removed_entry() {
        let mut log = log((0, 0), &[1, 1, 2, 3]);
        log.compact(3);
        assert_eq!(
            (log.term_of(2), log.term_of(3), log.term_of(4), log.term_of(5)),
            (None, Some(2), Some(3), None)
        );
        assert_eq!((log.after(2).len(), log.after(3).len(), log.after(4).len()), (0, 1, 0));
    }

    #[test]
    fn conflict_hint_skips_entries_of_later_terms() {
        let leader_log = log((0, 0), &[1, 1, 1, 5, 5]);
        assert_eq!(
            leader_log.last_common_with(LogPosition { term: 3, index: 9 }),
            LogPosition { term: 1, index: 3 }
        );
        assert_eq!(
            leader_log.last_common_with(LogPosition { term: 5, index: 4 }),
            LogPosition { term: 5, index: 4 }
        );
        assert_eq!(
            log((2, 7), &[3]).last_common_with(LogPosition { term: 1, index: 8 }),
            LogPosition { term: 2, index: 7 }
        );
    }
}
