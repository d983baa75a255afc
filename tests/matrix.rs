//! `fencepost matrix`: cells, ratings and costs.

use serde_json::Value;

use crate::support::{fencepost, refused};

fn json(arguments: &[&str]) -> Value {
    let ran = fencepost(&[&["matrix", "--json", "-"], arguments].concat());
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    serde_json::from_str(&ran.stdout).unwrap()
}

fn lock<'a>(document: &'a Value, name: &str) -> &'a Value {
    document["locks"].as_array().unwrap().iter().find(|lock| lock["lock"] == name).unwrap()
}

#[test]
fn tables_and_recommendations_fit_80_columns() {
    // These locks include the longest name and the widest cells.
    let locks = ["redis", "postgres-for-update", "postgres-advisory-elsewhere", "none"];
    let locks = locks.map(|lock| ["--lock", lock]).concat();
    let ran = fencepost(&[&["matrix", "--seeds", "20"], &locks[..]].concat());
    assert_eq!(ran.code, 0);
    insta::assert_snapshot!(ran.stdout);
    for line in ran.stdout.lines().filter(|line| !line.contains("scenario matrix-")) {
        assert!(line.chars().count() <= 80, "{line}");
    }
}

/// Returns a cell's result and the fence that sufficed.
fn cell<'a>(document: &'a Value, name: &str, fault: &str) -> (&'a str, Option<&'a str>) {
    let faults = lock(document, name)["faults"].as_array().unwrap();
    let cell = faults.iter().find(|cell| cell["fault"] == fault).unwrap();
    (cell["result"].as_str().unwrap(), cell["fence"].as_str())
}

#[test]
fn ratings_match_the_known_properties_of_each_lock() {
    let document = json(&["--seeds", "30"]);
    let is_fit = |name: &str, purpose: &str| lock(&document, name)[purpose] == true;
    for name in ["redis", "redis-sentinel", "postgres-lease", "postgres-advisory-elsewhere"] {
        assert!(!is_fit(name, "fit_for_correctness") && is_fit(name, "fit_for_efficiency"), "{name}");
    }
    for name in ["etcd", "zookeeper", "consul", "chubby", "kubernetes", "postgres-for-update"] {
        assert!(is_fit(name, "fit_for_correctness"), "{name}");
    }
    assert!(is_fit("none", "fit_for_correctness") && !is_fit("none", "fit_for_efficiency"));
    assert!(document["advice"].as_array().unwrap().iter().all(|advice| advice["borne_out"] != false));

    // A server that loses a grant reissues its token, so only `cas` helps. Locks with tokens are run with both
    // fences.
    assert_eq!(cell(&document, "redis", "clock"), ("saved", Some("read-write")));
    assert_eq!(cell(&document, "redis", "crash"), ("saved", Some("cas")));
    assert_eq!(cell(&document, "redis", "disk"), ("saved", Some("cas")));
    assert_eq!(cell(&document, "redlock", "pause"), ("fenced", Some("cas")));
    assert_eq!(cell(&document, "postgres-for-update", "disk"), ("failed", None));
    // An asynchronous standby can lack acknowledged writes.
    assert_eq!(cell(&document, "postgres-for-update", "crash"), ("held", None));
    assert_eq!(cell(&document, "postgres-patroni-for-update", "crash"), ("failed", None));
    // An idempotency key prevents double debits under every lock.
    let rows = document["rows"].as_array().unwrap();
    let with_key: Vec<_> = rows.iter().filter(|row| row["fence"] == "idempotency").collect();
    assert!(with_key.len() > 50 && with_key.iter().all(|row| row["double_debits"] == 0));

    // With an open session, an etcd acquire is one commit: a round trip to the leader, one to a follower, and an
    // fsync.
    let (etcd, redis) = (lock(&document, "etcd"), lock(&document, "redis"));
    assert_eq!((&etcd["round_trips"], &etcd["fsyncs"]), (&2.into(), &1.into()));
    assert_eq!((&redis["round_trips"], &redis["fsyncs"]), (&1.into(), &0.into()));
    // PostgreSQL detects a dead host only by TCP keepalive: 7,200 s idle, then nine probes.
    let waited_ms = lock(&document, "postgres-for-update")["wait_after_death_ms"].as_u64().unwrap();
    assert!((7_874_000..7_877_000).contains(&waited_ms), "{waited_ms}");
}

#[test]
fn output_is_independent_of_the_thread_count() {
    let on = |threads| json(&["--seeds", "5", "--lock", "redis*", "--lock", "etcd", "--threads", threads]);
    assert_eq!(on("1"), on("2"));
}

#[test]
fn an_unknown_lock_gets_a_suggestion() {
    refused(&["matrix", "--lock", "etcdd"], &["no lock `etcdd`: did you mean `etcd`, ", "list locks"]);
    refused(&["matrix", "--seeds", "0"], &["--seeds"]);
}

/// Clients that never check their lease are common, but not among the default rows.
#[test]
fn any_lock_runs_under_the_faults_of_its_service() {
    let document = json(&["--seeds", "10", "--lock", "redis-unchecked", "--lock", "postgres-advisory"]);
    let names: Vec<_> = document["locks"].as_array().unwrap().iter().map(|lock| &lock["lock"]).collect();
    assert_eq!(names, ["redis-unchecked", "postgres-advisory"]);
    assert_eq!(cell(&document, "redis-unchecked", "pause"), ("fenced", Some("read-write")));
    assert_eq!(cell(&document, "postgres-advisory", "pause"), ("held", None));
    assert!(lock(&document, "redis-unchecked")["acquire_p50_ms"].is_f64());
}
