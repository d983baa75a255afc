//! Reads, restores and ages the tables of a job's database.
//!
//! Temporary tables of the audit's own session hold the prepared rows. The job cannot see them, the server computes
//! what has changed, and a reset leaves the connections of a service open.

pub(crate) mod mysql;
pub(crate) mod postgres;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_logs::internal::Secrets;

use super::messages::Message;
use super::schema::Schema;
use crate::job::guard::Guard;
use crate::job::record::Wait;
use crate::job::record::exchange::Server;
use crate::job::record::mask::Mask;
use crate::job::record::state::{Cell, Place, Row, State};
use crate::process::{Error, Result};
use crate::server::Cluster;

/// The largest number of rows that a run may change.
const CHANGED_ROWS_MAX: usize = 20_000;
/// The most prepared values of one column that are masked as secrets.
const SECRETS_MAX: usize = 1_000;
/// The most columns of a prepared table that is searched for settings.
const SETTINGS_COLUMNS_MAX: usize = 8;
/// The values that each sequence skips in the run that shows where its IDs are copied to, as after that many rollbacks.
const SKIPPED_IDS: u64 = 7;
/// The time limit for one of the audit's own statements.
pub(crate) const QUERY_TIMEOUT: Duration = Duration::from_secs(120);

/// The reason why a statement failed.
pub(crate) enum QueryError {
    /// A session of the job holds a lock that it needs.
    Locked,
    Other(String),
}

pub(crate) type QueryResult<T> = std::result::Result<T, QueryError>;

impl From<QueryError> for Error {
    fn from(refusal: QueryError) -> Error {
        let reason = match &refusal {
            QueryError::Locked => "a session that the job has left open holds a lock",
            QueryError::Other(reason) => reason,
        };
        Error::Unsupported(format!("cannot read or reset the job's database: {reason}"))
    }
}

/// A superuser's connection to the job's database, and the SQL that differs between the servers.
pub(crate) trait Dialect {
    /// Runs statements, and returns the rows of the last.
    fn query(&mut self, sql: &str) -> QueryResult<Vec<Vec<String>>>;

    /// Replaces all databases by an empty one.
    fn recreate(&mut self) -> QueryResult<()>;

    /// Runs an SQL file. Returns `false` if it has created a role that the file needs, so that loading must start again.
    fn load(&mut self, cluster: &Cluster, guard: &Guard, schema: &Schema) -> Result<bool>;

    /// Returns the name of the database that the job's variables select.
    fn database(&self) -> &str;

    /// Selects the only database that has tables, if there is one. A dump can create its own.
    fn adopt_database(&mut self) -> QueryResult<()>;

    /// Returns the name of each partition with that of each table to which it belongs.
    fn partitions(&mut self) -> QueryResult<Vec<Vec<String>>> {
        Ok(Vec::new())
    }

    /// Returns one row for each column that can be written: the table's name in SQL and for people, the column's name,
    /// whether it is part of the primary key, and whether it is a serial ID.
    fn columns(&mut self) -> QueryResult<Vec<Vec<String>>>;

    /// Returns a text that changes with any DDL.
    fn schema_fingerprint(&mut self) -> QueryResult<String>;

    /// Returns the statements that make each sequence continue where it is now, after skipping some values.
    fn sequence_resets(&mut self, skipped: u64) -> QueryResult<Vec<String>>;

    /// Returns the names of the views, routines and other objects through which a query reads tables that it does not name.
    fn indirections(&mut self) -> QueryResult<Vec<Vec<String>>>;

    /// Connects to each database that this session cannot read, unless it is among the `known` ones.
    fn other_databases(&mut self, _known: &[&String]) -> QueryResult<Vec<(String, Box<dyn Dialect>)>> {
        Ok(Vec::new())
    }

    /// Listens to the channels that some SQL notifies, or with `None` those that the stored routines do.
    fn listen(&mut self, _sql: Option<&str>) -> QueryResult<()> {
        Ok(())
    }

    /// Removes the notifications that have arrived.
    fn take_notifications(&mut self) -> Vec<Message> {
        Vec::new()
    }

    /// Runs a user's SQL as the job would, in a session of its own.
    fn query_as_user(&mut self, sql: &str, is_read_only: bool) -> QueryResult<Vec<Vec<String>>>;

    /// Returns the settings that apply to every new session.
    fn defaults(&mut self) -> QueryResult<String>;

    /// Returns each advisory or named lock with the peer port of its session.
    fn session_locks(&mut self) -> QueryResult<Vec<Vec<String>>>;

    fn wait_of(&mut self, port: u16) -> QueryResult<Option<Wait>>;

    /// Ends the session with this peer port, or all of the job's. Returns `true` if there was none left.
    fn end_sessions(&mut self, port: Option<u16>) -> QueryResult<bool>;

    fn quote(&self, column: &str) -> String;

    /// Returns an expression for a column as text that compares exactly.
    fn text(&self, column: &str) -> String;

    /// Returns an expression that groups equal texts.
    fn group(&self, text: &str) -> String;

    fn literal(&self, value: &str) -> String;

    /// Returns the words that go between the columns and the rows of an `INSERT`.
    fn overriding(&self) -> &'static str;
}

#[derive(Clone, PartialEq, Eq)]
struct Table {
    /// The name in SQL.
    source: String,
    /// Each column, whether it is part of the primary key, and whether it is a serial ID.
    columns: Vec<(String, bool, bool)>,
}

pub(crate) struct Tables {
    pub(crate) dialect: Box<dyn Dialect>,
    pub(crate) server: Server,
    /// The prepared tables by name, each with the name of its copy.
    saved: BTreeMap<String, (Table, String)>,
    copies: usize,
    schema_fingerprint: String,
    /// The statements that reset the sequences, and those that also skip some IDs.
    sequence_resets: [Vec<String>; 2],
    /// The start of the names of its tables in a report. It is empty for the job's own database.
    prefix: String,
    /// The other databases of the same server, by name.
    others: BTreeMap<String, Tables>,
    notifications: Vec<Message>,
}

impl Tables {
    pub(crate) fn new(dialect: Box<dyn Dialect>, server: Server) -> Tables {
        let (saved, schema_fingerprint, sequence_resets, prefix, others, notifications) = Default::default();
        Tables {
            dialect,
            server,
            saved,
            copies: 0,
            schema_fingerprint,
            sequence_resets,
            prefix,
            others,
            notifications,
        }
    }

    pub(crate) fn recreate(&mut self) -> QueryResult<()> {
        self.others.clear();
        self.dialect.recreate()
    }

    /// Returns the other databases, including any that is new.
    fn others(&mut self) -> QueryResult<impl Iterator<Item = &mut Tables>> {
        for (name, dialect) in self.dialect.other_databases(&Vec::from_iter(self.others.keys()))? {
            let tables = Tables { prefix: format!("{name}."), ..Tables::new(dialect, self.server) };
            self.others.insert(name, tables);
        }
        Ok(self.others.values_mut())
    }

    pub(crate) fn listen(&mut self, sql: Option<&str>) -> QueryResult<()> {
        self.others()?.try_for_each(|other| other.listen(sql))?;
        self.dialect.listen(sql)
    }

    pub(crate) fn indirections(&mut self) -> QueryResult<BTreeSet<String>> {
        let mut names =
            BTreeSet::from_iter(self.dialect.indirections()?.concat().iter().map(|name| name.to_lowercase()));
        for other in self.others()? {
            names.extend(other.indirections()?);
        }
        Ok(names)
    }

    fn catalogue(&mut self) -> QueryResult<BTreeMap<String, Table>> {
        let mut tables = BTreeMap::new();
        for row in self.dialect.columns()? {
            let Ok([source, name, column, is_key, is_serial]) = <[String; 5]>::try_from(row) else {
                continue;
            };
            let table =
                tables.entry(self.prefix.clone() + &name).or_insert(Table { source, columns: Vec::new() });
            table.columns.push((column, is_key == "1", is_serial == "1"));
        }
        Ok(tables)
    }

    pub(crate) fn count(&self) -> usize {
        self.saved.len()
    }

    /// Makes the current rows those that [`Tables::restore`] returns to.
    pub(crate) fn save(&mut self) -> QueryResult<()> {
        self.saved.clear();
        for (name, table) in self.catalogue()? {
            self.copies += 1;
            let copy = format!("fencepost_copy_{}", self.copies);
            let columns = self.list(&table);
            self.dialect
                .query(&format!("CREATE TEMPORARY TABLE {copy} AS SELECT {columns} FROM {}", table.source))?;
            self.saved.insert(name, (table, copy));
        }
        self.sequence_resets = [self.dialect.sequence_resets(0)?, self.dialect.sequence_resets(SKIPPED_IDS)?];
        self.accept_definitions()?;
        self.dialect.listen(None)?;
        self.notifications.clear();
        self.others()?.try_for_each(Tables::save)
    }

    /// Keeps the DDL so far from making [`Tables::restore`] fail.
    pub(crate) fn accept_definitions(&mut self) -> QueryResult<()> {
        self.schema_fingerprint = self.dialect.schema_fingerprint()?;
        Ok(())
    }

    pub(crate) fn learn_secrets(&mut self, secrets: &mut Secrets) -> QueryResult<()> {
        for Table { source, columns } in self.catalogue()?.values() {
            if columns.len() <= SETTINGS_COLUMNS_MAX {
                let texts = Vec::from_iter(
                    columns.iter().map(|(column, ..)| format!("LEFT({}, 4096)", self.dialect.text(column))),
                );
                let rows = self
                    .dialect
                    .query(&format!("SELECT {} FROM {source} LIMIT {SECRETS_MAX}", texts.join(", ")))?;
                rows.iter().for_each(|row| secrets.learn_row(row));
            }
            for (column, ..) in columns.iter().filter(|(column, ..)| Secrets::is_secret_field(column)) {
                let (text, name) = (self.dialect.text(column), self.dialect.quote(column));
                let query =
                    format!("SELECT {text} FROM {source} WHERE {name} IS NOT NULL LIMIT {SECRETS_MAX}");
                self.dialect
                    .query(&query)?
                    .concat()
                    .iter()
                    .for_each(|value| secrets.learn_field(column, value));
            }
        }
        self.others()?.try_for_each(|other| other.learn_secrets(secrets))?;
        // The setup may drop or copy those databases, which an open session would prevent.
        self.others.retain(|_, other| !other.schema_fingerprint.is_empty());
        Ok(())
    }

    pub(crate) fn reset_sequences(&mut self, skips_ids: bool) -> QueryResult<()> {
        self.others.values_mut().try_for_each(|other| other.reset_sequences(skips_ids))?;
        self.sequence_resets[usize::from(skips_ids)]
            .iter()
            .try_for_each(|reset| self.dialect.query(reset).map(drop))
    }

    fn list(&self, table: &Table) -> String {
        Vec::from_iter(table.columns.iter().map(|it| self.dialect.quote(&it.0))).join(", ")
    }

    /// Puts the prepared rows back. Returns `false` if that is not enough, as after DDL.
    pub(crate) fn restore(&mut self) -> QueryResult<bool> {
        if self.dialect.schema_fingerprint()? != self.schema_fingerprint {
            return Ok(false);
        }
        for other in self.others()? {
            if !other.restore()? {
                return Ok(false);
            }
        }
        self.dialect.take_notifications();
        self.notifications.clear();
        let changed = BTreeSet::from_iter(self.read_own()?.rows.counts.into_keys().map(|row| row.place.name));
        for (table, copy) in changed.iter().filter_map(|name| self.saved.get(name)) {
            let (target, columns) = (table.source.trim_start_matches("ONLY "), self.list(table));
            let insert = format!(
                "INSERT INTO {target} ({columns}) {} SELECT * FROM {copy}",
                self.dialect.overriding()
            );
            self.dialect.query(&format!("DELETE FROM {}; {insert}", table.source))?;
        }
        // MySQL cannot switch triggers off.
        Ok(self.server == Server::Postgres || self.read_own()?.rows.counts.is_empty())
    }

    /// Adds the changed rows and the notifications of all databases to a state.
    pub(crate) fn read(&mut self, state: &mut State) -> QueryResult<()> {
        let State { rows, serial_columns, .. } = self.read_own()?;
        state.rows.counts.extend(rows.counts);
        state.serial_columns.extend(serial_columns);
        self.notifications.extend(self.dialect.take_notifications());
        for (channel, payload) in &self.notifications {
            state.add_sent(Server::PostgresChannels, format!("NOTIFY {channel}"), payload);
        }
        self.others()?.try_for_each(|other| other.read(state))
    }

    fn read_own(&mut self) -> QueryResult<State> {
        let mut current = self.catalogue()?;
        // Each part is a table, with the sources whose rows count for and against it.
        let mut parts = Vec::new();
        for (name, (table, copy)) in &self.saved {
            let mut sources = vec![(-1, copy.clone())];
            if current.get(name) == Some(table) {
                sources.extend(current.remove(name).map(|it| (1, it.source)));
            }
            parts.push((name.clone(), table.clone(), sources));
        }
        parts.extend(current.into_iter().map(|(name, table)| (name, table.clone(), vec![(1, table.source)])));
        let mut state = State::default();
        for (name, table, sources) in parts {
            self.read_table(&Place { server: self.server, name }, &table, &sources, &mut state)?;
        }
        Ok(state)
    }

    fn read_table(
        &mut self,
        place: &Place,
        table: &Table,
        sources: &[(i8, String)],
        State { rows, serial_columns, .. }: &mut State,
    ) -> QueryResult<()> {
        let aliases = Vec::from_iter((0..table.columns.len()).map(|index| format!("c{index}")));
        let value = |(it, alias): (&(String, _, _), _)| {
            format!("COALESCE({}, 'NULL') AS {alias}", self.dialect.text(&it.0))
        };
        let values = Vec::from_iter(table.columns.iter().zip(&aliases).map(value)).join(", ");
        let list =
            |item: &dyn Fn(&str) -> String| Vec::from_iter(aliases.iter().map(|it| item(it))).join(", ");
        let (texts, groups) = (list(&|it| format!("MIN({it})")), list(&|it| self.dialect.group(it)));
        let selects =
            sources.iter().map(|(sign, source)| format!("SELECT {sign} AS n, {values} FROM {source}"));
        let changed = self.dialect.query(&format!(
            "SELECT SUM(n), {texts} FROM ({}) AS t GROUP BY {groups} HAVING SUM(n) <> 0 LIMIT {}",
            Vec::from_iter(selects).join(" UNION ALL "),
            CHANGED_ROWS_MAX + 1
        ))?;
        if rows.counts.len() + changed.len() > CHANGED_ROWS_MAX {
            return Err(QueryError::Other(format!(
                "a run changes more than {CHANGED_ROWS_MAX} rows\nprepare less work for it"
            )));
        }
        let has_key = table.columns.iter().any(|it| it.1);
        for values in &changed {
            let mut row = Row { place: place.clone(), key: Vec::new(), cells: Vec::new() };
            for (index, (column, is_key, is_serial)) in (1..).zip(&table.columns) {
                serial_columns.extend(is_serial.then(|| row.name_of(column)));
                let cell = Cell::new(column, &values[index]);
                if *is_key || !has_key { row.key.push(cell) } else { row.cells.push(cell) }
            }
            rows.add(row, values[0].parse().unwrap_or_default());
        }
        Ok(())
    }

    /// Moves back the times that the job has written to the tables among `places`.
    pub(crate) fn age(&mut self, by: Duration, places: &BTreeSet<Place>, mask: &Mask) -> QueryResult<()> {
        if places.iter().all(|it| it.server != self.server) {
            return Ok(());
        }
        let (rows, catalogue) = (self.read_own()?.rows, self.catalogue()?);
        for row in rows.added().filter(|row| places.contains(&row.place)) {
            let dialect = &self.dialect;
            let before = rows.removed().find(|it| (&it.place, &it.key) == (&row.place, &row.key));
            let written = row
                .all_cells()
                .filter(|cell| before.is_none_or(|old| old.value(&cell.column) != Some(&cell.value)));
            let times = Vec::from_iter(
                written
                    .map(|cell| (cell, mask.aged(&cell.value, by)))
                    .filter(|(cell, aged)| cell.value != *aged),
            );
            let Some(table) = catalogue.get(&row.place.name).filter(|_| !times.is_empty()) else { continue };
            let (assignments, conditions): (Vec<_>, Vec<_>) = (times.iter())
                .map(|(Cell { column, value: old }, new)| {
                    let assignment = format!("{} = {}", dialect.quote(column), dialect.literal(new));
                    (assignment, format!("{} = {}", dialect.text(column), dialect.literal(old)))
                })
                .unzip();
            let update = format!(
                "UPDATE {} SET {} WHERE {}",
                table.source,
                assignments.join(", "),
                conditions.join(" AND ")
            );
            // A row lock or a constraint can refuse this. No rival then takes over, and the report says so.
            let _ = self.dialect.query(&update);
        }
        self.others.values_mut().try_for_each(|other| other.age(by, places, mask))
    }
}
