//! A review names the cause of a failure, and accuses a library only of a defect that it has.

use super::{wording, words};
use crate::support::fencepost;

#[track_caller]
fn assert_has(text: &str, wanted: &str, unwanted: &str) {
    assert!(text.contains(wanted) && !text.contains(unwanted), "{text}");
}

#[test]
fn a_commit_that_the_storage_forgets_is_not_blamed_on_a_second_holder() {
    let text = wording("mysql-for-update", "off", "mysql_flush_at_commit=off");
    assert_has(&text, "the storage forgets a commit", "a second client takes");
}

#[test]
fn a_session_that_can_time_out_does_not_keep_one_holder_by_design() {
    let by_design = "The holder pauses one holder, by design";
    assert_has(
        &wording("mysql-for-update", "off", ""),
        "A holder that pauses for 8.0 h loses the lock",
        by_design,
    );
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
fn a_long_idle_timeout_keeps_the_warning_about_an_open_transaction() {
    let text = wording("spring-jdbc@mysql", "version", "request_timeout=5s mysql_wait_timeout=10min");
    assert_has(&text, "can block the lock for 10 min", "for hours");
}
