//! The commands for locks in PostgreSQL and MySQL.

use fencepost_models::client::lock::LockInfo;
use fencepost_models::client::profile::Lifetime;
use fencepost_scenarios::failure::question::LockState::{Expiring, Free, Permanent, Renewed};

use super::{Inspection, Recovery};

/// The client and the system views of a database.
pub(super) struct Dialect {
    /// The command that takes a query as its next argument.
    client: &'static str,
    utc_now: &'static str,
    /// A query for the sessions whose open transactions lock or write rows of `TABLE`. It needs no waiter, and finds
    /// locks that were taken under a savepoint.
    writers: &'static str,
    /// The condition under which the list of sessions is complete.
    access: &'static str,
    /// A statement that ends one of those sessions, and the meaning of its placeholders.
    termination: (&'static str, &'static str),
    named_lock: fn() -> Inspection,
}

pub(super) const POSTGRES: Dialect = Dialect {
    client: "psql -c",
    utc_now: "timezone('utc', now())",
    writers: "SELECT pid, client_addr, state, xact_start, pg_blocking_pids(pid) FROM pg_locks \
              JOIN pg_stat_activity USING (pid) WHERE relation = 'TABLE'::regclass AND mode ~ '^Row'",
    access: "Connect as the application's user, or a superuser.",
    termination: (
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = 'PID' AND xact_start = 'START' \
         AND pg_blocking_pids(pid) = '{}' AND pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity)",
        "PID and START are of the session to which a waiter's pg_blocking_pids lead, and which has none itself. If no client \
         waits for the lock's row, start one first.",
    ),
    named_lock: advisory_lock,
};

/// `data_locks` would name the row, but reading it can stall a busy server before MySQL 8.0.40. `metadata_locks` names the
/// table, but is empty unless its instrument is on, as by default it is not in MariaDB. A transaction that is missing
/// there is therefore listed whatever it locks.
pub(super) const MYSQL: Dialect = Dialect {
    client: "mysql -e",
    utc_now: "utc_timestamp(3)",
    writers: "USE performance_schema; SELECT DISTINCT id, host, trx_state, trx_started \
              FROM information_schema.innodb_trx JOIN information_schema.processlist ON id = trx_mysql_thread_id \
              LEFT JOIN (metadata_locks JOIN threads ON thread_id = owner_thread_id) ON processlist_id = id \
              WHERE trx_lock_structs > 0 AND (object_name = 'TABLE' AND lock_type = 'SHARED_WRITE' OR lock_type IS NULL)",
    access: "You need the PROCESS privilege, and to read performance_schema. If that records no metadata locks, as on \
             MariaDB by default, the list covers all tables.",
    termination: (
        "KILL ID",
        "While a client waits for the lock's row, SELECT * FROM sys.innodb_lock_waits shows ID as a blocking_pid that is no \
         waiting_pid. That query can stall a busy server before MySQL 8.0.40. Run it just before, because a pool reuses a session.",
    ),
    named_lock: user_lock,
};

const ENDS_SESSION: &str = "ends the holder's session, rolls back its transaction and frees its locks. Behind a pooler, the transaction can be \
     another client's";

impl Dialect {
    fn command(&self, query: &str) -> String {
        format!("{} \"{query}\"", self.client)
    }

    fn end_session(&self) -> Recovery {
        let (statement, legend) = self.termination;
        Recovery {
            states: &[Permanent],
            effect: ENDS_SESSION,
            ..Recovery::new(self.command(statement), legend)
        }
    }

    fn list_writers(&self, table: &str) -> String {
        self.command(&self.writers.replace("TABLE", table))
    }
}

pub(super) fn inspection(lock: &LockInfo, dialect: &Dialect) -> Inspection {
    let profile = lock.profile();
    match profile.lifetime {
        _ if profile.is_row_lock => Inspection {
            commands: vec![dialect.list_writers("TABLE")],
            legend: format!(
                "TABLE has the locked row. The list includes sessions that lock other rows. {}",
                dialect.access
            ),
            readings: vec![
                (&[Free], "no session stays in the list"),
                (&[Permanent], "a session stays in the list"),
            ],
            recoveries: vec![dialect.end_session()],
            is_measured: true,
        },
        Lifetime::Connection | Lifetime::Transaction => (dialect.named_lock)(),
        Lifetime::Unlimited => Inspection {
            commands: vec![
                dialect.command("SELECT * FROM TABLE WHERE CONDITION"),
                dialect.list_writers("TABLE"),
            ],
            legend: format!(
                "CONDITION selects the lock's row in TABLE. The second command lists the sessions that block it. {}",
                dialect.access
            ),
            readings: vec![
                (&[Free], "no row names an owner, and no session stays in the list"),
                (&[Permanent], "the row names an owner, or a session stays in the list"),
            ],
            recoveries: vec![
                Recovery::new(
                    dialect.command(
                        "UPDATE TABLE SET OWNER_COLUMN = NULL WHERE CONDITION AND OWNER_COLUMN = 'OWNER'",
                    ),
                    "OWNER is the row's owner. If your own release writes something else, write that.",
                ),
                dialect.end_session(),
            ],
            is_measured: true,
        },
        _ => lease_row(lock, dialect),
    }
}

fn lease_row(lock: &LockInfo, dialect: &Dialect) -> Inspection {
    const SHEDLOCK: (&str, &str, &str) = ("locked_by, lock_until", "shedlock", " WHERE name = 'NAME'");
    let ((columns, table, filter), legend) = match lock.client_name() {
        "shedlock-jdbc" => (
            SHEDLOCK,
            "NAME is the lock's name, and locked_by the owner's host. The expiry, lock_until, is in the JVM's time \
             zone unless you set another.",
        ),
        "shedlock-jdbc-db-time" => (
            SHEDLOCK,
            "NAME is the lock's name, and locked_by the owner's host. The expiry, lock_until, is in UTC.",
        ),
        // A release deletes the row, so the table is small. Its columns depend on the version.
        "spring-jdbc" => (
            ("*", "INT_LOCK", ""),
            "lock_key is a UUID from the MD5 of the lock's name, and client_id the owner. The expiry is \
             expired_after, in UTC (before version 7, created_date plus the TTL).",
        ),
        _ => (
            ("*", "TABLE", " WHERE CONDITION"),
            "CONDITION selects the lock's row in TABLE, with its owner and expiry. Mind the expiry's time zone.",
        ),
    };
    let (release, release_legend) = match lock.client_name() {
        // A process that has seen the row never inserts it again, so deleting it would stop that process for good.
        "shedlock-jdbc" | "shedlock-jdbc-db-time" => (
            "UPDATE shedlock SET lock_until = '2000-01-01' WHERE name = 'NAME' AND locked_by = 'OWNER' AND lock_until = 'EXPIRY'",
            "OWNER and EXPIRY are those two values. Do not delete the row.",
        ),
        "spring-jdbc" => (
            "DELETE FROM INT_LOCK WHERE lock_key = 'KEY' AND client_id = 'OWNER' AND created_date = 'CREATED'",
            "KEY, OWNER and CREATED are the values in the lock's row.",
        ),
        _ => (
            "UPDATE TABLE SET EXPIRY_COLUMN = '2000-01-01' WHERE CONDITION AND EXPIRY_COLUMN = 'EXPIRY'",
            "EXPIRY is the expiry that the row has now.",
        ),
    };
    let release =
        Recovery { states: &[Expiring, Renewed], ..Recovery::new(dialect.command(release), release_legend) };
    let row = format!("SELECT {columns}, {} AS utc FROM {table}{filter}", dialect.utc_now);
    Inspection {
        commands: vec![dialect.command(&row), dialect.list_writers(table)],
        legend: format!("{legend} {}", dialect.access),
        readings: vec![
            (&[Free], "there is no row, or its expiry had passed the first time"),
            (&[Expiring], "the expiry was ahead and stays the same"),
            (&[Renewed], "the expiry moves forward"),
            (&[Permanent], "the second command keeps listing a session, whatever the expiry"),
        ],
        recoveries: vec![release, dialect.end_session()],
        is_measured: true,
    }
}

/// Each database has its own keys, and a pair of 32-bit keys is stored like the halves of a 64-bit one.
///
/// A holder may work on a second connection, which a waiter can block: `CREATE INDEX CONCURRENTLY` waits for the snapshot
/// of every `pg_advisory_lock` call. The server sees no deadlock, and the lock's own session looks idle.
fn advisory_lock() -> Inspection {
    let holders = "FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'advisory' AND granted \
                   AND datname = current_database() AND (classid::bigint << 32 | objid::bigint, objsubid) = (KEY, 1)";
    // Without its quotes, a PID that the user forgot to replace would name the column, and match every session.
    let waiters = "WITH waiters AS (SELECT pid FROM pg_stat_activity WHERE wait_event = 'advisory' \
                   AND 'PID' = ANY(pg_blocking_pids(pid)))";
    let blocked = "FROM pg_stat_activity WHERE pg_blocking_pids(pid) && ARRAY(SELECT pid FROM waiters) \
                   AND pid NOT IN (SELECT pid FROM waiters) \
                   AND client_addr IS NOT DISTINCT FROM (SELECT client_addr FROM pg_stat_activity WHERE pid = 'PID')";
    // The blocked request would wait for each of the others in turn.
    let cancellation =
        format!("{waiters} SELECT pg_cancel_backend(pid) FROM waiters WHERE EXISTS (SELECT {blocked})");
    let termination = format!(
        "{waiters} SELECT pg_terminate_backend(pid) {holders} AND pid = 'PID' AND NOT EXISTS (SELECT {blocked})"
    );
    Inspection {
        commands: vec![
            POSTGRES.command(&format!("SELECT pid, client_addr, state, state_change {holders}")),
            POSTGRES.command(&format!("{waiters} SELECT pid, query {blocked}")),
        ],
        legend: format!(
            "KEY is the lock's number. For a pair of numbers, compare (classid::int, objid::int, objsubid) = \
             (FIRST, SECOND, 2). PID is the owner's pid, from the first command. The second lists the requests from the \
             owner's host that a waiter blocks. If it lists one, the owner may be in its job although its session is idle. \
             {} Name the application's database.",
            POSTGRES.access
        ),
        readings: vec![(&[Free], "the first prints no row"), (&[Permanent], "the first prints a session")],
        recoveries: vec![
            Recovery {
                effect: "cancels the waiters' calls only if one blocks a request from the owner's host, which then goes on",
                spares_holder: true,
                ..Recovery::new(
                    POSTGRES.command(&cancellation),
                    "To keep a waiter from blocking the owner again, poll with pg_try_advisory_lock or \
                     pg_try_advisory_xact_lock, and keep no transaction open between the attempts.",
                )
            },
            Recovery {
                effect: ENDS_SESSION,
                ..Recovery::new(
                    POSTGRES.command(&termination),
                    "No session is ended while a waiter blocks a request from its host.",
                )
            },
        ],
        is_measured: true,
    }
}

fn user_lock() -> Inspection {
    Inspection {
        commands: vec![MYSQL.command("SELECT IS_USED_LOCK('NAME')")],
        legend: "NAME is the lock's name. The result is the owner's Id in SHOW PROCESSLIST.".to_owned(),
        readings: vec![(&[Free], "it prints NULL"), (&[Permanent], "it prints a number")],
        recoveries: vec![Recovery {
            legend: "ID is that result. Look again just before, because a pool reuses a session.",
            ..MYSQL.end_session()
        }],
        is_measured: true,
    }
}

pub(super) fn galera() -> Inspection {
    let one_node = user_lock();
    let legend = format!("{} Check every node, because each has its own locks.", one_node.legend);
    Inspection { legend, is_measured: false, ..one_node }
}
