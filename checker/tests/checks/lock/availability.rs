//! Outages and lost locks.

use fencepost_checker::analysis::{Availability, Outage};
use fencepost_checker::history::*;

use crate::story::*;

fn measure(story: &Story) -> Availability {
    story.analyse();
    Availability::of(&story.header, &story.entries(), 100_000 * MS)
}

/// Returns the longest and the open outage, in milliseconds.
fn outages(story: &Story) -> [Option<(u64, u64)>; 2] {
    let Availability { longest, open, .. } = measure(story);
    [longest, open].map(|outage| outage.map(|Outage { from_ns, to_ns, .. }| (from_ns / MS, to_ns / MS)))
}

fn refuse(story: &mut Story, t: u64) {
    let op = story.invoke_acquire(t, B, t);
    story.record(t + 1, Event::Fail(op));
}

#[test]
fn waiting_is_an_outage_only_while_the_holder_is_not_running() {
    let mut story = Story::held_by_a();
    story.invoke_acquire(100, B, 2);
    assert_eq!(outages(&story), [Some((0, 2)), None]);
    story.pause_between(1_000, 4_000, A);
    assert_eq!(outages(&story), [Some((1_000, 4_000)), None]);
    story.nemesis(5_000, Nemesis::Kill { node: node_of(A) });
    assert_eq!(outages(&story), [Some((5_000, 100_000)); 2]);
}

#[test]
fn a_grant_ends_an_outage_only_when_the_waiter_learns_of_it() {
    let mut story = Story::new();
    let wait = story.start_acquire(0, A, 1);
    story.acknowledge_grant(7_000, &wait, 10_000, Some(1));
    assert_eq!(outages(&story), [Some((0, 7_000)), None]);
    story.pause_between(3, 7_000 - 1, A);
    assert_eq!(outages(&story), [Some((0, 3)), None], "a paused worker is not waiting");
}

#[test]
fn single_attempts_span_an_outage_up_to_the_last_failure() {
    let mut story = Story::held_by_a();
    story.nemesis(500, Nemesis::Kill { node: node_of(A) });
    [1_000, 5_000, 9_000].into_iter().for_each(|t| refuse(&mut story, t));
    assert_eq!(outages(&story), [Some((1_000, 9_001)); 2]);
    story.expires(10_001, 1);
    story.takes(60_000, B, 2);
    assert_eq!(outages(&story), [Some((1_000, 9_001)), None]);
}

#[test]
fn a_refusal_during_a_lock_delay_continues_the_outage() {
    let mut story = Story::held_by_a();
    story.nemesis(500, Nemesis::Kill { node: node_of(A) });
    refuse(&mut story, 1_000);
    story.expires(10_001, 1);
    story.blocks(10_001, true);
    refuse(&mut story, 20_000);
    story.blocks(25_001, false);
    story.takes(60_000, B, 2);
    assert_eq!(outages(&story), [Some((1_000, 20_001)), None]);
}

#[test]
fn failures_on_different_locks_form_one_outage() {
    let mut story = Story::new();
    story.header.locks.push(story.header.locks[0].clone());
    refuse(&mut story, 1_000);
    let op = Op { lock: Some(LockId(1)), ..story.op(B, F::Acquire, 2) };
    story.record(5_000, Event::Invoke(op.clone()));
    story.record(6_000, Event::Info(op));
    assert_eq!(outages(&story), [Some((1_000, 6_000)); 2]);
}

#[test]
fn only_a_live_holder_loses_its_lock_and_only_once() {
    let lost = |steps: fn(&mut Story)| {
        let mut story = Story::held_by_a();
        story.expires(10_001, 1);
        steps(&mut story);
        measure(&story).locks_lost
    };
    assert_eq!(lost(|_| {}), 1);
    assert_eq!(lost(|story| story.ceases(9_000, A, 1)), 1);
    assert_eq!(lost(|story| story.ceases(11_000, A, 1)), 1);
    assert_eq!(lost(|story| story.nemesis(9_000, Nemesis::Kill { node: node_of(A) })), 0);
    assert_eq!(lost(|story| story.authority(5_000, 1, OTHER_SERVER, true)), 0);
}

#[test]
fn a_dead_server_is_an_active_fault_and_a_dead_worker_is_not() {
    let mut story = Story::held_by_a();
    story.nemesis(1_000, Nemesis::Kill { node: node_of(A) });
    story.nemesis(2_000, Nemesis::Kill { node: SERVER });
    assert_eq!(measure(&story).healed_ns, None);
    story.nemesis(3_000, Nemesis::Restart { node: SERVER });
    assert_eq!(measure(&story).healed_ns, Some(3_000 * MS));
}

#[test]
fn a_grant_is_uncontended_once_every_waiter_has_given_up() {
    let mut story = Story::held_by_a();
    refuse(&mut story, 1_000);
    story.releases(5_000, A, 1);
    assert!(!measure(&story).waiters_gave_up);
    story.record(1_001, Event::GiveUp(GiveUp { worker: B, job: JobId(1), reason: GiveUpReason::NoAnswer }));
    assert!(measure(&story).waiters_gave_up);
    story.invoke_acquire(2_000, C, 3);
    assert!(!measure(&story).waiters_gave_up);
}

#[test]
fn losing_the_race_for_a_free_lock_does_not_extend_an_outage() {
    let mut story = Story::new();
    [1_000, 5_000].into_iter().for_each(|t| refuse(&mut story, t));
    story.takes(60_000, A, 1);
    refuse(&mut story, 60_000);
    assert_eq!(outages(&story), [Some((1_000, 5_001)), None]);
}
