//! A review passes only what it has tested: the loss of any server, the ends of each range, and the original's failures.

use serde_json::{Value, json};

use super::{run_to, text, words};
use crate::support::review::Stage;

/// Returns the exit code, the text on one line, and the review as JSON.
fn reviewed(stage: Stage, flags: &str) -> (i32, String, Value) {
    let (ran, json) = run_to(stage, &words(flags));
    (ran.code, text(&ran), json["reviews"][0].clone())
}

#[track_caller]
fn assert_has(text: &str, wanted: &[&str]) {
    wanted.iter().for_each(|phrase| assert!(text.contains(phrase), "lacks {phrase:?}:\n{text}"));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_limit_covers_the_node_that_the_clients_use() {
    let flags = "--lock mysql-galera-one-node --fence version --set mysql_wait_timeout=20s --max-outage 30s";
    let (code, _, review) = reviewed(Stage::Original, flags);
    let outage_ns = review["original"]["server_dies_outage"]["ns"].as_u64().unwrap();
    assert!(code == 3 && outage_ns > 80_000_000_000, "exit {code}, {outage_ns} ns");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_fix_faces_the_restart_that_the_original_failed() {
    let (_, text, review) = reviewed(Stage::Whole, "--library redisson");
    assert_has(&text, &["The lock server restarts CORRUPTS DATA two holders, data safe"]);
    assert!(!text.contains("fails over"), "{text}");
    assert_eq!(review["fix"]["not_faced"], json!([]));
    // Without a lock, there is no server to restart.
    let unlocked = review["alternatives"].as_array().unwrap().last().unwrap();
    assert_eq!(unlocked["not_faced"], json!(["clock-step", "failover", "lost-fsync"]));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_long_job_does_not_hide_the_outage_of_a_restart() {
    let flags = "--library redisson --fence version --set redis_persistence=always --set redis_loading=1min \
                 --set work=2min --set retry=5s --max-outage 45s --accept-server-loss";
    let (code, text, review) = reviewed(Stage::Fix, flags);
    assert_has(&text, &["With that, the design passed", "fails over not run, data safe not run, data safe"]);
    let outage_ns = review["original"]["server_restarts_outage"]["ns"].as_u64().unwrap();
    assert!(code == 3 && outage_ns > 55_000_000_000, "exit {code}, {outage_ns} ns");
}

#[test]
fn a_leader_works_until_it_needs_its_server_again() {
    let flags = "--lock redis --workload leader --fence idempotency --set lease=3min --set redis_loading=5min \
                 --set redis_persistence=always";
    let (_, _, review) = reviewed(Stage::Whole, flags);
    let outage_s = review["original"]["server_restarts_outage"]["ns"].as_u64().unwrap() / 1_000_000_000;
    assert!(outage_s >= 120, "{outage_s} s, although the server loads for 2 min after the lease has ended");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_fault_that_cannot_touch_the_design_is_not_passed() {
    let (code, text, review) = reviewed(Stage::Whole, "--library dynamodb-lock-client --fence version");
    assert_has(
        &text,
        &["fails over not run, data safe", "loses power not run, data safe", "a server dies not tested"],
    );
    assert_eq!((code, &review["original"]["server_dies_outage"]), (0, &Value::Null));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_busy_holder_does_not_hide_waiters_that_a_restart_has_blocked() {
    let flags = "--lock postgres-for-update --storage postgres --set work=1s..2s --set postgres_idle_timeout=5s \
                 --set jobs=20 --set give_up_after=20s --max-outage 10s --accept-server-loss";
    let (code, text, review) = reviewed(Stage::Original, flags);
    let outage_s = review["original"]["server_restarts_outage"]["ns"].as_u64().unwrap() / 1_000_000_000;
    assert!(code == 3 && (11..=20).contains(&outage_s), "the waiters give up only after 20 s:\n{text}");
}
