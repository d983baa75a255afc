//! A card distinguishes a library's bug from its documented limit, and labels nothing else.

use fencepost_scenarios::failure::checks::Check::{Exclusion, Expiry, Recovery, ReleaseOwner, Threads};
use serde_json::json;

use super::*;

fn failing(adapter: Option<&str>, library: &str, checks: &[Check]) -> Audit {
    let mut audit = clean();
    (audit.adapter, audit.library) = (adapter.map(Into::into), library.into());
    checks.iter().for_each(|check| set(&mut audit, *check, Status::Failed, "A reason."));
    audit
}

fn known_failure(audit: &Audit, check: Check) -> Value {
    let document: Value = serde_json::from_str(&json(audit)).unwrap();
    let result =
        document["checks"].as_array().unwrap().iter().find(|result| result["name"] == check.name()).unwrap();
    result.get("known_failure").unwrap().clone()
}

/// Leaves out JSON, which has fields in place of these words.
#[track_caller]
fn assert_every_card_says(audit: &Audit, words: &str) {
    let [cards @ .., _json] = formats(audit);
    for card in cards {
        assert!(unwrapped(&card).contains(words), "{words:?} is missing in\n{card}");
    }
}

#[test]
fn a_bug_names_the_release_that_fixes_it() {
    // Without Go, an audit of `etcd-concurrency` runs etcdctl.
    for adapter in ["etcdctl", "etcd-concurrency"] {
        let audit = failing(Some(adapter), "etcdctl 3.4.16", &[Exclusion]);
        assert_every_format_says(&audit, "This client has a known bug that can admit");
        assert_every_format_says(&audit, "Safety bug: exclusion.");
        assert_every_card_says(&audit, "Known bug of etcdctl 3.4.16:");
        assert_every_card_says(
            &audit,
            "Fixed in 3.5.0, but not in 3.4.45. This classification is model-labelled",
        );
        let known = known_failure(&audit, Exclusion);
        assert_eq!(
            json!([known["kind"], known["same_version"], known["fixed_in"]]),
            json!(["bug", true, "3.5.0"])
        );
    }
    let unfixed = failing(Some("redis-lock"), "redis-lock 1.0.0", &[ReleaseOwner]);
    assert_every_card_says(&unfixed, "Not fixed as of 1.0.0.");
}

#[test]
fn a_documented_limit_fails_the_audit_unless_it_is_allowed() {
    let mut audit = failing(Some("shedlock-jdbc"), "ShedLock 7.9.0", &[Threads, Recovery]);
    assert_snapshot!("audit_limits", text(&audit, 80, false));
    assert_every_format_says(&audit, "This client has a documented limit that can admit");
    assert_every_format_says(&audit, "Safety limit: threads. Availability limit: recovery.");
    assert_every_card_says(&audit, "Documented limit of ShedLock 7.9.0:");
    assert_eq!(known_failure(&audit, Threads)["kind"], "limit");
    assert_eq!((audit.exit().code(), junit_status(&audit, "threads").as_str()), (1, "failure"));

    audit.allow(&[Threads, Recovery]);
    assert_every_format_says(&audit, "This client has only documented limits that");
    assert_every_format_says(&audit, "Allowed limits: recovery and threads.");
    assert_every_card_says(&audit, "Documented limit of ShedLock 7.9.0:");
}

#[test]
fn a_limit_does_not_excuse_another_failure() {
    let audit = failing(Some("shedlock-jdbc"), "ShedLock 7.9.0", &[Threads, Exclusion]);
    assert_every_format_says(&audit, "This client has a defect that can admit");
    assert_every_format_says(&audit, "Safety defect: exclusion. Safety limit: threads.");
    assert_eq!(known_failure(&audit, Exclusion), Value::Null);
}

#[test]
fn another_version_is_not_classified() {
    for library in ["symfony/lock 8.0.0", "symfony/lock 5.4.530", "symfony/lock"] {
        let audit = failing(Some("symfony-lock"), library, &[Expiry]);
        assert_every_format_says(&audit, "This client has a defect that can leave");
        assert_every_format_says(&audit, "Availability defect: expiry.");
        assert_every_card_says(&audit, "Documented limit of symfony/lock 5.4.53:");
        assert_every_card_says(&audit, "The audited version was not checked");
        let known = known_failure(&audit, Expiry);
        assert_eq!(json!([known["library_version"], known["same_version"]]), json!(["5.4.53", false]));
    }
}

#[test]
fn a_result_without_an_entry_has_no_label() {
    let mut undecided = failing(Some("etcdctl"), "etcdctl 3.4.16", &[]);
    set(&mut undecided, Exclusion, Status::Inconclusive, "A reason.");
    for (audit, check) in [
        (failing(None, "redis-lock 1.0.0", &[ReleaseOwner]), ReleaseOwner),
        (failing(Some("redis-lock"), "redis-lock 1.0.0", &[Exclusion]), Exclusion),
        (failing(Some("redis-lock"), "redis-lock 1.0.0", &[]), ReleaseOwner),
        (failing(Some("shedlock-redis-safe-update"), "ShedLock 7.9.0", &[ReleaseOwner]), ReleaseOwner),
        (failing(Some("etcd-concurrency"), "etcd client 3.6.14", &[Exclusion]), Exclusion),
        (undecided, Exclusion),
    ] {
        assert_eq!(known_failure(&audit, check), Value::Null, "{}", audit.library);
        for output in formats(&audit).map(|output| unwrapped(&output).to_lowercase()) {
            let labels = ["known bug", "safety bug", "documented limit", "safety limit"];
            assert!(labels.iter().all(|label| !output.contains(label)), "{output}");
        }
    }
}
