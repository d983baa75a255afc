//! Boundary instants, and counts that are easily confused.

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

/// Rule and blame of each finding of a kind.
fn verdicts(analysis: &Analysis, kind: FindingKind) -> Vec<(u8, Blame)> {
    let found = analysis.findings.iter().filter(|finding| finding.kind == kind);
    found.map(|finding| (finding.rule, finding.blame)).collect()
}

/// *A* writes at `t` without a check; its deadline is at 10 s.
fn writes_at(t: u64) -> Vec<(u8, Blame)> {
    let mut story = Story::held_by_a();
    story.expires(9_000, 1);
    story.lock().clock_rate_bound_ppm = 200_000;
    story.takes(9_100, B, 2);
    story.writes(9_200, B, 2, (0, 1), &[2]);
    story.writes(t, A, 1, (0, 2), &[1]);
    verdicts(&story.analyse(), FindingKind::DestroyedUpdate)
}

#[test]
fn at_its_deadline_a_write_needs_a_check() {
    assert_eq!(writes_at(9_999), [(8, Blame::Holder)], "in time by its own clock");
    assert_eq!(writes_at(10_000), [(7, client(A, ClientBug::NoCheck))]);
}

#[test]
fn a_check_at_the_deadline_is_too_late() {
    for (checked, expected) in [(9_999, (8, Blame::Holder)), (10_000, (7, client(A, ClientBug::WrongCheck)))]
    {
        let mut story = Story::held_by_a();
        story.checks(checked, A, 1, true);
        story.pause_between(10_000, 12_000, A);
        story.expires_and_passes_to_b();
        story.writes(11_100, B, 2, (0, 1), &[2]);
        story.writes(12_000, A, 1, (0, 2), &[1]);
        assert_eq!(verdicts(&story.analyse(), FindingKind::DestroyedUpdate), [expected], "{checked}");
    }
}

#[test]
fn after_a_failed_check_a_write_ignores_it_and_a_read_is_an_act_after_the_loss() {
    for (f, expected) in [(F::Read, ClientBug::ActedAfterLoss), (F::Write, ClientBug::IgnoredCheck)] {
        let mut story = Story::passed_to_b();
        story.checks(12_000, A, 1, false);
        if f == F::Read {
            story.reads(12_100, A, 1, &[]);
        } else {
            story.writes(12_100, A, 1, (0, 1), &[1]);
        }
        story.ceases(12_200, A, 1);
        let expected = (7, client(A, expected));
        assert_eq!(verdicts(&story.analyse(), FindingKind::Overlap), [expected], "{f:?}");
    }
}

#[test]
fn a_response_at_the_deadline_is_late() {
    for (told, expected) in [(9_999, (7, client(A, ClientBug::Overstayed))), (10_000, (8, Blame::Holder))] {
        let mut story = Story::new();
        let op = story.start_acquire(0, A, 1);
        story.acknowledge_grant(told, &op, 10_000, Some(1));
        story.expires_and_passes_to_b();
        story.ceases(12_000, A, 1);
        assert_eq!(verdicts(&story.analyse(), FindingKind::Overlap), [expected], "{told}");
    }
}

#[test]
fn a_lock_delay_is_kept_from_its_last_instant_on() {
    for (granted, line) in [(25_000, Line::Broken), (25_001, Line::Kept)] {
        let mut story = Story::held_by_a();
        story.lock().lock_delay_ns = 15_000 * MS;
        story.ceases(500, A, 1);
        story.expires(10_001, 1);
        let op = story.invoke_acquire(11_000, B, 2);
        story.granted(granted, &op);
        assert_eq!(story.analyse().contract.delay, line, "{granted}");
    }
}

#[test]
fn any_loss_of_a_grant_starts_a_lock_delay() {
    use fencepost_checker::history::EndCause::{
        Clock, Deleted, Evicted, Expired, Extended, Forgotten, Released,
    };
    for cause in [Expired, Evicted, Forgotten, Clock, Released, Deleted, Extended] {
        let mut story = Story::held_by_a();
        story.lock().lock_delay_ns = 15_000 * MS;
        story.ceases(500, A, 1);
        story.ends(10_001, 1, cause, By::default());
        story.takes(12_000, B, 2);
        let is_loss = matches!(cause, Expired | Evicted | Forgotten | Clock);
        let line = if is_loss { Line::Broken } else { Line::Kept };
        assert_eq!(story.analyse().contract.delay, line, "{cause:?}");
    }
}

#[test]
fn a_debit_that_was_refused_is_not_lost() {
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    let write = story.sends(10, A, 1, 0, &[1]);
    story.refused(11, &write, RefuseReason::StaleToken);
    story.writes(20, A, 1, (0, 1), &[2]);
    let counts = story.analyse().counts;
    assert_eq!((counts.lost_debits, counts.phantom_debits), (0, 0));
}

#[test]
fn a_debit_rejected_once_and_then_acknowledged_can_be_lost() {
    // It was sent twice: refused once, and applied once; then it is gone.
    let mut story = Story::held_by_a();
    let write = story.sends(10, A, 1, 0, &[1]);
    story.refused(11, &write, RefuseReason::StaleToken);
    let again = story.sends(20, A, 1, 0, &[1]);
    story.completes(21, &again, 1);
    story.recovers(100, None, &[]);
    assert_eq!(story.analyse().counts.lost_debits, 1);
}

#[test]
fn a_guarantee_lasts_to_its_last_instant() {
    for (ended, line) in [(10_000, Line::Broken), (10_001, Line::Kept)] {
        let mut story = Story::held_by_a();
        story.expires(ended, 1);
        assert_eq!(story.analyse().contract.tenure, line, "{ended}");
    }
}
