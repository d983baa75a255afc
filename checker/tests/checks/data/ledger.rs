//! Lost, destroyed, omitted and phantom debits, and cases that only resemble them.

use fencepost_checker::finding::{Blame, ClientBug, FindingKind, ResourceFault};
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

fn lost(story: &Story) -> u64 {
    story.analyse().counts.lost_debits
}

/// *A* applies debit 1, and a later read by *B* omits it.
fn denied() -> Story {
    let mut story = Story::debited_and_released_to(B);
    story.reads(110, B, 2, &[]);
    story
}

#[test]
fn a_debit_missing_from_the_last_response_is_lost() {
    let mut story = denied();
    assert_eq!(lost(&story), 1);
    let expected = (6, Blame::Resource(ResourceFault::LostWrite), None);
    assert_eq!(verdict(&story, FindingKind::LostDebit), expected);
    story.reads(120, B, 2, &[1]);
    assert_eq!(lost(&story), 0, "a later answer shows it again");
}

#[test]
fn a_write_that_keeps_an_omitted_debit_proves_it_exists() {
    let mut story = denied();
    assert_eq!(lost(&story), 1);
    story.writes(200, B, 2, (1, 2), &[1, 2]);
    assert_eq!(lost(&story), 0);
}

#[test]
fn a_concurrent_read_proves_nothing_about_a_debit() {
    let mut story = denied();
    let mut read = |t| {
        let op = story.invoke(t, B, F::Read, 2);
        story.applied(t + 1, &Sent::new(op), 1);
        lost(&story)
    };
    assert_eq!(read(120), 1, "it was denied before");
    let mut story = denied();
    story.reads(120, B, 2, &[1]);
    let op = story.invoke(130, B, F::Read, 2);
    story.applied(131, &Sent::new(op), 1);
    assert_eq!(lost(&story), 0, "it was shown before");
}

/// The read is invoked between the two debits, and returns the state before the first.
#[test]
fn a_read_can_omit_only_debits_that_preceded_its_invocation() {
    let mut story = Story::held_by_a();
    story.writes(10, A, 1, (0, 1), &[1]);
    let read = story.invoke(15, A, F::Read, 1);
    story.writes(20, A, 1, (1, 2), &[1, 2]);
    story.answers_read(30, &read, &[]);
    assert_eq!(lost(&story), 1);
}

#[test]
fn an_indeterminate_debit_may_be_omitted() {
    for (is_confirmed, expected) in [(false, 0), (true, 1)] {
        let mut story = Story::held_by_a();
        let write = story.sends(10, A, 1, 0, &[1]);
        story.applied(11, &write, 1);
        if is_confirmed {
            story.acknowledged(12, &write);
        }
        story.reads(110, A, 1, &[]);
        assert_eq!(lost(&story), expected);
    }
}

#[test]
fn an_unrequested_or_rejected_debit_cannot_be_lost() {
    for is_asked in [false, true] {
        let mut story = Story::held_by_a();
        if is_asked {
            let write = story.sends(10, A, 1, 0, &[1]);
            story.refused(11, &write, RefuseReason::StaleToken);
        }
        story.recovers(50, None, &[1]);
        story.reads(60, A, 1, &[1]);
        assert_eq!(story.analyse().counts.phantom_debits, 1, "while it is there");
        story.recovers(70, None, &[]);
        let counts = story.analyse().counts;
        assert_eq!((counts.lost_debits, counts.phantom_debits), (0, 0), "asked for: {is_asked}");
    }
}

/// *A*'s read, sent at 110 ms, returns version 0 although version 1 exists, and its last write is based on
/// that. The resource recovers from a crash with these debits.
fn reads_version_0(crash: Option<(u64, &[u64])>) -> (u8, Blame) {
    let mut story = Story::held_by_a();
    let write = story.sends(10, A, 1, 0, &[1]);
    story.applied(11, &write, 1);
    let read = story.invoke(110, A, F::Read, 1);
    story.answers_read(150, &read, &[]);
    if let Some((t, debits)) = crash {
        story.recovers(t, None, debits);
    }
    let version = crash.map_or(1, |(_, debits)| debits.len() as u64);
    story.writes(200, A, 1, (version, version + 1), &[3]);
    story.writes(220, A, 1, (0, version + 2), &[2]);
    let (rule, blame, _) = verdict(&story, FindingKind::DestroyedUpdate);
    (rule, blame)
}

#[test]
fn an_old_version_is_a_stale_read_unless_a_crash_restored_it() {
    let past = (6, Blame::Resource(ResourceFault::ShowedThePast));
    assert_eq!(reads_version_0(None), past);
    assert_eq!(reads_version_0(Some((50, &[1]))), past, "the crash was before, and took nothing");
    let old = bug(A, ClientBug::OldRead);
    assert_eq!(reads_version_0(Some((120, &[]))), (old.0, old.1));
}

#[test]
fn a_service_guarantee_covers_effects_before_its_last_instant() {
    // The service grants twice: to A until 10.001 s, to B until 11.001 s.
    for (t, rule) in [(10_999, 2), (11_000, 7)] {
        let mut story = Story::held_by_a();
        story.takes(1_000, B, 2);
        story.writes(10_500, A, 1, (0, 1), &[1]);
        story.writes(t, B, 2, (0, 2), &[2]);
        let (found, blame, _) = verdict(&story, FindingKind::DestroyedUpdate);
        assert_eq!(found, rule, "it takes effect a millisecond after {t} ms: {blame:?}");
    }
}

#[test]
fn a_finding_in_a_ledger_names_the_resource_and_the_debit() {
    let analysis = denied().analyse();
    let named: Vec<_> =
        analysis.findings.iter().map(|finding| (finding.kind, finding.resource, finding.debit)).collect();
    assert_eq!(named, [(FindingKind::LostDebit, Some(LEDGER), Some(DebitId(1)))]);
}

/// *A* charges invoice 77. *B* later reads it as uncharged, at this version of the ledger.
fn denied_charge(version: u64) -> Story {
    let mut story = Story::held_by_a();
    story.reads_invoice(10, A, 1, (0, 77), &[]);
    let charge = story.charges(20, A, 1, 1, 77);
    story.completes(21, &charge, 1);
    story.releases(30, A, 1);
    story.takes(100, B, 2);
    story.reads_invoice(110, B, 2, (version, 77), &[]);
    story
}

#[test]
fn an_omitted_charge_is_lost_unless_a_later_response_shows_it() {
    for version in [0, 1] {
        let mut story = denied_charge(version);
        let expected = (6, Blame::Resource(ResourceFault::LostWrite), None);
        assert_eq!(verdict(&story, FindingKind::LostDebit), expected, "denied in version {version}");
        story.reads_invoice(120, B, 2, (1, 88), &[]);
        assert_eq!(lost(&story), 1, "that is another invoice");
        story.reads_invoice(130, B, 2, (1, 77), &[1]);
        assert_eq!(lost(&story), 0);
    }
}

#[test]
fn a_client_is_not_blamed_for_repeating_a_charge_that_the_resource_omitted() {
    for version in [0, 1] {
        let mut story = denied_charge(version);
        let again = story.charges(120, B, 2, 2, 77);
        story.completes(121, &again, 2);
        let expected = (6, Blame::Resource(ResourceFault::ShowedThePast), None);
        assert_eq!(verdict(&story, FindingKind::DoubleDebit), expected, "denied in version {version}");
        assert_eq!(lost(&story), 0, "it is there twice");
    }
}

#[test]
fn a_debit_that_reappeared_is_not_lost_when_another_is_omitted() {
    let mut story = denied();
    story.writes(200, B, 2, (1, 2), &[1, 2]);
    story.reads(210, B, 2, &[1]);
    assert_eq!(lost(&story), 1, "only debit 2 is missing in the last answer");
}

#[test]
fn a_crash_loses_an_observed_debit_that_replaced_another() {
    // Debit 2 was never acknowledged, but it was read in the position of debit 1.
    let mut story = Story::held_by_a();
    story.writes(10, A, 1, (0, 1), &[1]);
    story.reads(20, A, 1, &[1]);
    story.recovers(30, None, &[]);
    let write = story.sends(40, A, 1, 0, &[2]);
    story.applied(41, &write, 1);
    story.reads(50, A, 1, &[2]);
    story.recovers(60, None, &[]);
    assert_eq!(lost(&story), 2);
}

#[test]
fn a_resent_write_may_have_taken_effect_with_its_first_attempt() {
    use fencepost_checker::linearizability::{Verdict, check};
    for (is_acknowledged, expected) in [(false, Verdict::Ok), (true, Verdict::Illegal)] {
        let mut story = Story::held_by_a();
        let write = story.sends(10, A, 1, 0, &[1]);
        story.applied(11, &write, 1);
        story.record(12, if is_acknowledged { Event::Ok(write.op) } else { Event::Info(write.op) });
        story.reads(20, B, 2, &[1]);
        story.writes(30, A, 1, (0, 2), &[1]);
        assert_eq!(check(&story.header, &story.entries()).ledger, expected);
    }
}

#[test]
fn a_version_from_before_a_recovery_does_not_show_that_a_later_write_was_seen() {
    let mut story = Story::held_by_a();
    story.writes(10, A, 1, (0, 1), &[1]);
    story.reads(20, A, 1, &[1]);
    let late = story.sends(30, A, 1, 1, &[1, 2]);
    story.recovers(100, None, &[]);
    story.expires_and_passes_to_b();
    story.reads(12_000, B, 2, &[]);
    story.writes(12_100, B, 2, (0, 1), &[3]);
    story.applied(13_000, &late, 2);
    assert_eq!(verdict(&story, FindingKind::LostDebit), holder(DELAY));
}
