//! `review --symptom` reproduces the causes that fit an incident, and no others.

mod evidence;
mod inspections;
mod logs;
mod own_names;
mod page;
mod questions;

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::schema::{assert_described, published};
use crate::support::{Ran, fencepost, program, refused, scratch};

fn review(flags: &str) -> Ran {
    fencepost(&Vec::from_iter(["review"].into_iter().chain(flags.split(' '))))
}

fn run_in(dir: &Path, arguments: &str) -> Ran {
    Ran::of(program(&Vec::from_iter(arguments.split(' '))).current_dir(dir).output().unwrap())
}

fn unwrapped(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn diagnosis(flags: &str) -> Value {
    let ran = review(&format!("{flags} --json -"));
    let document: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
    assert_eq!(document["exit_code"], ran.code, "{flags}");
    document
}

fn names<'d>(document: &'d Value, list: &str) -> Vec<&'d str> {
    document[list]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["cause"].as_str().or(entry.as_str()).unwrap())
        .collect()
}

fn cause<'d>(document: &'d Value, name: &str) -> &'d Value {
    let causes = document["causes"].as_array().unwrap();
    causes.iter().find(|cause| cause["cause"] == name).unwrap_or_else(|| panic!("{name}: {document}"))
}

/// Returns the causes that showed the symptom only with another timing, whether or not a bound excludes them.
fn mistimed(document: &Value) -> Vec<&str> {
    [names(document, "ruled_out"), names(document, "other_timing")].concat()
}

#[test]
fn a_diagnosis_matches_its_schema() {
    let document = diagnosis("--library redisson --symptom two-holders --apart 31s");
    assert_described(&published("diagnosis.schema.json"), document, "/causes/0");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_timing_decides_between_causes() {
    const SHEDLOCK: &str = "--library shedlock-jdbc-db-time --set lockAtMostFor=PT5M";
    const REDISSON: &str = "--library redisson --set lockWatchdogTimeout=30000";
    for (design, incident, fitting, others) in [
        (SHEDLOCK, "ran-twice --apart 300ms --set work=2s", "different-names", "long-job pause"),
        (SHEDLOCK, "ran-twice --apart 300ms --set work=50ms", "late-node", "long-job pause"),
        (SHEDLOCK, "two-holders --apart 310s", "long-job", ""),
        (SHEDLOCK, "ran-twice --apart 6min --set work=17min", "as-given", ""),
        ("--library client-go --workload leader", "two-holders --apart 1s", "shared-identity", "pause"),
        (REDISSON, "two-holders --apart 31s", "renewals-fail", ""),
        (REDISSON, "two-holders --apart 2s --after-deployment", "different-names", "pause"),
        (REDISSON, "stuck --stuck-for 3h", "skipped-release", "deployment host-dies"),
        (REDISSON, "stuck --stuck-for 30s --recovered", "deployment", "skipped-release hang"),
        ("--library redis-py-no-timeout", "stuck --stuck-for 3h", "no-expiry", ""),
        ("--library curator-leader-latch --workload leader", "never-runs", "stops-competing", ""),
        (REDISSON, "ran-twice --apart 10s --set work=2s", "late-node", ""),
        (SHEDLOCK, "ran-twice --apart 3min --set lockAtLeastFor=PT2M --set work=1s", "late-node", ""),
        (
            "--library dynamodb-lock-client --set leaseDuration=1s --set heartbeatPeriod=200ms",
            "stuck --set shouldSkipBlockingWait=true",
            "skipped-release",
            "",
        ),
        ("--lock postgres-advisory", "ran-twice --apart 50ms --set work=3min", "pooler", ""),
        ("--lock redis-naive --set lease=1h", "ran-twice --apart 5h --set work=20min", "late-node", ""),
        ("--lock postgres-advisory", "stuck", "other-connection", ""),
        ("--lock postgres-advisory-pgbouncer", "stuck", "as-given", ""),
        ("--lock postgres-for-update", "lost-update", "read-before-lock", ""),
        ("--lock redlock --set latency=30ms..40ms", "never-runs", "as-given", ""),
    ] {
        let document = diagnosis(&format!("{design} --symptom {incident}"));
        let causes = names(&document, "causes");
        assert!(causes.contains(&fitting), "{design} {incident}: {causes:?}");
        for cause in others.split_whitespace() {
            assert!(mistimed(&document).contains(&cause), "{design} {incident}: {cause} in {causes:?}");
        }
        assert_described(&published("diagnosis.schema.json"), document, "/causes/0");
    }
}

#[test]
fn a_pooler_is_not_blamed_for_what_happens_without_it() {
    let design = "--lock postgres-advisory-elsewhere --set postgres_idle_timeout=10s --set work=3min";
    let document = diagnosis(&format!("{design} --symptom two-holders"));
    assert_eq!(names(&document, "causes")[0], "as-given");
    assert!(names(&document, "hidden").contains(&"pooler"), "{document}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_an_idle_connection_is_a_cause_only_if_the_lock_ends_with_it_during_a_job() {
    for (design, expected) in [
        ("--lock postgres-advisory --set work=20min..40min --apart 15min", Some("causes")),
        ("--lock postgres-advisory", Some("causes")),
        ("--lock mysql-get-lock --apart 15min", Some("causes")),
        ("--lock postgres-advisory --set work=5s", Some("no_effect")),
        ("--lock postgres-flag --set work=2min", Some("no_effect")),
        // A lease does not depend on a connection, so the cause is not tried.
        ("--lock postgres-lease --set work=2min", None),
    ] {
        let document = diagnosis(&format!("{design} --symptom ran-twice"));
        let lists_it = |list: &&str| names(&document, list).contains(&"idle-connection");
        assert_eq!(["causes", "no_effect"].into_iter().find(lists_it), expected, "{design}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_waiting_client_repeats_the_job_when_the_first_one_releases() {
    const REDIS_PY: &str = "--library redis-py --set lease=14min";
    for (design, flags, expected) in [
        (REDIS_PY, "--set work=7min --apart 7min", Some("causes")),
        (REDIS_PY, "--set work=7min --set tick_every=24h --apart 7min", Some("causes")),
        (REDIS_PY, "--set work=1min..830s --apart 825s", Some("causes")),
        (REDIS_PY, "--set work=1min --set lock_at_least=9min --apart 9min", Some("causes")),
        (REDIS_PY, "--set work=7min --apart 2min", Some("other_timing")),
        ("--library redisson", "--fence version --apart 20s", Some("causes")),
        ("--lock postgres-advisory", "--set work=7min --apart 7min", Some("causes")),
        // ShedLock never waits.
        ("--library shedlock-jdbc", "--set work=7s --apart 7s", None),
    ] {
        let document = diagnosis(&format!("{design} {flags} --symptom ran-twice"));
        let lists_it = |list: &&str| names(&document, list).contains(&"no-done-check");
        assert_eq!(["causes", "other_timing"].into_iter().find(lists_it), expected, "{design} {flags}");
    }
}

#[test]
fn a_longer_lease_alone_is_not_said_to_prevent_a_second_run() {
    for (design, ending) in [
        ("redis-py", "checks whether the job is already done."),
        ("redis-py --set tick_every=6min", "instead of waiting."),
        ("shedlock-jdbc --set tick_every=6min", "prevented it in every run."),
    ] {
        let document =
            diagnosis(&format!("--library {design} --set lease=5min --set work=7min --symptom ran-twice"));
        let fix = document["causes"][0]["fix"].as_str().unwrap();
        assert!(fix.contains(ending), "{design}: {fix}");
    }
}

#[test]
fn a_deployment_needs_no_expiry_if_the_shutdown_may_release_the_lock() {
    for (flags, fits) in [
        ("redis-py --apart 3min", true),
        ("redis-py --apart 15min", true),
        ("redis-py --set on_sigterm=exit --apart 3min", false),
        ("shedlock-redis --apart 3min", true),
        ("shedlock-jdbc --set tick_every=24h --apart 3min", true),
    ] {
        let document =
            diagnosis(&format!("--library {flags} --set lease=30min --set work=10min --symptom ran-twice"));
        assert_eq!(names(&document, "causes").contains(&"deployment"), fits, "{flags}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_shutdown_keeps_a_scheduled_lock_for_its_least_time() {
    let design = "--library shedlock-jdbc --set lease=30min --set work=10min --set lockAtLeastFor=5min";
    for shutdown in ["", "--set on_sigterm=release "] {
        for (apart, fits) in [("3min", false), ("5min", true), ("7min", true)] {
            let flags =
                format!("{design} --set tick_every=24h {shutdown}--symptom ran-twice --apart {apart}");
            assert_eq!(names(&diagnosis(&flags), "causes").contains(&"deployment"), fits, "{flags}");
        }
    }
    let text = review(&format!("{design} --set tick_every=24h --symptom ran-twice --apart 3min -v")).stdout;
    assert!(unwrapped(&text).contains("The second client came 5"), "the lease is not the bound: {text}");
}

#[test]
fn every_suggested_timer_outlasts_the_longest_job() {
    for (design, timer) in [
        ("--lock postgres-advisory --set postgres_idle_timeout=6min", "--set postgres_idle_timeout="),
        ("--lock redis-naive --set lease=6min", "--set lease="),
    ] {
        let document =
            diagnosis(&format!("{design} --set work=20min..40min --symptom ran-twice --apart 15min"));
        assert!(!names(&document, "causes").contains(&"long-job"), "these jobs are not unusually long");
        let causes = document["causes"].as_array().unwrap();
        let fixes = String::from_iter(causes.iter().map(|cause| cause["tested_changes"].to_string()));
        let values = Vec::from_iter(fixes.split(timer).skip(1).filter(|value| !value.starts_with('0')));
        assert!(!values.is_empty() && values.iter().all(|value| value.starts_with("4800s")), "{fixes}");
    }
}

#[test]
fn a_job_of_unknown_length_rules_nothing_out_by_ending() {
    let document = diagnosis("--library redis-py --set timeout=30 --symptom two-holders --apart 28s");
    let causes = names(&document, "causes");
    assert!(causes.contains(&"cache-cleared") && causes.contains(&"different-names"), "{causes:?}");
    assert!(!causes.contains(&"shared-identity"), "redis-py draws a token for each grant");
}

#[test]
fn advice_names_the_setting_that_overrides_the_usual_one() {
    let text =
        review("--library redisson --set leaseTime=10s --set work=15s --symptom two-holders --apart 11s")
            .stdout;
    let text = unwrapped(&text);
    assert!(text.contains("(pass no leaseTime)") && text.contains("or leaseTime, if you pass it"), "{text}");
    let ambiguous = ["review", "--library", "redis-py", "--set", "timeout=5s", "--symptom", "stuck"];
    refused(&ambiguous, &["set Lock.timeout"]);
    let both = ["review", "--library", "redisson", "--set", "leaseTime=5s", "--set", "lease=9s"];
    refused(&both, &["--set leaseTime=5s and --set lease=9s"]);
}

#[test]
fn no_answer_is_forced() {
    let ran = review("--library redis-py --fence version --symptom lost-update -v");
    assert_eq!(ran.code, 5, "{}", ran.stdout);
    for part in ["(not reproduced)", "audit --job", "audit --library redis-py"] {
        assert!(ran.stdout.contains(part), "{}", ran.stdout);
    }
}

#[test]
fn a_design_that_fails_by_itself_hides_the_other_causes() {
    let document = diagnosis("--lock postgres-advisory-pgbouncer --symptom two-holders");
    assert_eq!(names(&document, "causes")[0], "as-given");
    assert!(names(&document, "hidden").contains(&"different-names"), "{document}");
    assert_eq!(document["causes"][0]["tested_changes"][0]["changes"][0], "--set pgbouncer_pool_mode=session");
}

#[test]
fn only_a_fence_is_said_to_protect_the_data_from_a_pause() {
    let document = diagnosis("--library redis-py --symptom lost-update --apart 11s");
    let pause =
        document["causes"].as_array().unwrap().iter().find(|cause| cause["cause"] == "pause").unwrap();
    let changes = Vec::from_iter(
        pause["tested_changes"].as_array().unwrap().iter().map(|tested| &tested["changes"][0]),
    );
    assert_eq!(changes, ["--fence version"]);
}

#[test]
fn each_saved_cause_replays() {
    let dir = scratch("saved-causes");
    let run = |arguments: &str| run_in(&dir, arguments);
    assert_eq!(run("review --library redisson --symptom lost-update --save .").code, 1);
    assert_eq!(run("review --library redisson --symptom ran-twice --save twice").code, 1);
    fs::rename(dir.join("twice/no-done-check.toml"), dir.join("no-done-check.toml")).unwrap();
    for (file, words) in [
        ("no-done-check.toml", "but ignores that"),
        ("cache-cleared.toml", "is flushed"),
        ("read-before-lock.toml", "mistake=none"),
    ] {
        let text = fs::read_to_string(dir.join(file)).unwrap();
        let replay = run(text.lines().next().unwrap().strip_prefix("# fencepost ").unwrap());
        assert!(replay.code == 0 && replay.stdout.contains(words), "{}{}", replay.stdout, replay.stderr);
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_review_saves_the_outage_for_which_it_fails() {
    let dir = scratch("saved-outage");
    let run = |arguments: &str| run_in(&dir, arguments);
    let ran = run("review --lock redis-no-ttl --fence version --save .");
    assert!(ran.code == 3 && ran.stdout.contains("--save failures"), "{}", ran.stdout);
    let text = fs::read_to_string(dir.join("outage.toml")).unwrap();
    let replay = run(text.lines().next().unwrap().strip_prefix("# fencepost ").unwrap());
    assert!(replay.stdout.contains("no client could get the lock"), "{}{}", replay.stdout, replay.stderr);
}

#[test]
fn timing_that_belongs_to_another_symptom_is_refused() {
    refused(&["review", "--lock", "redis", "--symptom", "stuck", "--apart", "1s"], &["--stuck-for"]);
    refused(&["review", "--lock", "redis", "--symptom", "ran-twice", "--recovered"], &["--apart"]);
    refused(&["review", "--lock", "redis", "--symptom", "stuk"], &["did you mean `stuck`?"]);
    refused(&["review", "--lock", "redis", "--lock", "etcd", "--symptom", "stuck"], &["one design"]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_cause_is_ruled_out_or_listed_only_with_reason() {
    let late = "--library shedlock-jdbc-db-time --set lockAtMostFor=PT10M --set lockAtLeastFor=PT5M --set tick_every=1h \
                --set work=2s --symptom ran-twice --apart 7m";
    let late = diagnosis(late);
    assert!(names(&late, "causes").contains(&"late-node"));
    assert!(!names(&late, "ruled_out").contains(&"client-clock"));
    let unrenewed = "--library spring-jdbc --set timeToLive=60000 --symptom stuck --stuck-for 2h --recovered";
    assert!(!names(&diagnosis(unrenewed), "causes").contains(&"long-job"));
    for (flags, words) in [
        (
            "shedlock-jdbc --set lockAtMostFor=PT10M --set tick_every=1min --set work=2s --symptom ran-twice --apart 58s",
            "lockAtLeastFor to \"59400ms\"",
        ),
        (
            "consul-api --set SessionTTL=1h --set work=10m --symptom two-holders --apart 60s",
            "before the lease did",
        ),
        (
            "client-go --set ReleaseOnCancel=true --symptom two-holders --apart 1s",
            "your job stops before the lock is",
        ),
        ("shedlock-redis --symptom never-runs --stuck-for 2h", "A job that is scheduled often"),
        ("redisson --set work=5m --symptom stuck --stuck-for 4m", "while one of your jobs runs"),
        ("shedlock-jdbc --set tick_every=1m --symptom never-runs --stuck-for 2h", "Synchronise the"),
        (
            "shedlock-redis --set lockAtMostFor=12h --set fixedRate=1s --symptom stuck --stuck-for 24h",
            "resumed within 12.0 h",
        ),
        ("client-go --set owner_scope=shared --symptom two-holders", "Stop sharing one identity"),
        ("redis-py --set deployment=sentinel --symptom two-holders --apart 1s", "sentinel_down_after=30s"),
        (
            "shedlock-redis --set lockAtMostFor=PT10M --set work=15m --symptom two-holders --apart 5m",
            "for a third",
        ),
    ] {
        let text = unwrapped(&review(&format!("--library {flags} -v")).stdout);
        assert!(text.contains(words), "{text}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_timing_that_the_runs_happen_to_miss_rules_nothing_out() {
    const HOURLY: &str = "shedlock-jdbc --set lockAtMostFor=10m --set work=1m --set fixedRate=1h";
    const MISSED: &str = "--set lockAtMostFor=10m --set work=5s..2m --set tick_every=15m --symptom never-runs \
                          --stuck-for 30m --recovered";
    const EVERY_SECOND: &str = "shedlock-redis --set lockAtMostFor=60s --set fixedRate=1s";
    for (flags, cause, list) in [
        // The session is renewed every 20 s, so its lease can end 40 s after a grant.
        ("etcd-concurrency --set work=58s --symptom two-holders --apart 42s", "pause", "causes"),
        ("etcd-concurrency --set work=58s --symptom two-holders --apart 25s", "pause", "other_timing"),
        ("redisson --set work=28s --symptom two-holders --apart 22s", "pause", "other_timing"),
        ("redisson --set work=2s --symptom lost-update --apart 10s", "read-before-lock", "causes"),
        ("redisson --set work=2s --symptom lost-update --apart 10s", "different-names", "other_timing"),
        (
            &format!("{HOURLY} --set on_sigterm=release --symptom ran-twice --apart 20s"),
            "deployment",
            "causes",
        ),
        (
            &format!("{HOURLY} --set on_sigterm=exit --symptom ran-twice --apart 20s"),
            "deployment",
            "other_timing",
        ),
        // A job of 62 s deletes its successor's lock.
        (
            &format!("{EVERY_SECOND} --set work=10s..70s --symptom two-holders --apart 2s"),
            "as-given",
            "causes",
        ),
        ("redis-py --set timeout=60 --set work=1s..61s --symptom two-holders", "as-given", "causes"),
        ("shedlock-jdbc --set work=10ms..20s --symptom ran-twice --apart 100ms", "late-node", "causes"),
        ("redisson --set work=100ms..10min --symptom lost-update --apart 1s", "read-before-lock", "causes"),
        // The driver's retries outlast a short partition.
        ("dynamodb-lock-client --symptom stuck --stuck-for 1h", "stops-competing", "causes"),
        ("redisson --set work=10m --symptom never-runs --stuck-for 2h", "stops-competing", "causes"),
        (&format!("shedlock-jdbc {MISSED}"), "client-clock", "causes"),
        (&format!("shedlock-jdbc-db-time {MISSED}"), "client-clock", "no_effect"),
        (&format!("shedlock-jdbc-db-time {MISSED}"), "stalled-transaction", "causes"),
    ] {
        let document = diagnosis(&format!("--library {flags}"));
        assert!(names(&document, list).contains(&cause), "{flags}: {:?}", names(&document, list));
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_stalled_transaction_outlasts_the_lease_unless_the_server_ends_it() {
    for (design, fits) in [
        ("spring-jdbc --recovered", true),
        ("spring-jdbc --set postgres_idle_timeout=30s", false),
        ("shedlock-jdbc-db-time@mysql", true),
        ("redisson", false),
    ] {
        let document = diagnosis(&format!("--library {design} --symptom stuck --stuck-for 15m"));
        assert_eq!(names(&document, "causes").contains(&"stalled-transaction"), fits, "{design}");
    }
    // The stall comes before the first job, and still lasts until that timeout.
    let document = diagnosis("--library shedlock-jdbc-db-time@mysql --symptom stuck --stuck-for 15m");
    let stalled = cause(&document, "stalled-transaction");
    let changes = stalled["tested_changes"].as_array().unwrap();
    assert!(changes.len() == 1 && changes[0]["effect"] == "shortens", "{changes:?}");
    let hours = stalled["to_ns"].as_u64().map(|ns| (ns as f64 / 3.6e12).round());
    assert_eq!(hours, Some(8.0), "the default wait_timeout ends it");
}

/// `idle_session_timeout` does not end a session that is inside a transaction.
#[test]
fn a_diagnosis_names_the_timeout_that_frees_the_lock() {
    for (design, timeouts) in [
        ("--library spring-jdbc", "idle_in_transaction_session_timeout"),
        ("--lock postgres-for-update", "idle_in_transaction_session_timeout"),
        ("--lock postgres-advisory", "idle_session_timeout and idle_in_transaction_session_timeout"),
    ] {
        let text = unwrapped(
            &review(&format!("{design} --set work=1min --symptom stuck --stuck-for 15m --verbose")).stdout,
        );
        assert!(text.to_lowercase().contains(&format!("set {timeouts} to")), "{text}");
        assert_eq!(
            text.contains("idle_session_timeout"),
            timeouts.contains("idle_session_timeout"),
            "{text}"
        );
    }
}

#[test]
fn a_quicker_handover_is_no_fix_for_a_second_run() {
    let document = diagnosis("--library shedlock-jdbc --symptom ran-twice --after-deployment");
    let causes = document["causes"].as_array().unwrap();
    let fix = causes.iter().find(|cause| cause["cause"] == "deployment").unwrap()["fix"].as_str().unwrap();
    assert!(fix.contains("safe to run twice"), "{fix}");
}

#[test]
fn a_late_node_is_no_cause_if_punctual_ones_overlap_too() {
    let flags = "--library shedlock-jdbc --set lockAtMostFor=1m --set work=5m --symptom two-holders";
    assert_eq!(names(&diagnosis(&format!("{flags} --set tick_every=45s")), "causes"), ["as-given"]);
    let text = unwrapped(&review(&format!("{flags} --set tick_every=1h --apart 2m -v")).stdout);
    assert!(text.contains("while the first run goes on") && !text.contains("run had ended"), "{text}");
}

#[test]
fn a_shorter_lease_states_its_cost() {
    let document = diagnosis(
        "--library shedlock-jdbc --set lockAtMostFor=PT1H --set work=1min --set fixedRate=5m --symptom never-runs \
         --stuck-for 10min --recovered",
    );
    let deployment = cause(&document, "deployment").to_string();
    assert!(deployment.contains("A shorter pause can then"), "{deployment}");
}
