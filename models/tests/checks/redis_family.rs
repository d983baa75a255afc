//! Guarantees of a single Redis server, and of the whole family without faults.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ClientBug, ServiceFault};
use fencepost_checker::history::{EndCause, Event, FenceMode, Nemesis, NodeId};
use fencepost_models::catalogue::{self, LOCKS};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_sim::fault::{Fault, FaultKind, Trigger};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::TestRunner;

use crate::support::cases;
use crate::support::faults::{GC_PAUSE, MS, after_event, node, role, temporary};
use crate::support::runs::{analysed, choose, unfenced_ledger};

/// A cause that can end a tenure early on a correct server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// The server's clock is faulty.
    Clock,
    /// The server crashed and lost data that was not durable.
    Loss,
    /// A client modifies the lock without an owner check.
    Stranger,
}

/// The clients that omit the owner check.
const STRANGERS: [&str; 10] = [
    "redis-plain-del",
    "redis-del-retry",
    "redis-shared-value",
    "redis-pexpire",
    "redis-get-then-set",
    "redis-provisional",
    "redis-setnx",
    "redis-setnx-repair",
    "redis-getset",
    "redis-getset-mine",
];

/// Returns the possible causes of an early end in this run.
fn possible(output: &RunOutput, lock: &str) -> BTreeSet<Cause> {
    let redis = output.header.nodes.iter().position(|name| name == "redis").unwrap();
    let of_server = output.entries.iter().filter_map(|entry| match entry.event {
        Event::Nemesis(Nemesis::ClockStep { node, .. } | Nemesis::ClockRate { node, .. }) => {
            Some((node, Cause::Clock))
        }
        Event::Nemesis(Nemesis::Kill { node } | Nemesis::PowerOff { node }) => Some((node, Cause::Loss)),
        _ => None,
    });
    let of_server = of_server.filter(|(node, _)| *node == NodeId(redis as u32)).map(|(_, cause)| cause);
    of_server.chain(STRANGERS.contains(&lock).then_some(Cause::Stranger)).collect()
}

/// Returns the causes of an early end that are consistent with a blame.
fn named(blame: Blame) -> &'static [Cause] {
    match blame {
        Blame::Service(ServiceFault::EarlyEnd(how)) => match how {
            EndCause::Clock => &[Cause::Clock],
            EndCause::Forgotten => &[Cause::Loss],
            // A fast clock, or a renewal that was lost.
            EndCause::Expired => &[Cause::Clock, Cause::Loss],
            EndCause::Released | EndCause::Deleted | EndCause::Extended => &[Cause::Stranger],
            EndCause::Evicted => panic!("there is enough memory"),
        },
        Blame::ClientBug {
            bug: ClientBug::EndedAnothersTenure | ClientBug::ExtendedAnothersTenure, ..
        } => &[Cause::Stranger],
        _ => &[],
    }
}

fn ms(range: std::ops::Range<i64>) -> impl Strategy<Value = i64> {
    range.prop_map(|ms| ms * MS)
}

fn soon() -> impl Strategy<Value = Trigger> {
    (1_i64..8, ms(0..4_000)).prop_map(|(occurrence, after_ns)| after_event("grant", occurrence, after_ns))
}

/// Faults that cannot shorten a tenure: client faults, message faults and server pauses.
fn troubles() -> impl Strategy<Value = Fault> {
    let client = || select(vec!["holder", "waiter"]).prop_map(role);
    let redis = || Just(node("redis"));
    let pause = || Just(GC_PAUSE);
    let blow = prop_oneof![
        (pause(), client()),
        (pause(), redis()),
        (Just(FaultKind::Kill), client()),
        (ms(-60_000..60_000).prop_map(|by_ns| FaultKind::ClockStep { by_ns }), client()),
        (client().prop_map(|to| FaultKind::HoldMessage { to }), redis()),
        (redis().prop_map(|to| FaultKind::HoldMessage { to }), client()),
        (redis().prop_map(|to| FaultKind::Cut { to, both_ways: true }), client()),
        (Just(FaultKind::Isolate), redis()),
    ];
    (blow, soon(), ms(1..20_000))
        .prop_map(|((what, target), when, lasts_ns)| temporary(what, target, when, lasts_ns))
}

/// Faults that can shorten a tenure, depending on their timing.
fn blows() -> impl Strategy<Value = Fault> {
    let step = ms(-60_000..60_000).prop_map(|by_ns| FaultKind::ClockStep { by_ns });
    let rate =
        (-200_000_i64..200_000).prop_map(|ppm| FaultKind::ClockRate { wall_ppm: ppm, monotonic_ppm: ppm });
    let what = prop_oneof![step, rate, Just(FaultKind::Kill), Just(FaultKind::PowerOff)];
    (what, soon(), ms(1..2_000))
        .prop_map(|(what, when, lasts_ns)| temporary(what, node("redis"), when, lasts_ns))
}

/// Generates single-server runs with any client and persistence mode.
fn runs() -> impl Strategy<Value = RunConfig> {
    let locks: Vec<_> = LOCKS.iter().filter(|lock| lock.family.name == "redis").collect();
    let disk = select(vec!["none", "rdb", "no", "everysec", "always"]);
    let faults = (prop::collection::vec(troubles(), 0..4), prop::option::of(blows()));
    (select(locks), disk, 0_u64..1_000_000, faults).prop_map(|(lock, disk, seed, (troubles, blow))| {
        let workload = catalogue::workload("ledger").unwrap();
        let mut config = RunConfig::new(seed, lock, workload, FenceMode::Off);
        config.faults = troubles.into_iter().chain(blow).collect();
        choose(&mut config, "redis_persistence", disk);
        config
    })
}

#[test]
fn an_early_end_is_blamed_on_the_clock_data_loss_or_a_missing_owner_check() {
    let seen = RefCell::new(BTreeSet::new());
    let check = |config: RunConfig| {
        let (output, analysis) = analysed(&config);
        let possible = possible(&output, config.lock.name);
        prop_assert!(analysis.contract.tenure == Line::Kept || !possible.is_empty(), "cut short by nothing");
        for finding in &analysis.findings {
            for blame in finding.also.iter().map(|(_, blame)| *blame).chain([finding.blame]) {
                let named = named(blame);
                let is_possible = named.is_empty() || named.iter().any(|cause| possible.contains(cause));
                prop_assert!(is_possible, "{:?}, where only {:?} could be", blame, possible);
                if let ([cause], true) = (named, blame == finding.blame) {
                    seen.borrow_mut().insert(*cause);
                }
            }
        }
        Ok(())
    };
    TestRunner::new(cases(400)).run(&runs(), check).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(seen.into_inner(), BTreeSet::from([Cause::Clock, Cause::Loss, Cause::Stranger]));
}

/// The clients that overwrite a lock acquired between their two commands, even without a fault.
const NEVER_SAFE: [&str; 4] =
    ["redis-getset", "redis-getset-mine", "redis-setnx-repair", "redis-get-then-set"];

/// The rest of the family: single-server, replicated and multi-server locks.
fn safe_if_healthy() -> Vec<&'static str> {
    let is_redis = |family: &str| matches!(family, "redis" | "redis-sentinel" | "redlock");
    let locks = LOCKS.iter().filter(|lock| is_redis(lock.family.name)).map(|lock| lock.name);
    locks.filter(|name| !NEVER_SAFE.contains(name)).collect()
}

proptest! {
    #![proptest_config(cases(200))]

    /// There are no pauses, clock steps or data loss, and work and messages fit within the lease.
    #[test]
    fn no_double_holders_without_faults(
        seed in 0_u64..1_000_000,
        lock in select(safe_if_healthy()),
        clients in 2_u32..6,
        lease_ms in 2_000_u64..20_000,
        latency_us in 1_u64..3_000,
        drift in 0_i64..250,
    ) {
        let mut config = unfenced_ledger(seed, lock);
        (config.clients, config.jobs) = (clients, 3);
        config.lease = Duration::from_millis(lease_ms);
        config.work = Duration::from_millis(1)..=Duration::from_millis(lease_ms / 2);
        config.latency = Duration::from_micros(latency_us)..=Duration::from_micros(3 * latency_us);
        config.drift_ppm = -drift..=drift;
        // A client that counts its lease from its first attempt often acquires too late and retries.
        config.limit = Duration::from_secs(3_600);
        if config.lock.name.ends_with("waitaof") {
            // Waiting for the log requires it to be enabled.
            choose(&mut config, "redis_persistence", "always");
        }
        let (_, analysis) = analysed(&config);
        prop_assert_eq!(analysis.counts.jobs_finished, config.planned_jobs());
        prop_assert_eq!(analysis.counts.double_holders, 0);
        let contract = analysis.contract;
        for line in [contract.exclusion, contract.tenure, contract.truth] {
            prop_assert_eq!(line, Line::Kept);
        }
    }
}
