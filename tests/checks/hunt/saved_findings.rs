//! The way from a saved finding to a regression test.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::hunt::run;
use crate::support::{Ran, names_in, program, scratch};

#[track_caller]
fn assert_suite(dir: &Path, text: &str, code: i32, expected: &str) {
    fs::write(dir.join("finding.toml"), text).unwrap();
    let ran = run(dir, "suite finding.toml");
    assert!(ran.code == code && ran.stdout.contains(expected), "{text}\n{}{}", ran.stdout, ran.stderr);
}

/// Follows the documented steps. `fix` is the replacement in the file that stands for a change of the code.
#[track_caller]
fn assert_becomes_a_test(dir: &Path, found: &str, fix: [&str; 2], code: i32) {
    assert_suite(dir, found, 0, "0 passed, 1 reproduces its failure, 0 failed");
    let repaired = |text: &str| text.replace(&format!("\"{}\"", fix[0]), &format!("\"{}\"", fix[1]));
    assert_suite(dir, &repaired(found), code, "add `fixed = true`");
    let test = format!("{found}fixed = true\n");
    assert_suite(dir, &repaired(&test), 0, "1 passed, 0 failed");
    assert_suite(dir, &test, code, "0 passed, 1 failed");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_one_line_turns_each_kind_of_finding_into_a_regression_test() {
    for (index, (flags, fix, code)) in [
        ("redis-other-name --faults pause", ["redis-other-name", "redis"], 1),
        ("redis --faults kill", ["off", "version"], 1),
        ("redis-token-expires --faults pause --property contract", ["redis-token-expires", "redis"], 1),
        ("redis-no-ttl --faults kill --property liveness", ["redis-no-ttl", "redis"], 3),
    ]
    .into_iter()
    .enumerate()
    {
        let dir = scratch(&format!("finding-{index}"));
        let hunt = run(&dir, &format!("hunt --seeds 96 --json - --lock {flags}"));
        let document: Value = serde_json::from_str(&hunt.stdout).unwrap();
        let found = document["findings"][0]["counterexample"]["scenario"].as_str().expect(flags);
        assert_becomes_a_test(&dir, found, fix, code);
    }
}

#[test]
fn the_findings_of_a_release_become_regression_tests() {
    let dir = scratch("finding-released");
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/7fe7864");
    for name in ["hunt-1.json", "hunt-2.json"] {
        fs::copy(released.join(name), dir.join(name)).unwrap();
    }
    assert_eq!(run(&dir, "merge hunt-1.json hunt-2.json --save found").code, 1);
    let read = |name| fs::read_to_string(dir.join("found").join(name)).unwrap();
    // The finding without a fault does not occur with the current model of ZooKeeper's client.
    let all = names_in(&dir.join("found")).into_iter().map(read).filter(|text| text.contains("[[faults]]"));
    let all = Vec::from_iter(all);
    assert_eq!(all.len(), 2);
    for found in all {
        assert_becomes_a_test(&dir, &found, ["off", "version"], 1);
    }
}

#[test]
fn a_later_hunt_keeps_an_edited_finding_and_replaces_the_others() {
    let dir = scratch("finding-edited");
    let hunt = "hunt --lock redis-plain-del --defects-only --seeds 200 --save found";
    run(&dir, hunt);
    let files = Vec::from_iter(names_in(&dir.join("found")).iter().map(|name| dir.join("found").join(name)));
    let read = || Vec::from_iter(files.iter().map(|file| fs::read_to_string(file).unwrap()));
    let mut expected = read();
    // Another finding stands for one of an earlier hunt. A release before 0.2 wrote no checksum.
    fs::write(&files[1], &expected[0]).unwrap();
    fs::write(&files[2], expected[2].rsplit_once("# Fencepost keeps").unwrap().0).unwrap();
    expected[0] += "fixed = true\n";
    fs::write(&files[0], &expected[0]).unwrap();

    let again = run(&dir, hunt);
    assert_eq!((again.code, again.stderr.matches("was edited").count()), (1, 1), "{}", again.stderr);
    assert_eq!(read(), expected);
    assert_eq!(run(&dir, "suite found").code, 1);
}

#[test]
fn no_output_calls_a_reproduced_failure_a_pass() {
    let dir = scratch("finding-outputs");
    run(&dir, "hunt --lock redis --faults pause,kill --seeds 400 --save found");
    let files = Vec::from_iter(names_in(&dir.join("found")).iter().map(|name| format!("found/{name}")));
    assert!(files.len() > 1);
    let mut suite = program(&["suite", "found", "--json", "all.json", "--junit", "all.xml", "--github"]);
    let suite = Ran::of(suite.current_dir(&dir).env("GITHUB_STEP_SUMMARY", "all.md").output().unwrap());
    let read = |name| fs::read_to_string(dir.join(name)).unwrap();
    assert_eq!((suite.code, suite.stdout.matches("reproduces  redis-off").count()), (0, files.len()));
    assert_eq!(read("all.xml").matches("<skipped message=\"reproduces: lost_debits").count(), files.len());
    assert!(!read("all.md").contains('✅') && read("all.md").contains("reproduces"), "{}", read("all.md"));
    let document: Value = serde_json::from_str(&read("all.json")).unwrap();
    assert_eq!([&document["reproduced"], &document["passed"]], [&json!(files), &json!(files.len())]);

    for shard in 1..=2 {
        run(&dir, &format!("suite found --shard {shard}/2 --json {shard}.json"));
    }
    let merged = run(&dir, "merge 2.json 1.json --json merged.json");
    assert!(merged.stdout.starts_with(&format!("0 passed, {} reproduce", files.len())), "{}", merged.stdout);
    assert_eq!(read("merged.json"), read("all.json"));
}

const PLAIN_DEL: &str = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis-plain-del']\nworkloads = ['ledger']\n\
    fences = ['off']\nseeds = 1\nparameters = { clients = 3, jobs = 1 }\n\
    [[faults]]\nkind = 'hold-message'\ntarget = 'client'\nto = 'redis'\n\
    at = { event = 'acquire-request', occurrence = 1 }\nduration = '1s'\n\
    [[expect]]\nlost_debits = '>0'\nblame = ['client']\nfixed = true\n";

/// Asserts that only a nearby run fails, that its command replays the loss, and returns its seed.
#[track_caller]
fn seed_of_recurrence(dir: &Path, text: &str) -> u64 {
    assert_suite(dir, text, 1, "The failure is not fixed");
    let ran = run(dir, "scenario finding.toml");
    assert!(ran.code == 1 && ran.stdout.contains("The failure is not fixed"), "{}", ran.stdout);
    let (_, failure) = ran.stdout.split_once("NOT AS EXPECTED").unwrap();
    let (_, arguments) = failure.lines().find_map(|line| line.split_once(" replay ")).unwrap();
    assert!(run(dir, &format!("replay {arguments}")).stdout.contains(" LOST "), "{arguments}");
    arguments.split(' ').skip_while(|argument| *argument != "--seed").nth(1).unwrap().parse().unwrap()
}

#[test]
fn a_lucky_seed_is_not_a_fix() {
    let dir = scratch("finding-seed");
    assert!(seed_of_recurrence(&dir, PLAIN_DEL) <= 100);
    assert_suite(&dir, &PLAIN_DEL.replace("redis-plain-del", "redis"), 0, "did not recur in 300 more runs");
}

#[test]
fn a_changed_timing_is_not_a_fix() {
    let dir = scratch("finding-timing");
    let found = format!("{}fixed = true\n", include_str!("../../released/e80c73d/finding.toml"));
    // At the second occurrence, the other client has finished.
    let moved = found.replace("occurrence = 1", "occurrence = 2");
    assert_eq!(seed_of_recurrence(&dir, &moved) / 1_000_000_000, 1);
    let outlasted = found.replace("lease = \"30s\"", "lease = \"60s\"");
    assert_eq!(seed_of_recurrence(&dir, &outlasted) / 1_000_000_000, 2);
    let unblamed = Vec::from_iter(outlasted.lines().filter(|line| !line.starts_with("blame"))).join("\n");
    assert_eq!(seed_of_recurrence(&dir, &unblamed) / 1_000_000_000, 2);
    assert_suite(&dir, &found.replace("\"off\"", "\"version\""), 0, "1 passed");
}

#[test]
fn a_late_holder_is_not_the_defect_that_was_fixed() {
    let dir = scratch("finding-other-cause");
    let pause = "[[faults]]\nkind = 'pause'\ntarget = 'holder'\nat = { point = 'before-write' }\nduration = '1s'\n[[expect]]";
    let repaired = PLAIN_DEL.replace("redis-plain-del", "redis").replace("[[expect]]", pause);
    assert_suite(&dir, &repaired.replace("'client']", "'client', 'holder']"), 0, "1 passed");
    seed_of_recurrence(&dir, &repaired.replace("['client']", "['holder']"));
}

#[test]
fn a_longer_timer_or_a_shorter_job_is_not_a_fix() {
    let pause = "kind = 'pause'\ntarget = 'holder'\nat = { point = 'before-write' }\nduration = '15s'";
    let restart = "kind = 'kill'\ntarget = 'redis'\nat = 'first-grant + 1s'\nduration = '500ms'";
    for (lock, change, fault) in [
        ("postgres-advisory-elsewhere", "postgres_idle_timeout = '60s'", pause),
        ("consul", "consul_lock_delay = '60s'", pause),
        ("redis", "retry = '60s'", pause),
        ("redis", "work = '500ms'", restart),
    ] {
        let text = format!(
            "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nworkloads = 'ledger'\nfences = 'off'\nseeds = 3\n\
             [parameters]\n{change}\n[[faults]]\n{fault}\n[[expect]]\nlost_debits = '>0'\nfixed = true\n"
        );
        assert_suite(&scratch("finding-timer"), &text, 1, "The failure is not fixed");
    }
}
