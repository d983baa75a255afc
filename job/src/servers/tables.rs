//! Saves, reads, restores and ages the tables of a job's database, on behalf of `Servers`.
//!
//! Temporary tables of the audit's own session hold copies of the prepared rows. The job cannot see those,
//! and the server itself computes what has changed. A reset only rewrites tables, so it leaves the
//! connections of a service open.
//!
//! To find the changes, each row of the copy counts -1 and each current row +1. Equal rows cancel out:
//!
//! ```text
//! copy       (1, 100)   (2, 50)
//! accounts   (1, 90)    (2, 50)
//! changes    -1 of (1, 100), and +1 of (1, 90)
//! ```
//!
//! `watch` chooses the tables that are read, and `copy` hands the prepared data to another server.
//! `postgres` and `mysql` implement [`Dialect`], the SQL that differs between the servers.

mod copy;
pub(crate) mod mysql;
pub(crate) mod postgres;
mod second_row;
mod watch;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::{Error, Result};
use fencepost_servers::server::Cluster;

use super::messages::Message;
use super::schema::Schema;
use crate::guard::Guard;
use crate::record::Wait;
use crate::record::exchange::Server;
use crate::record::mask::Mask;
use crate::record::state::{Cell, Place, Row, State};

pub(crate) use self::copy::SavedState;
pub(crate) use self::second_row::RowCopy;
pub(crate) use self::watch::Watch;

/// The largest number of rows that a run may change. Each changed row is kept in memory and compared, in
/// every run.
const CHANGED_ROWS_MAX: usize = 20_000;
/// The most prepared rows that one search for secrets reads, which bounds its cost on a large dump.
const SECRETS_MAX: usize = 1_000;
/// The most columns of a prepared table that is searched for settings, such as the row
/// `('smtp_password', …)`. It must cover a name, a value, and a few columns such as an ID, a type and times.
const SETTINGS_COLUMNS_MAX: usize = 8;
/// The number of values that the first sequence skips in the warm-up run, as after that many rollbacks. The
/// second skips twice as many, and so on. New IDs then differ from those of other runs and other sequences,
/// which shows where the job copies them to.
const SKIPPED_IDS: u64 = 7;
/// The time limit for one of the audit's own statements. It must be long enough to load or copy all prepared
/// data.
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

    /// Runs an SQL file. Returns `false` if the file failed for lack of a role, which has then been created.
    /// The caller must empty the server and load all files again.
    fn load(&mut self, cluster: &Cluster, guard: &Guard, schema: &Schema) -> Result<bool>;

    /// Returns the name of the database that the job's variables select.
    fn database(&self) -> &str;

    /// Selects the only database that has tables, if there is one. A dump can create its own.
    fn adopt_database(&mut self) -> QueryResult<()>;

    /// Makes a database that exists the one that the job's variables select.
    fn select_database(&mut self, name: &str) -> QueryResult<()>;

    /// Writes all committed changes to the server's files. Returns the statements that restore the settings
    /// which those files lack.
    fn flush(&mut self) -> QueryResult<Vec<String>>;

    /// Returns a row with the name of a partition and that of a table, for each table to which it belongs.
    fn partitions(&mut self) -> QueryResult<Vec<Vec<String>>> {
        Ok(Vec::new())
    }

    /// Returns one row for each column that can be written: the table's name in SQL, its name in a report,
    /// the column's name, `1` if it is part of the primary key, and `1` if it is a serial ID.
    fn columns(&mut self) -> QueryResult<Vec<Vec<String>>>;

    /// Returns a text that changes with any DDL.
    fn schema_fingerprint(&mut self) -> QueryResult<String>;

    /// Returns the statements that make each sequence continue where it is now. The n-th of them first skips
    /// n times `skipped` values.
    fn sequence_resets(&mut self, skipped: u64) -> QueryResult<Vec<String>>;

    /// Returns the names of the views, routines and other objects through which a query reads tables that it
    /// does not name.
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

    /// Returns the stored settings that apply to new sessions, as text in which `timers` can find timeouts.
    fn defaults(&mut self) -> QueryResult<String>;

    /// Returns each advisory or named lock with the peer port of its session.
    fn session_locks(&mut self) -> QueryResult<Vec<Vec<String>>>;

    /// Returns the kind of lock for which the session with this peer port waits, or `None` if it is not
    /// blocked.
    fn wait_of(&mut self, port: u16) -> QueryResult<Option<Wait>>;

    /// Returns a row with the peer port of each session for which the one with this peer port waits.
    fn blockers_of(&mut self, port: u16) -> QueryResult<Vec<Vec<String>>>;

    /// Ends the session with this peer port, or with `None` all of the job's. A session takes a moment to
    /// end, so the caller repeats this until it returns `true`, which means that none was left.
    fn end_sessions(&mut self, port: Option<u16>) -> QueryResult<bool>;

    /// Returns a name as a quoted identifier.
    fn quote(&self, column: &str) -> String;

    /// Returns an expression for a column as text that compares exactly.
    fn text(&self, column: &str) -> String;

    /// Returns an expression that groups equal texts.
    fn group(&self, text: &str) -> String;

    /// Returns a value as a string literal.
    fn literal(&self, value: &str) -> String;

    /// Returns the clause with which an `INSERT` may set an identity column, if the server needs one.
    fn overriding(&self) -> &'static str;
}

/// The definition of a table, as far as it is needed to copy and compare rows.
#[derive(Clone, PartialEq, Eq)]
struct Table {
    /// The text that names it after `FROM`. In PostgreSQL, that begins with `ONLY`, because partitions and
    /// child tables are read on their own.
    source: String,
    columns: Vec<Column>,
}

#[derive(Clone, PartialEq, Eq)]
struct Column {
    name: String,
    /// Whether it is part of the primary key.
    is_key: bool,
    /// Whether the server numbers it, from a sequence or with `AUTO_INCREMENT`.
    is_serial: bool,
}

/// A table of the prepared data.
struct SavedTable {
    table: Table,
    /// The name of the temporary table that holds its rows.
    copy: String,
}

/// A table or a copy whose rows go into a difference.
struct Operand {
    /// -1 for the prepared rows, and 1 for the current ones.
    sign: i8,
    source: String,
}

/// The statements that set each sequence for the start of a run.
#[derive(Clone, Default)]
struct SequenceResets {
    /// These continue after the prepared data.
    plain: Vec<String>,
    /// These also skip [`SKIPPED_IDS`] values.
    skipping: Vec<String>,
}

/// The tables of one database, and their prepared rows.
pub(crate) struct Tables {
    pub(crate) dialect: Box<dyn Dialect>,
    pub(crate) server: Server,
    /// The prepared tables, by their names in a report.
    saved: BTreeMap<String, SavedTable>,
    /// The number of copies so far, which gives each a new name.
    copies: usize,
    /// The fingerprint of the schema to which the copies belong. It is empty until the first save.
    schema_fingerprint: String,
    sequence_resets: SequenceResets,
    pub(crate) watch: Watch,
    /// The start of the names of its tables in a report. It is empty for the job's own database.
    prefix: String,
    /// The other databases of the same server, by name. Only PostgreSQL needs a session for each.
    others: BTreeMap<String, Tables>,
    /// The notifications of the current run. They are kept, because the state can be read several times.
    notifications: Vec<Message>,
}

impl Tables {
    pub(crate) fn new(dialect: Box<dyn Dialect>, server: Server) -> Tables {
        Tables {
            dialect,
            server,
            saved: BTreeMap::new(),
            copies: 0,
            schema_fingerprint: String::new(),
            sequence_resets: SequenceResets::default(),
            watch: Watch::default(),
            prefix: String::new(),
            others: BTreeMap::new(),
            notifications: Vec::new(),
        }
    }

    /// Replaces all databases by an empty one.
    pub(crate) fn recreate(&mut self) -> QueryResult<()> {
        self.others.clear();
        self.dialect.recreate()
    }

    /// Returns the other databases, including any that is new.
    fn others(&mut self) -> QueryResult<impl Iterator<Item = &mut Tables>> {
        let known: Vec<&String> = self.others.keys().collect();
        for (name, dialect) in self.dialect.other_databases(&known)? {
            let tables = Tables { prefix: format!("{name}."), ..Tables::new(dialect, self.server) };
            self.others.insert(name, tables);
        }
        Ok(self.others.values_mut())
    }

    /// Calls [`Dialect::listen`] in every database.
    pub(crate) fn listen(&mut self, sql: Option<&str>) -> QueryResult<()> {
        self.others()?.try_for_each(|other| other.listen(sql))?;
        self.dialect.listen(sql)
    }

    /// Returns the [`Dialect::indirections`] of every database, in lower case.
    pub(crate) fn indirections(&mut self) -> QueryResult<BTreeSet<String>> {
        let mut names: BTreeSet<String> =
            self.dialect.indirections()?.concat().iter().map(|name| name.to_lowercase()).collect();
        for other in self.others()? {
            names.extend(other.indirections()?);
        }
        Ok(names)
    }

    /// Returns the current tables of this database, by their names in a report.
    fn catalogue(&mut self) -> QueryResult<BTreeMap<String, Table>> {
        let mut tables = BTreeMap::new();
        for row in self.dialect.columns()? {
            let Ok([source, name, column, is_key, is_serial]) = <[String; 5]>::try_from(row) else {
                continue;
            };
            let table =
                tables.entry(self.prefix.clone() + &name).or_insert(Table { source, columns: Vec::new() });
            table.columns.push(Column { name: column, is_key: is_key == "1", is_serial: is_serial == "1" });
        }
        Ok(tables)
    }

    /// Returns the number of prepared tables in this database.
    pub(crate) fn count(&self) -> usize {
        self.saved.len()
    }

    /// Makes the current rows those that [`Tables::restore`] returns to.
    pub(crate) fn save(&mut self) -> QueryResult<()> {
        self.saved.clear();
        for (name, table) in self.catalogue()? {
            self.copies += 1;
            let copy = format!("fencepost_copy_{}", self.copies);
            let columns = self.column_list(&table);
            self.dialect
                .query(&format!("CREATE TEMPORARY TABLE {copy} AS SELECT {columns} FROM {}", table.source))?;
            self.saved.insert(name, SavedTable { table, copy });
        }
        self.sequence_resets = SequenceResets {
            plain: self.dialect.sequence_resets(0)?,
            skipping: self.dialect.sequence_resets(SKIPPED_IDS)?,
        };
        self.accept_definitions()?;
        self.dialect.listen(None)?;
        self.notifications.clear();
        self.others()?.try_for_each(Tables::save)
    }

    /// Takes the current schema as the prepared one, so that [`Tables::restore`] accepts a fix's constraint.
    pub(crate) fn accept_definitions(&mut self) -> QueryResult<()> {
        self.schema_fingerprint = self.dialect.schema_fingerprint()?;
        Ok(())
    }

    /// Learns the secrets in the current rows, so that a report can mask them wherever the job sends them.
    pub(crate) fn learn_secrets(&mut self, secrets: &mut Secrets) -> QueryResult<()> {
        for Table { source, columns } in self.catalogue()?.values() {
            let names = || columns.iter().map(|column| &column.name);
            // In a table of settings, one cell names the secret and a later one holds it. Reading only the
            // start of each cell bounds the cost of large documents.
            if columns.len() <= SETTINGS_COLUMNS_MAX {
                let texts: Vec<String> =
                    names().map(|column| format!("LEFT({}, 4096)", self.dialect.text(column))).collect();
                let rows = self
                    .dialect
                    .query(&format!("SELECT {} FROM {source} LIMIT {SECRETS_MAX}", texts.join(", ")))?;
                rows.iter().for_each(|row| secrets.learn_row(row));
            }
            // In any table, a column's own name can show that it holds secrets.
            for column in names().filter(|column| Secrets::is_secret_field(column)) {
                let (text, name) = (self.dialect.text(column), self.dialect.quote(column));
                let query =
                    format!("SELECT {text} FROM {source} WHERE {name} IS NOT NULL LIMIT {SECRETS_MAX}");
                for value in self.dialect.query(&query)?.concat() {
                    secrets.learn_field(column, &value);
                }
            }
        }
        self.others()?.try_for_each(|other| other.learn_secrets(secrets))?;
        // Disconnect from the databases that have not been saved. The setup may drop or copy them, which an
        // open session would prevent.
        self.others.retain(|_, other| !other.schema_fingerprint.is_empty());
        Ok(())
    }

    /// Resets every sequence, so that each run draws the same IDs. With `skips_ids`, it skips
    /// [`SKIPPED_IDS`].
    pub(crate) fn reset_sequences(&mut self, skips_ids: bool) -> QueryResult<()> {
        self.others.values_mut().try_for_each(|other| other.reset_sequences(skips_ids))?;
        let resets = if skips_ids { &self.sequence_resets.skipping } else { &self.sequence_resets.plain };
        resets.iter().try_for_each(|reset| self.dialect.query(reset).map(drop))
    }

    /// Returns the quoted names of a table's columns, separated by commas.
    fn column_list(&self, table: &Table) -> String {
        let names: Vec<String> =
            table.columns.iter().map(|column| self.dialect.quote(&column.name)).collect();
        names.join(", ")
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
        let changed: BTreeSet<String> =
            self.read_own()?.rows.counts.into_keys().map(|row| row.place.name).collect();
        for SavedTable { table, copy } in changed.iter().filter_map(|name| self.saved.get(name)) {
            // `INSERT` does not accept `ONLY`.
            let target = table.source.trim_start_matches("ONLY ");
            let columns = self.column_list(table);
            let insert = format!(
                "INSERT INTO {target} ({columns}) {} SELECT * FROM {copy}",
                self.dialect.overriding()
            );
            self.dialect.query(&format!("DELETE FROM {}; {insert}", table.source))?;
        }
        // MySQL cannot switch triggers off, so these statements may have changed other rows.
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

    /// Returns the changed rows of this database alone.
    fn read_own(&mut self) -> QueryResult<State> {
        let mut current = self.catalogue()?;
        let mut differences = Vec::new();
        for (name, SavedTable { table, copy }) in &self.saved {
            if current.get(name) == Some(table)
                && !self.watch.includes(&Place { server: self.server, name: name.clone() })
            {
                current.remove(name);
                continue;
            }
            let mut operands = vec![Operand { sign: -1, source: copy.clone() }];
            // A table whose columns have changed cannot be compared with its copy. It counts as dropped here,
            // and as new below.
            if current.get(name) == Some(table) {
                operands.extend(
                    current.remove(name).map(|unaltered| Operand { sign: 1, source: unaltered.source }),
                );
            }
            differences.push((name.clone(), table.clone(), operands));
        }
        // Every row of a new table is a change.
        for (name, table) in current {
            let operands = vec![Operand { sign: 1, source: table.source.clone() }];
            differences.push((name, table, operands));
        }
        let mut state = State::default();
        for (name, table, operands) in differences {
            self.read_table(&Place { server: self.server, name }, &table, &operands, &mut state)?;
        }
        self.watch.add(state.rows.places().into_iter().map(Place::bare_name));
        Ok(state)
    }

    /// Adds the rows of one table that do not cancel out between the `operands` to a state, each with its
    /// count.
    fn read_table(
        &mut self,
        place: &Place,
        table: &Table,
        operands: &[Operand],
        State { rows, serial_columns, .. }: &mut State,
    ) -> QueryResult<()> {
        let aliases: Vec<String> = (0..table.columns.len()).map(|index| format!("c{index}")).collect();
        // Values are compared as text, because some types have no equality, and a collation may ignore case.
        // A null reads `NULL`, so the same word as a text gets quotes, and one more pair if it has some.
        let value = |(column, alias): (&Column, &String)| {
            let text = self.dialect.text(&column.name);
            format!(
                "CASE WHEN TRIM(BOTH '''' FROM {text}) = 'NULL' THEN CONCAT('''', {text}, '''') \
                 ELSE COALESCE({text}, 'NULL') END AS {alias}"
            )
        };
        let values = table.columns.iter().zip(&aliases).map(value).collect::<Vec<_>>().join(", ");
        let for_each_alias = |expression: &dyn Fn(&str) -> String| {
            aliases.iter().map(|alias| expression(alias)).collect::<Vec<_>>().join(", ")
        };
        // The texts in a group are equal. `MIN` only picks one, since MySQL groups by their hashes.
        let texts = for_each_alias(&|alias| format!("MIN({alias})"));
        let groups = for_each_alias(&|alias| self.dialect.group(alias));
        let selects: Vec<String> = operands
            .iter()
            .map(|Operand { sign, source }| format!("SELECT {sign} AS n, {values} FROM {source}"))
            .collect();
        // Each result has the count, and then the columns. One row more than the limit shows that it is
        // exceeded.
        let changed = self.dialect.query(&format!(
            "SELECT SUM(n), {texts} FROM ({}) AS t GROUP BY {groups} HAVING SUM(n) <> 0 LIMIT {}",
            selects.join(" UNION ALL "),
            CHANGED_ROWS_MAX + 1
        ))?;
        if rows.counts.len() + changed.len() > CHANGED_ROWS_MAX {
            return Err(QueryError::Other(format!(
                "a run changes more than {CHANGED_ROWS_MAX} rows\nprepare less work for it"
            )));
        }
        // Without a primary key, all columns together identify a row.
        let has_key = table.columns.iter().any(|column| column.is_key);
        for values in &changed {
            let mut row = Row { place: place.clone(), key: Vec::new(), cells: Vec::new() };
            for (index, Column { name: column, is_key, is_serial }) in (1..).zip(&table.columns) {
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
        if places.iter().all(|place| place.server != self.server) {
            return Ok(());
        }
        let (rows, catalogue) = (self.read_own()?.rows, self.catalogue()?);
        for row in rows.added().filter(|row| places.contains(&row.place)) {
            let dialect = &self.dialect;
            let before = rows.removed().find(|old| (&old.place, &old.key) == (&row.place, &row.key));
            let written = row
                .all_cells()
                .filter(|cell| before.is_none_or(|old| old.value(&cell.column) != Some(&cell.value)));
            // A cell holds a time if ageing changes it.
            let times: Vec<(&Cell, String)> = written
                .map(|cell| (cell, mask.aged(&cell.value, by)))
                .filter(|(cell, aged)| cell.value != *aged)
                .collect();
            let Some(table) = catalogue.get(&row.place.name).filter(|_| !times.is_empty()) else { continue };
            // The row is found by its old times, which also works in a table without a key.
            let (mut assignments, mut conditions) = (Vec::new(), Vec::new());
            for (Cell { column, value: old }, new) in &times {
                assignments.push(format!("{} = {}", dialect.quote(column), dialect.literal(new)));
                conditions.push(format!("{} = {}", dialect.text(column), dialect.literal(old)));
            }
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
