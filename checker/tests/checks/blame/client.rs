//! Rule 7: a client that ignores its deadline, its last check or a loss notification.

use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::blame::overstayer;
use crate::story::*;
use crate::verdict::*;

#[test]
fn rule_7_no_check() {
    let mut story = Story::new();
    story.late_write();
    let analysis = story.analyse();
    for kind in [FindingKind::DestroyedUpdate, FindingKind::LostDebit] {
        assert_eq!(judged(&analysis, kind), bug(A, ClientBug::NoCheck));
    }
}

#[test]
fn rule_7_no_check_since_the_read_despite_a_pause() {
    let mut story = Story::new();
    story.checks(5, A, 1, true);
    story.pause_between(500, 12_500, A);
    story.late_write();
    assert_eq!(
        verdict(&story, FindingKind::LostDebit),
        bug(A, ClientBug::NoCheck),
        "the check was before the read"
    );
}

#[test]
fn rule_7_a_failed_check_is_ignored() {
    let mut story = Story::new();
    story.pause_between(500, 12_500, A);
    story.checks(12_900, A, 1, false);
    story.late_write();
    assert_eq!(verdict(&story, FindingKind::LostDebit), bug(A, ClientBug::IgnoredCheck));
}

#[test]
fn rule_7_a_check_with_work_after_it() {
    let mut story = Story::new();
    story.checks(9_000, A, 1, true);
    story.late_write();
    assert_eq!(verdict(&story, FindingKind::LostDebit), bug(A, ClientBug::CheckedTooEarly));
}

#[test]
fn rule_7_a_computation_of_its_own_is_no_pause() {
    let mut story = Story::new();
    story.checks(400, A, 1, true);
    story.nemesis(500, Nemesis::Busy { node: node_of(A) });
    story.nemesis(12_500, Nemesis::Yield { node: node_of(A) });
    story.late_write();
    assert_eq!(verdict(&story, FindingKind::LostDebit), bug(A, ClientBug::CheckedTooEarly));
}

#[test]
fn rule_7_acts_after_it_learnt_of_the_loss() {
    let mut story = Story::new();
    story.pause_between(500, 12_500, A);
    story.checks(400, A, 1, true);
    story.learns(12_900, A, 1);
    story.late_write();
    assert_eq!(verdict(&story, FindingKind::LostDebit), bug(A, ClientBug::ActedAfterLoss));
}

#[test]
fn rule_7_acts_after_its_release() {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    story.releases(20, A, 1);
    story.takes(100, B, 2);
    story.writes(200, B, 2, (0, 1), &[2]);
    story.writes(300, A, 1, (0, 2), &[1]);
    let analysis = story.analyse();
    let judged = judged(&analysis, FindingKind::DestroyedUpdate);
    assert_eq!(judged, bug(A, ClientBug::ActedAfterRelease));
    assert_eq!(analysis.counts.double_holders, 0);
}

#[test]
fn rule_7_releases_with_a_write_in_flight() {
    let mut story = Story::held_by_a();
    let write = story.sends(10, A, 1, 0, &[1]);
    story.record(500, Event::Info(write.op.clone()));
    story.releases(600, A, 1);
    story.takes(700, B, 2);
    story.writes(800, B, 2, (0, 1), &[2]);
    story.applied(900, &write, 2);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, ClientBug::ReleasedWithOpenWrite));
}

#[test]
fn rule_7_retries_without_idempotence() {
    let mut story = Story::held_by_a();
    let charge = story.charges(10, A, 1, 1, 77);
    story.applied(11, &charge, 1);
    story.record(500, Event::Info(charge.op.clone()));
    let again = story.charges_again(600, (A, 1), 2, 77, Some(charge.op.op));
    story.completes(601, &again, 2);
    let analysis = story.analyse();
    let judged = judged(&analysis, FindingKind::DoubleDebit);
    assert_eq!(judged, bug(A, ClientBug::RetriedWithoutIdempotence));
    assert_eq!(analysis.counts.double_debits, 1);
}

#[test]
fn rule_7_reads_before_it_has_the_lock() {
    let mut story = Story::held_by_a();
    let read = story.reads(10, B, 2, &[]);
    assert_eq!(read.hold, Some(Hold(2)));
    story.writes(20, A, 1, (0, 1), &[1]);
    story.releases(30, A, 1);
    story.takes(100, B, 2);
    story.writes(200, B, 2, (0, 2), &[2]);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(B, ClientBug::ReadBeforeLock));
}

#[test]
fn rule_7_runs_on_past_its_deadline() {
    for depth in [CheckDepth::None, CheckDepth::Timer, CheckDepth::BeforeWrite] {
        let mut story = overstayer(12_000);
        story.habits(A).check = depth;
        assert_eq!(overlap(&story), OVERSTAYED, "{depth:?}");
    }
}

#[test]
fn rule_7_no_lock_at_all() {
    let mut story = Story::new();
    story.lock().service = false;
    for (t, worker, hold) in [(0, A, 1), (1, B, 2)] {
        let op = story.invoke_acquire(t, worker, hold);
        story.record(t + 2, Event::Ok(op));
    }
    story.writes(10, B, 2, (0, 1), &[2]);
    story.writes(20, A, 1, (0, 2), &[1]);
    story.releases(100, A, 1);
    let analysis = story.analyse();
    for kind in HARM {
        assert_eq!(judged(&analysis, kind), bug(A, ClientBug::NoLock));
    }
    assert_eq!(analysis.counts.grants, 2);
    assert_eq!((analysis.counts.stale_accepted, analysis.times.stale_belief_ns), (0, 0));
}

#[test]
fn an_older_renewal_does_not_shorten_the_deadline() {
    let renewed_twice = || {
        let mut story = Story::held_by_a();
        let old = story.start_renewal(3_000, A, 1);
        story.renews(6_000, A, 1);
        // The response was delayed.
        story.acknowledge_grant(7_000, &old, 13_000, None);
        story
    };
    let mut story = renewed_twice();
    story.reads(8_000, A, 1, &[]);
    story.expires(16_002, 1);
    story.takes(16_100, B, 2);
    story.writes(15_000, A, 1, (0, 1), &[1]);
    story.ceases(15_500, A, 1);
    let analysis = story.analyse();
    assert!(analysis.findings.is_empty(), "{:?}", analysis.findings);
    // A second later, the deadline has passed.
    let mut story = renewed_twice();
    story.expires(16_002, 1);
    story.takes(16_100, B, 2);
    story.ceases(16_500, A, 1);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_rejected_renewal_signals_the_loss_without_a_lost_entry() {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    story.expires(10_001, 1);
    story.checks(9_000, A, 1, true);
    story.pause_between(9_100, 12_000, A);
    story.takes(11_000, B, 2);
    story.writes(11_500, B, 2, (0, 1), &[2]);
    let renewal = story.invoke(12_100, A, F::Renew, 1);
    story.record(12_102, Event::Fail(renewal));
    story.writes(12_200, A, 1, (0, 2), &[1]);
    assert_eq!(verdict(&story, FindingKind::LostDebit), bug(A, ClientBug::ActedAfterLoss));
}

#[test]
fn a_renewal_clears_a_failed_check() {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    story.checks(5_000, A, 1, false);
    story.renews(5_100, A, 1);
    story.expires(15_102, 1);
    story.checks(15_000, A, 1, true);
    story.pause_between(15_050, 17_900, A);
    story.takes(16_000, B, 2);
    story.writes(17_000, B, 2, (0, 1), &[2]);
    story.writes(18_000, A, 1, (0, 2), &[1]);
    assert_eq!(verdict(&story, FindingKind::LostDebit), holder(PAUSE), "not `ignored its check`");
}
