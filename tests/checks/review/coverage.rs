//! A review passes only what it has tested: the loss of any server, the ends of each range, and the original's failures.

use serde_json::{Value, json};

use super::{run, text, words};

/// Returns the exit code, the text on one line, and the review as JSON.
fn reviewed(flags: &str) -> (i32, String, Value) {
    let (ran, json) = run(&words(flags));
    (ran.code, text(&ran), json["reviews"][0].clone())
}

#[track_caller]
fn assert_has(text: &str, wanted: &[&str]) {
    wanted.iter().for_each(|it| assert!(text.contains(it), "lacks {it:?}:\n{text}"));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_client_that_needs_every_server_meets_no_limit() {
    let design = "--library redlock-py --fence cas --set lease=10s --set work=1s..2s";
    let never = "If one of the lock's servers dies for good, the lock is never obtained again.";
    let (code, text, review) = reviewed(&format!("{design} --max-outage 45s"));
    assert_has(&text, &[never, "Outage if a server dies unbounded, TOO LONG"]);
    assert_eq!((code, &review["fix"]["changes"]), (3, &json!(["--lock redlock"])));

    let (code, text, _) = reviewed(design);
    assert_has(&text, &[never, "no lock server dies for good", "Outage if a server dies unbounded"]);
    assert_eq!(code, 0, "without a limit, it is a condition of the pass");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_timeout_beyond_the_lease_is_fixed_by_its_default() {
    let flags = "--lock redlock --fence cas --set lease=2s --set work=200ms..500ms --set redlock_timeout=3s \
                 --max-outage 15s";
    let (code, text, review) = reviewed(flags);
    assert_has(&text, &["never obtained again"]);
    assert_eq!((code, &review["fix"]["changes"]), (3, &json!(["--set redlock_timeout=50ms"])));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_limit_covers_the_node_that_the_clients_use() {
    let flags = "--lock mysql-galera-one-node --fence cas --set mysql_wait_timeout=20s --max-outage 30s";
    let (code, _, review) = reviewed(flags);
    let outage_ns = review["original"]["server_dies_outage"]["ns"].as_u64().unwrap();
    assert!(code == 3 && outage_ns > 80_000_000_000, "exit {code}, {outage_ns} ns");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_limit_covers_a_primary_that_restarts_before_it_is_replaced() {
    let flags = "--library redisson-sentinel --storage postgres --fence cas --set redis_persistence=everysec \
                 --set redis_loading=5min --set sentinel_down_after=10s --max-outage 90s";
    let (code, text, review) = reviewed(flags);
    assert_has(&text, &["FAILS. If the primary restarts", "until it has loaded its data"]);
    assert_eq!((code, &review["fix"]["changes"]), (3, &json!(["--set redis_loading=0s"])));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_single_server_meets_a_limit_only_if_its_loss_is_accepted() {
    let design = "--library redisson --fence cas --max-outage 2min";
    let (code, text, review) = reviewed(design);
    assert_has(&text, &["only server dies for good", "add --accept-server-loss", "until replaced, TOO LONG"]);
    assert_eq!((code, &review["fix"]["changes"]), (3, &json!(["--library redisson-sentinel"])));

    let (code, text, _) = reviewed(&format!("{design} --accept-server-loss"));
    assert_has(&text, &["PASSES", "no lock server dies for good", "until replaced Outage"]);
    assert_eq!(code, 0);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_fix_faces_the_restart_that_the_original_failed() {
    let (_, text, review) = reviewed("--library redisson");
    assert_has(&text, &["The lock server restarts CORRUPTS DATA two holders, data safe"]);
    assert!(!text.contains("fails over"), "{text}");
    assert_eq!(review["fix"]["not_faced"], json!([]));
    // Without a lock, there is no server to restart.
    let unlocked = review["alternatives"].as_array().unwrap().last().unwrap();
    assert_eq!(unlocked["not_faced"], json!(["clock-step", "failover", "lost-fsync"]));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_longest_job_meets_the_shortest_lease() {
    for (settings, code) in [
        ("lease=10s --set work=1s..9900ms", 0),
        ("lease=10s --set work=1s..10001ms", 1),
        ("lease=9s..1min --set work=1s..9500ms", 1),
    ] {
        let flags = format!("--library redis-py --fence cas --set {settings}");
        let (found, text, _) = reviewed(&flags);
        assert_eq!((found, text.contains("Even with no fault")), (code, code == 1), "{text}");
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_limit_covers_the_end_of_a_range_of_settings() {
    let flags = "--library redisson --fence cas --set redis_persistence=always --set redis_loading=0s..10min \
                 --max-outage 10min --accept-server-loss";
    let (code, _, review) = reviewed(flags);
    assert_eq!((code, &review["original"]["defects"]), (3, &json!(["long-outage"])));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_long_job_does_not_hide_the_outage_of_a_restart() {
    let flags = "--library redisson --fence cas --set redis_persistence=always --set redis_loading=1min \
                 --set work=2min --set retry=5s --max-outage 45s --accept-server-loss";
    let (code, text, review) = reviewed(flags);
    assert_has(&text, &["With that, the design passed", "fails over not tested not tested"]);
    let outage_ns = review["original"]["server_restarts_outage"]["ns"].as_u64().unwrap();
    assert!(code == 3 && outage_ns > 55_000_000_000, "exit {code}, {outage_ns} ns");
}

#[test]
fn a_leader_works_until_it_needs_its_server_again() {
    let flags = "--lock redis --workload leader --fence idempotency --set lease=3min --set redis_loading=5min \
                 --set redis_persistence=always";
    let (_, _, review) = reviewed(flags);
    let outage_s = review["original"]["server_restarts_outage"]["ns"].as_u64().unwrap() / 1_000_000_000;
    assert!(outage_s >= 120, "{outage_s} s, although the server loads for 2 min after the lease has ended");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn two_clocks_are_as_far_apart_as_their_range_allows() {
    for (offset, fails) in [("-3s..3s", true), ("-2800ms..2800ms", false)] {
        let flags = format!(
            "--lock redis --workload tick --set work=1s --set lock_at_least=5900ms --set clock_offset={offset}"
        );
        let (_, text, _) = reviewed(&flags);
        assert_eq!(text.contains("Even with no fault"), fails, "{text}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_fault_that_cannot_touch_the_design_is_neither_narrated_nor_passed() {
    let ran = crate::support::fencepost(&words("review --lock none --fence cas --verbose"));
    assert!(text(&ran).contains("clock-step of the holder") && !text(&ran).contains("of the server"));

    let (code, text, review) = reviewed("--library dynamodb-lock-client --fence cas");
    assert_has(&text, &["fails over not tested", "loses power not tested", "a server dies not tested"]);
    assert_eq!((code, &review["original"]["server_dies_outage"]), (0, &Value::Null));

    let (_, _, review) = reviewed("--lock etcd --fence cas --set etcd_servers=1");
    let failover = &review["original"]["faults"][2];
    assert_eq!((&failover["claim"], &failover["restart_only"]), (&json!("not-tested"), &json!(true)));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_busy_holder_does_not_hide_waiters_that_a_restart_has_blocked() {
    let flags = "--lock postgres-for-update --storage postgres --set work=1s..2s --set postgres_idle_timeout=5s \
                 --set jobs=20 --set give_up_after=20s --max-outage 10s --accept-server-loss";
    let (code, text, review) = reviewed(flags);
    let outage_s = review["original"]["server_restarts_outage"]["ns"].as_u64().unwrap() / 1_000_000_000;
    assert!(code == 3 && (11..=20).contains(&outage_s), "the waiters give up only after 20 s:\n{text}");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_fix_does_not_abandon_jobs_without_a_fault() {
    let flags = "--lock postgres-for-update --storage postgres --set work=1s..12s --set postgres_idle_timeout=24s \
                 --max-outage 30s --accept-server-loss";
    let (code, text, _) = reviewed(flags);
    assert!(
        code == 3 && !text.contains("Give up a wait"),
        "two jobs take longer than any such wait:\n{text}"
    );
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_limit_covers_the_slowest_retries() {
    let flags = "--lock postgres-lease --fence cas --storage s3 --set lease=10s --set retry=1s..30s --set clients=2 \
                 --set postgres_idle_timeout=18s --max-outage 40s --accept-server-loss";
    let (code, text, _) = reviewed(flags);
    assert_eq!(code, 3, "{text}");
}

#[test]
fn the_defaults_behind_the_outages_are_named() {
    let (_, text, _) = reviewed("--lock postgres-for-update");
    assert_has(&text, &["postgres_keepalives_idle=", "give_up_after=90s"]);
}

#[test]
fn a_setting_without_effect_is_marked() {
    let (_, text, _) = reviewed("--lock postgres-for-update --set owner_scope=shared");
    assert_has(&text, &["owner_scope=shared (no effect)"]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_session_lock_does_not_pass_without_the_pooler_that_its_settings_describe() {
    for (lock, mode, expected) in [
        ("advisory", "transaction", 5),
        ("advisory", "session", 0),
        // A transaction keeps its connection, so its lock passes with the pooler too.
        ("advisory-xact", "transaction", 0),
        ("advisory-xact-pgbouncer", "transaction", 0),
    ] {
        let flags = format!("--lock postgres-{lock} --set pgbouncer_pool_mode={mode}");
        let (code, text, _) = reviewed(&flags);
        let redirects = text.contains("had no pooler. Review --lock postgres-advisory-pgbouncer instead");
        assert_eq!((code, redirects), (expected, expected == 5), "{text}");
        assert_eq!(text.contains("postgres-advisory-pgbouncer"), lock == "advisory", "{text}");
    }
}

#[test]
fn an_outage_is_not_shortened_by_sharing_the_session_of_the_lock() {
    let flags = "--lock postgres-advisory-pgbouncer --fence cas --set pgbouncer_pool_mode=session";
    let (code, text, _) = reviewed(flags);
    assert_has(&text, &["To shorten that", "Review that change"]);
    assert!(code == 0 && !text.contains("pool_mode=transaction"), "{text}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_long_idle_timeout_does_not_exhaust_the_time_limit() {
    let (code, text, _) =
        reviewed("--lock postgres-for-update --set postgres_idle_timeout=15min --set work=100ms..1s");
    assert_has(&text, &["The holder pauses two holders, data safe", "give_up_after=90s"]);
    assert_eq!(code, 0);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn runs_decide_whether_a_recomputed_write_is_safe() {
    for (design, expected, verdict) in [
        ("--library redis-py --fence version", 0, "PASSES"),
        ("--lock postgres-for-update", 0, "PASSES"),
        ("--lock etcd --fence token-unnumbered", 1, "an update is lost if the network delays a message."),
    ] {
        let (code, text, _) = reviewed(&format!("{design} --set retry_writes=recompute --set work=1s..3s"));
        assert!(code == expected && text.contains(verdict), "{text}");
        assert_has(&text, &["A retry first looks for its write's ID"]);
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_server_also_restarts_with_a_snapshot_to_load() {
    let settings = "--set redis_persistence=rdb --set redis_loading=5min";
    let (code, text, _) = reviewed(&format!(
        "--library redisson --fence version {settings} --max-outage 45s --accept-server-loss"
    ));
    assert_has(&text, &["until it has loaded its data"]);
    assert_eq!(code, 3);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn no_screen_calls_data_safe_that_a_flush_or_a_power_loss_reaches() {
    let (_, text, review) =
        reviewed("--library redis-py --storage redis --fence version --set work=100ms..1s");
    assert_has(&text, &["loses power CORRUPTS DATA", "deletes the data along with the lock"]);
    assert_eq!(review["events"]["flush_corrupts_data"], true);
    let (_, text, _) =
        reviewed("--lock redis --storage postgres --fence token --set redis_persistence=always");
    assert_has(&text, &["The data stayed correct unless Redis was flushed"]);
}
