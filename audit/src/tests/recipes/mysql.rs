//! The MySQL recipes. Their parameters are substituted as text, as most drivers do.

use std::time::{Duration, Instant};

use fencepost_servers::process::START_TIMEOUT;
use fencepost_servers::server::{Cluster, Kind};
use fencepost_servers::wire::mysql::{Client, Failure};

use super::explore::{Anomaly, Case, anomaly, assert_safe};
use super::{Procedure, Reply, Store, Values, file, requests, start, values};
use crate::tests::mysql::{connect, number};

const DEFAULTS: &str = "autocommit = 1";
/// The server's default and that of Python's drivers. The recipes set their own isolation level.
const SETTINGS: [&str; 2] = [DEFAULTS, "autocommit = 0"];
const DUPLICATE_ENTRY: u64 = 1062;
const LOCK_WAIT_TIMEOUT: u64 = 1205;
const DEADLOCK: u64 = 1213;

struct Writer {
    client: Client,
    thread: i64,
    /// Whether the outstanding request has a row count.
    is_counted: bool,
}

struct Mysql {
    writers: [Writer; 3],
    observer: Client,
    _cluster: Cluster,
}

impl Mysql {
    fn start() -> Self {
        let cluster = start(Kind::Mysql);
        let writers = [(); 3].map(|()| {
            let mut client = connect(&cluster);
            Writer { thread: number(&mut client, "SELECT PS_CURRENT_THREAD_ID()"), client, is_counted: false }
        });
        Self { writers, observer: connect(&cluster), _cluster: cluster }
    }

    /// Creates a procedure's tables, and applies settings to the writers.
    fn prepare(&mut self, procedure: &Procedure, settings: &str) -> &mut Self {
        for writer in &mut self.writers {
            writer.client.query(&format!("ROLLBACK; SET {settings}")).unwrap();
        }
        let accounts = "DROP TABLE IF EXISTS debits, accounts; \
                        CREATE TABLE accounts (id BIGINT PRIMARY KEY, balance BIGINT NOT NULL);";
        self.observer.query(&format!("{accounts}\n{}", procedure.schema.concat())).unwrap();
        self
    }

    fn assert_safe(&mut self, recipe: &Procedure) {
        for settings in SETTINGS {
            assert!(assert_safe(self.prepare(recipe, settings), recipe).waits > 0);
        }
    }

    /// Tests a control. Its `debits` table has no key, which would turn some anomalies into errors.
    #[track_caller]
    fn assert_shows(&mut self, expected: Anomaly, control: &Procedure, cases: &[Case]) {
        let control = control.edited("(256) PRIMARY KEY", "(256)");
        assert_eq!(anomaly(self.prepare(&control, DEFAULTS), &control, cases), Some(expected));
    }
}

impl Store for Mysql {
    fn reset(&mut self, balance: i64) {
        let account = format!("INSERT INTO accounts (id, balance) VALUES (42, {balance})");
        self.observer.query(&format!("DELETE FROM debits; DELETE FROM accounts; {account}")).unwrap();
    }

    fn balance(&mut self) -> i64 {
        number(&mut self.observer, "SELECT balance FROM accounts")
    }

    fn send(&mut self, connection: usize, request: &str, parameters: &Values) {
        let writer = &mut self.writers[connection];
        // Only the last statement can wait, and the response to an earlier one would hide that.
        let (start, last) = request.rsplit_once(";\n").unwrap_or(("", request));
        if !start.is_empty() {
            writer.client.query(start).unwrap();
        }
        writer.client.send(bind(last, parameters)).unwrap();
        writer.is_counted = !["COMMIT;", "ROLLBACK;"].iter().any(|end| request.ends_with(end));
    }

    fn receive(&mut self, connection: usize) -> Option<Reply> {
        let (writer, start) = (&mut self.writers[connection], Instant::now());
        let waits = format!(
            "SELECT COUNT(*) FROM performance_schema.data_lock_waits WHERE requesting_thread_id = {}",
            writer.thread
        );
        while !has_data(&writer.client) {
            if number(&mut self.observer, &waits) > 0 {
                return None;
            }
            assert!(start.elapsed() < START_TIMEOUT, "no response");
        }
        Some(match writer.client.receive() {
            Ok(table) if writer.is_counted && table.affected == Some(0) => Reply::Nothing,
            Ok(table) => {
                let named = table.columns.iter().zip(table.rows.concat());
                let named = named.filter(|(_, value)| value != "NULL");
                Reply::Values(
                    named.map(|(column, value)| (column.name.clone(), value.parse().unwrap())).collect(),
                )
            }
            Err(Failure::Refused(DUPLICATE_ENTRY, _)) => Reply::Duplicate,
            Err(Failure::Refused(DEADLOCK, _)) => Reply::Conflict,
            Err(failure) => panic!("{failure:?}"),
        })
    }
}

fn has_data(client: &Client) -> bool {
    client.stream.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
    let has_data = client.stream.peek(&mut [0]).is_ok();
    client.stream.set_read_timeout(Some(START_TIMEOUT)).unwrap();
    has_data
}

fn bind(request: &str, parameters: &Values) -> String {
    parameters.iter().fold(request.to_owned(), |sql, (name, value)| {
        let quote = if name == "debit" { "'" } else { "" };
        sql.replace(&format!(":{name}"), &format!("{quote}{value}{quote}"))
    })
}

fn procedure(schema: &[&str], steps: &[&str]) -> Procedure {
    let read = |name: &&str| file(&format!("mysql/{name}.sql"));
    let schema = schema.iter().chain(&["debits"]).map(read).collect();
    Procedure::new(schema, requests(&steps.iter().map(read).collect::<String>()))
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_version_check_applies_each_debit_once() {
    let recipe = procedure(&["version-schema"], &["version-read", "version-write"]);
    let mut server = Mysql::start();
    server.assert_safe(&recipe);
    server.assert_shows(Anomaly::Lost, &recipe.edited(" AND version = :version", ""), &[Case::OVERLAP]);
    server.assert_shows(Anomaly::Doubled, &recipe.retrying_blindly(), &Case::TWO_DEBITS.timeouts(&recipe));
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_fencing_token_applies_each_debit_once() {
    const CONDITION: &str = " AND token = :token AND attempt = :attempt";
    let recipe = procedure(&["token-schema"], &["token-read", "token-write"]);
    let mut server = Mysql::start();
    server.assert_safe(&recipe);
    server.assert_shows(Anomaly::Lost, &recipe.edited(CONDITION, ""), &[Case::OVERLAP]);
    server.assert_shows(Anomaly::Lost, &recipe.edited(") < (", ") <= ("), &[Case::SAME_TOKEN]);
    let timeouts = Case::TWO_DEBITS.timeouts(&recipe);
    server.assert_shows(Anomaly::Doubled, &recipe.retrying_blindly(), &timeouts);
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_unique_key_applies_each_debit_once() {
    let recipe = Procedure { is_idempotent: true, ..procedure(&[], &["key-write"]) };
    let mut server = Mysql::start();
    server.assert_safe(&recipe);
    server.assert_shows(Anomaly::Doubled, &recipe, &[Case::SAME_DEBIT]);
    server.assert_shows(Anomaly::Doubled, &recipe, &Case::TWO_DEBITS.timeouts(&recipe));
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_row_lock_applies_each_debit_once() {
    // The timeout has a test of its own. Here it would close a connection that some cases leave idle.
    let recipe =
        procedure(&[], &["row-lock-read", "lock-write"]).edited("wait_timeout = 30", "wait_timeout = 3000");
    let mut server = Mysql::start();
    server.assert_safe(&recipe);
    server.assert_shows(Anomaly::Lost, &recipe.edited(" FOR UPDATE", ""), &[Case::OVERLAP]);
    server.assert_shows(Anomaly::Doubled, &recipe.retrying_blindly(), &Case::TWO_DEBITS.timeouts(&recipe));
    let early_read = recipe.edited("START TRANSACTION;", "START TRANSACTION WITH CONSISTENT SNAPSHOT;");
    server.assert_shows(Anomaly::Doubled, &early_read, &[Case::SAME_DEBIT]);
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_wait_timeout_frees_the_row_and_discards_the_paused_holders_write() {
    let debit = |amount| values([("account", 42), ("debit", amount), ("balance", 100 - amount)]);
    let recipe = procedure(&[], &["row-lock-read", "lock-write"]);
    let mut server = Mysql::start();
    server.prepare(&recipe, DEFAULTS).reset(100);
    let [paused, next, _] = &mut server.writers;
    let impatient = recipe.edited("wait_timeout = 30", "wait_timeout = 1");
    let (commit, work) = impatient.requests.split_last().unwrap();
    paused.client.query(&bind(&work.join("\n"), &debit(1))).unwrap();
    next.client.query(&bind(&recipe.requests.join("\n"), &debit(10))).unwrap();
    assert!(paused.client.query(commit).is_err());
    assert_eq!(server.balance(), 90);
}

/// This is why each recipe says to roll back after any error.
#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_commit_after_a_lock_wait_timeout_applies_a_debit_without_recording_it() {
    let debit = values([("account", 42), ("debit", 1), ("balance", 99), ("version", 0)]);
    let mut server = Mysql::start();
    let recipe = procedure(&["version-schema"], &["version-write"]);
    server.prepare(&recipe, "innodb_lock_wait_timeout = 1").reset(100);
    let [blocker, writer, _] = &mut server.writers;
    blocker.client.query("BEGIN; SELECT * FROM debits FOR UPDATE").unwrap();
    let errors =
        recipe.requests.iter().filter_map(|request| writer.client.query(&bind(request, &debit)).err());
    assert!(matches!(Vec::from_iter(errors)[..], [Failure::Refused(LOCK_WAIT_TIMEOUT, _)]));
    assert_eq!((number(&mut server.observer, "SELECT COUNT(*) FROM debits"), server.balance()), (0, 99));
}
