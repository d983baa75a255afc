//! A diagnosis places each cause under the answers that it gives, rules out only what a bound excludes, and advises only what it knows.

use fencepost_models::catalogue;
use serde_json::Value;

use super::{cause, diagnosis, names, review, unwrapped};

/// Returns the answers under which a cause is listed.
fn answers<'d>(document: &'d Value, cause: &str) -> Vec<&'d str> {
    let answers = document["observation"]["answers"].as_array().unwrap();
    let listing = answers.iter().filter(|answer| names(answer, "causes").contains(&cause));
    listing.map(|answer| answer["answer"].as_str().unwrap()).collect()
}

#[test]
fn a_dead_holder_stays_in_view_if_its_outage_can_outlast_the_lease() {
    for flags in [
        "--library redisson --set lockWatchdogTimeout=30000 --symptom never-runs --stuck-for 24h",
        "--library consul-api --set SessionTTL=15s --set LockDelay=60s --symptom stuck --stuck-for 85s --recovered",
    ] {
        let document = diagnosis(flags);
        for cause in ["deployment", "host-dies"] {
            assert!(answers(&document, cause).contains(&"free"), "{flags}: {cause}");
        }
    }
}

#[test]
fn a_lock_that_is_kept_beyond_the_interval_is_named() {
    let flags = "--library shedlock-jdbc --set fixedRate=10s --set lockAtLeastFor=60s --set lockAtMostFor=2m \
                 --set work=1s --symptom never-runs --stuck-for 60s --recovered";
    assert!(cause(&diagnosis(flags), "as-given").to_string().contains("less than the job's interval"));
    let without_interval = diagnosis(&flags.replace("--set fixedRate=10s ", ""));
    assert!(!names(&without_interval, "causes").contains(&"as-given"), "{without_interval}");
    assert!(!without_interval.to_string().contains("less than the job's interval"));
}

#[test]
fn a_run_is_described_only_under_the_answer_that_it_gives() {
    let text = |seen: &str| {
        let flags =
            "--library shedlock-jdbc --set lockAtMostFor=10m --set lockAtLeastFor=5m --symptom never-runs";
        unwrapped(&review(&format!("{flags} --seen {seen} -v")).stdout)
    };
    let (falls, blocked) = (text("falls"), text("no-expiry"));
    assert!(blocked.contains("idle_in_transaction_session_timeout"), "{blocked}");
    assert!(!falls.contains("idle_in_transaction_session_timeout"), "{falls}");
    assert!(falls.contains("The death of the holder's host (not reproduced)"), "{falls}");
}

#[test]
fn a_hung_job_can_leave_the_lock_free_unless_it_is_renewed() {
    let hang = |library: &str| {
        let document = diagnosis(&format!("--library {library} --set work=5s --symptom never-runs"));
        answers(&document, "hang").join(" ")
    };
    assert_eq!([hang("shedlock-redis"), hang("redisson")], ["free falls", "resets"]);
}

#[test]
fn a_hung_job_is_said_to_lose_its_lease_only_if_the_lock_can_look_free() {
    for (library, symptom, loses_lease) in [
        ("shedlock-redis", "never-runs", true),
        ("shedlock-redis", "stuck", false),
        ("redisson", "never-runs", false),
    ] {
        let document = diagnosis(&format!("--library {library} --set work=5s --symptom {symptom}"));
        let hang = cause(&document, "hang").to_string();
        assert_eq!(hang.contains("keeps the lock until its lease ends"), loses_lease, "{library}: {hang}");
    }
}

#[test]
fn a_lease_rules_nothing_out_for_a_team_that_has_seen_no_expiry() {
    let flags = "--lock redis-naive --set lease=60s --set work=5s --symptom stuck --stuck-for 10min --seen";
    let rules_out = |seen: &str| review(&format!("{flags} {seen} -v")).stdout.contains("Ruled out");
    assert_eq!(["falls", "no-expiry"].map(rules_out), [true, false]);
}

#[test]
fn a_slow_job_is_reproduced_only_if_the_model_keeps_the_lock_for_the_whole_outage() {
    for (lease, exit_code, list) in [("10s", 5, "not_simulated"), ("20min", 3, "causes")] {
        let design = format!("--lock redis-naive --set lease={lease}");
        let diagnosis = diagnosis(&format!("{design} --symptom stuck --stuck-for 10min --recovered"));
        assert_eq!(diagnosis["exit_code"], exit_code, "{lease}");
        assert!(names(&diagnosis, list).contains(&"long-job"), "{lease}");
        // The team's own lock may be renewed.
        assert!(names(&diagnosis, "shortlist").contains(&"long-job"), "{lease}");
    }
}

#[test]
fn removing_a_further_cause_is_no_cure_for_a_design_that_fails_as_it_is() {
    let flags = "--library shedlock-redis --set fixedDelay=10min --set lockAtMostFor=PT5M --set work=8min \
                 --symptom ran-twice --apart 6min --seen overlapped -v";
    let text = unwrapped(&review(flags).stdout);
    assert!(text.contains("your design also fails as it is") && !text.contains("did not recur"), "{text}");
}

#[test]
fn answers_that_a_store_does_not_distinguish_rule_out_the_same_causes() {
    let [falls, resets] = ["falls", "resets"].map(|seen| {
        let flags = "--library curator --set sessionTimeoutMs=10000 --symptom stuck --stuck-for 1h";
        let text = unwrapped(&review(&format!("{flags} --seen {seen} -v")).stdout);
        text.split_once("Ruled out").unwrap_or_else(|| panic!("{seen}: {text}")).1.to_owned()
    });
    assert_eq!(falls, resets);
}

#[test]
fn a_limit_of_the_simulated_server_rules_nothing_out() {
    let ruled_out = |timeout_ms: u32| {
        let flags =
            format!("--library curator --set sessionTimeoutMs={timeout_ms} --symptom stuck --stuck-for 110s");
        names(&diagnosis(&flags), "ruled_out").contains(&"host-dies")
    };
    assert_eq!([10_000, 120_000].map(ruled_out), [true, false]);
}

#[test]
fn an_interval_stays_a_cause_although_the_lock_is_kept_for_most_of_it() {
    let flags = "--library shedlock-jdbc --set lockAtMostFor=57s --set lockAtLeastFor=57s --set fixedRate=60000 \
                 --set work=2s --symptom ran-twice";
    for timing in ["", " --apart 58s"] {
        let text = unwrapped(&review(&format!("{flags}{timing} --seen in-turn -v")).stdout).to_lowercase();
        assert!(
            text.contains("a schedule that counts from") && !text.contains("starts the job late"),
            "{text}"
        );
        assert!(text.contains("at the same wall-clock time on every node, as cron does"), "{text}");
    }
}

#[test]
fn a_job_far_longer_than_the_given_one_is_named_as_such() {
    let document = diagnosis("--library redis-py --set lease=1min --set work=2s --symptom two-holders");
    let text = unwrapped(&cause(&document, "long-job").to_string());
    assert!(text.contains("a job of more than the 2 s that you gave"), "{text}");
}

#[test]
fn a_cause_is_listed_under_the_answer_that_its_run_gave() {
    let flags = "--library redis-py --set lease=10s --set work=15s..25s --symptom ran-twice --apart 12s";
    assert_eq!(answers(&diagnosis(flags), "late-node"), ["overlapped", "in-turn"]);
    let text = unwrapped(&review(&format!("{flags} --seen in-turn -v")).stdout);
    assert!(text.contains("A node that starts the job late (not reproduced)"), "{text}");
}

#[test]
fn each_cause_stands_under_the_answer_that_it_gives_on_this_lock() {
    for (flags, expected) in [
        (
            "--library redisson --symptom stuck",
            &[
                ("hang", "resets"),
                ("host-dies", "falls"),
                ("stops-competing", "free"),
                ("no-expiry", "no-expiry"),
            ][..],
        ),
        ("--library redis-py --symptom stuck", &[("hang", "falls")]),
        (
            "--library redis-py-no-timeout --symptom stuck",
            &[("hang", "no-expiry"), ("host-dies", "no-expiry")],
        ),
        (
            "--library redisson --symptom ran-twice",
            &[("cache-cleared", "overlapped"), ("no-done-check", "in-turn")],
        ),
    ] {
        let document = diagnosis(flags);
        for (name, answer) in expected {
            assert_eq!(answers(&document, name), [*answer], "{flags}: {name}");
        }
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_only_a_given_lease_of_a_sound_client_rules_a_cause_out() {
    for (flags, expected) in [
        ("--library redis-py --set lease=5min --symptom two-holders --apart 300ms", &["long-job"][..]),
        ("--library redisson --set lease=30s --symptom two-holders --apart 2s", &["renewals-fail"]),
        ("--library redisson --set lease=30s --symptom stuck --stuck-for 3h", &["deployment", "host-dies"]),
        // The lease is only assumed.
        ("--library redis-py --symptom two-holders --apart 300ms", &[]),
        ("--library redisson --symptom stuck --stuck-for 3h", &[]),
        // A late DEL frees the next holder's lock at any time.
        ("--library shedlock-redis --set lease=5min --symptom two-holders --apart 300ms", &[]),
        // The next scheduled run may be a day later.
        ("--library shedlock-redis-safe-update --set lease=1min --symptom never-runs --stuck-for 3h", &[]),
        // A dead client can leave the row locked.
        ("--library spring-jdbc --set lease=30s --symptom stuck --stuck-for 24h", &[]),
        // A waiter may give up before it has timed the lease.
        ("--library dynamodb-lock-client --set lease=20s --symptom stuck --stuck-for 3h", &[]),
        // The session's renewals may have stopped before the grant.
        ("--library etcd-concurrency --set lease=1min --symptom two-holders --apart 5s", &[]),
        // A pool can close the connection of a leaked lock.
        ("--lock postgres-advisory --symptom stuck --stuck-for 1h --recovered", &[]),
    ] {
        let document = diagnosis(flags);
        assert_eq!(names(&document, "ruled_out"), expected, "{flags}");
        for name in names(&document, "other_timing").into_iter().chain(names(&document, "not_simulated")) {
            assert!(!answers(&document, name).is_empty(), "{flags}: {name} is out of view");
        }
    }
}

#[test]
fn a_holder_that_dies_between_two_requests_leaves_a_key_without_an_expiry() {
    let document = diagnosis("--lock redis-setnx --set lease=10s --symptom stuck --stuck-for 3h");
    assert_eq!(names(&document, "causes")[0], "no-expiry");
    for name in ["deployment", "host-dies"] {
        assert_eq!(cause(&document, name)["to_ns"], Value::Null);
        assert!(answers(&document, name).contains(&"no-expiry"), "{name}");
    }
}

#[test]
fn a_busy_pool_keeps_a_stranded_lock() {
    const STUCK: &str = "--symptom stuck --stuck-for 16h";
    let pooled = diagnosis(&format!("--lock postgres-advisory-pgbouncer {STUCK}"));
    assert_eq!(cause(&pooled, "as-given")["mechanism"], "pooler");
    assert!(names(&diagnosis(&format!("--lock postgres-advisory {STUCK}")), "causes").contains(&"pooler"));
    let idle = diagnosis(&format!("--lock postgres-advisory-pgbouncer --set pgbouncer_load=idle {STUCK}"));
    assert!(names(&idle, "other_timing").contains(&"as-given"), "an idle pool closes the session");
}

#[test]
fn a_skipped_release_keeps_other_processes_waiting_although_its_own_can_reenter() {
    let document = diagnosis("--library spring-redis --symptom stuck --stuck-for 60s --recovered");
    assert!(names(&document, "causes").contains(&"skipped-release"), "{document}");
}

#[test]
fn a_cause_that_the_library_excludes_is_left_out() {
    for (flags, name, is_listed) in [
        ("--library spring-redis", "shared-identity", false),
        ("--library spring-jdbc", "shared-identity", true),
        ("--library shedlock-jdbc-db-time", "open-transaction", false),
        ("--lock postgres-lease", "open-transaction", true),
    ] {
        let document = diagnosis(&format!("{flags} --symptom ran-twice --apart 1s"));
        assert_eq!(!answers(&document, name).is_empty(), is_listed, "{flags}");
    }
}

#[test]
fn a_lock_without_an_expiry_is_not_told_to_release_on_sigterm() {
    let document = diagnosis("--library redis-py-no-timeout --symptom never-runs --stuck-for 48h");
    assert!(document["causes"][0]["fix"].as_str().unwrap().starts_with("Give every grant an expiry"));
    let fix = cause(&document, "deployment")["fix"].as_str().unwrap();
    assert!(fix.contains("with a timeout") && !fix.contains("SIGTERM"), "{fix}");
}

#[test]
fn no_timer_is_sized_from_a_job_that_the_team_has_not_given() {
    for (flags, timer, is_sized) in [
        ("--library redis-py --symptom two-holders", "--set lease=", false),
        ("--library redis-py --set work=2s --symptom two-holders", "--set lease=", false),
        ("--library redis-py --set work=1min --symptom two-holders", "--set lease=", true),
        ("--lock postgres-advisory --symptom stuck", "--set postgres_idle_timeout=", false),
    ] {
        let document = diagnosis(flags);
        let mut causes = document["causes"].as_array().unwrap().iter();
        assert_eq!(
            causes.any(|cause| cause["tested_changes"].to_string().contains(timer)),
            is_sized,
            "{flags}"
        );
    }
}

#[test]
fn an_interval_repeats_a_job_at_any_phase_and_cron_does_not() {
    const REPEAT: &str = "--library shedlock-jdbc-db-time --set lockAtMostFor=10m --set work=2s --symptom ran-twice --apart 3min";
    for interval in ["fixedRate", "fixedDelay"] {
        let document = diagnosis(&format!("{REPEAT} --set {interval}=3600000"));
        assert_eq!(document["causes"][0]["mechanism"], "unaligned-schedule", "{interval}");
        assert_eq!(document["causes"][0]["tested_changes"][0]["changes"][0], "--set schedule=cron");
        assert_eq!(answers(&document, "late-node"), [""; 0], "a hold for one phase is no fix");
    }
    let unknown = diagnosis(&format!("{REPEAT} --set tick_every=1h"));
    assert!(names(&unknown, "causes").contains(&"unaligned-schedule"));
    let cron = diagnosis(&format!("{REPEAT} --set tick_every=1h --set schedule=cron"));
    assert!(names(&cron, "causes").contains(&"late-node") && answers(&cron, "unaligned-schedule").is_empty());
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_only_an_audit_that_can_start_the_lock_is_offered() {
    for (lock, has_job, server) in
        [("redis", true, "redis"), ("etcd", false, "etcd"), ("consul", false, "none")]
    {
        let text = review(&format!("--lock {lock} --symptom two-holders -v")).stdout;
        assert_eq!(text.contains("audit --job"), has_job, "{text}");
        assert!(text.contains(&format!("audit --server {server} --client")), "{text}");
    }
}

#[test]
#[ignore = "minutes of CPU time"]
fn every_cause_of_every_library_is_in_whole_sentences() {
    for library in catalogue::libraries() {
        for symptom in ["ran-twice", "two-holders", "lost-update", "stuck", "never-runs", "loses-lock"] {
            let document = diagnosis(&format!("--library {} --symptom {symptom}", library.lock.name));
            for cause in ["causes", "other_causes"].iter().flat_map(|list| document[list].as_array().unwrap())
            {
                assert!(
                    symptom == "loses-lock"
                        || !answers(&document, cause["cause"].as_str().unwrap()).is_empty(),
                    "{cause}"
                );
                for field in ["explanation", "confirmation", "fix"] {
                    let text = cause[field].as_str().unwrap();
                    let is_whole = text.starts_with(char::is_uppercase) && text.ends_with('.');
                    assert!(is_whole && !text.contains(['{', '}']) && !text.contains("  "), "{text}");
                }
            }
        }
    }
}
