//! The statements with which the audit manages a job's MySQL database.
//!
//! `tables` calls them through [`Dialect`], whose methods say what each returns. They run on a direct
//! connection that bypasses the gate. One session can read all of MySQL's databases, so catalogue queries
//! cover every schema that the job may have: `:own` in their text stands for that list.

use fencepost_input::pattern::pattern;
use fencepost_servers::process::Result;
use fencepost_servers::server::Cluster;
use fencepost_servers::wire::mysql::{Client, DATABASE, Failure};

use super::{Dialect, QUERY_TIMEOUT, QueryError, QueryResult};
use crate::guard::Guard;
use crate::record::Wait;
use crate::servers::schema::{Schema, raw_bytes};

/// The settings of the audit's own session, which override any global value that the job sets.
///
/// Without foreign key checks, tables can be restored in any order, and `NO_AUTO_VALUE_ON_ZERO` keeps an ID
/// of 0. Lock waits end after the minimum of one second, because a paused job would never release its lock.
/// Statistics are not cached, so that `AUTO_INCREMENT` values are current. The global time zone is the job's,
/// which is UTC.
const SESSION: &str = "SET GLOBAL time_zone = '+00:00'; SET autocommit = 1, transaction_isolation = 'READ-COMMITTED', \
    foreign_key_checks = 0, innodb_lock_wait_timeout = 1, lock_wait_timeout = 1, wait_timeout = 28800, \
    time_zone = '+00:00', sql_mode = 'NO_AUTO_VALUE_ON_ZERO', max_execution_time = 0, information_schema_stats_expiry = 0";

/// The errors of a dump that concern only its original server: an unknown setting (1193), and an account that
/// does not exist or already does (1133, 1396 and 1410).
const TOLERATED: [u64; 4] = [1193, 1133, 1396, 1410];

/// The error for a lock wait that has timed out.
const LOCK_WAIT_TIMEOUT: u64 = 1205;

/// The query of [`Dialect::columns`]. It leaves out generated columns, which cannot be inserted.
const COLUMNS: &str = "
    SELECT CONCAT('`', REPLACE(c.table_schema, '`', '``'), '`.`', REPLACE(c.table_name, '`', '``'), '`'),
        CONCAT_WS('.', NULLIF(c.table_schema, DATABASE()), c.table_name), c.column_name, c.column_key = 'PRI',
        c.extra LIKE '%auto_increment%'
    FROM information_schema.columns c JOIN information_schema.tables t USING (table_schema, table_name)
    WHERE c.table_schema IN (:own) AND t.table_type = 'BASE TABLE' AND c.generation_expression = ''
    ORDER BY c.table_name, c.ordinal_position";

/// Lists the columns, indexes, triggers and routines, for [`Dialect::schema_fingerprint`].
const FINGERPRINT: &str = "
    SELECT CONCAT_WS(' ', table_name, column_name, column_type, is_nullable) FROM information_schema.columns
        WHERE table_schema IN (:own)
    UNION ALL SELECT CONCAT(table_name, index_name) FROM information_schema.statistics WHERE table_schema IN (:own)
    UNION ALL SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema IN (:own)
    UNION ALL SELECT routine_name FROM information_schema.routines WHERE routine_schema IN (:own) ORDER BY 1";

/// Lists each lock of `GET_LOCK` that is held, with the peer port of its session.
const SESSION_LOCKS: &str = "
    SELECT CONCAT('named lock ', l.object_name), SUBSTRING_INDEX(p.host, ':', -1)
    FROM performance_schema.metadata_locks l JOIN performance_schema.threads t ON t.thread_id = l.owner_thread_id
    JOIN performance_schema.processlist p ON p.id = t.processlist_id
    WHERE l.lock_status = 'GRANTED' AND l.object_type = 'USER LEVEL LOCK'";

/// Lists each thread that waits for a row, a table or a named lock, with a thread that holds it.
const WAITS: &str = "
    SELECT requesting_thread_id AS waiter, blocking_thread_id AS holder FROM performance_schema.data_lock_waits
    UNION SELECT w.owner_thread_id, h.owner_thread_id
    FROM performance_schema.metadata_locks w JOIN performance_schema.metadata_locks h
        ON (h.object_type, h.object_schema, h.object_name) <=> (w.object_type, w.object_schema, w.object_name)
    WHERE w.lock_status = 'PENDING' AND h.lock_status = 'GRANTED' AND h.owner_thread_id <> w.owner_thread_id";

/// Lists the settings that `SET GLOBAL` has changed, with their values.
const CHANGED_SETTINGS: &str = "
    SELECT variable_name, variable_value
    FROM performance_schema.global_variables JOIN performance_schema.variables_info USING (variable_name)
    WHERE variable_source = 'DYNAMIC'";

/// The audit's own session on MySQL.
pub(crate) struct Mysql {
    port: u16,
    user: &'static str,
    client: Client,
    /// The database that the job's variables select.
    database: String,
}

fn connect(port: u16, user: &str) -> QueryResult<Client> {
    let client = Client::connect(port, user).ok_or(Failure::Broken)?;
    client.stream.set_read_timeout(Some(QUERY_TIMEOUT)).map_err(|_| Failure::Broken)?;
    Ok(client)
}

impl From<Failure> for QueryError {
    fn from(failure: Failure) -> QueryError {
        match failure {
            Failure::Refused(LOCK_WAIT_TIMEOUT, _) => QueryError::Locked,
            Failure::Refused(_, message) => QueryError::Other(message),
            Failure::Broken => QueryError::Other("the connection to MySQL has failed".to_owned()),
        }
    }
}

impl Mysql {
    pub(crate) fn new(port: u16, user: &'static str) -> QueryResult<Mysql> {
        let mut client = connect(port, user)?;
        client.query(SESSION)?;
        Ok(Mysql { port, user, client, database: DATABASE.to_owned() })
    }

    /// Opens a session with the settings that the job gets.
    fn session(&self) -> QueryResult<Client> {
        let mut client = connect(self.port, self.user)?;
        client.query(&format!("USE {}", self.quote(&self.database)))?;
        Ok(client)
    }

    /// Returns the schemas that are not part of the server itself.
    fn schemas(&mut self) -> QueryResult<Vec<String>> {
        let system = ["information_schema", "mysql", "performance_schema", "sys"];
        let names = self.query("SHOW DATABASES")?.concat();
        Ok(names.into_iter().filter(|name| !system.contains(&name.as_str())).collect())
    }

    /// Runs a query in which `:own` stands for the list of [`Mysql::schemas`].
    fn query_catalogue(&mut self, sql: &str) -> QueryResult<Vec<Vec<String>>> {
        let schemas: Vec<String> = self.schemas()?.iter().map(|name| self.literal(name)).collect();
        self.query(&sql.replace(":own", &schemas.join(", ")))
    }
}

impl Dialect for Mysql {
    fn query(&mut self, sql: &str) -> QueryResult<Vec<Vec<String>>> {
        Ok(self.client.query(sql)?.rows)
    }

    fn recreate(&mut self) -> QueryResult<()> {
        for name in self.schemas()? {
            self.query(&format!("DROP DATABASE {}", self.quote(&name)))?;
        }
        self.query(&format!("CREATE DATABASE {DATABASE}"))?;
        *self = Mysql::new(self.port, self.user)?;
        Ok(())
    }

    fn load(&mut self, _: &Cluster, _: &Guard, schema: &Schema) -> Result<bool> {
        let mut client = self.session()?;
        for (offset, statement) in schema.statements() {
            let is_setting_or_account = || {
                pattern!(r"(?i)^(?:/\*![0-9]+ )?(?:set|grant|(?:create|drop)\s+user)\s").is_match(statement)
            };
            match client.send(raw_bytes(statement)).and_then(|()| client.receive()) {
                Ok(_) => {}
                Err(Failure::Refused(code, _)) if TOLERATED.contains(&code) && is_setting_or_account() => {}
                Err(Failure::Refused(_, message)) => {
                    // MySQL counts lines from the start of the statement, whereas the user needs the line of
                    // the file.
                    let (cause, line) = message.rsplit_once(" at line ").unwrap_or((&message, ""));
                    let skipped = line.parse::<usize>().unwrap_or(0).saturating_sub(1);
                    return Err(schema.refusal(schema.lines_after(offset, skipped), cause));
                }
                Err(Failure::Broken) => return Err(schema.refusal(offset, "MySQL has closed the connection")),
            }
        }
        Ok(true)
    }

    fn database(&self) -> &str {
        &self.database
    }

    fn adopt_database(&mut self) -> QueryResult<()> {
        let filled = self.query_catalogue(
            "SELECT DISTINCT table_schema FROM information_schema.tables WHERE table_schema IN (:own)",
        )?;
        if let [name] = &filled.concat()[..] { self.select_database(name) } else { Ok(()) }
    }

    fn select_database(&mut self, name: &str) -> QueryResult<()> {
        self.query(&format!("USE {}", self.quote(name)))?;
        name.clone_into(&mut self.database);
        Ok(())
    }

    fn flush(&mut self) -> QueryResult<Vec<String>> {
        self.query("FLUSH ENGINE LOGS")?;
        let mut statements = Vec::new();
        for row in self.query(CHANGED_SETTINGS)? {
            let [name, value] = &row[..] else { continue };
            let value = if value.parse::<f64>().is_ok() { value.clone() } else { self.literal(value) };
            statements.push(format!("SET GLOBAL {name} = {value}"));
        }
        Ok(statements)
    }

    fn columns(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query_catalogue(COLUMNS)
    }

    fn schema_fingerprint(&mut self) -> QueryResult<String> {
        Ok(self.query_catalogue(FINGERPRINT)?.concat().join(","))
    }

    fn sequence_resets(&mut self, skipped: u64) -> QueryResult<Vec<String>> {
        let statements = self.query_catalogue(&format!(
            "SELECT CONCAT('ALTER TABLE `', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'),
                '` AUTO_INCREMENT = ', COALESCE(auto_increment, 1)
                    + {skipped} * ROW_NUMBER() OVER (ORDER BY table_schema, table_name))
            FROM information_schema.columns JOIN information_schema.tables USING (table_schema, table_name)
            WHERE table_schema IN (:own) AND extra LIKE '%auto_increment%'"
        ))?;
        Ok(statements.concat())
    }

    fn indirections(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query_catalogue(
            "SELECT table_name FROM information_schema.views WHERE table_schema IN (:own)
            UNION SELECT routine_name FROM information_schema.routines WHERE routine_schema IN (:own)",
        )
    }

    fn query_as_user(&mut self, sql: &str, is_read_only: bool) -> QueryResult<Vec<Vec<String>>> {
        let mut client = self.session()?;
        client.query(&format!("SET transaction_read_only = {is_read_only}"))?;
        Ok(client.query(sql)?.rows)
    }

    fn defaults(&mut self) -> QueryResult<String> {
        // No job relies on the server's own default of eight hours.
        Ok(self
            .query("SELECT CONCAT('wait_timeout = ', NULLIF(@@GLOBAL.wait_timeout, 28800))")?
            .concat()
            .concat())
    }

    fn session_locks(&mut self) -> QueryResult<Vec<Vec<String>>> {
        self.query(SESSION_LOCKS)
    }

    fn wait_of(&mut self, port: u16) -> QueryResult<Option<Wait>> {
        let state = self.query(&format!(
            "SELECT p.state FROM performance_schema.processlist p
            JOIN performance_schema.threads t ON t.processlist_id = p.id
            WHERE p.host LIKE '%:{port}' AND (p.state LIKE '% lock' AND p.state <> 'System lock'
                OR t.thread_id IN (SELECT requesting_thread_id FROM performance_schema.data_lock_waits))"
        ))?;
        // "User lock" is the state of a session that waits in `GET_LOCK`.
        Ok(state.concat().first().map(|state| if state == "User lock" { Wait::Lock } else { Wait::Row }))
    }

    fn blockers_of(&mut self, port: u16) -> QueryResult<Vec<Vec<String>>> {
        self.query(&format!(
            "WITH waits AS ({WAITS}), sessions AS (
                SELECT t.thread_id, SUBSTRING_INDEX(p.host, ':', -1) AS port
                FROM performance_schema.processlist p JOIN performance_schema.threads t ON t.processlist_id = p.id)
            SELECT h.port FROM waits JOIN sessions w ON w.thread_id = waiter JOIN sessions h ON h.thread_id = holder
            WHERE w.port = '{port}'"
        ))
    }

    fn end_sessions(&mut self, port: Option<u16>) -> QueryResult<bool> {
        let port = port.map_or("%".to_owned(), |port| port.to_string());
        let sessions = format!(
            "FROM performance_schema.processlist WHERE host LIKE '%:{port}' AND id <> CONNECTION_ID()"
        );
        let ids = self.query(&format!("SELECT id {sessions}"))?.concat();
        for id in &ids {
            // It fails if the session has ended by itself.
            let _ = self.query(&format!("KILL {id}"));
        }
        Ok(ids.is_empty())
    }

    fn quote(&self, column: &str) -> String {
        format!("`{}`", column.replace('`', "``"))
    }

    /// Casts to bytes, because MySQL's usual collations ignore case.
    fn text(&self, column: &str) -> String {
        format!("CAST({} AS BINARY)", self.quote(column))
    }

    /// Groups by a hash, because MySQL may group by only the first kilobyte of a value.
    fn group(&self, text: &str) -> String {
        format!("SHA2({text}, 256)")
    }

    fn literal(&self, value: &str) -> String {
        format!("'{}'", value.replace('\\', "\\\\").replace('\'', "''"))
    }

    fn overriding(&self) -> &'static str {
        ""
    }
}
