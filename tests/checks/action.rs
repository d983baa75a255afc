//! The GitHub Action fails its step unless the user's design was tested and passed. `dist/check` tests how it unpacks a release.

use std::fs;

use crate::support::{Ran, scratch, shell};

/// Runs the last step of the action, and returns its summary and its outputs too.
fn step(test: &str, command: &str, args: &str) -> (Ran, String, String) {
    let dir = scratch(test);
    let (summary, outputs) = (dir.join("summary"), dir.join("outputs"));
    let mut step = shell("dist/action run \"$COMMAND\" \"$ARGS\"");
    step.envs([("COMMAND", command), ("ARGS", args)]);
    step.envs([("GITHUB_STEP_SUMMARY", &summary), ("GITHUB_OUTPUT", &outputs)]);
    let ran = Ran::of(step.output().unwrap());
    let [summary, outputs] = [summary, outputs].map(|path| fs::read_to_string(path).unwrap_or_default());
    (ran, summary, outputs)
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_the_step_takes_the_exit_code_and_the_verdict_of_the_review() {
    for (args, code, verdict) in [
        ("--lock none\n--fence 'cas'\n", 0, "1 passed"),
        ("--lock none", 1, "1 failed"),
        ("--lock redis --fence cas --set limit=50ms", 5, "could not be fully tested"),
    ] {
        let (ran, summary, outputs) = step("action-review", "review", args);
        assert_eq!((ran.code, outputs), (code, format!("exit-code={code}\n")), "{}", ran.stderr);
        assert!(summary.contains(verdict), "{summary}");
    }
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_inputs_that_would_test_nothing_are_refused() {
    for (command, args, cause) in [
        ("suite", " \n", "args is empty"),
        ("suite", "--seeds 1", "must begin with a directory"),
        ("review", "--lock redis --print", "without testing anything"),
        ("review", "'lock.toml", "unmatched quote"),
        ("review", "lock.toml -vh", "without testing anything"),
        ("suite", "examples/lock.toml --shard 2/2", "without testing anything"),
        ("list", "locks", "must be review, suite or audit"),
    ] {
        let (ran, _, outputs) = step("action-refused", command, args);
        assert!(ran.code == 2 && ran.stdout.contains(cause), "{command} {args}: {}", ran.stdout);
        assert_eq!(outputs, "exit-code=2\n");
    }
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_arguments_are_not_expanded() {
    let (ran, ..) = step("action-text", "review", "\"$(echo a) $HOME *.toml\"");
    assert!(ran.code == 2 && ran.stderr.contains("$(echo a) $HOME *.toml"), "{}", ran.stderr);
}

#[test]
#[ignore = "needs Redis and npm's redis-lock"]
fn real_audit_adds_its_report_card_to_the_summary() {
    let (ran, summary, _) = step("action-audit", "audit", "--library redis-lock");
    assert!(ran.code == 1 && summary.contains("release-owner"), "{summary}{}", ran.stderr);
}
