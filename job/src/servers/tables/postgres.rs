//! The statements with which the audit manages a job's PostgreSQL database.
//!
//! `tables` calls them through [`Dialect`], whose methods say what each returns. They run on a direct
//! connection that bypasses the gate. A session sees only one database, so each further database gets a
//! [`Postgres`] of its own.
//!
//! In the catalogue queries, `oid >= 16384` selects the objects that were created after `initdb`, and
//! `relpersistence <> 't'` leaves out temporary ones, such as the audit's copies.

use std::collections::BTreeSet;
use std::io::{Seek, Write};
use std::process::Stdio;

use fencepost_input::pattern::pattern;
use fencepost_servers::process::{Context, Error, Result, poll};
use fencepost_servers::server::{Cluster, psql};
use fencepost_servers::wire::postgres::{Client, Failure};

use super::{Dialect, QUERY_TIMEOUT, QueryError, QueryResult};
use crate::guard::Guard;
use crate::record::Wait;
use crate::servers::messages::{Message, notified_channels};
use crate::servers::schema::{Schema, raw_bytes};

/// The database that the audit creates for the job.
pub(crate) const DATABASE: &str = "fencepost";

/// The SQLSTATE of a lock wait that has timed out.
const LOCK_NOT_AVAILABLE: &str = "55P03";

/// The settings of the audit's own sessions, which override any that the job stores.
///
/// The role `replica` fires neither triggers nor foreign keys, so tables can be restored in any order. Lock
/// waits end after 200 ms, because a paused job would never release its lock. The application name keeps
/// `end_sessions` from ending these sessions. `idle_session_timeout` is set only if it exists, which it does
/// from version 14.
const SESSION: &str = "SET session_replication_role = replica; SET lock_timeout = 200; SET statement_timeout = 0; \
    SET idle_in_transaction_session_timeout = 0; SET DateStyle = ISO; SET client_encoding = UTF8; SET jit = off; \
    SET application_name = fencepost_reader; \
    SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'idle_session_timeout'";

/// The query of [`Dialect::columns`]. A column is serial if it owns a sequence. Generated columns are left
/// out, because they cannot be inserted.
const COLUMNS: &str = "
    SELECT 'ONLY ' || c.oid::regclass, regexp_replace(c.oid::regclass::text, '^public[.]|\"', '', 'g'), a.attname,
        EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND a.attnum = ANY (indkey))::int,
        EXISTS (SELECT FROM pg_depend d JOIN pg_class s ON s.oid = d.objid AND s.relkind = 'S'
            WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid = c.oid AND d.refobjsubid = a.attnum)::int
    FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
    WHERE c.oid >= 16384 AND c.relkind = 'r' AND c.relpersistence <> 't'
        AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
    ORDER BY c.oid, a.attnum";

/// The query of [`Dialect::partitions`]. As in [`COLUMNS`], names lose their quotes and the schema `public`.
const PARTITIONS: &str = "
    SELECT regexp_replace(c.oid::regclass::text, '^public[.]|\"', '', 'g'), regexp_replace(a.relid::text, '^public[.]|\"', '', 'g')
    FROM pg_class c, pg_partition_ancestors(c.oid) a WHERE c.relispartition AND c.relkind = 'r' AND a.relid <> c.oid";

/// Hashes the relations, columns, constraints, routines, types, triggers and schemas, for
/// [`Dialect::schema_fingerprint`].
const FINGERPRINT: &str = "
    WITH own AS (SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_|^information_schema$')
    SELECT md5(string_agg(item, ',' ORDER BY item)) FROM (
        SELECT concat(oid, relname, relnatts, relchecks) FROM pg_class WHERE relnamespace IN (TABLE own)
        UNION ALL SELECT concat(attrelid, attname, atttypid, attnotnull) FROM pg_attribute
            WHERE attrelid IN (SELECT oid FROM pg_class WHERE relnamespace IN (TABLE own))
        UNION ALL SELECT oid::text FROM pg_constraint WHERE connamespace IN (TABLE own)
        UNION ALL SELECT oid::text FROM pg_proc WHERE oid >= 16384
        UNION ALL SELECT oid::text FROM pg_type WHERE typnamespace IN (TABLE own)
        UNION ALL SELECT oid::text FROM pg_trigger
        UNION ALL SELECT oid::text FROM own
    ) AS catalogue (item)";

const DATABASES: &str = "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate";

/// Returns each sequence with its step, its bounds, and an expression for the first ID that its column has
/// not used.
const SEQUENCES: &str = "
    SELECT c.oid::regclass, s.seqincrement, s.seqmin, s.seqmax, coalesce((
        SELECT format('(SELECT max(%I)::numeric + 1 FROM %s)', a.attname, a.attrelid::regclass)
        FROM pg_depend d JOIN pg_attribute a ON (a.attrelid, a.attnum) = (d.refobjid, d.refobjsubid)
        WHERE d.objid = c.oid AND d.refclassid = 'pg_class'::regclass AND s.seqincrement > 0
            AND a.atttypid = ANY ('{int2,int4,int8}'::regtype[]) LIMIT 1), 'NULL')
    FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid WHERE c.relpersistence <> 't'";

/// Gives a session the search path of the job's sessions, which the audit's client overrides when it
/// connects. A setting for the role precedes one for the database.
const OWN_SEARCH_PATH: &str = "
    SELECT set_config(name, coalesce((
        SELECT substr(entry, length('search_path=') + 1) FROM pg_db_role_setting, unnest(setconfig) entry
        WHERE starts_with(entry, 'search_path=') AND setrole IN (0, current_user::regrole::oid)
            AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
        ORDER BY setrole = 0, setdatabase = 0 LIMIT 1), boot_val), false)
    FROM pg_settings WHERE name = 'search_path'";
const SESSION_LOCKS: &str = "
    SELECT 'advisory lock ' || CASE l.objsubid WHEN 1 THEN (l.classid::int8 << 32 | l.objid::int8)::text
        ELSE format('(%s, %s)', l.classid::int4, l.objid::int4) END, a.client_port
    FROM pg_locks l JOIN pg_stat_activity a USING (pid) WHERE l.granted AND l.locktype = 'advisory'";

/// The audit's own session in one database.
pub(crate) struct Postgres {
    port: u16,
    password: &'static str,
    client: Client,
    /// The roles that were created because an SQL file names them. Each is tried only once, so loading cannot
    /// start again for ever.
    created_roles: BTreeSet<String>,
    database: String,
    /// Whether this is the database of the job's variables. Only its session looks for other databases.
    is_main: bool,
}

/// Connects to a database, and retries for up to a tenth of [`QUERY_TIMEOUT`].
fn connect(port: u16, password: &str, database: &str) -> QueryResult<Client> {
    let mut client = None;
    poll(QUERY_TIMEOUT / 10, || {
        client = Client::connect_to(port, password, database);
        client.is_some()
    });
    let client = client.ok_or(Failure::Broken)?;
    client.stream.set_read_timeout(Some(QUERY_TIMEOUT)).map_err(|_| Failure::Broken)?;
    Ok(client)
}

/// Turns the last lines of a failed `psql` into an error with the file and line of the cause.
///
/// ```text
/// psql:<stdin>:4: ERROR:  syntax error    the statement ends on line 4 of the schema's text
/// LINE 2: ...frm                          the error is on line 2 of that statement
///            ^
/// ```
fn load_error(lines: &[String], schema: &Schema) -> Error {
    let start = lines.iter().rposition(|line| line.starts_with("psql:<stdin>:")).unwrap_or(0);
    let output = lines[start..].join("\n");
    let place = pattern!(r"^psql:<stdin>:([0-9]+): ");
    let excerpt = pattern!(r"(?m)\nLINE ([0-9]+): .*\n *\^$");
    let line_number = |regex: &regex::Regex| {
        regex.captures(&output).and_then(|found| found[1].parse().ok()).unwrap_or(1_usize)
    };
    let last_line = line_number(place);
    let statement_end = schema.lines_after(0, last_line);
    let statement_start =
        schema.statements().map(|(offset, _)| offset).take_while(|offset| *offset < statement_end).last();
    let offset = schema.lines_after(statement_start.unwrap_or(0), line_number(excerpt).saturating_sub(1));
    let last_line_start = schema.lines_after(0, last_line.saturating_sub(1));
    // The excerpt is dropped, because it can cut off the label by which a secret would be recognised and
    // masked.
    let without_excerpt = excerpt.replace(&output, "");
    schema.refusal(offset.min(last_line_start), &place.replace(&without_excerpt, ""))
}

impl From<Failure> for QueryError {
    fn from(failure: Failure) -> QueryError {
        match failure {
            Failure::Refused(code, _) if code == LOCK_NOT_AVAILABLE => QueryError::Locked,
            Failure::Refused(_, message) => QueryError::Other(message),
            Failure::Broken => QueryError::Other("the connection to PostgreSQL has failed".to_owned()),
        }
    }
}

impl Postgres {
    /// Connects and configures the server. The job's database exists only after [`Dialect::recreate`].
    pub(crate) fn new(port: u16, password: &'static str) -> QueryResult<Postgres> {
        let mut client = connect(port, password, "postgres")?;
        // No fault of the audit loses the page cache, so nothing needs to wait for the disk. The job runs in
        // UTC too.
        for setting in ["fsync = off", "autovacuum = off", "timezone = 'UTC'"] {
            client.query(&format!("ALTER SYSTEM SET {setting}"))?;
        }
        client.query("SELECT pg_reload_conf()")?;
        Ok(Postgres {
            port,
            password,
            client,
            created_roles: BTreeSet::new(),
            database: DATABASE.to_owned(),
            is_main: true,
        })
    }
}

impl Dialect for Postgres {
    fn query(&mut self, sql: &str) -> QueryResult<Vec<Vec<String>>> {
        Ok(self.client.query(sql)?)
    }

    fn recreate(&mut self) -> QueryResult<()> {
        self.client = connect(self.port, self.password, "postgres")?;
        for name in self.query(DATABASES)?.concat().iter().filter(|name| *name != "postgres") {
            self.query(&format!("DROP DATABASE {} WITH (FORCE)", self.quote(name)))?;
        }
        // A session cannot drop its own database. If `postgres` has tables, it is replaced from the new one.
        let postgres_has_tables = !self.columns()?.is_empty();
        self.query(&format!("CREATE DATABASE {DATABASE}"))?;
        (self.client, self.database) = (connect(self.port, self.password, DATABASE)?, DATABASE.to_owned());
        if postgres_has_tables {
            self.query("DROP DATABASE postgres WITH (FORCE)")?;
            self.query("CREATE DATABASE postgres")?;
        }
        self.query(SESSION).map(drop)
    }

    /// Loads the file with `psql`, because a dump can have its backslash commands and the data of `COPY`.
    fn load(&mut self, cluster: &Cluster, guard: &Guard, schema: &Schema) -> Result<bool> {
        let mut command = psql(cluster)?;
        command.env("PGDATABASE", &self.database).args(["-v", "ON_ERROR_STOP=1", "-f", "-"]);
        // `psql` gets the text and not the path: the guard has checked this text, and the path may be a pipe
        // that cannot be read again.
        let mut file = tempfile::tempfile().context("create a temporary file")?;
        file.write_all(&raw_bytes(&schema.text))
            .and_then(|()| file.rewind())
            .context("write a temporary file")?;
        // A file can name another server with `\connect`, so the guard watches `psql` too.
        let process = guard.spawn("psql", command, Some((file.into(), Stdio::null())))?;
        if !poll(QUERY_TIMEOUT, || process.reap().is_some()) {
            let (path, seconds) = (schema.path.display(), QUERY_TIMEOUT.as_secs());
            return Err(Error::Unsupported(format!(
                "{path} has not loaded within {seconds} s\nprepare fewer rows"
            )));
        }
        if process.reap().is_some_and(|status| status.success()) {
            return Ok(true);
        }
        process.kill();
        process.tail.wait_for_end();
        let lines = process.tail.last_lines();
        // A dump names the roles of its original server, as in `OWNER TO app`, but does not create them.
        let role =
            lines.iter().find_map(|line| pattern!(r#"ERROR: +role "(.+)" does not exist$"#).captures(line));
        if let Some(role) = role.filter(|role| self.created_roles.insert(role[1].to_owned())) {
            self.query(&format!("CREATE ROLE {}", self.quote(&role[1])))?;
            return Ok(false);
        }
        Err(load_error(&lines, schema))
    }

    fn database(&self) -> &str {
        &self.database
    }

    fn adopt_database(&mut self) -> QueryResult<()> {
        if !self.columns()?.is_empty() {
            return Ok(());
        }
        let mut filled = Vec::new();
        for (name, mut other) in self.other_databases(&[])? {
            filled.extend((!other.columns()?.is_empty()).then_some(name));
        }
        if let [name] = &filled[..] { self.select_database(name) } else { Ok(()) }
    }

    fn select_database(&mut self, name: &str) -> QueryResult<()> {
        (self.client, self.database) = (connect(self.port, self.password, name)?, name.to_owned());
        self.query(SESSION).map(drop)
    }

    fn flush(&mut self) -> QueryResult<Vec<String>> {
        self.query("CHECKPOINT").map(|_| Vec::new())
    }

    fn partitions(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query(PARTITIONS)
    }

    fn columns(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query(COLUMNS)
    }

    fn schema_fingerprint(&mut self) -> QueryResult<String> {
        Ok(self.query(FINGERPRINT)?.concat().concat())
    }

    /// Returns one batch of `setval` calls. Test data often sets its IDs by hand, so a sequence also moves
    /// past those. It stays within its bounds, beyond which `setval` would fail.
    fn sequence_resets(&mut self, skipped: u64) -> QueryResult<Vec<String>> {
        let mut calls = Vec::new();
        for (row, number) in self.query(SEQUENCES)?.into_iter().zip(1..) {
            let skipped = skipped * number;
            let [name, step, low, high, unused] = &row[..] else { continue };
            let next = format!(
                "greatest(last_value::numeric + is_called::int * {step}, {unused}) + {skipped} * {step}"
            );
            let next = self
                .query(&format!("SELECT least(greatest({next}, {low}), {high}) FROM {name}"))?
                .concat()
                .concat();
            calls.push(format!("SELECT setval({}, {next}, false)", self.literal(name)));
        }
        Ok(vec![calls.join(";")])
    }

    /// Also lists tables with children or row-level security, through which a query can read other tables.
    fn indirections(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query(
            "SELECT relname FROM pg_class WHERE oid >= 16384 AND (relkind NOT IN ('r', 'i') OR relhassubclass OR relrowsecurity)
            UNION SELECT proname FROM pg_proc WHERE oid >= 16384",
        )
    }

    fn other_databases(&mut self, known: &[&String]) -> QueryResult<Vec<(String, Box<dyn Dialect>)>> {
        let names = if self.is_main { self.query(DATABASES)?.concat() } else { Vec::new() };
        let open = |name: String| -> QueryResult<(String, Box<dyn Dialect>)> {
            let mut client = connect(self.port, self.password, &name)?;
            client.query(SESSION)?;
            Ok((
                name.clone(),
                Box::new(Postgres {
                    client,
                    created_roles: BTreeSet::new(),
                    database: name,
                    is_main: false,
                    ..*self
                }),
            ))
        };
        names.into_iter().filter(|name| *name != self.database && !known.contains(&name)).map(open).collect()
    }

    fn listen(&mut self, sql: Option<&str>) -> QueryResult<()> {
        let sql = match sql {
            Some(sql) => sql.to_owned(),
            None => self.query("SELECT prosrc FROM pg_proc WHERE oid >= 16384")?.concat().join(";"),
        };
        for channel in notified_channels(&sql).into_iter().flatten() {
            self.query(&format!("LISTEN {}", self.quote(&channel)))?;
        }
        Ok(())
    }

    fn take_notifications(&mut self) -> Vec<Message> {
        std::mem::take(&mut self.client.notifications)
    }

    fn query_as_user(&mut self, sql: &str, is_read_only: bool) -> QueryResult<Vec<Vec<String>>> {
        let mut client = connect(self.port, self.password, &self.database)?;
        client.query(&format!("SET default_transaction_read_only = {is_read_only}; {OWN_SEARCH_PATH}"))?;
        Ok(client.query(sql)?)
    }

    fn defaults(&mut self) -> QueryResult<String> {
        Ok(self.query("SELECT unnest(setconfig) FROM pg_db_role_setting")?.concat().join(";"))
    }

    fn session_locks(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query(SESSION_LOCKS)
    }

    fn wait_of(&mut self, port: u16) -> QueryResult<Option<Wait>> {
        let event = self.query(&format!(
            "SELECT wait_event FROM pg_stat_activity WHERE client_port = {port} AND pg_blocking_pids(pid) <> '{{}}'"
        ))?;
        Ok(event.concat().first().map(|event| if event == "advisory" { Wait::Lock } else { Wait::Row }))
    }

    fn blockers_of(&mut self, port: u16) -> QueryResult<Vec<Vec<String>>> {
        self.query(&format!(
            "SELECT holder.client_port FROM pg_stat_activity waiter
            JOIN pg_stat_activity holder ON holder.pid = ANY (pg_blocking_pids(waiter.pid)) WHERE waiter.client_port = {port}"
        ))
    }

    fn end_sessions(&mut self, port: Option<u16>) -> QueryResult<bool> {
        let condition = port.map_or("> 0".to_owned(), |port| format!("= {port}"));
        let sessions = format!(
            "FROM pg_stat_activity WHERE client_port {condition} AND pid <> pg_backend_pid() AND application_name <> 'fencepost_reader'"
        );
        Ok(self.query(&format!("SELECT pg_terminate_backend(pid) {sessions}"))?.is_empty())
    }

    fn quote(&self, column: &str) -> String {
        format!("\"{}\"", column.replace('"', "\"\""))
    }

    fn text(&self, column: &str) -> String {
        format!("{}::text COLLATE \"C\"", self.quote(column))
    }

    fn group(&self, text: &str) -> String {
        text.to_owned()
    }

    fn literal(&self, value: &str) -> String {
        format!("E'{}'", value.replace('\\', "\\\\").replace('\'', "''"))
    }

    fn overriding(&self) -> &'static str {
        "OVERRIDING SYSTEM VALUE"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schema_error_has_the_line_of_its_cause_and_no_excerpt() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "SELECT 1;\nSELECT\n'7x9Lm2@db' frm\nt;\nSELECT 2;").unwrap();
        let schema = Schema::read(file.path().to_owned(), &Default::default()).unwrap();
        let lines = ["psql:<stdin>:4: ERROR:  no", "LINE 2: ...7x9Lm2@db' frm", "   ^"].map(str::to_owned);
        assert!(load_error(&lines, &schema).to_string().contains(":3: ERROR:  no\ncorrect"));
        assert!(load_error(&lines[..1], &schema).to_string().contains(":2: ERROR:  no\ncorrect"));
    }
}
