//! The decoding of PostgreSQL connections, and the locks and rows that are read from a real server.

use super::client::Client;
use super::decoder::statements;
use super::*;
use crate::server::{self, Cluster, Config};
use crate::wire::capture::{chunks, decode, transcript};
use crate::wire::sql::Kind;

fn offline() -> Postgres {
    Postgres::new([].into_iter(), "", None)
}

#[test]
fn psycopgs_queries_transactions_pipelines_and_errors_are_paired() {
    let expected = [
        "Chatter: SET lock_timeout = 100 -> SET",
        "Chatter: SELECT 1 -> 1 (SELECT 1)",
        "Chatter: BEGIN -> BEGIN",
        "Chatter: CREATE TABLE leases (name text PRIMARY KEY, owner text) -> CREATE TABLE",
        "Chatter: COMMIT -> COMMIT",
        "Chatter: Sync -> ready",
        "MayBlock: SELECT pg_try_advisory_lock(hashtext('a')) -> t (SELECT 1)",
        "MayBlock: SELECT pg_try_advisory_lock(hashtext('b')) -> t (SELECT 1)",
        "Immediate: SELECT 1 -> 1 (SELECT 1)",
        "Chatter: BEGIN -> BEGIN",
        "MayBlock: INSERT INTO leases VALUES ('a', 'me') -> INSERT 0 1",
        "Immediate: COMMIT -> COMMIT",
        "MayBlock: INSERT INTO leases VALUES ('a', 'you') -> ERROR: duplicate key value violates unique constraint \"leases_pkey\"",
        "MayBlock: UPDATE leases SET owner = NULL; DELETE FROM leases RETURNING name -> UPDATE 1; a (DELETE 1)",
        "MayBlock: COPY leases FROM STDIN -> COPY 1",
        "Chatter: SET idle_session_timeout = 50 -> SET",
        "MayBlock: SELECT pg_terminate_backend(pg_backend_pid()), pg_advisory_unlock_all() -> FATAL: terminating connection due to administrator command",
    ];
    assert_eq!(transcript(&offline(), &chunks(include_str!("psycopg.capture"))), expected);
}

#[test]
fn asyncpgs_statement_is_followed_from_its_preparation() {
    let chunks = chunks(include_str!("asyncpg.capture"));
    assert_eq!(
        transcript(&offline(), &chunks),
        [7, -8].map(|key| format!("MayBlock: SELECT pg_try_advisory_lock({key}) -> t (first rows)"))
    );
    let (requests, _) = decode(&offline(), &chunks, |chunk| vec![chunk]);
    assert_eq!(requests[0].signature, requests[1].signature);
}

#[test]
fn a_flush_ends_a_request_and_an_error_skips_the_rest_of_its_pipeline() {
    let message = |kind: u8, body: &str| {
        [&[kind][..], &(body.len() as u32 + 4).to_be_bytes(), body.as_bytes()].concat()
    };
    let flushed = |sql: &str| {
        let parse = message(b'P', &format!("\0{sql}\0\0\0"));
        (
            true,
            [parse, message(b'B', &"\0".repeat(8)), message(b'E', &"\0".repeat(5)), message(b'H', "")]
                .concat(),
        )
    };
    let mut pipeline = chunks(include_str!("asyncpg.capture"));
    pipeline.extend([
        flushed("DELETE FROM a"),
        (false, message(b'C', "DELETE 1\0")),
        flushed("DELETE FROM b"),
        flushed("DELETE FROM c"),
        (false, message(b'E', "SERROR\0Mno b\0\0")),
        (true, message(b'S', "")),
        (false, message(b'Z', "I")),
    ]);
    let expected = [
        "MayBlock: DELETE FROM a -> DELETE 1",
        "MayBlock: DELETE FROM b -> ERROR: no b",
        "MayBlock: DELETE FROM c -> skipped",
        "Immediate: Sync -> ready",
    ];
    assert_eq!(transcript(&offline(), &pipeline)[2..], expected);
}

#[test]
fn nothing_is_decoded_after_encryption_starts_or_bytes_are_malformed() {
    let recorded = chunks(include_str!("asyncpg.capture"));
    assert_eq!(recorded[1], (false, b"N".to_vec()));
    for (index, bytes) in [(1, &b"S"[..]), (2, b"\0\0\0\x01"), (2, b"GET / HTTP/1.1\r\n")] {
        let mut chunks = recorded.clone();
        chunks[index].1 = bytes.to_vec();
        assert_eq!(transcript(&offline(), &chunks), [""; 0]);
    }
}

#[test]
fn a_signature_has_no_literal_or_comment() {
    for literal in [
        "1",
        " -15",
        "2.5e3",
        "'a;''b'",
        r"E'\';'",
        "$$a;'$$",
        "$x$ $$ $x$",
        "NULL",
        "/* ; */ 'é'",
        "-- a\n.5",
    ] {
        let found = statements(&format!("SELECT f2({literal}, \"a;1\");"), &[]);
        let signatures: Vec<_> = found.iter().map(|statement| statement.signature.as_str()).collect();
        assert_eq!(signatures, ["SELECT f2 ( ? , \"a;1\" )"], "{literal}");
    }
}

#[test]
fn unterminated_sql_is_one_statement() {
    for sql in
        ["SELECT 'a;", "SELECT E'\\", "SELECT $a$;", "SELECT \"é;", "SELECT /* ;", "SELECT $", "SELECT $0"]
    {
        assert_eq!(statements(sql, &[]).len(), 1, "{sql}");
    }
}

#[test]
fn only_statements_that_cannot_concern_a_lock_are_setup() {
    for (sql, kind) in [
        ("show transaction_read_only", Kind::Setup),
        ("select pg_catalog.version()", Kind::Setup),
        ("SELECT oid FROM pg_catalog.pg_type t JOIN pg_namespace n ON true", Kind::Setup),
        ("SELECT 1 FROM information_schema.tables", Kind::Setup),
        ("SELECT 1 AS alive", Kind::Ping),
        ("-- ping", Kind::Ping),
        ("START TRANSACTION", Kind::Begin),
        ("ROLLBACK", Kind::End),
        ("ROLLBACK TO SAVEPOINT a", Kind::Work),
        ("DISCARD ALL", Kind::Work),
        ("SELECT now()", Kind::Work),
        ("SELECT version FROM leases", Kind::Work),
        ("SELECT 1 FROM leases WHERE owner = pg_backend_pid()", Kind::Work),
        ("SELECT 1 FROM pg_locks WHERE pid = pg_backend_pid()", Kind::Work),
        ("SELECT pg_catalog.pg_advisory_lock(oid::int) FROM pg_class", Kind::Work),
        ("SELECT take_lease(current_schema())", Kind::Work),
    ] {
        assert_eq!(statements(sql, &[])[0].kind, kind, "{sql}");
    }
}

struct Server {
    cluster: Cluster,
    wire: Postgres,
    port: u16,
    password: String,
}

impl Server {
    fn start(lock: Option<&str>) -> Self {
        let cluster = Cluster::start(&Config::new(server::Kind::Postgres, 1)).unwrap();
        let url = cluster.endpoints(0).remove(0);
        let parts: Vec<_> = url.split([':', '@', '/']).collect();
        let (password, port) = (parts[4].to_owned(), parts[6].parse().unwrap());
        Self { wire: Postgres::new([port].into_iter(), &password, lock), cluster, port, password }
    }

    fn session(&self) -> impl FnMut(&str) + use<> {
        let mut client = Client::connect(self.port, &self.password).unwrap();
        move |sql| assert!(client.query(sql).is_ok(), "{sql}")
    }

    /// Returns each record as `name = value`, without the process of a session's record.
    fn state(&self) -> Vec<String> {
        let show = |(name, record): (String, crate::wire::Record)| {
            assert_eq!(name.contains(" of backend "), record.session.is_some());
            format!("{} = {}", name.split(" of backend ").next().unwrap(), record.value)
        };
        self.wire.read(0).unwrap().into_iter().map(show).collect()
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_shows_advisory_row_and_table_locks_without_waiting_for_them() {
    let server = Server::start(None);
    let mut run = server.session();
    run("SELECT pg_advisory_lock(-5), pg_advisory_lock_shared(1, -2)");
    assert_eq!(server.state(), ["advisory lock (1, -2) = ShareLock", "advisory lock -5 = ExclusiveLock"]);
    run("SELECT pg_advisory_unlock_all(); CREATE TABLE public.\"L\" (t int, name text PRIMARY KEY)");
    run("INSERT INTO public.\"L\" VALUES (1, 'a')");
    let row = "\"L\" row a = (1,a)";
    run("BEGIN; SELECT FROM public.\"L\" FOR UPDATE");
    assert_eq!(server.state(), [row, "lock on \"L\" row a = RowLock"]);
    run("COMMIT");
    assert_eq!(server.state(), [row]);
    run("BEGIN; LOCK public.\"L\"; UPDATE public.\"L\" SET t = 2");
    assert_eq!(server.state(), [row, "lock on table L = AccessExclusiveLock"]);
    run("COMMIT");
    server.cluster.kill(0);
    assert_eq!(server.wire.read(0), None);
    server.cluster.restart(0).unwrap();
    assert_eq!(server.state(), ["\"L\" row a = (2,a)"]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_postgres_rows_keep_their_names_when_they_are_updated() {
    let server = Server::start(Some("job"));
    let mut run = server.session();
    run("SET search_path = public; CREATE TABLE bare (owner text, name text)");
    run(
        "CREATE TABLE keyed (owner text, name text UNIQUE); INSERT INTO keyed VALUES ('a', 'job'), ('a', 'other')",
    );
    run("INSERT INTO bare VALUES ('a', 'job1'), ('a', 'job2')");
    assert_eq!(
        server.state(),
        ["bare row #1 = (a,job1)", "bare row #2 = (a,job2)", "keyed row #3 = (a,job)"]
    );
    run("UPDATE bare SET owner = 'b'; ALTER TABLE keyed ALTER name SET NOT NULL");
    assert_eq!(
        server.state(),
        ["bare row #1 = (b,job1)", "bare row #2 = (b,job2)", "keyed row job = (a,job)"]
    );
    server.wire.remove(0, "bare row #1");
    run("DROP TABLE keyed");
    assert_eq!(server.state(), ["bare row #2 = (b,job2)"]);
}
