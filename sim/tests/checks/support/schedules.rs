//! Random schedules of every kind of fault.

use std::ops::Range;

use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Shape, Share, Target, Trigger};
use fencepost_sim::system_fault::SystemKind;
use proptest::prelude::*;
use proptest::sample::select;

use super::{ms, ns, secs};

/// Every kind of fault, with a range for each parameter.
pub fn kinds() -> Vec<FaultKind<Range<i64>>> {
    let (step, rate) = (-ns(secs(10))..ns(secs(10)), -900_000..900_000);
    let (short, percent) = (ns(ms(1))..ns(ms(300)), 0..101);
    let placeholder = || Target::Role("replaced by one that is drawn".to_owned());
    vec![
        FaultKind::Pause { cause: PauseCause::Gc },
        FaultKind::Pause { cause: PauseCause::VmSteal },
        FaultKind::Busy,
        FaultKind::Terminate,
        FaultKind::Kill,
        FaultKind::PowerOff,
        FaultKind::ClockStep { by_ns: step.clone() },
        FaultKind::ClockRate { wall_ppm: rate.clone(), monotonic_ppm: rate.clone() },
        FaultKind::ClockRamp { to_ppm: rate, over_ns: short.clone() },
        FaultKind::ClockSlew { by_ns: -ns(ms(200))..ns(ms(200)), at_ppm: 1..500_000 },
        FaultKind::ClockStrobe { by_ns: step, every_ns: short.clone() },
        FaultKind::HoldMessage { to: placeholder() },
        FaultKind::Cut { to: placeholder(), both_ways: true },
        FaultKind::Cut { to: placeholder(), both_ways: false },
        FaultKind::Isolate,
        FaultKind::Flap { every_ns: short.clone() },
        FaultKind::Partition { shape: Shape::One },
        FaultKind::Partition { shape: Shape::Halves },
        FaultKind::Partition { shape: Shape::Bridge },
        FaultKind::Partition { shape: Shape::Ring },
        FaultKind::SlowLink { by_ns: short.clone() },
        FaultKind::LosePackets { percent: percent.clone() },
        FaultKind::DuplicatePackets { percent: percent.clone() },
        FaultKind::ReorderPackets { percent, by_ns: short.clone() },
        FaultKind::SlowDisk { by_ns: short },
        FaultKind::FullDisk,
        FaultKind::LyingFsync,
        FaultKind::FailingFsync,
        FaultKind::RestoreBackup,
        FaultKind::System { name: SystemKind::Flush },
    ]
}

/// Generates one of these kinds with concrete parameters.
pub fn whats(kinds: Vec<FaultKind<Range<i64>>>) -> impl Strategy<Value = FaultKind> {
    (select(kinds), targets()).prop_flat_map(|(kind, other)| {
        let mut ranges = Vec::new();
        kind.map(&mut |range| ranges.push(range.clone()));
        ranges.prop_map(move |numbers| {
            let mut numbers = numbers.into_iter();
            let mut what = kind.map(&mut |_| numbers.next().expect("a number for each range"));
            if let FaultKind::HoldMessage { to } | FaultKind::Cut { to, .. } = &mut what {
                *to = other.clone();
            }
            what
        })
    })
}

/// Generates a target: `n0` or `n1`, a writer, a subset of the writers or nodes, or a vacant role.
pub fn targets() -> impl Strategy<Value = Target> {
    let shares =
        vec![Share::One, Share::Minority, Share::MinorityThird, Share::Majority, Share::All, Share::All];
    let some = (select(vec!["writer", "node", "node"]), select(shares));
    prop_oneof![
        3 => (0..2u32).prop_map(|index| Target::Node(format!("n{index}"))),
        1 => Just(Target::Role("writer".to_owned())),
        1 => Just(Target::Role("ghost".to_owned())),
        3 => some.prop_map(|(role, share)| Target::Some { role: role.to_owned(), share }),
    ]
}

fn whens() -> impl Strategy<Value = Trigger> {
    let points = prop_oneof![Just("ask"), Just("serve")];
    prop_oneof![
        2 => (0..3_000u64).prop_map(|time| Trigger::Time { ns: ns(ms(time)) }),
        1 => (points, 1..10i64).prop_map(|(name, passing)| Trigger::Point { name: name.to_owned(), passing }),
        1 => (1..10i64, 0..200u64).prop_map(|(occurrence, after)| Trigger::Event {
            name: "round".to_owned(),
            occurrence,
            after_ns: ns(ms(after)),
        }),
    ]
}

/// Generates a bounded number of faults of these kinds.
pub fn schedules(kinds: Vec<FaultKind<Range<i64>>>, most: usize) -> impl Strategy<Value = Vec<Fault>> {
    let lasts = proptest::option::weighted(0.9, (0..1_500u64).prop_map(|time| ns(ms(time))));
    let fault = (whats(kinds), targets(), whens(), lasts);
    let fault =
        fault.prop_map(|(kind, target, trigger, duration_ns)| Fault { kind, target, trigger, duration_ns });
    proptest::collection::vec(fault, 0..=most)
}
