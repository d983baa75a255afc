//! No command that runs a user's program or quotes a user's log publishes the secrets in them.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::verdicts::audit;
use crate::support::Ran;
use crate::support::sandbox::{Sandbox, assert_says};

const FORMATS: &str = "--json a.json --junit a.xml --markdown a.md --report a.html";
const FILES: [&str; 4] = ["a.json", "a.xml", "a.md", "a.html"];

/// Returns the outputs of a command, none of which has a planted secret, even in part.
#[track_caller]
fn outputs(sandbox: &Sandbox, ran: Ran, files: &[&str]) -> Vec<String> {
    let outputs =
        Vec::from_iter(files.iter().map(|file| sandbox.read(file)).chain([ran.stdout + &ran.stderr]));
    for output in &outputs {
        assert_eq!(Vec::from_iter(output.lines().filter(|line| line.contains("plant"))), [""; 0]);
    }
    outputs
}

fn leaky(sandbox: &Sandbox, arguments: &str) -> Command {
    let schema = "CREATE TABLE wallets (id int PRIMARY KEY, balance int, api_key text);\n\
                  CREATE TABLE logins (password text);\n\
                  INSERT INTO wallets VALUES (1, 1000, 'planted-Data2Kc');";
    fs::write(sandbox.path("schema.sql"), schema).unwrap();
    fs::write(sandbox.path("leaky.py"), include_str!("../../jobs/leaky.py")).unwrap();
    fs::write(sandbox.path(".env"), "SIGNING_SECRET=planted-File7Mr\n").unwrap();
    let job = format!("PAY_API_KEY='planted-Cmd9 Xs' python3 leaky.py --token planted-Flag1Jy {arguments}");
    let mut command =
        audit(sandbox, &job, &format!("--schema schema.sql --http PAY_URL --verbose {FORMATS}"));
    command.env("MAIL_PASSWORD", "planted-Env/0+Gf");
    command
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/run runs it"]
fn real_job_does_no_harm_to_secrets_in_any_format_and_its_command_still_runs() {
    let sandbox = Sandbox::new("secrets-job");
    let ran = sandbox.run(leaky(&sandbox, ""), 1);
    assert_says(&ran.stdout, &["First set PAY_API_KEY and TOKEN to"]);
    for output in outputs(&sandbox, ran, &FILES) {
        assert_says(&output, &["sender:7", "ord_81Xk2", "idem-5Zq71", "wallets.balance is 990"]);
    }

    let card: Value = serde_json::from_str(&sandbox.read("a.json")).unwrap();
    assert_eq!(card["job"], "PAY_API_KEY='***' python3 leaky.py --token *** ");
    let mut rerun = Command::new("sh");
    let line = format!("{} --verbose", card["checks"][0]["finding"]["rerun"].as_str().unwrap());
    rerun.args(["-c", &line]).current_dir(&sandbox.0);
    rerun.envs([
        ("PAY_API_KEY", "planted-Cmd9 Xs"),
        ("TOKEN", "planted-Flag1Jy"),
        ("MAIL_PASSWORD", "planted-Env"),
    ]);
    assert_says(&outputs(&sandbox, sandbox.run(rerun, 1), &[])[0], &["Only one schedule was run"]);
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_that_fail_publish_no_secret_from_their_output() {
    let sandbox = Sandbox::new("secrets-output");
    let ran = sandbox.run(leaky(&sandbox, "--crash"), 5);
    assert_says(
        &outputs(&sandbox, ran, &FILES)[0],
        &["cannot log in with *** or *** at amqp://app:***@queue"],
    );

    let mut command = leaky(&sandbox, "");
    command.args(["--setup", "python3 leaky.py --crash"]);
    assert_says(&outputs(&sandbox, sandbox.run(command, 2), &[])[0], &["cannot log in with *** or ***"]);

    // The first secret comes from the schema and is deleted. The setup itself stores the second.
    let setup = "import os, psycopg, sys\n\
                 db = psycopg.connect(os.environ['DATABASE_URL'], autocommit=True)\n\
                 [(key,)] = db.execute('DELETE FROM wallets RETURNING api_key')\n\
                 db.execute(\"INSERT INTO logins VALUES ('planted-Setup3Fw')\")\n\
                 sys.exit(f'refused {key} and planted-Setup3Fw')";
    fs::write(sandbox.path("setup.py"), setup).unwrap();
    let mut command = leaky(&sandbox, "");
    command.args(["--setup", "python3 setup.py"]);
    assert_says(&outputs(&sandbox, sandbox.run(command, 2), &[])[0], &["refused *** and ***"]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_calls_that_differ_only_in_the_token_of_their_path_are_masked_but_not_confused() {
    let sandbox = Sandbox::new("secrets-path");
    // Each token comes from the source, so nothing labels it. In a race, both instances use the first.
    let script = "import os, redis, urllib.request\n\
                  server = redis.Redis.from_url(os.environ['REDIS_URL'])\n\
                  count = int(server.get('count') or 0)\n\
                  token = ['planted-Kq7Wm2Zr9Tx4Vb6Ny3Hs8', 'planted-Hs8Ny3Vb6Tx4Zr9Wm2Kq7'][count % 2]\n\
                  urllib.request.urlopen(f'{os.environ[\"CHAT_URL\"]}/bot12:{token}/send', b'hello')\n\
                  server.incr('count')";
    fs::write(sandbox.path("alert.py"), script).unwrap();
    let job = "python3 alert.py https://chat.example/hooks/planted-Zr9Kq7Wm2Ny3Hs8Tx4Vb6";
    let ran = sandbox.run(audit(&sandbox, job, &format!("--http CHAT_URL --verbose {FORMATS}")), 1);
    assert_says(&ran.stdout, &["POST /bot12:***/send", "First set TOKEN to"]);
    outputs(&sandbox, ran, &FILES);
}

#[test]
fn errors_mask_the_secrets_of_a_command_and_its_environment() {
    let sandbox = Sandbox::new("secrets-errors");
    let client = "API_KEY=planted-Cmd9Xs; echo \"refused $API_KEY and $MAIL_PASSWORD\" >&2; exit 3";
    for line in ["audit", "live gc-pause"] {
        let mut command = sandbox.command(&format!("{line} --server none --client"));
        command.arg(client).env("MAIL_PASSWORD", "planted-Env0Gf");
        assert_says(
            &outputs(&sandbox, sandbox.run(command, 2), &[])[0],
            &["API_KEY=***", "refused *** and ***"],
        );
    }
    for (request, expected) in [
        ("/pay?api_key=planted-Qry6Hd1", "/pay?api_key=***"),
        ("/cron/planted-Kq7Wm2Zr9Tx4Vb6Ny3Hs8", "/cron/***"),
    ] {
        let mut command = audit(&sandbox, "true", "");
        command.args(["--request", request]);
        assert_says(&outputs(&sandbox, sandbox.run(command, 2), &[])[0], &[expected]);
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_clients_publish_no_secret_in_reports_or_saved_runs() {
    let sandbox = Sandbox::new("secrets-client");
    fs::write(sandbox.path("adapter.sh"), include_str!("../../live/file_lease.sh")).unwrap();
    // The adapter puts secrets into its errors and into the name of its library.
    let client = "API_KEY=planted-Cmd9Xs; sh adapter.sh . noisy | \
                  sed -u -e \"s/<busy>/no $API_KEY $MAIL_PASSWORD/\" -e \"s/file-lease/$API_KEY &/\"";
    let run = |line: &str| {
        let mut command = sandbox.command(&format!("{line} --server none --client"));
        Ran::of(command.arg(client).env("MAIL_PASSWORD", "planted-Env0Gf").output().unwrap())
    };
    let ran = run(&format!("audit --verbose {FORMATS}"));
    assert_says(&outputs(&sandbox, ran, &FILES)[0], &["*** file-lease", "no *** ***"]);

    let ran = run(
        "live gc-pause --seed 0 --fence off --workload ledger --save runs --json a.json --junit a.xml --report a.html",
    );
    let run = fs::read_dir(sandbox.path("runs")).unwrap().next().unwrap().unwrap().path();
    let saved = ["history.jsonl", "run.json"].map(|file| run.join(file).display().to_string());
    let outputs = outputs(&sandbox, ran, &[&saved[0], "a.html", &saved[1], "a.json", "a.xml"]);
    assert_says(&outputs[3], &["no *** ***"]);
    assert_says(&outputs[1], &["$API_KEY"]);
}

#[test]
fn the_lines_and_fields_that_check_quotes_are_redacted() {
    let sandbox = Sandbox::new("secrets-check");
    let long = format!("09:00:00 starting with password={}planted-End4Rw", "x1".repeat(100));
    let bad_time = r#"{"time": "token=planted-Time3Fs", "process": 1, "type": "ok", "f": "acquire"}"#;
    for (file, text, expected) in [
        ("url.log", "09:00:00 connecting to redis://:planted-Url5Wq2@cache", "redis://:***@cache"),
        ("inherited.log", "09:00:00 planted-Env0Gf was refused", "*** was refused"),
        ("long.log", &long, "password=***"),
        ("time.jsonl", bad_time, "token=***"),
    ] {
        fs::write(sandbox.path(file), text).unwrap();
        let mut command = sandbox.command(&format!("check {file} --json a.json --report a.html"));
        command.env("MAIL_PASSWORD", "planted-Env0Gf");
        for output in outputs(&sandbox, sandbox.run(command, 2), &["a.json", "a.html"]) {
            assert_says(&output, &[expected]);
        }
    }
}
