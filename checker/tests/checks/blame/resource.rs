//! Rules 5 and 6: faulty tokens, and a resource that violates its guarantee.

use fencepost_checker::finding::{Blame, ClientBug, FindingKind, ResourceFault, TokenFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

#[test]
fn rule_5_tokens_that_do_not_order_the_grants() {
    for (origin, blame) in [
        (TokenOrigin::WithGrant, Blame::Token(TokenFault::Falling)),
        (TokenOrigin::Clock, client(A, ClientBug::Token(TokenOrigin::Clock))),
    ] {
        // A's token is the larger one, though its grant is the older one.
        let mut story = Story::fenced(FenceMode::Token);
        story.lock().tokens = origin;
        story.tokens_come_with_grants = origin == TokenOrigin::WithGrant;
        story.takes(0, A, 7);
        story.pause_between(500, 12_500, A);
        story.expires(10_001, 7);
        story.takes(11_000, B, 2);
        story.writes(12_200, B, 2, (0, 1), &[2]);
        story.releases(12_300, B, 2);
        story.checks(400, A, 7, true);
        story.writes(13_000, A, 7, (0, 2), &[1]);
        story.releases(13_100, A, 7);
        let analysis = story.analyse();
        let finding = only(&analysis, FindingKind::DestroyedUpdate);
        assert_eq!((finding.rule, finding.blame), (5, blame));
        assert_eq!(finding.also, [(8, Blame::Holder)]);
        assert_eq!(analysis.counts.token_faults, 1, "{origin:?}");
    }
}

#[test]
fn rule_6_a_fence_lets_a_smaller_token_through() {
    let mut story = Story::fenced(FenceMode::Write);
    story.pause_between(500, 12_500, A);
    story.checks(400, A, 1, true);
    story.late_write();
    let analysis = story.analyse();
    let broken = Blame::Resource(ResourceFault::BrokenFence);
    let finding = only(&analysis, FindingKind::DestroyedUpdate);
    assert_eq!((finding.rule, finding.blame), (6, broken));
    assert_eq!(finding.also, [(8, Blame::Holder)]);
    let lost = only(&analysis, FindingKind::LostDebit);
    assert_eq!((lost.rule, lost.blame, lost.debit), (6, broken, Some(DebitId(2))));
    assert!(analysis.blame.resource);
}

#[test]
fn rule_6_an_acknowledged_write_is_gone_after_a_crash() {
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    story.writes(100, A, 1, (0, 1), &[1]);
    story.recovers(1_000, Some(1), &[]);
    assert_eq!(verdict(&story, FindingKind::LostDebit), (6, Blame::Resource(ResourceFault::LostWrite), None));
}

#[test]
fn rule_6_a_resource_serves_a_stale_read() {
    let mut story = Story::debited_and_released_to(B);
    story.reads(110, B, 2, &[]);
    story.writes(120, B, 2, (0, 2), &[2]);
    let analysis = story.analyse();
    let past = Blame::Resource(ResourceFault::ShowedThePast);
    for kind in [FindingKind::DestroyedUpdate, FindingKind::LostDebit] {
        assert_eq!(judged(&analysis, kind), (6, past, None), "{kind:?}");
    }
}

#[test]
fn a_stale_write_that_survives_a_crash_is_not_a_lost_write() {
    let recovered_at = |version| {
        let mut story = Story::held_by_a();
        story.sends(10, A, 1, 0, &[1]);
        story.releases(20, A, 1);
        story.takes(100, B, 2);
        story.writes(120, B, 2, (0, 1), &[2]);
        let record = Record { version, balance: balance(&[1]), debits: ids(&[1]) }.into();
        story.record(1_000, Event::Recover(Recover { resource: LEDGER, bar: None, record }));
        verdict(&story, FindingKind::LostDebit)
    };
    assert_eq!(recovered_at(2), bug(A, ClientBug::ReleasedWithOpenWrite));
    assert_eq!(recovered_at(1), (6, Blame::Resource(ResourceFault::LostWrite), None), "B's version is gone");
}
