//! The statements with which the audit manages a job's PostgreSQL database.

use std::io::{Seek, Write};
use std::path::Path;
use std::process::Stdio;

use fencepost_logs::internal::pattern;

use super::{Answer, Dialect, QUERY_TIMEOUT, Refusal, Wait};
use crate::job::guard::Guard;
use crate::job::mask::SERIAL_IDS;
use crate::process::{Context, Error, Result, poll};
use crate::server::{Cluster, psql};
use crate::wire::postgres::{Client, Failure};

pub(in crate::job) const DATABASE: &str = "fencepost";

/// The role `replica` fires neither triggers nor foreign keys. The other settings override any that the job stores.
const SESSION: &str = "SET session_replication_role = replica; SET lock_timeout = 200; SET statement_timeout = 0; \
    SET idle_in_transaction_session_timeout = 0; SET DateStyle = ISO; SET client_encoding = UTF8; SET jit = off; \
    SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'idle_session_timeout'";

const COLUMNS: &str = "
    SELECT 'ONLY ' || c.oid::regclass, regexp_replace(c.oid::regclass::text, '^public[.]|\"', '', 'g'), a.attname,
        EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND a.attnum = ANY (indkey))::int,
        EXISTS (SELECT FROM pg_depend d JOIN pg_class s ON s.oid = d.objid AND s.relkind = 'S'
            WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid = c.oid AND d.refobjsubid = a.attnum)::int
    FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
    WHERE c.oid >= 16384 AND c.relkind = 'r' AND c.relpersistence <> 't'
        AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
    ORDER BY c.oid, a.attnum";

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

const SESSION_LOCKS: &str = "
    SELECT 'advisory lock ' || CASE l.objsubid WHEN 1 THEN (l.classid::int8 << 32 | l.objid::int8)::text
        ELSE format('(%s, %s)', l.classid::int4, l.objid::int4) END, a.client_port
    FROM pg_locks l JOIN pg_stat_activity a USING (pid) WHERE l.granted AND l.locktype = 'advisory'";

pub(in crate::job) struct Postgres {
    port: u16,
    password: &'static str,
    client: Client,
}

fn connect(port: u16, password: &str, database: &str) -> Answer<Client> {
    let mut client = None;
    poll(QUERY_TIMEOUT / 10, || {
        client = Client::connect_to(port, password, database);
        client.is_some()
    });
    let client = client.ok_or(Failure::Broken)?;
    client.stream.set_read_timeout(Some(QUERY_TIMEOUT)).map_err(|_| Failure::Broken)?;
    Ok(client)
}

/// Words the last lines of `psql` after it has failed to load a file.
fn load_error(lines: &[String], path: &Path) -> String {
    let start = lines.iter().rposition(|line| line.contains(" ERROR: ")).unwrap_or(0);
    let path = path.display().to_string();
    let message = lines[start..].join("\n").replace("psql:<stdin>", &path);
    // `psql` quotes a statement that was not understood, but cuts off the labels by which secrets are recognised.
    let excerpt = pattern!(r"(?m)^LINE ([0-9]+): .*\n *\^$");
    let advice =
        if excerpt.is_match(&message) { ". If it is written for MySQL, add --server mysql" } else { "" };
    let message = excerpt.replace(&message, "The error is on line $1 of the statement.");
    format!("{message}\nPostgreSQL has not loaded {path}{advice}")
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Refusal {
        match failure {
            Failure::Refused(code, _) if code == "55P03" => Refusal::Locked,
            Failure::Refused(_, message) => Refusal::Other(message),
            Failure::Broken => Refusal::Other("the connection to PostgreSQL has failed".to_owned()),
        }
    }
}

impl Postgres {
    pub(in crate::job) fn new(port: u16, password: &'static str) -> Answer<Postgres> {
        let mut client = connect(port, password, "postgres")?;
        // No fault loses the page cache, so nothing needs to wait for the disk.
        for setting in ["fsync = off", "autovacuum = off", "timezone = 'UTC'"] {
            client.query(&format!("ALTER SYSTEM SET {setting}"))?;
        }
        client.query("SELECT pg_reload_conf()")?;
        Ok(Postgres { port, password, client })
    }
}

impl Dialect for Postgres {
    fn query(&mut self, sql: &str) -> Answer<Vec<Vec<String>>> {
        Ok(self.client.query(sql)?)
    }

    fn recreate(&mut self) -> Answer<()> {
        self.client = connect(self.port, self.password, "postgres")?;
        self.query(&format!("DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)"))?;
        self.query(&format!("CREATE DATABASE {DATABASE}"))?;
        self.client = connect(self.port, self.password, DATABASE)?;
        self.query(SESSION).map(drop)
    }

    /// Uses `psql`, because a dump has its commands and the data of `COPY`.
    fn load(&mut self, cluster: &Cluster, guard: &Guard, path: &Path, text: &str) -> Result<()> {
        let mut command = psql(cluster)?;
        command.args(["-d", DATABASE, "-v", "ON_ERROR_STOP=1", "-f", "-"]);
        // The guard has checked this text, and the path may be a pipe that cannot be read again.
        let mut file = tempfile::tempfile().context("create a temporary file")?;
        file.write_all(text.as_bytes()).and_then(|()| file.rewind()).context("write a temporary file")?;
        // A file can name another server with `\connect`.
        guard.admit_port(cluster.port(0));
        let process = guard.spawn("psql", command, Some((file.into(), Stdio::null())))?;
        poll(QUERY_TIMEOUT, || process.reap().is_some());
        if process.reap().is_some_and(|status| status.success()) {
            return Ok(());
        }
        process.kill();
        process.tail.wait_for_end();
        Err(Error::Unsupported(load_error(&process.tail.last_lines(), path)))
    }

    fn columns(&mut self) -> Answer<Vec<Vec<String>>> {
        self.query(COLUMNS)
    }

    fn fingerprint(&mut self) -> Answer<String> {
        Ok(self.query(FINGERPRINT)?.concat().concat())
    }

    fn sequence_resets(&mut self) -> Answer<Vec<String>> {
        let (first, end) = (SERIAL_IDS.start, SERIAL_IDS.end);
        let calls = self.query(&format!(
            "SELECT format('SELECT setval(%L, %s, false)', format('%I.%I', schemaname, sequencename),
                CASE WHEN next < {first} AND max_value > {end} AND increment_by > 0 THEN {first} ELSE next END)
            FROM pg_sequences, coalesce(last_value + increment_by, start_value) AS next WHERE schemaname !~ '^pg_'"
        ))?;
        Ok(vec![calls.concat().join(";")])
    }

    fn defaults(&mut self) -> Answer<String> {
        Ok(self.query("SELECT unnest(setconfig) FROM pg_db_role_setting")?.concat().join(";"))
    }

    fn session_locks(&mut self) -> Answer<Vec<Vec<String>>> {
        self.query(SESSION_LOCKS)
    }

    fn wait_of(&mut self, port: u16) -> Answer<Option<Wait>> {
        let event = self.query(&format!(
            "SELECT wait_event FROM pg_stat_activity WHERE client_port = {port} AND pg_blocking_pids(pid) <> '{{}}'"
        ))?;
        Ok(event.concat().first().map(|it| if it == "advisory" { Wait::Lock } else { Wait::Row }))
    }

    fn end_sessions(&mut self, port: Option<u16>) -> Answer<bool> {
        let condition = port.map_or("> 0".to_owned(), |port| format!("= {port}"));
        let sessions =
            format!("FROM pg_stat_activity WHERE client_port {condition} AND pid <> pg_backend_pid()");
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
    fn a_schema_error_has_no_excerpt_and_suggests_mysql_only_for_a_statement() {
        let lines = ["psql:<stdin>:7: ERROR:  no", "LINE 2: ...7x9Lm2@db' frm", "   ^"].map(str::to_owned);
        assert_eq!(
            load_error(&lines, Path::new("a.sql")),
            "a.sql:7: ERROR:  no\nThe error is on line 2 of the statement.\n\
             PostgreSQL has not loaded a.sql. If it is written for MySQL, add --server mysql"
        );
        assert_eq!(
            load_error(&lines[..1], Path::new("a.sql")),
            "a.sql:7: ERROR:  no\nPostgreSQL has not loaded a.sql"
        );
    }
}
