//! PostgreSQL and MySQL. Their own clients send the statements of ShedLock and Spring Integration.

use std::collections::BTreeSet;

use super::host::{Process, free_ports};
use super::{Checks, Host, Observation, Store, filled, wait_until};

/// The columns are those of ShedLock's README and of Spring Integration 7.
const SCHEMA: &str = "
    CREATE TABLE shedlock (name VARCHAR(64) PRIMARY KEY, lock_until TIMESTAMP(3) NOT NULL,
        locked_at TIMESTAMP(3) NOT NULL, locked_by VARCHAR(255) NOT NULL);
    CREATE TABLE INT_LOCK (LOCK_KEY CHAR(36), REGION VARCHAR(100), CLIENT_ID CHAR(36),
        CREATED_DATE TIMESTAMP(3) NOT NULL, EXPIRED_AFTER TIMESTAMP(3) NOT NULL, PRIMARY KEY (LOCK_KEY, REGION));
    CREATE TABLE locks (name VARCHAR(64) PRIMARY KEY, owner VARCHAR(64), expiry TIMESTAMP(3) NULL);";

/// A negative key, as `hashtext` returns for half of all names.
const ADVISORY_KEY: &str = "-1234567";
const OWNER: &str = "worker-1";

/// A table of leases. In `values`, `EXPIRY` stands for the time at which the lease ends.
struct Leases {
    table: &'static str,
    values: &'static str,
    expiry: &'static str,
}

const SHEDLOCK: Leases =
    Leases { table: "shedlock", values: "'job', EXPIRY, now(), 'worker-1'", expiry: "lock_until" };
const SPRING: Leases = Leases {
    table: "INT_LOCK",
    values: "'uuid', 'DEFAULT', 'worker-1', now(), EXPIRY",
    expiry: "expired_after",
};
const OWN_TABLE: Leases = Leases { table: "locks", values: "'job', 'worker-1', EXPIRY", expiry: "expiry" };

/// A server whose time zone is not UTC.
struct Database {
    host: Host,
    /// The client's name, and the same with the options of a user who cannot write.
    reader: (&'static str, String),
    /// A client that runs the statements on its input.
    writer: String,
    utc_now: &'static str,
    /// A query for the other sessions of the writer.
    other_sessions: &'static str,
    /// A query for the locks that sessions hold by name.
    named_locks: &'static str,
    /// A query for the sessions that wait, each with one that it waits for.
    blockers: &'static str,
}

impl Database {
    fn postgres(name: &str) -> Database {
        let (mut host, [port]) = (Host::new(&format!("postgres-{name}")), free_ports());
        // Debian puts only the client on the `PATH`.
        let line = format!(
            "for directory in /usr/lib/postgresql/*/bin; do PATH=$PATH:$directory; done; \
             initdb --no-locale --no-sync -U postgres data && \
             exec postgres -D data -h 127.0.0.1 -p {port} -k '' -c fsync=off -c timezone=Asia/Tokyo"
        );
        let client = format!("psql -XAq -F '\t' -P footer=off -h 127.0.0.1 -p {port} -d postgres");
        let writer = format!("{client} -U postgres -v ON_ERROR_STOP=1");
        host.serve_postgres(&line, &writer);
        let database = Database {
            host,
            reader: ("psql", format!("{client} -U reader")),
            writer,
            utc_now: "timezone('utc', now())",
            other_sessions: "SELECT pid FROM pg_stat_activity WHERE client_port > 0 AND pid <> pg_backend_pid()",
            named_locks: "SELECT pid, objid FROM pg_locks WHERE locktype = 'advisory' ORDER BY 1",
            blockers: "SELECT pid, unnest(pg_blocking_pids(pid)) AS blocking_pid FROM pg_stat_activity;",
        };
        database.run(&format!("{SCHEMA} CREATE USER reader IN ROLE pg_read_all_data, pg_read_all_stats;"));
        database
    }

    fn mysql(name: &str) -> Database {
        let (mut host, [port]) = (Host::new(&format!("mysql-{name}")), free_ports());
        let server =
            "mysqld --no-defaults --user=$(id -un) --datadir=$PWD/data --innodb-buffer-pool-size=16M";
        let line = format!(
            "{server} --initialize-insecure && exec {server} --bind-address=127.0.0.1 --port={port} --socket= \
             --mysqlx=OFF --skip-log-bin --secure-file-priv=NULL --default-time-zone=+09:00"
        );
        let client = format!("mysql --no-defaults --unbuffered -h 127.0.0.1 -P {port}");
        host.serve(&line, &format!("{client} -u root -e 'CREATE DATABASE app'"));
        let database = Database {
            host,
            reader: ("mysql", format!("{client} -u reader -D app")),
            writer: format!("{client} -u root -D app"),
            utc_now: "utc_timestamp(3)",
            other_sessions: "SELECT id FROM performance_schema.processlist WHERE user = 'root' AND id <> connection_id()",
            named_locks: "SELECT IS_USED_LOCK('job')",
            blockers: "SELECT waiting_pid AS pid, blocking_pid FROM sys.innodb_lock_waits;",
        };
        database.run(&format!("{SCHEMA} CREATE USER reader; GRANT SELECT, PROCESS ON *.* TO reader;"));
        database
    }

    fn run(&self, statements: &str) -> String {
        self.host.run(&format!("echo \"{statements}\" | {}", self.writer))
    }

    /// Runs statements in a session that stays open.
    fn session(&self, statements: &str) -> Process {
        self.host.client(&format!("exec {}", self.writer), &format!("{statements}; SELECT 'ready';"), "ready")
    }

    /// Returns the sessions that wait for a lock.
    fn waiting(&self) -> BTreeSet<String> {
        column(&self.run(self.blockers), &["pid"]).into_iter().map(str::to_owned).collect()
    }

    /// Starts a session whose statement waits for a lock.
    fn waiter(&self, statement: &str) -> Process {
        let earlier = self.waiting();
        let waiter = self.host.client(
            &format!("exec {}", self.writer),
            &format!("SELECT 'ready';\n{statement};"),
            "ready",
        );
        assert!(wait_until(|| !self.waiting().is_subset(&earlier)));
        waiter
    }

    /// Waits until the server has noticed that its clients were killed, and has run their last statements.
    fn wait_until_sessions_end(&self) {
        assert!(wait_until(|| self.run(self.other_sessions).lines().nth(1).is_none()));
    }

    /// Returns the time after some minutes, in UTC.
    fn in_minutes(&self, minutes: i32) -> String {
        format!("{} + INTERVAL '{minutes}' MINUTE", self.utc_now)
    }
}

/// Returns the values of the first column that has one of these names.
fn column<'a>(result: &'a str, names: &[&str]) -> Vec<&'a str> {
    let mut lines = result.lines().map(|line| Vec::from_iter(line.split('\t')));
    // MySQL prints no header for an empty result.
    let Some(header) = lines.next() else { return Vec::new() };
    let index = header.iter().position(|name| names.contains(&&*name.to_lowercase())).unwrap();
    lines.map(|fields| fields[index]).collect()
}

impl Store for Database {
    fn check(&self, commands: &[String]) -> Vec<String> {
        let (client, with_options) = &self.reader;
        let values = [
            (*client, with_options.as_str()),
            ("NAME", "job"),
            ("KEY", ADVISORY_KEY),
            ("TABLE", OWN_TABLE.table),
            ("CONDITION", "name = 'job'"),
        ];
        let mut outputs = Vec::<String>::new();
        for command in commands {
            let owner = command.contains("PID").then(|| column(&outputs[0], &["pid"]).first().copied());
            let command = filled(command, &[("PID", owner.flatten().unwrap_or("0"))]);
            outputs.push(self.host.run(&filled(&command, &values)));
        }
        outputs
    }

    fn shows(&self, reading: &str, checks: &Checks) -> bool {
        let Checks { first, second, .. } = checks;
        let sessions = |outputs: &[String]| -> Vec<String> {
            let ids = column(outputs.last().unwrap(), &["pid", "id"]);
            ids.into_iter().map(str::to_owned).collect()
        };
        let session_stays = || sessions(second).iter().any(|session| sessions(first).contains(session));
        // Timestamps sort like their text.
        let expiry = |outputs: &[String]| {
            column(&outputs[0], &[SHEDLOCK.expiry, SPRING.expiry, OWN_TABLE.expiry]).concat()
        };
        let was_ahead = || expiry(first) > column(&first[0], &["utc"]).concat();
        let has_owner = || second[0].contains(OWNER);
        let result = second[0].lines().nth(1);
        match reading {
            "the first prints no row" => result.is_none(),
            "the first prints a session" => result.is_some(),
            "it prints NULL" => result == Some("NULL"),
            "it prints a number" => result.is_some_and(|id| id.parse::<u64>().is_ok()),
            "no session stays in the list" => !session_stays(),
            "a session stays in the list" => session_stays(),
            "no row names an owner, and no session stays in the list" => !has_owner() && !session_stays(),
            "the row names an owner, or a session stays in the list" => has_owner() || session_stays(),
            "the second command keeps listing a session, whatever the expiry" => session_stays(),
            // That reading takes precedence over these.
            "there is no row, or its expiry had passed the first time" => !session_stays() && !was_ahead(),
            "the expiry was ahead and stays the same" => {
                !session_stays() && was_ahead() && expiry(first) == expiry(second)
            }
            "the expiry moves forward" => !session_stays() && expiry(first) < expiry(second),
            _ => panic!("unknown reading: {reading}"),
        }
    }

    fn free(&self, command: &str, outputs: &[String], is_current: bool) {
        // A former holder had another session, or had the row before the current one wrote it.
        let value = |output: &str, names: &[&str], former: &'static str| {
            let header = output.lines().next().unwrap_or_default().to_lowercase();
            let has_column = header.split('\t').any(|name| names.contains(&name));
            let current =
                (is_current && has_column).then(|| column(output, names).first().map(ToString::to_string));
            current.flatten().unwrap_or(former.to_owned())
        };
        let (row, mut sessions, time) = (&outputs[0], outputs.last().unwrap().clone(), "2001-01-01 00:00:00");
        let mut session = value(row, &["pid", "is_used_lock('job')"], "999999");
        // The list of a table's writers does not show which has the lock's row, but a waiter does.
        if sessions.contains("xact_start")
            || sessions.contains("trx_started") && command.starts_with("mysql -e \"KILL")
        {
            let (blockers, waiting) = (self.run(self.blockers), self.waiting());
            let root = column(&blockers, &["blocking_pid"]).into_iter().find(|id| !waiting.contains(*id));
            root.filter(|_| is_current).unwrap_or("999999").clone_into(&mut session);
            let is_kept = |line: &&str| line.starts_with("pid") || line.starts_with(&format!("{session}\t"));
            sessions = Vec::from_iter(sessions.lines().filter(is_kept)).join("\n");
        }
        let (client, _) = self.reader;
        let values = [
            (client, self.writer.as_str()),
            ("NAME", "job"),
            ("KEY", if command.contains("INT_LOCK") { "uuid" } else { ADVISORY_KEY }),
            ("TABLE", OWN_TABLE.table),
            ("CONDITION", "name = 'job'"),
            ("OWNER_COLUMN", "owner"),
            ("EXPIRY_COLUMN", OWN_TABLE.expiry),
            ("OWNER", &value(row, &["locked_by", "client_id", "owner"], "worker-0")),
            ("EXPIRY", &value(row, &[SHEDLOCK.expiry, OWN_TABLE.expiry], time)),
            ("CREATED", &value(row, &["created_date"], time)),
            ("START", &value(&sessions, &["xact_start"], time)),
            ("PID", &session),
            ("ID", &session),
        ];
        let ran = self.host.try_run(&filled(command, &values));
        assert!(ran.code == 0 || ran.stderr.contains("Unknown thread id"), "{}", ran.stderr);
    }

    fn contents(&self) -> String {
        let owners =
            "SELECT locked_by FROM shedlock; SELECT client_id FROM INT_LOCK; SELECT owner FROM locks";
        self.run(&format!("{owners}; {};", self.named_locks))
    }
}

/// Stages the causes for a lock that a session takes by name. `refusal` is the result of a release by another session.
fn stage_session_lock(database: &Database, design: &str, [acquire, release, refusal]: [&str; 3]) {
    let observation = Observation::of(design);
    let _idle = database.session(&format!("{acquire}; {release}"));
    observation.assert_finds(database, "stops-competing", "free");

    let holder = database.session(acquire);
    observation.assert_finds(database, "skipped-release", "no-expiry");
    assert_eq!(database.run(release).lines().last(), Some(refusal));
    observation.assert_finds(database, "other-connection", "no-expiry");
    holder.pause();
    observation.assert_finds(database, "host-dies", "no-expiry");
    observation.assert_frees(database, "no-expiry");
    drop(holder);

    let _holder = database.session(&format!("{acquire}; {acquire}; {release}"));
    observation.assert_finds(database, "unbalanced-reentry", "no-expiry");
}

/// Stages the causes for a lock that lasts as long as a transaction.
fn stage_transaction_lock(database: &Database, design: &str, acquire: &str, needs_waiter: bool) {
    let observation = Observation::of(design);
    database.wait_until_sessions_end();
    // An open transaction that only reads must not pass for the owner.
    let _idle = database.session(&format!("BEGIN; {acquire}; COMMIT; BEGIN; SELECT * FROM locks"));
    observation.assert_finds(database, "stops-competing", "free");

    let holder = database.session(&format!("BEGIN; SAVEPOINT nested; {acquire}; RELEASE SAVEPOINT nested"));
    observation.assert_finds(database, "hang", "no-expiry");
    holder.pause();
    observation.assert_finds(database, "host-dies", "no-expiry");
    let _waiters = needs_waiter.then(|| [(); 2].map(|()| database.waiter(acquire)));
    observation.assert_frees(database, "no-expiry");
}

fn stage_row_lock(database: &Database, design: &str) {
    database.run("INSERT INTO locks (name) VALUES ('job');");
    stage_transaction_lock(database, design, "SELECT * FROM locks WHERE name = 'job' FOR UPDATE", true);
}

fn stage_lease(database: &Database, design: &str, Leases { table, values, expiry }: &Leases) {
    let observation = Observation::of(design);
    let row = values.replace("EXPIRY", &database.in_minutes(-1));
    database.run(&format!("DELETE FROM {table}; INSERT INTO {table} VALUES ({row});"));
    let extend = format!("UPDATE {table} SET {expiry} = {}", database.in_minutes(10));
    let refusal = database.host.try_run(&format!("echo \"{extend};\" | {}", database.reader.1)).stderr;
    assert!(refusal.contains("denied"), "{refusal}");
    observation.assert_finds(database, "failing-acquire", "free");

    // The committed row still shows a lease that has expired.
    let stalled = database.session(&format!("BEGIN; {extend}"));
    stalled.pause();
    observation.assert_finds(database, "stalled-transaction", "no-expiry");
    let waiter = database.waiter(&format!("SELECT * FROM {table} FOR UPDATE"));
    observation.assert_frees(database, "no-expiry");
    drop((stalled, waiter));

    let renewals =
        format!("echo \"{extend}; SELECT 'ready';\"; while sleep 0.5; do echo \"{extend};\"; done");
    let holder = database.host.client(&format!("({renewals}) | {}", database.writer), "", "ready");
    assert!(observation.assert_finds(database, "hang", "resets").contains(OWNER));
    drop(holder);
    database.wait_until_sessions_end();
    observation.assert_finds(database, "host-dies", "falls");
    observation.assert_frees(database, "falls");
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_session_and_transaction_locks_show_each_cause() {
    let postgres = Database::postgres("sessions");
    let call = |function: &str| format!("SELECT pg_advisory_{function}({ADVISORY_KEY})");
    // These have the same low half, and must not pass for the owner.
    postgres.run("CREATE DATABASE other;");
    let decoys =
        [format!("\\c other\n{}", call("lock")), format!("SELECT pg_advisory_lock(-1, {ADVISORY_KEY})")];
    let decoys = decoys.map(|statement| postgres.session(&statement));
    let pair = Observation::of("--lock postgres-advisory").commands[0].replace(
        "(classid::bigint << 32 | objid::bigint, objsubid) = (KEY, 1)",
        "(classid::int, objid::int, objsubid) = (-1, KEY, 2)",
    );
    assert_eq!(postgres.check(&[pair])[0].lines().count(), 2);
    stage_session_lock(&postgres, "--lock postgres-advisory", [&call("lock"), &call("unlock"), "f"]);
    drop(decoys);
    stage_transaction_lock(&postgres, "--lock postgres-advisory-xact", &call("xact_lock"), false);
    stage_row_lock(&postgres, "--lock postgres-for-update");
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_mysql_session_and_transaction_locks_show_each_cause() {
    let mysql = Database::mysql("sessions");
    let statements = ["SELECT GET_LOCK('job', -1)", "SELECT RELEASE_LOCK('job')", "0"];
    stage_session_lock(&mysql, "--lock mysql-get-lock", statements);
    stage_row_lock(&mysql, "--lock mysql-for-update");
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_mysql_shows_a_locked_row_with_or_without_the_instrument() {
    let mysql = Database::mysql("instrument");
    mysql.run("INSERT INTO INT_LOCK VALUES ('uuid', 'DEFAULT', 'worker-1', now(), now());");
    let other_table = mysql.session("BEGIN; SELECT * FROM INT_LOCK FOR UPDATE");
    Observation::of("--lock mysql-for-update").assert_finds(&mysql, "stops-competing", "free");
    drop(other_table);
    // This is MariaDB's default.
    mysql.run("UPDATE performance_schema.setup_instruments SET enabled = 'NO' WHERE name LIKE '%/mdl';");
    stage_row_lock(&mysql, "--lock mysql-for-update");
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_holder_that_its_waiters_block_is_spared_and_finishes() {
    let (postgres, observation) =
        (Database::postgres("blocked"), Observation::of("--lock postgres-advisory"));
    let [cancel, terminate] = [0, 1].map(|index| &observation.recoveries[index].command);
    let acquire = format!("SELECT pg_advisory_lock({ADVISORY_KEY})");
    let _holder = postgres.session(&acquire);
    let _waiters = [(); 2].map(|()| postgres.waiter(&acquire));
    let outputs = postgres.check(&observation.commands);
    assert_eq!(column(&outputs[1], &["query"]), [""; 0]);
    postgres.free(cancel, &outputs, true);
    assert_eq!(postgres.waiting().len(), 2);

    // The holder's second connection waits for the snapshots of the waiters.
    let _work = postgres.waiter("CREATE INDEX CONCURRENTLY owners ON locks (owner)");
    let outputs = postgres.check(&observation.commands);
    assert!(outputs[1].contains("CREATE INDEX"), "{outputs:?}");
    postgres.free(terminate, &outputs, true);
    postgres.free(cancel, &outputs, true);
    let built = "SELECT indisvalid FROM pg_index WHERE indexrelid = 'owners'::regclass;";
    assert!(wait_until(|| column(&postgres.run(built), &["indisvalid"]) == ["t"]));
    assert_eq!(postgres.check(&observation.commands)[0], outputs[0]);

    // Waiters that block nothing do not protect a holder.
    let _waiters = [(); 2].map(|()| postgres.waiter(&acquire));
    postgres.free(terminate, &outputs, true);
    assert!(wait_until(|| postgres.check(&observation.commands)[0] != outputs[0]));
}

/// Follows a review's `advice` with the statements `lock` and `unlock`, beside the idle connections of a pool. `everywhere`
/// sets the same timeout for the whole server, which must end such a connection.
fn stage_idle_timeout(
    database: &Database,
    design: &str,
    advice: &str,
    [lock, unlock, everywhere]: [&str; 3],
) {
    let review = crate::support::fencepost(&["review", "--lock", design]).stdout;
    assert!(Vec::from_iter(review.split_whitespace()).join(" ").contains(advice), "{review}");
    let sessions = || database.run(database.other_sessions).lines().skip(1).count();
    let pool = [database.session("SELECT 1"), database.session(&format!("{lock}; {unlock}"))];
    let holder = database.session(lock);
    // The pool has been idle for longer than the holder when that one's session ends, and its lock with it.
    database.run(&format!("{lock}; {unlock};"));
    assert!(wait_until(|| sessions() < 3));
    std::thread::sleep(std::time::Duration::from_secs(1));
    assert_eq!(sessions(), 2);
    drop((pool, holder));
    database.wait_until_sessions_end();

    database.run(everywhere);
    let _pooled = database.session("SELECT 1");
    database.wait_until_sessions_end();
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_idle_timeouts_as_advised_spare_a_connection_pool() {
    let everywhere = "ALTER DATABASE postgres SET idle_session_timeout = '2s';";
    let database = Database::postgres("idle-session");
    // These are advised for the whole server.
    database.run(
        "ALTER SYSTEM SET tcp_keepalives_idle = '1s'; ALTER SYSTEM SET tcp_user_timeout = '1s'; \
         ALTER SYSTEM SET synchronous_commit = on; SELECT pg_reload_conf();",
    );
    let lock = "SET idle_session_timeout = '2s'; SET idle_in_transaction_session_timeout = '2s'; SELECT pg_advisory_lock(1)";
    let unlock =
        "SELECT pg_advisory_unlock(1); RESET idle_session_timeout; RESET idle_in_transaction_session_timeout";
    let advice = "in the lock's session (reset on unlock)";
    stage_idle_timeout(&database, "postgres-advisory", advice, [lock, unlock, everywhere]);

    let lock = "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '2s'; SELECT pg_advisory_xact_lock(1)";
    let (database, advice) =
        (Database::postgres("idle-transaction"), "with SET LOCAL in the lock's transaction");
    stage_idle_timeout(&database, "postgres-advisory-xact", advice, [lock, "COMMIT", everywhere]);
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_mysql_idle_timeout_as_advised_spares_a_connection_pool() {
    let database = Database::mysql("idle-session");
    database.run("SET GLOBAL innodb_flush_log_at_trx_commit = 1;");
    let lock = "SET SESSION wait_timeout = 2; SELECT GET_LOCK('job', -1)";
    let unlock = "SELECT RELEASE_LOCK('job'); SET SESSION wait_timeout = DEFAULT";
    let advice = "in the lock's session (reset on unlock)";
    stage_idle_timeout(&database, "mysql-get-lock", advice, [lock, unlock, "SET GLOBAL wait_timeout = 2;"]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_lease_rows_show_each_cause() {
    let postgres = Database::postgres("leases");
    stage_lease(&postgres, "--library shedlock-jdbc-db-time --set renew=on", &SHEDLOCK);
    stage_lease(&postgres, "--library spring-jdbc --set renew=on", &SPRING);
    stage_lease(&postgres, "--lock postgres-lease", &OWN_TABLE);
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_mysql_lease_rows_show_each_cause() {
    let mysql = Database::mysql("leases");
    stage_lease(&mysql, "--library shedlock-jdbc-db-time --set renew=on --set deployment=mysql", &SHEDLOCK);
    stage_lease(&mysql, "--library spring-jdbc --set renew=on --set deployment=mysql", &SPRING);
    stage_lease(&mysql, "--lock mysql-lease", &OWN_TABLE);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_lease_row_stays_locked_if_a_host_dies_before_its_commit() {
    let postgres = Database::postgres("uncommitted");
    let row = SHEDLOCK.values.replace("EXPIRY", &postgres.in_minutes(10));
    let client = postgres.session(&format!("BEGIN; INSERT INTO shedlock VALUES ({row})"));
    client.pause();
    Observation::of("--library shedlock-jdbc-db-time").assert_finds(&postgres, "host-dies", "no-expiry");
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_flag_row_shows_each_cause() {
    let (postgres, observation) = (Database::postgres("flag"), Observation::of("--lock postgres-flag"));
    postgres.run("INSERT INTO locks (name) VALUES ('job');");
    observation.assert_finds(&postgres, "stops-competing", "free");
    drop(postgres.session(&format!("UPDATE locks SET owner = '{OWNER}'")));
    observation.assert_finds(&postgres, "host-dies", "no-expiry");
    observation.assert_frees(&postgres, "no-expiry");
}
