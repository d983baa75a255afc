//! Rules 1 to 4: histories that blame the service or an operation on another holder's tenure.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Assumption, Blame, ClientBug, FindingKind, ServiceFault, TokenFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

#[test]
fn rule_1_a_plain_delete_ends_another_holders_tenure() {
    // A overstays, B takes over, A deletes B's lock, and C acquires while B is still working.
    let mut story = Story::passed_to_b();
    let delete = story.start_delete(12_000, (A, 1), 2);
    story.record(12_002, Event::Ok(delete));
    story.takes(12_500, C, 3);
    story.releases(13_000, C, 3);
    story.releases(14_000, B, 2);

    let analysis = story.analyse();
    assert_eq!(analysis.pairs, [(Hold(1), Hold(2)), (Hold(2), Hold(3))]);
    let second = &analysis.findings[1];
    assert_eq!((second.rule, second.blame), (1, client(A, ClientBug::EndedAnothersTenure)));
    assert_eq!(second.also, [], "the service only executed the request");
}

#[test]
fn rule_1_spares_a_candidate_that_waited_out_the_lease_on_a_fast_clock() {
    // B takes the lock over 1 s early.
    let with_rates = |wall_ppm, monotonic_ppm| {
        let mut story = Story::held_by_a();
        story.nemesis(100, Nemesis::ClockRate { node: node_of(B), wall_ppm, monotonic_ppm });
        let op = story.start_takeover(8_999, EndCause::Extended);
        story.acknowledge_grant(9_001, &op, 18_999, Some(2));
        story.releases(9_500, A, 1);
        overlap(&story)
    };
    let takeover = (1, client(B, ClientBug::ExtendedAnothersTenure), None);
    assert_eq!(with_rates(0, 200_000), holder(Some(Assumption::ClockDoesNotJump)));
    assert_eq!(with_rates(0, 10_000), takeover, "the clock gained too little");
    assert_eq!(with_rates(200_000, 0), takeover, "a wall clock is unfit for timing a lease");
}

#[test]
fn rule_4_a_library_counts_its_lease_from_a_request_that_came_too_late() {
    let mut story = Story::new();
    let op = story.start_acquire(0, A, 1);
    story.expires_and_passes_to_b();
    let late = Op { sent_ns: Some(12_000 * MS), decided_by: Some(Decider::Client), ..op };
    story.acknowledge_grant(12_001, &late, 22_000, Some(1));
    story.releases(13_000, A, 1);
    story.releases(14_000, B, 2);
    assert_eq!(overlap(&story), (4, client(A, ClientBug::WrongConclusion), None));
}

#[test]
fn rule_1_an_extension_without_owner_check_takes_anothers_lock_for_its_own() {
    let mut story = Story::passed_to_b();
    let renewal = story.invoke(11_500, A, F::Renew, 1);
    story.record(11_501, Event::Renew(Tenure { by: by(&renewal), ..bare_tenure(2) }));
    story.acknowledge_grant(11_502, &renewal, 21_500, None);
    story.releases(12_000, A, 1);

    let analysis = story.analyse();
    let finding = only(&analysis, FindingKind::Overlap);
    assert_eq!((finding.rule, finding.blame), (1, client(A, ClientBug::ExtendedAnothersTenure)));
    // The server extended the key as requested. The owner check is the client's responsibility.
    assert!(finding.also.contains(&(4, client(A, ClientBug::WrongConclusion))));
}

#[test]
fn rule_1_a_lock_is_deleted_while_a_non_owner_believes() {
    let mut story = Story::new();
    // A concludes that it has the lock. B has it, until C deletes it.
    story.believes(0, A, 1);
    story.takes(100, B, 2);
    story.reads(110, A, 1, &[]);
    story.reads(120, B, 2, &[]);
    story.writes(500, A, 1, (0, 1), &[1]);
    let delete = story.start_delete(600, (C, 3), 2);
    story.record(602, Event::Ok(delete));
    story.writes(700, B, 2, (0, 2), &[2]);
    story.releases(800, B, 2);
    let analysis = story.analyse();
    let finding = only(&analysis, FindingKind::DestroyedUpdate);
    assert_eq!((finding.rule, finding.blame), (1, client(C, ClientBug::EndedAnothersTenure)));
}

#[test]
fn a_takeover_after_expiry_is_not_a_bug() {
    // A candidate judges the lease, and waits long enough: the holder overstayed.
    let mut story = Story::held_by_a();
    let takeover = story.start_takeover(11_000, EndCause::Deleted);
    story.acknowledge_grant(11_002, &takeover, 21_000, Some(2));
    story.releases(12_000, A, 1);
    assert_eq!(verdict(&story, FindingKind::Overlap), OVERSTAYED);
}

#[test]
fn rule_2_the_service_grants_twice() {
    let mut story = Story::held_by_a();
    story.takes(1_000, B, 2);
    story.releases(2_000, A, 1);
    let analysis = story.analyse();
    let judged = judged(&analysis, FindingKind::Overlap);
    assert_eq!(judged, (2, Blame::Service(ServiceFault::DoubleGrant), None));
    assert_eq!(analysis.counts.double_grants, 1);
}

#[test]
fn rule_2_covers_a_grant_that_a_delayed_release_ends_at_once() {
    // With a shared owner value, the release can be that of an earlier attempt.
    for released in [2, 3] {
        let mut story = Story::held_by_a();
        let release = story.invoke(500, B, F::Release, released);
        let acquire = story.invoke_acquire(900, B, 2);
        story.granted(1_000, &acquire);
        story.ends(1_000, 2, EndCause::Released, by(&release));
        story.acknowledge_grant(1_001, &acquire, LEASE_MS, Some(2));
        story.releases(2_000, A, 1);
        let judged = judged(&story.analyse(), FindingKind::Overlap);
        assert_eq!(judged, (2, Blame::Service(ServiceFault::DoubleGrant), None), "{released}");
    }
}

#[test]
fn rule_3_a_clock_step_ends_a_tenure_early() {
    let mut story = Story::held_by_a();
    story.ends(1_000, 1, EndCause::Clock, By::default());
    story.takes(1_100, B, 2);
    story.releases(2_000, A, 1);
    let judged = judged(&story.analyse(), FindingKind::Overlap);
    assert_eq!(judged, (3, early_end(EndCause::Clock), CLOCK));
}

#[test]
fn rule_3_spares_a_server_only_for_what_a_slow_client_miscounted() {
    // A asks for 10 s and is told `told_ms`. The server applies 8 s, and ends the lease at `ends_ms`.
    let blames_service = |ppm, told_ms: u64, ends_ms| {
        let mut story = Story::new();
        story.nemesis(0, Nemesis::ClockRate { node: node_of(A), wall_ppm: ppm, monotonic_ppm: ppm });
        let op = Op { ttl_ns: Some(10_000 * MS), ..story.op(A, F::Acquire, 1) };
        story.record(1_000, Event::Invoke(op.clone()));
        story
            .record(3_000, Event::Grant(Tenure { ttl_ns: Some(8_000 * MS), ..story.tenure(1, Some(op.op)) }));
        story.acknowledge_grant(3_001, &Op { ttl_ns: Some(told_ms * MS), ..op }, 3_000 + told_ms, Some(1));
        story.expires(ends_ms, 1);
        story.takes(ends_ms + 10, B, 2);
        story.releases(ends_ms + 100, A, 1);
        matches!(overlap(&story).1, Blame::Service(_))
    };
    assert!(!blames_service(-200_000, 8_300, 11_000));
    assert!(blames_service(-200_000, 8_300, 9_000), "the server broke its own lease");
    assert!(blames_service(-10_000, 8_300, 11_000), "the clock lost too little");
    assert!(blames_service(-900_000, 10_000, 11_000), "the server promised the whole lease");
}

#[test]
fn rule_3_a_failover_forgets_a_grant() {
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    story.reads(10, A, 1, &[]);
    story.ends(1_000, 1, EndCause::Forgotten, By::default());
    // The counter was forgotten as well: the token repeats.
    story.takes_with_token(1_100, B, 2, 1);
    story.reads(1_200, B, 2, &[]);
    let mut write = story.sends(1_300, B, 2, 0, &[2]);
    write.op.token = Some(1);
    story.completes(1_301, &write, 1);
    story.writes(1_400, A, 1, (0, 2), &[1]);
    story.releases(2_000, A, 1);

    let analysis = story.analyse();
    let forgot = early_end(EndCause::Forgotten);
    let overlap = judged(&analysis, FindingKind::Overlap);
    assert_eq!(overlap, (3, forgot, Some(Assumption::DurableGrant)));
    let destroyed = only(&analysis, FindingKind::DestroyedUpdate);
    assert_eq!((destroyed.rule, destroyed.blame), (3, forgot));
    assert_eq!(destroyed.also, [(5, Blame::Token(TokenFault::Repeated))]);
    assert_eq!(only(&analysis, FindingKind::Overlap).also, []);
    assert_eq!(analysis.counts.token_faults, 1);
    assert_eq!(analysis.counts.stale_undetectable, 1);
}

/// *A*'s tenure ends at 1 s by a step of the service's clock, *B* books a debit, and *A* writes over it well
/// within its own deadline.
fn clock_step_at_the_service() -> Story {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    story.ends(1_000, 1, EndCause::Clock, By::default());
    story.takes(1_100, B, 2);
    story.reads(1_200, B, 2, &[]);
    story.writes(1_300, B, 2, (0, 1), &[2]);
    story.writes(2_000, A, 1, (0, 2), &[1]);
    story.releases(2_100, A, 1);
    story
}

#[test]
fn rule_3_alone_for_a_holder_that_is_in_time_by_its_own_clock() {
    let analysis = clock_step_at_the_service().analyse();
    let early = early_end(EndCause::Clock);
    for kind in HARM {
        let finding = only(&analysis, kind);
        assert_eq!((finding.rule, finding.blame, &finding.also[..]), (3, early, &[][..]), "{kind:?}");
    }
    assert!(!analysis.blame.holder);
}

#[test]
fn rule_3_alone_for_a_holder_paused_within_its_lease() {
    let node = node_of(A);
    let stop = |story: &mut Story| story.pause_between(900, 1_900, A);
    let step = |story: &mut Story| story.nemesis(500, Nemesis::ClockStep { node, by_ns: -1 });
    for inject in [&stop as &dyn Fn(&mut Story), &step] {
        let mut story = clock_step_at_the_service();
        inject(&mut story);
        let analysis = story.analyse();
        for kind in HARM {
            let finding = only(&analysis, kind);
            assert_eq!((finding.rule, &finding.also[..]), (3, &[][..]), "it needs no excuse: {kind:?}");
        }
    }
}

#[test]
fn rule_3_alone_for_a_write_in_flight_when_the_tenure_was_cut_short() {
    let mut story = Story::held_by_a();
    let write = story.sends(999, A, 1, 0, &[1]);
    story.ends(1_000, 1, EndCause::Forgotten, By::default());
    story.takes(1_001, B, 2);
    story.writes(1_003, B, 2, (0, 1), &[2]);
    story.completes(1_010, &write, 2);
    story.releases(1_100, A, 1);
    let analysis = story.analyse();
    let finding = only(&analysis, FindingKind::DestroyedUpdate);
    let forgot = early_end(EndCause::Forgotten);
    assert_eq!((finding.rule, finding.blame, &finding.also[..]), (3, forgot, &[][..]));
}

#[test]
fn rule_3_a_promised_delay_is_not_kept() {
    let mut story = Story::held_by_a();
    story.lock().lock_delay_ns = 15_000 * MS;
    story.expires(10_001, 1);
    story.takes(20_000, B, 2);
    story.releases(21_000, A, 1);
    assert_eq!(verdict(&story, FindingKind::Overlap), (3, Blame::Service(ServiceFault::BrokenDelay), None));
}

#[test]
fn rule_4_a_library_concludes_what_is_not_true() {
    for (decider, blame) in [
        (Decider::Client, client(A, ClientBug::WrongConclusion)),
        (Decider::Server, Blame::Service(ServiceFault::FalseOk)),
    ] {
        let mut story = Story::new();
        story.takes(0, B, 2);
        let op = story.invoke_acquire(1_000, A, 1);
        story.record(1_002, Event::Ok(Op { decided_by: Some(decider), ..op }));
        story.ceases(2_000, A, 1);
        let analysis = story.analyse();
        let finding = only(&analysis, FindingKind::Overlap);
        assert_eq!((finding.older, finding.newer), (Some(Hold(2)), Some(Hold(1))));
        assert_eq!((finding.rule, finding.blame), (4, blame));
    }
}

/// The first request is granted but its response is lost. The client retries with a new grant ID.
#[test]
fn an_unacknowledged_lease_does_not_shorten_the_next_one() {
    let mut story = Story::new();
    let first = story.start_acquire(0, A, 1);
    story.expires(10_001, 1);
    let again = Op { hold: Some(Hold(2)), ..first };
    story.granted(10_100, &again);
    story.acknowledge_grant(10_101, &again, 20_100, Some(2));
    story.ends(10_110, 2, EndCause::Forgotten, By::default());
    story.takes(11_000, B, 3);
    story.ceases(12_000, A, 2);
    assert_eq!(overlap(&story), (3, early_end(EndCause::Forgotten), Some(Assumption::DurableGrant)));
    assert_eq!(story.analyse().contract.tenure, Line::Broken);
}

#[test]
fn belief_without_a_grant_is_a_wrong_conclusion() {
    let mut story = Story::held_by_a();
    story.believes(500, B, 2);
    story.releases(1_000, A, 1);
    let wrong = client(B, ClientBug::WrongConclusion);
    assert_eq!(overlap(&story), (4, wrong, None));
    assert_eq!(story.analyse().contract.truth, Line::Broken);
}

#[test]
fn two_workers_under_one_hold_are_two_holders() {
    let mut story = Story::held_by_a();
    story.believes(500, B, 1);
    story.ceases(1_000, B, 1);
    let analysis = story.analyse();
    assert_eq!(analysis.contract.truth, Line::Broken, "the grant is A's");
    assert_eq!((analysis.counts.double_holders, analysis.times.max_holders), (1, 2));
    assert_eq!(analysis.times.double_holder_ns, 500 * MS);
    let wrong = client(B, ClientBug::WrongConclusion);
    assert_eq!(overlap(&story), (4, wrong, None));
    // B's end is not A's.
    story.reads(2_000, A, 1, &[]);
    story.writes(2_100, A, 1, (0, 1), &[1]);
    assert_eq!(story.analyse().findings_total, 1);
}

#[test]
fn a_correct_conclusion_after_an_indeterminate_acquire_makes_a_holder() {
    let mut story = Story::new();
    let op = story.start_acquire(0, A, 1);
    story.record(500, Event::Info(op));
    story.believes(600, A, 1);
    story.releases(700, A, 1);
    let analysis = story.analyse();
    assert!(analysis.findings.is_empty());
    assert_eq!(analysis.contract.truth, Line::Kept);
}

#[test]
fn a_late_report_is_false_only_if_the_tenure_has_ended() {
    for (expires, truth) in [(4_000, Line::Broken), (10_001, Line::Kept)] {
        let mut story = Story::new();
        let op = story.start_acquire(0, A, 1);
        story.expires(expires, 1);
        story.acknowledge_grant(5_000, &Op { decided_by: Some(Decider::Client), ..op }, 3_000, Some(1));
        assert_eq!(story.analyse().contract.truth, truth);
    }
}

/// A's abandoned attempt is granted late, and its renewal then extends that instead of the grant that it uses.
#[test]
fn rule_4_a_renewal_of_an_abandoned_attempt_is_the_services_fault_only_at_another_server() {
    for (server, blame) in
        [(NodeId(4), Blame::Service(ServiceFault::FalseOk)), (SERVER, client(A, ClientBug::WrongConclusion))]
    {
        let mut story = Story::new();
        let acquire = story.takes(0, A, 1);
        story.expires(10_001, 1);
        story.record(10_002, Event::Grant(Tenure { server, ..story.tenure(9, Some(acquire.op)) }));
        let renewal = story.invoke(10_003, A, F::Renew, 1);
        story.record(10_004, Event::Renew(Tenure { server, by: by(&renewal), ..story.tenure(9, None) }));
        story.acknowledge_grant(10_005, &renewal, 20_003, None);
        story.takes(11_000, B, 10);
        story.releases(12_000, A, 1);
        assert_eq!(overlap(&story), (4, blame, None));
    }
}

#[test]
fn rule_3_a_quorum_that_has_already_lost_a_vote_forms_during_anothers_tenure() {
    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 2);
    story.takes(100, B, 1);
    story.granted(200, &op);
    story.ends(200, 2, EndCause::Forgotten, By::default());
    story.acknowledge_grant(201, &Op { decided_by: Some(Decider::Client), ..op }, 10_000, Some(2));
    story.releases(1_000, B, 1);
    story.ceases(2_000, A, 2);
    assert_eq!(overlap(&story), (3, early_end(EndCause::Forgotten), Some(Assumption::DurableGrant)));
}
