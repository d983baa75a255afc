//! Guarantees of consensus-based locks under any server fault, provided that fsync is honest.

use std::time::Duration;

use crate::support::cases;
use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Shape, Share, Target, Trigger};
use proptest::prelude::*;
use proptest::sample::select;

const MS: i64 = 1_000_000;

/// Locks that guarantee mutual exclusion and increasing tokens.
const LOCKS: [&str; 6] = ["etcd", "etcd-unchecked", "zookeeper", "zookeeper-herd", "consul", "chubby"];

fn ms(range: std::ops::Range<i64>) -> impl Strategy<Value = i64> {
    range.prop_map(|ms| ms * MS)
}

fn targets() -> impl Strategy<Value = Target> {
    let some = |role: &'static str| move |share| Target::Some { role: role.to_owned(), share };
    prop_oneof![
        2 => Just(Target::Role("leader".to_owned())),
        2 => select(vec![Share::One, Share::Minority, Share::Majority, Share::All]).prop_map(some("server")),
        1 => select(vec!["holder", "waiter"]).prop_map(|role| Target::Role(role.to_owned())),
    ]
}

fn faults() -> impl Strategy<Value = Vec<Fault>> {
    let alone = prop_oneof![
        Just(FaultKind::Pause { cause: PauseCause::Gc }),
        Just(FaultKind::Busy),
        Just(FaultKind::Kill),
        Just(FaultKind::Terminate),
        Just(FaultKind::PowerOff),
        ms(-60_000..60_000).prop_map(|by_ns| FaultKind::ClockStep { by_ns }),
        Just(FaultKind::Isolate),
        ms(100..3_000).prop_map(|every_ns| FaultKind::Flap { every_ns }),
        (1_i64..60).prop_map(|percent| FaultKind::LosePackets { percent }),
        (1_i64..60).prop_map(|percent| FaultKind::DuplicatePackets { percent }),
        (1_i64..60, ms(1..2_000)).prop_map(|(percent, by_ns)| FaultKind::ReorderPackets { percent, by_ns }),
        ms(1..2_000).prop_map(|by_ns| FaultKind::SlowLink { by_ns }),
        ms(1..5_000).prop_map(|by_ns| FaultKind::SlowDisk { by_ns }),
        Just(FaultKind::FullDisk),
    ];
    let shapes = select(vec![Shape::One, Shape::Halves, Shape::Bridge, Shape::Ring]);
    let servers = Target::Some { role: "server".to_owned(), share: Share::All };
    let split = shapes.prop_map(move |shape| (FaultKind::Partition { shape }, servers.clone()));
    let hit = prop_oneof![5 => (alone, targets()), 1 => split];
    let when = prop_oneof![
        ms(0..40_000).prop_map(|ns| Trigger::Time { ns }),
        (1_i64..6, ms(0..4_000)).prop_map(|(occurrence, after_ns)| Trigger::Event {
            name: "grant".to_owned(),
            occurrence,
            after_ns,
        }),
    ];
    let fault = (hit, when, ms(1..20_000)).prop_map(|((what, target), when, lasts_ns)| Fault {
        what,
        target,
        when,
        lasts_ns: Some(lasts_ns),
    });
    prop::collection::vec(fault, 1..5)
}

fn judged(config: &RunConfig) -> Analysis {
    let output = run(config);
    analyse(&output.header, &output.entries).unwrap()
}

fn config(seed: u64, lock: &str) -> RunConfig {
    let (lock, workload) = (catalogue::lock(lock).unwrap(), catalogue::workload("ledger").unwrap());
    RunConfig::new(seed, lock, workload, FenceMode::ReadWrite)
}

proptest! {
    #![proptest_config(cases(150))]

    #[test]
    fn grants_are_exclusive_and_tokens_increase(
        seed in 0_u64..1_000_000, lock in select(LOCKS.to_vec()), faults in faults(),
    ) {
        let analysis = judged(&RunConfig { faults, ..config(seed, lock) });
        let contract = analysis.contract;
        prop_assert!(!analysis.blame.unexplained);
        prop_assert_ne!(contract.exclusion, Line::Broken);
        prop_assert_ne!(contract.tokens, Line::Broken);
        prop_assert_eq!(analysis.counts.lost_debits, 0, "the fence loses nothing");
        if lock.starts_with("etcd") {
            prop_assert_ne!(contract.tenure, Line::Broken, "no lease ends before its time");
            prop_assert_ne!(contract.truth, Line::Broken, "an acknowledgement implies ownership");
        }
    }

    #[test]
    fn no_double_holders_without_faults(
        seed in 0_u64..1_000_000,
        lock in select([&LOCKS[..], &["consul-no-delay", "chubby-no-delay", "kubernetes"]].concat()),
        clients in 2_u32..6,
        lease_ms in 10_000_u64..20_000,
        latency_us in 1_u64..3_000,
    ) {
        let mut config = config(seed, lock);
        (config.clients, config.jobs) = (clients, 3);
        config.lease = Duration::from_millis(lease_ms);
        config.work = Duration::from_millis(1)..=Duration::from_millis(lease_ms / 2);
        config.latency = Duration::from_micros(latency_us)..=Duration::from_micros(3 * latency_us);
        let analysis = judged(&config);
        prop_assert_eq!(analysis.counts.jobs_finished, config.planned_jobs());
        prop_assert_eq!(analysis.counts.double_holders, 0);
        let contract = analysis.contract;
        for line in [contract.exclusion, contract.tenure, contract.truth, contract.tokens] {
            prop_assert_eq!(line, Line::Kept);
        }
    }
}
