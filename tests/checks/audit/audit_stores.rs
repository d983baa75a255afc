//! Audits of correct and defective locks on PostgreSQL, MySQL, Redis Cluster, etcd and ZooKeeper.

use std::process::Command;
use std::sync::{Mutex, PoisonError};

use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says};

/// An audit runs many servers at once, and would make another one late.
static MACHINE: Mutex<()> = Mutex::new(());

/// The checks that every lock with a lease can be put to.
const COMMON: [&str; 7] =
    ["exclusion", "acquire-owner", "release-owner", "release", "expiry", "recovery", "restart"];

/// Audits a shipped adapter, or a variant of one in `tests/audit`, and expects an exit code.
#[track_caller]
fn card(server: &str, client: &str, code: i32) -> Value {
    let _alone = MACHINE.lock().unwrap_or_else(PoisonError::into_inner);
    let sandbox = Sandbox::new(&format!("audit-{}", client.replace(' ', "-")));
    let mut command = sandbox.command(&format!("audit --server {server}"));
    if client.contains(".py") {
        command.env("PLANTED", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/audit"));
        command.args(["--client", &format!("python3 \"$PLANTED\"/{client}")]);
    } else {
        command.args(["--library", client]);
    }
    sandbox.json(command, code)
}

/// Asserts that exactly the `defects` fail, apart from cautions, and that no check is inconclusive.
#[track_caller]
fn audit(server: &str, client: &str, defects: &[&str]) -> Value {
    let card = card(server, client, if defects == ["release"] { 3 } else { i32::from(!defects.is_empty()) });
    let checks = card["checks"].as_array().unwrap();
    let names = |is_selected: fn(&Value) -> bool| -> Vec<_> {
        let selected = checks.iter().filter(|check| is_selected(check));
        selected.map(|check| check["name"].as_str().unwrap()).collect()
    };
    assert_eq!(
        names(|check| check["status"] == "failed" && check["severity"] != "caution"),
        defects,
        "{card:#}"
    );
    assert_eq!(names(|check| check["status"] == "inconclusive"), [""; 0], "{card:#}");
    let passed = names(|check| check["status"] == "passed");
    let untested =
        Vec::from_iter(COMMON.into_iter().filter(|name| !passed.contains(name) && !defects.contains(name)));
    // That experiment waits for the holder's lease to end.
    let needs_lease = card["behaviour"]["lease_ns"].is_null().then_some("release-owner");
    assert_eq!(untested, needs_lease.as_slice(), "{card:#}");
    card
}

/// Asserts that a request of A, which starts with `request`, is among the evidence of a check.
#[track_caller]
fn assert_blames(card: &Value, check: &str, request: &str) {
    let check = card["checks"].as_array().unwrap().iter().find(|result| result["name"] == check).unwrap();
    let steps = check["evidence"].as_array().unwrap().iter().filter(|step| step["actor"] == "A");
    // A ping can arrive in one piece with the request.
    let mut requests = steps.flat_map(|step| step["action"].as_str().unwrap().split("; "));
    assert!(requests.any(|sent| sent.starts_with(request)), "{check:#}");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_advisory_lock_passes_its_audit() {
    audit("postgres", "psycopg", &[]);
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_lease_table_passes_its_audit() {
    audit("postgres", "postgres_lease.py correct", &[]);
    audit("postgres", "postgres_lease.py counts-refusals", &[]);
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_release_without_an_owner_check_is_found() {
    let card = audit("postgres", "postgres_lease.py unchecked-release", &["release-owner"]);
    assert_blames(&card, "release-owner", "UPDATE leases SET owner = NULL");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_select_before_an_update_is_found() {
    let card = audit("postgres", "postgres_lease.py select-then-update", &["acquire-owner"]);
    assert_blames(&card, "acquire-owner", "UPDATE leases SET owner = '");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_renewal_of_another_row_does_not_make_its_holder() {
    let card = audit("postgres", "postgres_lease.py unchecked-renewal", &["renew-owner", "loss-reported"]);
    assert_says(&card["checks"].to_string(), &["A's renewal changes the lock that B holds"]);
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_request_on_an_ended_session_delays_no_other() {
    audit("postgres", "postgres_session.py correct", &[]);
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_release_of_a_stacked_lock_is_blamed_on_its_holder() {
    let card = audit("postgres", "postgres_session.py stacks", &["release"]);
    assert_says(&card["checks"].to_string(), &["A's release succeeds, but B has to wait"]);
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_waiter_that_has_lost_its_place_is_found() {
    let card = audit("etcd", "etcd_gateway.py unchecked-queue", &["exclusion"]);
    assert_blames(&card, "exclusion", "Range");
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_waiter_that_is_slow_to_join_the_queue_is_found() {
    let card = card("etcd", "etcd_gateway.py slow-queue", 1);
    assert_blames(&card, "exclusion", "Range");
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_waiter_whose_last_request_decides_nothing_is_not_accused() {
    audit("etcd", "etcd_gateway.py queue", &[]);
}

#[test]
#[ignore = "needs etcd and etcdctl: .ci/full runs it"]
fn real_etcd_mutex_fails_only_where_a_waiter_ignores_its_expired_key() {
    // Version 3.4 has the defect of etcd-io/etcd#11456.
    let version = Command::new("etcdctl").arg("version").output().unwrap().stdout;
    let is_affected = String::from_utf8_lossy(&version).contains("version: 3.4.");
    let card = audit("etcd", "etcdctl", if is_affected { &["exclusion", "token-order"] } else { &[] });
    assert_eq!(card["behaviour"]["renews"], true);
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_gateway_lock_passes_its_audit() {
    audit("etcd", "etcd_gateway.py correct", &[]);
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_deletion_without_a_comparison_is_found() {
    let card = audit("etcd", "etcd_gateway.py unchecked-release", &["release-owner"]);
    assert_blames(&card, "release-owner", "DeleteRange");
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_named_locks_pass_their_audits() {
    audit("mysql", "pymysql", &[]);
    audit("mysql", "mysql_session.py correct", &[]);
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_timeout_that_is_taken_for_a_grant_is_found() {
    let card = audit("mysql", "mysql_session.py ignores-zero", &["exclusion"]);
    assert_says(&card["checks"].to_string(), &["SELECT GET_LOCK('{lock}', 0)", "0 (1 row)"]);
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_release_of_a_stacked_lock_is_found() {
    audit("mysql", "mysql_session.py stacks", &["release"]);
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_lease_row_passes_its_audit() {
    audit("mysql", "mysql_lease.py correct", &[]);
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_release_without_an_owner_check_is_found() {
    let card = audit("mysql", "mysql_lease.py unchecked-release", &["release-owner"]);
    assert_blames(&card, "release-owner", "UPDATE leases SET owner = NULL");
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_select_before_an_update_is_found() {
    let card = audit("mysql", "mysql_lease.py select-then-update", &["acquire-owner"]);
    assert_blames(&card, "acquire-owner", "UPDATE leases SET owner = '");
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_mysql_hang_behind_a_stalled_transaction_is_explained() {
    let card = card("mysql", "mysql_lease.py open-transaction", 3);
    assert_says(&card["checks"].to_string(), &["A's open transaction holds a row lock"]);
    assert!(
        card["checks"]
            .as_array()
            .unwrap()
            .iter()
            .all(|check| check["status"] != "inconclusive" || check["severity"] == "caution"),
        "{card:#}"
    );
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_cluster_clients_are_not_accused_of_their_redirections() {
    audit("redis-cluster", "redis-py", &[]);
    audit("redis-cluster", "redis_redirected.py correct", &[]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_cluster_deletion_after_a_redirection_is_found() {
    let card = audit("redis-cluster", "redis_redirected.py plain-del", &["release-owner"]);
    assert_blames(&card, "release-owner", "DEL lock:{lock}");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_postgres_statement_that_runs_before_its_sync_is_seen() {
    let card = audit("postgres", "postgres_session.py pipelined", &[]);
    assert_says(
        &card["trace"].to_string(),
        &["t (SELECT 1); takes the lock", "t (SELECT 1); deletes its lock"],
    );
}

#[test]
#[ignore = "needs ZooKeeper and kazoo: .ci/full runs it"]
fn real_zookeeper_deletion_of_another_sessions_znode_is_found() {
    let card = audit("zookeeper", "zookeeper_lock.py", &["release-owner"]);
    assert_blames(&card, "release-owner", "delete /{lock}");
}
