//! Distinguishes the root cause of a finding from coincidental violations.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ClientBug, FindingKind, ServiceFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

/// Adds a second lock.
fn two_locks() -> Story {
    let mut story = Story::new();
    let other = Lock { name: "other".into(), ..story.header.locks[0].clone() };
    story.header.locks.push(other);
    story
}

/// Records a complete acquire of the second lock.
fn takes_other(story: &mut Story, t: u64, worker: WorkerId, hold: u64) {
    let lock = LockId(1);
    let op = Op { lock: Some(lock), ..story.op(worker, F::Acquire, hold) };
    story.record(t, Event::Invoke(op.clone()));
    story.record(t + 1, Event::Grant(Tenure { lock, ..story.tenure(hold, Some(op.op)) }));
    story.acknowledge_grant(t + 2, &op, t + LEASE_MS, Some(hold));
}

#[test]
fn the_delay_of_one_lock_says_nothing_of_another() {
    let mut story = two_locks();
    story.lock().lock_delay_ns = 15_000 * MS;
    story.takes(0, A, 1);
    story.expires(10_001, 1);
    takes_other(&mut story, 11_000, B, 2);
    story.writes(11_100, B, 2, (0, 1), &[2]);
    story.writes(11_200, A, 1, (0, 2), &[1]);
    let (rule, blame, _) = verdict(&story, FindingKind::DestroyedUpdate);
    assert_eq!(rule, 7);
    assert!(matches!(blame, Blame::ClientBug { bug: ClientBug::AnotherLock, .. }), "{blame:?}");
}

#[test]
fn different_locks_for_the_same_data_are_a_mistyped_key() {
    let mut story = two_locks();
    story.takes(0, A, 1);
    story.reads(10, A, 1, &[]);
    story.writes(20, A, 1, (0, 1), &[1]);
    story.releases(30, A, 1);
    story.takes(40, C, 3);
    story.reads(50, C, 3, &[1]);
    takes_other(&mut story, 60, B, 2);
    story.reads(70, B, 2, &[1]);
    story.writes(80, C, 3, (1, 2), &[1, 3]);
    story.writes(90, B, 2, (1, 3), &[1, 2]);
    for kind in [FindingKind::DestroyedUpdate, FindingKind::LostDebit] {
        assert_eq!(verdict(&story, kind), bug(B, ClientBug::AnotherLock), "the others use the first one");
    }
}

#[test]
fn a_forgotten_grant_is_not_the_cause_when_the_next_one_comes_after_the_lease() {
    for (t, expected) in [(9_999, 3), (10_000, 7)] {
        let mut story = Story::held_by_a();
        story.ends(5_000, 1, EndCause::Forgotten, By::default());
        story.takes(t, B, 2);
        story.ceases(12_000, A, 1);
        let analysis = story.analyse();
        let finding = of(&analysis, FindingKind::Overlap);
        assert_eq!(finding.rule, expected, "B is granted it a millisecond after {t}");
        let forgot = (3, early_end(EndCause::Forgotten));
        assert_eq!(finding.also.contains(&forgot), expected == 7, "{:?}", finding.also);
        assert_eq!(analysis.contract.tenure, Line::Broken);
    }
}

#[test]
fn a_late_holder_is_listed_next_to_another_cause_only_for_a_recorded_bug() {
    let unchecked = vec![(7, client(A, ClientBug::NoCheck))];
    for (check, writes, expected) in [
        (CheckDepth::Timer, false, vec![]),
        (CheckDepth::Timer, true, vec![]),
        (CheckDepth::None, false, vec![]),
        (CheckDepth::None, true, unchecked),
    ] {
        let mut story = Story::held_by_a();
        story.header.workers[A.0 as usize].check = check;
        story.ends(5_000, 1, EndCause::Forgotten, By::default());
        story.takes(6_000, B, 2);
        if writes {
            story.writes(11_000, A, 1, (0, 1), &[1]);
        }
        story.ceases(12_000, A, 1);
        let finding = first(&story, FindingKind::Overlap);
        assert_eq!((finding.rule, finding.also), (3, expected), "{check:?}, writes: {writes}");
    }
}

#[test]
fn a_deleted_key_is_not_the_cause_when_the_next_grant_comes_after_the_lease() {
    let mut story = Story::held_by_a();
    story.start_delete(5_000, (C, 3), 1);
    story.takes(11_000, B, 2);
    story.ceases(12_000, A, 1);
    assert_eq!(overlap(&story), OVERSTAYED);
}

#[test]
fn a_violation_does_not_explain_requests_after_both_leases() {
    // The service grants twice; but A and B write long after their leases.
    let mut story = Story::held_by_a();
    story.takes(1_000, B, 2);
    story.writes(20_000, B, 2, (0, 1), &[2]);
    story.writes(21_000, A, 1, (0, 2), &[1]);
    let analysis = story.analyse();
    assert_eq!(of(&analysis, FindingKind::Overlap).rule, 2);
    let finding = of(&analysis, FindingKind::DestroyedUpdate);
    assert_eq!((finding.rule, finding.blame, finding.assumption), bug(A, ClientBug::NoCheck));
    assert!(finding.also.contains(&(2, Blame::Service(ServiceFault::DoubleGrant))));
}

#[test]
fn a_service_that_applies_a_shorter_ttl_than_it_reports_ends_a_tenure_early() {
    let mut story = Story::new();
    let op = Op { ttl_ns: Some(LEASE_MS * MS), ..story.invoke_acquire(0, A, 1) };
    story.record(1, Event::Grant(Tenure { ttl_ns: Some(4_000 * MS), ..story.tenure(1, Some(op.op)) }));
    story.acknowledge_grant(2, &op, LEASE_MS, Some(1));
    story.expires(4_002, 1);
    story.takes(5_000, B, 2);
    story.ceases(6_000, A, 1);
    assert_eq!(overlap(&story), (3, early_end(EndCause::Expired), None));
}

#[test]
fn a_fast_clock_of_the_server_names_its_assumption() {
    let mut story = Story::held_by_a();
    story.nemesis(500, Nemesis::ClockRate { node: SERVER, wall_ppm: 1_000_000, monotonic_ppm: 1_000_000 });
    story.expires(5_251, 1);
    story.takes(6_000, B, 2);
    story.ceases(7_000, A, 1);
    assert_eq!(overlap(&story), (3, early_end(EndCause::Expired), CLOCK));
}

#[test]
fn a_write_that_follows_its_release_counts_as_delayed_only_if_a_fault_held_it() {
    for (is_held, expected) in [(false, vec![]), (true, vec![(8, Blame::Holder)])] {
        let mut story = Story::held_by_a();
        let write = story.sends(10, A, 1, 0, &[1]);
        story.releases(11, A, 1);
        story.takes(20, B, 2);
        story.writes(30, B, 2, (0, 1), &[2]);
        story.applied(40, &write, 2);
        let (node, slower_by_ns) = (node_of(A), 30 * MS);
        let (lost_percent, duplicated_percent, reordered_percent) = (0, 0, 0);
        story.nemesis(
            5,
            Nemesis::Links { node, slower_by_ns, lost_percent, duplicated_percent, reordered_percent },
        );
        if is_held {
            story.delays(10, &write.op, OTHER_SERVER);
        }
        let finding = first(&story, FindingKind::DestroyedUpdate);
        assert_eq!((finding.blame, finding.also), (client(A, ClientBug::ReleasedWithOpenWrite), expected));
    }
}

/// The service grants *A* 9 s, and its library claims 10 s. *B* acquires at `taken`, and *A* writes at `written`.
fn overstated(taken: u64, written: u64) -> Story {
    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 1);
    let granted = Tenure { ttl_ns: Some(9_000 * MS), ..story.tenure(1, Some(op.op)) };
    story.record(1, Event::Grant(granted));
    let (ttl_ns, decided_by) = (Some(LEASE_MS * MS), Some(Decider::Client));
    story.acknowledge_grant(2, &Op { ttl_ns, decided_by, ..op }, LEASE_MS, Some(1));
    story.expires(9_001, 1);
    story.takes(taken, B, 2);
    story.writes(taken + 100, B, 2, (0, 1), &[2]);
    story.writes(written, A, 1, (0, 2), &[1]);
    story.releases(written + 100, A, 1);
    story
}

/// A's library reports a renewal that the service never saw.
fn renewed_without_the_service(decided_by: Decider) -> Story {
    let mut story = Story::held_by_a();
    let op = Op { decided_by: Some(decided_by), ..story.op(A, F::Renew, 1) };
    story.record(3_000, Event::Invoke(op.clone()));
    story.acknowledge_grant(4_000, &op, 3_000 + LEASE_MS, None);
    story
}

/// After such a renewal, the lease expires and B takes the lock.
fn unconfirmed_renewal(decided_by: Decider) -> Story {
    let mut story = renewed_without_the_service(decided_by);
    story.expires(10_001, 1);
    story.takes(10_100, B, 2);
    story.writes(10_200, B, 2, (0, 1), &[2]);
    story.writes(10_300, A, 1, (0, 2), &[1]);
    story.releases(10_400, A, 1);
    story
}

#[test]
fn a_library_that_concludes_a_renewal_without_the_service_overstates_its_lease() {
    for kind in [FindingKind::Overlap, FindingKind::DestroyedUpdate] {
        let expected = client(A, ClientBug::OverstatedLease);
        assert_eq!(first(&unconfirmed_renewal(Decider::Client), kind).blame, expected, "{kind:?}");
        assert_ne!(first(&unconfirmed_renewal(Decider::Server), kind).blame, expected, "{kind:?}");
        // A lock that skips renewals can be correct, for as long as the server's clock is.
        let mut stepped = unconfirmed_renewal(Decider::Client);
        stepped.nemesis(5_000, Nemesis::ClockStep { node: SERVER, by_ns: 20_000_000_000 });
        assert_eq!(first(&stepped, kind).blame, Blame::Holder, "{kind:?}");
    }
}

#[test]
fn an_unconfirmed_renewal_is_no_clock_fault_if_a_waiter_takes_the_lock_over() {
    let mut story = renewed_without_the_service(Decider::Client);
    let takeover = story.start_takeover(10_100, EndCause::Extended);
    story.acknowledge_grant(10_102, &takeover, 10_100 + LEASE_MS, Some(2));
    story.ceases(12_000, A, 1);
    assert_eq!(first(&story, FindingKind::Overlap).blame, client(A, ClientBug::OverstatedLease));
}

#[test]
fn an_overstated_lease_explains_only_a_grant_within_the_claimed_period() {
    for (story, expected) in [
        (overstated(9_500, 9_800), ClientBug::OverstatedLease),
        (overstated(60_000, 300_000), ClientBug::NoCheck),
    ] {
        for kind in [FindingKind::Overlap, FindingKind::DestroyedUpdate] {
            let finding = first(&story, kind);
            assert_eq!((finding.blame, finding.also), (client(A, expected), vec![]), "{kind:?}");
        }
    }
}

#[test]
fn the_service_is_not_blamed_for_honouring_an_expiry_time_that_a_client_set() {
    for (sender, ttl_ms, expected) in [(C, 1, vec![]), (A, 1, vec![]), (C, LEASE_MS, vec![3])] {
        let mut story = Story::held_by_a();
        let renewal = story.invoke(1_000, sender, F::Renew, 3);
        let tenure = Tenure { ttl_ns: Some(ttl_ms * MS), by: by(&renewal), ..story.tenure(1, None) };
        story.record(1_001, Event::Renew(tenure));
        story.expires(1_002, 1);
        story.takes(2_000, B, 2);
        story.ceases(3_000, A, 1);
        let finding = first(&story, FindingKind::Overlap);
        assert_eq!(
            (finding.blame, also(&finding)),
            (client(sender, ClientBug::ExtendedAnothersTenure), expected)
        );
    }
}
