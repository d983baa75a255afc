//! `fencepost audit --job`, on jobs whose verdicts are known.

use std::fs;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says, eventually};
use crate::support::schema::{assert_described, published};
use crate::support::{Ran, send};

pub(super) const ROOT: &str = env!("CARGO_MANIFEST_DIR");

pub(super) fn audit(sandbox: &Sandbox, job: &str, flags: &str) -> Command {
    audit_with_fixes(sandbox, job, &format!("{flags} --no-fixes"))
}

pub(super) fn audit_with_fixes(sandbox: &Sandbox, job: &str, flags: &str) -> Command {
    let mut command = sandbox.command(&format!("audit {flags}"));
    // Each of the many processes would otherwise compile its imports.
    command.args(["--job", job]).env_remove("PYTHONDONTWRITEBYTECODE");
    command
}

fn script(name: &str, arguments: &str) -> String {
    format!("python3 '{ROOT}/tests/jobs/{name}.py' {arguments}")
}

/// Audits a function of `cases.py`. The rival's wait is cut short, since it takes real time.
fn case(sandbox: &Sandbox, name: &str, flags: &str) -> Command {
    fs::write(sandbox.path("schema.sql"), include_str!("../../jobs/schema.sql")).unwrap();
    audit(
        sandbox,
        &script("cases", name),
        &format!("--schema schema.sql --http PAYMENT_URL --max-wait 2s {flags}"),
    )
}

/// Returns the exit code, and then each condition that failed or is inconclusive, with its mistake.
fn verdict(sandbox: &Sandbox, mut command: Command) -> String {
    let ran = Ran::of(command.args(["--json", "-"]).output().unwrap());
    sandbox.assert_clean();
    let card: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
    assert_described(&published("job-audit.schema.json"), card.clone(), "/checks/0");
    let decisive = card["checks"].as_array().unwrap().iter().filter(|check| check["severity"] != "caution");
    let describe = |check: &Value| {
        format!(" {} {}", check["name"], check["finding"]["mistake"]).replace('"', "").replace(" null", "")
    };
    let findings = decisive
        .filter(|check| check["status"] == "failed" || check["status"] == "inconclusive")
        .map(describe);
    format!("{}{}", ran.code, String::from_iter(findings))
}

#[track_caller]
fn assert_cases(flags: &str, cases: &[(&str, &str)]) {
    let sandbox = Sandbox::new(&format!("job-{}", cases[0].0));
    let found = cases.iter().map(|&(name, _)| (name, verdict(&sandbox, case(&sandbox, name, flags))));
    let expected = cases.iter().map(|&(name, verdict)| (name, verdict.to_owned()));
    assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
}

#[test]
fn bad_settings_are_refused_before_anything_runs() {
    let sandbox = Sandbox::new("job-refusals");
    fs::write(sandbox.path("job.toml"), "format = 'fencepost.job/1'\njob = 'true'\nschema = 'a.sql'\n")
        .unwrap();
    fs::write(sandbox.path("a.sql"), b"SELECT\0").unwrap();
    fs::write(sandbox.path("outer.sql"), "\\ir inner.sql").unwrap();
    fs::write(sandbox.path("inner.sql"), "SELECT 1;").unwrap();
    for (line, reason) in [
        ("--schema a.sql", "add --job"),
        ("--job true --library redis-py", "cannot be used with"),
        ("--job true --allow expiri", "did you mean `expiry`?"),
        ("--job true --require order", "available: kill, lost-response"),
        ("--job true --server etcd", "postgres or mysql"),
        ("--job true --http http://a", "PAYMENT_URL"),
        ("--job true --header A:b", "no effect without a request"),
        ("--job true --schedule expiry", "such as expiry:3"),
        ("--job true --allow-address https://a", "for example: localhost:9200"),
        ("--job true --schema missing.sql", "cannot read missing.sql"),
        ("job.toml", "a.sql:1: this is not text"),
        ("--job true --prepare SELECT", "needs a service"),
        ("--job true --http-response {}", "without an endpoint"),
        ("--job true --schema outer.sql --json inner.sql", "a file that the command reads"),
    ] {
        let ran = sandbox.run(sandbox.command(&format!("audit {line}")), 2);
        assert_says(&ran.stderr, &[reason]);
    }
    assert_says(&sandbox.run(sandbox.command("scenario job.toml"), 2).stderr, &["this is a job file"]);
}

#[test]
fn the_example_file_is_what_print_writes() {
    let sandbox = Sandbox::new("job-print");
    let ran = sandbox.run(audit_with_fixes(&sandbox, "python3 broken.py", "--schema schema.sql --print"), 0);
    assert_eq!(ran.stdout, include_str!("../../../examples/job/broken.toml"));
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/run runs it"]
fn real_job_example_fails_in_every_format_and_its_schedule_repeats() {
    let sandbox = Sandbox::new("job-example");
    let mut command = sandbox.command("audit --json a.json --junit a.xml --markdown a.md --report a.html");
    command.arg(format!("{ROOT}/examples/job/broken.toml"));
    let ran = sandbox.run(command, 1);
    for output in
        ["a.json", "a.xml", "a.md", "a.html"].map(|file| sandbox.read(file)).iter().chain([&ran.stdout])
    {
        assert_says(
            output,
            &[
                "loses an update when two instances run at once",
                "before it commits",
                "order:5",
                "id = 1 FOR UPDATE",
                "Another failure remains",
                "broken.py",
            ],
        );
    }
    let card: Value = serde_json::from_str(&sandbox.read("a.json")).unwrap();
    let mut rerun = Command::new("sh");
    rerun.args(["-c", &format!("{} --verbose", card["checks"][0]["finding"]["rerun"].as_str().unwrap())]);
    assert_says(
        &sandbox.run(rerun, 1).stdout,
        &["accounts.balance is 990, but 980", "Only one schedule was run"],
    );
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_get_their_known_verdicts() {
    let (sandbox, mut wrong) = (Sandbox::new("job-known"), Vec::new());
    let recorded = std::env::var("FENCEPOST_RECORD_JOBS").ok();
    for line in include_str!("../../jobs/VERDICTS.tsv").lines().skip(1) {
        let [name, expected, job, ref flags @ ..] = Vec::from_iter(line.split('\t'))[..] else {
            panic!("{line}")
        };
        let mut command = match job.split_once('=').unwrap() {
            ("case", function) => case(&sandbox, function, ""),
            (_, job) => audit(&sandbox, job, ""),
        };
        command.current_dir(format!("{ROOT}/tests/jobs")).args(flags.iter().map(|flag| format!("--{flag}")));
        let recording = format!("{ROOT}/tests/jobs/recordings/{name}.json");
        match &recorded {
            Some(prefix) if !name.starts_with(prefix) => continue,
            Some(_) => _ = command.env("FENCEPOST_RECORD_JOB", &recording),
            None => {}
        }
        let found = verdict(&sandbox, command);
        assert!(
            recorded.is_none() || Command::new("gzip").args(["-9fn", &recording]).status().unwrap().success()
        );
        wrong.extend((found != expected).then(|| format!("{name}: {found}")));
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_jobs_are_not_excused_by_a_time_limit_that_ends_during_the_rivals_turn() {
    let sandbox = Sandbox::new("job-timed-lease");
    let job = format!("sh '{ROOT}/tests/jobs/shell/timed_lease.sh'");
    assert_eq!(verdict(&sandbox, audit(&sandbox, &job, "--schedule expiry:3")), "1 expiry no-fence");
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_race_again_after_one_run_of_each_instance() {
    let sandbox = Sandbox::new("job-returning");
    let customer = |number| format!("psql -qXv ON_ERROR_STOP=1 -f first-run-free.sql -v customer={number}");
    let report = |job: &str, flags: &[&str], code| {
        let mut command = audit_with_fixes(&sandbox, job, "--schema shop.sql");
        command.args(flags).current_dir(format!("{ROOT}/tests/jobs/shell"));
        sandbox.run(command, code).stdout
    };
    let (each, first) = (customer("{{instance}}"), customer("1"));
    let race = ["loses an update", "Each has already run once", "order:3+after-job+after-rival"];
    let whole = report(&each, &[], 1);
    assert_says(&whole, &race);
    assert_says(&whole, &["FOR UPDATE", "With it, the job passed"]);
    assert_says(&report(&each, &["--schedule", "order:3+after-job+after-rival"], 1), &race);
    assert_says(&report(&first, &["--rival", &customer("2"), "--no-fixes"], 1), &race);
    let ride = |kind| format!("sh second-run.sh {kind} {{{{instance}}}}");
    let flags = ["--no-fixes", "--setup", "sh second-run.sh set-up"];
    assert_says(&report(&ride("shared-wallet"), &flags, 1), &["Each has already run once"]);
    let renewal = [&flags[..], &["--rival", "sh second-run.sh unlocked-renewal 2"]].concat();
    assert_says(&report("sh second-run.sh unlocked-renewal 1", &renewal, 1), &["B has already run once"]);
    assert_says(&report(&ride("atomic"), &flags, 0), &["No race was found"]);
    let setup = "psql -c 'CREATE ROLE clerk' && sh second-run.sh set-up";
    let unrepeatable = ["--setup", setup, "--rival", "sh second-run.sh atomic 2"];
    assert_says(&report("sh second-run.sh atomic 1", &unrepeatable, 0), &["could not be prepared again"]);
    let once = "psql -qXc 'INSERT INTO wallets VALUES (7, 0)'";
    assert_says(&report(&first, &["--rival", once], 0), &["were not raced after 2 runs"]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_jobs_that_count_down_from_a_missing_key_lose_an_update() {
    let sandbox = Sandbox::new("job-countdown");
    assert_says(
        &sandbox.run(case(&sandbox, "countdown", ""), 1).stdout,
        &["loses an update", "is 90, but 80"],
    );
}

#[test]
#[ignore = "needs Redis and MySQL: .ci/full runs it"]
fn real_jobs_on_mysql() {
    assert_cases(
        "--server mysql",
        &[
            ("debit", "1 order no-lock"),
            ("lease_row", "1 expiry no-fence"),
            ("old_claim", "1 expiry no-fence"),
            ("other_connection", "1 session other-connection"),
            ("row_lock", "0"),
        ],
    );
}

#[test]
#[ignore = "needs Redis, PostgreSQL and MySQL: .ci/full runs it"]
fn real_jobs_that_write_a_null_differ_from_those_that_write_the_word() {
    for server in ["postgres", "mysql"] {
        assert_cases(&format!("--server {server}"), &[("null_then_word", "1 order no-lock")]);
    }
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_jobs_are_compared_in_a_second_mysql_schema() {
    let sandbox = Sandbox::new("job-schemas");
    let moved = "CREATE DATABASE billing; RENAME TABLE accounts TO billing.accounts;
        CREATE VIEW accounts AS SELECT * FROM billing.accounts;";
    fs::write(sandbox.path("moved.sql"), moved).unwrap();
    let ran = sandbox.run(case(&sandbox, "debit", "--server mysql --schema moved.sql"), 1);
    assert_says(&ran.stdout, &["billing.accounts.balance is 990, but 980"]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_are_restarted_if_a_value_varies_only_because_it_is_cached() {
    let sandbox = Sandbox::new("job-cached");
    let report = |request: &str, flags: &str, code| {
        let mut command = case(&sandbox, "service", flags);
        command.args(["--request", request]);
        sandbox.run(command, code).stdout
    };
    for flags in ["", "--schedule order:2"] {
        assert_says(
            &report("POST /cached_debit", flags, 1),
            &["loses an update", "only then did accounts.balance repeat"],
        );
    }
    let random = report("POST /random_entry", "", 0);
    assert_says(
        &random,
        &["between serial runs: ledger.amount", "loses part of its work when an instance is killed"],
    );
    assert!(!random.contains("restarted"), "{random}");
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_as_services_and_with_rivals() {
    let sandbox = Sandbox::new("job-rivals");
    let rival = script("cases", "debit");
    for (name, arguments, expected) in [
        ("service", &["--request", "POST /early_read"][..], "1 order read-before-lock"),
        ("service", &["--request", "POST /row_lock"], "0"),
        ("service", &["--request", "POST /row_lock", "--rival-request", "POST /debit"], "1 order"),
        ("service", &["--request", "POST /late_debit"], "1 order no-lock"),
        ("book alice", &["--rival", &script("cases", "book bob")], "5 order"),
        ("unfenced", &["--rival", &rival], "1 order one-sided-lock"),
        ("row_lock", &["--rival", &script("cases", "gaps_in_ids")], "0"),
    ] {
        let mut command = case(&sandbox, name, "");
        command.args(arguments);
        assert_eq!(verdict(&sandbox, command), expected, "{arguments:?}");
    }
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_that_misbehave_are_ended_and_not_tested() {
    let sandbox = Sandbox::new("job-limits");
    for (job, reason) in [
        ("echo hello", "connects to none of the audit's servers"),
        ("sleep 600", "did not finish within 5 s"),
        ("yes", "Not tested"),
        ("(setsid sleep 600 &); sleep 600 & exit 0", "connects to none"),
    ] {
        assert_says(&sandbox.run(audit(&sandbox, job, "--timeout 5s"), 5).stdout, &[reason]);
    }
    assert_says(&sandbox.run(audit(&sandbox, "no-such-program", ""), 2).stderr, &["no-such-program"]);
    fs::write(sandbox.path("bad.sql"), "SELECT 1;\nCREATE TABL a ();\n").unwrap();
    for server in ["postgres", "mysql"] {
        let ran = sandbox.run(audit(&sandbox, "true", &format!("--schema bad.sql --server {server}")), 2);
        assert_says(&ran.stderr, &["bad.sql:2:"]);
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_need_only_the_servers_that_they_use() {
    let sandbox = Sandbox::new("job-missing");
    let path = std::env::var_os("PATH").unwrap();
    // Redis may share its directory with programs that are needed.
    fs::create_dir(sandbox.path("bin")).unwrap();
    let candidates =
        |name: &'static str| std::env::split_paths(&path).map(move |directory| directory.join(name));
    let python = candidates("python3").find(|program| program.is_file()).unwrap();
    for program in candidates("postgres").filter(|program| program.is_file()).take(1) {
        std::os::unix::fs::symlink(program, sandbox.path("bin/postgres")).unwrap();
    }
    fs::write(sandbox.path("schema.sql"), include_str!("../../jobs/schema.sql")).unwrap();
    for (name, code, expected) in
        [("debit", 1, "loses an update"), ("unfenced", 2, "apt install redis-server")]
    {
        let job = script("cases", name).replacen("python3", &python.display().to_string(), 1);
        let mut command = audit(&sandbox, &job, "--schema schema.sql");
        command.env("PATH", sandbox.path("bin"));
        let ran = sandbox.run(command, code);
        assert_says(&(ran.stdout + &ran.stderr), &[expected]);
    }
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_leave_no_pass_and_no_process_after_a_signal() {
    let sandbox = Sandbox::new("job-signal");
    let child =
        case(&sandbox, "marker", "--json -").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let has_started = eventually(60, || sandbox.has_paused_process());
    send("INT", &child);
    let ran = Ran::of(child.wait_with_output().unwrap());
    assert_eq!((ran.code, has_started), (130, true), "{}", ran.stderr);
    assert_says(&ran.stdout, &["Interrupted."]);
    sandbox.assert_clean();
}

/// Audits each recipe, and then each form of it without one step, which must fail under the given condition.
#[track_caller]
fn assert_recipes(storage: &str, recipes: &[(&str, &[(&str, &str)])]) {
    let sandbox = Sandbox::new(&format!("job-recipes-{storage}"));
    let server = if storage == "mysql" { "mysql" } else { "postgres" };
    let (mut found, mut expected) = (Vec::new(), Vec::new());
    for (recipe, omissions) in recipes {
        for (step, verdict_start) in [("", "0")].iter().chain(*omissions) {
            let job = |step: &str| script("recipe_job", &format!("{storage} {recipe} {step}"));
            let mut command =
                audit(&sandbox, &job(step), &format!("--server {server} --http PAYMENT_URL --max-wait 1s"));
            command.args(["--setup", &job("setup")]);
            let words = verdict(&sandbox, command);
            found.push(format!("{recipe} {step}: {}", Vec::from_iter(words.split(' ').take(2)).join(" ")));
            expected.push(format!("{recipe} {step}: {verdict_start}"));
        }
    }
    assert_eq!(found, expected);
}

const VERSION: (&str, &[(&str, &str)]) =
    ("version", &[("version-check", "1 expiry"), ("version-increment", "1 expiry")]);
const KEY: (&str, &[(&str, &str)]) = ("key", &[("key", "1 expiry")]);
const TOKEN: (&str, &[(&str, &str)]) = ("token", &[("write-token", "1 expiry")]);
const ROW_LOCK: (&str, &[(&str, &str)]) = ("row-lock", &[("lock", "1 order")]);

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_from_the_postgres_recipes_need_every_step() {
    // A job that drops a rejected write cannot be told from one that skips on purpose.
    let version = [VERSION.1, &[("row-count", "5 expiry")]].concat();
    let token = [TOKEN.1, &[("read-token", "1 expiry")]].concat();
    let advisory = ("advisory-lock", ROW_LOCK.1);
    assert_recipes("postgres", &[("version", &version), ("token", &token), KEY, ROW_LOCK, advisory]);
}

#[test]
#[ignore = "needs Redis and MySQL: .ci/full runs it"]
fn real_jobs_from_the_mysql_recipes_need_every_step() {
    assert_recipes("mysql", &[VERSION, TOKEN, KEY, ROW_LOCK]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_jobs_from_the_redis_and_http_recipes_need_every_step() {
    assert_recipes("redis", &[VERSION, TOKEN, KEY]);
    assert_recipes("http", &[KEY]);
}
