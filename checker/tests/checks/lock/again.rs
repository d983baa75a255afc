//! Reentrant acquires: the worker remains one owner and one holder.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

#[test]
fn a_reentrant_acquire_is_not_a_double_grant() {
    let mut story = Story::held_by_a();
    story.takes_with_token(100, A, 2, 1);
    story.releases(200, A, 2);
    story.releases(300, A, 1);
    let analysis = story.analyse();
    assert_eq!((analysis.counts.double_grants, analysis.counts.token_faults), (0, 0));
    assert_eq!((analysis.counts.double_holders, analysis.times.double_grant_ns), (0, 0));
    let contract = analysis.contract;
    assert_eq!([contract.exclusion, contract.tokens], [Line::Kept; 2]);
    // Another worker with the same token does count.
    story.takes_with_token(400, B, 3, 1);
    assert_eq!(story.analyse().counts.token_faults, 1);
}

#[test]
fn a_different_token_on_a_reentrant_grant_is_still_compared() {
    let mut story = Story::new();
    story.takes_with_token(0, A, 1, 5);
    story.takes_with_token(100, A, 2, 4);
    assert_eq!(story.analyse().counts.token_faults, 1);
}

#[test]
fn only_the_owner_reenters_and_its_earlier_grant_stays_current() {
    for (again, stale) in [(A, 0), (B, 1)] {
        let mut story = Story::held_by_a();
        story.takes_with_token(100, again, 2, 1);
        for (n, debits) in [(1, &[1][..]), (2, &[1, 2])] {
            story.writes(200 * n, A, 1, (n - 1, n), debits);
        }
        let counts = story.analyse().counts;
        assert_eq!((counts.writes_applied, counts.stale_accepted), (2, 2 * stale), "{again:?}");
    }
    let mut story = Story::held_by_a();
    story.expires(10_001, 1);
    story.takes(11_000, A, 2);
    story.writes(12_000, A, 1, (0, 1), &[1]);
    assert_eq!(story.analyse().counts.stale_accepted, 1, "its first grant is over");
}

#[test]
fn a_reentrant_holder_knows_its_requests_under_an_earlier_grant() {
    for (is_released, expected) in [(false, ClientBug::OldRead), (true, ClientBug::ReleasedWithOpenWrite)] {
        let mut story = Story::held_by_a();
        let write = story.sends(10, A, 1, 0, &[1]);
        if is_released {
            story.releases(20, A, 1);
        }
        story.takes_with_token(100, A, 2, if is_released { 2 } else { 1 });
        story.completes(150, &write, 1);
        story.writes(200, A, 2, (0, 2), &[2]);
        assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, expected));
    }
}

#[test]
fn a_reentrant_holder_knows_its_requests_under_a_released_grant() {
    let gives_back: [fn(&mut Story); 3] = [
        |story| _ = story.releases(120, A, 2),
        |story| story.ceases(120, A, 2),
        |story| story.nemesis(120, Nemesis::Kill { node: node_of(A) }),
    ];
    for gives_back in gives_back {
        let mut story = Story::held_by_a();
        story.reads(10, A, 1, &[]);
        story.takes_with_token(100, A, 2, 1);
        story.writes(110, A, 2, (0, 1), &[1]);
        gives_back(&mut story);
        story.writes(200, A, 1, (0, 2), &[2]);
        assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, ClientBug::OldRead));
    }
}

#[test]
fn a_request_that_arrives_after_its_worker_gave_up_and_reentered_was_delayed() {
    let mut story = Story::held_by_a();
    let write = story.sends(10, A, 1, 0, &[1]);
    story.record(1_010, Event::Info(write.op.clone()));
    story.ceases(1_010, A, 1);
    story.takes_with_token(2_000, A, 2, 1);
    story.reads(2_010, A, 2, &[]);
    story.applied(2_100, &write, 1);
    story.writes(2_200, A, 2, (0, 2), &[2]);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), holder(DELAY));
}

#[test]
fn a_restarted_worker_is_not_responsible_for_a_request_from_before_its_crash() {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    let write = story.sends(20, A, 1, 0, &[1]);
    story.nemesis(30, Nemesis::Kill { node: node_of(A) });
    story.expires(10_001, 1);
    story.nemesis(10_500, Nemesis::Restart { node: node_of(A) });
    story.takes(11_000, A, 2);
    story.reads(11_010, A, 2, &[]);
    story.writes(11_020, A, 2, (0, 1), &[2]);
    story.releases(11_030, A, 2);
    story.applied(12_000, &write, 2);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), holder(DELAY));
}
