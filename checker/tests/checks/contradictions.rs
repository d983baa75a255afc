//! Contradictory histories with their conflicting entries, and similar histories that are consistent.

use fencepost_checker::Contradiction;
use fencepost_checker::contradiction::{Answer, Conflict};
use fencepost_checker::history::*;
use fencepost_checker::jsonl;

use crate::story::*;

fn found(story: &Story) -> Contradiction {
    story.judge().map(drop).expect_err("it contradicts itself")
}

/// Returns the indices of the earlier and later entries, and their conflict.
fn said(story: &Story) -> (Option<u64>, Option<u64>, Conflict) {
    let Contradiction { earlier, later, conflict } = found(story);
    (earlier.map(|place| place.index), later.map(|place| place.index), conflict)
}

fn passes(story: &Story) {
    if let Err(contradiction) = story.judge() {
        panic!("{contradiction}");
    }
}

fn ok(token: Option<u64>) -> Answer {
    Answer::Ok { token }
}

#[test]
fn a_completion_before_its_invocation() {
    let mut story = Story::new();
    let op = story.op(A, F::Read, 1);
    story.record(10, Event::Ok(op.clone()));
    let never = Conflict::NeverAsked { op: op.op, answer: ok(None) };
    assert_eq!(said(&story), (None, Some(0), never));
    story.record(20, Event::Invoke(op));
    assert_eq!(said(&story), (None, Some(0), never));
}

#[test]
fn two_completions_of_one_invocation() {
    let mut story = Story::new();
    let op = story.start_acquire(0, A, 1);
    story.acknowledge_grant(2, &op, LEASE_MS, Some(1));
    story.record(5, Event::Fail(op.clone()));
    let conflict = Conflict::AnsweredTwice { op: op.op, before: ok(Some(1)), now: Answer::Fail };
    assert_eq!(said(&story), (Some(2), Some(3), conflict));
    assert_eq!(
        found(&story).to_string(),
        "entry 3 completes operation 1 with fail, but entry 2 completed it with ok and token 1"
    );
}

#[test]
fn resolved_and_repeated_outcomes_are_consistent() {
    let mut story = Story::held_by_a();
    let write = story.sends(10, A, 1, 0, &[1]);
    story.record(500, Event::Info(write.op.clone()));
    story.applied(600, &write, 1);
    story.acknowledged(601, &write);
    story.acknowledged(602, &write);
    passes(&story);
}

#[test]
fn an_operation_number_that_is_used_twice() {
    let mut story = Story::new();
    let first = story.invoke_acquire(0, A, 1);
    let second = Op { hold: Some(Hold(2)), ..first.clone() };
    for is_answered in [false, true] {
        if is_answered {
            story.record(2, Event::Fail(first.clone()));
        } else {
            story.record(5, Event::Invoke(second.clone()));
        }
        let twice = Conflict::AskedTwice { op: first.op };
        assert_eq!(said(&story), (Some(0), Some(1 + u64::from(is_answered)), twice));
    }
}

#[test]
fn a_completion_that_differs_from_its_invocation() {
    type Edit = (fn(&mut Op), fn(Op) -> Conflict);
    let edits: [Edit; 4] = [
        (|op| op.worker = B, |op| Conflict::OtherWorker { op: op.op, asked: A, here: B }),
        (
            |op| op.f = F::Release,
            |op| Conflict::OtherFunction { op: op.op, asked: F::Renew, here: F::Release },
        ),
        (
            |op| op.lock = Some(LockId(1)),
            |op| Conflict::OtherLock { op: op.op, asked: LOCK, here: LockId(1) },
        ),
        (
            |op| op.resource = Some(ResourceId(1)),
            |op| Conflict::OtherResource { op: op.op, asked: LEDGER, here: ResourceId(1) },
        ),
    ];
    for (edit, conflict) in edits {
        let mut story = Story::new();
        let mut op = story.op(A, F::Renew, 1);
        op.resource = Some(LEDGER);
        story.record(0, Event::Invoke(op.clone()));
        let conflict = conflict(op.clone());
        edit(&mut op);
        story.record(5, Event::Fail(op));
        assert_eq!(said(&story), (Some(0), Some(1), conflict));
    }
}

#[test]
fn an_effect_before_its_invocation() {
    let mut story = Story::held_by_a();
    let write = story.sends(20, A, 1, 0, &[1]);
    story.applied(10, &write, 1);
    let early = Conflict::EffectBeforeQuestion { op: write.op.op };
    assert_eq!(said(&story), (Some(3), Some(4), early));

    let mut story = Story::new();
    let acquire = story.invoke_acquire(20, A, 1);
    story.granted(10, &acquire);
    let early = Conflict::EffectBeforeQuestion { op: acquire.op };
    assert_eq!(said(&story), (Some(0), Some(1), early));
}

#[test]
fn an_effect_without_an_invocation_is_a_fault_or_a_missing_record() {
    let mut story = Story::held_by_a();
    let mut write = story.sends(20, A, 1, 0, &[1]);
    write.op.op = OpId(99);
    story.applied(21, &write, 1);
    passes(&story);
}

#[test]
fn a_resource_that_attributes_a_request_to_another_worker() {
    let mut story = Story::held_by_a();
    let mut write = story.sends(20, A, 1, 0, &[1]);
    write.op.worker = B;
    story.applied(21, &write, 1);
    let other = Conflict::OtherWorker { op: write.op.op, asked: A, here: B };
    assert_eq!(said(&story), (Some(3), Some(4), other));
    let mut story = Story::held_by_a();
    let mut write = story.sends(20, A, 1, 0, &[1]);
    write.op.f = F::Charge;
    story.refused(21, &write, RefuseReason::StaleToken);
    let other = Conflict::OtherFunction { op: write.op.op, asked: F::Write, here: F::Charge };
    assert_eq!(said(&story), (Some(3), Some(4), other));
}

#[test]
fn an_end_without_a_grant() {
    let mut story = Story::held_by_a();
    story.expires(10_001, 2);
    let (hold, server) = (Hold(2), SERVER);
    assert_eq!(said(&story), (None, Some(3), Conflict::EndWithoutGrant { hold, server }));
    assert_eq!(
        found(&story).to_string(),
        "entry 3 ends hold 2 at node 0, but no earlier entry grants it there"
    );

    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 1);
    story.granted_by(1, &op, OTHER_SERVER);
    story.expires(10_001, 1);
    let (hold, server) = (Hold(1), SERVER);
    assert_eq!(said(&story), (None, Some(2), Conflict::EndWithoutGrant { hold, server }));
}

#[test]
fn an_end_at_any_server_that_had_the_grant_is_consistent() {
    let mut story = Story::held_by_a();
    story.authority(1_000, 1, OTHER_SERVER, true);
    let end = |server, cause| Event::End(End { server, lock: LOCK, hold: Hold(1), cause, by: By::default() });
    story.record(2_000, end(SERVER, EndCause::Forgotten));
    story.record(3_000, end(OTHER_SERVER, EndCause::Expired));
    // The end is recorded again, and by a server of the same service that never had the grant.
    story.record(3_001, end(OTHER_SERVER, EndCause::Expired));
    story.record(4_000, end(node_of(C), EndCause::Forgotten));
    passes(&story);
}

#[test]
fn a_renewal_without_a_grant() {
    let mut story = Story::new();
    story.start_renewal(0, A, 1);
    assert_eq!(said(&story), (None, Some(1), Conflict::RenewalWithoutGrant { hold: Hold(1) }));
}

#[test]
fn a_revival_without_an_end() {
    let conflict = Conflict::RevivalWithoutEnd { hold: Hold(1), server: SERVER };
    let mut story = Story::held_by_a();
    story.record(5, Event::Revive(bare_tenure(1)));
    assert_eq!(said(&story), (Some(1), Some(3), conflict));

    let mut story = Story::new();
    story.record(5, Event::Revive(bare_tenure(1)));
    assert_eq!(said(&story), (None, Some(0), conflict));

    let mut story = Story::held_by_a();
    story.expires(10_001, 1);
    story.record(10_005, Event::Revive(bare_tenure(1)));
    passes(&story);
}

#[test]
fn a_grant_of_two_locks() {
    let mut story = Story::new();
    let mut second = story.lock().clone();
    second.name = "second".into();
    story.header.locks.push(second);
    story.takes(0, A, 1);
    story.record(10, Event::Grant(Tenure { lock: LockId(1), ..bare_tenure(1) }));
    let conflict = Conflict::TwoLocks { hold: Hold(1), before: LOCK, now: LockId(1) };
    assert_eq!(said(&story), (Some(1), Some(3), conflict));
}

#[test]
fn a_token_that_differs_from_the_grants() {
    let mut story = Story::new();
    let op = story.start_acquire(0, A, 1);
    story.acknowledge_grant(2, &op, LEASE_MS, Some(7));
    let conflict = Conflict::OtherToken { hold: Hold(1), granted: 1, told: 7 };
    assert_eq!(said(&story), (Some(1), Some(2), conflict));
    // A token from a separate source may differ.
    story.lock().tokens = TokenOrigin::Apart;
    passes(&story);
}

#[test]
fn a_token_from_any_of_several_servers_is_consistent() {
    let mut story = Story::new();
    let op = story.start_acquire(0, A, 1);
    story.record(1, Event::Grant(Tenure { server: OTHER_SERVER, token: Some(5), ..bare_tenure(1) }));
    story.acknowledge_grant(2, &op, LEASE_MS, Some(5));
    passes(&story);
}

#[test]
fn two_values_of_one_version() {
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    story.writes(200, A, 1, (0, 1), &[2]);
    let conflict = Conflict::TwoValues { resource: LEDGER, version: 1 };
    assert_eq!(said(&story), (Some(4), Some(7), conflict));

    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    story.reads(200, A, 1, &[2]);
    assert_eq!(said(&story), (Some(4), Some(8), conflict));
}

#[test]
fn a_decreasing_version() {
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 7), &[1]);
    story.writes(200, A, 1, (0, 6), &[1, 2]);
    let conflict = Conflict::VersionGoesBack { resource: LEDGER, before: 7, now: 6 };
    assert_eq!(said(&story), (Some(4), Some(7), conflict));
}

#[test]
fn a_resource_that_lost_data_may_reuse_versions() {
    // The resource records the loss.
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    story.recovers(150, None, &[]);
    story.writes(200, A, 1, (0, 1), &[2]);
    passes(&story);
    // A read reveals the loss.
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    story.reads(150, A, 1, &[]);
    story.writes(200, A, 1, (0, 1), &[2]);
    passes(&story);
    // A read reveals that an invoice is no longer charged.
    let mut story = Story::held_by_a();
    for (t, id) in [(100, 1), (200, 2)] {
        story.reads_invoice(t, A, 1, (0, 77), &[]);
        let charge = story.charges(t + 10, A, 1, id, 77);
        story.completes(t + 11, &charge, 1);
    }
    passes(&story);
}

#[test]
fn a_delayed_read_response_shows_an_older_version() {
    let mut story = Story::held_by_a();
    let read = story.invoke(50, B, F::Read, 2);
    story.writes(100, A, 1, (0, 1), &[1]);
    story.answers_read(150, &read, &[]);
    story.writes(200, A, 1, (0, 1), &[2]);
    let conflict = Conflict::TwoValues { resource: LEDGER, version: 1 };
    assert_eq!(said(&story).2, conflict, "that read was no sign of a loss");
}

#[test]
fn a_lease_of_zero_duration() {
    let mut story = Story::new();
    story.lock().ttl_ns = 0;
    assert_eq!(said(&story), (None, None, Conflict::NoLease));
    let message = "the header has a lease of 0 ns: a lease must be longer than zero";
    assert_eq!(found(&story).to_string(), message);
    // Without a service there are no leases.
    story.lock().service = false;
    passes(&story);

    for step in 0..3 {
        let mut story = Story::new();
        let op = story.op(A, F::Acquire, 1);
        let none = |index| (index == step).then_some(0);
        story.record(0, Event::Invoke(Op { ttl_ns: none(0), ..op.clone() }));
        story.record(1, Event::Grant(Tenure { ttl_ns: none(1), ..bare_tenure(1) }));
        story.record(2, Event::Ok(Op { ttl_ns: none(2), ..op }));
        assert_eq!(said(&story), (None, Some(step), Conflict::NoLease));
    }
}

#[test]
fn entries_that_are_not_in_order() {
    let story = Story::held_by_a();
    let mut entries = story.entries();
    entries.swap(1, 2);
    let contradiction = fencepost_checker::analyse(&story.header, &entries).unwrap_err();
    assert_eq!(contradiction.to_string(), "entry 1 follows entry 2, but is out of order");
}

#[test]
fn duplicate_fault_records_are_consistent() {
    let mut story = Story::new();
    let (node, from, to) = (node_of(A), SERVER, node_of(A));
    for fault in [
        Nemesis::Resume { node },
        Nemesis::Restart { node },
        Nemesis::Heal { from, to },
        Nemesis::DeliverMessage { from, to, op: Some(OpId(9)) },
        Nemesis::Kill { node },
        Nemesis::Kill { node },
    ] {
        story.nemesis(1, fault);
    }
    passes(&story);
}

#[test]
fn acting_under_another_workers_grant_is_consistent() {
    let mut story = Story::held_by_a();
    story.believes(10, B, 1);
    story.checks(11, B, 1, true);
    story.writes(20, B, 1, (0, 1), &[1]);
    story.learns(30, C, 1);
    story.ceases(31, B, 7);
    passes(&story);
}

#[test]
fn evicted_records_cause_no_false_contradiction() {
    let mut story = Story::new();
    story.takes(0, A, 0);
    story.expires(5, 0);
    let late = story.invoke(6, A, F::Read, 0);
    story.record(7, Event::Ok(late.clone()));
    for n in 1..5_000 {
        story.takes(10 * n, A, n);
        story.releases(10 * n + 5, A, n);
    }
    story.record(60_000, Event::Ok(late));
    story.expires(60_001, 0);
    story.record(60_002, Event::Revive(bare_tenure(0)));
    passes(&story);
    // New IDs are still recognised as new.
    story.expires(60_003, 9_999);
    assert!(matches!(said(&story).2, Conflict::EndWithoutGrant { hold: Hold(9_999), .. }));
}

#[test]
fn messages_include_line_numbers_if_available() {
    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 1);
    story.record(5, Event::Invoke(op));
    let mut text = Vec::new();
    jsonl::write(&story.header, &story.entries(), &mut text).unwrap();
    let text = String::from_utf8(text).unwrap().replacen('\n', "\n\n", 1);
    let error = jsonl::analyse(text.as_bytes()).unwrap_err().to_string();
    let expected = "entry 1 (line 4) invokes operation 1, but entry 0 (line 3) already did: \
                    operation IDs must be unique";
    assert_eq!(error, expected);
}
