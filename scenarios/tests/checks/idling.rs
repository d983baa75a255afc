//! Skipping idle polls and heartbeats changes neither who holds the lock nor how long the others wait.

use std::cell::Cell;
use std::rc::Rc;

use fencepost_checker::history::{Event, F};
use fencepost_models::catalogue;
use fencepost_models::harness::run::{run, run_compact_watched, run_watched};
use fencepost_scenarios::execution::runner;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Liveness, Row, Scenario};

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

/// Returns the means of the steps, double holders, lost debits, polls, waits and lengths of runs with a paused holder.
fn means(lock: &str, settings: &str, seeds: u64) -> [f64; 6] {
    let mut scenario = builtin::load("gc-pause").unwrap();
    settings.split(' ').for_each(|setting| scenario.set(setting).unwrap());
    let row = Row { lock: catalogue::lock(lock).unwrap(), ..scenario.rows()[0] };
    let mut means = [0.0; 6];
    for seed in 0..seeds {
        let (config, steps) = (scenario.run_config(row, seed), Rc::new(Cell::new(0_u64)));
        let counter = steps.clone();
        let output = run_compact_watched(&config, Rc::new(move |_, _| counter.update(|count| count + 1)));
        let analysis = runner::judge(&config, &output).unwrap().analysis;
        let polls = output.entries.iter().filter_map(|entry| match &entry.event {
            Event::Ok(op) if op.f == F::Acquire => op.attempt,
            _ => None,
        });
        let figures = [
            steps.get(),
            analysis.counts.double_holders,
            analysis.counts.lost_debits,
            polls.map(u64::from).sum(),
            analysis.acquire_ns.iter().sum(),
            output.entries.last().unwrap().time_ns,
        ];
        means.iter_mut().zip(figures).for_each(|(mean, figure)| *mean += figure as f64 / seeds as f64);
    }
    means
}

/// Two sets of 24 runs differ by chance too: by a few percent in the sums, and by up to a third in the rare counts.
#[test]
fn waiters_that_sleep_meet_the_same_anomalies_and_waits() {
    for (lock, settings) in [
        ("redis", "clients=12 jobs=2"),
        ("redis", "clients=12 jobs=2 retry=100ms work=150ms"),
        ("redlock", "clients=10 jobs=1"),
        ("postgres-lease", "clients=10 jobs=1"),
    ] {
        let [all, auto] =
            ["all", "auto"].map(|idling| means(lock, &format!("{settings} idling={idling}"), 24));
        let message = format!("{lock} {settings}: {all:?}, {auto:?}");
        assert!(auto[0] < all[0] * 0.6, "no polls were skipped: {message}");
        for (index, tolerance) in [(1, 0.35), (2, 0.35), (3, 0.1), (4, 0.1), (5, 0.1)] {
            assert!(
                all[index] > 0.0 && (auto[index] / all[index] - 1.0).abs() < tolerance,
                "{index}: {message}"
            );
        }
    }
}

#[test]
fn ten_times_the_clients_take_about_ten_times_the_steps() {
    let [few, many] = [3, 30].map(|clients| means("redis", &format!("clients={clients}"), 3)[0]);
    assert!(many < 15.0 * few, "{few}, {many}");
}

#[test]
fn a_usual_run_is_simulated_in_full() {
    for lock in ["redis", "etcd", "redis-sentinel"] {
        assert_eq!(means(lock, "idling=all", 2), means(lock, "idling=auto", 2), "{lock}");
    }
}

#[test]
fn waiters_stay_awake_if_their_polls_matter() {
    for (lock, setting) in [
        // A client whose clock is ahead takes the lock while the history still shows its holder.
        ("redis-getset", "clock_offset=0s..2s"),
        ("shedlock-jdbc", "clock_offset=0s..2s"),
        // Each poll keeps the lock from eviction, or its own connection from a timeout, or wakes the WAL writer.
        ("postgres-lease", "postgres_synchronous_commit=off"),
        ("redis", "redis_maxmemory=allkeys-lru redis_turnover=1s"),
        ("shedlock-jdbc-db-time@mysql", "mysql_wait_timeout=2s"),
    ] {
        let [all, auto] = ["all", "auto"]
            .map(|idling| means(lock, &format!("clients=10 jobs=1 {setting} idling={idling}"), 1));
        assert_eq!(all, auto, "{lock} {setting}");
    }
}

#[test]
fn the_steps_of_a_wait_do_not_grow_with_its_length() {
    for lock in ["redis", "etcd", "redis-sentinel"] {
        let [hour, day] = ["1h", "24h"].map(|time| means(lock, &format!("lease={time} pause={time}"), 1)[0]);
        assert!(day < 2.0 * hour, "{lock}: {hour}, {day}");
    }
}

/// Returns the steps of an hourly job on etcd, the token of each grant, and whether the service kept its contract.
fn hourly(fault: &str, settings: &str) -> (u64, Vec<Option<u64>>, bool) {
    let text = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = 'etcd'\nworkloads = 'tick'\nfences = 'off'\nfaults = [{fault}]"
    );
    let mut scenario = Scenario::parse("t", "t.toml", &text).unwrap();
    format!("jobs=2 tick_every=1h {settings}").split(' ').for_each(|setting| scenario.set(setting).unwrap());
    let (config, steps) = (scenario.run_config(scenario.rows()[0], 0), Rc::new(Cell::new(0_u64)));
    let counter = steps.clone();
    let output = run_compact_watched(&config, Rc::new(move |_, _| counter.update(|count| count + 1)));
    let tokens = output.entries.iter().filter_map(|entry| match &entry.event {
        Event::Ok(op) if op.f == F::Acquire => Some(op.token),
        _ => None,
    });
    let analysis = runner::judge(&config, &output).unwrap().analysis;
    assert_eq!(analysis.counts.jobs_finished, 2, "{fault} {settings}");
    (steps.get(), tokens.collect(), analysis.contract.broken().is_empty())
}

#[test]
fn idle_sessions_rest_between_the_runs_of_a_schedule() {
    let [hour, day] = ["1h", "24h"].map(|every| hourly("", &format!("idling=skip tick_every={every}")).0);
    assert!(day < hour * 3 / 2, "{hour}, {day}");
    for fault in [
        "",
        "{ kind = 'pause', target = 'all clients', at = '90min', duration = '1min' }",
        "{ kind = 'power-off', target = 'leader', at = '90min', duration = '1min' }",
    ] {
        let [(_, all, is_kept), (_, skipped, is_kept_too)] =
            ["idling=all", "idling=skip"].map(|idling| hourly(fault, idling));
        assert!(is_kept && is_kept_too && all.len() == skipped.len(), "{fault}: {all:?}, {skipped:?}");
    }
}

/// The writes that began during the fault end long after it, and only then can a leader be elected.
#[test]
fn a_cluster_recovers_once_its_stalled_writes_end() {
    for (lock, stall) in [("chubby", "5min"), ("chubby", "8min"), ("etcd", "8min"), ("zookeeper", "8min")] {
        let text = format!(
            "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nworkloads = 'ledger'\nfences = 'off'\n\
             parameters = {{ clients = 1, jobs = 1, latency = '5ms..80ms', give_up_after = '24h', limit = '20min' }}\n\
             [[faults]]\nkind = 'slow-disk'\ntarget = 'majority of servers'\nby = '{stall}'\nduration = '100ms'\n\
             at = {{ event = 'elected', occurrence = 1, after = '0s' }}"
        );
        for idling in ["idling=auto", "idling=skip"] {
            let mut scenario = Scenario::parse("t", "t.toml", &text).unwrap();
            scenario.set(idling).unwrap();
            let result = runner::run_seed(&scenario.run_config(scenario.rows()[0], 0)).unwrap();
            assert_eq!(result.analysis.counts.jobs_finished, 1, "{lock}, {stall}, {idling}");
        }
    }
}
