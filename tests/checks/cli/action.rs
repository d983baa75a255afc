//! The GitHub Action fails its step unless the user's design was tested and passed. `dist/check` tests how it unpacks a release.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::{Ran, scratch, shell};

const ACTION: &str = include_str!("../../../action.yml");

/// Stands in for GitHub's CLI. It records its arguments, and has a release only in `acme/fencepost`.
const GH: &str = r#"#!/bin/sh
echo "$1 $2 $3 $4 $5" >"$RUNNER_TEMP/requested"
[ "$5" = acme/fencepost ] || exit 1
cd "$9" && mkdir -p release/bin && echo "$3" >release/bin/fencepost
archive=${7%?}
tar -czf "$archive" release && shasum -a 256 "$archive" >"$archive.sha256"
"#;

/// Runs the first step of an action that is unpacked at `path`, as if `outer/action@v9.9.9` used it. Returns the
/// runner's temporary directory too.
fn install(test: &str, path: &str) -> (Ran, PathBuf) {
    let dir = scratch(test);
    let action = dir.join(path);
    fs::create_dir_all(action.join("dist")).unwrap();
    fs::copy("dist/action", action.join("dist/action")).unwrap();
    fs::write(dir.join("gh"), GH).unwrap();

    let (_, rest) = ACTION.split_once("- id: install\n").unwrap();
    let (definition, _) = rest.split_once("\n\n").unwrap();
    assert!(!definition.contains("github.action_re"), "these contexts can describe an outer action");
    let (_, script) = definition.split_once("run: |\n").unwrap();
    let mut step = shell(r#"chmod +x "$RUNNER_TEMP/gh" && PATH=$RUNNER_TEMP:$PATH bash -ec "$SCRIPT""#);
    step.envs([("SCRIPT", script), ("RUNNER_OS", "Linux"), ("RUNNER_ARCH", "X64")]).env_remove("ImageOS");
    step.envs([("GITHUB_ACTION_REPOSITORY", "outer/action"), ("GITHUB_ACTION_REF", "v9.9.9")]);
    step.envs([("GITHUB_ACTION_PATH", &action), ("RUNNER_TEMP", &dir)]);
    step.envs([("GITHUB_OUTPUT", dir.join("outputs")), ("GITHUB_PATH", dir.join("path"))]);
    (Ran::of(step.output().unwrap()), dir)
}

fn read(dir: &Path, name: &str) -> String {
    fs::read_to_string(dir.join(name)).unwrap()
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_a_nested_action_downloads_its_own_release() {
    let (ran, dir) = install("action-release", "_actions/acme/fencepost/v1.2.3");
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert_eq!(read(&dir, "requested"), "release download v1.2.3 --repo acme/fencepost\n");
    assert_eq!(read(Path::new(read(&dir, "path").trim_end()), "fencepost"), "v1.2.3\n");
    assert!(!dir.join("outputs").exists(), "a cache key would start a build");
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_any_other_ref_is_built_whatever_the_tag_of_an_outer_action() {
    for path in [
        "_actions/acme/fencepost/main",
        "_actions/acme/fencepost/fix/v1.2.3",
        "_actions/outer/action/v9.9.9/vendor/fencepost",
        "checkout/acme/fencepost/v1.2.3",
    ] {
        let (ran, dir) = install("action-source", path);
        assert!(ran.code == 0 && !dir.join("requested").exists(), "{path}: {}{}", ran.stdout, ran.stderr);
        let outputs = read(&dir, "outputs");
        assert_eq!(
            outputs.trim_end().strip_prefix("key=fencepost-Linux-X64-").map(str::len),
            Some(64),
            "{outputs}"
        );
    }
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_a_failed_download_has_an_exit_code() {
    let (ran, _) = install("action-no-release", "_actions/acme/fork/v1.2.3");
    assert!(ran.code == 2 && ran.stdout.contains("Could not download"), "{}{}", ran.stdout, ran.stderr);
    // The runner then skips the step `run`, so the action's output takes the other operand.
    let output = format!("value: ${{{{ steps.run.outputs.exit-code || '{}' }}}}\n", ran.code);
    assert!(ACTION.contains(&output), "action.yml lacks {output}");
}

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
        ("--lock none\n--fence 'version'\n", 0, "1 passed"),
        ("--lock none", 1, "1 failed"),
        ("--lock redis --fence version --set limit=50ms", 5, "could not be fully tested"),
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
