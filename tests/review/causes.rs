//! A review names the cause of a failure, and accuses a library only of a defect that it has.

use super::{text, words};
use crate::support::fencepost;

#[track_caller]
fn assert_says(flags: &str, wanted: &str, unwanted: &str) {
    let text = text(&fencepost(&words(&format!("review {flags}"))));
    assert!(text.contains(wanted) && !text.contains(unwanted), "{text}");
}

#[test]
fn neither_a_late_grant_nor_a_wrong_clock_is_taken_for_a_flawed_statement() {
    assert_says(
        "--library spring-jdbc@mysql --verbose",
        "accepted a grant that had already expired",
        "has a defect",
    );
}

#[test]
fn an_evicted_token_counter_is_no_defect_of_the_library() {
    let flags = "--library redisson-fenced --fence read-write --set redis_maxmemory=allkeys-lru --set redis_turnover=5s";
    assert_says(flags, "Redis can evict the token counter", "has a defect");
}

#[test]
fn a_commit_that_the_storage_forgets_is_not_blamed_on_a_second_holder() {
    let flags = "--lock mysql-for-update --set mysql_flush_at_commit=off";
    assert_says(flags, "the storage forgets a commit", "a second client takes");
}

#[test]
fn a_mistake_is_not_blamed_on_the_service_and_dropping_the_lock_needs_a_durable_storage() {
    let flags = "--lock mysql-get-lock --set mistake=release-on-other-connection --verbose";
    assert_says(flags, "the MySQL that holds the data never loses a write", "a service did not respond");
}

#[test]
fn a_scheduled_job_can_repeat_under_one_holder() {
    assert_says("--library dynamodb-lock-client --workload tick", "One holder is enough", "has a defect");
}

#[test]
fn a_client_that_waits_for_its_only_replica_is_advised_to_add_one() {
    assert_says("--lock redis-cluster-wait --fence cas", "redis_replicas=2", "PASSES");
}

#[test]
fn the_outage_covers_a_waiter_whose_call_gives_up_and_starts_again() {
    let flags = "--library dynamodb-lock-client --fence cas --max-outage 30s";
    assert_says(flags, "FAILS. If the holder", "PASSES");
    assert_says(&format!("{flags} --set dynamodb_additional_wait=60s"), "PASSES", "FAILS");
}
