//! Waiters held up by a dead or paused holder, an unavailable server or a lock-delay.

use fencepost_checker::history::*;

use crate::story::*;

#[test]
fn a_dead_holder_keeps_a_waiter_stuck() {
    let mut story = Story::held_by_a();
    story.nemesis(1_000, Nemesis::Kill { node: node_of(A) });
    let wait = story.invoke_acquire(2_000, B, 2);
    story.expires(10_001, 1);
    story.granted(10_500, &wait);
    story.acknowledge_grant(10_502, &wait, 20_500, Some(2));
    story.invoke_acquire(11_000, C, 3);
    let analysis = story.analyse();
    let times = analysis.times;
    // Until the lease expires, plus the time in which each grant's response is in flight.
    assert_eq!(times.stuck_ns, (8_001 + 1 + 2) * MS);
    assert_eq!((times.longest_stuck_ns, times.longest_stuck_from_ns), (8_001 * MS, Some(2_000 * MS)));
    assert_eq!((times.stuck_from_ns, times.stuck_to_ns), (Some(MS), Some(10_502 * MS)));
    assert_eq!(analysis.waiting_at_end, 1);
    assert_eq!(analysis.acquire_ns, [2 * MS, 8_502 * MS]);
}

#[test]
fn a_paused_holder_blocks_a_waiter() {
    let mut story = Story::held_by_a();
    story.pause_between(1_000, 4_000, A);
    let wait = story.invoke_acquire(2_000, B, 2);
    story.record(9_000, Event::Fail(wait));
    let times = story.analyse().times;
    assert_eq!((times.stuck_ns, times.blocked_ns), (MS, 2_000 * MS));
}

#[test]
fn a_crash_ends_the_wait() {
    let mut story = Story::held_by_a();
    story.ceases(1_000, A, 1);
    story.invoke_acquire(2_000, B, 2);
    story.nemesis(3_000, Nemesis::Kill { node: node_of(B) });
    story.expires(10_001, 1);
    let analysis = story.analyse();
    assert_eq!((analysis.times.stuck_ns, analysis.waiting_at_end), ((1 + 1_000) * MS, 0));
}

#[test]
fn an_indeterminate_acquire_ends_the_wait() {
    let mut story = Story::new();
    let op = story.invoke_acquire(0, A, 1);
    assert_eq!(story.analyse().waiting_at_end, 1);
    story.record(500, Event::Info(op));
    assert_eq!(story.analyse().waiting_at_end, 0);
}

#[test]
fn a_waiter_whose_server_is_dead_or_unreachable_is_stuck() {
    let (from, to) = (node_of(B), SERVER);
    let faults = [
        (Nemesis::Kill { node: SERVER }, Nemesis::Restart { node: SERVER }),
        (Nemesis::Stop { node: SERVER, kind: StopKind::Gc }, Nemesis::Resume { node: SERVER }),
        (Nemesis::Cut { from, to }, Nemesis::Heal { from, to }),
        (Nemesis::Cut { from: to, to: from }, Nemesis::Heal { from: to, to: from }),
    ];
    for (begin, end) in faults {
        let mut story = Story::held_by_a();
        story.releases(100, A, 1);
        story.invoke_acquire(1_000, B, 2);
        story.nemesis(2_000, begin.clone());
        story.nemesis(62_000, end);
        story.ceases(70_000, C, 9);
        let times = story.analyse().times;
        assert_eq!(
            (times.longest_stuck_ns, times.longest_stuck_from_ns),
            (60_000 * MS, Some(2_000 * MS)),
            "{begin:?}"
        );
    }
}

#[test]
fn an_unrelated_partition_does_not_make_a_waiter_stuck() {
    let mut story = Story::held_by_a();
    story.releases(100, A, 1);
    story.invoke_acquire(1_000, B, 2);
    let (from, to) = (node_of(C), SERVER);
    story.nemesis(2_000, Nemesis::Cut { from, to });
    story.nemesis(62_000, Nemesis::Heal { from, to });
    assert_eq!(story.analyse().times.longest_stuck_ns, MS, "B reaches the server");
}

#[test]
fn lock_delay_keeps_a_waiter_stuck_without_an_owner() {
    let mut story = Story::held_by_a();
    story.lock().lock_delay_ns = 15_000 * MS;
    let wait = story.invoke_acquire(5_000, B, 2);
    story.expires(10_001, 1);
    story.blocks(10_001, true);
    story.blocks(25_001, false);
    story.granted(26_000, &wait);
    story.acknowledge_grant(26_000, &wait, 36_000, Some(2));
    let analysis = story.analyse();
    let times = analysis.times;
    assert_eq!((times.longest_stuck_ns, times.longest_stuck_from_ns), (15_000 * MS, Some(10_001 * MS)));
    assert_eq!(times.stuck_to_ns, Some(25_001 * MS));
    assert_eq!(analysis.contract.delay, fencepost_checker::analysis::Line::Kept);
}
