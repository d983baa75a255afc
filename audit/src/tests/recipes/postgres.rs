//! The PostgreSQL recipes. `psql` substitutes their parameters, so the statements run as they are written.

use std::io::{self, BufRead, BufReader, PipeWriter, Write};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_servers::process::{Process, START_TIMEOUT, eventually, find, search_path};
use fencepost_servers::server::{Cluster, Kind, system};

use super::explore::{Anomaly, Case, anomaly, assert_safe};
use super::{Procedure, Reply, Store, Values, file, requests, start, values};

const READ_COMMITTED: &str = "read committed";
const REPEATABLE_READ: &str = "repeatable read";

/// One `psql` process.
struct Session {
    process: Process,
    input: PipeWriter,
    /// The output of each request: its values as `name|value`, and then its status.
    responses: Receiver<Vec<String>>,
    /// Whether the outstanding request has a row count.
    is_counted: bool,
    pid: i64,
}

impl Session {
    fn open(cluster: &Cluster) -> Self {
        let mut psql = system::isolated(&find("psql", &search_path(), "apt install postgresql").unwrap());
        psql.args(["-XAqtwx", &cluster.system.url(cluster.nodes[0].port())]);
        let ((stdin, input), (output, stdout)) = (io::pipe().unwrap(), io::pipe().unwrap());
        let process = Process::spawn("psql", psql, Some((stdin.into(), stdout.into()))).unwrap();
        let (sender, responses) = mpsc::channel();
        thread::spawn(move || {
            let mut lines = Vec::new();
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let is_last = line.starts_with("status ");
                lines.push(line);
                if is_last && sender.send(std::mem::take(&mut lines)).is_err() {
                    return;
                }
            }
        });
        let mut session = Self { process, input, responses, is_counted: false, pid: 0 };
        session.pid = session.value("SELECT pg_backend_pid() AS value;");
        session
    }

    fn send(&mut self, request: &str, parameters: &Values) {
        let mut text = "\\set LAST_ERROR_SQLSTATE 00000\n".to_owned();
        for (name, value) in parameters {
            let quotes = if name == "debit" { "'''" } else { "" };
            text += &format!("\\set {name} {quotes}{value}{quotes}\n");
        }
        text += &format!("{request}\n\\echo status :LAST_ERROR_SQLSTATE :ROW_COUNT\n");
        self.input.write_all(text.as_bytes()).unwrap();
        self.is_counted = !["COMMIT;", "ROLLBACK;"].contains(&request);
    }

    /// Returns `None` if there is no response within `timeout`.
    fn receive(&mut self, timeout: Duration) -> Option<Reply> {
        let mut lines = match self.responses.recv_timeout(timeout) {
            Err(RecvTimeoutError::Timeout) => return None,
            result => result.unwrap_or_else(|_| panic!("{:?}", self.process.fail("exited"))),
        };
        let value = |line: &String| {
            let (name, text) = line.split_once('|')?;
            Some((name.to_owned(), text.parse().unwrap_or(i64::from(text == "t"))))
        };
        Some(match Vec::from_iter(lines.pop().unwrap().split(' '))[1..] {
            ["00000", "0"] if self.is_counted => Reply::Nothing,
            ["00000", _] => Reply::Values(lines.iter().filter_map(value).collect()),
            ["40001", _] => Reply::Conflict,
            _ => panic!("{:?}", self.process.fail("reported an error")),
        })
    }

    fn call(&mut self, request: &str, parameters: &Values) -> Reply {
        self.send(request, parameters);
        self.receive(START_TIMEOUT).expect("a response")
    }

    /// Returns the column `value` of a query.
    fn value(&mut self, query: &str) -> i64 {
        match self.call(query, &Values::new()) {
            Reply::Values(values) => values["value"],
            other => panic!("{query} returned {other:?}"),
        }
    }
}

struct Postgres {
    writers: [Session; 3],
    observer: Session,
    _cluster: Cluster,
}

impl Postgres {
    fn start() -> Self {
        let cluster = start(Kind::Postgres);
        Self {
            writers: [(); 3].map(|()| Session::open(&cluster)),
            observer: Session::open(&cluster),
            _cluster: cluster,
        }
    }

    /// Creates a procedure's tables, and sets the writers' default isolation level.
    fn prepare(&mut self, procedure: &Procedure, isolation: &str) -> &mut Self {
        let accounts = "DROP TABLE IF EXISTS debits, accounts; \
                        CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL);";
        self.observer.call(&format!("{accounts}\n{}", procedure.schema.concat()), &Values::new());
        for writer in &mut self.writers {
            writer.call(&format!("SET default_transaction_isolation = '{isolation}';"), &Values::new());
        }
        self
    }

    /// Tests a procedure at both isolation levels, and that it met the waits and conflicts that it should.
    fn assert_safe(&mut self, procedure: &Procedure) {
        for isolation in [READ_COMMITTED, REPEATABLE_READ] {
            let coverage = assert_safe(self.prepare(procedure, isolation), procedure);
            let has_snapshots =
                isolation == REPEATABLE_READ && !procedure.requests[0].contains("READ COMMITTED");
            assert_eq!(coverage.waits > 0, procedure.has_transactions());
            assert_eq!(coverage.conflicts > 0, procedure.has_transactions() && has_snapshots);
        }
    }

    /// Tests a fence's statements on their own, in a transaction per file, and all in one transaction.
    fn assert_fence_is_safe(&mut self, recipe: &Procedure) {
        self.assert_safe(recipe);
        let (reads, write) = recipe.requests.split_at(recipe.requests.len() - 1);
        let transactions = |groups: &[&[String]]| {
            let text = groups.iter().map(|group| format!("BEGIN;\n{}\nCOMMIT;\n", group.join("\n")));
            Procedure { requests: requests(&text.collect::<String>()), ..recipe.clone() }
        };
        self.assert_safe(&transactions(&[&recipe.requests]));
        if !reads.is_empty() {
            self.assert_safe(&transactions(&[reads, write]));
        }
    }

    /// Tests a control. Its `debits` table has no key, which would turn some anomalies into errors.
    #[track_caller]
    fn assert_shows(&mut self, expected: Anomaly, control: &Procedure, cases: &[Case]) {
        let control = control.edited("id text PRIMARY KEY", "id text");
        assert_eq!(anomaly(self.prepare(&control, READ_COMMITTED), &control, cases), Some(expected));
    }
}

impl Store for Postgres {
    fn reset(&mut self, balance: i64) {
        let sql =
            format!("DELETE FROM debits; DELETE FROM accounts; INSERT INTO accounts VALUES (42, {balance});");
        self.observer.call(&sql, &Values::new());
    }

    fn balance(&mut self) -> i64 {
        self.observer.value("SELECT balance AS value FROM accounts;")
    }

    fn send(&mut self, connection: usize, request: &str, parameters: &Values) {
        self.writers[connection].send(request, parameters);
    }

    fn receive(&mut self, connection: usize) -> Option<Reply> {
        // Only another writer counts. A wait for a background process, such as autovacuum, ends by itself.
        let pids = self.writers.each_ref().map(|writer| writer.pid);
        let (writer, start) = (&mut self.writers[connection], Instant::now());
        let blockers = format!("SELECT pg_blocking_pids({}) && ARRAY{pids:?} AS value;", writer.pid);
        loop {
            let reply = writer.receive(Duration::from_millis(2));
            if reply.is_some() || self.observer.value(&blockers) > 0 {
                return reply;
            }
            assert!(start.elapsed() < START_TIMEOUT, "no response");
        }
    }
}

fn procedure(schema: &[&str], steps: &[&str]) -> Procedure {
    let read = |name: &&str| file(&format!("postgres/{name}.sql"));
    let schema = schema.iter().chain(&["debits"]).map(read).collect();
    Procedure::new(schema, requests(&steps.iter().map(read).collect::<String>()))
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_version_check_applies_each_debit_once() {
    let recipe = procedure(&["version-schema"], &["version-read", "version-write"]);
    let mut server = Postgres::start();
    server.assert_fence_is_safe(&recipe);
    server.assert_shows(Anomaly::Lost, &recipe.edited(" AND version = :version", ""), &[Case::OVERLAP]);
    server.assert_shows(Anomaly::Doubled, &recipe.retrying_blindly(), &Case::TWO_DEBITS.timeouts(&recipe));
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_fencing_token_applies_each_debit_once() {
    const CONDITION: &str = " AND (token, attempt) = (:token, :attempt)";
    let recipe = procedure(&["token-schema"], &["token-read", "token-write"]);
    let mut server = Postgres::start();
    server.assert_fence_is_safe(&recipe);
    server.assert_shows(Anomaly::Lost, &recipe.edited(CONDITION, ""), &[Case::OVERLAP]);
    let write_only = recipe
        .edited(&recipe.requests[0], "SELECT balance FROM accounts WHERE id = :account;")
        .edited("SET balance", "SET token = :token, balance")
        .edited(CONDITION, " AND token <= :token");
    server.assert_shows(Anomaly::Lost, &write_only, &[Case::OVERLAP]);
    server.assert_shows(Anomaly::Lost, &recipe.edited(") < (", ") <= ("), &[Case::SAME_TOKEN]);
    let timeouts = Case::TWO_DEBITS.timeouts(&recipe);
    server.assert_shows(Anomaly::Lost, &recipe.edited(CONDITION, " AND token = :token"), &timeouts);
    server.assert_shows(Anomaly::Doubled, &recipe.retrying_blindly(), &timeouts);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_unique_key_applies_each_debit_once() {
    let recipe = Procedure { is_idempotent: true, ..procedure(&[], &["key-write"]) };
    let mut server = Postgres::start();
    server.assert_fence_is_safe(&recipe);
    let unchecked = recipe.edited("ON CONFLICT (id) DO NOTHING", "");
    server.assert_shows(Anomaly::Doubled, &unchecked, &[Case::SAME_DEBIT]);
    server.assert_shows(Anomaly::Doubled, &unchecked, &Case::TWO_DEBITS.timeouts(&recipe));
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_locks_in_the_writing_transaction_apply_each_debit_once() {
    let mut server = Postgres::start();
    for (read, lock) in [("row-lock-read", " FOR UPDATE"), ("advisory-lock-read", "pg_advisory_xact_lock")] {
        let recipe = procedure(&[], &[read, "lock-write"]);
        server.assert_safe(&recipe);
        server.assert_shows(Anomaly::Lost, &recipe.edited(lock, ""), &[Case::OVERLAP]);
        server.assert_shows(
            Anomaly::Doubled,
            &recipe.retrying_blindly(),
            &Case::TWO_DEBITS.timeouts(&recipe),
        );
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_idle_timeout_frees_the_lock_and_discards_the_paused_holders_write() {
    let debit = |amount| values([("account", 42), ("debit", amount), ("balance", 100 - amount)]);
    for read in ["row-lock-read", "advisory-lock-read"] {
        let recipe = procedure(&[], &[read, "lock-write"]);
        let mut server = Postgres::start();
        server.prepare(&recipe, READ_COMMITTED).reset(100);
        let [paused, next, _] = &mut server.writers;
        let impatient = recipe.edited("'30s'", "'1s'");
        let (commit, work) = impatient.requests.split_last().unwrap();
        paused.call(&work.join("\n"), &debit(1));
        next.call(&recipe.requests.join("\n"), &debit(10));
        paused.send(commit, &debit(1));
        eventually("a closed connection", || paused.process.reap().is_some());
        assert_eq!(server.balance(), 90);
    }
}
