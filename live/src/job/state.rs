//! The data of all servers, as the rows that a run has added and removed.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_logs::internal::Secrets;

use super::exchange::Server;
use super::mask::pattern;

/// A table, a Redis key, or the method and path of HTTP calls.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) server: Server,
    pub(super) name: String,
}

impl Place {
    /// Returns a table, or the pattern of a key.
    pub(super) fn general(&self) -> Place {
        Place {
            name: if self.server.is_database() { self.name.clone() } else { pattern(&self.name) },
            ..*self
        }
    }
}

/// A column and its value as text.
pub(super) type Cell = (String, String);

/// A row of a table, a string or member in Redis, or a call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    pub(super) place: Place,
    /// The cells that identify it. Without a primary key, these are all of them.
    pub(super) key: Vec<Cell>,
    pub(super) cells: Vec<Cell>,
}

impl Row {
    pub(super) fn all_cells(&self) -> impl Iterator<Item = &Cell> {
        self.key.iter().chain(&self.cells)
    }

    pub(super) fn value(&self, column: &str) -> Option<&str> {
        self.all_cells().find(|it| it.0 == column).map(|it| it.1.as_str())
    }

    /// Returns the name by which `--ignore` selects one of its columns.
    pub(super) fn name_of(&self, column: &str) -> String {
        match (self.place.server, self.key.first()) {
            (Server::Redis, Some((_, member))) => member.clone(),
            (Server::Redis | Server::Http, _) => self.place.name.clone(),
            (Server::Postgres | Server::Mysql, _) => format!("{}.{column}", self.place.name),
        }
    }
}

/// The number of copies of each row, less the number in the prepared data. No count is zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Rows(pub(super) BTreeMap<Row, i64>);

impl Rows {
    pub(super) fn add(&mut self, row: Row, count: i64) {
        let sum = self.0.remove(&row).unwrap_or(0) + count;
        self.0.extend((sum != 0).then_some((row, sum)));
    }

    pub(super) fn minus(&self, other: &Rows) -> Rows {
        let mut difference = self.clone();
        other.0.iter().for_each(|(row, count)| difference.add(row.clone(), -count));
        difference
    }

    /// Learns the secrets that the name of a column, key or member gives away. A request need not show that name.
    pub(super) fn learn_secrets(&self, secrets: &mut Secrets) {
        for row in self.0.keys() {
            for (column, value) in row.all_cells() {
                // The cell `member` of a Redis hash holds the name of the field.
                let is_name = row.place.server == Server::Redis && column == "member";
                let name = if row.place.server.is_database() { column.clone() } else { row.name_of(column) };
                if !is_name && row.place.server != Server::Http {
                    secrets.learn_field(&name, value);
                }
                // Scanning is slow, and only a document, a URL or a connection string has labels of its own.
                if value.contains(['"', '=', '@']) {
                    secrets.learn(value);
                }
            }
        }
    }

    pub(super) fn added(&self) -> impl Iterator<Item = &Row> {
        self.0.iter().filter(|it| *it.1 > 0).map(|it| it.0)
    }

    pub(super) fn removed(&self) -> impl Iterator<Item = &Row> {
        self.0.iter().filter(|it| *it.1 < 0).map(|it| it.0)
    }
}

/// Everything that the servers hold at one moment.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) rows: Rows,
    /// The time of the reading, in seconds since the Unix epoch.
    pub(super) time: f64,
    /// The remaining time of each Redis key that expires.
    pub(super) lifetimes: BTreeMap<String, Duration>,
    /// The advisory and named locks, each with the peer port of its session.
    pub(super) session_locks: Vec<(String, u16)>,
    /// The values that were sent under an idempotency key whose first call lacked them.
    pub(super) undelivered: Vec<String>,
}

impl State {
    /// Returns `true` if a row or a key has one of the undelivered values. Masks would hide a random one.
    pub(super) fn keeps_undelivered(&self) -> bool {
        let stored = self.rows.added().filter(|it| it.place.server != Server::Http);
        let mut texts = stored.flat_map(|row| row.all_cells().map(|it| &it.1).chain([&row.place.name]));
        texts.any(|text| self.undelivered.iter().any(|it| text.contains(it)))
    }
}
