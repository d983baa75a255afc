//! Tenures that end, are revived or regranted, or are reported late.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Assumption, ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

#[test]
fn an_early_end_is_forgiven_after_a_revival() {
    for is_back in [true, false] {
        let mut story = Story::held_by_a();
        story.ends(5_000, 1, EndCause::Forgotten, By::default());
        if is_back {
            story.authority(5_500, 1, SERVER, true);
            story.expires(10_001, 1);
        }
        story.takes(11_000, B, 2);
        story.ceases(12_000, A, 1);
        assert_eq!(overlap(&story), OVERSTAYED);
        assert_eq!(also(&first(&story, FindingKind::Overlap)), if is_back { vec![] } else { vec![3] });
    }
}

#[test]
fn an_early_end_still_explains_findings_before_the_revival() {
    let mut story = Story::held_by_a();
    story.expires(9_000, 1);
    story.takes(9_500, B, 2);
    story.authority(9_800, 1, SERVER, true);
    story.ceases(9_900, A, 1);
    assert_eq!(overlap(&story), (3, early_end(EndCause::Expired), None));
}

#[test]
fn a_holder_may_delete_its_own_key_at_any_time() {
    for (worker, owner, line) in [(A, 1, Line::Kept), (C, 3, Line::Broken)] {
        let mut story = Story::held_by_a();
        story.start_delete(5_000, (worker, owner), 1);
        assert_eq!(story.analyse().contract.tenure, line, "by hold {owner}");
    }
}

#[test]
fn a_takeover_is_early_until_the_lease_is_over() {
    for (taken, expected) in
        [(10_000, (1, client(B, ClientBug::EndedAnothersTenure), None)), (10_001, OVERSTAYED)]
    {
        let mut story = Story::held_by_a();
        let takeover = story.start_takeover(taken - 1, EndCause::Deleted);
        story.acknowledge_grant(taken + 1, &takeover, 20_000, Some(2));
        story.ceases(12_000, A, 1);
        let finding = first(&story, FindingKind::Overlap);
        assert_eq!((overlap(&story), also(&finding)), (expected, vec![]), "taken at {taken}");
    }
}

#[test]
fn a_regrant_of_an_old_id_respects_the_delay_and_becomes_the_latest() {
    for (granted, line) in [(25_000, Line::Broken), (25_001, Line::Kept)] {
        let mut story = Story::held_by_a();
        story.lock().lock_delay_ns = 15_000 * MS;
        story.expires(10_001, 1);
        story.start_acquire(granted - 1, A, 1);
        assert_eq!(story.analyse().contract.delay, line, "granted at {granted}");
    }
    for wins_again in [true, false] {
        let mut story = Story::held_by_a();
        if wins_again {
            story.expires(10_001, 1);
        }
        story.takes(11_000, B, 2);
        // A second server's record of an existing grant changes nothing.
        let op = story.invoke_acquire(12_000, A, 1);
        story.granted_by(12_001, &op, OTHER_SERVER);
        story.writes(12_500, B, 2, (0, 1), &[2]);
        let counts = story.analyse().counts;
        assert_eq!(counts.stale_accepted, u64::from(wins_again), "B is the latest otherwise");
    }
}

#[test]
fn a_hold_acknowledged_before_its_grant_becomes_the_latest_when_granted() {
    let mut story = Story::held_by_a();
    let op = story.invoke_acquire(1_000, B, 2);
    story.authority(1_001, 2, SERVER, true);
    story.writes(1_100, A, 1, (0, 1), &[1]);
    assert_eq!(story.analyse().counts.stale_accepted, 0);
    story.granted(1_050, &op);
    assert_eq!(story.analyse().counts.stale_accepted, 1);
}

#[test]
fn a_token_in_the_response_identifies_a_stale_write() {
    for (is_told, undetectable) in [(true, 0), (false, 1)] {
        let mut story = Story::new();
        story.tokens_come_with_grants = false;
        story.takes(0, A, 1);
        story.expires(10_001, 1);
        let op = story.start_acquire(11_000, B, 2);
        if is_told {
            story.acknowledge_grant(11_002, &op, 21_000, Some(2));
        }
        story.writes(12_000, A, 1, (0, 1), &[1]);
        let counts = story.analyse().counts;
        assert_eq!((counts.stale_accepted, counts.stale_undetectable), (1, undetectable));
    }
}

#[test]
fn each_grant_that_comes_while_another_one_owns_is_a_double_grant() {
    // B's tenure ends as C's begins. A is an owner throughout.
    let mut story = Story::held_by_a();
    story.takes(1_000, B, 2);
    story.takes(2_000, C, 3);
    story.expires(2_001, 2);
    story.expires(9_000, 3);
    story.expires(10_001, 1);
    assert_eq!(story.analyse().counts.double_grants, 2);
    // B reenters, and A's tenure ends first.
    let mut story = Story::held_by_a();
    story.takes(1_000, B, 2);
    story.takes(2_000, B, 3);
    story.expires(10_001, 1);
    assert_eq!(story.analyse().counts.double_grants, 2);
}

#[test]
fn without_a_deadline_in_the_history_the_end_of_the_tenure_is_the_deadline() {
    for (ended, cause, expected) in
        [(10_001, EndCause::Expired, OVERSTAYED), (5_000, EndCause::Forgotten, holder(CLOCK))]
    {
        let mut story = Story::new();
        let op = story.start_acquire(0, A, 1);
        story.record(2, Event::Info(op));
        story.believes(3, A, 1);
        story.ends(ended, 1, cause, By::default());
        story.takes(11_000, B, 2);
        story.ceases(12_000, A, 1);
        assert_eq!(overlap(&story), expected, "one that is cut short says nothing: {cause:?}");
    }
}

/// *A* believes throughout and acquires again. The response may be late.
fn told_again(told: u64) -> Story {
    let mut story = Story::held_by_a();
    story.expires(10_001, 1);
    let op = story.start_acquire(20_000, A, 1);
    story.acknowledge_grant(told, &op, 30_000, None);
    story.expires(30_001, 1);
    story.takes(31_000, B, 2);
    story.ceases(32_000, A, 1);
    story
}

#[test]
fn a_new_tenure_starts_a_new_belief() {
    assert_eq!(overlap(&told_again(29_999)), OVERSTAYED);
    assert_eq!(overlap(&told_again(30_000)), holder(DELAY), "the answer came after the deadline");
}

#[test]
fn a_repeated_conclusion_does_not_start_a_new_belief() {
    let mut story = Story::held_by_a();
    story.believes(10_000, A, 1);
    story.expires_and_passes_to_b();
    story.ceases(12_000, A, 1);
    assert_eq!(overlap(&story), OVERSTAYED, "its answer came in time");
}

#[test]
fn a_token_is_minted_once_for_each_grant_and_not_for_a_lock_without_tokens() {
    let again = |tokens: TokenOrigin| {
        let mut story = Story::new();
        story.lock().tokens = tokens;
        let op = story.invoke_acquire(0, A, 1);
        story.granted_by(1, &op, SERVER);
        story.granted_by(2, &op, OTHER_SERVER);
        story
    };
    let mut story = again(TokenOrigin::WithGrant);
    assert_eq!(story.analyse().counts.token_faults, 0, "two servers, one grant");
    story.takes_with_token(100, B, 2, 1);
    assert_eq!(story.analyse().counts.token_faults, 1);
    let mut story = again(TokenOrigin::None);
    story.takes_with_token(100, B, 2, 1);
    assert_eq!(story.analyse().counts.token_faults, 0);
}

#[test]
fn a_server_that_grants_is_alive_whether_or_not_its_restart_was_recorded() {
    for (is_heard, stuck_ms) in [(true, 1_001), (false, 3_000)] {
        let mut story = Story::held_by_a();
        story.releases(100, A, 1);
        story.invoke_acquire(1_000, B, 2);
        story.nemesis(2_000, Nemesis::Kill { node: SERVER });
        if is_heard {
            let other = story.start_acquire(3_000, C, 3);
            story.acknowledge_grant(3_001, &other, 13_000, Some(3));
            story.releases(3_100, C, 3);
        }
        story.ceases(5_000, B, 9);
        assert_eq!(story.analyse().times.longest_stuck_ns, stuck_ms * MS, "heard of: {is_heard}");
    }
}

#[test]
fn a_release_without_a_grant_id_is_matched_by_worker() {
    // The release names no grant, and its worker is the holder or not.
    for (worker, line) in [(A, Line::Kept), (C, Line::Broken)] {
        let mut story = Story::held_by_a();
        let mut release = story.op(worker, F::Release, 1);
        release.hold = None;
        story.record(5_000, Event::Invoke(release.clone()));
        story.ends(5_001, 1, EndCause::Deleted, By { op: Some(release.op), hold: None });
        assert_eq!(story.analyse().contract.tenure, line, "{worker:?}");
    }
}

#[test]
fn each_refused_read_counts() {
    let mut story = Story::fenced(FenceMode::Token);
    story.takes(0, A, 1);
    for t in [100, 200] {
        let read = story.invoke(t, A, F::Read, 1);
        story.refused(t + 1, &Sent::new(read), RefuseReason::StaleToken);
    }
    let counts = story.analyse().counts;
    assert_eq!((counts.reads_refused, counts.writes_refused, counts.conflicts), (2, 0, 2));
}

#[test]
fn a_revived_tenure_that_overlaps_and_ends_at_once_was_cut_short() {
    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 1);
    // It does not expire.
    story.record(1, Event::Grant(Tenure { ttl_ns: None, ..story.tenure(1, Some(op.op)) }));
    story.acknowledge_grant(2, &op, 20_000, Some(1));
    story.expires(10_001, 1);
    story.takes(10_002, B, 2);
    story.authority(10_012, 1, SERVER, true);
    story.expires(10_012, 1);
    let charge = story.charges(10_014, A, 1, 1, 77);
    story.applied(10_015, &charge, 1);
    story.writes(10_016, B, 2, (0, 2), &[2]);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), (3, early_end(EndCause::Expired), None));
}

#[test]
fn an_immediately_lost_grant_explains_only_anomalies_during_another_tenure() {
    // B's grant at 5.001 s is lost immediately, and B overwrites A's write.
    let read_before = bug(B, ClientBug::ReadBeforeLock);
    let forgot = (3, early_end(EndCause::Forgotten), Some(Assumption::DurableGrant));
    for (lands, expected) in
        [(5_000, read_before), (5_002, forgot), (10_000, forgot), (10_001, holder(DELAY))]
    {
        let mut story = Story::held_by_a();
        let write = story.sends(lands - 10, A, 1, 0, &[1]);
        story.applied(lands, &write, 1);
        let op = story.start_acquire(5_000, B, 2);
        story.ends(5_001, 2, EndCause::Forgotten, By::default());
        story.acknowledge_grant(5_002, &op, 15_000, Some(2));
        story.writes(11_000, B, 2, (0, 2), &[2]);
        assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), expected, "A's write lands at {lands}");
    }
}
