//! Rule 8, clock faults: the overruns that a clock error does and does not excuse.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::blame::overstayer;
use crate::story::*;
use crate::verdict::*;

#[test]
fn rule_8_a_clock_that_runs_slow() {
    let mut story = Story::new();
    let op = story.start_acquire(0, A, 1);
    // Ten seconds of its clock are twenty of true time.
    story.acknowledge_grant(2, &op, 20_000, Some(1));
    story.expires_and_passes_to_b();
    story.writes(12_000, B, 2, (0, 1), &[2]);
    story.writes(13_000, A, 1, (0, 2), &[1]);
    story.releases(14_000, A, 1);
    let analysis = story.analyse();
    for kind in [FindingKind::Overlap, FindingKind::LostDebit] {
        assert_eq!(judged(&analysis, kind), holder(CLOCK));
    }
}

#[test]
fn rule_8_clocks_that_drift_within_the_declared_bound() {
    // The service's clock may run 20 % fast, so its guarantee holds. No fault was injected.
    let mut story = Story::held_by_a();
    story.lock().clock_rate_bound_ppm = 200_000;
    story.expires(8_001, 1);
    story.takes(8_100, B, 2);
    story.writes(8_500, B, 2, (0, 1), &[2]);
    story.writes(9_000, A, 1, (0, 2), &[1]);
    story.releases(9_500, A, 1);
    let analysis = story.analyse();
    for kind in HARM {
        assert_eq!(judged(&analysis, kind), holder(CLOCK));
    }
    assert_eq!(analysis.contract.tenure, Line::Kept);
}

/// *A*'s wall clock is stepped. It passes a check at 12.9 s and overwrites *B*'s debit at 13 s.
fn let_through(by_ns: i64) -> Story {
    let mut story = Story::new();
    story.nemesis(200, Nemesis::ClockStep { node: node_of(A), by_ns });
    story.checks(12_900, A, 1, true);
    story.late_write();
    story
}

#[test]
fn a_clock_excuses_a_check_only_if_it_fell_behind_by_as_much() {
    let second = 1_000_000_000;
    for kind in [FindingKind::Overlap, FindingKind::LostDebit] {
        for step in [-60 * second, -3 * second] {
            assert_eq!(verdict(&let_through(step), kind), holder(CLOCK), "{step} {kind:?}");
        }
        for step in [-2 * second, 60 * second] {
            assert_eq!(verdict(&let_through(step), kind), bug(A, ClientBug::WrongCheck), "{step} {kind:?}");
        }
    }
}

#[test]
fn a_slow_rate_excuses_a_check_by_what_it_lost() {
    // 30 % slow for 12.7 s: 3.8 s behind. 10 %: 1.3 s.
    for (ppm, expected) in [(-300_000, holder(CLOCK)), (-100_000, bug(A, ClientBug::WrongCheck))] {
        let mut story = Story::new();
        let rate = Nemesis::ClockRate { node: node_of(A), wall_ppm: ppm, monotonic_ppm: ppm };
        story.nemesis(200, rate);
        story.checks(12_900, A, 1, true);
        story.late_write();
        assert_eq!(verdict(&story, FindingKind::LostDebit), expected);
    }
}

#[test]
fn a_timer_is_excused_by_a_slow_clock_and_a_client_without_one_is_not() {
    for (depth, expected) in [(CheckDepth::Timer, holder(CLOCK)), (CheckDepth::None, OVERSTAYED)] {
        let mut story = overstayer(12_000);
        story.habits(A).check = depth;
        let rate = Nemesis::ClockRate { node: node_of(A), wall_ppm: 0, monotonic_ppm: -300_000 };
        story.nemesis(200, rate);
        assert_eq!(overlap(&story), expected, "{depth:?}");
    }
}

#[test]
fn renewals_that_are_due_by_a_slow_clock_come_late() {
    for (renewal, expected) in [(Some(3_000 * MS), holder(CLOCK)), (None, OVERSTAYED)] {
        let mut story = overstayer(12_000);
        story.habits(A).renew_every_ns = renewal;
        let rate = Nemesis::ClockRate { node: node_of(A), wall_ppm: -800_000, monotonic_ppm: -800_000 };
        story.nemesis(200, rate);
        assert_eq!(overlap(&story), expected);
    }
}

#[test]
fn a_check_under_a_clock_fault_is_judged_by_the_clients_clock() {
    let second = 1_000_000_000;
    for (by_ns, deadline, expected) in [
        // Set back by too little, but its clock had not reached the deadline.
        (-1, 10_501, holder(CLOCK)),
        (-1, 10_500, bug(A, ClientBug::WrongCheck)),
        (0, 10_501, bug(A, ClientBug::WrongCheck)),
        (-second, 10_500, holder(CLOCK)),
    ] {
        let mut story = Story::held_by_a();
        if by_ns != 0 {
            story.nemesis(5_000, Nemesis::ClockStep { node: node_of(A), by_ns });
        }
        let deadline_ns = Some(deadline * MS);
        let check = Check { worker: A, lock: LOCK, hold: Hold(1), passed: true, deadline_ns };
        story.record(10_500, Event::Check(check));
        story.expires_and_passes_to_b();
        story.ceases(12_000, A, 1);
        assert_eq!(overlap(&story), expected, "stepped by {by_ns} ns, deadline {deadline}");
    }
}
