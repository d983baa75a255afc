//! Rows, each with its versions: a reader sees those that were committed when it began to look, and its own.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::sql::{Column, Name};
use super::value::Value;

pub(super) type Row = Rc<[Value]>;

/// A transaction that has changed something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TransactionId(pub(super) u64);

/// What a reader sees.
#[derive(Clone, Copy, Debug)]
pub(super) struct View {
    /// All that was committed up to the commit of this number.
    pub(super) until: u64,
    /// What this transaction has done.
    pub(super) own: TransactionId,
}

#[derive(Debug, Default)]
struct Versions {
    /// With the number of the commit; nothing if the row was deleted.
    committed: Vec<(u64, Option<Row>)>,
    pending: Option<Pending>,
}

/// What a transaction has done to a row, after which savepoint.
#[derive(Debug)]
struct Pending {
    by: TransactionId,
    done: Vec<(u32, Option<Row>)>,
}

/// Why a key is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Taken {
    /// By this row.
    For(u64),
    /// Perhaps: that depends on how this transaction ends.
    Perhaps(TransactionId),
}

/// A table.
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

    /// All rows, or those that may have a value in a unique column.
    pub(super) fn candidates(&self, key: Option<(usize, Value)>) -> Vec<u64> {
        match key {
            Some(key) => self.index.get(&key).into_iter().flatten().copied().collect(),
            None => self.rows.keys().copied().collect(),
        }
    }

    /// What a reader sees of a row, with the number of the commit that has made it.
    pub(super) fn read(&self, row: u64, view: View) -> Option<(u64, Row)> {
        let versions = self.rows.get(&row)?;
        if let Some(pending) = versions.pending.as_ref().filter(|pending| pending.by == view.own) {
            return Some((u64::MAX, pending.done.last()?.1.clone()?));
        }
        let (at, row) = versions.committed.iter().rev().find(|(at, _)| *at <= view.until)?;
        Some((*at, row.clone()?))
    }

    /// What is in force: the number of the last commit that has changed a row, and what it left. For whoever has changed it
    /// himself, that is his own.
    pub(super) fn newest(&self, row: u64, own: TransactionId) -> (u64, Option<Row>) {
        let Some(versions) = self.rows.get(&row) else { return (0, None) };
        match &versions.pending {
            Some(pending) if pending.by == own => (u64::MAX, pending.done.last().and_then(|it| it.1.clone())),
            _ => versions.committed.last().cloned().unwrap_or_default(),
        }
    }

    /// Whether a value in a unique column is another row's.
    pub(super) fn is_taken(&self, column: usize, value: &Value, own: TransactionId) -> Option<Taken> {
        let has_it = |row: &Option<Row>| row.as_ref().is_some_and(|row| row[column] == *value);
        self.index.get(&(column, value.clone()))?.iter().find_map(|&row| {
            let versions = self.rows.get(&row)?;
            let committed = versions.committed.last().is_some_and(|(_, row)| has_it(row));
            match &versions.pending {
                Some(pending) if pending.by == own => {
                    pending.done.last().filter(|(_, row)| has_it(row)).map(|_| Taken::For(row))
                }
                Some(pending) => {
                    let is_wanted = pending.done.last().is_some_and(|(_, row)| has_it(row));
                    (committed || is_wanted).then_some(Taken::Perhaps(pending.by))
                }
                None => committed.then_some(Taken::For(row)),
            }
        })
    }

    /// A place for a new row.
    pub(super) fn new_row(&mut self) -> u64 {
        self.next += 1;
        self.next - 1
    }

    /// A transaction changes a row, or deletes it, after a savepoint of this level.
    pub(super) fn write(&mut self, row: u64, by: TransactionId, level: u32, new: Option<Row>) {
        self.note(row, new.as_ref());
        let pending = &mut self.rows.entry(row).or_default().pending;
        let pending = pending.get_or_insert_with(|| Pending { by, done: Vec::new() });
        assert_eq!(pending.by, by, "only who holds the lock changes a row");
        pending.done.retain(|(before, _)| *before < level);
        pending.done.push((level, new));
    }

    /// Takes back what a transaction has done to a row since a savepoint.
    pub(super) fn undo(&mut self, row: u64, level: u32) {
        let Some(versions) = self.rows.get_mut(&row) else { return };
        if let Some(pending) = &mut versions.pending {
            pending.done.retain(|(before, _)| *before < level);
            if pending.done.is_empty() {
                versions.pending = None;
            }
        }
    }

    /// What a transaction has made of a row in the end.
    pub(super) fn outcome(&self, row: u64) -> Option<Row> {
        self.rows.get(&row)?.pending.as_ref()?.done.last()?.1.clone()
    }

    /// A row is this from now on, by the commit of this number. Nobody looks back to before `oldest`.
    pub(super) fn commit(&mut self, row: u64, at: u64, new: Option<Row>, oldest: u64) {
        self.note(row, new.as_ref());
        self.next = self.next.max(row + 1);
        let versions = self.rows.entry(row).or_default();
        versions.pending = None;
        versions.committed.push((at, new));
        let last_seen = versions.committed.iter().rposition(|(at, _)| *at <= oldest).unwrap_or(0);
        versions.committed.drain(..last_seen);
    }

    fn note(&mut self, row: u64, new: Option<&Row>) {
        let unique = self.columns.iter().enumerate().filter(|(_, column)| column.is_unique);
        for ((column, _), new) in unique.zip(std::iter::repeat(new)) {
            if let Some(new) = new {
                self.index.entry((column, new[column].clone())).or_default().insert(row);
            }
        }
    }
}
