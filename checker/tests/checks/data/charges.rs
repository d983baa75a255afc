//! Double charges and their blame.

use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

/// *A* applies debit 1 for invoice 77 and releases. *B* holds the lock from 100 ms.
fn charged() -> Story {
    let mut story = Story::held_by_a();
    let charge = story.charges(10, A, 1, 1, 77);
    story.completes(11, &charge, 1);
    story.releases(20, A, 1);
    story.takes(100, B, 2);
    story
}

#[test]
fn charging_an_invoice_seen_as_charged_is_a_client_bug() {
    // The client read the charge, or names a version that contains it.
    for (reads, base_version, expected) in
        [(true, None, ClientBug::ChargedAgain), (false, Some(1), ClientBug::ChargedAgain)]
    {
        let mut story = charged();
        if reads {
            story.reads(110, B, 2, &[1]);
        }
        let mut charge = story.op(B, F::Charge, 2);
        let value = Charge { base_version, debit: Debit { invoice: JobId(77), ..debit(2) } };
        charge.value = Some(Value::Charge(value));
        story.record(120, Event::Invoke(charge.clone()));
        let sent = Sent::new(charge);
        story.completes(121, &sent, 2);
        assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(B, expected), "{base_version:?}");
    }
}

#[test]
fn repeating_an_acknowledged_charge_is_not_a_retry() {
    for (reads, is_confirmed, expected) in [
        (false, true, ClientBug::DidNotRead),
        (true, true, ClientBug::ChargedAgain),
        (true, false, ClientBug::RetriedWithoutIdempotence),
    ] {
        let mut story = Story::held_by_a();
        let charge = story.charges(10, A, 1, 1, 77);
        story.applied(11, &charge, 1);
        if is_confirmed {
            story.acknowledged(12, &charge);
        }
        if reads {
            story.reads_invoice(20, A, 1, (1, 77), &[1]);
        }
        let again = story.charges(30, A, 1, 2, 77);
        story.applied(31, &again, 2);
        assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(A, expected));
    }
}

#[test]
fn attempts_at_one_job_are_retries_regardless_of_their_labels() {
    let mut story = Story::fenced(FenceMode::Idempotency);
    story.takes(0, A, 1);
    for (t, id) in [(10, 1), (600, 2)] {
        // A fresh key per attempt is not idempotent.
        let mut charge = story.charges(t, A, 1, id, 77);
        charge.op.idempotency_key = Some(id);
        story.applied(t + 1, &charge, id);
        story.record(t + 500, Event::Info(charge.op.clone()));
    }
    assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(A, ClientBug::RetriedWithoutIdempotence));
}

#[test]
fn a_key_for_each_attempt_does_not_name_the_invoice() {
    let mut story = Story::fenced(FenceMode::Idempotency);
    for (t, worker, hold) in [(0, A, 1), (1_000, B, 2)] {
        story.takes(t, worker, hold);
        let mut charge = story.charges(t + 10, worker, hold, hold, 77);
        charge.op.idempotency_key = Some(hold);
        story.completes(t + 11, &charge, hold);
        story.releases(t + 20, worker, hold);
    }
    assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(B, ClientBug::WrongKey));
}

#[test]
fn charging_without_a_read_is_a_client_bug() {
    let mut story = Story::new();
    for (t, worker, hold) in [(0, A, 1), (1_000, B, 2)] {
        story.takes(t, worker, hold);
        let charge = story.charges(t + 10, worker, hold, hold, 77);
        story.completes(t + 11, &charge, hold);
        story.releases(t + 20, worker, hold);
    }
    assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(B, ClientBug::DidNotRead));
}

#[test]
fn a_debit_applied_twice_is_a_double_debit() {
    let mut story = Story::held_by_a();
    let charge = story.charges(10, A, 1, 1, 77);
    story.applied(11, &charge, 1);
    story.completes(500, &charge, 2);
    assert_eq!(story.analyse().counts.double_debits, 1);
    assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(A, ClientBug::RetriedWithoutIdempotence));
}

#[test]
fn an_invoice_with_many_debits() {
    let mut story = Story::held_by_a();
    for n in 1..=4 {
        let debits: Vec<u64> = (1..=n).collect();
        let debit = Debit { invoice: JobId(77), ..debit(n) };
        let (base_version, balance, debits) = (Some(n - 1), balance(&debits), ids(&debits));
        let write = story.sends_record(100 * n, A, 1, Write { base_version, debit, balance, debits });
        story.applied(100 * n + 1, &write, n);
        assert_eq!(story.analyse().counts.double_debits, n - 1);
    }
}

#[test]
fn a_double_debit_is_found_when_it_is_written() {
    let mut story = Story::new();
    for (t, worker, hold, debits) in [(0, A, 1, &[1][..]), (100, B, 2, &[1, 2])] {
        story.takes(t, worker, hold);
        let debit = Debit { invoice: JobId(77), ..debit(hold) };
        let (base_version, balance, debits) = (Some(hold - 1), balance(debits), ids(debits));
        let write = story.sends_record(t + 10, worker, hold, Write { base_version, debit, balance, debits });
        story.completes(t + 11, &write, hold);
        story.releases(t + 20, worker, hold);
    }
    story.ceases(50_000, C, 9);
    let found = first(&story, FindingKind::DoubleDebit);
    assert_eq!((found.time_ns, found.older, found.newer), (111 * MS, Some(Hold(1)), Some(Hold(2))));
}

#[test]
fn a_charge_that_the_next_write_leaves_out_is_lost() {
    for (debits, lost) in [(&[1, 2][..], 0), (&[2][..], 1)] {
        let mut story = charged();
        story.writes(110, B, 2, (1, 2), debits);
        assert_eq!(story.analyse().counts.lost_debits, lost, "{debits:?}");
    }
}

#[test]
fn a_charge_and_the_write_after_it_leave_one_sum() {
    for (balance, phantoms) in [(980, 0), (990, 1)] {
        let mut story = charged();
        let write = Write { base_version: Some(1), debit: debit(2), balance, debits: ids(&[1, 2]) };
        let write = story.sends_record(110, B, 2, write);
        story.completes(111, &write, 2);
        assert_eq!(story.analyse().counts.phantom_debits, phantoms, "{balance}");
    }
}

#[test]
fn repeating_a_write_is_a_retry_even_if_another_worker_has_restored_its_debit() {
    let record = |id, debits: &[u64]| Write {
        base_version: None,
        debit: Debit { invoice: JobId(77), ..debit(id) },
        balance: balance(debits),
        debits: ids(debits),
    };
    let mut story = Story::held_by_a();
    let write = story.sends_record(10, A, 1, record(1, &[1]));
    story.applied(11, &write, 1);
    story.releases(20, A, 1);
    story.takes(100, B, 2);
    story.reads(110, B, 2, &[1]);
    story.writes(120, C, 9, (0, 2), &[2]);
    story.writes(130, B, 2, (1, 3), &[1, 3]);
    story.releases(140, B, 2);
    story.takes(200, A, 3);
    let read = story.invoke(210, A, F::Read, 3);
    let seen = Record { version: 3, balance: balance(&[1, 3]), debits: ids(&[1, 3]) };
    story.record(212, Event::Ok(Op { value: Some(Value::Record(seen.into())), ..read }));
    let again = story.sends_record(220, A, 3, record(4, &[1, 3, 4]));
    story.completes(221, &again, 4);
    assert_eq!(verdict(&story, FindingKind::DoubleDebit), bug(A, ClientBug::RetriedWithoutIdempotence));
}
