//! The decoding of recorded MySQL connections, and the locks that are read from a real server.

use super::*;
use crate::server::{self, Cluster, Config};
use crate::wire::capture::{chunks, decode, transcript};
use crate::wire::sql::{Dialect, Kind, statements};

fn offline() -> Mysql {
    Mysql::new(0, "", None)
}

#[test]
fn pymysqls_queries_transactions_and_errors_are_paired() {
    let expected = [
        "Chatter: SET NAMES utf8mb4 -> OK, 0 rows",
        "Chatter: SET AUTOCOMMIT = 0 -> OK, 0 rows",
        "Chatter: COM_PING -> OK, 0 rows",
        "Chatter: CREATE TABLE leases (name VARCHAR(9) PRIMARY KEY, owner TEXT, at DATETIME) -> OK, 0 rows",
        "MayBlock: SELECT GET_LOCK('a', 0) -> 1 (1 row)",
        "Immediate: COM_PING -> OK, 0 rows",
        "MayBlock: INSERT INTO leases VALUES ('a', 'me', NULL) -> OK, 1 row",
        "Immediate: COMMIT -> OK, 0 rows",
        "MayBlock: INSERT INTO leases VALUES ('a', 'you', NULL) -> ERROR 1062: Duplicate entry 'a' for key 'leases.PRIMARY'",
        "MayBlock: UPDATE leases SET owner = NULL; SELECT owner FROM leases -> OK, 1 row; NULL (1 row)",
        "Immediate: SET AUTOCOMMIT = 1 -> OK, 0 rows",
        "Chatter: SET wait_timeout = 1 -> OK, 0 rows",
    ];
    assert_eq!(transcript(&offline(), &chunks(include_str!("pymysql.capture"))), expected);
}

#[test]
fn prepared_statements_and_query_attributes_are_followed() {
    let mut lines = transcript(&offline(), &chunks(include_str!("connector.capture")));
    assert!(lines.iter().all(|line| !line.ends_with("-> ")), "{lines:#?}");
    lines.retain(|line| !line.starts_with("Chatter"));
    let expected = [
        "MayBlock: SELECT GET_LOCK('a', -1) -> 1 (1 row)",
        "MayBlock: SELECT GET_LOCK('b', -1) -> 1 (1 row)",
        "MayBlock: UPDATE leases SET at = ?, owner = NULL WHERE name = 'a' -> OK, 1 row",
        "Immediate: COM_PING -> OK, 0 rows",
        "MayBlock: SELECT RELEASE_LOCK('a') -> 1 (1 row)",
        "Immediate: COM_RESET_CONNECTION -> OK, 0 rows",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn an_encrypted_or_compressed_connection_has_no_requests() {
    for (byte, bit) in [(4, 1 << 5), (5, 1 << 3), (7, 1 << 2)] {
        let mut chunks = chunks(include_str!("pymysql.capture"));
        chunks[1].1[byte] |= bit;
        assert_eq!(decode(&offline(), &chunks, |chunk| vec![chunk]), (vec![], vec![]));
    }
}

#[test]
fn a_damaged_byte_invents_no_response() {
    for capture in [include_str!("pymysql.capture"), include_str!("connector.capture")] {
        let original = chunks(capture);
        let places = original
            .iter()
            .enumerate()
            .flat_map(|(chunk, (_, bytes))| (0..bytes.len()).map(move |at| (chunk, at)));
        for ((chunk, at), byte) in places.flat_map(|place| [0, 0xfe].map(|byte| (place, byte))) {
            let mut damaged = original.clone();
            let (_, bytes) = &mut damaged[chunk];
            bytes[at] = byte;
            let (requests, responses) = decode(&offline(), &damaged, |chunk| vec![chunk]);
            assert!(responses.len() <= requests.len());
        }
    }
}

#[test]
fn mysqls_quotes_and_comments_hide_a_semicolon() {
    let found = statements(Dialect::Mysql, "SELECT `a;`, \"b\\\";\", 'c\\';', 1--1 # d;\nFROM t", &[]);
    assert_eq!(
        Vec::from_iter(found.iter().map(|statement| &statement.signature)),
        ["SELECT `a;` , ? , ? , ? - ? FROM t"]
    );
}

#[test]
fn only_statements_that_can_concern_a_lock_are_work() {
    for (sql, kind) in [
        ("/* driver */ SELECT @@session.auto_increment_increment AS a, @@wait_timeout", Kind::Setup),
        ("SELECT DATABASE(), CONNECTION_ID()", Kind::Setup),
        ("SELECT 1 FROM information_schema.tables", Kind::Setup),
        ("USE fencepost", Kind::Setup),
        ("DO 1", Kind::Ping),
        ("START TRANSACTION", Kind::Begin),
        ("SET @held = GET_LOCK('a', 0)", Kind::Work),
        ("SET @token = (SELECT token FROM leases FOR UPDATE)", Kind::Work),
        ("DO RELEASE_LOCK('a')", Kind::Work),
        ("SELECT IS_USED_LOCK('a') = CONNECTION_ID()", Kind::Work),
        ("SELECT take_lease(@owner)", Kind::Work),
        ("SELECT version FROM leases WHERE owner = @owner", Kind::Work),
        ("LOCK TABLES leases WRITE", Kind::Work),
    ] {
        assert_eq!(statements(Dialect::Mysql, sql, &[])[0].kind, kind, "{sql}");
    }
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_mysql_shows_named_row_and_table_locks_without_waiting_for_them() {
    let cluster = Cluster::start(&Config::new(server::Kind::Mysql, 1)).unwrap();
    let url = cluster.endpoints(0).remove(0);
    let parts: Vec<_> = url.split([':', '@', '/']).collect();
    let (user, port) = (parts[3], parts[5].parse().unwrap());
    assert!(Client::connect(port, "root").is_none(), "only the secret user can log in");
    let (wire, mut client) = (Mysql::new(port, user, None), Client::connect(port, user).unwrap());
    let state = || {
        let show = |(name, record): (String, crate::wire::Record)| {
            assert_eq!(name.contains(" of connection "), record.session.is_some());
            format!("{} = {}", name.split(" of connection ").next().unwrap(), record.value)
        };
        Vec::from_iter(wire.read(0).unwrap().into_iter().map(show))
    };
    let mut run = |sql| client.query(sql).map(drop).unwrap();
    run("SELECT GET_LOCK('job', 0), GET_LOCK('job', 0)");
    assert_eq!(state(), ["named lock job = EXCLUSIVE"]);
    run(
        "DO RELEASE_ALL_LOCKS(); CREATE TABLE `a``b` (t INT, name CHAR(1) PRIMARY KEY); INSERT `a``b` VALUES (1, 'a')",
    );
    let row = "a`b row a = 1,a";
    run("BEGIN; SELECT * FROM `a``b` FOR UPDATE");
    assert_eq!(state(), [row, "lock on a`b row 'a' = X"]);
    run("COMMIT; LOCK TABLES `a``b` WRITE; UPDATE `a``b` SET t = 2");
    assert_eq!(state(), [row, "lock on table a`b = SHARED_NO_READ_WRITE"]);
    run("UNLOCK TABLES; CREATE TABLE bare (owner TEXT); INSERT bare VALUES (NULL)");
    cluster.kill(0);
    assert_eq!(wire.read(0), None);
    cluster.restart(0).unwrap();
    assert_eq!(state(), ["a`b row a = 2,a", "bare row #1 = NULL"]);
    wire.remove(0, "bare row #1");
    assert_eq!(state(), ["a`b row a = 2,a"]);
}
