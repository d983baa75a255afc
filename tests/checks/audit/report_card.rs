//! The flags and outputs of `fencepost audit`.

use std::fs;
use std::process::{Command, Stdio};

use fencepost_scenarios::design::Design;
use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says, eventually};
use crate::support::schema::{assert_described, published};
use crate::support::{Ran, send};

/// Audits the adapter that keeps its lease in files.
fn audit(sandbox: &Sandbox, defect: &str, flags: &str) -> Command {
    fs::write(sandbox.path("adapter.sh"), include_str!("../../live/file_lease.sh")).unwrap();
    let mut command = sandbox.command(&format!("audit --server none {flags}"));
    command.args(["--client", &format!("sh adapter.sh . {defect}")]);
    command
}

#[test]
fn bad_flags_are_refused_before_anything_runs() {
    let sandbox = Sandbox::new("card-refusals");
    for (line, reason) in [
        ("", "add --library redis-py"),
        ("--library redis-pi", "did you mean `redis-py`?"),
        ("--library redis-py --allow expiry,release-ownr", "did you mean `release-owner`?"),
        ("--library redis-py --allow everything", "available: exclusion,"),
        ("--library redis-py --json out --junit out", "name the same file"),
        ("--library redis-py --print-design --json -", "both write to stdout"),
        ("--server none --client true --print-design", "none for --server none"),
    ] {
        let mut command = sandbox.command(&format!("audit {line}"));
        command.env("PATH", sandbox.path("tmp"));
        let ran = sandbox.run(command, 2);
        assert_says(&ran.stderr, &[reason]);
        assert_eq!(ran.stdout, "");
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_every_output_has_the_same_conclusion() {
    let sandbox = Sandbox::new("card-outputs");
    let flags = "--json a.json --junit a.xml --markdown a.md --report a.html --allow quorum";
    let ran = sandbox.run(audit(&sandbox, "always-grants", flags), 1);
    for output in
        ["a.json", "a.xml", "a.md", "a.html"].map(|file| sandbox.read(file)).iter().chain([&ran.stdout])
    {
        assert_says(output, &["file-lease 1.0", "can admit a second holder", "exclusion"]);
    }
    assert_says(&ran.stderr, &["--allow quorum is not needed: that check was not tested"]);
    let document = serde_json::from_str(&sandbox.read("a.json")).unwrap();
    assert_described(&published("audit.schema.json"), document, "/checks/0");
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_a_signal_leaves_no_pass_and_no_process() {
    let sandbox = Sandbox::new("card-signal");
    let mut command = audit(&sandbox, "", "--lease 2s --json -");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A client is paused only after the experiments without a fault, which would have passed some checks.
    let has_started = eventually(60, || sandbox.has_paused_process());
    send("INT", &child);
    let ran = Ran::of(child.wait_with_output().unwrap());
    assert_eq!((ran.code, has_started), (130, true), "{}", ran.stderr);
    let card: Value = serde_json::from_str(&ran.stdout).unwrap();
    let checks = card["checks"].as_array().unwrap();
    assert!(checks.iter().any(|check| check["name"] == "release" && check["experiments"] != 0), "{card:#}");
    assert!(
        card["interrupted"] == true && checks.iter().all(|check| check["status"] != "passed"),
        "{card:#}"
    );
    sandbox.assert_clean();
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_audit_prints_a_design_that_review_tests() {
    let sandbox = Sandbox::new("card-design");
    let ran = sandbox.run(sandbox.command("audit --library redis-py --print-design --json a.json"), 0);
    let design = Design::parse("design.toml", &ran.stdout).unwrap();
    assert_eq!(design.behaviour(), ["no renewal", "no deadline check", "no token"]);
    let document: Value = serde_json::from_str(&sandbox.read("a.json")).unwrap();
    assert_described(&published("audit.schema.json"), document, "/behaviour");

    fs::write(sandbox.path("design.toml"), &ran.stdout).unwrap();
    assert_says(&sandbox.run(sandbox.command("review design.toml"), 1).stdout, &["CORRUPTS DATA"]);
}
