//! `fencepost audit --call`, which audits a function in a process that stays alive.

use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};

use super::verdicts::ROOT;
use crate::support::sandbox::{Sandbox, assert_says, eventually};

/// Audits a function of `tests/jobs/functions`, and returns all output.
#[track_caller]
fn call(sandbox: &Sandbox, function: &str, flags: &str, code: i32) -> String {
    let mut command = sandbox.command(&format!("audit --no-fixes {flags}"));
    let imports = sandbox.path("imports");
    fs::write(&imports, "").unwrap();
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
        ("counter.cjs:addAfterUnref", "", 1, "loses an update"),
        ("counter:add_once_per_process", "", 1, "restarted for each run"),
        ("counter:reveal", "--setup counter:store_code", 5, "the output that only one gives"),
        ("counter:increment_and_exit", "", 0, "No race was found"),
        ("counter.cjs:incrementAndExit", "", 0, "No race was found"),
        ("counter:add [1, 2]", "", 5, "fails even when it runs alone: TypeError"),
        ("counter:ad", "", 2, "has no attribute 'ad'"),
        ("counter:add", "--prepare counter:add --prepare other/counter.py:add", 2, "is taken by"),
        ("counter:add", "--prepare other/counter.py:add --prepare counter:add", 2, "is taken by"),
        ("counter.cjs:add", "", 2, "exports no function add"),
        ("counter:add", "--setup counter:add_async", 2, "--setup: counter:add_async got TypeError"),
    ] {
        assert_says(&call(&sandbox, function, flags, code), &[expected]);
    }
}

#[test]
#[ignore = "needs Python and Node.js: .ci/full runs it"]
fn real_jobs_as_functions_are_called_for_no_other_client() {
    let sandbox = Sandbox::new("call-key");
    for (host, interpreter, option, function) in
        [("py", "python3", "-c", "counter:add"), ("cjs", "node", "-e", "counter.cjs:nested.add")]
    {
        let source = fs::read_to_string(format!("{ROOT}/job/src/execution/call/host.{host}")).unwrap();
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let mut command = Command::new(interpreter);
        command.args([option, &source, function]).current_dir(format!("{ROOT}/tests/jobs/functions"));
        command.env("PORT", port.to_string()).env("IMPORTS", sandbox.path("imports"));
        command.env("PYTHONDONTWRITEBYTECODE", "1");
        // No call reaches Redis, so its address only has to be one of ours.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        command.env("REDIS_URL", format!("redis://{}", silent.local_addr().unwrap()));
        let mut child = command
            .env("FENCEPOST_CALL_KEY", "right")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let response = |key: &str| {
            let (mut stream, mut text) = (TcpStream::connect(("127.0.0.1", port)).ok()?, String::new());
            let body = format!("[\"{function}Missing\", []]\n");
            let head = format!("POST /{key} HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length");
            stream.write_all(format!("{head}: {}\r\n\r\n{body}", body.len()).as_bytes()).ok()?;
            _ = stream.read_to_string(&mut text);
            Some(text)
        };
        eventually(30, || response("right").is_some());
        let responses = ["wrong", "right"].map(|key| response(key).unwrap_or_default());
        child.kill().and_then(|()| child.wait()).unwrap();
        assert_eq!(responses.map(|text| text.contains("Missing")), [false, true], "{interpreter}");
    }
}

#[test]
#[ignore = "needs Redis, PostgreSQL, Celery, Django and Node.js: .ci/full runs it"]
fn real_jobs_of_task_queues_fail_only_without_their_locks() {
    let sandbox = Sandbox::new("call-examples");
    for (prefix, line) in [
        ("celery/", "billing.py:15 in settle"),
        ("django/command-", "restock.py:17 in handle"),
        ("bullmq/", "processor.cjs:13 in sell"),
    ] {
        for (file, code, expected) in [("broken", 1, line), ("correct", 0, "No race was found")] {
            let mut command = sandbox.command("audit --no-fixes");
            command.arg(format!("{ROOT}/examples/job/{prefix}{file}.toml"));
            assert_says(&sandbox.run(command, code).stdout, &[expected]);
        }
    }
}
