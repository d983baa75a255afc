//! The parts of `fencepost audit --job` that lie outside one search, and so outside the recordings: limits, further
//! servers and the budget.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::verdicts::{ROOT, audit};
use crate::support::sandbox::{Sandbox, assert_says};

/// Returns a sandbox whose `schema.sql` has a plan with a limit, and then some more SQL.
fn with_plan(name: &str, limit: u32, more: &str) -> Sandbox {
    let sandbox = Sandbox::new(name);
    let schema = format!(
        "CREATE TABLE plans AS SELECT {limit} AS projects_max; CREATE TABLE projects (id serial PRIMARY KEY); {more}"
    );
    fs::write(sandbox.path("schema.sql"), schema).unwrap();
    sandbox
}

fn audit_quota(sandbox: &Sandbox, lock: &str, flags: &str) -> Command {
    let job = format!("psql -qXv ON_ERROR_STOP=1 -v lock='{lock}' -f '{ROOT}/tests/jobs/shell/quota.sql'");
    audit(sandbox, &job, &format!("--schema schema.sql {flags}"))
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_are_raced_at_their_limit() {
    let sandbox = with_plan("job-limit", 20, "");
    let ran = sandbox.run(audit_quota(&sandbox, "", ""), 1);
    assert_says(&ran.stdout, &["the data of 19 earlier runs", "+after-19"]);
    let schedule = ran.stdout.split_whitespace().find(|word| word.starts_with("order:")).unwrap();
    sandbox.run(audit_quota(&sandbox, "", &format!("--schedule {schedule}")), 1);

    let ran = sandbox.run(audit_quota(&sandbox, "FOR UPDATE", ""), 0);
    assert!(!ran.stdout.contains("No limit"), "{}", ran.stdout);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_that_reach_no_limit_pass_only_without_a_stale_count() {
    let sandbox = with_plan("job-far-limit", 100, "");
    let count = |lock: &str, insert: &str, flags: &str| {
        let job = format!(
            "psql -qXc BEGIN -c 'SELECT 1 FROM plans {lock}' -c 'SELECT count(*) FROM projects' -c '{insert}' -c COMMIT"
        );
        audit(&sandbox, &job, &format!("--schema schema.sql {flags}"))
    };
    let insert = "INSERT INTO projects DEFAULT VALUES";
    let ran = sandbox.run(count("", insert, ""), 5);
    assert_says(&ran.stdout, &["the number of rows in projects", "21 serial runs", "--allow stale-read"]);
    sandbox.run(count("", insert, "--allow stale-read"), 0);
    sandbox.run(count("FOR UPDATE", insert, ""), 0);
    // This job reads only the result of the comparison, which is the same in every run.
    sandbox.run(audit_quota(&sandbox, "", ""), 5);
    sandbox.run(audit_quota(&sandbox, "FOR UPDATE", ""), 0);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_keep_a_stale_count_in_doubt_if_their_last_runs_do_other_work() {
    let sandbox = with_plan("job-late-boundary", 25, "");
    let job = "q() { psql -qXAtc \"$1\"; }; [ $(q 'SELECT count(*) FROM projects') -lt 25 ] || exit 1
        [ $(q 'INSERT INTO projects DEFAULT VALUES RETURNING id') -lt 20 ] || q 'SELECT 1 FROM pg_sleep(0)' >/dev/null";
    let ran = sandbox.run(audit(&sandbox, job, "--schema schema.sql"), 5);
    assert_says(&ran.stdout, &["the number of rows in projects", "--allow stale-read"]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_jobs_keep_a_stale_read_of_redis_in_doubt() {
    let sandbox = Sandbox::new("job-far-redis-limit");
    let run = |take: &str, code| {
        let job = format!("r() {{ redis-cli -u $REDIS_URL \"$@\"; }}; {take}");
        sandbox.run(audit(&sandbox, &job, ""), code).stdout
    };
    for take in [
        "[ $(r LLEN seats) -lt 25 ] && r RPUSH seats taken",
        "[ 0$(r GET seats) -lt 25 ] && r INCR seats",
        "[ $(r LLEN seats) -lt 25 ] && r EVAL \"return redis.call('rpush', KEYS[1], 'taken')\" 1 seats",
    ] {
        assert_says(&run(take, 5), &["seats", "--allow stale-read"]);
    }
    run("[ $(r INCR seats) -le 25 ]", 0);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_jobs_are_raced_before_a_run_that_hangs() {
    let sandbox = Sandbox::new("job-hang");
    let job = |take: &str| format!("r() {{ redis-cli -u $REDIS_URL \"$@\"; }}; {take}");
    let racy = job("while [ $(r LLEN slots) -ge 3 ]; do sleep 0.5; done; r RPUSH slots taken");
    let ran = sandbox.run(audit(&sandbox, &racy, "--timeout 15s"), 1);
    let schedule = ran.stdout.split_whitespace().find(|word| word.ends_with("+after-2")).unwrap();
    sandbox.run(audit(&sandbox, &racy, &format!("--schedule {schedule}")), 1);
    let script = "return redis.call('llen', 'slots') < 3 and redis.call('rpush', 'slots', 'taken') or 0";
    let atomic = job(&format!("while [ $(r EVAL \"{script}\" 0) = 0 ]; do sleep 0.5; done"));
    sandbox.run(audit(&sandbox, &atomic, "--timeout 15s"), 0);
}

#[test]
#[ignore = "needs Redis, and takes minutes: .ci/full runs it"]
fn real_jobs_that_go_ahead_after_half_a_minute_fail() {
    let sandbox = Sandbox::new("job-long-wait");
    let job = "r() { redis-cli -u $REDIS_URL \"$@\"; }
        for _ in $(seq 60); do [ $(r SET lock 1 NX EX 600) ] && break; sleep 0.5; done
        r SET runs $(($(r GET runs) + 1)); r DEL lock";
    assert_says(&sandbox.run(audit(&sandbox, job, ""), 1).stdout, &["stops waiting for the lock"]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_get_the_same_results_on_any_number_of_servers() {
    // A copy that ran this again would have other rows.
    let sandbox = with_plan("job-parallel", 3, "ALTER TABLE plans ADD id uuid DEFAULT gen_random_uuid();");
    for (lock, code) in [("", 1), ("FOR UPDATE", 0)] {
        let [one, four] = [1, 4].map(|count| {
            let ran = sandbox.run(audit_quota(&sandbox, lock, &format!("--parallel {count} --json -")), code);
            assert!(!ran.stderr.contains("--parallel"), "{}", ran.stderr);
            let card: Value = serde_json::from_str(&ran.stdout).unwrap();
            let result = |check: &Value| {
                [&check["status"], &check["schedules"], &check["finding"]["schedule"]].map(Value::clone)
            };
            card["checks"].as_array().unwrap().iter().map(result).collect::<Vec<_>>()
        });
        assert_eq!(one, four);
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_are_compared_in_a_table_that_only_a_trigger_changes_in_a_race() {
    let sandbox = Sandbox::new("job-trigger");
    let schema = "CREATE TABLE seats (takers int); INSERT INTO seats VALUES (0); CREATE TABLE alarms (takers int);
        CREATE FUNCTION alarm() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO alarms VALUES (new.takers); RETURN new; END';
        CREATE TRIGGER crowded AFTER UPDATE ON seats FOR EACH ROW WHEN (new.takers > 1) EXECUTE FUNCTION alarm();";
    fs::write(sandbox.path("schema.sql"), schema).unwrap();
    let job = "psql -qXc 'UPDATE seats SET takers = takers + 1' -c 'UPDATE seats SET takers = takers - 1' \
               -c 'INSERT INTO seats SELECT NULL'";
    for count in [1, 3] {
        let ran = sandbox.run(audit(&sandbox, job, &format!("--schema schema.sql --parallel {count}")), 5);
        assert_says(&ran.stdout, &["--ignore 'table alarms'"]);
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_do_not_pass_once_the_budget_has_ended() {
    let sandbox = with_plan("job-budget", 3, "");
    let job = "psql -qXc 'INSERT INTO projects DEFAULT VALUES' && sleep 30";
    let ran = sandbox.run(audit(&sandbox, job, "--schema schema.sql --budget 5s"), 5);
    assert_says(&ran.stdout, &["the budget ended", "Not tried: all schedules"]);
    sandbox.assert_clean();
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_are_checked_with_the_search_path_of_their_database() {
    let sandbox = Sandbox::new("job-search-path");
    let schema = "CREATE SCHEMA app; CREATE TABLE app.visits (n int); ALTER DATABASE fencepost SET search_path TO app;";
    fs::write(sandbox.path("schema.sql"), schema).unwrap();
    let mut command = audit(&sandbox, "psql -qXc 'INSERT INTO visits VALUES (1)'", "--schema schema.sql");
    command.args(["--check", "SELECT min(n) = 1 FROM visits"]);
    sandbox.run(command, 0);
}

#[test]
#[ignore = "needs Redis, PostgreSQL and psycopg: .ci/full runs it"]
fn real_jobs_have_a_headline_that_names_what_happened() {
    let sandbox = Sandbox::new("job-headlines");
    let transfer = |payer| format!("psql -qXv ON_ERROR_STOP=1 -f shell/transfer.sql -v payer={payer}");
    let mut deadlock = audit(&sandbox, &transfer(1), "--schema shell/shop.sql");
    deadlock.args(["--rival", &transfer(2)]);
    let mut stuck = audit(&sandbox, "sh shell/late_expiry.sh", "");
    stuck.args(["--setup", "redis-cli -u $REDIS_URL RPUSH pending a"]);
    let outbox =
        audit(&sandbox, "python3 cases.py outbox", "--schema schema.sql --http PAYMENT_URL --max-wait 1s");

    for (mut command, code, expected) in [
        (deadlock, 1, ["dies of a deadlock", "--allow deadlock"]),
        (stuck, 3, ["leaves a stuck lock", "left without an expiry"]),
        (outbox, 1, ["at-least-once delivery", "--allow session"]),
    ] {
        command.current_dir(format!("{ROOT}/tests/jobs"));
        assert_says(&sandbox.run(command, code).stdout, &expected);
    }
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_jobs_on_mysql_read_from_the_snapshot_of_their_first_query() {
    let sandbox = Sandbox::new("job-snapshot");
    let flags = "--server mysql --schema schema.sql --schedule order:2";
    let mut command = audit(&sandbox, "python3 cases.py transfer_from_snapshot", flags);
    command.args(["--setup", "python3 cases.py second_account"]).current_dir(format!("{ROOT}/tests/jobs"));
    assert_says(&sandbox.run(command, 1).stdout, &["A read it from the older snapshot"]);
}

#[test]
#[ignore = "needs Redis, PostgreSQL and MySQL: .ci/full runs it"]
fn real_jobs_that_block_each_other_are_told_who_waits_for_whom() {
    let sandbox = Sandbox::new("job-blocked");
    fs::write(sandbox.path("schema.sql"), include_str!("../../jobs/schema.sql")).unwrap();
    let job =
        |locks: [&str; 2]| format!("python3 '{ROOT}/tests/jobs/cases.py' crossed_locks {}", locks.join(" "));
    for (server, second, waits) in [
        (
            "postgres",
            "2",
            ["A waits for B in SELECT pg_advisory_lock(", "B waits for A in SELECT pg_advisory_lock("],
        ),
        ("mysql", "key", ["A waits for B by repeating SET lock", "B waits for A in SELECT GET_LOCK('1'"]),
    ] {
        let flags = format!("--schema schema.sql --server {server} --schedule order:2 --timeout 15s");
        let mut command = audit(&sandbox, &job(["1", second]), &flags);
        command.args(["--rival", &job([second, "1"])]);
        let report = sandbox.run(command, 5).stdout;
        assert_says(&report, &["A and B block each other", waits[0], waits[1]]);
        assert!(!report.contains("slow"), "{report}");
    }
}
