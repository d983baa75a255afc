//! Rule 8, bounded network delay: delayed renewals and responses.

use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::blame::{cut, overstayer};
use crate::story::*;
use crate::verdict::*;

const LEDGER_NODE: NodeId = NodeId(4);

/// An overstayer whose renewals are due every 3 s.
fn renewing_overstayer(until: u64) -> Story {
    let mut story = overstayer(until);
    story.habits(A).renew_every_ns = Some(3_000 * MS);
    story
}

/// Records a renewal by *A* that gets no response.
pub fn renewal_without_answer(story: &mut Story, t: u64) -> Op {
    let op = story.invoke(t, A, F::Renew, 1);
    story.record(t + 1_000, Event::Info(op.clone()));
    op
}

#[test]
fn rule_8_a_message_that_was_held() {
    let mut story = Story::held_by_a();
    let write = story.sends(100, A, 1, 0, &[1]);
    let (from, to, op) = (node_of(A), SERVER, Some(write.op.op));
    story.nemesis(100, Nemesis::HoldMessage { from, to, op });
    story.nemesis(12_900, Nemesis::DeliverMessage { from, to, op });
    story.expires_and_passes_to_b();
    story.writes(12_000, B, 2, (0, 1), &[2]);
    story.completes(13_000, &write, 2);
    story.checks(13_002, A, 1, false);
    story.ceases(13_002, A, 1);
    let analysis = story.analyse();
    for kind in [FindingKind::Overlap, FindingKind::LostDebit] {
        assert_eq!(judged(&analysis, kind), holder(DELAY));
    }
}

#[test]
fn rule_8_renewals_that_cannot_get_through() {
    let mut story = renewing_overstayer(12_000);
    story.nemesis(1_000, Nemesis::Cut { from: node_of(A), to: SERVER });
    assert_eq!(overlap(&story), holder(DELAY));
}

#[test]
fn a_cut_of_another_link_excuses_nothing() {
    let mut story = renewing_overstayer(12_000);
    cut(&mut story, 1_000, 20_000, LEDGER_NODE);
    assert_eq!(overlap(&story), OVERSTAYED, "its watchdog is dead");
}

#[test]
fn a_cut_link_to_the_server_excuses_while_renewals_are_due() {
    let mut story = renewing_overstayer(12_000);
    for t in [3_000, 6_000, 9_000] {
        renewal_without_answer(&mut story, t);
    }
    cut(&mut story, 1_000, 20_000, SERVER);
    assert_eq!(overlap(&story), holder(DELAY));
}

#[test]
fn a_cut_that_was_over_before_a_renewal_was_due_excuses_nothing() {
    let mut story = renewing_overstayer(12_000);
    cut(&mut story, 1_000, 2_999, SERVER);
    assert_eq!(overlap(&story), OVERSTAYED);
}

/// Its process was killed, then its host lost its power; one restart brings both back.
#[test]
fn a_server_that_died_twice_and_is_back_excuses_nothing() {
    let mut story = renewing_overstayer(12_000);
    story.nemesis(100, Nemesis::Kill { node: SERVER });
    story.nemesis(200, Nemesis::PowerOff { node: SERVER });
    story.nemesis(300, Nemesis::Restart { node: SERVER });
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_client_that_never_renews_is_not_excused_by_a_cut() {
    let mut story = overstayer(12_000);
    cut(&mut story, 1_000, 20_000, SERVER);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_lost_renewal_excuses_no_longer_than_it_would_have_lasted() {
    for (until, expected) in [(13_000, holder(DELAY)), (13_001, OVERSTAYED)] {
        let mut story = renewing_overstayer(until);
        let renewal = renewal_without_answer(&mut story, 3_000);
        story.delays(3_000, &renewal, SERVER);
        assert_eq!(overlap(&story), expected, "until {until}");
    }
}

/// *A* renews at the given interval and believes until 12 s. Its renewal sent at `sent` is delayed.
fn held_renewal(sent: u64, every_ms: Option<u64>) -> Story {
    let mut story = overstayer(12_000);
    story.habits(A).renew_every_ns = every_ms.map(|ms| ms * MS);
    let renewal = renewal_without_answer(&mut story, sent);
    story.delays(sent, &renewal, SERVER);
    story
}

#[test]
fn a_lost_renewal_excuses_only_if_it_was_sent_before_the_deadline() {
    assert_eq!(overlap(&held_renewal(9_999, Some(3_000))), holder(DELAY));
    assert_eq!(overlap(&held_renewal(10_000, Some(3_000))), OVERSTAYED);
}

#[test]
fn a_zero_renewal_interval_means_no_renewal() {
    assert_eq!(overlap(&held_renewal(9_000, Some(1))), holder(DELAY));
    for every_ms in [Some(0), None] {
        assert_eq!(overlap(&held_renewal(9_000, every_ms)), OVERSTAYED, "{every_ms:?}");
    }
}

#[test]
fn a_renewal_that_was_given_up_before_the_cut_was_not_lost_by_it() {
    // The renewal is sent at 3 s and times out at 4 s.
    for (from, expected) in [(3_999, holder(DELAY)), (4_001, OVERSTAYED)] {
        let mut story = renewing_overstayer(12_000);
        renewal_without_answer(&mut story, 3_000);
        cut(&mut story, from, 20_000, SERVER);
        assert_eq!(overlap(&story), expected, "cut at {from}");
    }
}

#[test]
fn an_acknowledged_renewal_leaves_only_those_that_were_sent_after_it() {
    // Earlier renewals no longer matter. Later ones are due at the declared interval.
    let mut story = Story::held_by_a();
    story.habits(A).renew_every_ns = Some(3_000 * MS);
    renewal_without_answer(&mut story, 2_000);
    story.renews(3_000, A, 1);
    story.expires(13_002, 1);
    story.takes(14_000, B, 2);
    story.ceases(15_000, A, 1);
    assert_eq!(overlap(&story), OVERSTAYED);
    cut(&mut story, 4_000, 20_000, SERVER);
    assert_eq!(overlap(&story), holder(DELAY));
}

#[test]
fn a_response_after_the_deadline_excuses_until_the_first_due_check() {
    let told_late = || {
        let mut story = Story::new();
        let op = story.start_acquire(0, A, 1);
        story.expires(10_001, 1);
        story.acknowledge_grant(10_500, &op, 10_000, Some(1));
        story.takes(11_000, B, 2);
        story
    };
    let mut story = told_late();
    story.ceases(12_000, A, 1);
    assert_eq!(overlap(&story), holder(DELAY));
    let mut story = told_late();
    story.writes(12_000, A, 1, (0, 1), &[1]);
    story.ceases(12_500, A, 1);
    assert_eq!(overlap(&story), bug(A, ClientBug::NoCheck));
}

fn packet_loss(node: NodeId) -> Nemesis {
    Nemesis::Links { node, slower_by_ns: 0, lost_percent: 50, duplicated_percent: 0, reordered_percent: 0 }
}

#[test]
fn any_disruption_of_the_service_excuses_renewals_that_were_sent() {
    let peer = NodeId(4);
    for (fault, expected) in [
        (packet_loss(SERVER), holder(DELAY)),
        (packet_loss(node_of(A)), holder(DELAY)),
        (Nemesis::Disk { node: SERVER, slower_by_ns: 5_000 * MS, full: false, lies: false }, holder(DELAY)),
        (Nemesis::Cut { from: SERVER, to: peer }, holder(DELAY)),
        (Nemesis::Kill { node: peer }, holder(DELAY)),
        (packet_loss(node_of(B)), OVERSTAYED),
        (Nemesis::Cut { from: node_of(B), to: SERVER }, OVERSTAYED),
    ] {
        let mut story = renewing_overstayer(12_000);
        story.nemesis(1_000, fault.clone());
        assert_eq!(overlap(&story), OVERSTAYED, "no renewal was sent: {fault:?}");
        renewal_without_answer(&mut story, 3_000);
        assert_eq!(overlap(&story), expected, "{fault:?}");
    }
}

#[test]
fn a_renewal_that_a_fault_made_too_late_excuses_until_the_next_check() {
    let mut story = renewing_overstayer(60_000);
    let renewal = story.invoke(3_000, A, F::Renew, 1);
    story.record(10_500, Event::Fail(renewal));
    assert_eq!(overlap(&story), OVERSTAYED);
    story.nemesis(1_000, packet_loss(SERVER));
    assert_eq!(overlap(&story), holder(DELAY));
}

#[test]
fn a_stalled_acquire_of_another_client_excuses_a_renewal_that_timed_out() {
    for (stalled, expected) in [(C, holder(DELAY)), (B, OVERSTAYED)] {
        let mut story = renewing_overstayer(12_000);
        story.invoke_acquire(2_000, C, 3);
        story.pause_between(2_001, 9_000, stalled);
        renewal_without_answer(&mut story, 3_000);
        assert_eq!(overlap(&story), expected, "only C is waiting, and {stalled:?} is paused");
    }
}
