//! Clocks are piecewise linear under any fault. A wall clock steps or changes rate only with a fault event,
//! and a monotonic clock never steps while its host has power.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;

use crate::support::schedules::{kinds, schedules};
use crate::support::*;
use fencepost_sim::fault::{Fault, FaultKind};
use fencepost_sim::{EPOCH_NS, FaultEvent, Probe};
use proptest::prelude::*;

/// The expected clock reading, derived only from fault events.
#[derive(Clone, Copy, Debug)]
struct Piece {
    true_ns: u64,
    /// In millionths of a nanosecond, so that nothing is rounded.
    local: i128,
    gain_ppm: i64,
    /// The number of segments, each of which rounds once.
    pieces: i128,
}

impl Piece {
    fn starting_at(true_ns: u64, local_ns: i64, gain_ppm: i64) -> Self {
        Piece { true_ns, local: i128::from(local_ns) * 1_000_000, gain_ppm, pieces: 1 }
    }

    fn at(&self, true_ns: u64) -> i128 {
        self.local + i128::from(true_ns - self.true_ns) * i128::from(1_000_000 + self.gain_ppm)
    }

    fn next(&mut self, true_ns: u64, by_ns: i64, gain_ppm: i64) {
        let local = self.at(true_ns) + i128::from(by_ns) * 1_000_000;
        *self = Piece { true_ns, local, gain_ppm, pieces: self.pieces + 1 };
    }

    fn assert_shows(&self, true_ns: u64, shown_ns: i64) {
        let off = i128::from(shown_ns) * 1_000_000 - self.at(true_ns);
        assert!(off.abs() <= self.pieces * 1_000_000, "{off} off at {true_ns} ns: {self:?}");
    }
}

/// The wall clock and the monotonic clock of a node.
type Clocks = Rc<RefCell<(Piece, Piece)>>;

fn notice(clocks: &Clocks, probe: &Probe, notice: &FaultEvent) {
    let (now, (wall, monotonic)) = (probe.now_ns(), &mut *clocks.borrow_mut());
    match *notice {
        FaultEvent::ClockStep { node: FIRST, by_ns } => wall.next(now, by_ns, wall.gain_ppm),
        FaultEvent::ClockRate { node: FIRST, wall_ppm, monotonic_ppm } => {
            wall.next(now, 0, wall_ppm);
            monotonic.next(now, 0, monotonic_ppm);
        }
        // Only a power loss restarts this host's process.
        FaultEvent::Restart { node: FIRST } => *monotonic = Piece::starting_at(now, 0, monotonic.gain_ppm),
        _ => {}
    }
}

fn clock_kinds() -> Vec<FaultKind<Range<i64>>> {
    let is_about_clocks = |kind: &FaultKind<Range<i64>>| {
        matches!(
            kind,
            FaultKind::ClockStep { .. }
                | FaultKind::ClockRate { .. }
                | FaultKind::ClockRamp { .. }
                | FaultKind::ClockSlew { .. }
                | FaultKind::ClockStrobe { .. }
                | FaultKind::PowerOff
        )
    };
    kinds().into_iter().filter(is_about_clocks).collect()
}

fn run(seed: u64, drift_ppm: (i64, i64), faults: &[Fault]) {
    let (wall_ppm, monotonic_ppm) = drift_ppm;
    let clocks: Clocks = Rc::new(RefCell::new((
        Piece::starting_at(0, EPOCH_NS, wall_ppm),
        Piece::starting_at(0, 0, monotonic_ppm),
    )));
    let seen = clocks.clone();
    let mut stage = Stage::new(seed).node("n0", move |node, log| {
        let (clocks, probe) = (seen.clone(), log.probe().clone());
        async move {
            node.enter_role("node");
            let mut before = 0;
            loop {
                let (now, shown) = (probe.now_ns(), node.monotonic_ns());
                assert!(before <= shown, "a monotonic clock went back");
                before = shown;
                clocks.borrow().0.assert_shows(now, node.wall_ns());
                clocks.borrow().1.assert_shows(now, shown as i64);
                node.mark("round");
                // Use true time, or a very slow clock would rarely be sampled.
                probe.sleep(ms(7)).await;
            }
        }
    });
    stage = stage.node("n1", |_, _| async {});
    stage.world.set_clock(FIRST, 0, wall_ppm, monotonic_ppm);
    let probe = stage.world.probe();
    stage.world.observe_faults(move |event| notice(&clocks, &probe, event));
    stage.world.add_faults(faults);
    stage.world.run(secs(5));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn clocks_are_linear_between_fault_events(
        seed: u64,
        drift_ppm in (-500_000..500_000i64, -500_000..500_000i64),
        faults in schedules(clock_kinds(), 12),
    ) {
        run(seed, drift_ppm, &faults);
    }
}
