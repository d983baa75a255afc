//! Inference from histories in which the service or resource records little or nothing.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ClientBug, FindingKind, ServiceFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

/// Records a complete acquire without any service event.
fn is_told_so(story: &mut Story, t: u64, worker: WorkerId, hold: u64) {
    let op = story.invoke_acquire(t, worker, hold);
    story.acknowledge_grant(t + 2, &op, t + LEASE_MS, Some(hold));
}

fn double_grant() -> (u8, Blame) {
    (2, Blame::Service(ServiceFault::DoubleGrant))
}

#[test]
fn an_acknowledgement_within_another_lease_implies_a_double_grant() {
    let overstayed = client(A, ClientBug::Overstayed);
    for (told, expected) in [(9_999, double_grant()), (10_000, (7, overstayed))] {
        // Whichever of the two was named first.
        for (first, second) in [(1, 2), (2, 1)] {
            let mut story = Story::new();
            is_told_so(&mut story, 0, A, first);
            is_told_so(&mut story, told - 2, B, second);
            story.ceases(11_000, A, first);
            let (rule, blame, _) = overlap(&story);
            assert_eq!((rule, blame), expected, "told at {told}");
        }
    }
}

#[test]
fn a_removal_without_grants_blames_its_client_and_leaves_the_service_unknown() {
    for (cause, bug) in [
        (EndCause::Deleted, ClientBug::EndedAnothersTenure),
        (EndCause::Extended, ClientBug::ExtendedAnothersTenure),
    ] {
        let mut story = Story::new();
        is_told_so(&mut story, 0, A, 1);
        let acquire = story.invoke_acquire(1_000, B, 2);
        story.ends(1_001, 1, cause, by(&acquire));
        story.acknowledge_grant(1_002, &acquire, 11_000, Some(2));
        story.ceases(2_000, A, 1);
        let analysis = story.analyse();
        let finding = &analysis.findings[0];
        assert_eq!((finding.blame, &finding.also[..]), (Blame::ClientBug { of: B, bug }, &[][..]));
        assert_eq!((analysis.contract.exclusion, analysis.contract.tenure), (Line::Unknown, Line::Unknown));
    }
}

#[test]
fn a_partition_excuses_a_holder_whose_renewals_are_not_recorded() {
    for (is_cut, renews, rule) in [(true, true, 8), (false, true, 7), (true, false, 7)] {
        let mut story = Story::new();
        story.habits(A).check = CheckDepth::BeforeWrite;
        story.habits(A).renew_every_ns = renews.then_some(3_000 * MS);
        is_told_so(&mut story, 0, A, 1);
        if is_cut {
            story.nemesis(1_000, Nemesis::Cut { from: node_of(A), to: SERVER });
        }
        is_told_so(&mut story, 11_000, B, 2);
        story.checks(15_000, A, 1, false);
        story.ceases(15_000, A, 1);
        assert_eq!(overlap(&story).0, rule, "cut: {is_cut}, renews: {renews}");
    }
}

#[test]
fn service_records_take_precedence_over_responses() {
    let mut story = Story::new();
    is_told_so(&mut story, 0, A, 1);
    story.takes(1_000, B, 2);
    story.ceases(2_000, A, 1);
    let wrong = Blame::Service(ServiceFault::FalseOk);
    assert_eq!(overlap(&story), (4, wrong, None), "it did not grant twice");
}

#[test]
fn giving_up_before_the_next_acknowledgement_is_no_double_grant() {
    for is_release in [true, false] {
        for (gone, rule) in [(4_999, 7), (5_001, 2)] {
            let mut story = Story::new();
            is_told_so(&mut story, 0, A, 1);
            is_told_so(&mut story, 4_998, B, 2);
            if is_release {
                story.invoke(gone, A, F::Release, 1);
            } else {
                story.ceases(gone, A, 1);
            }
            story.writes(5_500, B, 2, (0, 1), &[2]);
            story.writes(6_000, A, 1, (0, 2), &[1]);
            let found = verdict(&story, FindingKind::DestroyedUpdate);
            assert_eq!(found.0, rule, "B is told at 5000 ms, A is gone at {gone} ms: {found:?}");
        }
    }
}

#[test]
fn a_silent_service_is_not_blamed_for_requests_after_both_leases() {
    let mut story = Story::new();
    is_told_so(&mut story, 0, A, 1);
    is_told_so(&mut story, 1_000, B, 2);
    story.writes(20_000, B, 2, (0, 1), &[2]);
    story.writes(21_000, A, 1, (0, 2), &[1]);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, ClientBug::NoCheck));
    let analysis = story.analyse();
    let destroyed = analysis.findings.iter().find(|finding| finding.kind == FindingKind::DestroyedUpdate);
    assert_eq!(destroyed.map(|finding| &finding.also[..]), Some(&[][..]));
}

#[test]
fn a_resource_that_records_only_rejections_is_not_silent() {
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    let write = story.sends(10, A, 1, 0, &[1]);
    assert!(!story.analyse().data_known);
    story.refused(11, &write, RefuseReason::StaleToken);
    let analysis = story.analyse();
    assert_eq!((analysis.data_known, analysis.contract.resource), (true, Line::Kept));
}

/// *B*'s acquire completes at `told`. *A* renews at `renewed` and believes until 13 s. The service
/// acknowledged both and is the root cause, so *A*'s behaviour is secondary.
fn renews_late(told: u64, renewed: (u64, u64)) -> Story {
    let mut story = Story::new();
    is_told_so(&mut story, 0, A, 1);
    is_told_so(&mut story, told - 2, B, 2);
    let renewal = story.invoke(renewed.0, A, F::Renew, 1);
    story.acknowledge_grant(renewed.1, &renewal, renewed.0 + LEASE_MS, None);
    story.ceases(13_000, A, 1);
    story
}

/// Returns the root cause and the other matching rules.
fn rulings(story: &Story) -> (u8, Vec<(u8, Blame)>) {
    let finding = &story.analyse().findings[0];
    (finding.rule, finding.also.clone())
}

#[test]
fn a_holder_that_is_late_at_the_overlap_stays_late_until_it_renews() {
    for (stopped, beside) in [(2_002, vec![(8, Blame::Holder)]), (2_001, vec![])] {
        let mut story = renews_late(11_000, (12_000, 12_002));
        story.pause_between(1_000, 1_000 + stopped, A);
        assert_eq!(rulings(&story), (2, beside), "2.002 s late, stopped for {stopped} ms");
    }
}

#[test]
fn a_holder_that_is_in_time_at_the_overlap_and_renews_is_not_late() {
    assert_eq!(rulings(&renews_late(9_500, (9_900, 10_500))), (2, vec![]));
}

#[test]
fn a_belief_is_not_stale_where_no_owner_is_recorded() {
    let mut story = Story::new();
    is_told_so(&mut story, 0, A, 1);
    story.ceases(5_000, A, 1);
    assert_eq!(story.analyse().times.stale_belief_ns, 0);
    story.start_acquire(6_000, B, 2);
    assert_eq!(story.analyse().times.stale_belief_ns, 4_998 * MS, "it could have recorded A's grant");
}

#[test]
fn a_grant_without_a_recorded_cause_still_carries_its_guarantee() {
    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 1);
    story.record(1, Event::Grant(Tenure { by: By::default(), ..story.tenure(1, None) }));
    story.acknowledge_grant(2, &op, 10_000, Some(1));
    story.expires(10_000, 1);
    assert_eq!(story.analyse().contract.tenure, Line::Broken, "a millisecond early");
}

#[test]
fn a_resource_that_left_no_record_is_unknown_and_not_zero() {
    let mut story = Story::held_by_a();
    let write = story.sends(100, A, 1, 0, &[1]);
    story.acknowledged(102, &write);
    let analysis = story.analyse();
    assert!(!analysis.data_known);
    assert_eq!(analysis.counts.lost_debits, 0);
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    assert!(story.analyse().data_known);
    assert!(Story::new().analyse().data_known, "it was not asked for anything");
}
