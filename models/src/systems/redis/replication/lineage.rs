//! Replication IDs, offsets and the backlog.
//!
//! Sources: `masterTryPartialResync`, `shiftReplicationId` in `replication.c` of redis/redis, and the
//! replication documentation. A random ID names a stream of changes. A promoted replica takes a new ID and
//! remembers the fork point. A server with the old ID can resynchronize partially only if it has not passed
//! that point, which excludes a former primary that accepted more writes.
//!
//! Deviation: offsets count changes rather than bytes, and exclude pings.

use std::collections::VecDeque;

use super::super::keyspace::Change;

/// The backlog capacity in changes, standing in for a `repl-backlog-size` of 1 MB.
const BACKLOG: usize = 10_000;

/// A server's position in a replication stream.
#[derive(Clone, Debug)]
pub(super) struct Lineage {
    /// The replication ID.
    pub(super) id: u64,
    /// The number of changes applied.
    pub(super) offset: u64,
    /// The previous replication ID, and the offset of the fork.
    before: Option<(u64, u64)>,
    /// The most recent changes.
    backlog: VecDeque<Change>,
}

impl Lineage {
    /// Starts at the given position with an empty backlog.
    pub(super) fn at(id: u64, offset: u64) -> Self {
        Lineage { id, offset, before: None, backlog: VecDeque::new() }
    }

    pub(super) fn append(&mut self, changes: &[Change]) {
        self.offset += changes.len() as u64;
        self.backlog.extend(changes.iter().cloned());
        let surplus = self.backlog.len().saturating_sub(BACKLOG);
        self.backlog.drain(..surplus);
    }

    /// Returns the changes after `offset`, or `None` if the backlog does not cover it.
    pub(super) fn after(&self, offset: u64) -> Option<Vec<Change>> {
        let missing = usize::try_from(self.offset.checked_sub(offset)?).ok()?;
        let known = self.backlog.len().checked_sub(missing)?;
        Some(self.backlog.range(known..).cloned().collect())
    }

    /// Returns the changes that a replica at (`id`, `offset`) lacks, or `None` if it needs a full
    /// resynchronization.
    pub(super) fn continued(&self, id: u64, offset: u64) -> Option<Vec<Change>> {
        let is_common =
            id == self.id || self.before.is_some_and(|(before, until)| before == id && offset <= until);
        if is_common { self.after(offset) } else { None }
    }

    /// Switches to a new replication ID at the current offset.
    pub(super) fn branch(&mut self, id: u64) {
        self.before = Some((self.id, self.offset));
        self.id = id;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(numbers: std::ops::Range<u64>) -> Vec<Change> {
        let change = |number: u64| Change::Stored {
            key: number.to_string().into(),
            value: "".into(),
            deadline_ms: None,
        };
        numbers.map(change).collect()
    }

    #[test]
    fn partial_resync_requires_a_known_id_and_offset() {
        let mut primary = Lineage::at(1, 0);
        primary.append(&changes(0..5));
        assert_eq!(primary.continued(1, 3), Some(changes(3..5)));
        assert_eq!(primary.continued(1, 5), Some(Vec::new()));
        assert_eq!(primary.continued(1, 6), None, "the replica is ahead of the primary");
        assert_eq!(primary.continued(2, 3), None);
    }

    #[test]
    fn an_old_primary_can_follow_the_new_one_only_if_it_has_written_nothing_since() {
        let mut promoted = Lineage::at(1, 0);
        promoted.append(&changes(0..5));
        promoted.branch(2);
        promoted.append(&changes(5..7));
        assert_eq!(promoted.continued(1, 5), Some(changes(5..7)));
        assert_eq!(promoted.continued(1, 6), None);
        assert_eq!(promoted.continued(2, 6), Some(changes(6..7)));
    }

    #[test]
    fn changes_older_than_the_backlog_are_unavailable() {
        let mut primary = Lineage::at(1, 0);
        let many = BACKLOG as u64 + 10;
        primary.append(&changes(0..many));
        assert_eq!(primary.after(9), None);
        assert_eq!(primary.after(10).map(|rest| rest.len()), Some(BACKLOG));
    }
}
