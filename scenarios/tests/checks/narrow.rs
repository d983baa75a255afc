//! A scenario's text, narrowed to some of its rows.

use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::file::builtin;

fn wanted(locks: &[&str], fences: &[&str], workloads: &[&str], seeds: Option<u64>) -> RowFilter {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    RowFilter { locks: names(locks), fences: names(fences), workloads: names(workloads), seeds, seed: None }
}

#[track_caller]
fn narrowed(scenario: &Scenario, wanted: &RowFilter) -> Scenario {
    let text = scenario.narrowed(wanted).unwrap();
    let read = Scenario::parse(&scenario.name, "narrowed.toml", &text).unwrap();
    assert_eq!(Selection::all(&read), Selection::of(scenario, wanted).unwrap(), "{text}");
    assert!(read.parameters.same_values(&scenario.parameters));
    assert_eq!(read.faults.len(), scenario.faults.len());
    read
}

/// Narrowing preserves the expectations of the remaining rows.
#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_row_can_be_printed_alone_with_its_expectations() {
    for builtin in builtin::all() {
        let scenario = builtin.scenario().unwrap();
        assert_eq!(scenario.narrowed(&RowFilter::default()).unwrap(), builtin.source);
        for row in scenario.rows() {
            let fence = fencepost_scenarios::definition::fence_names::fence_name(row.fence);
            for fences in [&[fence][..], &[]] {
                let read = narrowed(&scenario, &wanted(&[row.lock.name], fences, &[row.workload.name], None));
                for own in read.rows() {
                    let checks = |scenario: &Scenario| -> Vec<_> {
                        scenario
                            .expectations_of(own)
                            .flat_map(|expectation| expectation.checks.clone())
                            .collect()
                    };
                    assert_eq!(checks(&read), checks(&scenario), "{own:?}");
                }
                assert!(read.expectations.iter().all(|expectation| {
                    read.rows().iter().any(|row| expectation.matches(row.lock, row.fence, row.workload))
                }));
            }
        }
    }
}

#[test]
fn comments_stay_with_their_tables() {
    let scenario = builtin::load("gc-pause").unwrap();
    let text = scenario.narrowed(&wanted(&["redis"], &["off", "token"], &["ledger"], None)).unwrap();
    for kept in [
        "# Every lease-based lock is exposed",
        "jobs = 4                  # per client\n",
        "\nlocks = [\"redis\"]\nworkloads = [\"ledger\"]\n",
        "\nseeds = 300\n",
        "fences = [\"off\", \"token\"]\n",
        "# A token fence rejects it",
        "lock = [\"redis\"]\nblame = [\"holder\"]\n",
    ] {
        assert!(text.contains(kept), "{kept:?} is missing in\n{text}");
    }
    for gone in ["invoice", "# With invoices, both", "none", "# A write fence rejects", "idempotency"] {
        assert!(!text.contains(gone), "{gone:?} is still in\n{text}");
    }
}

#[test]
fn unlisted_rows_can_be_added() {
    let scenario = Scenario::parse("t", "t.toml", FILE).unwrap();
    let read = narrowed(&scenario, &wanted(&["none"], &[], &["invoice"], None));
    assert!(read.expectations.is_empty(), "nothing was ever expected of this row");
    let read = narrowed(&scenario, &wanted(&["none", "redis"], &["off"], &[], Some(7)));
    assert_eq!((read.seeds.default, read.locks[0].name), (7, "none"));
    assert_eq!(read.expectations.len(), 1);
}

const FILE: &str = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"] # one\nworkloads = \"ledger\"\n\
                    expect = [{ lock = \"redis\", lost_debits = 0 }, { fence = \"version\", double_debits = 0 }]\n";

#[test]
fn every_toml_layout_can_be_narrowed() {
    for (from, to) in [
        ("\n", "\r\n"),
        ("workloads = \"ledger\"\n", ""),
        (
            "workloads = \"ledger\"\n",
            "fences = [\n  \"off\", # none\n  \"version\",\n]\nseeds.default = 5\nseeds.redis = 9\n",
        ),
        ("expect = ", "seeds = { default = 5, redis = 9 }\nexpect = "),
    ] {
        let scenario = Scenario::parse("t", "t.toml", &FILE.replace(from, to)).unwrap();
        for fences in [&["off"][..], &["version"], &[]] {
            for locks in [&["redis"][..], &["redis-unchecked", "redis"], &[]] {
                for seeds in [None, Some(4)] {
                    narrowed(&scenario, &wanted(locks, fences, &["ledger"], seeds));
                }
            }
        }
    }
    let sections = FILE.split("expect").next().unwrap().to_owned()
        + "[seeds]\ndefault = 5\nredis = 9\n\n[[expect]]\nfence = [\"off\", \"version\"]\nlost_debits = 0\n";
    let scenario = Scenario::parse("t", "t.toml", &sections).unwrap();
    let read = narrowed(&scenario, &wanted(&[], &["version"], &[], None));
    assert_eq!(read.expectations.len(), 1);
    narrowed(&scenario, &wanted(&["redis-unchecked"], &[], &[], None));
}

#[test]
fn a_single_seed_cannot_be_printed() {
    let scenario = builtin::load("calm").unwrap();
    let error = scenario.narrowed(&RowFilter { seed: Some(3), ..RowFilter::default() }).unwrap_err();
    assert!(error.to_string().contains("--seed 3 cannot be printed"));
}

#[test]
fn a_lock_on_another_deployment_keeps_its_setup_and_its_expectations() {
    let mut printed = 0;
    for builtin in builtin::all() {
        let mut scenario = builtin.scenario().unwrap();
        scenario.set("deployment=sentinel").unwrap();
        for lock in scenario.locks.iter().filter(|lock| scenario.placed(lock) != **lock) {
            for seeds in [None, Some(3)] {
                let read = narrowed(&scenario, &wanted(&[lock.name], &[], &[], seeds));
                for row in read.rows() {
                    assert_eq!(read.faults_of(row.lock), scenario.faults_of(row.lock), "{}", builtin.name);
                    assert!(read.parameters_of(row.lock).same_values(scenario.parameters_of(row.lock)));
                    assert_eq!(read.expectations_of(row).count(), scenario.expectations_of(row).count());
                }
                printed += 1;
            }
        }
    }
    assert!(printed > 20, "{printed}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_lock_on_another_deployment_keeps_its_number_of_seeds() {
    let locks = ["redis", "redisson", "redis-no-renewal", "redis-sentinel", "redisson-sentinel", "etcd"];
    for (listed, seeds) in [
        (4, "redis = 7"),
        (4, "redisson = 7"),
        (4, "redis-sentinel = 7"),
        (6, "redisson-sentinel = 7, redis = 3"),
    ] {
        let text = format!(
            "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = {:?}\nseeds = {{ default = 5, {seeds} }}\n",
            &locks[..listed]
        );
        for deployment in ["deployment=sentinel", "deployment=cluster"] {
            let mut scenario = Scenario::parse("t", "t.toml", &text).unwrap();
            scenario.set(deployment).unwrap();
            for (first, second) in locks.iter().flat_map(|first| locks.map(|second| (*first, second))) {
                narrowed(&scenario, &wanted(&[first, second], &[], &[], None));
            }
        }
    }
}
