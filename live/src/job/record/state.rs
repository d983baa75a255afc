//! The data of all servers, as the rows that a run has added and removed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_logs::internal::Secrets;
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
    /// Returns a table, or the pattern of a key.
    pub(crate) fn general(&self) -> Place {
        Place {
            name: if self.server.is_database() { self.name.clone() } else { pattern(&self.name) },
            ..*self
        }
    }

    /// Returns the word by which a request refers to it, without any schema or database.
    pub(crate) fn last_name(&self) -> String {
        match self.server.is_database() {
            true => words_of(&self.name).next_back().unwrap_or_default().to_lowercase(),
            false => pattern(self.name.rsplit([' ', ';']).next().unwrap_or_default()),
        }
    }
}

/// A column and its value as text.
pub(crate) type Cell = (String, String);

/// A row of a table, a string or member in Redis, or a call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) place: Place,
    /// The cells that identify it. Without a primary key, these are all of them.
    pub(crate) key: Vec<Cell>,
    pub(crate) cells: Vec<Cell>,
}

impl Row {
    pub(crate) fn all_cells(&self) -> impl Iterator<Item = &Cell> {
        self.key.iter().chain(&self.cells)
    }

    pub(crate) fn value(&self, column: &str) -> Option<&str> {
        self.all_cells().find(|it| it.0 == column).map(|it| it.1.as_str())
    }

    /// Returns the name by which `--ignore` selects one of its columns.
    pub(crate) fn name_of(&self, column: &str) -> String {
        match (self.place.server, self.key.first()) {
            (Server::Redis, Some((_, member))) => member.clone(),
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

/// The number of copies of each row, less the number in the prepared data. No count is zero.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(Row, i64)>", into = "Vec<(Row, i64)>")]
pub(crate) struct Rows(pub(crate) BTreeMap<Row, i64>);

impl From<Vec<(Row, i64)>> for Rows {
    fn from(list: Vec<(Row, i64)>) -> Rows {
        let mut rows = Rows::default();
        list.into_iter().for_each(|(row, count)| rows.add(row, count));
        rows
    }
}

impl From<Rows> for Vec<(Row, i64)> {
    fn from(Rows(rows): Rows) -> Self {
        rows.into_iter().collect()
    }
}

impl Rows {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Row, i64)> {
        self.0.iter().map(|(row, count)| (row, *count))
    }

    /// Returns the number of rows that were added, less those that were removed.
    pub(crate) fn growth(&self) -> i64 {
        self.0.values().sum()
    }

    pub(crate) fn places(&self) -> BTreeSet<&Place> {
        self.0.keys().map(|row| &row.place).collect()
    }

    pub(crate) fn within(&self, place: &Place) -> Rows {
        Rows(
            self.iter()
                .filter(|(row, _)| row.place == *place)
                .map(|(row, count)| (row.clone(), count))
                .collect(),
        )
    }

    pub(crate) fn add(&mut self, row: Row, count: i64) {
        let sum = self.0.remove(&row).unwrap_or(0) + count;
        self.0.extend((sum != 0).then_some((row, sum)));
    }

    pub(crate) fn minus(&self, other: &Rows) -> Rows {
        let mut difference = self.clone();
        other.0.iter().for_each(|(row, count)| difference.add(row.clone(), -count));
        difference
    }

    /// Learns the secrets that the name of a column, key or member gives away. A request need not show that name.
    pub(crate) fn learn_secrets(&self, secrets: &mut Secrets) {
        for row in self.0.keys() {
            if row.place.server.is_database() {
                secrets.learn_row(&Vec::from_iter(row.all_cells().map(|(_, value)| value.clone())));
            }
            for (column, value) in row.all_cells() {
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
        self.0.iter().filter(|it| *it.1 > 0).map(|it| it.0)
    }

    pub(crate) fn removed(&self) -> impl Iterator<Item = &Row> {
        self.0.iter().filter(|it| *it.1 < 0).map(|it| it.0)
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
    /// The advisory and named locks, each with the peer port of its session.
    pub(crate) session_locks: Vec<(String, u16)>,
    /// The values that were sent under an idempotency key whose first call lacked them.
    pub(crate) undelivered: Vec<String>,
}

impl State {
    /// Adds a call or a message.
    pub(crate) fn add_sent(&mut self, server: Server, name: String, body: &str) {
        let key = vec![("body".to_owned(), body.to_owned())];
        self.rows.add(Row { place: Place { server, name }, key, cells: Vec::new() }, 1);
    }

    /// Returns `true` if a row or a key has one of the undelivered values. Masks would hide a random one.
    pub(crate) fn keeps_undelivered(&self) -> bool {
        let stored = self.rows.added().filter(|it| it.place.server.is_store());
        let mut texts = stored.flat_map(|row| row.all_cells().map(|it| &it.1).chain([&row.place.name]));
        texts.any(|text| {
            text.split(|letter: char| !letter.is_ascii_alphanumeric())
                .any(|word| self.undelivered.iter().any(|value| value == word))
        })
    }
}
