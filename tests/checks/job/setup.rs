//! The schemas, drivers and services that `fencepost audit --job` takes as they are.

use std::fs;

use super::verdicts::{ROOT, audit};
use crate::support::sandbox::{Sandbox, assert_says};

const POSTGRES_DUMP: &str = r"\restrict k
SET no_such_timeout = 0;
CREATE ROLE clerk PASSWORD 'a:b';
ALTER ROLE clerk SET no_such_timeout TO '00:01';
GRANT pg_no_such_role TO clerk WITH INHERIT TRUE GRANTED BY postgres;
GRANT reader TO clerk WITH ADMIN OPTION, INHERIT TRUE, SET FALSE GRANTED BY admin;
GRANT SET ON PARAMETER no_such_timeout TO clerk;
SECURITY LABEL FOR anon ON ROLE clerk IS 'MASKED';
CREATE TABLESPACE fast OWNER clerk LOCATION '/no/such/directory';
GRANT ALL ON TABLESPACE fast TO clerk;
DROP DATABASE shop;
ALTER TABLE ONLY public.stock DROP CONSTRAINT stock_pkey;
CREATE DATABASE shop WITH TEMPLATE = template0 LOCALE_PROVIDER = libc LOCALE = 'xx_XX.utf8';
ALTER DATABASE shop SET no_such_timeout TO '1min';
ALTER DATABASE shop SET lc_time TO 'xx_XX.utf8';
\unrestrict k
\connect shop
CREATE TABLE public.stock (id int, units int, seen int) PARTITION BY LIST (id);
CREATE TABLE public.stock_rest PARTITION OF public.stock DEFAULT;
ALTER TABLE public.stock OWNER TO shop;
INSERT INTO public.stock VALUES (1, 40);
GRANT SELECT,MAINTAIN ON TABLE public.stock TO reader;
GRANT MAINTAIN ON TABLE public.stock TO clerk;
SELECT * FROM pg_catalog.pg_restore_relation_stats(
    'version', '180000'::integer
);
";

const MYSQL_DUMP: &[u8] = b"SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'x:1';
CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop`;
USE `shop`;
CREATE TABLE `funds` (`id` int PRIMARY KEY, `balance` int, `tag` binary(2), CHECK (`tag` = X'9FFF'))
  COLLATE=utf8mb4_uca1400_ai_ci;
INSERT INTO `funds` VALUES (1,1000,_binary '\x9f\xff');
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`shop`@`%` SQL SECURITY DEFINER */
/*!50001 VIEW `accounts` AS select * from `funds` */;
/*!50001 SET collation_connection = utf8mb3_uca1400_ai_ci */;
";

#[test]
#[ignore = "needs PostgreSQL and MySQL: .ci/full runs it"]
fn real_jobs_run_on_a_dump_as_it_is() {
    let sandbox = Sandbox::new("job-dumps");
    fs::write(sandbox.path("a.sql"), POSTGRES_DUMP).unwrap();
    let job = "psql -Xc \"UPDATE stock SET units = units - 1, seen = $$\"";
    assert_says(
        &sandbox.run(audit(&sandbox, job, "--schema a.sql --ignore stock.seen"), 0).stdout,
        &["ignored: stock.seen"],
    );
    fs::write(sandbox.path("a.sql"), MYSQL_DUMP).unwrap();
    let job = format!("python3 '{ROOT}/tests/jobs/cases.py' debit");
    assert_says(
        &sandbox.run(audit(&sandbox, &job, "--schema a.sql --server mysql"), 1).stdout,
        &[" funds.balance is 990"],
    );
    fs::write(sandbox.path("a.sql"), "-- MariaDB dump 10.19\nCREATE TABLE t (id uuid);").unwrap();
    let ran = sandbox.run(audit(&sandbox, &job, "--schema a.sql --server mysql"), 2);
    assert_says(&ran.stderr, &["a.sql:2", "comes from MariaDB"]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_do_without_tls_or_are_told_that_they_insist() {
    let sandbox = Sandbox::new("job-tls");
    fs::write(sandbox.path("a.sql"), "CREATE TABLE t (n int);").unwrap();
    for (url, code, expected) in [("$DATABASE_URL", 0, "No race"), ("", 5, "insists on TLS")] {
        let job = format!("PGSSLMODE=require psql -Xc 'INSERT INTO t VALUES (1)' {url}");
        assert_says(&sandbox.run(audit(&sandbox, &job, "--schema a.sql"), code).stdout, &[expected]);
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_behind_a_login_are_driven_as_a_client_would() {
    let sandbox = Sandbox::new("job-login");
    let file = include_str!("../../../examples/service/wallet.toml");
    for (from, to, code, expected) in [
        ("", "", 1, &["wallets.balance is 90", "token = '***'", "have different values"][..]),
        ("r{{instance}}", "r", 0, &["Two different requests were not tried"]),
        ("\"test\"", "\"u{{instance}}\"", 0, &["and equal ones in the others"]),
        ("{{login.token}}", "none", 5, &["401 Unauthorized", "log in first", "--prepare"]),
        ("login.token", "login.tokn", 2, &["available: login.token"]),
        ("POST /login", "POST /logon", 2, &["step 1 of --prepare", "log in first"]),
    ] {
        fs::write(sandbox.path("job.toml"), file.replace(from, to)).unwrap();
        let ran = sandbox.run(
            audit(&sandbox, &format!("python3 '{ROOT}/examples/service/wallet.py'"), "job.toml --verbose"),
            code,
        );
        assert_says(&(ran.stdout + &ran.stderr), expected);
    }
    let ran = sandbox
        .run(audit(&sandbox, "python3 -m http.server --bind 127.0.0.1 0", "job.toml --timeout 10s"), 2);
    assert_says(&ran.stderr, &["listens on 127.0.0.1:"]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_keep_the_secrets_of_a_table_of_settings() {
    let sandbox = Sandbox::new("job-settings");
    fs::write(sandbox.path("a.csv"), "mail_api_key,Zq7x9Lm2").unwrap();
    fs::write(
        sandbox.path("a.sql"),
        "CREATE TABLE settings (name text, value text);\n\\copy settings FROM 'a.csv' CSV\n",
    )
    .unwrap();
    let job = "SELECT value FROM settings;\nINSERT INTO settings VALUES ('smtp_password', 'Wk3v8Tp5');";
    fs::write(sandbox.path("job.sql"), job).unwrap();
    let ran =
        sandbox.run(audit(&sandbox, "psql -Xf job.sql", "--schema a.sql --allow stale-read --verbose"), 0);
    assert_says(&ran.stdout, &["***#1 (SELECT 1)", "'smtp_password', '***#2'"]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_jobs_may_open_their_port_late_and_keep_the_secrets_of_any_response() {
    let sandbox = Sandbox::new("job-talkative");
    let mut command = audit(&sandbox, &format!("python3 '{ROOT}/tests/jobs/talkative.py'"), "");
    command.args(["--prepare", "POST /login", "--request", "POST /orders\nitem: 1"]);
    let ran = sandbox.run(command, 5);
    assert_says(&(ran.stdout + &ran.stderr), &["neither *** nor ***", "sent as its body"]);
}

#[test]
#[ignore = "needs Python and Redis: .ci/full runs it"]
fn real_jobs_that_fail_on_an_endpoints_body_are_told_how_to_set_it() {
    let sandbox = Sandbox::new("job-body");
    let job = "python3 -c \"import json, os, urllib.request as http; \
               json.load(http.urlopen(os.environ['API'] + '/token?scope=all', b''))['access_token']\"";
    let ran = sandbox.run(audit(&sandbox, job, "--http API"), 5);
    assert_says(&ran.stdout, &["add --http-response 'POST /token {"]);
    assert!(!ran.stdout.contains("database is empty"), "{}", ran.stdout);
}
