//! A diagnosis asks at most four questions, and then shows the causes that the answers suggest.

use std::process::Command;

use fencepost_models::catalogue;
use fencepost_review::symptom::Diagnosis;
use fencepost_review::symptom::shortlist::{Replies, Shortlist};
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::request::default_workload;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::failure::incident::Incident;
use fencepost_scenarios::failure::question::{Answer, Question};

use super::{diagnosis, names, review, unwrapped};
use crate::support::refused;

pub(super) fn design(lock: &str) -> Design {
    let workload = default_workload(&Design::defaults(), &[catalogue::lock(lock).unwrap()], None);
    let filter = RowFilter {
        locks: vec![lock.to_owned()],
        fences: vec!["off".to_owned()],
        workloads: Vec::from_iter(workload.map(str::to_owned)),
        ..RowFilter::default()
    };
    Design::select(&Design::defaults(), &filter).unwrap().remove(0)
}

fn diagnose(lock: &str, symptom: &str) -> Diagnosis {
    Diagnosis::run(&design(lock), Incident::of(symptom.parse().unwrap()), &Options::default(), &|_, _| {})
        .unwrap()
}

/// Answers each question, and returns the causes that remain.
fn interview(
    diagnosis: &Diagnosis,
    answer: impl Fn(&Shortlist<'_>, Question) -> Option<Answer>,
) -> Vec<&'static str> {
    let mut replies = Replies::default();
    loop {
        let shortlist = Shortlist { diagnosis, replies: &replies, alike: &[] };
        let Some(question) = shortlist.next_question() else {
            assert!(replies.count() <= 4);
            return shortlist.causes().iter().map(|suspect| suspect.failure.name).collect();
        };
        match answer(&shortlist, question) {
            Some(answer) => replies.answers.push(answer),
            None => replies.unknown.push(question),
        }
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_each_reported_cause_is_among_the_three_for_some_of_its_own_answers() {
    for lock in ["redis-naive", "redisson", "shedlock-jdbc", "postgres-advisory", "client-go"] {
        for symptom in ["stuck", "never-runs", "ran-twice", "loses-lock"] {
            let diagnosis = diagnose(lock, symptom);
            for suspect in diagnosis
                .suspects
                .iter()
                .filter(|suspect| suspect.failure.report_count(diagnosis.incident.symptom) > 1)
            {
                // Each digit chooses among the answers that the cause gives to one question.
                let position = |choices: usize| {
                    let causes = interview(&diagnosis, |shortlist, question| {
                        let mut own = question.answers(diagnosis.incident.symptom);
                        own.retain(|answer| {
                            suspect.signs.contains(answer) || suspect.failure.suggested_by.contains(answer)
                        });
                        own.retain(|answer| shortlist.allows(suspect, *answer));
                        let digit = choices / 3_usize.pow(shortlist.replies.count() as u32) % 3;
                        own.get(digit % own.len().max(1)).copied()
                    });
                    causes.iter().position(|name| *name == suspect.failure.name).unwrap()
                };
                assert!(
                    (0..81).any(|choices| position(choices) < 3),
                    "{lock} {symptom}: {:?}",
                    suspect.failure
                );
            }
        }
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_answers_lead_to_causes_that_no_simulation_shows() {
    for (flags, first) in [
        ("--lock redis-naive --symptom stuck --seen no-expiry,own-code", "no-expiry"),
        (
            "--lock redis-naive --symptom two-holders --seen overlapped,at-once,load,own-code",
            "non-atomic-acquire",
        ),
        ("--library etcd-concurrency --symptom never-runs --seen free,acquires-fail", "failing-acquire"),
        ("--library curator --symptom stuck --seen falls,acquire-error,owner-idle", "lost-message"),
        ("--library client-go --symptom never-runs --seen no-expiry,owner-gone", "leader-for-life"),
        ("--library redis-py --symptom never-runs --seen free,no-errors,no-trigger --recovered", "probe"),
        ("--library redisson --symptom loses-lock --seen not-owner,at-once", "unowned-release"),
        ("--library client-go --symptom loses-lock --seen renewal-error", "renewals-fail"),
        ("--library redisson --symptom stuck --seen resets,owner-gone,no-errors", "foreign-lock"),
        (
            "--library redisson-sentinel --symptom two-holders --seen failover,no-errors,within-lease,overlapped",
            "failover",
        ),
        ("--library consul-api --set SessionTTL=7500ms --symptom never-runs", "failing-acquire"),
    ] {
        assert_eq!(names(&diagnosis(flags), "shortlist")[0], first, "{flags}");
    }
}

#[test]
fn a_script_gets_the_next_question_and_at_last_three_causes() {
    const STUCK: &str = "--library redisson --symptom stuck --stuck-for 3h";
    let opening = review(STUCK).stdout;
    for part in ["Question 1 of at most 4", "--seen resets", "--unknown lock", "PTTL KEY"] {
        assert!(opening.contains(part) && opening.lines().count() <= 24, "{opening}");
    }
    assert!(!opening.contains("EVAL") && review(&format!("{STUCK} --seen resets")).stdout.contains("EVAL"));

    let busy = review(&format!("{STUCK} --seen resets,owner-busy")).stdout;
    assert!(busy.contains("Do not free it") && !busy.contains("EVAL"), "{busy}");
    assert!(busy.contains("cancel that waiter"), "{busy}");
    let busy = review("--lock postgres-advisory --symptom stuck --seen no-expiry,owner-busy").stdout;
    assert!(busy.contains("pg_cancel_backend") && busy.contains("pg_try_advisory_lock"), "{busy}");
    assert!(!busy.contains("pg_terminate_backend"), "{busy}");

    let ran = review(&format!("{STUCK} --seen free --seen no-errors --unknown trigger,ending"));
    assert_eq!((ran.code, ran.stdout.matches("Confirm  ").count()), (3, 3), "{}", ran.stdout);
    assert!(ran.stdout.contains("Also possible: ") && ran.stdout.lines().count() <= 40, "{}", ran.stdout);
    assert!(!ran.stdout.contains("Question") && !ran.stdout.contains("To free the lock"), "{}", ran.stdout);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs script from util-linux: .ci/full runs it"]
fn real_terminal_is_asked_and_may_not_know() {
    let program = env!("CARGO_BIN_EXE_fencepost");
    let line = format!(
        "printf '3\\nx\\n\\n\\n\\n' | env -u CI script -qec \"'{program}' review --library redisson --symptom stuck --color never\" /dev/null"
    );
    let output = Command::new("sh").args(["-c", &line]).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!((output.status.code(), text.matches("To free the lock").count()), (Some(3), 1), "{text}");
    assert!(
        text.contains("Question 4 of") && text.contains("your answers (resets)") && text.contains("3. "),
        "{text}"
    );
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_cause_that_contradicts_the_team_is_not_shown() {
    const SKIPPED: &str =
        "--lock redis-naive --symptom never-runs --recovered --stuck-for 1min --set tick_every=1min";
    let shown = |lease: &str| {
        names(&diagnosis(&format!("{SKIPPED} --set lease={lease}")), "shortlist").contains(&"host-dies")
    };
    assert_eq!(["2min", "24h"].map(shown), [true, false]);
    assert!(
        unwrapped(&review(&format!("{SKIPPED} --set lease=24h -v")).stdout).contains("far longer than yours")
    );
    assert!(
        !names(&diagnosis("--lock redis --symptom stuck --seen owner-gone"), "shortlist").contains(&"hang")
    );
}

#[test]
fn a_borrowed_model_hides_no_cause_of_the_teams_own_lock() {
    for (flags, cause) in [
        ("--lock redis-naive --symptom stuck --seen resets", "hang"),
        ("--lock postgres-lease --symptom stuck --seen no-expiry", "no-expiry"),
        ("--lock redis-no-ttl --symptom two-holders", "renewals-fail"),
        ("--lock redis-naive --symptom two-holders", "reentry"),
    ] {
        assert!(names(&diagnosis(flags), "shortlist").contains(&cause), "{flags}");
    }
}

#[test]
fn a_known_bug_is_cited_only_for_its_library() {
    let cites = |design: &str| {
        diagnosis(&format!("{design} --symptom stuck")).to_string().contains("redisson/issues/1966")
    };
    assert_eq!(["--library redisson", "--library redis-py", "--lock redis"].map(cites), [true, false, false]);
}

#[test]
fn a_lost_lock_is_reproduced_with_its_fix() {
    let document = diagnosis("--library redis-py --set lease=5s --set work=8s --symptom loses-lock");
    let first = &document["causes"][0];
    assert_eq!(
        (&first["cause"], &first["tested_changes"][0]["effect"]),
        (&"as-given".into(), &"prevents".into())
    );
    assert!(
        !names(&diagnosis("--library redisson --set work=80s --symptom loses-lock"), "causes")
            .contains(&"as-given")
    );
}

#[test]
fn an_answer_that_does_not_belong_is_refused() {
    let stuck = |flags: &'static str| {
        Vec::from_iter("review --lock redis --symptom stuck".split(' ').chain(flags.split(' ')))
    };
    refused(&stuck("--seen in-turn"), &["free, falls"]);
    refused(&stuck("--seen fals"), &["did you mean `falls`?"]);
    refused(&stuck("--seen free,falls"), &["the same question"]);
    refused(&stuck("--unknown gap"), &["lock, owner"]);
    refused(
        &["review", "--lock", "redis", "--symptom", "ran-twice", "--apart", "1s", "--seen", "after-lease"],
        &["--apart and"],
    );
}
