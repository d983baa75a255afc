//! Skipping idle polls and heartbeats changes neither who holds the lock nor how long the others wait.

use std::cell::Cell;
use std::rc::Rc;

use fencepost_models::harness::run::{run, run_watched};
use fencepost_scenarios::execution::runner;
use fencepost_scenarios::{Liveness, Scenario};

#[derive(Clone, Copy, Debug)]
struct RunSummary {
    double_holders: u64,
    outage_s: u64,
    is_finished: bool,
}

/// Returns the outcome of each seed, with everything simulated and with skips. The last fault strikes after 100 s.
fn outcomes(lock: &str, fault: &str, settings: &str, seeds: u64) -> [Vec<RunSummary>; 2] {
    ["all", "skip"].map(|idling| {
        let text = format!(
            "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nworkloads = 'ledger'\nfences = 'off'\n\
             faults = [{{ {fault}, at = 'first-grant + 100s' }}]"
        );
        let mut scenario = Scenario::parse("t", "t.toml", &text).unwrap();
        let usual = format!("clients=2 jobs=1 lease=4min work=150s limit=30min give_up_after=1h idling={idling}");
        usual.split(' ').chain(settings.split_whitespace()).for_each(|setting| scenario.set(setting).unwrap());
        let outcome = |seed| {
            let config = scenario.run_config(scenario.rows()[0], seed);
            let output = run(&config);
            let result = runner::judge(&config, &output).unwrap();
            assert!(!result.fired.contains(&false), "{lock}: {fault}");
            let liveness = Liveness::of(&config, &output, &result.analysis);
            RunSummary {
                double_holders: result.analysis.counts.double_holders,
                outage_s: liveness.longest_outage_ns() / 1_000_000_000,
                is_finished: !liveness.is_unfinished,
            }
        };
        (0..seeds).map(outcome).collect()
    })
}

/// The second client must get its turn, which it cannot unless whatever stopped was replaced.
#[track_caller]
fn assert_same(lock: &str, fault: &str, settings: &str, tolerance_s: u64) {
    let [all, skipped] = outcomes(lock, fault, settings, 1).map(|runs| runs[0]);
    let is_same = all.double_holders == skipped.double_holders
        && all.outage_s.abs_diff(skipped.outage_s) <= tolerance_s;
    assert!(is_same && all.is_finished && skipped.is_finished, "{lock}, {fault}: {all:?}, {skipped:?}");
}

#[test]
fn a_stopped_holder_is_replaced_at_the_same_time() {
    for (lock, settings) in [
        ("redis", ""),
        ("redis-cluster", ""),
        ("redis-managed", ""),
        ("postgres-lease", ""),
        ("etcd", ""),
        ("zookeeper", ""),
        ("consul", ""),
        ("consul", "consul_check_fails_after=8s"),
        ("chubby", ""),
        ("kubernetes", "renew_every=2s"),
        ("dynamodb", ""),
    ] {
        for fault in ["kind = 'power-off'", "kind = 'pause', duration = '10min'"] {
            assert_same(lock, &format!("{fault}, target = 'holder'"), settings, 5);
        }
    }
}

/// The second client doubles the length of the run. Repeating its watch every few seconds would add far more.
#[test]
fn a_waiter_does_not_repeat_its_watch() {
    for lock in ["etcd", "consul", "chubby"] {
        let [alone, with_waiter] = [1, 2].map(|clients| {
            let text = format!(
                "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nworkloads = 'ledger'\nfences = 'off'"
            );
            let mut scenario = Scenario::parse("t", "t.toml", &text).unwrap();
            let settings = format!("clients={clients} jobs=1 lease=24h work=7h limit=20h give_up_after=20h idling=skip");
            settings.split(' ').for_each(|setting| scenario.set(setting).unwrap());
            let (config, steps) = (scenario.run_config(scenario.rows()[0], 0), Rc::new(Cell::new(0_u64)));
            let counter = steps.clone();
            let output = run_watched(&config, Rc::new(move |_, _| counter.update(|count| count + 1)));
            let analysis = runner::judge(&config, &output).unwrap().analysis;
            assert!(!Liveness::of(&config, &output, &analysis).is_unfinished, "{lock}");
            steps.get()
        });
        assert!(with_waiter < 4 * alone, "{lock}: {alone} steps alone, {with_waiter} with a waiter");
    }
}

#[test]
fn a_server_is_replaced_after_a_lull() {
    for (lock, server) in [
        ("redis-cluster", "primary"),
        ("redis-managed", "primary"),
        ("etcd", "leader"),
        ("zookeeper", "leader"),
        ("consul", "leader"),
        ("chubby", "leader"),
        ("kubernetes", "leader"),
    ] {
        // The second client waits for the failover if it has not ended by the release.
        for fault in ["kind = 'power-off'", "kind = 'pause', duration = '10min'"] {
            assert_same(lock, &format!("{fault}, target = '{server}'"), "work=200s", 20);
        }
    }
}

/// A reboot resets the monotonic clock on which the leader times its health checks.
#[test]
fn a_rebooted_server_detects_a_failure_in_time() {
    let faults = "kind = 'power-off', target = 'all servers', duration = '5s', at = 'first-grant + 75s' }, \
                  { kind = 'power-off', target = 'holder'";
    assert_same("consul", faults, "consul_check_fails_after=8s", 5);
}

/// The flaw needs a leader whose timers are overdue when it resumes.
#[test]
fn a_deposed_leader_still_revokes_live_leases() {
    let fault = "kind = 'pause', target = 'leader', duration = '5min'";
    let broken = |lock| {
        outcomes(lock, fault, "work=10min", 6).map(|runs| runs.iter().any(|run| run.double_holders > 0))
    };
    assert_eq!((broken("etcd-3.4.3"), broken("etcd")), ([true; 2], [false; 2]));
}

/// With skipped heartbeats, no node of the cluster ever noticed the loss, and no renewal failed.
#[test]
fn no_heartbeat_is_skipped_on_a_lossy_link() {
    let fault = "kind = 'lose-packets', target = 'all servers', percent = 70, duration = '6min'";
    let [all, skipped] = outcomes("redis-cluster", fault, "work=8min", 4)
        .map(|runs| runs.iter().any(|run| run.double_holders > 0));
    assert!(all && skipped, "{all}, {skipped}");
}
