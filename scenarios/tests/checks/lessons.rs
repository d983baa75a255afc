//! Verifies that each lesson's runs support its claims.

use fencepost_input::shell::Program;
use fencepost_reports::document::step::Step;
use fencepost_scenarios::lesson::text::{View, screens};
use fencepost_scenarios::lesson::{COURSE, Lesson, Take, find};

#[test]
fn each_lesson_fits_on_a_few_small_screens() {
    let program = Program::named("fencepost");
    for (index, lesson) in COURSE.iter().enumerate() {
        let (before, after) = lesson.run(&[]).unwrap();
        let screens =
            screens(index, lesson, &before, &after, View { width: 80, colour: false, program: &program });
        // A proof and its counterexample take one screen each.
        let has_proof = screens.iter().any(|screen| screen.contains("Proved for"));
        assert!(screens.len() <= if has_proof { 10 } else { 8 }, "{}", lesson.name);
        for screen in screens {
            assert!(screen.lines().count() <= 12, "{}:\n{screen}", lesson.name);
            let is_wide = |line: &&str| line.chars().count() > 80 && !line.starts_with("  fencepost ");
            assert_eq!(screen.lines().find(is_wide), None, "{}", lesson.name);
        }
    }
}

#[test]
fn each_change_has_the_described_effect() {
    for lesson in COURSE {
        let (before, after) = lesson.run(&[]).unwrap();
        let lost = |take: &Take| take.analysis.counts.lost_debits;
        match lesson.name {
            name @ ("calm" | "redlock" | "raft" | "row-lock") => {
                assert!(lost(&before) == 0 && lost(&after) > 0, "{name}")
            }
            "plain-del" => {
                assert!(before.analysis.blame.client && !after.analysis.blame.client);
                assert!(lost(&after) < lost(&before));
                assert!(after.analysis.counts.double_holders < before.analysis.counts.double_holders);
            }
            name => assert!(lost(&before) > 0 && lost(&after) == 0, "{name}"),
        }
        if !lesson.key_event.is_empty() {
            let has_key_event = before.key_events.iter().any(|step| step.text.contains(lesson.key_event));
            assert!(has_key_event, "{}: {:?}", lesson.name, before.key_events);
        }
    }
}

/// Every variant that waits for less than the lease loses a debit.
#[test]
fn only_a_failover_after_the_lease_is_harmless() {
    let (_, lesson) = find("failover").unwrap();
    let lost: Vec<u64> =
        lesson.run_variants().unwrap().iter().map(|take| take.analysis.counts.lost_debits).collect();
    assert_eq!(lost, [1, 1, 1, 1, 0]);
}

/// Asserts that a run's narrative has steps that contain these texts, in this order.
fn assert_steps(take: &Take, texts: &[&str]) {
    let line =
        |step: &Step| format!("{} {} {}", step.actor, step.text, step.note.as_deref().unwrap_or_default());
    let lines: Vec<String> =
        take.story().steps().iter().map(|step| line(step).replace('\u{a0}', " ")).collect();
    let mut rest = lines.iter();
    for text in texts {
        assert!(rest.any(|line| line.contains(text)), "{text}: {lines:#?}");
    }
}

fn takes(name: &str, set: &[&str]) -> (Take, Take) {
    find(name).unwrap().1.run(&Vec::from_iter(set.iter().map(|setting| (*setting).to_owned()))).unwrap()
}

#[test]
fn an_unsynced_grant_and_its_token_are_issued_again() {
    let (before, after) = takes("lost-fsync", &[]);
    assert_steps(&before, &["token 3", "LOSES POWER", "not on disk", "RESTARTS", "also had token 3"]);
    let time_ms = |text| {
        before.story().steps().iter().find(|step| step.text.contains(text)).unwrap().time_ns / 1_000_000
    };
    assert_eq!(time_ms("LOSES POWER") - time_ms("acquires"), 39);
    assert!(time_ms("RESTARTS") - time_ms("LOSES POWER") < 500);
    assert_eq!(after.analysis.counts.double_holders, 0);
}

#[test]
fn redlock_waits_for_the_shared_server_unless_that_forgets() {
    let (before, after) = takes("redlock", &[]);
    let majorities = ["redis-3, redis-4 and redis-5 (3 of 5)", "redis-1, redis-2 and redis-3 (3 of 5)"];
    for take in [&before, &after] {
        assert_steps(take, &[majorities[0], "redis-3 IS KILLED", "redis-3 RESTARTS", majorities[1]]);
    }
    let (_, synced) = takes("redlock", &["redis_persistence=always"]);
    assert_eq!([before, after, synced].map(|take| take.analysis.counts.double_holders), [0, 1, 0]);
}

#[test]
fn an_elected_leader_has_the_grant_and_a_promoted_replica_lacks_it() {
    let (raft, redis) = takes("raft", &[]);
    assert_steps(
        &raft,
        &["a majority synced the grant first", "LOSES POWER", "(2 of 3), and has client-", "writes"],
    );
    assert!(raft.story().setting().paragraphs[1].contains("(etcd-1, etcd-2 and etcd-3)"));
    assert_eq!(raft.analysis.counts.double_holders, 0);
    assert_steps(
        &redis,
        &["redis-1 LOSES POWER", "IS PROMOTED to primary, without client-", "double holder"],
    );
}

#[test]
fn a_pause_defeats_raft_although_the_service_is_correct() {
    let (before, after) = takes("raft-pause", &[]);
    assert_steps(&before, &["checks its lease", "IS PAUSED", "lease expires", "RESUMES after 15 s", "LOST"]);
    assert!(before.analysis.counts.double_grants == 0 && !before.analysis.blame.service);
    assert_steps(&after, &["RESUMES", "REJECTS"]);
}

#[test]
fn a_stale_write_fails_only_in_the_transaction_of_its_lock() {
    let (before, after) = takes("row-lock", &[]);
    assert_steps(
        &before,
        &["IS PAUSED", "ends client-2's session", "acquires", "RESUMES after 15 s", "definitely failed"],
    );
    assert_steps(&after, &["RESUMES after 15 s", "LOST"]);
}

#[test]
fn suggested_overrides_are_valid() {
    for lesson in COURSE {
        let set: Vec<String> = lesson.exercise.split(" --set ").map(str::to_owned).collect();
        assert!(Lesson::run(lesson, &set).is_ok(), "{}: {set:?}", lesson.name);
    }
}
