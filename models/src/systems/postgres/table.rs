//! MVCC tables. A transaction sees the row versions in its snapshot, and its own writes.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::sql::{Column, Name};
use super::value::Value;

pub(super) type Row = Rc<[Value]>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TransactionId(pub(super) u64);

/// The row versions visible to a statement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Snapshot {
    /// The last visible commit number.
    pub(super) until: u64,
    /// The transaction whose uncommitted writes are also visible.
    pub(super) own: TransactionId,
}

#[derive(Debug, Default)]
struct Versions {
    /// Versions with their commit numbers. `None` is a deletion.
    committed: Vec<(u64, Option<Row>)>,
    pending: Option<Pending>,
}

/// A transaction's uncommitted versions of a row, by subtransaction level.
#[derive(Debug)]
struct Pending {
    by: TransactionId,
    /// Each level with its last write. `None` is a deletion.
    writes: Vec<(u32, Option<Row>)>,
}

/// A conflict on a unique column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyConflict {
    /// This row has the value.
    Row(u64),
    /// The conflict depends on the outcome of this transaction.
    InProgress(TransactionId),
}

#[derive(Debug)]
pub(super) struct Table {
    pub(super) name: Name,
    pub(super) columns: Vec<Column>,
    rows: BTreeMap<u64, Versions>,
    /// Rows that have or had a value in a unique column.
    index: BTreeMap<(usize, Value), BTreeSet<u64>>,
    next: u64,
}

impl Table {
    pub(super) fn new(name: Name, columns: Vec<Column>) -> Self {
        Table { name, columns, rows: BTreeMap::new(), index: BTreeMap::new(), next: 1 }
    }

    pub(super) fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| &*column.name == name)
    }

    /// Returns the rows that may match the (unique column, value) pair `key`, or all rows for `None`.
    pub(super) fn candidates(&self, key: Option<(usize, Value)>) -> Vec<u64> {
        match key {
            Some(key) => self.index.get(&key).into_iter().flatten().copied().collect(),
            None => self.rows.keys().copied().collect(),
        }
    }

    /// Returns the visible version of a row with its commit number, which is `u64::MAX` for the reader's own
    /// write.
    pub(super) fn read(&self, row: u64, snapshot: Snapshot) -> Option<(u64, Row)> {
        let versions = self.rows.get(&row)?;
        if let Some(pending) = versions.pending.as_ref().filter(|pending| pending.by == snapshot.own) {
            return Some((u64::MAX, pending.writes.last()?.1.clone()?));
        }
        let (at, row) = versions.committed.iter().rev().find(|(at, _)| *at <= snapshot.until)?;
        Some((*at, row.clone()?))
    }

    /// Returns the latest committed version of a row with its commit number, or the uncommitted write of
    /// `own` with `u64::MAX`. A row that has never been committed has the number 0.
    pub(super) fn newest(&self, row: u64, own: TransactionId) -> (u64, Option<Row>) {
        let Some(versions) = self.rows.get(&row) else { return (0, None) };
        match &versions.pending {
            Some(pending) if pending.by == own => {
                (u64::MAX, pending.writes.last().and_then(|(_, row)| row.clone()))
            }
            _ => versions.committed.last().cloned().unwrap_or_default(),
        }
    }

    /// Returns the conflict, if any, that inserting `value` into a unique column would cause.
    pub(super) fn find_conflict(
        &self,
        column: usize,
        value: &Value,
        own: TransactionId,
    ) -> Option<KeyConflict> {
        let has_it = |row: &Option<Row>| row.as_ref().is_some_and(|row| row[column] == *value);
        self.index.get(&(column, value.clone()))?.iter().find_map(|&row| {
            let versions = self.rows.get(&row)?;
            let committed = versions.committed.last().is_some_and(|(_, row)| has_it(row));
            match &versions.pending {
                Some(pending) if pending.by == own => {
                    pending.writes.last().filter(|(_, row)| has_it(row)).map(|_| KeyConflict::Row(row))
                }
                Some(pending) => {
                    let is_wanted = pending.writes.last().is_some_and(|(_, row)| has_it(row));
                    (committed || is_wanted).then_some(KeyConflict::InProgress(pending.by))
                }
                None => committed.then_some(KeyConflict::Row(row)),
            }
        })
    }

    /// Allocates a row ID.
    pub(super) fn new_row(&mut self) -> u64 {
        self.next += 1;
        self.next - 1
    }

    /// Adds an uncommitted version at subtransaction `level`. `None` deletes the row.
    pub(super) fn write(&mut self, row: u64, by: TransactionId, level: u32, new: Option<Row>) {
        self.update_index(row, new.as_ref());
        let pending = &mut self.rows.entry(row).or_default().pending;
        let pending = pending.get_or_insert_with(|| Pending { by, writes: Vec::new() });
        assert_eq!(pending.by, by, "only the holder of the row lock may write the row");
        pending.writes.retain(|(before, _)| *before < level);
        pending.writes.push((level, new));
    }

    /// Discards the uncommitted versions of `level` and above.
    pub(super) fn undo(&mut self, row: u64, level: u32) {
        let Some(versions) = self.rows.get_mut(&row) else { return };
        if let Some(pending) = &mut versions.pending {
            pending.writes.retain(|(before, _)| *before < level);
            if pending.writes.is_empty() {
                versions.pending = None;
            }
        }
    }

    /// Returns the last uncommitted version of a row, or `None` if that is a deletion or there is none.
    pub(super) fn outcome(&self, row: u64) -> Option<Row> {
        self.rows.get(&row)?.pending.as_ref()?.writes.last()?.1.clone()
    }

    /// Installs a version with commit number `at`, and prunes those that no snapshot from `oldest` on can
    /// see.
    pub(super) fn commit(&mut self, row: u64, at: u64, new: Option<Row>, oldest: u64) {
        self.update_index(row, new.as_ref());
        // A row from the WAL has not taken its number from this counter.
        self.next = self.next.max(row + 1);
        let versions = self.rows.entry(row).or_default();
        versions.pending = None;
        versions.committed.push((at, new));
        let last_seen = versions.committed.iter().rposition(|(at, _)| *at <= oldest).unwrap_or(0);
        versions.committed.drain(..last_seen);
    }

    fn update_index(&mut self, row: u64, new: Option<&Row>) {
        let Some(new) = new else { return };
        for (column, _) in self.columns.iter().enumerate().filter(|(_, column)| column.is_unique) {
            self.index.entry((column, new[column].clone())).or_default().insert(row);
        }
    }
}
