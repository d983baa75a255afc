//! Blame for two conflicting requests to one resource, and excuses for the late one.

use fencepost_checker::finding::{Blame, ClientBug, FindingKind, ResourceFault, ServiceFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

#[test]
fn dropping_an_observed_debit_is_a_wrong_record() {
    for reads in [true, false] {
        let mut story = Story::debited_and_released_to(B);
        if reads {
            story.reads(110, B, 2, &[1]);
        }
        story.writes(120, B, 2, (1, 2), &[2]);
        assert_eq!(verdict(&story, FindingKind::LostDebit), bug(B, ClientBug::WrongRecord));
    }
}

#[test]
fn overwriting_data_older_than_the_grant_implies_an_earlier_read() {
    // No read is recorded, but the overwritten debit, the client's own or another's, predates the grant.
    for worker in [B, A] {
        let mut story = Story::debited_and_released_to(worker);
        story.writes(120, worker, 2, (0, 2), &[2]);
        assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(worker, ClientBug::ReadBeforeLock));
    }
}

/// *A* abandons its grant with a write in flight, reacquires, and reads before that write arrives.
fn given_up_and_back() -> (Story, Sent) {
    let mut story = Story::held_by_a();
    let write = story.sends(9_000, A, 1, 0, &[1]);
    story.ceases(10_000, A, 1);
    story.expires(10_001, 1);
    story.takes(11_000, A, 2);
    story.reads(11_100, A, 2, &[]);
    (story, write)
}

#[test]
fn a_client_cannot_know_about_late_writes_under_an_abandoned_grant() {
    let (mut story, write) = given_up_and_back();
    story.applied(12_000, &write, 1);
    story.writes(13_000, A, 2, (0, 2), &[2]);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), holder(DELAY));
}

/// The first write arrives long after the client has reacquired and written.
#[test]
fn a_client_cannot_recall_writes_under_an_abandoned_grant() {
    for is_released in [true, false] {
        let (mut story, write) = given_up_and_back();
        story.writes(12_000, A, 2, (0, 1), &[2]);
        if is_released {
            story.releases(12_100, A, 2);
        }
        story.applied(13_000, &write, 2);
        assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), holder(DELAY), "released: {is_released}");
    }
}

#[test]
fn a_read_in_an_earlier_tenure_of_the_same_grant_predates_the_lock() {
    let mut story = Story::held_by_a();
    story.reads(10, A, 1, &[]);
    story.expires_and_passes_to_b();
    story.writes(11_100, B, 2, (0, 1), &[2]);
    story.releases(11_200, B, 2);
    // A's key is revived, and A never stopped believing.
    story.authority(12_000, 1, SERVER, true);
    story.checks(12_100, A, 1, true);
    story.writes(12_200, A, 1, (0, 2), &[1]);
    let found = first(&story, FindingKind::DestroyedUpdate);
    let wrong = client(A, ClientBug::WrongCheck);
    assert_eq!((found.rule, found.blame), (7, wrong), "its deadline is over");
    let renewal = story.invoke(12_010, A, F::Renew, 1);
    story.acknowledge_grant(12_012, &renewal, 22_010, None);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, ClientBug::ReadBeforeLock));
}

#[test]
fn two_writes_from_one_version_imply_that_the_first_was_not_awaited() {
    // The second write is acknowledged before the release, and applied after it.
    let mut story = Story::held_by_a();
    let first = story.sends(10, A, 1, 0, &[1]);
    let second = story.sends(12, A, 1, 0, &[2]);
    story.applied(15, &first, 1);
    story.acknowledged(16, &first);
    story.acknowledged(30, &second);
    story.releases(40, A, 1);
    story.applied(50, &second, 2);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, ClientBug::OldRead));
}

#[test]
fn a_request_without_a_recorded_invocation_is_not_in_flight() {
    // B acts under the grant that A released. Only the resource records this.
    for (is_sent, beside) in [(false, vec![7]), (true, vec![7, 8])] {
        let mut story = Story::held_by_a();
        let write = story.sends(15, B, 1, 0, &[1]);
        story.delays(15, &write.op, OTHER_SERVER);
        story.releases(20, A, 1);
        story.takes(100, C, 3);
        story.writes(120, C, 3, (0, 1), &[3]);
        story.applied(200, &write, 2);
        if !is_sent {
            story.forgets_sending(&write);
        }
        let found = first(&story, FindingKind::DestroyedUpdate);
        let wrong = client(B, ClientBug::WrongConclusion);
        assert_eq!((found.rule, found.blame, also(&found)), (4, wrong, beside), "sent: {is_sent}");
    }
}

#[test]
fn a_double_grant_excuses_both_clients_that_read_under_their_locks() {
    let mut story = Story::held_by_a();
    story.takes(5, B, 2);
    story.reads(10, B, 2, &[]);
    story.writes(20, A, 1, (0, 1), &[1]);
    story.writes(30, B, 2, (0, 2), &[2]);
    let found = first(&story, FindingKind::DestroyedUpdate);
    let twice = Blame::Service(ServiceFault::DoubleGrant);
    assert_eq!((found.rule, found.blame, also(&found)), (2, twice, vec![]));
}

#[test]
fn a_request_reapplied_after_the_release_is_not_a_client_bug() {
    let mut story = Story::held_by_a();
    let write = story.writes(10, A, 1, (0, 1), &[1]);
    story.releases(20, A, 1);
    story.takes(100, B, 2);
    story.writes(120, B, 2, (1, 2), &[1, 2]);
    story.applied(900, &write, 3);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), holder(DELAY));
}

#[test]
fn a_write_after_the_guarantee_ends_is_late_even_before_the_senders_deadline() {
    // The service's clock may run 20 % fast, so it guarantees 8 of the 10 s.
    let late = |lands: u64| {
        let mut story = Story::held_by_a();
        story.lock().clock_rate_bound_ppm = 200_000;
        let write = story.sends(7_900, A, 1, 0, &[1]);
        story.expires(8_001, 1);
        story.takes(8_010, B, 2);
        story.writes(8_100, B, 2, (0, 1), &[2]);
        story.completes(lands, &write, 2);
        verdict(&story, FindingKind::DestroyedUpdate)
    };
    assert_eq!(late(8_500), holder(DELAY));
}

#[test]
fn a_write_held_past_an_early_end_is_late_but_one_merely_in_flight_is_not() {
    for (is_held, beside) in [(true, vec![8]), (false, vec![])] {
        let mut story = Story::held_by_a();
        let write = story.sends(4_000, A, 1, 0, &[1]);
        if is_held {
            story.delays(4_000, &write.op, OTHER_SERVER);
        }
        story.ends(5_000, 1, EndCause::Forgotten, By::default());
        story.takes(5_100, B, 2);
        story.writes(5_200, B, 2, (0, 1), &[2]);
        story.completes(6_000, &write, 2);
        let found = first(&story, FindingKind::DestroyedUpdate);
        let forgot = early_end(EndCause::Forgotten);
        assert_eq!((found.blame, also(&found)), (forgot, beside), "held: {is_held}");
    }
}

/// The worker assumes a 20 s lease, but the service grants 10 s.
fn takes_for_20_s(story: &mut Story, t: u64, worker: WorkerId, hold: u64) {
    let op = story.start_acquire(t, worker, hold);
    story.acknowledge_grant(t + 2, &op, t + 20_000, Some(hold));
}

#[test]
fn a_release_does_not_affect_earlier_requests() {
    for gives_back in [false, true] {
        let mut story = Story::new();
        takes_for_20_s(&mut story, 0, A, 1);
        takes_for_20_s(&mut story, 11_000, B, 2);
        let write = story.sends(12_000, B, 2, 0, &[2]);
        story.writes(13_000, A, 1, (0, 1), &[1]);
        if gives_back {
            story.releases(16_000, A, 1);
        }
        story.applied(22_000, &write, 2);
        assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), holder(CLOCK), "{gives_back}");
    }
}

#[test]
fn a_write_of_an_earlier_tenure_is_late_in_the_next_one() {
    let mut story = Story::held_by_a();
    let write = story.sends(9_000, A, 1, 0, &[1]);
    story.delays(9_000, &write.op, OTHER_SERVER);
    story.expires_and_passes_to_b();
    story.writes(11_100, B, 2, (0, 1), &[2]);
    story.releases(11_200, B, 2);
    let op = story.start_acquire(12_000, A, 1);
    story.acknowledge_grant(12_002, &op, 22_000, None);
    story.completes(12_500, &write, 2);
    let found = first(&story, FindingKind::DestroyedUpdate);
    assert_eq!(
        (found.blame, also(&found)),
        (Blame::Holder, vec![]),
        "A read and wrote under its first tenure"
    );
}

#[test]
fn data_loss_in_the_resource_is_not_the_writers_bug() {
    let mut story = Story::held_by_a();
    story.writes(12_000, A, 1, (0, 1), &[1]);
    story.recovers(13_000, None, &[]);
    let found = first(&story, FindingKind::LostDebit);
    let lost = Blame::Resource(ResourceFault::LostWrite);
    assert_eq!((found.blame, also(&found)), (lost, vec![]), "A wrote after its deadline without a check");
}

#[test]
fn a_debit_applied_despite_rejection_is_always_a_phantom() {
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    let write = story.sends(12_000, A, 1, 0, &[1]);
    story.refused(12_001, &write, RefuseReason::StaleToken);
    story.applied(12_005, &write, 1);
    let found = first(&story, FindingKind::PhantomDebit);
    let made_up = Blame::Resource(ResourceFault::MadeUp);
    assert_eq!((found.blame, also(&found)), (made_up, vec![]));
}

#[test]
fn a_wrong_sum_is_blamed_on_the_recovery_or_on_its_first_writer() {
    let mut story = Story::held_by_a();
    let record = Record { version: 0, balance: 990, debits: vec![] };
    story.record(50, Event::Recover(Recover { resource: LEDGER, bar: None, record: record.into() }));
    let made_up = (6, Blame::Resource(ResourceFault::MadeUp), None);
    assert_eq!(verdict(&story, FindingKind::SumMismatch), made_up);

    let wrong = |debits: &[u64], balance| Write {
        base_version: Some(debits.len() as u64 - 1),
        debit: debit(debits.len() as u64),
        balance,
        debits: ids(debits),
    };
    let mut story = Story::held_by_a();
    let write = story.sends_record(10, A, 1, wrong(&[1], 995));
    story.completes(11, &write, 1);
    story.releases(20, A, 1);
    story.takes(100, B, 2);
    let write = story.sends_record(110, B, 2, wrong(&[1, 2], 985));
    story.completes(111, &write, 2);
    assert_eq!(verdict(&story, FindingKind::SumMismatch), bug(A, ClientBug::WrongRecord));
}

#[test]
fn restoring_a_debit_counts_as_writing_it_but_moving_it_does_not() {
    for (second, owner) in [(&[2][..], 3), (&[1, 2][..], 1)] {
        let mut story = Story::new();
        for (t, worker, hold, base, debits) in [
            (0, A, 1, 0, &[1][..]),
            (100, B, 2, 1, second),
            (200, C, 3, 2, &[2, 1, 3]),
            (300, A, 4, 3, &[2, 3, 4]),
        ] {
            story.takes(t, worker, hold);
            story.writes(t + 10, worker, hold, (base, base + 1), debits);
            story.releases(t + 20, worker, hold);
        }
        let lost = first(&story, FindingKind::LostDebit);
        assert_eq!(
            (lost.debit, lost.older, lost.newer),
            (Some(DebitId(1)), Some(Hold(owner)), Some(Hold(4)))
        );
    }
}

#[test]
fn a_debit_lost_in_a_crash_is_not_destroyed_by_the_next_write() {
    let mut story = Story::held_by_a();
    let write = story.sends(10, A, 1, 0, &[1]);
    story.applied(11, &write, 1);
    story.recovers(20, None, &[]);
    story.writes(30, A, 1, (0, 1), &[2]);
    assert_eq!(story.analyse().counts.destroyed_updates, 0);
}

#[test]
fn reads_are_remembered_for_each_resource() {
    let mut story = Story::new();
    story.header.resources.push(Resource {
        name: "other".into(),
        fence: FenceMode::Off,
        with_lock: false,
        balance: 0,
    });
    // A reads the ledger before it has the lock, and the other resource under it.
    story.reads(0, A, 1, &[]);
    story.takes(100, B, 2);
    story.writes(200, B, 2, (0, 1), &[2]);
    story.releases(300, B, 2);
    story.takes(400, A, 1);
    let other = Op { resource: Some(ResourceId(1)), ..story.op(A, F::Read, 1) };
    story.record(500, Event::Invoke(other.clone()));
    let record = Record { version: 0, balance: 0, debits: Vec::new() };
    story.record(501, Event::Ok(Op { value: Some(Value::Record(record.into())), ..other }));
    story.writes(600, A, 1, (0, 2), &[1]);
    assert_eq!(verdict(&story, FindingKind::DestroyedUpdate), bug(A, ClientBug::ReadBeforeLock));
}
