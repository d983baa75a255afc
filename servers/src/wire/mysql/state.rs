//! Reads the locks of sessions and the rows of tables, without waiting for a client.

use super::DATABASE;
use super::client::{Client, Failure};
use crate::wire::Snapshot;
use crate::wire::sql::{Session, Stored, Tables};

/// The settings of the reader's session. They override any global value that a client sets.
const SETTINGS: &str = "SET autocommit = 1, transaction_isolation = 'READ-COMMITTED', wait_timeout = 28800, \
    time_zone = '+00:00', sql_select_limit = DEFAULT, max_execution_time = 0";

/// Returns the kind, object, mode, connection and port of each lock that a client's session holds and that can exclude
/// another client. The lock of an inserted row is implicit, and does not show until another session waits for it.
const LOCKS: &str = "
    SELECT l.kind, l.object, l.mode, p.id, SUBSTRING_INDEX(p.host, ':', -1) FROM (
        SELECT object_type kind, object_name object, lock_type mode, owner_thread_id thread
        FROM performance_schema.metadata_locks
        WHERE lock_status = 'GRANTED' AND (object_type = 'USER LEVEL LOCK'
            OR object_type = 'TABLE' AND lock_type IN ('SHARED_READ_ONLY', 'SHARED_NO_READ_WRITE'))
        UNION ALL
        SELECT 'ROW', CONCAT_WS(' row ', object_name, lock_data), LEFT(lock_mode, 1), thread_id
        FROM performance_schema.data_locks
        WHERE lock_status = 'GRANTED' AND lock_type = 'RECORD' AND lock_mode NOT LIKE '%,GAP%'
            AND NOT lock_data <=> 'supremum pseudo-record'
    ) l
    JOIN performance_schema.threads t ON t.thread_id = l.thread
    JOIN performance_schema.processlist p ON p.id = t.processlist_id AND p.host LIKE '%:%'";

/// The mode of `LOCK TABLES … WRITE`, which blocks readers.
const WRITE_LOCK: &str = "SHARED_NO_READ_WRITE";
/// The errors of a table that a client has locked, altered or dropped since the catalogue was read.
const UNAVAILABLE: [u64; 3] = [3024, 1412, 1146];

pub(super) struct Reader {
    port: u16,
    user: String,
    lock: Option<String>,
    client: Option<Client>,
    tables: Tables,
}

impl Reader {
    pub(super) fn new(port: u16, user: &str, lock: Option<&str>) -> Self {
        let (user, lock) = (user.to_owned(), lock.map(str::to_owned));
        Self { port, user, lock, client: None, tables: Tables::default() }
    }

    pub(super) fn read(&mut self) -> Option<Snapshot> {
        // A kept connection may predate a restart.
        self.client.take().and_then(|kept| self.read_with(kept)).or_else(|| {
            let mut client = Client::connect(self.port, &self.user)?;
            client.query(SETTINGS).ok()?;
            self.read_with(client)
        })
    }

    /// Deletes the row that had this name in the last read, by matching all its values.
    pub(super) fn remove(&mut self, name: &str) -> Option<()> {
        let (table, key) = name.split_once(" row ")?;
        let value = &self.tables.rows(table).iter().find(|row| row.key == key)?.value;
        let value = value.replace('\\', "\\\\").replace('\'', "''");
        // The deletion can wait for a row lock until its connection times out, so it does not use the reader's.
        let (mut client, table) = (Client::connect(self.port, &self.user)?, quoted(table));
        client.query(SETTINGS).ok()?;
        let columns = client.query(&format!("SHOW COLUMNS FROM {table}")).ok()?.rows;
        let columns =
            Vec::from_iter(columns.iter().map(|column| format!("IFNULL({}, 'NULL')", quoted(&column[0]))));
        let row = format!("CONCAT_WS(',', {})", columns.join(", "));
        client.query(&format!("DELETE FROM {table} WHERE {row} = '{value}'")).ok().map(drop)
    }

    /// Reads the locks and the rows. The client is kept for the next read only if this one succeeds.
    fn read_with(&mut self, mut client: Client) -> Option<Snapshot> {
        let (mut snapshot, locks) = (Snapshot::new(), client.query(LOCKS).ok()?.rows);
        for row in &locks {
            let [kind, object, mode, connection, port] = &row[..] else { return None };
            let what = match kind.as_str() {
                "ROW" => "lock on",
                "TABLE" => "lock on table",
                _ => "named lock",
            };
            let session = Session { name: format!("connection {connection}"), port: port.parse().ok()? };
            session.holds(&format!("{what} {object}"), mode, &mut snapshot);
        }
        let catalogue = format!(
            "SELECT table_name FROM information_schema.tables WHERE table_schema = '{DATABASE}' AND table_type = 'BASE TABLE'"
        );
        let tables = client.query(&catalogue).ok()?.rows.concat();
        self.tables.retain(|known| tables.contains(known));
        for table in &tables {
            let is_write_locked = locks.iter().any(
                |row| matches!(&row[..], [_, object, mode, ..] if object == table && mode == WRITE_LOCK),
            );
            if !is_write_locked {
                self.refresh(&mut client, table)?;
            }
            for row in self.tables.rows(table) {
                row.record(format!("{table} row {}", row.key), self.lock.as_deref(), &mut snapshot);
            }
        }
        self.client = Some(client);
        Some(snapshot)
    }

    /// Reads a table again. If a client locks it against readers, the old rows stay.
    fn refresh(&mut self, client: &mut Client, table: &str) -> Option<()> {
        let sql = format!("SELECT /*+ MAX_EXECUTION_TIME(500) */ * FROM {}", quoted(table));
        let result = match client.query(&sql) {
            Ok(result) => result,
            Err(Failure::Refused(code, _)) if UNAVAILABLE.contains(&code) => return Some(()),
            Err(_) => return None,
        };
        let stored = |row: &Vec<String>| {
            let key = row.iter().zip(&result.columns).filter(|(_, column)| column.is_key());
            let key = key.map(|(value, _)| value.as_str()).collect::<Vec<_>>().join(", ");
            Stored { key, value: row.join(","), locker: String::new() }
        };
        let has_key = result.columns.iter().any(|column| column.is_key());
        self.tables.replace(table, result.rows.iter().map(stored).collect(), has_key);
        Some(())
    }
}

fn quoted(identifier: &str) -> String {
    format!("`{}`", identifier.replace('`', "``"))
}
