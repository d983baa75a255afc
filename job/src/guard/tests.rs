//! Tests how the guard reads settings and classifies addresses. Nothing here opens a connection.

use fencepost_servers::intercept::{Address, Attempt, Usage};

use super::rules::{CONTACTS_MAX, Rules};
use super::settings::{Settings, Source, lacks_variable};
use super::targets::{self, Database};
use crate::result::contact::Actor;
use crate::settings::Job;

/// Returns the settings of a job that has only this `.env` file.
fn settings(file: &[u8]) -> Settings {
    let mut settings = Settings::default();
    settings.add_file(".env", file);
    settings
}

/// Returns each address that a file names, with its product.
fn named(file: &[u8]) -> String {
    let describe = |target: targets::Target| match target.database {
        Some(database) => format!("{} {database}", target.address),
        None => target.address.to_string(),
    };
    targets::of(&settings(file)).into_iter().map(describe).collect::<Vec<_>>().join(", ")
}

#[test]
fn each_usual_form_of_an_address_is_read() {
    for (file, expected) in [
        ("A=postgres://app:p#s/s@db:7001/app", "db:7001 PostgreSQL"),
        ("A=postgresql+asyncpg://app:p@ss@db/app?owner=a@b", "db:5432 PostgreSQL"),
        ("A=postgres://app:12/ab@db:7001/app", "db:7001 PostgreSQL, app:12 PostgreSQL"),
        ("A=postgres://app:12?ab@db/app?owner=a@b", "db:5432 PostgreSQL, app:12 PostgreSQL"),
        ("A=postgres://app:p@ss/word@db/app", "db:5432 PostgreSQL, ss:5432 PostgreSQL"),
        ("A=https://app:p@ss/word@pay.example", "pay.example:443, ss:443"),
        ("A=postgres://app:pw@127.0.0.1:7001/a@b", "b:5432 PostgreSQL, 127.0.0.1:7001 PostgreSQL"),
        ("A=postgres://app:pw@db:7001/a@b", "b:5432 PostgreSQL, db:7001 PostgreSQL"),
        ("A=redis://app:p@ss;a=word@cache", "cache:6379 Redis"),
        ("A=postgres://app@server:pw@db:7001/app", "db:7001 PostgreSQL"),
        ("A=postgres://app:p?s=s@db/app", "db:5432 PostgreSQL"),
        ("A=postgres://one:7001,[::1]:7002/app", "one:7001 PostgreSQL, [::1]:7002 PostgreSQL"),
        ("A=postgres:///app?host=/cloudsql/main", "/cloudsql/main PostgreSQL"),
        ("A=jdbc:mysql://db:7001/app?user=a", "db:7001 MySQL"),
        ("A=rediss://:pw@cache", "cache:6379 Redis"),
        ("A=redis+socket:///run/a.sock?db=1", "/run/a.sock Redis"),
        ("REDIS=tcp://cache:7001", "cache:7001 Redis"),
        ("A='host=db port=7001 dbname=app'", "db:7001 database"),
        ("A=pgsql:host=db;port=7001", "db:7001 PostgreSQL"),
        ("A=\"Server=db;Port=7001;Database=app\"", "db:7001 database"),
        ("A=app:pw@tcp(db:7001)/app", "db:7001 MySQL"),
        ("LEDGER_DB_HOST=db\nLEDGER_DB_PORT=7001", "db:7001 database"),
        ("DB_HOST_REPLICA=db\nDB_PORT_REPLICA=7001", "db:7001 database"),
        ("REDIS_CONNECTION=cache:7001,abortConnect=false", "cache:7001 database"),
        ("POSTGRES_HOST_AUTH_METHOD=trust\nDB_SOCKET_TIMEOUT=30s", ""),
        ("REDIS_EXPORTER_HOST=metrics:7001", "metrics:7001 database"),
        ("PGHOST=db", "db PostgreSQL"),
        ("REDIS_ADDR=cache:7001", "cache:7001 Redis"),
        ("REDIS_PORT=7001", "localhost:7001 Redis"),
        ("H=db\nA=postgres://u@${H}:${P:-7001}/app", "db:7001 PostgreSQL"),
        ("PAY_URL=https://pay.example/v1", "pay.example:443"),
        ("DYNAMO_DB_ENDPOINT=http://localhost:8000", "localhost:8000"),
        ("SMTP_HOST=mail\nSMTP_PORT=587", "mail:587"),
        ("# A=redis://cache\nDB_NAME=app\nDB_POOL=5\nPORT=3000\nDATABASE_URL=sqlite:///a.db\nDB_HOST=", ""),
    ] {
        assert_eq!(named(file.as_bytes()), expected, "{file}");
    }
}

#[test]
fn no_part_of_a_password_is_looked_up() {
    for (file, expected) in [
        ("A=postgres://app:pw@db:7001/app", "db"),
        ("A=postgres://app:p@name:5432/x@db/app", "db"),
        ("A=postgres://app:p@ss/word@db/app", "db"),
        ("A=https://token:12/ab@pay.example", ""),
        ("A=postgres://app:p@a?x=1@data/app", ""),
        ("A='postgres://app:p@ss word@db/app'", ""),
        ("A='postgres://app:one,two three@db/app'", ""),
        ("A=\"password='a host=b' host=db dbname=app\"", ""),
        ("A='host=db password=b dbname=app'", "db"),
        ("DB_PASSWORD=abc:1234", ""),
        ("DB_PASSWORD='x;host=y'", ""),
        ("DB_PASSWORD=x://y", ""),
        ("A=postgres://app:pw@127.0.0.1:7001/a@b", "b 127.0.0.1"),
    ] {
        let targets =
            targets::of(&settings(file.as_bytes())).into_iter().filter(targets::Target::may_be_resolved);
        assert_eq!(Vec::from_iter(targets.map(|target| target.address.host)).join(" "), expected, "{file}");
    }
}

#[test]
fn a_file_is_read_however_it_was_saved() {
    let utf16: Vec<u8> = "\u{feff}A=redis://cache\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for file in [
        b"\xef\xbb\xbfA=redis://cache\r\n".as_slice(),
        b"NAME=caf\xe9 au lait\rexport A = \"redis://cache\" # staging\r",
        b"not a setting\n  A: redis://cache # staging",
        &utf16,
    ] {
        assert_eq!(named(file), "cache:6379 Redis", "{}", String::from_utf8_lossy(file));
    }
}

#[test]
fn a_quoted_value_can_span_lines() {
    let pairs = settings(b"KEY=\"one\ntwo\"\nEMPTY=\nLAST='open\n").pairs();
    let pairs: Vec<_> = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    assert_eq!(pairs, [("KEY", "one\ntwo"), ("EMPTY", ""), ("LAST", "'open")]);
}

#[test]
fn a_usual_port_or_socket_is_a_database() {
    let ip = |text: &str| Address::Ip(text.parse().unwrap());
    let unix = |path: &str| Address::Unix(path.to_owned());
    for (address, expected) in [
        (ip("192.0.2.1:6379"), Some(Database::Redis)),
        (ip("[::1]:5432"), Some(Database::Postgres)),
        (ip("192.0.2.1:3306"), Some(Database::Mysql)),
        (ip("192.0.2.1:443"), None),
        (unix("/run/postgresql/.s.PGSQL.5440"), Some(Database::Postgres)),
        (unix("/run/mysqld/mysqld.sock"), Some(Database::Mysql)),
        (unix("/run/redis/redis-server.sock"), Some(Database::Redis)),
        (unix("/srv/redis-app/puma.sock"), None),
    ] {
        assert_eq!(Database::usually_at(&address), expected, "{address}");
    }
}

#[test]
fn a_variable_that_holds_no_sql_server_is_left_alone() {
    let has_other_use = |file: &str| targets::has_other_use(&settings(file.as_bytes()), "DIRECT_URL");
    let files = ["DIRECT_URL=https://cdn.example", "DIRECT_URL=postgres://db/app", "DIRECT_URL=", ""];
    assert_eq!(files.map(has_other_use), [true, false, false, false]);
}

#[test]
fn an_unwatched_job_is_stopped_by_every_database_that_it_inherits() {
    let problem = |variable: &str| {
        let mut settings = settings(variable.as_bytes());
        settings.all[0].source = Source::Environment;
        Rules::new(&Job::default(), settings).named_databases().map(|obstacle| obstacle.problem)
    };
    assert_eq!(problem("CACHE_DATABASE_URL=postgres://db/app"), None);
    for (variable, end) in [
        ("CACHE_DATABASE_URL=redis://cache", ": CACHE_DATABASE_URL in your environment names cache:6379."),
        ("DIRECT_URL=jdbc:postgresql://db/app", ": DIRECT_URL in your environment names db:5432."),
        ("LEDGER=postgres://one,two/app", ": LEDGER in your environment names one:5432 and two:5432."),
        ("LEDGER=postgres://app:12/ab@db/app", ": LEDGER in your environment names db:5432."),
    ] {
        let problem = problem(variable).unwrap();
        assert!(problem.ends_with(end), "{problem}");
    }
}

#[test]
fn an_address_that_the_verdict_could_not_name_is_refused() {
    let mut rules = Rules::new(&Job { isolation: Some(false), ..Job::default() }, Settings::default());
    let mut admits = |index| {
        let address = Address::Unix(format!("@{index}"));
        rules.admits(&Attempt { caller: 0, address, usage: Usage::Datagram, socket: 0 }, Actor::Job).ok()
    };
    assert!((0..CONTACTS_MAX).all(|index| admits(index) == Some(true)));
    assert_eq!(admits(CONTACTS_MAX), None);
    assert_eq!(rules.contacts().len(), CONTACTS_MAX);
}

#[test]
fn a_server_on_the_port_of_multicast_dns_is_no_name_lookup() {
    let admits = |port: u16, usage| {
        let address = Address::Ip(([127, 0, 0, 1], port).into());
        let mut rules = Rules::new(&Job::default(), Settings::default());
        rules.admits(&Attempt { caller: 0, address, usage, socket: 0 }, Actor::Job).unwrap()
    };
    assert!(
        admits(53, Usage::Connection) && admits(5353, Usage::Datagram) && admits(5353, Usage::DatagramPeer)
    );
    assert!(!admits(5353, Usage::Connection));
}

#[test]
fn only_the_user_can_settle_a_lookup_whose_host_is_unknown() {
    let untested = |allowed: &[&str], other: Address| {
        let allowed_addresses = allowed.iter().map(|text| text.parse().unwrap()).collect();
        let mut rules = Rules::new(&Job { allowed_addresses, ..Job::default() }, Settings::default());
        let name_server = Address::Ip(([192, 0, 2, 53], 53).into());
        let admitted = [other, name_server].map(|address| {
            let attempt = Attempt { caller: 0, address, usage: Usage::Datagram, socket: 0 };
            rules.admits(&attempt, Actor::Job).unwrap()
        });
        let contacts = rules.contacts().into_iter().filter(|contact| contact.limits_the_test());
        (admitted, Vec::from_iter(contacts.map(|contact| contact.address)).join(" "))
    };
    let metrics = || Address::Ip(([192, 0, 2, 1], 8125).into());
    assert_eq!(untested(&[], metrics()), ([false, true], "192.0.2.53:53".to_owned()));
    assert_eq!(untested(&["192.0.2.1"], metrics()), ([true, true], "192.0.2.53:53".to_owned()));
    assert_eq!(untested(&["192.0.2.53:53"], metrics()), ([false, true], String::new()));
    // Without nscd, the C library sends the query itself.
    let nscd = Address::Unix("/run/nscd/socket".to_owned());
    assert_eq!(untested(&["192.0.2.53:53"], nscd), ([false, true], String::new()));
}

#[test]
fn a_variable_is_missing_only_from_an_intact_environment() {
    let environments: [&[u8]; 4] = [b"", b"A=DB_HOST=1\0", b"A=1\0DB_HOST=\0", b"worker: idle\0\0\0"];
    assert_eq!(environments.map(|environ| lacks_variable(environ, "DB_HOST")), [true, true, false, false]);
}
