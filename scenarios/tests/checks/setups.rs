//! Per-lock setups, explanations, controls and lock names.

use std::time::Duration;

use fencepost_models::catalogue::{self, LOCKS};
use fencepost_reports::exit::Exit;
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Results, Scenario};

const HEAD: &str = "format = 1\ntitle = 't'\ndescription = 's'\nlocks = ['redis', 'raft']\nworkloads = 'ledger'\nfences = 'off'\n\
                    seeds = { default = 2, raft = 3 }\n";
const PAUSE: &str = "parameters = { pause = '1s' }\nfaults = [{ kind = 'pause', target = 'holder', at = '1s', duration = '$pause' }]\n";

fn parse(rest: &str) -> Result<Scenario, String> {
    Scenario::parse("t", "t.toml", &format!("{HEAD}{rest}")).map_err(|error| error.to_string())
}

fn run(scenario: &Scenario, wanted: &RowFilter) -> Results {
    run_scenario(scenario, &Selection::of(scenario, wanted).unwrap(), &Options::default(), &|| {}).unwrap()
}

fn only(lock: &str) -> RowFilter {
    RowFilter { locks: vec![lock.to_owned()], ..RowFilter::default() }
}

#[test]
fn a_setup_overrides_the_file_and_set_overrides_both() {
    let mut scenario =
        parse(&format!("{PAUSE}[[setups]]\nlock = 'raft*'\nparameters = {{ lease = '7s', pause = '2s' }}"))
            .unwrap();
    let values = |scenario: &Scenario| -> Vec<_> {
        let configs = scenario.rows().into_iter().map(|row| scenario.run_config(row, 0));
        configs
            .map(|config| {
                let fault_duration = Duration::from_nanos(config.faults[0].duration_ns.unwrap() as u64);
                (config.lease.as_secs(), fault_duration.as_secs())
            })
            .collect()
    };
    assert_eq!(values(&scenario), [(10, 1), (7, 2)]);
    scenario.set("lease=10s").unwrap();
    assert!(scenario.is_modified(), "only the setup changed");
    scenario.set("pause=5s").unwrap();
    assert_eq!(values(&scenario), [(10, 5), (10, 5)]);
    assert!(Scenario::parse("t", "t", scenario.source_with_overrides()).unwrap().says_the_same_as(&scenario));
}

#[test]
fn raft_names_the_etcd_lock_everywhere() {
    let etcd = catalogue::lock("etcd").unwrap();
    let scenario = parse("controls = 'raft'\n[[expect]]\nlock = 'raft'\nlost_debits = 0").unwrap();
    assert_eq!((scenario.locks[1], scenario.seeds.of(etcd), scenario.is_control(etcd)), (etcd, 3, true));
    assert_eq!(scenario.expectations[0].selector.locks, [etcd]);
    for name in ["raft", "raft*"] {
        assert_eq!(Selection::of(&scenario, &only(name)), Selection::of(&scenario, &only("etcd")));
    }
    assert!(!scenario.narrowed(&only("redis")).unwrap().contains("raft = 3"));
    let twice = Scenario::parse("t", "t", &HEAD.replace("'redis'", "'etcd'")).unwrap_err();
    assert!(twice.to_string().contains("already listed under another name"), "{twice}");
}

#[test]
fn an_unknown_lock_gets_three_suggestions() {
    let error = Selection::of(&parse("").unwrap(), &only("redlok")).unwrap_err().to_string();
    assert!(error.contains("did you mean `redlock`, `redlock-rb` or `redlock-py`?"), "{error}");
    assert!(!error.contains("zookeeper"), "{error}");
}

#[test]
fn mistakes_are_reported_with_their_line() {
    for (text, message) in [
        ("setups = [{ lock = 'redis*' }, { lock = 'redis' }]", "`redis` already has a setup"),
        ("setups = [{ lock = 'etc' }]", "did you mean `etcd`"),
        ("setups = [{ lock = [] }]", "`lock` is empty"),
        ("setups = [{ lock = 'etcd', parameters = { leese = '1s' } }]", "did you mean `lease`?"),
        (
            "setups = [{ lock = 'etcd', faults = [{ kind = 'kill', target = 'redis', at = '1s' }] }]",
            "has `redis`",
        ),
        ("explain = [{ lock = 'etcd' }]", "needs either `withstands` or `weak_spot`"),
        ("explain = [{ lock = 'etcd', weak_spot = 'x' }]", "needs an experiment"),
        (
            "explain = [{ lock = 'etcd', weak_spot = 'x', fails_with = 'leese=1s' }]",
            "does not set a parameter",
        ),
        ("injects = 'for {pause}'", "there is no parameter `pause`"),
    ] {
        let error = parse(text).unwrap_err();
        assert!(error.contains(message) && error.contains("t.toml:8:"), "{error}");
    }
}

#[test]
fn a_claim_to_withstand_survives_only_the_settings_that_do_not_bear_on_it() {
    let (mut scenario, lock) =
        (builtin::load("gc-pause").unwrap(), catalogue::lock("postgres-for-update").unwrap());
    for setting in ["clients=4", "pause=30s", "redis_persistence=always"] {
        scenario.set(setting).unwrap();
        assert!(scenario.explanation_of(lock).unwrap().withstands, "{setting}");
    }
    scenario.set("postgres_idle_timeout=1min").unwrap();
    assert_eq!(scenario.explanation_of(lock), None);
}

#[test]
fn only_a_declared_control_is_judged_without_a_fault() {
    let fault = "faults = [{ kind = 'kill', target = 'redis', at = '1s', duration = '1s' }]";
    for faults in [fault.to_owned(), format!("[[setups]]\nlock = 'redis'\n{fault}")] {
        for (controls, exit) in [("", Exit::Inconclusive), ("controls = 'etcd'\n", Exit::AsExpected)] {
            let results = run(&parse(&format!("{controls}{faults}")).unwrap(), &only("etcd"));
            assert_eq!(judge::exit(&results, &[]), exit, "{controls}{faults}");
        }
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_no_scenario_passes_any_family_without_a_fault() {
    let required = [Requirement::parse("lost_debits=0").unwrap()];
    let mut unfaulted = 0;
    for (index, builtin) in builtin::all().iter().enumerate() {
        let mut scenario = builtin.scenario().unwrap();
        let is_headline = index < 4;
        if !is_headline {
            scenario.set("limit=2min").unwrap();
        }
        for family in catalogue::families().filter(|_| scenario.has_faults()) {
            let lock = LOCKS.iter().find(|lock| lock.family == family).unwrap();
            let workloads = vec![scenario.workloads[0].name.to_owned()];
            let results = run(
                &scenario,
                &RowFilter {
                    fences: vec!["off".into()],
                    workloads,
                    seeds: Some(if is_headline { 4 } else { 1 }),
                    ..only(lock.name)
                },
            );
            let (row, context) = (&results.rows[0], format!("{} --lock {}", builtin.name, lock.name));
            assert_eq!(row.linearizability.first_disagreement, None, "{context}");
            if is_headline && lock.name != "none" {
                assert!(row.faults.iter().all(|fault| fault.applies) && row.faults[0].runs > 0, "{context}");
            }
            if row.faults.iter().all(|fault| fault.runs == 0) && !scenario.is_control(lock) {
                unfaulted += 1;
                assert!(row.inconclusive_reason(&scenario).is_some(), "{context}");
                assert!(![row.exclusion(), row.data(), row.liveness()].contains(&Verdict::Pass), "{context}");
                assert_eq!(judge::exit(&results, &[]), Exit::Inconclusive, "{context}");
                assert_ne!(
                    judge::exit(&results, &judge::requirements(&required, &results)),
                    Exit::AsExpected
                );
            }
        }
    }
    assert!(unfaulted > 100, "{unfaulted}");
}
