//! `fencepost matrix`: which lock for what.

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
fn it_says_what_to_take_and_why() {
    // The longest name and the longest words are among them.
    let locks = ["redis", "postgres-for-update", "postgres-advisory-elsewhere", "none"];
    let locks = locks.map(|lock| ["--lock", lock]).concat();
    let ran = fencepost(&[&["matrix", "--seeds", "20"], &locks[..]].concat());
    assert_eq!(ran.code, 0);
    insta::assert_snapshot!(ran.stdout);
    for line in ran.stdout.lines().filter(|line| !line.contains("scenario matrix-")) {
        assert!(line.chars().count() <= 80, "{line}");
    }
}

/// What a lock's cell says, and the fence that was enough.
fn cell<'a>(document: &'a Value, name: &str, fault: &str) -> (&'a str, Option<&'a str>) {
    let faults = lock(document, name)["faults"].as_array().unwrap();
    let cell = faults.iter().find(|cell| cell["fault"] == fault).unwrap();
    (cell["result"].as_str().unwrap(), cell["fence"].as_str())
}

#[test]
fn each_lock_is_fit_for_what_it_is_known_for() {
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

    // What a server has forgotten it gives out again, with the same token: then only versions help, and a lock with tokens is
    // judged with both.
    assert_eq!(cell(&document, "redis", "clock"), ("saved", Some("read-write")));
    assert_eq!(cell(&document, "redis", "crash"), ("saved", Some("cas")));
    assert_eq!(cell(&document, "redis", "disk"), ("saved", Some("cas")));
    assert_eq!(cell(&document, "redlock", "pause"), ("fenced", Some("cas")));
    assert_eq!(cell(&document, "postgres-for-update", "disk"), ("failed", None));
    // A standby does not have what nobody waited for.
    assert_eq!(cell(&document, "postgres-for-update", "crash"), ("held", None));
    assert_eq!(cell(&document, "postgres-patroni-for-update", "crash"), ("failed", None));
    // With a key that is stored with it nothing is charged twice, whatever the lock.
    let rows = document["rows"].as_array().unwrap();
    let with_key: Vec<_> = rows.iter().filter(|row| row["fence"] == "idempotency").collect();
    assert!(with_key.len() > 50 && with_key.iter().all(|row| row["double_debits"] == 0));

    // An open session costs etcd one commit: to its leader and from there to another server, with one sync.
    let (etcd, redis) = (lock(&document, "etcd"), lock(&document, "redis"));
    assert_eq!((&etcd["round_trips"], &etcd["fsyncs"]), (&2.into(), &1.into()));
    assert_eq!((&redis["round_trips"], &redis["fsyncs"]), (&1.into(), &0.into()));
    // Nobody tells a database that a host is gone: 7,200 s of silence, and nine questions.
    let waited_ms = lock(&document, "postgres-for-update")["wait_after_death_ms"].as_u64().unwrap();
    assert!((7_874_000..7_877_000).contains(&waited_ms), "{waited_ms}");
}

#[test]
fn it_is_the_same_on_any_number_of_threads() {
    let on = |threads| json(&["--seeds", "5", "--lock", "redis*", "--lock", "etcd", "--threads", threads]);
    assert_eq!(on("1"), on("2"));
}

#[test]
fn a_lock_that_it_does_not_have_gets_the_nearest_name() {
    refused(&["matrix", "--lock", "etcdd"], &["no lock `etcdd`: did you mean `etcd`, ", "list locks"]);
    refused(&["matrix", "--seeds", "0"], &["--seeds"]);
}

/// Most code never looks at its deadline.
#[test]
fn it_runs_any_other_lock_under_the_faults_that_its_service_meets() {
    let document = json(&["--seeds", "10", "--lock", "redis-unchecked", "--lock", "postgres-advisory"]);
    let names: Vec<_> = document["locks"].as_array().unwrap().iter().map(|lock| &lock["lock"]).collect();
    assert_eq!(names, ["redis-unchecked", "postgres-advisory"]);
    assert_eq!(cell(&document, "redis-unchecked", "pause"), ("fenced", Some("read-write")));
    assert_eq!(cell(&document, "postgres-advisory", "pause"), ("held", None));
    assert!(lock(&document, "redis-unchecked")["acquire_p50_ms"].is_f64());
}
