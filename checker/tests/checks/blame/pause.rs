//! Rule 8, bounded pause: the overruns that a pause does and does not excuse.

use fencepost_checker::finding::{Assumption, FindingKind};
use fencepost_checker::history::*;

use crate::blame::overstayer;
use crate::story::*;
use crate::verdict::*;

#[test]
fn rule_8_a_pause_between_check_and_write() {
    let mut story = Story::new();
    story.checks(400, A, 1, true);
    story.pause_between(500, 12_500, A);
    story.late_write();
    let analysis = story.analyse();
    for kind in HARM {
        assert_eq!(judged(&analysis, kind), holder(PAUSE));
    }
    assert!(analysis.assumptions.contains(Assumption::ResourceCooperates), "the fence is off");
}

#[test]
fn rule_8_a_timer_cannot_fire_while_its_process_is_paused() {
    let mut story = Story::new();
    story.habits(A).check = CheckDepth::Timer;
    story.pause_between(500, 12_999, A);
    story.late_write();
    assert_eq!(verdict(&story, FindingKind::LostDebit), holder(PAUSE));
}

#[test]
fn a_pause_before_the_deadline_excuses_nothing() {
    let mut story = overstayer(12_000);
    story.pause_between(100, 101, A);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_pause_excuses_as_much_as_it_lasted() {
    for (stopped, expected) in [(8_000, holder(PAUSE)), (2_000, holder(PAUSE)), (1_999, OVERSTAYED)] {
        let mut story = overstayer(12_000);
        story.pause_between(1_000, 1_000 + stopped, A);
        assert_eq!(overlap(&story), expected, "stopped for {stopped} ms, 2 s late");
    }
}

#[test]
fn two_short_pauses_excuse_together() {
    let mut story = overstayer(12_000);
    story.pause_between(1_000, 2_000, A);
    story.pause_between(10_500, 11_500, A);
    assert_eq!(overlap(&story), holder(PAUSE));
}

#[test]
fn a_pause_before_the_last_renewal_excuses_nothing() {
    let mut story = Story::held_by_a();
    story.pause_between(100, 4_000, A);
    story.renews(4_000, A, 1);
    story.expires(14_002, 1);
    story.takes(15_000, B, 2);
    story.ceases(17_000, A, 1);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_timer_is_excused_only_at_its_deadline() {
    for (from, to, expected) in
        [(9_000, 12_000, holder(PAUSE)), (1_000, 9_999, OVERSTAYED), (9_999, 10_001, OVERSTAYED)]
    {
        for depth in [CheckDepth::Timer, CheckDepth::None] {
            let mut story = overstayer(12_000);
            story.habits(A).check = depth;
            story.pause_between(from, to, A);
            assert_eq!(overlap(&story), expected, "{depth:?}, stopped from {from} to {to}");
        }
    }
}

#[test]
fn a_belief_shares_the_excuse_of_its_late_request() {
    // A 0.5 s pause separates check and write. The write is in flight for the rest of the 3 s.
    let story = |is_stopped: bool| {
        let mut story = Story::held_by_a();
        story.checks(9_900, A, 1, true);
        if is_stopped {
            story.pause_between(9_950, 10_500, A);
        }
        let write = story.sends(if is_stopped { 10_500 } else { 9_999 }, A, 1, 0, &[1]);
        story.expires_and_passes_to_b();
        story.record(13_000, Event::Fail(write.op));
        story.ceases(13_001, A, 1);
        overlap(&story)
    };
    assert_eq!(story(true), holder(PAUSE));
    assert_eq!(story(false), holder(DELAY));
}

#[test]
fn a_pause_excuses_both_the_write_and_the_release_that_follow_it() {
    // Without the pause of three seconds it would have been done at 10.011 s, or at 11.501 s.
    for (released, expected) in [(13_010, holder(PAUSE)), (14_500, OVERSTAYED)] {
        let mut story = Story::held_by_a();
        story.reads(10, A, 1, &[]);
        story.checks(9_999, A, 1, true);
        story.pause_between(9_999, 13_000, A);
        story.expires_and_passes_to_b();
        story.writes(12_000, B, 2, (0, 1), &[2]);
        story.writes(13_000, A, 1, (0, 2), &[1]);
        story.releases(released, A, 1);
        assert_eq!(verdict(&story, FindingKind::LostDebit), holder(PAUSE));
        assert_eq!(overlap(&story), expected, "released at {released}");
    }
}

#[test]
fn a_response_that_does_not_extend_the_deadline_changes_nothing() {
    let mut story = overstayer(12_000);
    story.pause_between(1_000, 4_000, A);
    let renewal = story.invoke(5_000, A, F::Renew, 1);
    story.acknowledge_grant(5_002, &renewal, 10_000, None);
    assert_eq!(overlap(&story), holder(PAUSE), "its time still runs from 0");
}

#[test]
fn a_pause_excuses_a_timer_only_by_as_much_as_it_postponed_the_failing_renewal() {
    for (resumes, expected) in [(7_000, holder(PAUSE)), (3_000, OVERSTAYED)] {
        let mut story = overstayer(12_000);
        (story.habits(A).check, story.habits(A).renew_every_ns) = (CheckDepth::Timer, Some(2_000 * MS));
        story.pause_between(100, resumes, A);
        story.invoke(resumes, A, F::Renew, 1);
        assert_eq!(overlap(&story), expected);
    }
}

#[test]
fn a_timer_that_starts_with_a_postponed_renewal_is_also_late_by_the_previous_round_trip() {
    // The renewal is due 2 s after the response to the acquire, and the timer 8 s after the renewal.
    for (answered, pauses, renews, stops, expected) in [
        (200, &[(2_100, 7_000)][..], 7_000, 15_000, holder(PAUSE)),
        (200, &[(2_100, 7_000), (14_000, 16_000)], 7_000, 16_000, holder(PAUSE)),
        (200, &[(10_100, 15_000)], 2_200, 15_000, holder(PAUSE)),
        // The client renews late, or ignores its timer.
        (200, &[(2_100, 7_000)], 7_500, 15_500, OVERSTAYED),
        (200, &[(2_100, 7_000)], 7_000, 15_100, OVERSTAYED),
        (200, &[(2_100, 7_000), (14_000, 16_000)], 7_000, 16_100, OVERSTAYED),
        // It counts from a slow response, and the pause makes no difference.
        (3_000, &[(5_000, 5_001)], 5_001, 13_001, OVERSTAYED),
    ] {
        let mut story = Story::new();
        (story.habits(A).check, story.habits(A).renew_every_ns) = (CheckDepth::Timer, Some(2_000 * MS));
        let acquire = story.start_acquire(0, A, 1);
        story.acknowledge_grant(answered, &acquire, 10_000, Some(1));
        pauses.iter().for_each(|&(from, to)| story.pause_between(from, to, A));
        story.invoke(renews, A, F::Renew, 1);
        story.expires_and_passes_to_b();
        story.ceases(stops, A, 1);
        assert_eq!(overlap(&story), expected, "paused {pauses:?}, renews at {renews}, stops at {stops}");
    }
}
