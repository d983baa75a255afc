//! The requests that a fence may accept, and the state that must survive a crash.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::*;

use crate::story::*;
use crate::verdict::*;

#[test]
fn a_fence_compares_with_the_highest_token_not_the_last() {
    // 5, then 3 (a broken fence), then 4: below 5, though above the last one.
    let mut story = Story::fenced(FenceMode::Write);
    story.takes_with_token(0, A, 1, 5);
    for (n, token) in (1..).zip([5, 3, 4]) {
        let debits: Vec<u64> = (1..=n).collect();
        let mut write = story.sends(100 * n, A, 1, n - 1, &debits);
        write.op.token = Some(token);
        story.applied(100 * n + 1, &write, n);
    }
    // The resource is blamed for the third write's damage only if that write violated the fence.
    story.releases(900, A, 1);
    story.takes_with_token(1_000, B, 2, 6);
    let mut write = story.sends(1_100, B, 2, 2, &[1, 2, 9]);
    write.op.token = Some(6);
    story.applied(1_101, &write, 4);
    let analysis = story.analyse();
    assert_eq!(analysis.contract.resource, Line::Broken);
    assert_eq!(of(&analysis, FindingKind::DestroyedUpdate).rule, 6);
}

#[test]
fn a_charge_may_name_no_version_and_a_write_may_not() {
    for (f, line) in [(F::Charge, Line::Kept), (F::Write, Line::Broken)] {
        let mut story = Story::fenced(FenceMode::Version);
        story.takes(0, A, 1);
        let sent = if f == F::Charge {
            story.charges(10, A, 1, 1, 1)
        } else {
            let debit = debit(1);
            let write = Write { base_version: None, debit, balance: balance(&[1]), debits: ids(&[1]) };
            story.sends_record(10, A, 1, write)
        };
        story.applied(11, &sent, 1);
        assert_eq!(story.analyse().contract.resource, line, "{f:?}");
    }
}

#[test]
fn losing_unacknowledged_state_in_a_crash_is_no_violation() {
    for was_told in [false, true] {
        let mut story = Story::fenced(FenceMode::Write);
        story.takes(0, A, 1);
        let write = story.sends(100, A, 1, 0, &[1]);
        story.applied(101, &write, 1);
        if was_told {
            story.acknowledged(102, &write);
        }
        story.recovers(1_000, None, &[]);
        if !was_told {
            story.record(1_100, Event::Info(write.op.clone()));
        }
        let analysis = story.analyse();
        let line = if was_told { Line::Broken } else { Line::Kept };
        assert_eq!((analysis.counts.lost_debits, analysis.contract.resource), (u64::from(was_told), line));
    }
}

#[test]
fn a_response_after_a_crash_acknowledges_the_lost_token() {
    use fencepost_checker::history::FenceMode::{Idempotency, Token, Version, Write};
    for (fence, bar, is_answered, line) in [
        (Write, None, true, Line::Broken),
        (Token, None, true, Line::Broken),
        (Write, None, false, Line::Kept),
        (Write, Some(1), true, Line::Kept),
        (Version, None, true, Line::Kept),
        (Idempotency, None, true, Line::Kept),
    ] {
        let mut story = Story::fenced(fence);
        story.takes(0, A, 1);
        let write = story.sends(10, A, 1, 0, &[1]);
        story.applied(11, &write, 1);
        story.recovers(20, bar, &[1]);
        if is_answered {
            story.acknowledged(30, &write);
        }
        assert_eq!(story.analyse().contract.resource, line, "{fence:?}, {bar:?}, answered: {is_answered}");
    }
    let mut story = Story::fenced(Idempotency);
    story.takes(0, A, 1);
    story.writes(10, A, 1, (0, 1), &[1]);
    assert_eq!(story.analyse().contract.resource, Line::Kept, "its tokens are no bar");
}

#[test]
fn a_write_fence_ignores_reads() {
    // An old read may return an old version.
    let mut story = Story::fenced(FenceMode::Version);
    story.takes(0, A, 1);
    story.writes(10, A, 1, (0, 1), &[1]);
    let read = story.invoke(20, A, F::Read, 1);
    story.record(21, applied_read(&read, 0));
    assert_eq!(story.analyse().contract.resource, Line::Kept);
    // A read does not raise the highest token, so its token need not survive a crash.
    let mut story = Story::fenced(FenceMode::Write);
    story.takes(0, A, 1);
    let read = Op { token: Some(1), ..story.op(A, F::Read, 1) };
    story.record(20, Event::Invoke(read.clone()));
    story.record(21, applied_read(&read, 0));
    story.answers_read(22, &read, &[]);
    story.recovers(30, None, &[]);
    assert_eq!(story.analyse().contract.resource, Line::Kept);
}

/// A read that the resource says it served from a version.
fn applied_read(read: &Op, version: u64) -> Event {
    Event::Apply(Apply {
        resource: LEDGER,
        seq: 9,
        op: read.op,
        worker: read.worker,
        f: F::Read,
        hold: read.hold,
        token: read.token,
        bar_before: None,
        bar_after: None,
        version_read: Some(version),
        version: if version == 0 { 1 } else { version },
        durable: true,
        value: None,
        idempotency_key: None,
    })
}
