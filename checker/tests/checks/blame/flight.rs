//! Rule 8, bounded network delay: valid requests that are still in flight at the deadline.

use fencepost_checker::history::*;

use crate::blame::{cut, overstayer};
use crate::story::*;
use crate::verdict::*;

/// A checked write that is sent at 9 s and lands at 13 s.
fn late_arrival() -> Story {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    story.checks(9_000, A, 1, true);
    let write = story.sends(9_000, A, 1, 0, &[1]);
    story.expires_and_passes_to_b();
    story.reads(11_100, B, 2, &[]);
    story.writes(12_000, B, 2, (0, 1), &[2]);
    story.completes(13_000, &write, 2);
    story.releases(13_002, A, 1);
    story
}

#[test]
fn two_findings_of_one_cause_agree() {
    let analysis = late_arrival().analyse();
    for kind in HARM {
        let finding = of(&analysis, kind);
        assert_eq!((finding.rule, finding.blame, finding.assumption), holder(DELAY), "{kind:?}");
    }
}

#[test]
fn a_write_without_a_response_is_in_flight() {
    let mut story = Story::held_by_a();
    story.checks(9_000, A, 1, true);
    let write = story.sends(9_000, A, 1, 0, &[1]);
    story.expires_and_passes_to_b();
    story.record(17_000, Event::Info(write.op));
    story.ceases(17_001, A, 1);
    assert_eq!(overlap(&story), holder(DELAY));
}

#[test]
fn a_late_response_does_not_excuse_running_on_afterwards() {
    let mut story = Story::held_by_a();
    let write = story.sends(9_000, A, 1, 0, &[1]);
    story.applied(9_001, &write, 1);
    story.expires(10_001, 1);
    story.acknowledged(10_500, &write);
    story.takes(11_000, B, 2);
    story.ceases(14_000, A, 1);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_request_completed_in_time_is_not_in_flight() {
    let mut story = overstayer(12_000);
    story.reads(9_000, A, 1, &[]);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn an_instantaneous_request_is_not_in_flight() {
    // The pause is long enough, but it excuses a timer only if it spans the deadline.
    for (answered, expected) in [(12_001, holder(DELAY)), (12_000, OVERSTAYED)] {
        let mut story = Story::held_by_a();
        story.habits(A).check = CheckDepth::Timer;
        story.checks(500, A, 1, true);
        story.expires_and_passes_to_b();
        story.pause_between(1_000, 4_000, A);
        let read = story.invoke(12_000, A, F::Read, 1);
        story.record(answered, Event::Fail(read));
        story.ceases(12_100, A, 1);
        assert_eq!(overlap(&story), expected, "answered at {answered}");
    }
}

#[test]
fn a_request_in_flight_excuses_a_client_with_an_undeclared_check() {
    for depth in [CheckDepth::None, CheckDepth::Timer] {
        for (is_checked, expected) in [(true, holder(DELAY)), (false, OVERSTAYED)] {
            let mut story = Story::held_by_a();
            story.habits(A).check = depth;
            if is_checked {
                story.checks(9_000, A, 1, true);
            }
            let write = story.sends(9_000, A, 1, 0, &[1]);
            story.expires_and_passes_to_b();
            story.record(13_000, Event::Fail(write.op));
            story.ceases(13_001, A, 1);
            assert_eq!(overlap(&story), expected, "{depth:?}, checked: {is_checked}");
        }
    }
}

#[test]
fn a_timer_is_excused_until_the_response_to_a_request_that_it_could_not_prevent() {
    for (depth, pause, sent, stops, expected) in [
        (CheckDepth::Timer, None, 9_900, 11_200, holder(DELAY)),
        (CheckDepth::Timer, Some((9_900, 11_000)), 11_000, 11_200, holder(PAUSE)),
        // The client has no timer.
        (CheckDepth::None, None, 9_900, 11_200, OVERSTAYED),
        // It keeps running after the response.
        (CheckDepth::Timer, None, 9_900, 11_300, OVERSTAYED),
        (CheckDepth::Timer, Some((9_900, 11_000)), 11_000, 11_300, OVERSTAYED),
        // It sends the request after its timer should have fired.
        (CheckDepth::Timer, None, 10_000, 11_200, OVERSTAYED),
        (CheckDepth::Timer, Some((9_900, 10_500)), 11_000, 11_200, OVERSTAYED),
    ] {
        let mut story = Story::held_by_a();
        story.habits(A).check = depth;
        story.expires(10_001, 1);
        story.takes(11_050, B, 2);
        if let Some((from, to)) = pause {
            story.pause_between(from, to, A);
        }
        let read = story.invoke(sent, A, F::Read, 1);
        story.record(11_200, Event::Fail(read));
        story.ceases(stops, A, 1);
        assert_eq!(
            overlap(&story),
            expected,
            "{depth:?}, paused {pause:?}, sent at {sent}, stops at {stops}"
        );
    }
}

#[test]
fn a_call_in_flight_excuses_if_it_was_held_or_partitioned() {
    let away = |inject: &dyn Fn(&mut Story, &Op)| {
        let mut story = Story::held_by_a();
        let call = story.invoke(9_000, A, F::Call, 1);
        story.expires_and_passes_to_b();
        story.record(13_000, Event::Ok(call.clone()));
        story.ceases(13_001, A, 1);
        inject(&mut story, &call);
        overlap(&story)
    };
    assert_eq!(away(&|story, call| story.delays(9_000, call, OTHER_SERVER)), holder(DELAY));
    assert_eq!(away(&|story, _| cut(story, 12_999, 20_000, OTHER_SERVER)), holder(DELAY));
    assert_eq!(away(&|story, _| cut(story, 13_002, 20_000, OTHER_SERVER)), OVERSTAYED, "it was answered");
    assert_eq!(away(&|_, _| ()), OVERSTAYED, "a call may take its time");
}

#[test]
fn a_call_that_is_begun_at_the_deadline_is_no_excuse() {
    for (sent, expected) in [(9_999, holder(DELAY)), (10_000, OVERSTAYED)] {
        let mut story = overstayer(12_000);
        let call = story.invoke(sent, A, F::Call, 1);
        story.record(12_000, Event::Ok(call));
        cut(&mut story, 11_000, 20_000, OTHER_SERVER);
        assert_eq!(overlap(&story), expected, "sent at {sent}");
    }
}
