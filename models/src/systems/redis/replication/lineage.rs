//! Which history a server's data are, and how far it has come in it.
//!
//! Sources: `masterTryPartialResync`, `shiftReplicationId` in `replication.c` of redis/redis, and the page on
//! replication. A history has a random id and grows by one for each change. A replica that becomes a primary begins a
//! history of its own, and remembers from where on: whoever has the old one up to there, and nothing beyond, can go on
//! with the new one. An old primary that took writes after that cannot.
//!
//! Departure: the offset counts changes, not bytes; pings between servers are none.

use std::collections::VecDeque;

use super::super::keyspace::Change;

/// How many changes the backlog holds: `repl-backlog-size` is 1 MB.
const BACKLOG: usize = 10_000;

/// A server's place in a history.
#[derive(Clone, Debug)]
pub(super) struct Lineage {
    /// The history that it is in.
    pub(super) id: u64,
    /// How many changes it has.
    pub(super) offset: u64,
    /// The history in which it was before, and how much of it belongs to the present one.
    before: Option<(u64, u64)>,
    /// The last changes.
    backlog: VecDeque<Change>,
}

impl Lineage {
    /// At some place of a history, with nothing that could be told to others.
    pub(super) fn at(id: u64, offset: u64) -> Self {
        Lineage { id, offset, before: None, backlog: VecDeque::new() }
    }

    pub(super) fn append(&mut self, changes: &[Change]) {
        self.offset += changes.len() as u64;
        self.backlog.extend(changes.iter().cloned());
        let surplus = self.backlog.len().saturating_sub(BACKLOG);
        self.backlog.drain(..surplus);
    }

    /// What comes after `offset` of the present history, if it is still known.
    pub(super) fn after(&self, offset: u64) -> Option<Vec<Change>> {
        let missing = usize::try_from(self.offset.checked_sub(offset)?).ok()?;
        let known = self.backlog.len().checked_sub(missing)?;
        Some(self.backlog.range(known..).cloned().collect())
    }

    /// The same for somebody who has this much of the history `id`: nothing if he must begin anew.
    pub(super) fn continued(&self, id: u64, offset: u64) -> Option<Vec<Change>> {
        let is_common =
            id == self.id || self.before.is_some_and(|(before, until)| before == id && offset <= until);
        if is_common { self.after(offset) } else { None }
    }

    /// From here on it is another history.
    pub(super) fn branches(&mut self, id: u64) {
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
    fn a_replica_goes_on_where_it_was_and_a_stranger_begins_anew() {
        let mut primary = Lineage::at(1, 0);
        primary.append(&changes(0..5));
        assert_eq!(primary.continued(1, 3), Some(changes(3..5)));
        assert_eq!(primary.continued(1, 5), Some(Vec::new()));
        assert_eq!(primary.continued(1, 6), None, "it has more than the primary");
        assert_eq!(primary.continued(2, 3), None);
    }

    #[test]
    fn an_old_primary_can_follow_the_new_one_only_if_it_has_written_nothing_since() {
        let mut promoted = Lineage::at(1, 0);
        promoted.append(&changes(0..5));
        promoted.branches(2);
        promoted.append(&changes(5..7));
        assert_eq!(promoted.continued(1, 5), Some(changes(5..7)));
        assert_eq!(promoted.continued(1, 6), None);
        assert_eq!(promoted.continued(2, 6), Some(changes(6..7)));
    }

    #[test]
    fn what_has_left_the_backlog_cannot_be_told() {
        let mut primary = Lineage::at(1, 0);
        let many = BACKLOG as u64 + 10;
        primary.append(&changes(0..many));
        assert_eq!(primary.after(9), None);
        assert_eq!(primary.after(10).map(|rest| rest.len()), Some(BACKLOG));
    }
}
