//! Turns a database's rows and the locks of its sessions into records.

use std::collections::BTreeMap;

use crate::wire::{Record, Snapshot};

/// The rows that each table had when it was last readable.
#[derive(Default)]
pub struct Tables {
    rows: BTreeMap<String, Vec<Stored>>,
    /// The number of the latest row that has no key.
    last_number: u64,
}

pub struct Stored {
    pub(crate) key: String,
    /// The columns, separated by commas.
    pub(crate) value: String,
    /// The last transaction that locked, updated or deleted the row, if the row stores it. It is locked while that runs.
    pub(crate) locker: String,
}

impl Tables {
    pub(crate) fn rows(&self, table: &str) -> &[Stored] {
        self.rows.get(table).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn retain(&mut self, exists: impl Fn(&String) -> bool) {
        self.rows.retain(|table, _| exists(table));
    }

    pub(crate) fn replace(&mut self, table: &str, mut rows: Vec<Stored>, has_key: bool) {
        let previous = self.rows.remove(table).unwrap_or_default();
        if !has_key {
            self.number(&mut rows, previous);
        }
        self.rows.insert(table.to_owned(), rows);
    }

    /// Names rows that have no key. An unchanged row keeps its number, and a changed row takes the number of the
    /// vanished row that it resembles most, so that an update in place shows as one record.
    fn number(&mut self, rows: &mut [Stored], mut previous: Vec<Stored>) {
        for row in rows.iter_mut() {
            if let Some(index) = previous.iter().position(|old| old.value == row.value) {
                row.key = previous.swap_remove(index).key;
            }
        }
        for row in rows.iter_mut().filter(|row| row.key.is_empty()) {
            let equal_columns =
                |old: &Stored| old.value.split(',').zip(row.value.split(',')).filter(|(a, b)| a == b).count();
            row.key = match (0..previous.len()).max_by_key(|&index| equal_columns(&previous[index])) {
                Some(index) => previous.swap_remove(index).key,
                None => {
                    self.last_number += 1;
                    format!("#{}", self.last_number)
                }
            };
        }
    }
}

impl Stored {
    /// Records the row, unless a `lock` is given that it does not mention.
    pub(crate) fn record(&self, name: String, lock: Option<&str>, snapshot: &mut Snapshot) {
        if lock.is_none_or(|lock| name.contains(lock) || self.value.contains(lock)) {
            snapshot.insert(name, Record { value: self.value.clone(), ..Record::default() });
        }
    }
}

pub struct Session {
    pub(crate) name: String,
    pub(crate) port: u16,
}

impl Session {
    /// Records a lock. Its name includes the session's, because sessions can share a lock or hand it over at once.
    pub(crate) fn holds(&self, object: &str, mode: &str, snapshot: &mut Snapshot) {
        let record = Record { value: mode.to_owned(), session: Some(self.port), ..Record::default() };
        snapshot.insert(format!("{object} of {}", self.name), record);
    }
}
