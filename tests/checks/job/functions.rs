//! `fencepost audit --call`, which audits a function in a process that stays alive.

use super::verdicts::ROOT;
use crate::support::sandbox::{Sandbox, assert_says};

/// Audits a function of `tests/jobs/functions`, and returns all output.
#[track_caller]
fn call(sandbox: &Sandbox, function: &str, flags: &str, code: i32) -> String {
    let mut command = sandbox.command(&format!("audit --no-fixes {flags}"));
    let imports = sandbox.path("imports");
    std::fs::write(&imports, "").unwrap();
    command.args(["--call", function, "--allow-write"]).arg(&imports).env("IMPORTS", &imports);
    command.current_dir(format!("{ROOT}/tests/jobs/functions"));
    let ran = sandbox.run(command, code);
    ran.stdout + &ran.stderr
}

#[test]
#[ignore = "needs Redis: .ci/run runs it"]
fn real_job_example_of_a_function_is_imported_once_for_each_instance() {
    let sandbox = Sandbox::new("call-imports");
    let report = call(&sandbox, r#"counter:add_async {"key": "sum"}"#, "", 1);
    assert_says(&report, &["loses an update", "The key sum is 1, but 2", "counter.py:18 in add"]);
    assert_eq!(sandbox.read("imports"), "imported\n".repeat(2));
}

#[test]
#[ignore = "needs Redis and Node.js: .ci/full runs it"]
fn real_jobs_as_functions_get_the_verdicts_of_their_commands() {
    let sandbox = Sandbox::new("call-verdicts");
    for (function, flags, code, expected) in [
        ("counter.py:add", "--rival counter.cjs:nested.add", 1, "loses an update"),
        ("counter:add_later", "", 1, "loses an update"),
        ("counter.cjs:addLater", "", 1, "loses an update"),
        ("counter:add_once_per_process", "", 1, "restarted for each run"),
        ("counter:reveal", "--setup counter:store_code", 5, "the output that only one gives"),
        ("counter:increment_and_exit", "", 0, "No race was found"),
        ("counter.cjs:incrementAndExit", "", 0, "No race was found"),
        ("counter:add [1, 2]", "", 5, "fails even when it runs alone: TypeError"),
        ("counter:ad", "", 2, "has no attribute 'ad'"),
        ("counter.cjs:add", "", 2, "exports no function add"),
        ("counter:add", "--setup counter:add_async", 2, "--setup: counter:add_async got TypeError"),
    ] {
        assert_says(&call(&sandbox, function, flags, code), &[expected]);
    }
}

#[test]
#[ignore = "needs Redis, PostgreSQL, Celery, Django and Node.js: .ci/full runs it"]
fn real_jobs_of_task_queues_fail_only_without_their_locks() {
    let sandbox = Sandbox::new("call-examples");
    for (prefix, line) in [
        ("celery/", "billing.py:15 in settle"),
        ("django/command-", "restock.py:18 in handle"),
        ("bullmq/", "processor.cjs:13 in sell"),
    ] {
        for (file, code, expected) in [("broken", 1, line), ("correct", 0, "No race was found")] {
            let mut command = sandbox.command("audit --no-fixes");
            command.arg(format!("{ROOT}/examples/job/{prefix}{file}.toml"));
            assert_says(&sandbox.run(command, code).stdout, &[expected]);
        }
    }
}
