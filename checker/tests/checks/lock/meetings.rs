//! Overlapping beliefs: which holder is older, how overlaps are counted, and blame at boundary instants.

use fencepost_checker::finding::{Assumption, Blame, ClientBug, FindingKind, ServiceFault};
use fencepost_checker::history::*;

use crate::lock::double_holders;
use crate::story::*;
use crate::verdict::*;

/// Returns the root cause and the other matching rules of the first overlap.
fn rulings(story: &Story) -> (u8, Vec<u8>) {
    let finding = first(story, FindingKind::Overlap);
    (finding.rule, also(&finding))
}

/// Returns `true` if a rule matches the first overlap, as its root cause or otherwise.
fn mentions(story: &Story, rule: u8) -> bool {
    let (root, beside) = rulings(story);
    root == rule || beside.contains(&rule)
}

#[test]
fn the_requester_of_a_shared_grant_is_the_older_holder() {
    for (requester, believer) in [(A, B), (B, A)] {
        for (acts, dormant) in [(requester, 0), (believer, 1)] {
            let mut story = Story::new();
            story.takes(0, requester, 1);
            story.believes(500, believer, 1);
            story.reads(600, acts, 1, &[]);
            story.ceases(1_000, believer, 1);
            assert_eq!(double_holders(&story), (1, dormant), "{acts:?} acts");
        }
    }
}

#[test]
fn a_newcomer_counts_once_however_often_it_begins_to_believe() {
    let mut story = Story::held_by_a();
    for t in [11_000, 12_000] {
        story.believes(t, B, 2);
        story.ceases(t + 500, B, 2);
    }
    assert_eq!(double_holders(&story), (1, 1));
    // Its first belief overlapped no other.
    let mut story = Story::new();
    story.believes(0, B, 2);
    story.ceases(500, B, 2);
    story.believes(1_000, A, 1);
    story.believes(2_000, B, 2);
    story.ceases(3_000, B, 2);
    assert_eq!(double_holders(&story), (1, 1));
}

#[test]
fn a_response_at_the_deadline_is_too_late_to_signal_the_loss() {
    let told = |t: u64, by_check: bool| {
        let mut story = Story::held_by_a();
        if by_check {
            story.checks(t, A, 1, false);
        } else {
            story.learns(t, A, 1);
        }
        story.expires_and_passes_to_b();
        story.ceases(12_000, A, 1);
        overlap(&story)
    };
    assert_eq!(told(9_999, false), bug(A, ClientBug::StayedAfterLoss));
    assert_eq!(told(10_000, false), OVERSTAYED);
    assert_eq!(told(9_999, true), OVERSTAYED, "it found out by itself");
}

#[test]
fn a_belief_prolonged_by_a_wrong_check_is_blamed_on_the_check() {
    for (checked, expected) in [(9_999, ClientBug::Overstayed), (10_500, ClientBug::WrongCheck)] {
        let mut story = Story::held_by_a();
        story.checks(checked, A, 1, true);
        story.expires_and_passes_to_b();
        story.ceases(12_000, A, 1);
        assert_eq!(overlap(&story), bug(A, expected), "checked at {checked}");
    }
}

#[test]
fn an_unchecked_write_is_a_bug_from_the_deadline_on() {
    for (sent, beside) in [(9_999, vec![]), (10_000, vec![7])] {
        let mut story = Story::held_by_a();
        story.ends(9_000, 1, EndCause::Clock, By::default());
        story.takes(9_500, B, 2);
        story.sends(sent, A, 1, 0, &[1]);
        story.ceases(10_000, A, 1);
        assert_eq!(rulings(&story), (3, beside), "sent at {sent}");
    }
}

#[test]
fn ending_another_holders_tenure_is_not_extending_it() {
    let mut story = Story::passed_to_b();
    story.start_delete(12_000, (A, 1), 2);
    assert_eq!(rulings(&story), (7, vec![]), "A met B before it deleted B's key");
}

#[test]
fn extending_a_third_tenure_does_not_explain_an_unrelated_overlap() {
    let mut story = Story::passed_to_b();
    let renewal = story.invoke(11_500, C, F::Renew, 3);
    story.record(11_501, Event::Renew(Tenure { by: by(&renewal), ..bare_tenure(2) }));
    story.ceases(12_000, A, 1);
    assert_eq!(rulings(&story), (7, vec![]));
}

#[test]
fn a_double_grant_needs_a_nonzero_overlap() {
    for (ended, expected) in [(11_001, (7, vec![])), (11_002, (2, vec![]))] {
        let mut story = Story::held_by_a();
        story.takes(11_000, B, 2);
        story.expires(ended, 1);
        story.ceases(12_000, A, 1);
        assert_eq!(rulings(&story), expected, "A's tenure ends at {ended}");
    }
}

#[test]
fn a_double_grant_that_ends_with_a_forgotten_grant_names_what_was_assumed() {
    for (cause, assumption) in
        [(EndCause::Forgotten, Some(Assumption::DurableGrant)), (EndCause::Expired, None)]
    {
        let mut story = Story::held_by_a();
        story.takes(4_000, B, 2);
        story.ends(5_000, 1, cause, By::default());
        story.ceases(6_000, A, 1);
        let twice = Blame::Service(ServiceFault::DoubleGrant);
        assert_eq!(overlap(&story), (2, twice, assumption));
    }
}

#[test]
fn a_grant_at_the_end_of_the_delay_is_not_within_it() {
    for (granted, expected) in [(25_000, (3, vec![])), (25_001, (7, vec![]))] {
        let mut story = Story::held_by_a();
        story.lock().lock_delay_ns = 15_000 * MS;
        story.expires(10_001, 1);
        story.takes(granted - 1, B, 2);
        story.ceases(26_000, A, 1);
        assert_eq!(rulings(&story), expected, "granted at {granted}");
    }
}

#[test]
fn an_acknowledgement_before_its_grant_is_false() {
    // If the service has recorded nothing yet, the violation is detected at the grant.
    for (granted, is_wrong) in [(1_000, true), (2, false)] {
        let mut story = Story::new();
        let op = story.invoke_acquire(0, A, 1);
        story.acknowledge_grant(5, &op, 10_000, Some(1));
        story.granted(granted, &op);
        story.expires(11_000, 1);
        story.takes(11_000, B, 2);
        story.ceases(12_000, A, 1);
        assert_eq!(mentions(&story, 4), is_wrong, "granted at {granted}");
    }
}

#[test]
fn a_client_conclusion_without_a_service_record_is_wrong() {
    let mut story = Story::new();
    story.believes(0, A, 1);
    story.believes(1_000, B, 2);
    story.ceases(2_000, A, 1);
    assert!(mentions(&story, 4));
}

#[test]
fn two_authorities_for_one_unrequested_grant_are_no_double_grant() {
    let mut story = Story::new();
    story.authority(0, 1, SERVER, true);
    story.authority(500, 1, OTHER_SERVER, true);
    story.expires(10_000, 1);
    let analysis = story.analyse();
    assert_eq!((analysis.counts.double_grants, analysis.times.double_grant_ns), (0, 0));
}

#[test]
fn without_a_recorded_deadline_the_lease_starts_at_the_send_time() {
    for (sent, beside) in [(9_999, vec![]), (10_000, vec![7])] {
        let mut story = Story::new();
        let op = story.start_acquire(0, A, 1);
        story.record(2, Event::Ok(op));
        story.ends(9_000, 1, EndCause::Clock, By::default());
        story.takes(9_500, B, 2);
        story.sends(sent, A, 1, 0, &[1]);
        story.ceases(10_000, A, 1);
        assert_eq!(rulings(&story), (3, beside), "sent at {sent}");
    }
}

#[test]
fn a_grant_belongs_to_its_requester_despite_earlier_references() {
    let mut story = Story::new();
    story.reads(0, B, 1, &[]);
    story.takes(10, A, 1);
    story.expires(10_011, 1);
    story.takes(11_000, C, 3);
    story.ceases(12_000, A, 1);
    assert!(!mentions(&story, 4));
}

#[test]
fn the_death_of_another_machine_leaves_a_belief_alone() {
    for (dies, expected) in [(C, 1), (A, 0)] {
        let mut story = Story::held_by_a();
        story.nemesis(500, Nemesis::Kill { node: node_of(dies) });
        story.expires_and_passes_to_b();
        story.ceases(12_000, B, 2);
        assert_eq!(double_holders(&story).0, expected, "{dies:?} dies");
    }
}

#[test]
fn findings_are_ordered_by_start_time() {
    let mut story = Story::new();
    story.late_write();
    let analysis = story.analyse();
    let kinds: Vec<_> = analysis.findings.iter().map(|finding| finding.kind).collect();
    // The overlap is judged last, when A ceases to believe.
    assert_eq!(kinds, [FindingKind::Overlap, FindingKind::LostDebit, FindingKind::DestroyedUpdate]);
}
