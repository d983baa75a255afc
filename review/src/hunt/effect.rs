//! The forms that each kind of fault takes in a hunt, and their sizes.
//!
//! A *form* is a kind with everything but its durations chosen, such as a backward clock step or a cut towards one
//! server. The hunt chooses a form and a size separately, and [`sized`] derives all durations from that size.

use fencepost_input::quantity::MS;
use fencepost_scenarios::definition::fault::kinds::{FaultKindInfo, SHAPES};
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Target};

/// Returns the distinct forms of a kind. Durations hold only their sign until [`sized`] scales them. `peers` are the
/// possible far ends of a link.
pub(super) fn forms(kind: &FaultKindInfo, peers: &[Target]) -> Vec<FaultKind> {
    use FaultKind as K;
    let rate = |ppm| K::ClockRate { wall_ppm: ppm, monotonic_ppm: ppm };
    match kind.kind.map(&mut |_| 1) {
        K::Pause { .. } => vec![K::Pause { cause: PauseCause::Gc }],
        K::ClockStep { .. } => vec![K::ClockStep { by_ns: 1 }, K::ClockStep { by_ns: -1 }],
        K::ClockRate { .. } => vec![rate(500_000), rate(-500_000)],
        K::ClockRamp { over_ns, .. } => vec![K::ClockRamp { to_ppm: 500_000, over_ns }],
        K::ClockSlew { by_ns, .. } => vec![K::ClockSlew { by_ns, at_ppm: 500_000 }],
        K::HoldMessage { .. } => peers.iter().map(|to| K::HoldMessage { to: to.clone() }).collect(),
        K::Cut { .. } => peers.iter().map(|to| K::Cut { to: to.clone(), both_ways: true }).collect(),
        K::Partition { .. } => SHAPES.iter().map(|(_, shape, _)| K::Partition { shape: *shape }).collect(),
        K::LosePackets { .. } => vec![K::LosePackets { percent: 50 }],
        K::DuplicatePackets { .. } => vec![K::DuplicatePackets { percent: 50 }],
        K::ReorderPackets { by_ns, .. } => vec![K::ReorderPackets { percent: 50, by_ns }],
        other => vec![other],
    }
}

/// Returns a fault in one of its [`forms`], lasting for `ns` or moving a clock by that much. A period or delay within
/// the fault scales with `ns`.
pub(super) fn sized(form: &Fault, ns: i64) -> Fault {
    use FaultKind as K;
    const SLEW_MAX: i64 = 3_600_000 * MS;
    let part = |divisor: i64| (ns / divisor).max(MS);
    let (kind, duration_ns) = match form.kind.clone() {
        K::ClockStep { by_ns } => (K::ClockStep { by_ns: by_ns.signum() * ns }, None),
        K::ClockSlew { at_ppm, .. } => (K::ClockSlew { by_ns: part(2).min(SLEW_MAX), at_ppm }, None),
        kind @ (K::FailingFsync | K::System { .. }) => (kind, None),
        K::ClockRamp { to_ppm, .. } => (K::ClockRamp { to_ppm, over_ns: part(2) }, Some(ns)),
        K::ClockStrobe { .. } => (K::ClockStrobe { by_ns: ns, every_ns: part(10) }, Some(ns)),
        K::Flap { .. } => (K::Flap { every_ns: part(5) }, Some(ns)),
        K::SlowLink { .. } => (K::SlowLink { by_ns: part(2) }, Some(ns)),
        K::ReorderPackets { percent, .. } => (K::ReorderPackets { percent, by_ns: part(10) }, Some(ns)),
        K::SlowDisk { .. } => (K::SlowDisk { by_ns: ns }, Some(ns)),
        other => (other, Some(ns)),
    };
    Fault { kind, duration_ns, ..form.clone() }
}

/// Returns a kind's relative share of the runs. A milder or repeating version of another kind gets a small one.
pub(super) fn weight(kind: &FaultKindInfo) -> usize {
    use FaultKind as K;
    match kind.kind {
        K::System { .. } => 4,
        K::Pause { .. } | K::HoldMessage { .. } | K::Cut { .. } => 8,
        K::Kill | K::PowerOff | K::ClockStep { .. } | K::Isolate | K::Partition { .. } => 4,
        K::LyingFsync | K::RestoreBackup => 4,
        _ => 1,
    }
}
