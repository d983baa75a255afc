//! Reads the locks of sessions and the rows of tables, without ever waiting for a client.

use std::collections::BTreeMap;

use super::client::{Client, Failure, Row};
use crate::wire::Snapshot;
use crate::wire::sql::{Session, Stored, Tables};

/// Prepares the two catalogue queries, which lock no user table. User objects have identifiers from 16384.
///
/// `locks` returns the kind, object, mode, process and port of each lock that a client's session holds and that can
/// exclude another client. `tables` returns each table's name, a name for people, and the SQL expression of its key:
/// the primary key, or else the oldest unique index on plain columns that cannot be `NULL`.
const PREPARE: &str = "
    PREPARE locks AS
    SELECT l.locktype,
        CASE l.locktype
            WHEN 'transactionid' THEN l.transactionid::text
            WHEN 'relation' THEN (SELECT relname FROM pg_class WHERE oid = l.relation AND relkind IN ('r', 'p'))
            ELSE CASE l.objsubid
                WHEN 1 THEN (l.classid::int8 << 32 | l.objid::int8)::text
                ELSE format('(%s, %s)', l.classid::int4, l.objid::int4) END
        END,
        l.mode, l.pid, a.client_port
    FROM pg_lock_status() l JOIN pg_stat_get_activity(NULL) a USING (pid)
    WHERE l.granted AND a.client_port > 0 AND (l.locktype IN ('advisory', 'transactionid')
        OR l.locktype = 'relation' AND l.relation >= 16384
            AND l.mode NOT IN ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock'));
    PREPARE tables AS
    SELECT c.oid::regclass::text, regexp_replace(c.oid::regclass::text, '^public[.]', ''), (
        SELECT (SELECT format('concat_ws('', '', %s)', string_agg('t.' || quote_ident(attname), ', ' ORDER BY attnum))
            FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (i.indkey))
        FROM pg_index i
        WHERE i.indrelid = c.oid AND i.indisunique AND i.indisvalid AND i.indexprs IS NULL AND i.indpred IS NULL
            AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (i.indkey) AND NOT attnotnull)
        ORDER BY i.indisprimary DESC, i.indexrelid LIMIT 1)
    FROM pg_class c WHERE c.oid >= 16384 AND c.relkind = 'r' AND c.relpersistence <> 't'";

/// The SQLSTATEs of a table that a client has locked, or has dropped or altered since the catalogue was read.
const UNAVAILABLE: [&str; 4] = ["55P03", "42P01", "3F000", "42703"];

pub(super) struct Reader {
    port: u16,
    password: String,
    lock: Option<String>,
    client: Option<Client>,
    tables: Tables,
}

impl Reader {
    pub(super) fn new(port: u16, password: &str, lock: Option<&str>) -> Self {
        let (password, lock) = (password.to_owned(), lock.map(str::to_owned));
        Self { port, password, lock, client: None, tables: Tables::default() }
    }

    pub(super) fn read(&mut self) -> Option<Snapshot> {
        // A kept connection may predate a restart.
        self.client.take().and_then(|kept| self.read_with(kept)).or_else(|| {
            let mut client = Client::connect(self.port, &self.password)?;
            client.query(PREPARE).ok()?;
            self.read_with(client)
        })
    }

    /// Deletes the row that had this name in the last read, by matching all its values.
    pub(super) fn remove(&mut self, name: &str) -> Option<()> {
        let ((shown, key), client) = (name.split_once(" row ")?, self.client.as_mut()?);
        let tables = client.query("EXECUTE tables").ok()?;
        // A row of `tables` has the table's name in SQL, and then the name that is shown.
        let table = tables.into_iter().find(|row| row[1] == shown)?.remove(0);
        let stored = self.tables.rows(&table).iter().find(|row| row.key == key)?;
        let value = stored.value.replace('\'', "''");
        let delete = format!("DELETE FROM ONLY {table} t WHERE ROW(t.*)::text = '{value}'");
        client.query(&format!("SET LOCAL lock_timeout = 50; {delete}")).ok().map(drop)
    }

    /// Reads the locks and the rows. The client is kept for the next read only if this one succeeds.
    fn read_with(&mut self, mut client: Client) -> Option<Snapshot> {
        // The two results arrive as one list, in which only the rows of `locks` have five columns.
        let (locks, tables): (Vec<Row>, Vec<Row>) =
            client.query("EXECUTE locks; EXECUTE tables").ok()?.into_iter().partition(|row| row.len() == 5);
        let (mut snapshot, mut transactions) = (Snapshot::new(), BTreeMap::new());
        for row in &locks {
            let [kind, object, mode, process, port] = &row[..] else { return None };
            let session = Session { name: format!("backend {process}"), port: port.parse().ok()? };
            match kind.as_str() {
                "transactionid" => _ = transactions.insert(object, session),
                "advisory" => session.holds(&format!("advisory lock {object}"), mode, &mut snapshot),
                _ if object.is_empty() => {}
                _ => session.holds(&format!("lock on table {object}"), mode, &mut snapshot),
            }
        }
        self.tables.retain(|known| tables.iter().any(|row| row.first() == Some(known)));
        for row in &tables {
            let [table, shown, key] = &row[..] else { return None };
            self.refresh(&mut client, table, key)?;
            for row in self.tables.rows(table) {
                let name = format!("{shown} row {}", row.key);
                // A row's lock is stored in the row: its `xmax` is the transaction that has locked it.
                if let Some(session) = transactions.get(&row.locker) {
                    session.holds(&format!("lock on {name}"), "RowLock", &mut snapshot);
                }
                row.record(name, self.lock.as_deref(), &mut snapshot);
            }
        }
        self.client = Some(client);
        Some(snapshot)
    }

    /// Reads a table again. While a client locks it against readers, no change can commit, so the old rows stay.
    fn refresh(&mut self, client: &mut Client, table: &str, key: &str) -> Option<()> {
        let has_key = !key.is_empty();
        let key = if has_key { key } else { "''" };
        let sql = format!(
            "LOCK ONLY {table} IN ACCESS SHARE MODE NOWAIT; SELECT {key}, ROW(t.*), t.xmax FROM ONLY {table} t"
        );
        let rows = match client.query(&sql) {
            Ok(rows) => rows,
            Err(Failure::Refused(code, _)) if UNAVAILABLE.contains(&code.as_str()) => return Some(()),
            Err(_) => return None,
        };
        let stored =
            |row: Row| row.try_into().ok().map(|[key, value, locker]: [_; 3]| Stored { key, value, locker });
        self.tables.replace(table, rows.into_iter().map(stored).collect::<Option<_>>()?, has_key);
        Some(())
    }
}
