//! Verifies that each lesson's runs support its claims.

use fencepost_reports::lesson::{COURSE, Lesson, Take, find};
use fencepost_reports::terminal::lesson::{View, screens};
use fencepost_scenarios::command_line::Program;

#[test]
fn each_lesson_fits_on_a_few_small_screens() {
    let program = Program::named("fencepost");
    for (index, lesson) in COURSE.iter().enumerate() {
        let (before, after) = lesson.run(&[]).unwrap();
        let screens =
            screens(index, lesson, &before, &after, View { width: 80, colour: false, program: &program });
        assert!(screens.len() <= 8, "{}", lesson.name);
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
            "calm" => assert!(lost(&before) == 0 && lost(&after) > 0),
            "plain-del" => {
                assert!(before.analysis.blame.client && !after.analysis.blame.client);
                assert!(lost(&after) < lost(&before));
                assert!(after.analysis.counts.double_holders < before.analysis.counts.double_holders);
            }
            name => assert!(lost(&before) > 0 && lost(&after) == 0, "{name}"),
        }
        if !lesson.moment.is_empty() {
            let has_key_event = before.moments.iter().any(|step| step.text.contains(lesson.moment));
            assert!(has_key_event, "{}: {:?}", lesson.name, before.moments);
        }
    }
}

/// Every variant that waits for less than the lease loses a debit.
#[test]
fn only_a_failover_after_the_lease_is_harmless() {
    let (_, lesson) = find("failover").unwrap();
    let lost: Vec<u64> =
        lesson.turned().unwrap().iter().map(|take| take.analysis.counts.lost_debits).collect();
    assert_eq!(lost, [1, 1, 1, 1, 0]);
}

#[test]
fn suggested_overrides_are_valid() {
    for lesson in COURSE {
        let set: Vec<String> = lesson.own.split(" --set ").map(str::to_owned).collect();
        assert!(Lesson::run(lesson, &set).is_ok(), "{}: {set:?}", lesson.name);
    }
}
