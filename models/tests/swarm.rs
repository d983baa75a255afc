//! Under random faults, every run terminates, is deterministic and records a consistent history.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::support::{Witness, cases};
use fencepost_checker::analyse;
use fencepost_checker::analysis::Line;
use fencepost_checker::history::{
    CheckDepth, Event, F, FenceMode, JobId, Nemesis, NodeId, OpId, RestartPolicy, RetryPolicy, WorkerId,
};
use fencepost_models::base::setting::Settings;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Share, Target, Trigger};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::TestCaseResult;

const MS: i64 = 1_000_000;

/// Not every run has all of these targets. A fault with a missing target does nothing.
fn targets() -> impl Strategy<Value = Target> {
    let node = select(vec!["redis", "redis-1", "redis-2", "sentinel-1", "ledger", "client-1", "client-2"]);
    let roles = vec!["holder", "waiter", "server", "primary", "replica", "leader"];
    let all = |role: &str| Target::Some { role: role.to_owned(), share: Share::All };
    prop_oneof![
        3 => node.prop_map(|node| Target::Node(node.to_owned())),
        3 => select(roles.clone()).prop_map(|role| Target::Role(role.to_owned())),
        1 => select(roles).prop_map(all),
    ]
}

fn whats() -> impl Strategy<Value = FaultKind> {
    prop_oneof![
        Just(FaultKind::Pause { cause: PauseCause::Gc }),
        Just(FaultKind::Terminate),
        Just(FaultKind::Kill),
        Just(FaultKind::PowerOff),
        (-60_000_i64..60_000).prop_map(|ms| FaultKind::ClockStep { by_ns: ms * MS }),
        (-200_000_i64..200_000, -200_000_i64..200_000)
            .prop_map(|(wall_ppm, monotonic_ppm)| FaultKind::ClockRate { wall_ppm, monotonic_ppm }),
        targets().prop_map(|to| FaultKind::HoldMessage { to }),
        (targets(), any::<bool>()).prop_map(|(to, both_ways)| FaultKind::Cut { to, both_ways }),
        Just(FaultKind::Isolate),
        (0_i64..5_000).prop_map(|ms| FaultKind::SlowDisk { by_ns: ms * MS }),
        select(vec![FaultKind::FullDisk, FaultKind::LyingFsync, FaultKind::FailingFsync]),
    ]
}

fn whens() -> impl Strategy<Value = Trigger> {
    let point = select(vec!["work", "before-check", "before-write", "command", "request"]);
    let event = select(vec!["grant", "release"]);
    prop_oneof![
        (0_i64..30_000).prop_map(|ms| Trigger::Time { ns: ms * MS }),
        (point, 1_i64..6).prop_map(|(name, passing)| Trigger::Point { name: name.to_owned(), passing }),
        (event, 1_i64..6, 0_i64..12_000).prop_map(|(name, occurrence, ms)| Trigger::Event {
            name: name.to_owned(),
            occurrence,
            after_ns: ms * MS,
        }),
    ]
}

pub fn faults() -> impl Strategy<Value = Vec<Fault>> {
    let lasts_ns = prop_oneof![1 => Just(None), 4 => (1_i64..40_000).prop_map(|ms| Some(ms * MS))];
    let fault = (whats(), targets(), whens(), lasts_ns).prop_map(|(what, target, when, lasts_ns)| Fault {
        what,
        target,
        when,
        lasts_ns,
    });
    prop::collection::vec(fault, 1..5)
}

/// Redis persistence, memory and Sentinel failover settings.
fn servers(lock: &'static LockInfo) -> impl Strategy<Value = Settings> {
    // A client that waits for an AOF fsync never acquires if no server syncs.
    let is_patient = lock.name.ends_with("waitaof");
    let persistence =
        select(vec!["everysec", "always", "none", "rdb", "no"][..if is_patient { 3 } else { 5 }].to_vec());
    let maxmemory = select(vec!["enough", "enough", "allkeys-lru", "noeviction"]);
    let times_ms = (5_000_i64..60_000, select(vec![0, 0, 3_000]), 500_i64..10_000);
    (persistence, maxmemory, times_ms, 0_i64..2).prop_map(
        |(persistence, maxmemory, (turnover_ms, loading_ms, down_after_ms), min_replicas)| {
            let mut settings = Settings::default();
            for setting in lock.family.settings {
                let mut set = |value| settings.set(setting, value, value);
                match setting.name {
                    "redis_persistence" => settings.choose(setting, persistence),
                    "redis_maxmemory" => settings.choose(setting, maxmemory),
                    "redis_turnover" => set(turnover_ms * MS),
                    "redis_loading" => set(loading_ms * MS),
                    "sentinel_down_after" => set(down_after_ms * MS),
                    "redis_min_replicas" => set(min_replicas),
                    _ => {}
                }
            }
            settings
        },
    )
}

fn configs(locks: &[&'static str]) -> impl Strategy<Value = RunConfig> {
    let lock = select(locks.to_vec()).prop_flat_map(|lock| {
        let lock = catalogue::lock(lock).unwrap();
        (Just(lock), servers(lock))
    });
    let fence = select(vec![FenceMode::Off, FenceMode::Write, FenceMode::ReadWrite, FenceMode::Cas]);
    let restart = select(vec![RestartPolicy::Forget, RestartPolicy::Ask, RestartPolicy::Redo]);
    let retry = select(vec![RetryPolicy::Never, RetryPolicy::Identical, RetryPolicy::Recompute]);
    let numbers = (0_u64..1_000_000, 2_u32..5, 2_u64..11, 0_u64..500);
    (lock, select(vec!["ledger", "invoice"]), fence, (restart, retry), numbers, faults()).prop_map(
        |(
            (lock, settings),
            workload,
            fence,
            (restart, retry),
            (seed, clients, lease_s, fsync_ms),
            faults,
        )| {
            let workload = catalogue::workload(workload).unwrap();
            let mut config = RunConfig::new(seed, lock, workload, fence);
            (config.clients, config.faults) = (clients, faults);
            (config.restart, config.retry_writes) = (restart, retry);
            (config.lease, config.settings) = (Duration::from_secs(lease_s), settings);
            if lock.name.ends_with("waitaof") {
                config.timeout = Duration::from_secs(5);
            }
            // If the token counter is evicted, a fence keeps rejecting later holders.
            (config.attempts, config.limit) = (20, Duration::from_secs(3_600));
            config.fsync = Duration::ZERO..=Duration::from_millis(fsync_ms);
            config
        },
    )
}

/// Operations that were invoked and not completed, by worker.
fn open_operations(output: &RunOutput) -> BTreeMap<OpId, (WorkerId, F)> {
    let mut open = BTreeMap::new();
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op) => {
                open.insert(op.op, (op.worker, op.f));
            }
            Event::Ok(op) | Event::Fail(op) | Event::Info(op) => {
                assert!(open.remove(&op.op).is_some(), "operation {} is completed twice", op.op);
            }
            _ => {}
        }
    }
    open
}

/// Returns `true` if a worker's first incarnation is still running. Later ones do not complete its
/// operations.
fn is_first_and_runs(output: &RunOutput, worker: WorkerId) -> bool {
    let mine = output.header.workers[worker.0 as usize].node;
    output.entries.iter().fold(true, |runs, entry| match entry.event {
        Event::Nemesis(Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node })
            if node == mine =>
        {
            false
        }
        _ => runs,
    }) && stops(output, mine).is_multiple_of(2)
}

/// Counts a node's pauses and resumes. An odd count means that it is paused.
fn stops(output: &RunOutput, mine: NodeId) -> usize {
    let counts = |event: &Event| match event {
        Event::Nemesis(Nemesis::Stop { node, .. } | Nemesis::Resume { node }) => *node == mine,
        _ => false,
    };
    output.entries.iter().filter(|entry| counts(&entry.event)).count()
}

/// Counts a worker's changes for a job, excluding rejected ones.
fn tries(output: &RunOutput) -> BTreeMap<(WorkerId, JobId), u64> {
    let mut tries = BTreeMap::new();
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op) if matches!(op.f, F::Write | F::Charge) => {
                *tries.entry((op.worker, op.job.unwrap())).or_default() += 1;
            }
            Event::Fail(op) if matches!(op.f, F::Write | F::Charge) => {
                *tries.entry((op.worker, op.job.unwrap())).or_default() -= 1;
            }
            _ => {}
        }
    }
    tries
}

fn hangs_together(config: &RunConfig) -> TestCaseResult {
    let output = run(config);
    let again = run(config);
    prop_assert_eq!((&output.entries, output.engine_digest), (&again.entries, again.engine_digest));

    Witness::default().follow(&output);
    let analysis = analyse(&output.header, &output.entries);
    prop_assert!(analysis.is_ok(), "{:?}", analysis.err());
    prop_assert!(!analysis.unwrap().blame.unexplained);
    if (config.restart, config.retry_writes) == (RestartPolicy::Forget, RetryPolicy::Never) {
        let twice = tries(&output).into_iter().find(|(_, tries)| *tries > 1);
        prop_assert_eq!(twice, None, "a client that forgets sends nothing twice");
    }
    // A cluster without a quorum retries forever, even without client requests.
    let is_restless =
        ETCD.contains(&config.lock.name) && config.faults.iter().any(|it| it.lasts_ns.is_none());
    // A client that needs a disk or replica acknowledgement keeps retrying if none arrives.
    let keeps_waiting = |what: &FaultKind| match what {
        FaultKind::SlowDisk { .. } | FaultKind::FullDisk => config.lock.name.ends_with("-waitaof"),
        FaultKind::Cut { .. }
        | FaultKind::Isolate
        | FaultKind::Kill
        | FaultKind::PowerOff
        | FaultKind::Terminate
        | FaultKind::Pause { .. } => config.lock.name.starts_with("redis-sentinel-wait"),
        _ => false,
    };
    let is_in_vain = config.faults.iter().any(|it| it.lasts_ns.is_none() && keeps_waiting(&it.what));
    let has_ended = output.end == RunEnd::Quiescent || is_restless || is_in_vain;
    prop_assert!(has_ended, "every worker finishes or gives up: {:?}", output.end);
    let mut open = open_operations(&output).into_values();
    let waits = |(worker, f): &(WorkerId, F)| {
        // A deadline timer cancels a call, which then never completes.
        let is_broken_off = *f == F::Call && config.lock.check == CheckDepth::Timer;
        is_first_and_runs(&output, *worker) && !is_broken_off
    };
    prop_assert!(is_in_vain || open.find(waits).is_none(), "no worker waits forever");
    Ok(())
}

const ONE_SERVER: &[&str] =
    &["redis", "redis-unchecked", "redis-timer", "redis-no-renewal", "redis-naive", "redis-waitaof"];
const REPLICAS: &[&str] =
    &["redis-sentinel", "redis-sentinel-wait", "redis-sentinel-waitaof", "redis-sentinel-stale"];

/// Checks the guarantees of a consensus cluster, which assume honest disks.
fn has_one_owner_and_greater_tokens(config: &RunConfig) -> TestCaseResult {
    if config.trusts_disks() {
        let output = run(config);
        let contract = analyse(&output.header, &output.entries).unwrap().contract;
        prop_assert_ne!(contract.exclusion, Line::Broken);
        prop_assert_ne!(contract.tokens, Line::Broken);
    }
    Ok(())
}

// Without cleanup, a client may wait forever.
const ZOOKEEPER: &[&str] = &[
    "zookeeper",
    "zookeeper-ignores-suspended",
    "zookeeper-herd",
    "zookeeper-sequence",
    "zookeeper-old-session",
];

const ETCD: &[&str] =
    &["etcd", "etcd-unchecked", "etcd-no-keepalive", "etcd-3.4.3", "etcd-jetcd", "etcd-unlock-retry"];

proptest! {
    #![proptest_config(cases(256))]

    #[test]
    fn histories_are_consistent(config in configs(ONE_SERVER)) {
        hangs_together(&config)?;
    }
}

proptest! {
    // Each of these takes several times as long.
    #![proptest_config(cases(64))]

    #[test]
    fn histories_with_replicas_are_consistent(config in configs(REPLICAS)) {
        hangs_together(&config)?;
    }

    #[test]
    fn zookeeper_histories_are_consistent(config in configs(ZOOKEEPER)) {
        hangs_together(&config)?;
        if config.lock.name != "zookeeper-sequence" {
            has_one_owner_and_greater_tokens(&config)?;
        }
    }

    #[test]
    fn etcd_histories_are_consistent(config in configs(ETCD)) {
        hangs_together(&config)?;
        has_one_owner_and_greater_tokens(&config)?;
    }
}
