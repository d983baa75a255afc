//! The data of all servers, as the rows that a run has added to the prepared data and removed from it.
//!
//! Table rows, Redis values, messages and HTTP calls all become a [`Row`], so that one comparison covers
//! them. `servers` reads a [`State`], and `comparison` masks it and compares it with others. An update is a
//! removal and an addition:
//!
//! ```text
//! UPDATE accounts SET balance = 90 WHERE id = 1
//! -1  accounts  id = 1  balance = 100
//! +1  accounts  id = 1  balance = 90
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_input::secrets::Secrets;
use serde::{Deserialize, Serialize};

use super::exchange::{Server, words_of};
use super::mask::pattern;

/// A table, a Redis key, a channel, or the method and path of HTTP calls.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) server: Server,
    pub(crate) name: String,
}

impl Place {
    /// Returns a table unchanged, and any other place with the pattern of its name, such as `account:#`.
    pub(crate) fn generalised(&self) -> Place {
        Place {
            name: if self.server.is_database() { self.name.clone() } else { pattern(&self.name) },
            ..*self
        }
    }

    /// Returns the word by which a request refers to it, without any schema or database.
    pub(crate) fn bare_name(&self) -> String {
        match self.server.is_database() {
            true => words_of(&self.name).next_back().unwrap_or_default().to_lowercase(),
            false => pattern(self.name.rsplit([' ', ';']).next().unwrap_or_default()),
        }
    }
}

/// A column and its value as text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "(String, String)", into = "(String, String)")]
pub(crate) struct Cell {
    pub(crate) column: String,
    pub(crate) value: String,
}

impl Cell {
    pub(crate) fn new(column: impl Into<String>, value: impl Into<String>) -> Cell {
        Cell { column: column.into(), value: value.into() }
    }
}

impl From<(String, String)> for Cell {
    fn from((column, value): (String, String)) -> Cell {
        Cell { column, value }
    }
}

impl From<Cell> for (String, String) {
    fn from(cell: Cell) -> Self {
        (cell.column, cell.value)
    }
}

/// A row of a table, a string or member in Redis, or a call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) place: Place,
    /// The cells that identify it. Without a primary key, these are all of them.
    pub(crate) key: Vec<Cell>,
    /// The remaining cells.
    pub(crate) cells: Vec<Cell>,
}

impl Row {
    pub(crate) fn all_cells(&self) -> impl Iterator<Item = &Cell> {
        self.key.iter().chain(&self.cells)
    }

    pub(crate) fn value(&self, column: &str) -> Option<&str> {
        self.all_cells().find(|cell| cell.column == column).map(|cell| cell.value.as_str())
    }

    /// Returns the name by which `--ignore` selects one of its columns.
    pub(crate) fn name_of(&self, column: &str) -> String {
        match (self.place.server, self.key.first()) {
            (Server::Redis, Some(member)) => member.value.clone(),
            (Server::Postgres | Server::Mysql, _) => format!("{}.{column}", self.place.name),
            _ => self.place.name.clone(),
        }
    }

    /// Returns the names under which [`State::lifetimes`] can have it: as a field of a hash, and as a key.
    pub(crate) fn lifetime_names(&self) -> impl Iterator<Item = String> {
        let Place { server, name } = &self.place;
        let field =
            self.value("member").filter(|_| !self.cells.is_empty()).map(|field| format!("{name} {field}"));
        field.into_iter().chain([name.clone()]).filter(|_| *server == Server::Redis)
    }
}

/// A change to the data: the number of copies of each row that were added, or if negative removed. No count
/// is zero. In a [`State`], the change is relative to the prepared data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(Row, i64)>", into = "Vec<(Row, i64)>")]
pub(crate) struct Rows {
    pub(crate) counts: BTreeMap<Row, i64>,
}

impl From<Vec<(Row, i64)>> for Rows {
    fn from(list: Vec<(Row, i64)>) -> Rows {
        let mut rows = Rows::default();
        for (row, count) in list {
            rows.add(row, count);
        }
        rows
    }
}

impl From<Rows> for Vec<(Row, i64)> {
    fn from(rows: Rows) -> Self {
        rows.counts.into_iter().collect()
    }
}

impl Rows {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Row, i64)> {
        self.counts.iter().map(|(row, count)| (row, *count))
    }

    fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Returns the number of rows that were added, less those that were removed.
    pub(crate) fn growth(&self) -> i64 {
        self.counts.values().sum()
    }

    pub(crate) fn places(&self) -> BTreeSet<&Place> {
        self.counts.keys().map(|row| &row.place).collect()
    }

    pub(crate) fn within(&self, place: &Place) -> Rows {
        let in_place = self.iter().filter(|(row, _)| row.place == *place);
        Rows { counts: in_place.map(|(row, count)| (row.clone(), count)).collect() }
    }

    pub(crate) fn add(&mut self, row: Row, count: i64) {
        let sum = self.counts.remove(&row).unwrap_or(0) + count;
        if sum != 0 {
            self.counts.insert(row, sum);
        }
    }

    /// Returns the change that leads from `other` to these rows.
    pub(crate) fn minus(&self, other: &Rows) -> Rows {
        let mut difference = self.clone();
        for (row, count) in other.iter() {
            difference.add(row.clone(), -count);
        }
        difference
    }

    /// Learns the secrets in these rows, such as the value of a column named `password`, so that reports can
    /// mask them. A request that contains such a value need not show that name.
    pub(crate) fn learn_secrets(&self, secrets: &mut Secrets) {
        for row in self.counts.keys() {
            if row.place.server.is_database() {
                let values: Vec<String> = row.all_cells().map(|cell| cell.value.clone()).collect();
                secrets.learn_row(&values);
            }
            for Cell { column, value } in row.all_cells() {
                // The cell `member` of a Redis hash holds the name of the field.
                let is_name = row.place.server == Server::Redis && column == "member";
                let name = if row.place.server.is_database() { column.clone() } else { row.name_of(column) };
                if !is_name && row.place.server.is_store() {
                    secrets.learn_field(&name, value);
                }
                if !row.place.server.is_database() {
                    secrets.learn_stored(value);
                }
            }
        }
    }

    pub(crate) fn added(&self) -> impl Iterator<Item = &Row> {
        self.iter().filter(|(_, count)| *count > 0).map(|(row, _)| row)
    }

    pub(crate) fn removed(&self) -> impl Iterator<Item = &Row> {
        self.iter().filter(|(_, count)| *count < 0).map(|(row, _)| row)
    }
}

/// An advisory or named lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(String, u16)", into = "(String, u16)")]
pub(crate) struct SessionLock {
    pub(crate) name: String,
    /// The peer port of the session that holds it.
    pub(crate) session: u16,
}

impl From<(String, u16)> for SessionLock {
    fn from((name, session): (String, u16)) -> SessionLock {
        SessionLock { name, session }
    }
}

impl From<SessionLock> for (String, u16) {
    fn from(lock: SessionLock) -> Self {
        (lock.name, lock.session)
    }
}

/// Everything that the servers hold at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct State {
    pub(crate) rows: Rows,
    /// The time of the reading, in seconds since the Unix epoch.
    pub(crate) time: f64,
    /// The real time since the data was reset.
    pub(crate) age: Duration,
    /// The names of the columns of `rows` that a sequence fills.
    pub(crate) serial_columns: BTreeSet<String>,
    /// A sentence on the first of the user's checks that fails. They run only once the instances have ended.
    pub(crate) failed_check: Option<String>,
    /// The remaining time of each Redis key or field that expires.
    pub(crate) lifetimes: BTreeMap<String, Duration>,
    pub(crate) session_locks: Vec<SessionLock>,
    /// The lines that the run has added to its files or removed from them, and its responses or the lines of its
    /// output. They are read only once the instances have ended.
    #[serde(default, skip_serializing_if = "Rows::is_empty")]
    pub(crate) leftovers: Rows,
    /// The method and the path of each call that has repeated an idempotency key with another body.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) reused_keys: BTreeSet<String>,
}

impl State {
    /// Adds copies of a line to the leftovers, or with a negative `count` removes them.
    pub(crate) fn add_leftover(&mut self, server: Server, name: &str, line: &str, count: i64) {
        let (place, key) = (Place { server, name: name.to_owned() }, vec![Cell::new("line", line)]);
        self.leftovers.add(Row { place, key, cells: Vec::new() }, count);
    }

    /// Adds a call or a message.
    pub(crate) fn add_sent(&mut self, server: Server, name: String, body: &str) {
        let key = vec![Cell::new("body", body)];
        self.rows.add(Row { place: Place { server, name }, key, cells: Vec::new() }, 1);
    }
}
