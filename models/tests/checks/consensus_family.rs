//! Guarantees of consensus-based locks under any server fault, provided that fsync is honest.

use std::time::Duration;

use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind, Shape, Share, Target};
use proptest::prelude::*;
use proptest::sample::select;

use crate::support::cases;
use crate::support::faults::{GC_PAUSE, MS, after_event, at_time, every, role, temporary};
use crate::support::runs::{analysed, run_config};

/// Locks that guarantee mutual exclusion and increasing tokens.
const LOCKS: [&str; 6] = ["etcd", "etcd-unchecked", "zookeeper", "zookeeper-herd", "consul", "chubby"];

fn ms(range: std::ops::Range<i64>) -> impl Strategy<Value = i64> {
    range.prop_map(|ms| ms * MS)
}

fn targets() -> impl Strategy<Value = Target> {
    let some = |role: &'static str| move |share| Target::Some { role: role.to_owned(), share };
    prop_oneof![
        2 => Just(role("leader")),
        2 => select(vec![Share::One, Share::Minority, Share::Majority, Share::All]).prop_map(some("server")),
        1 => select(vec!["holder", "waiter"]).prop_map(role),
    ]
}

fn faults() -> impl Strategy<Value = Vec<Fault>> {
    let alone = prop_oneof![
        Just(GC_PAUSE),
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
    let split = shapes.prop_map(|shape| (FaultKind::Partition { shape }, every("server")));
    let hit = prop_oneof![5 => (alone, targets()), 1 => split];
    let when = prop_oneof![
        ms(0..40_000).prop_map(at_time),
        (1_i64..6, ms(0..4_000))
            .prop_map(|(occurrence, after_ns)| after_event("grant", occurrence, after_ns)),
    ];
    let fault = (hit, when, ms(1..20_000))
        .prop_map(|((what, target), when, lasts_ns)| temporary(what, target, when, lasts_ns));
    prop::collection::vec(fault, 1..5)
}

fn config(seed: u64, lock: &str) -> RunConfig {
    run_config(seed, lock, "ledger", FenceMode::Token)
}

proptest! {
    #![proptest_config(cases(150))]

    #[test]
    fn grants_are_exclusive_and_tokens_increase(
        seed in 0_u64..1_000_000, lock in select(LOCKS.to_vec()), faults in faults(),
    ) {
        let (_, analysis) = analysed(&RunConfig { faults, ..config(seed, lock) });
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
        let (_, analysis) = analysed(&config);
        prop_assert_eq!(analysis.counts.jobs_finished, config.planned_jobs());
        prop_assert_eq!(analysis.counts.double_holders, 0);
        let contract = analysis.contract;
        for line in [contract.exclusion, contract.tenure, contract.truth, contract.tokens] {
            prop_assert_eq!(line, Line::Kept);
        }
    }
}
