//! A review names the cause of a failure, and accuses a library only of a defect that it has.

use super::{text, wording, words};
use crate::support::fencepost;
use crate::support::review::shared_review;

#[track_caller]
fn assert_says(flags: &str, wanted: &str, unwanted: &str) {
    let (ran, _) = shared_review(&words(flags));
    assert_has(&text(&ran), wanted, unwanted);
}

#[track_caller]
fn assert_has(text: &str, wanted: &str, unwanted: &str) {
    assert!(text.contains(wanted) && !text.contains(unwanted), "{text}");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn neither_a_late_grant_nor_a_wrong_clock_is_taken_for_a_flawed_statement() {
    assert_says(
        "--library spring-jdbc@mysql --verbose",
        "accepted a grant that had already expired",
        "has a defect",
    );
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn an_evicted_token_counter_is_no_defect_of_the_library() {
    let flags = "--library redisson-fenced --fence read-write --set redis_maxmemory=allkeys-lru --set redis_turnover=5s";
    assert_says(flags, "Redis can evict the token counter", "has a defect");
}

#[test]
fn a_commit_that_the_storage_forgets_is_not_blamed_on_a_second_holder() {
    let text = wording("mysql-for-update", "off", "mysql_flush_at_commit=off");
    assert_has(&text, "the storage forgets a commit", "a second client takes");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_mistake_is_not_blamed_on_the_service_and_dropping_the_lock_needs_a_durable_storage() {
    let flags = "--lock mysql-get-lock --set mistake=release-on-other-connection --verbose";
    assert_says(flags, "the MySQL that holds the data never loses a write", "a service did not respond");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_scheduled_job_can_repeat_under_one_holder() {
    assert_says("--library dynamodb-lock-client --workload tick", "One holder is enough", "has a defect");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_client_that_waits_for_its_only_replica_is_advised_to_add_one() {
    assert_says("--lock redis-cluster-wait --fence cas", "redis_replicas=2", "PASSES");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_outage_covers_a_waiter_whose_call_gives_up_and_starts_again() {
    let flags = "--library dynamodb-lock-client --fence cas --max-outage 30s";
    assert_says(flags, "Fix: Set additionalTimeToWaitForLock", "PASSES");
    assert_says(
        &format!("{flags} --set dynamodb_additional_wait=60s"),
        "outage limit during a network partition",
        "FAILS",
    );
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_waiter_that_times_the_lease_skips_a_tick_but_is_not_stuck() {
    let flags = "--library dynamodb-lock-client --workload tick --fence idempotency --set tick_every=5min";
    assert_says(flags, "you accept an outage of 10.0 min", "FAILS");
    assert_says(&format!("{flags} --max-outage 1min"), "Fix: Turn shouldSkipBlockingWait off", "PASSES");
}

#[test]
fn a_client_that_never_takes_over_is_told_to_upgrade() {
    let flags = "--lock dynamodb-skip-1.2 --workload tick --fence idempotency";
    assert_says(flags, "never sees a lease expire. Fix: Upgrade the lock client", "PASSES");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn no_advice_leaves_the_data_on_a_full_redis() {
    for policy in ["allkeys-lru", "noeviction"] {
        let flags = format!(
            "--lock redis --storage redis --fence cas --set redis_persistence=always --set redis_maxmemory={policy}"
        );
        let text = text(&shared_review(&words(&flags)).0);
        assert_has(&text, "Keep both the lock and the data", "remove the lock");
        assert_eq!(text.contains("Redis evicts the data"), policy == "allkeys-lru", "{text}");
    }
}

#[test]
fn a_session_that_can_time_out_does_not_keep_one_holder_by_design() {
    let by_design = "The holder pauses one holder, by design";
    assert_has(
        &wording("mysql-for-update", "off", ""),
        "A holder that pauses for 8.0 h loses the lock",
        by_design,
    );
    assert_says("--lock postgres-for-update", by_design, "A holder that pauses");
}

#[test]
fn an_idempotency_key_does_not_cover_other_side_effects() {
    assert_says(
        "--lock mysql-get-lock-elsewhere --workload tick --fence idempotency",
        "can happen twice",
        "FAILS",
    );
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_an_idle_timeout_is_raised_only_as_far_as_the_work_needs() {
    let flags = "--lock mysql-for-update --set mysql_wait_timeout=8s --set work=1s..9s";
    assert_says(flags, "Fix: Set wait_timeout to 18 s", "PASSES");
}

#[test]
fn a_leader_meets_the_power_loss_in_its_only_term() {
    assert_says("--lock redis --workload leader --fence idempotency", "PASSES", "at risk");
}

#[test]
fn a_refusal_names_what_to_review_instead() {
    for (flags, advice) in [
        ("--lock mysql-for-update --storage s3", "such as mysql-for-update-elsewhere"),
        ("--lock mysql-get-lock-early-snapshot --workload tick", "use ledger"),
    ] {
        let ran = fencepost(&words(&format!("review {flags}")));
        assert!(ran.code == 2 && ran.stderr.contains(advice), "{}", ran.stderr);
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_clients_that_stay_with_a_demoted_primary_do_not_pass() {
    let flags = "--library redis-py@managed --fence cas --set managed_close_on_replica_write=no";
    assert_says(flags, "Fix: Turn on close-on-replica-write", "PASSES");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_longer_call_does_not_help_a_standby_that_waits_indefinitely() {
    let flags = "--library dynamodb-lock-client --workload leader --fence idempotency --max-outage 39s";
    assert_says(&format!("{flags} --set dynamodb_additional_wait=5min"), "Fix: Set leaseDuration", "PASSES");
}

#[test]
fn the_pause_outlasts_both_ticks_that_a_takeover_needs() {
    let flags = "--library dynamodb-lock-client --workload tick --fence idempotency --set tick_every=24h";
    assert_says(flags, "The holder pauses two holders, data safe", "INCONCLUSIVE");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_proposed_row_lock_gets_the_timeout_for_its_transaction() {
    let flags = "--lock redis-naive --storage postgres --verbose";
    assert_says(flags, "Set idle_in_transaction_session_timeout to 30 s", "idle_session_timeout");
}

#[test]
fn a_long_idle_timeout_keeps_the_warning_about_an_open_transaction() {
    let text = wording("spring-jdbc@mysql", "cas", "request_timeout=5s mysql_wait_timeout=10min");
    assert_has(&text, "can block the lock for 10 min", "for hours");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_long_failover_is_fixed_by_the_setting_that_causes_it() {
    for (design, fix) in [
        ("spring-jdbc@mysql-replicated", "give up a request after 30 s"),
        ("redisson@managed --set managed_dns_delay=8min", "cache DNS records for at most 5 s"),
        ("redisson@cluster --set redis_min_replicas=1", "Give the Redis primary 2 replicas"),
    ] {
        assert_says(&format!("--library {design} --fence cas --max-outage 7min"), fix, "PASSES");
    }
}
