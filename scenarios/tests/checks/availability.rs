//! Outages, stuck locks, leader election and scaled limits, from scenario to exit code.

use std::time::Duration;

use fencepost_models::catalogue::LOCKS;
use fencepost_models::harness::run::run;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{self, Options, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Liveness, Recovery, Scenario};

use crate::support::run_all;

const KILL_HOLDER: &str = "kind = 'kill', target = 'holder', at = 'first-grant + 100ms'";

fn scenario(lock: &str, workload: &str, fault: &str, settings: &str) -> Scenario {
    let faults =
        if fault.is_empty() { String::new() } else { format!("[[faults]]\n{}", fault.replace(", ", "\n")) };
    let text = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['{lock}']\nworkloads = ['{workload}']\n\
         fences = ['off']\nseeds = 1\n{faults}\n"
    );
    with(Scenario::parse("t", "t.toml", &text).unwrap(), settings)
}

fn with(mut scenario: Scenario, settings: &str) -> Scenario {
    settings.split_whitespace().for_each(|setting| scenario.set(setting).unwrap());
    scenario
}

#[track_caller]
fn assert_exit(scenario: &Scenario, required: &str, expected: Exit) {
    let mut results =
        run_scenario(scenario, &Selection::all(scenario).at_most(2), &Options::default(), &|| {}).unwrap();
    let required: Vec<_> =
        required.split_whitespace().map(|text| Requirement::parse(text).unwrap()).collect();
    judge::defer_to(&required, &mut results);
    let failures = judge::requirements(&required, &results);
    let found: Vec<_> =
        failures.iter().map(|failure| (failure.row_name(), &failure.key, &failure.found)).collect();
    assert_eq!(judge::exit(&results, &failures), expected, "{}: {found:?}", scenario.locks[0].name);
}

#[track_caller]
fn assert_holds(scenario: &Scenario, required: &str) {
    assert_exit(scenario, required, Exit::AsExpected);
}

fn liveness(scenario: &Scenario) -> Liveness {
    let config = scenario.run_config(scenario.rows()[0], 0);
    let output = run(&config);
    Liveness::of(&config, &output, &runner::judge(&config, &output).unwrap().analysis)
}

#[test]
fn recovery_is_judged_only_after_the_faults_heal() {
    let recovery = |lock, fault, settings| liveness(&scenario(lock, "ledger", fault, settings)).recovery;
    assert_eq!(recovery("redis", KILL_HOLDER, ""), Recovery::Recovered);
    assert_eq!(recovery("redis-no-ttl", KILL_HOLDER, "limit=2min"), Recovery::Stuck);
    assert_eq!(recovery("redis-no-ttl", KILL_HOLDER, "limit=15s"), Recovery::Unknown);
    assert_eq!(recovery("redis", "kind = 'kill', target = 'redis', at = '1s'", ""), Recovery::Unknown);
    assert_eq!(recovery("redis-no-renewal", "", "lease=1s work=3s limit=2min"), Recovery::Livelock);
}

#[test]
fn a_stuck_lock_fails_unless_it_is_asked_for() {
    assert_exit(&scenario("redis-no-ttl", "ledger", KILL_HOLDER, "limit=2min"), "", Exit::Liveness);
    let fault = format!("{KILL_HOLDER}\n[[expect]]\nstuck_runs = 1");
    let expected = scenario("redis-no-ttl", "ledger", &fault, "limit=2min");
    assert_holds(&expected, "");
    assert_exit(&expected, "lost_debits=0", Exit::Liveness);
    assert_holds(&expected, "lost_debits=0 stuck_runs<=1");
    assert_exit(&expected, "stuck_runs=1 outage_max_ms<999999", Exit::Inconclusive);
}

#[test]
fn an_expectation_on_an_outage_can_fail() {
    let fault = format!("{KILL_HOLDER}\n[[expect]]\noutage_max_ms = '<9000'\noutage_p50_ms = '<11000'");
    let scenario = scenario("redis", "ledger", &fault, "");
    let results = run_all(&scenario);
    let keys: Vec<_> =
        judge::expectations(&scenario, &results).into_iter().map(|failure| failure.key).collect();
    assert_eq!(keys, ["outage_max_ms"]);
}

#[test]
fn a_run_without_contention_is_inconclusive() {
    let long_job = scenario("postgres-advisory", "ledger", "", "clients=2 jobs=1 work=8h");
    assert_holds(&long_job, "jobs_finished=2 outage_max_ms<100");
    assert_exit(&with(long_job, "give_up_after=90s"), "lost_debits=0", Exit::Inconclusive);
}

#[test]
fn only_the_default_limit_scales() {
    for (workload, settings) in [("batch", "work=10min retry=1min lease=1h"), ("tick", "tick_every=24h")] {
        let long = with(scenario("redis", workload, "", settings), "jobs=20");
        assert_holds(&long, "jobs_finished=20");
        assert_exit(&with(long, "limit=10min"), "jobs_finished=20", Exit::Liveness);
    }
}

#[test]
fn a_stuck_run_ends_long_before_a_scaled_limit() {
    let stuck = scenario("redis-no-ttl", "ledger", KILL_HOLDER, "jobs=10000 retry=2s");
    let end = |scenario: &Scenario| Duration::from_nanos(liveness(scenario).availability.open.unwrap().to_ns);
    assert!(stuck.run_config(stuck.rows()[0], 0).limit > Duration::from_secs(86_400));
    assert!(end(&stuck) < Duration::from_secs(12 * 60));
    assert_eq!(end(&with(stuck, "limit=1h")), Duration::from_secs(3_600));
}

#[test]
fn every_lock_can_elect_a_leader() {
    for lock in LOCKS.iter().filter(|lock| lock.name != "none") {
        let calm = scenario(
            lock.name,
            "leader",
            "",
            "clients=2 jobs=3 work=200ms limit=30s redis_persistence=always",
        );
        let counts = runner::run_seed(&calm.run_config(calm.rows()[0], 0)).unwrap().analysis.counts;
        assert_eq!(counts.jobs_finished, 3, "{}", lock.name);
    }
}

#[test]
fn a_leader_keeps_the_lock_until_it_is_paused() {
    for lock in ["redis", "etcd", "kubernetes"] {
        assert_holds(
            &scenario(lock, "leader", "", "jobs=10"),
            "locks_lost=0 duplicate_runs=0 outage_max_ms<2000",
        );
        let pause = "kind = 'pause', target = 'holder', at = { point = 'before-write' }, duration = '30s'";
        assert_holds(
            &scenario(lock, "leader", pause, "jobs=20"),
            "locks_lost=1 double_holders=1 outage_max_ms>6000",
        );
    }
}

#[test]
fn the_remedies_of_the_leader_scenarios_work() {
    // A client-go standby polls at most 2.2 retry periods apart.
    let releasing = with(builtin::load("rolling-restart").unwrap(), "on_sigterm=release");
    assert_holds(&releasing, "outage_max_ms<4500 double_holders=0 jobs_unfinished=0");
    assert_holds(&with(builtin::load("slow-etcd").unwrap(), "lease=2min"), "locks_lost=0");
}

#[test]
fn a_leader_steps_down_at_its_renew_deadline() {
    let pause = "kind = 'pause', target = 'all servers', at = 'first-grant + 3s', duration = '7s'";
    for lock in ["redis", "kubernetes"] {
        let patient = scenario(lock, "leader", pause, "jobs=8 lease=30s renew_every=2s");
        assert_holds(&patient, "locks_lost=0");
        assert_holds(&with(patient, "renew_deadline=4s"), "locks_lost=1 double_holders=0");
    }
}

#[test]
fn the_handover_after_the_last_task_is_not_an_open_outage() {
    assert_holds(&scenario("postgres-for-update", "leader", "", ""), "outage_max_ms<200");
}
