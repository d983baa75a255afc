//! Failover time and data loss of Redis with Sentinel, compared with measurements of version 7.0.15.

use std::time::Duration;

use fencepost_checker::Analysis;
use fencepost_checker::history::{EndCause, Event, Hold, NodeId, Tenure};
use fencepost_models::catalogue::behaviour;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_models::systems::redis::{Change, Keyspace};
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{MS, SECOND, SIGSTOP, after_first_grant, at_time, every, node, temporary};
use crate::support::runs::{analysed, choose, set, unfenced_ledger};

const SEEDS: std::ops::Range<u64> = 0..8;

/// Configures workers that each hold the lock for `work`, with a lease that needs no renewal.
pub fn config(lock: &str, seed: u64, work: Duration, settings: &[(&str, i64)]) -> RunConfig {
    let mut config = unfenced_ledger(seed, lock);
    (config.lease, config.renewals) = (Duration::from_secs(60), 1);
    config.work = work..=work;
    for (name, value) in settings {
        set(&mut config, name, *value);
    }
    config
}

pub fn fault(kind: FaultKind, target: &str, at_ms: i64, lasts_ms: Option<i64>) -> Fault {
    Fault {
        kind,
        target: node(target),
        trigger: at_time(at_ms * MS),
        duration_ns: lasts_ms.map(|ms| ms * MS),
    }
}

fn all_replicas(fault: Fault) -> Fault {
    Fault { target: every("replica"), ..fault }
}

/// The server events of a run, with times in milliseconds.
pub struct Told {
    pub output: RunOutput,
    pub analysis: Analysis,
}

impl Told {
    pub fn by(config: &RunConfig) -> Told {
        let (output, analysis) = analysed(config);
        Told { output, analysis }
    }

    pub fn all<T>(&self, pick: impl Fn(f64, &Event) -> Option<T>) -> Vec<T> {
        let pick = |entry: &fencepost_checker::history::Entry| pick(entry.time_ns as f64 / 1e6, &entry.event);
        self.output.entries.iter().filter_map(pick).collect()
    }

    fn is_first_primary(&self, server: NodeId) -> bool {
        self.output.header.nodes[server.0 as usize] == "redis-1"
    }

    /// Returns the grants, and whether the original primary issued each.
    pub fn grants(&self) -> Vec<(f64, bool, Tenure)> {
        self.all(|at_ms, event| match event {
            Event::Grant(grant) => Some((at_ms, self.is_first_primary(grant.server), grant.clone())),
            _ => None,
        })
    }

    /// Returns when a replica that had a grant was promoted.
    pub fn promotions(&self) -> Vec<f64> {
        self.all(|at_ms, event| match event {
            Event::Authority(authority)
                if authority.acknowledges && !self.is_first_primary(authority.server) =>
            {
                Some(at_ms)
            }
            _ => None,
        })
    }

    /// Returns the grants that the original primary lost, with their times.
    pub fn forgotten(&self) -> Vec<(f64, Hold)> {
        self.all(|at_ms, event| match event {
            Event::End(end) if end.cause == EndCause::Forgotten && self.is_first_primary(end.server) => {
                Some((at_ms, end.hold))
            }
            _ => None,
        })
    }

    /// Returns when the lock became unavailable and available.
    pub fn blocks(&self) -> Vec<(f64, bool)> {
        let blocks = self.all(|at_ms, event| match event {
            Event::Block(block) => Some((at_ms, block.blocked)),
            _ => None,
        });
        blocks.into_iter().skip_while(|(_, blocked)| !blocked).collect()
    }
}

#[test]
fn a_replica_hides_an_expired_key_but_keeps_it() {
    let mut replica = Keyspace::default();
    replica.replicate(&Change::Stored { key: "lock".into(), value: "a".into(), deadline_ms: Some(2_000) });
    assert_eq!(replica.read_only(2_001, "lock"), None);
    assert!(replica.peek("lock").is_some());
}

/// A lease of 60 s. The replicas' clocks are 50 s ahead: once one of them is promoted, the lock is free.
#[test]
fn a_promoted_replica_with_a_fast_clock_grants_a_lock_that_is_held() {
    for seed in SEEDS {
        let work = Duration::from_secs(40);
        let mut config = config("redis-sentinel", seed, work, &[("sentinel_down_after", 9 * SECOND)]);
        let step = fault(FaultKind::ClockStep { by_ns: 50 * SECOND }, "", 10, None);
        config.faults = vec![all_replicas(step), fault(FaultKind::PowerOff, "redis-1", 1_000, None)];
        let told = Told::by(&config);
        let [(_, true, first), (second_ms, false, _), ..] = &told.grants()[..] else {
            panic!("seed {seed}: one of each is expected")
        };
        assert_eq!(first.ttl_ns, Some(60 * SECOND as u64));
        assert!((10_000.0..15_000.0).contains(second_ms), "seed {seed}: {second_ms}");
        assert!(told.analysis.counts.double_holders > 0);
    }
}

/// The primary hangs for 8 s. Measured: promoted after 1.86 s; demoted 10.03 and 10.06 s after its return.
#[test]
fn a_failover_takes_two_seconds_and_the_old_primary_another_ten() {
    let (mut promoted_s, mut demoted_s) = (Vec::new(), Vec::new());
    for seed in SEEDS {
        let work = Duration::from_secs(30);
        let mut config = config("redis-sentinel", seed, work, &[("sentinel_down_after", SECOND)]);
        config.faults = vec![fault(SIGSTOP, "redis-1", 15_000, Some(8_000))];
        let told = Told::by(&config);
        promoted_s.push((told.promotions()[0] - 15_000.0) / 1e3);
        demoted_s.push((told.forgotten()[0].0 - 23_000.0) / 1e3);
    }
    println!("promoted after {promoted_s:.2?}, demoted after {demoted_s:.2?}");
    assert!(promoted_s.iter().all(|s| (1.4..=2.4).contains(s)), "{promoted_s:?}");
    assert!(demoted_s.iter().all(|s| (10.0..=10.1).contains(s)), "{demoted_s:?}");
}

/// The primary hangs from 5 s to 13 s. A client with its cached address keeps acquiring there until the
/// demotion, while the others query Sentinel after `timeout`. Returns the old primary's grants since it
/// resumed.
fn grants_after_return(seed: u64, min_replicas: i64, timeout: Duration) -> (Told, Vec<(f64, Hold)>) {
    let settings = [("sentinel_down_after", SECOND), ("redis_min_replicas", min_replicas)];
    let mut config = config("redis-sentinel-stale", seed, Duration::from_millis(200), &settings);
    (config.jobs, config.lease, config.timeout) = (60, Duration::from_secs(2), timeout);
    config.faults = vec![fault(SIGSTOP, "redis-1", 5_000, Some(8_000))];
    let told = Told::by(&config);
    let late = told.grants().into_iter().filter(|(at_ms, is_first, _)| *is_first && *at_ms >= 13_000.0);
    let late = late.map(|(at_ms, _, grant)| (at_ms, grant.hold)).collect();
    (told, late)
}

#[test]
fn grants_by_a_resumed_old_primary_are_lost() {
    for seed in SEEDS {
        let (told, late) = grants_after_return(seed, 0, Duration::from_secs(1));
        assert!(late.len() > 10, "seed {seed}: {late:?}");
        let known_to_others: Vec<Hold> = told.all(|_, event| match event {
            Event::Authority(authority) if !told.is_first_primary(authority.server) => Some(authority.hold),
            _ => None,
        });
        assert!(late.iter().all(|(at_ms, hold)| *at_ms < 23_200.0 && !known_to_others.contains(hold)));
        assert!(told.analysis.counts.double_grants > 0, "seed {seed}");
    }
}

/// Measured: a request that was sent before the return is granted (5 of 5), and nothing after that.
#[test]
fn min_replicas_rejects_all_but_buffered_requests() {
    let mut was_granted = Vec::new();
    for seed in SEEDS {
        let (_, late) = grants_after_return(seed, 1, Duration::from_secs(20));
        assert!(late.len() <= 1, "seed {seed}: {late:?}");
        assert!(late.iter().all(|(at_ms, _)| *at_ms < 13_001.0), "seed {seed}: {late:?}");
        was_granted.push(late.len());
    }
    assert!(was_granted.iter().filter(|granted| **granted == 1).count() >= 6, "{was_granted:?}");
}

/// Measured with `min-replicas-max-lag 10`: refused from 10.77 s on.
#[test]
fn a_primary_refuses_writes_when_its_replicas_hang() {
    for seed in SEEDS {
        let work = Duration::from_secs(1);
        let mut config = config("redis-sentinel", seed, work, &[("redis_min_replicas", 1)]);
        config.jobs = 20;
        config.faults = vec![all_replicas(fault(SIGSTOP, "", 5_500, Some(20_000)))];
        let blocks = Told::by(&config).blocks();
        let [(from_ms, true), (to_ms, false), ..] = blocks[..] else { panic!("seed {seed}: {blocks:?}") };
        assert!((15_500.0..=17_500.0).contains(&from_ms), "seed {seed}: {from_ms}");
        assert!((25_500.0..=27_500.0).contains(&to_ms), "seed {seed}: {to_ms}");
    }
}

/// Measured: a 12 s forward step makes a healthy primary reject writes for 1.0 s. After a 60 s backward step,
/// hung replicas go undetected for at least 25 s.
#[test]
fn a_clock_step_defeats_the_replica_lag_check() {
    for seed in SEEDS {
        let work = Duration::from_secs(1);
        let mut config = config("redis-sentinel", seed, work, &[("redis_min_replicas", 1)]);
        config.jobs = 20;
        config.faults = vec![fault(FaultKind::ClockStep { by_ns: 12 * SECOND }, "redis-1", 5_500, None)];
        let blocks = Told::by(&config).blocks();
        let [(from_ms, true), (to_ms, false), ..] = blocks[..] else { panic!("seed {seed}: {blocks:?}") };
        assert!(to_ms - from_ms <= 1_100.0, "seed {seed}: {from_ms} to {to_ms}");

        let back = fault(FaultKind::ClockStep { by_ns: -60 * SECOND }, "redis-1", 5_500, None);
        config.faults = vec![back, all_replicas(fault(SIGSTOP, "", 5_510, Some(25_000)))];
        assert_eq!(Told::by(&config).blocks(), [], "seed {seed}");
    }
}

/// Two clients get the same token, one from each primary.
#[test]
fn both_sides_of_a_split_brain_hand_out_the_same_token() {
    for seed in SEEDS {
        let (told, late) = grants_after_return(seed, 0, Duration::from_secs(1));
        let grants = told.grants();
        let late_token = grants.iter().find(|(.., grant)| grant.hold == late[0].1).unwrap().2.token;
        let is_same = |(at_ms, is_first, grant): &(f64, bool, Tenure)| {
            !is_first && *at_ms < 23_000.0 && grant.token == late_token
        };
        assert!(grants.iter().any(is_same), "seed {seed}: {late_token:?}");
        assert!(told.analysis.counts.token_faults > 0, "seed {seed}");
    }
}

/// The primary restarts empty, and its replicas report a completed resync from 9.0 s. Streaming resumes only
/// with the first acknowledgement, at 9.3 s. Returns the number of issued tokens that the successor lacks.
fn lost_tokens(seed: u64, dies_ms: i64) -> u64 {
    let work = Duration::from_millis(10);
    let mut config = config("redis-sentinel", seed, work, &[("sentinel_down_after", 3 * SECOND)]);
    (config.jobs, config.lease) = (80, Duration::from_secs(1));
    let restart = fault(FaultKind::Kill, "redis-1", 2_300, Some(100));
    config.faults = vec![restart, fault(FaultKind::PowerOff, "redis-1", dies_ms, None)];
    let grants = Told::by(&config).grants();
    let last = grants.iter().rfind(|(_, is_first, _)| *is_first).unwrap().2.token.unwrap();
    let next = grants.iter().find(|(_, is_first, _)| !is_first).unwrap().2.token.unwrap();
    last + 1 - next
}

/// Measured: lost in 3 of 12 runs 0.3 s after the copy, in 4 of 8 after 0.05 s, and in none after 1.6 s.
#[test]
fn a_freshly_resynced_replica_may_miss_all_later_writes() {
    assert!(SEEDS.map(|seed| lost_tokens(seed, 9_280)).sum::<u64>() > 0);
    assert_eq!(SEEDS.map(|seed| lost_tokens(seed, 10_600)).sum::<u64>(), 0);
}

/// The primary is killed at 6 s and restarts 0.1 s later, long before Sentinel marks it down. At 25 s it
/// loses power and a replica is promoted. Returns the last token before the kill, and the first tokens of the
/// restarted primary and its successor.
fn tokens_after_restart(seed: u64, persistence: &str) -> [u64; 3] {
    let mut config =
        config("redis-sentinel", seed, Duration::from_millis(10), &[("sentinel_down_after", SECOND)]);
    choose(&mut config, "redis_persistence", persistence);
    (config.jobs, config.lease) = (200, Duration::from_secs(1));
    let restart = fault(FaultKind::Kill, "redis-1", 6_000, Some(100));
    config.faults = vec![restart, fault(FaultKind::PowerOff, "redis-1", 25_000, None)];
    let grants = Told::by(&config).grants();
    let token = |grant: Option<&(f64, bool, Tenure)>| grant.unwrap().2.token.unwrap();
    [
        token(grants.iter().rfind(|(at_ms, ..)| *at_ms < 6_000.0)),
        token(grants.iter().find(|(at_ms, ..)| *at_ms > 6_000.0)),
        token(grants.iter().find(|(_, is_first, _)| !is_first)),
    ]
}

/// The replication documentation warns against automatically restarting a primary without persistence.
#[test]
fn a_primary_that_comes_back_empty_empties_its_replicas() {
    for seed in 0..3 {
        let [before, after, of_replica] = tokens_after_restart(seed, "none");
        assert!(after == 1 && of_replica > 1, "seed {seed}: {before}, {after}, {of_replica}");
        let [before, after, of_replica] = tokens_after_restart(seed, "always");
        assert!(after == before + 1 && of_replica > after, "seed {seed}: {before}, {after}, {of_replica}");
    }
}

/// The power of the whole data centre fails 50 ms after the first grant. Returns the double holders of some runs.
fn double_holders_after_an_outage(lock: &str) -> u64 {
    let of_seed = |seed| {
        let mut config = config(lock, seed, Duration::from_secs(20), &[]);
        choose(&mut config, "redis_persistence", "everysec");
        (config.jobs, config.timeout) = (1, Duration::from_secs(6));
        config.faults =
            vec![temporary(FaultKind::PowerOff, every("server"), after_first_grant(SECOND / 20), SECOND)];
        Told::by(&config).analysis.counts.double_holders
    };
    SEEDS.map(of_seed).sum()
}

/// `WAIT` counts copies in memory, and `WAITAOF` copies on disk.
#[test]
fn only_waitaof_survives_a_power_loss_of_all_servers() {
    assert!(double_holders_after_an_outage("redis-sentinel-wait") > 0);
    assert_eq!(double_holders_after_an_outage("redis-sentinel-waitaof"), 0);
}

/// The original primary hangs for 8 s, is replaced and rejoins as a replica. With the others down, it then
/// restarts as primary from its disk. Returns its successor's last token and the next one.
fn tokens_of_a_former_primary(seed: u64, persistence: &str) -> (u64, u64) {
    let settings = [("sentinel_down_after", SECOND), ("sentinel_failover_timeout", 5 * SECOND)];
    let mut config = config("redis-sentinel", seed, Duration::from_millis(200), &settings);
    choose(&mut config, "redis_persistence", persistence);
    (config.jobs, config.lease) = (100, Duration::from_secs(2));
    let gone = |server| fault(FaultKind::PowerOff, server, 40_000, None);
    let restart = fault(FaultKind::Kill, "redis-1", 40_000, Some(100));
    config.faults =
        vec![fault(SIGSTOP, "redis-1", 5_000, Some(8_000)), restart, gone("redis-2"), gone("redis-3")];
    let grants = Told::by(&config).grants();
    let of_successor = grants.iter().rfind(|(_, is_first, _)| !is_first).unwrap();
    let next = grants.iter().find(|(at_ms, is_first, _)| *is_first && *at_ms > 40_000.0).unwrap();
    (of_successor.2.token.unwrap(), next.2.token.unwrap())
}

#[test]
fn a_former_primary_persists_replicated_data() {
    for seed in 0..2 {
        let (last, next) = tokens_of_a_former_primary(seed, "always");
        assert!(last > 50 && next == last + 1, "seed {seed}: {last} and {next}");
        assert_eq!(tokens_of_a_former_primary(seed, "none").1, 1);
    }
}

/// Sentinels that have sent no heartbeat for half an hour must neither distrust their clocks nor accuse a live primary.
#[test]
fn skipped_heartbeats_do_not_change_a_failover() {
    for seed in 0..2 {
        let promotions = ["all", "skip"].map(|polls| {
            let mut config = config("redis-sentinel", seed, Duration::from_secs(2_000), &[]);
            (config.lease, config.limit) = (Duration::from_secs(7_200), Duration::from_secs(1_900));
            config.drift_ppm = -500..=500;
            let idling = behaviour::SETTINGS.iter().find(|setting| setting.name == "idling").unwrap();
            config.settings.choose(idling, polls);
            config.faults = vec![fault(FaultKind::PowerOff, "redis-1", 1_800_000, None)];
            Told::by(&config).promotions()
        });
        let [[all_ms], [skipped_ms]] =
            promotions.each_ref().map(|times_ms| <[f64; 1]>::try_from(&times_ms[..]).unwrap());
        assert!((all_ms - skipped_ms).abs() < 2_500.0, "seed {seed}: {promotions:?}");
    }
}
