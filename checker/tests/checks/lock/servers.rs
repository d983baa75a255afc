//! Locks of several servers, and lock-delay.

use fencepost_checker::finding::{Blame, ClientBug, FindingKind, ServiceFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::{client, first};

#[test]
fn a_demoted_primary_that_still_acknowledges_is_a_second_authority() {
    let mut story = Story::held_by_a();
    let op = story.invoke_acquire(3_000, B, 2);
    story.granted_by(3_001, &op, OTHER_SERVER);
    story.acknowledge_grant(3_002, &op, 13_000, Some(2));
    story.renews(4_000, A, 1);
    // The old primary learns of its demotion.
    story.authority(7_000, 1, SERVER, false);
    story.ceases(8_000, A, 1);
    let analysis = story.analyse();
    assert_eq!(analysis.counts.double_grants, 1);
    assert_eq!(analysis.times.double_grant_ns, (7_000 - 3_001) * MS);
    assert_eq!(analysis.times.stale_belief_ns, 1_000 * MS);
    assert_eq!(analysis.findings[0].blame, Blame::Service(ServiceFault::DoubleGrant));
}

#[test]
fn a_quorum_whose_vote_a_late_release_has_removed_is_no_double_grant() {
    for (is_quorum, expected) in [
        (true, client(B, ClientBug::EndedAnothersTenure)),
        (false, Blame::Service(ServiceFault::DoubleGrant)),
    ] {
        let mut story = Story::held_by_a();
        let op = story.invoke_acquire(3_000, B, 2);
        story.granted_by(3_001, &op, OTHER_SERVER);
        if is_quorum {
            story.authority(3_001, 2, SERVER, true);
            story.authority(3_001, 2, SERVER, false);
        }
        // The clean-up of an earlier attempt of the same acquire.
        let (cause, by) = (EndCause::Released, By { op: Some(op.op), hold: Some(Hold(9)) });
        story.record(3_001, Event::End(End { server: OTHER_SERVER, lock: LOCK, hold: Hold(2), cause, by }));
        story.acknowledge_grant(3_002, &op, 13_000, Some(2));
        story.releases(4_000, A, 1);
        let finding = first(&story, FindingKind::Overlap);
        assert_eq!((finding.blame, finding.also), (expected, vec![]));
    }
}

#[test]
fn two_servers_with_one_owner_are_no_double_grant() {
    let mut story = Story::held_by_a();
    story.authority(2_000, 1, OTHER_SERVER, true);
    story.ends(3_000, 1, EndCause::Forgotten, By::default());
    let analysis = story.analyse();
    assert_eq!((analysis.counts.double_grants, analysis.times.double_grant_ns), (0, 0));
    assert_eq!(analysis.times.stale_belief_ns, 0, "the other server still knows it");
    assert_eq!(analysis.contract.tenure, fencepost_checker::analysis::Line::Kept);
}

#[test]
fn a_key_that_a_backward_step_brings_back_owns_again() {
    let mut story = Story::held_by_a();
    story.expires(10_001, 1);
    story.takes(10_500, B, 2);
    story.record(11_000, Event::Revive(Tenure { by: By::default(), ..story.tenure(1, None) }));
    story.expires(12_000, 1);
    story.releases(13_000, A, 1);
    let analysis = story.analyse();
    assert_eq!(analysis.times.double_grant_ns, 1_000 * MS);
    assert_eq!(analysis.counts.grants, 2);
    let finding = &analysis.findings[0];
    assert_eq!(finding.rule, 7, "B had the lock before: A overstayed");
    assert_eq!(finding.also, [(2, Blame::Service(ServiceFault::DoubleGrant))]);
}

#[test]
fn recorded_availability_overrides_the_majority_rule() {
    let stuck = |is_told: bool| {
        let mut story = Story::held_by_a();
        story.releases(1_000, A, 1);
        story.record(2_000, Event::Nemesis(Nemesis::Kill { node: SERVER }));
        let op = story.invoke_acquire(3_000, B, 2);
        if is_told {
            story.blocks(3_500, true);
            story.blocks(4_000, false);
        }
        story.granted_by(5_000, &op, OTHER_SERVER);
        story.acknowledge_grant(5_000, &op, 15_000, Some(2));
        story.ceases(6_000, B, 2);
        let (cause, by) = (EndCause::Expired, By::default());
        story.record(6_000, Event::End(End { server: OTHER_SERVER, lock: LOCK, hold: Hold(2), cause, by }));
        let op = story.invoke_acquire(7_000, A, 3);
        story.granted_by(8_000, &op, OTHER_SERVER);
        story.acknowledge_grant(8_000, &op, 18_000, Some(3));
        story.analyse().times.stuck_ns / MS
    };
    // 1 ms until A's acquire completes, plus 2 s in which the only server is dead.
    assert_eq!(stuck(false), 1 + 2_000 + 1_000);
    assert_eq!(stuck(true), 1 + 2_000);
}
