//! Reads, restores and ages the tables of a job's database.
//!
//! Temporary tables of the audit's own session hold the prepared rows. The job cannot see them, the server computes
//! what has changed, and a reset leaves the connections of a service open.

pub(super) mod mysql;
pub(super) mod postgres;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use fencepost_logs::internal::Secrets;

use super::exchange::Server;
use super::guard::Guard;
use super::mask::{Mask, SERIAL_ID, SERIAL_IDS};
use super::state::{Place, Row, Rows};
use crate::process::{Error, Result};
use crate::server::Cluster;

/// The largest number of rows that a run may change.
const CHANGED_ROWS_MAX: usize = 20_000;
/// The most prepared values of one column that are masked as secrets.
const SECRETS_MAX: usize = 1_000;
/// The time limit for one of the audit's own statements.
const QUERY_TIMEOUT: Duration = Duration::from_secs(120);

/// The reason why a statement failed.
pub(super) enum Refusal {
    /// A session of the job holds a lock that it needs.
    Locked,
    Other(String),
}

pub(super) type Answer<T> = std::result::Result<T, Refusal>;

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        let reason = match &refusal {
            Refusal::Locked => "a session that the job has left open holds a lock",
            Refusal::Other(reason) => reason,
        };
        Error::Unsupported(format!("cannot read or reset the job's database: {reason}"))
    }
}

/// The reason why a session waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// For a row or a table. A timeout raises an error, which is hard to ignore.
    Row,
    /// For any other lock.
    Lock,
}

/// A superuser's connection to the job's database, and the SQL that differs between the servers.
pub(super) trait Dialect {
    /// Runs statements, and returns the rows of the last.
    fn query(&mut self, sql: &str) -> Answer<Vec<Vec<String>>>;

    /// Replaces the database by an empty one.
    fn recreate(&mut self) -> Answer<()>;

    /// Runs the text of an SQL file.
    fn load(&mut self, cluster: &Cluster, guard: &Guard, path: &Path, text: &str) -> Result<()>;

    /// Returns one row for each column that can be written: the table's name in SQL and for people, the column's name,
    /// whether it is part of the primary key, and whether it is a serial ID.
    fn columns(&mut self) -> Answer<Vec<Vec<String>>>;

    /// Returns a text that changes with any DDL.
    fn fingerprint(&mut self) -> Answer<String>;

    /// Returns the statements that make each sequence continue with the same one of [`SERIAL_IDS`].
    fn sequence_resets(&mut self) -> Answer<Vec<String>>;

    /// Returns the settings that apply to every new session.
    fn defaults(&mut self) -> Answer<String>;

    /// Returns each advisory or named lock with the peer port of its session.
    fn session_locks(&mut self) -> Answer<Vec<Vec<String>>>;

    fn wait_of(&mut self, port: u16) -> Answer<Option<Wait>>;

    /// Ends the session with this peer port, or all of the job's. Returns `true` if there was none left.
    fn end_sessions(&mut self, port: Option<u16>) -> Answer<bool>;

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

pub(super) struct Tables {
    pub(super) dialect: Box<dyn Dialect>,
    pub(super) server: Server,
    /// The prepared tables by name, each with the name of its copy.
    saved: BTreeMap<String, (Table, String)>,
    copies: usize,
    fingerprint: String,
    sequence_resets: Vec<String>,
}

impl Tables {
    pub(super) fn new(dialect: Box<dyn Dialect>, server: Server) -> Tables {
        let (saved, fingerprint, sequence_resets) = Default::default();
        Tables { dialect, server, saved, copies: 0, fingerprint, sequence_resets }
    }

    fn catalogue(&mut self) -> Answer<BTreeMap<String, Table>> {
        let mut tables = BTreeMap::new();
        for row in self.dialect.columns()? {
            let Ok([source, name, column, is_key, is_serial]) = <[String; 5]>::try_from(row) else {
                continue;
            };
            let table = tables.entry(name).or_insert(Table { source, columns: Vec::new() });
            table.columns.push((column, is_key == "1", is_serial == "1"));
        }
        Ok(tables)
    }

    pub(super) fn count(&self) -> usize {
        self.saved.len()
    }

    /// Makes the current rows those that [`Tables::restore`] returns to.
    pub(super) fn save(&mut self) -> Answer<()> {
        self.saved.clear();
        for (name, table) in self.catalogue()? {
            self.copies += 1;
            let copy = format!("fencepost_copy_{}", self.copies);
            let columns = self.list(&table);
            self.dialect
                .query(&format!("CREATE TEMPORARY TABLE {copy} AS SELECT {columns} FROM {}", table.source))?;
            self.saved.insert(name, (table, copy));
        }
        self.sequence_resets = self.dialect.sequence_resets()?;
        self.reset_sequences()?;
        self.fingerprint = self.dialect.fingerprint()?;
        Ok(())
    }

    pub(super) fn learn_secrets(&mut self, secrets: &mut Secrets) -> Answer<()> {
        for Table { source, columns } in self.catalogue()?.values() {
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
        Ok(())
    }

    fn reset_sequences(&mut self) -> Answer<()> {
        self.sequence_resets.iter().try_for_each(|it| self.dialect.query(it).map(drop))
    }

    fn list(&self, table: &Table) -> String {
        Vec::from_iter(table.columns.iter().map(|it| self.dialect.quote(&it.0))).join(", ")
    }

    /// Puts the prepared rows back. Returns `false` if that is not enough, as after DDL.
    pub(super) fn restore(&mut self) -> Answer<bool> {
        if self.dialect.fingerprint()? != self.fingerprint {
            return Ok(false);
        }
        let changed = BTreeSet::from_iter(self.read()?.0.into_keys().map(|row| row.place.name));
        for (table, copy) in changed.iter().filter_map(|name| self.saved.get(name)) {
            let (target, columns) = (table.source.trim_start_matches("ONLY "), self.list(table));
            let insert = format!(
                "INSERT INTO {target} ({columns}) {} SELECT * FROM {copy}",
                self.dialect.overriding()
            );
            self.dialect.query(&format!("DELETE FROM {}; {insert}", table.source))?;
        }
        self.reset_sequences()?;
        // MySQL cannot switch triggers off.
        Ok(self.server == Server::Postgres || self.read()?.0.is_empty())
    }

    pub(super) fn read(&mut self) -> Answer<Rows> {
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
        let mut rows = Rows::default();
        for (name, table, sources) in parts {
            self.read_table(&Place { server: self.server, name }, &table, &sources, &mut rows)?;
        }
        Ok(rows)
    }

    fn read_table(
        &mut self,
        place: &Place,
        table: &Table,
        sources: &[(i8, String)],
        rows: &mut Rows,
    ) -> Answer<()> {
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
        if rows.0.len() + changed.len() > CHANGED_ROWS_MAX {
            return Err(Refusal::Other(format!(
                "a run changes more than {CHANGED_ROWS_MAX} rows\nprepare less work for it"
            )));
        }
        let has_key = table.columns.iter().any(|it| it.1);
        let old = Vec::from_iter(changed.iter().filter(|it| it[0].starts_with('-')));
        for values in &changed {
            let mut row = Row { place: place.clone(), key: Vec::new(), cells: Vec::new() };
            for (index, (column, is_key, is_serial)) in (1..).zip(&table.columns) {
                // A sequence that could not be set to the usual range still has gaps.
                let is_unmarked_id = *is_serial
                    && !values[index].parse().is_ok_and(|id| SERIAL_IDS.contains(&id))
                    && old.iter().all(|it| it[index] != values[index]);
                let cell =
                    (column.clone(), if is_unmarked_id { SERIAL_ID } else { &values[index] }.to_owned());
                if *is_key || !has_key { row.key.push(cell) } else { row.cells.push(cell) }
            }
            rows.add(row, values[0].parse().unwrap_or_default());
        }
        Ok(())
    }

    /// Moves back the times that the job has written to the tables among `places`.
    pub(super) fn age(&mut self, by: Duration, places: &BTreeSet<Place>, mask: &Mask) -> Answer<()> {
        if places.iter().all(|it| it.server != self.server) {
            return Ok(());
        }
        let (rows, catalogue) = (self.read()?, self.catalogue()?);
        for row in rows.added().filter(|row| places.contains(&row.place)) {
            let dialect = &self.dialect;
            let before = rows.removed().find(|it| (&it.place, &it.key) == (&row.place, &row.key));
            let written =
                row.all_cells().filter(|it| before.is_none_or(|old| old.value(&it.0) != Some(&it.1)));
            let times = Vec::from_iter(
                written.map(|it| (it, mask.aged(&it.1, by))).filter(|(it, aged)| it.1 != *aged),
            );
            let Some(table) = catalogue.get(&row.place.name).filter(|_| !times.is_empty()) else { continue };
            let (assignments, conditions): (Vec<_>, Vec<_>) = (times.iter())
                .map(|((column, old), new)| {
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
            match self.dialect.query(&update) {
                // No rival could take over a row that the holder's transaction has locked.
                Ok(_) | Err(Refusal::Locked) => {}
                Err(other) => return Err(other),
            }
        }
        Ok(())
    }
}
