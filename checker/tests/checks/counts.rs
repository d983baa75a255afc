//! The counts and durations of an analysis.

use fencepost_checker::analysis::Window;
use fencepost_checker::finding::{Blame, FindingKind, ResourceFault};
use fencepost_checker::history::*;

use crate::story::*;

#[test]
fn a_clean_history_has_no_anomalies() {
    let mut story = Story::fenced(FenceMode::Token);
    story.takes(0, A, 1);
    story.reads(10, A, 1, &[]);
    story.writes(20, A, 1, (0, 1), &[1]);
    story.releases(30, A, 1);
    story.takes(100, B, 2);
    story.reads(110, B, 2, &[1]);
    story.writes(120, B, 2, (1, 2), &[1, 2]);
    story.releases(130, B, 2);
    let analysis = story.analyse();
    assert!(analysis.findings.is_empty() && analysis.blame.is_empty() && analysis.assumptions.is_empty());
    let counts = analysis.counts;
    assert_eq!((counts.operations, counts.grants, counts.writes_applied), (8, 2, 2));
    assert_eq!((counts.lost_debits, counts.phantom_debits, counts.double_debits), (0, 0, 0));
    assert_eq!(analysis.acquire_ns, [2 * MS, 2 * MS]);
    assert_eq!(analysis.times.round_trip_ns, 2 * MS);
    assert_eq!(analysis.times.max_holders, 1);
    assert_eq!(analysis.times.ghost_owner_ns, 4 * MS, "grant to reply, release to end, twice");
    assert_eq!(analysis.times.ghost_owner_over_ns, 0);
}

#[test]
fn a_stale_write_loses_a_debit() {
    let mut story = Story::new();
    story.late_write();
    let analysis = story.analyse();
    let counts = analysis.counts;
    assert_eq!((counts.double_holders, counts.double_holders_dormant), (1, 0));
    assert_eq!((counts.stale_accepted, counts.stale_rejected, counts.stale_undetectable), (1, 0, 0));
    assert_eq!((counts.destroyed_updates, counts.lost_debits), (1, 1));
    let window = Window { lock: LOCK, from_ns: 11_002 * MS, to_ns: 12_300 * MS, holders: 2 };
    assert_eq!(analysis.windows, [window]);
    assert_eq!(analysis.pairs, [(Hold(1), Hold(2))]);
    let times = analysis.times;
    assert_eq!((times.double_holder_ns, times.max_holders), (1_298 * MS, 2));
    assert_eq!(times.stale_belief_ns, (13_100 - 10_001) * MS);
}

#[test]
fn an_overlap_shorter_than_a_round_trip_is_shown() {
    let mut story = Story::held_by_a();
    story.reads(100, A, 1, &[]);
    story.expires_and_passes_to_b();
    let mut longer = story.clone();
    story.ceases(11_003, A, 1);
    let counts = story.analyse().counts;
    assert_eq!((counts.double_holders, counts.double_holders_short), (1, 1));
    longer.ceases(11_004, A, 1);
    assert_eq!(longer.analyse().counts.double_holders_short, 0, "as long as a round trip");
}

#[test]
fn a_zero_length_overlap_does_not_count() {
    let mut story = Story::passed_to_b();
    story.ceases(11_002, A, 1);
    let analysis = story.analyse();
    assert_eq!(analysis.counts.double_holders, 0);
    assert!(analysis.windows.is_empty() && analysis.pairs.is_empty() && analysis.findings.is_empty());
}

#[test]
fn a_zero_length_double_grant_does_not_count() {
    let mut story = Story::held_by_a();
    let op = story.invoke_acquire(9_000, B, 2);
    story.granted(10_001, &op);
    story.expires(10_001, 1);
    let analysis = story.analyse();
    assert_eq!((analysis.counts.double_grants, analysis.times.double_grant_ns), (0, 0));
    assert_eq!(analysis.contract.exclusion, fencepost_checker::analysis::Line::Kept);
}

#[test]
fn belief_ends_when_the_release_is_invoked() {
    let mut story = Story::held_by_a();
    let release = story.invoke(100, A, F::Release, 1);
    story.ends(101, 1, EndCause::Released, by(&release));
    story.takes(102, B, 2);
    story.record(500, Event::Ok(release));
    assert_eq!(story.analyse().counts.double_holders, 0);
}

#[test]
fn belief_ends_with_its_machine_and_may_come_back() {
    let mut story = Story::held_by_a();
    story.reads(100, A, 1, &[]);
    story.nemesis(1_000, Nemesis::Kill { node: node_of(A) });
    story.takes(11_000, B, 2);
    story.expires(10_001, 1);
    story.believes(12_000, A, 1);
    story.nemesis(13_000, Nemesis::PowerOff { node: node_of(A) });
    let analysis = story.analyse();
    let window = Window { lock: LOCK, from_ns: 12_000 * MS, to_ns: 13_000 * MS, holders: 2 };
    assert_eq!(analysis.windows, [window]);
    assert_eq!(analysis.times.ghost_owner_over_ns, 9_001 * MS);
    assert_eq!(analysis.times.stale_belief_ns, 1_000 * MS);
}

#[test]
fn a_refused_write_is_stale_or_a_conflict() {
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    story.takes(11_000, B, 2);
    story.expires(10_001, 1);
    for (t, worker, hold) in [(12_000, A, 1), (12_100, B, 2)] {
        let write = story.sends(t, worker, hold, 0, &[hold]);
        story.refused(t + 1, &write, RefuseReason::StaleToken);
    }
    let read = Op { token: Some(1), ..story.op(A, F::Read, 1) };
    story.record(12_200, Event::Invoke(read.clone()));
    story.refused(12_201, &Sent::new(read), RefuseReason::StaleToken);
    let counts = story.analyse().counts;
    assert_eq!((counts.stale_rejected, counts.conflicts), (1, 1));
    assert_eq!((counts.writes_refused, counts.reads_refused), (2, 1));
}

#[test]
fn a_stale_write_without_a_token_is_undetectable() {
    let mut story = Story::passed_to_b();
    let mut write = story.sends(12_000, A, 1, 0, &[1]);
    write.op.token = None;
    story.applied(12_001, &write, 1);
    let counts = story.analyse().counts;
    assert_eq!((counts.stale_accepted, counts.stale_undetectable), (1, 1));
    story.refused(12_010, &write, RefuseReason::NoToken);
    let counts = story.analyse().counts;
    assert_eq!((counts.stale_rejected, counts.stale_undetectable), (1, 2), "not by its token either");
}

#[test]
fn a_job_that_is_begun_twice() {
    let mut story = Story::new();
    for (t, worker, job) in [(0, A, 1), (10, B, 1), (20, A, 2), (30, C, 1), (40, A, 1)] {
        story.record(t, Event::Begin(Begin { worker, job: JobId(job), hold: None }));
    }
    let counts = story.analyse().counts;
    assert_eq!((counts.jobs, counts.duplicate_runs), (2, 3));
}

#[test]
fn a_destroyed_version_counts_each_time() {
    let mut story = Story::held_by_a();
    for n in 1..=3 {
        story.writes(100 * n, A, 1, (n - 1, n), &(1..=n).collect::<Vec<_>>());
    }
    story.writes(1_000, B, 2, (0, 4), &[9]);
    let analysis = story.analyse();
    assert_eq!((analysis.counts.destroyed_updates, analysis.counts.lost_debits), (3, 3));
    assert_eq!(analysis.findings_total, 6);
}

#[test]
fn an_indeterminate_debit_may_be_missing_unless_it_was_read() {
    for was_read in [false, true] {
        let mut story = Story::held_by_a();
        let write = story.sends(100, A, 1, 0, &[1]);
        story.applied(101, &write, 1);
        story.record(500, Event::Info(write.op.clone()));
        if was_read {
            story.reads(600, A, 1, &[1]);
        }
        story.writes(700, A, 1, (0, 2), &[2]);
        let counts = story.analyse().counts;
        assert_eq!(counts.lost_debits, u64::from(was_read));
        assert_eq!((counts.destroyed_updates, counts.destroyed_confirmed), (1, u64::from(was_read)));
    }
}

#[test]
fn a_restored_debit_is_destroyed_but_not_lost() {
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    story.writes(200, B, 2, (0, 2), &[2]);
    story.writes(300, A, 1, (1, 3), &[1, 3]);
    let counts = story.analyse().counts;
    assert_eq!((counts.destroyed_updates, counts.destroyed_confirmed), (2, 2));
    assert_eq!(counts.lost_debits, 1, "only debit 2");
}

#[test]
fn the_same_write_sent_again_destroys_nothing() {
    let mut story = Story::held_by_a();
    let write = story.sends(100, A, 1, 0, &[1]);
    story.applied(101, &write, 1);
    story.completes(201, &write, 2);
    let counts = story.analyse().counts;
    assert_eq!((counts.destroyed_updates, counts.double_debits, counts.phantom_debits), (0, 0, 0));
}

#[test]
fn a_debit_that_certainly_failed_is_in_the_ledger() {
    let mut story = Story::held_by_a();
    let write = story.sends(100, A, 1, 0, &[1]);
    story.applied(101, &write, 1);
    story.record(102, Event::Fail(write.op));
    let analysis = story.analyse();
    assert_eq!(analysis.counts.phantom_debits, 1);
    let finding = &analysis.findings[0];
    assert_eq!((finding.kind, finding.rule), (FindingKind::PhantomDebit, 6));
    assert_eq!(finding.blame, Blame::Resource(ResourceFault::MadeUp));
}

#[test]
fn a_debit_without_an_invocation_is_in_the_ledger() {
    let mut story = Story::held_by_a();
    story.writes(100, A, 1, (0, 1), &[1]);
    story.recovers(1_000, None, &[1, 5]);
    let analysis = story.analyse();
    assert_eq!((analysis.counts.phantom_debits, analysis.counts.lost_debits), (1, 0));
}

#[test]
fn a_balance_that_does_not_match_the_debits() {
    let mut story = Story::held_by_a();
    let write = Write { base_version: Some(0), debit: debit(1), balance: 991, debits: ids(&[1]) };
    let write = story.sends_record(100, A, 1, write);
    story.completes(101, &write, 1);
    let analysis = story.analyse();
    assert_eq!(analysis.counts.phantom_debits, 1);
    assert_eq!(analysis.findings[0].kind, FindingKind::SumMismatch);
    assert_eq!(analysis.findings[0].rule, 7);
}

#[test]
fn a_round_trip_under_a_fault_is_not_measured() {
    let mut story = Story::held_by_a();
    story.reads(100, A, 1, &[]);
    let read = story.invoke(1_000, A, F::Read, 1);
    story.pause_between(1_500, 1_600, B);
    story.record(3_000, Event::Ok(read));
    let mut held = story.op(A, F::Read, 1);
    held.op = OpId(999);
    story.nemesis(4_000, Nemesis::HoldMessage { from: SERVER, to: node_of(A), op: Some(OpId(999)) });
    story.record(4_001, Event::Invoke(held.clone()));
    story.record(8_000, Event::Ok(held));
    assert_eq!(story.analyse().times.round_trip_ns, 2 * MS);
}

#[test]
fn a_round_trip_with_a_degraded_link_or_disk_is_not_measured() {
    let links = |slower_by_ns, [lost_percent, duplicated_percent, reordered_percent]: [u32; 3]| {
        let node = node_of(A);
        Nemesis::Links { node, slower_by_ns, lost_percent, duplicated_percent, reordered_percent }
    };
    let disk = |slower_by_ns, full, lies| Nemesis::Disk { node: SERVER, slower_by_ns, full, lies };
    let good = [links(0, [0; 3]), disk(0, false, false)];
    for (bad, good) in [
        (links(1, [0, 0, 0]), &good[0]),
        (links(0, [1, 0, 0]), &good[0]),
        (links(0, [0, 1, 0]), &good[0]),
        (links(0, [0, 0, 1]), &good[0]),
        (disk(1, false, false), &good[1]),
        (disk(0, true, false), &good[1]),
        (disk(0, false, true), &good[1]),
    ] {
        // A and B both believe for a second, and a read takes three.
        let mut story = Story::held_by_a();
        story.nemesis(100, bad.clone());
        let slow_read = |story: &mut Story, t| {
            let read = story.invoke(t, A, F::Read, 1);
            story.record(t + 3_000, Event::Ok(read));
            story.analyse().counts.double_holders_short
        };
        story.takes(11_000, B, 2);
        story.ceases(12_002, A, 1);
        assert_eq!(slow_read(&mut story, 200), 0, "{bad:?}");
        story.nemesis(13_000, good.clone());
        assert_eq!(slow_read(&mut story, 14_000), 1, "after {bad:?}");
    }
}

#[test]
fn the_end_may_be_later_than_the_last_entry() {
    let analysis = Story::held_by_a().checker().finish_at(5_000 * MS).unwrap();
    assert_eq!(analysis.end_ns, 5_000 * MS);
    assert_eq!(analysis.times.max_holders, 1);
}

#[test]
fn only_the_first_findings_are_kept_in_detail() {
    let mut story = Story::new();
    for n in 0..1_200 {
        story.takes(10 * n, A, 2 * n + 1);
        story.takes(10 * n + 2, B, 2 * n + 2);
        story.releases(10 * n + 7, A, 2 * n + 1);
        story.releases(10 * n + 7, B, 2 * n + 2);
    }
    let analysis = story.analyse();
    assert_eq!((analysis.findings.len(), analysis.findings_total), (1_000, 1_200));
    assert_eq!(analysis.pairs.len(), 1_200);
}
