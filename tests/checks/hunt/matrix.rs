//! `fencepost matrix`: cells, ratings and costs.

use fencepost_checker::finding::Party;
use fencepost_models::catalogue;
use fencepost_models::client::lock::DataPlacement;
use fencepost_review::matrix::plan::covers;
use fencepost_review::matrix::{Cell, Fit};
use fencepost_scenarios::Row;
use fencepost_scenarios::definition::fault::families::FAMILIES;
use fencepost_scenarios::execution::runner::run_seed;
use fencepost_scenarios::file::builtin;
use serde_json::Value;

use crate::support::{fencepost, names_in, refused, scratch};

fn json(arguments: &[&str]) -> Value {
    let ran = fencepost(&[&["matrix", "--json", "-"], arguments].concat());
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    serde_json::from_str(&ran.stdout).unwrap()
}

fn lock<'a>(document: &'a Value, name: &str) -> &'a Value {
    document["locks"].as_array().unwrap().iter().find(|lock| lock["lock"] == name).unwrap()
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_tables_and_recommendations_fit_80_columns() {
    // These locks include the longest name and the widest cells.
    let locks = ["redis", "postgres-for-update", "postgres-advisory-elsewhere", "none"];
    let locks = locks.map(|lock| ["--lock", lock]).concat();
    let ran = fencepost(&[&["matrix", "--seeds", "10"], &locks[..]].concat());
    assert_eq!(ran.code, 0);
    insta::assert_snapshot!(ran.stdout);
    for line in ran.stdout.lines().filter(|line| !line.contains("/fencepost")) {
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
#[ignore = "exhaustive: .ci/full runs it"]
fn ratings_match_the_known_properties_of_each_lock() {
    let document = json(&[]);
    assert_uncontradicted(&document, 40);
    // A bare majority of Redlock's servers, and a partition between Sentinel's.
    for (name, fault) in
        [("redlock", "clock"), ("redlock", "crash"), ("redlock", "disk"), ("redis-sentinel", "cut")]
    {
        assert_eq!(cell(&document, name, fault), ("saved", Some("version")), "{name} under {fault}");
    }
    let is_fit = |name: &str, purpose: &str| lock(&document, name)[purpose] == true;
    for name in ["redis", "redis-sentinel", "postgres-lease", "postgres-advisory-elsewhere"] {
        assert!(!is_fit(name, "fit_for_correctness") && is_fit(name, "fit_for_efficiency"), "{name}");
    }
    for name in ["etcd", "consul", "chubby", "kubernetes", "postgres-for-update"] {
        assert!(is_fit(name, "fit_for_correctness"), "{name}");
    }
    // A partitioned follower keeps answering a client whose session the leader expires. Tokens still protect the data.
    assert_eq!(cell(&document, "zookeeper", "cut"), ("saved", Some("token")));
    // Only the deadline check stops a holder whose lease ends during an outage of the service.
    assert_eq!(lock(&document, "etcd")["faults_without_deadline_check"][3]["result"], "fenced");
    assert!(is_fit("none", "fit_for_correctness") && !is_fit("none", "fit_for_efficiency"));
    assert!(document["advice"].as_array().unwrap().iter().all(|advice| advice["borne_out"] != false));

    // A server that loses a grant reissues its token, so only `version` helps. Locks with tokens are run with both
    // fences.
    assert_eq!(cell(&document, "redis", "clock"), ("saved", Some("token")));
    assert_eq!(cell(&document, "redis", "crash"), ("saved", Some("version")));
    assert_eq!(cell(&document, "redis", "disk"), ("saved", Some("version")));
    assert_eq!(cell(&document, "redlock", "pause"), ("fenced", Some("version")));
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
#[ignore = "slow: cargo test-slow runs it"]
fn slow_output_is_independent_of_the_thread_count() {
    let on = |threads| {
        json(&["--seeds", "2", "--lock", "redis", "--lock", "postgres-lease", "--threads", threads])
    };
    assert_eq!(on("1"), on("2"));
}

#[test]
fn an_unknown_lock_gets_a_suggestion() {
    refused(&["matrix", "--lock", "etcdd"], &["no lock `etcdd`: did you mean `etcd`, ", "list locks"]);
    refused(&["matrix", "--seeds", "0"], &["--seeds"]);
}

/// Runs each built-in scenario within a cell's class under the fence that the cell calls sufficient.
fn assert_uncontradicted(document: &Value, seeds: u64) {
    let scenarios: Vec<_> = builtin::all().iter().map(|builtin| builtin.scenario().unwrap()).collect();
    let mut compared = 0;
    for name in document["locks"].as_array().unwrap().iter().map(|row| row["lock"].as_str().unwrap()) {
        let lock = catalogue::lock(name).unwrap();
        for family in FAMILIES {
            let (result @ ("held" | "fenced" | "saved"), fence) = cell(document, name, family.name) else {
                continue;
            };
            let fence = catalogue::fence(fence.unwrap_or("off")).unwrap();
            let row = Row { lock, fence, workload: catalogue::workload("ledger").unwrap() };
            let within = scenarios
                .iter()
                .filter(|scenario| scenario.locks.contains(&lock) && covers(family, scenario, lock));
            for scenario in within.filter(|scenario| scenario.workloads.contains(&row.workload)) {
                for seed in 0..seeds {
                    let analysis = run_seed(&scenario.run_config(row, seed)).unwrap().analysis;
                    let place = format!("{name} under {}: {}, seed {seed}", family.name, scenario.name);
                    assert_eq!(
                        analysis.counts.lost_debits
                            + analysis.counts.double_debits
                            + analysis.counts.phantom_debits,
                        0,
                        "{place}"
                    );
                    let is_blamed = analysis
                        .findings
                        .iter()
                        .any(|finding| finding.blame.party() == Party::Service && !finding.dormant);
                    let has_failed =
                        is_blamed || analysis.counts.double_grants + analysis.counts.token_faults > 0;
                    assert!(
                        result == "saved" || lock.data == DataPlacement::WithLock || !has_failed,
                        "{place}"
                    );
                }
                compared += 1;
            }
        }
    }
    assert!(compared >= 5, "{compared}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_column_fails_a_lock_with_a_counterexample_that_runs() {
    let dir = scratch("matrix-cells");
    let document = json(&["--seeds", "15", "--lock", "redis", "--save", dir.to_str().unwrap()]);
    for client in ["faults", "faults_without_deadline_check"] {
        let cells = lock(&document, "redis")[client].as_array().unwrap();
        assert_eq!(cells.len(), FAMILIES.len());
        for cell in cells {
            assert_eq!(cell["evidence"][0]["anomaly"], "lost debit", "{cell}");
            assert!(names_in(&dir).iter().any(|name| cell["evidence"][0]["file"] == **name));
        }
    }
    let suite = fencepost(&["suite", dir.to_str().unwrap()]);
    assert_eq!(suite.code, 0, "{}", suite.stdout);
    assert_uncontradicted(&document, 12);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn classes_include_client_clocks_and_apply_to_libraries() {
    let document = json(&["--seeds", "10", "--lock", "postgres-lease-client-clock", "--library", "redis-py"]);
    assert_ne!(cell(&document, "postgres-lease-client-clock", "clock").0, "held");
    assert_eq!(cell(&document, "redis-py", "crash"), ("saved", Some("version")));
}

#[test]
fn an_unknown_cell_is_neither_fit_nor_unsuitable() {
    let fit = |cells| Fit { lock: catalogue::lock("etcd").unwrap(), cells, duplicates: None };
    let unknown = fit(vec![Cell::Held, Cell::Unknown]);
    assert!(unknown.is_inconclusive() && !unknown.is_for_correctness());
    assert!(!fit(vec![Cell::Failed, Cell::Unknown]).is_inconclusive());
}

#[test]
fn any_lock_runs_under_the_faults_of_its_service() {
    let document = json(&["--seeds", "10", "--lock", "redis-unchecked", "--lock", "postgres-advisory"]);
    let names: Vec<_> = document["locks"].as_array().unwrap().iter().map(|lock| &lock["lock"]).collect();
    assert_eq!(names, ["redis-unchecked", "postgres-advisory"]);
    assert_eq!(cell(&document, "redis-unchecked", "pause"), ("fenced", Some("token")));
    assert_eq!(cell(&document, "postgres-advisory", "pause"), ("held", None));
    assert!(lock(&document, "redis-unchecked")["acquire_p50_ms"].is_f64());
}

#[test]
fn diverged_zookeeper_replicas_are_no_internal_error() {
    let ran = fencepost(&[
        "replay",
        "tests/inputs/zookeeper-lost-log.toml",
        "--lock",
        "zookeeper",
        "--fence",
        "token",
        "--seed",
        "87",
    ]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_lock_that_never_recovers_has_an_unbounded_wait() {
    let arguments = ["--seeds", "2", "--library", "redis-py-no-timeout", "--lock", "redis"];
    let document = json(&arguments);
    let (stuck, redis) = (lock(&document, "redis-py-no-timeout"), lock(&document, "redis"));
    assert!(stuck["wait_after_death_is_unbounded"] == true && stuck["wait_after_death_ms"].is_null());
    assert!(
        redis["wait_after_death_is_unbounded"] == false
            && redis["wait_after_death_ms"].as_u64() > Some(9_000)
    );
    assert!(fencepost(&[&["matrix"], &arguments[..4]].concat()).stdout.contains(" unbounded\n"));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_lock_that_fails_without_a_fault_is_fit_for_nothing() {
    for name in ["postgres-advisory-pgbouncer", "postgres-lease-hostname", "redis-other-name"] {
        let document = json(&["--seeds", "2", "--lock", name]);
        let keys = ["fails_without_fault", "fit_for_efficiency", "fit_for_correctness", "inconclusive"];
        assert_eq!(keys.map(|key| lock(&document, name)[key] == true), [true, false, false, false], "{name}");
    }
}

#[test]
fn clean_searches_do_not_recommend_asynchronous_replicas() {
    for (name, is_recommended) in [("mysql-for-update", true), ("mysql-replicated-for-update", false)] {
        let (lock, cells) = (catalogue::lock(name).unwrap(), vec![Cell::Held; FAMILIES.len()]);
        assert_eq!(Fit { lock, cells, duplicates: Some(0.0) }.is_recommended(), is_recommended, "{name}");
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn even_the_shortest_search_finds_what_the_headline_scenarios_do() {
    let document = json(&["--seeds", "1", "--lock", "redlock"]);
    for fault in ["clock", "crash", "disk"] {
        assert_eq!(cell(&document, "redlock", fault), ("saved", Some("version")), "{fault}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_number_of_seeds_changes_no_fence() {
    let locks = ["redis", "postgres-lease"];
    let fences = |seeds| {
        let document = json(&["--seeds", seeds, "--lock", locks[0], "--lock", locks[1]]);
        locks.map(|name| {
            FAMILIES
                .iter()
                .map(|class| cell(&document, name, class.name).1.map(str::to_owned))
                .collect::<Vec<_>>()
        })
    };
    let few = fences("1");
    assert_eq!(few, fences("10"));
    assert!(few.iter().flatten().all(Option::is_some), "a lease needs a fence in every class: {few:?}");
}
