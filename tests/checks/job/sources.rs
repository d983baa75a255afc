//! The source lines and the responsible read that `fencepost audit --job` names.

use std::process::Command;

use serde_json::Value;

use super::verdicts::{ROOT, audit, audit_with_fixes};
use crate::support::sandbox::{Sandbox, assert_says};

/// Audits a job of `tests/jobs/runtimes`, and checks that its numbered steps are at the lines marked `read` and
/// `write`. Returns the report.
#[track_caller]
fn assert_lines(sandbox: &Sandbox, mut command: Command, file: &str) -> Value {
    let directory = format!("{ROOT}/tests/jobs/runtimes");
    command.current_dir(&directory).args(["--schema", "schema.sql", "--json", "-"]);
    let ran = sandbox.run(command, 1);
    let card: Value = serde_json::from_str(&ran.stdout).unwrap();
    let source = std::fs::read_to_string(format!("{directory}/{file}")).unwrap();
    let line_of = |mark: &str| {
        let is_marked =
            |line: &str| ["# ", "// "].iter().any(|comment| line.contains(&format!("{comment}{mark}")));
        format!("{file}:{}", source.lines().position(is_marked).unwrap() + 1)
    };
    let steps = card["checks"][0]["finding"]["evidence"].as_array().unwrap().iter();
    let located = steps.filter(|step| !step["cycle_step"].is_null()).map(|step| &step["location"]);
    let lines: Vec<_> =
        located.map(|at| format!("{}:{}", at["file"].as_str().unwrap_or("-"), at["line"])).collect();
    assert_eq!(lines, ["read", "write", "write"].map(line_of), "{}", ran.stdout);
    card
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_job_in_python_threads_has_its_lines_in_every_format_without_their_secrets() {
    let sandbox = Sandbox::new("source-python");
    let mut command = audit(&sandbox, "python3 debit_threads.py", "");
    command.arg("--junit").arg(sandbox.path("a.xml"));
    let card = assert_lines(&sandbox, command, "debit_threads.py").to_string();
    assert_says(
        &sandbox.read("a.xml"),
        &[r#"file="debit_threads.py" line="16""#, "debit_threads.py:17 in debit"],
    );
    assert!(card.contains("# read; password=") && !card.contains("Hq4Zt8Wm"), "{card}");

    let mut command = audit(&sandbox, "python3 debit_threads.py", "--schema schema.sql --schedule order:2");
    command
        .current_dir(format!("{ROOT}/tests/jobs/runtimes"))
        .envs([("GITHUB_ACTIONS", "true"), ("GITHUB_WORKSPACE", ROOT)]);
    let ran = sandbox.run(command, 1);
    assert_says(
        &ran.stderr,
        &["::error file=tests/jobs/runtimes/debit_threads.py,line=16,title=fencepost::The job loses"],
    );
    assert_says(
        &ran.stdout,
        &["A BEGIN A [1] debit_threads.py:16 in debit", "balance = 100 (90 in a serial run)"],
    );
    assert!(ran.stdout.lines().count() <= 32 && !ran.stderr.contains("Hq4Zt8Wm"), "{}", ran.stdout);
}

#[test]
#[ignore = "needs PostgreSQL and asyncpg: .ci/full runs it"]
fn real_job_in_asyncio_has_its_lines_and_a_fix() {
    let sandbox = Sandbox::new("source-asyncio");
    let command = audit_with_fixes(&sandbox, "python3 debit_asyncio.py", "--timeout 20s");
    let card = assert_lines(&sandbox, command, "debit_asyncio.py");
    assert_eq!(
        (&card["fixes"][0]["status"], &card["fixes"][0]["locations"][0]["line"]),
        (&"works".into(), &11.into())
    );
}

#[test]
#[ignore = "needs PostgreSQL and gevent: .ci/full runs it"]
fn real_job_in_gevent_has_its_lines() {
    let sandbox = Sandbox::new("source-gevent");
    assert_lines(&sandbox, audit(&sandbox, "python3 debit_gevent.py", ""), "debit_gevent.py");
}

#[test]
#[ignore = "needs MySQL and Node.js: .ci/full runs it"]
fn real_job_in_node_has_its_lines_and_a_fix() {
    let sandbox = Sandbox::new("source-node");
    let command = audit_with_fixes(&sandbox, "node debit.cjs", "--server mysql --timeout 20s");
    assert_eq!(assert_lines(&sandbox, command, "debit.cjs")["fixes"][0]["status"], "works");
}

#[test]
#[ignore = "needs MySQL and Node.js: .ci/full runs it"]
fn real_job_in_node_gets_no_line_from_a_promise_that_waits_for_something_else() {
    let sandbox = Sandbox::new("source-callbacks");
    let mut command = audit(&sandbox, "node debit_callbacks.cjs", "--server mysql --schema schema.sql");
    command.current_dir(format!("{ROOT}/tests/jobs/runtimes"));
    let report = sandbox.run(command, 1).stdout;
    assert_says(&report, &["A [1] SELECT balance", "B [2] UPDATE"]);
}

#[test]
#[ignore = "needs PostgreSQL, Ruby and PHP: .ci/full runs it"]
fn real_jobs_in_ruby_and_php_have_their_lines() {
    let sandbox = Sandbox::new("source-scripts");
    for (runtime, file) in [("ruby", "debit.rb"), ("php", "debit.php")] {
        assert_lines(&sandbox, audit(&sandbox, &format!("{runtime} {file}"), ""), file);
    }
}

#[test]
#[ignore = "needs PostgreSQL, Java and Go: .ci/full runs it"]
fn real_jobs_in_java_and_go_have_their_lines() {
    let sandbox = Sandbox::new("source-compiled");
    let (directory, built) =
        (format!("{ROOT}/tests/jobs/runtimes"), sandbox.path("built").display().to_string());
    let build = format!(
        "javac -d '{built}' shop/Debit.java && GO111MODULE=off GOPATH=/usr/share/gocode go build -o '{built}/debit' debit.go"
    );
    assert!(Command::new("sh").args(["-c", &build]).current_dir(directory).status().unwrap().success());
    let java = format!("java -cp '{built}:/usr/share/java/postgresql.jar' shop.Debit");
    for (job, file) in [(java, "shop/Debit.java"), (format!("'{built}/debit'"), "debit.go")] {
        assert_lines(&sandbox, audit(&sandbox, &job, ""), file);
    }
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_that_lose_work_get_only_a_line_that_an_experiment_has_shown() {
    let sandbox = Sandbox::new("source-lost-work");
    let source = include_str!("../../jobs/reports/lost_work.py");
    for (name, flags, expected) in [
        ("last_part", "", "left out work"),
        ("bookmark", "", "1 row (2 rows if it waits)"),
        ("save_views", "--rival lost_work:view --setup lost_work:view", "RENAME the key"),
        ("copy_once", "", "COPY comments"),
        ("early_snapshot", "", "takes its snapshot before it gets the lock"),
        ("stale_total", "", "The key total is 1, but 2"),
        ("blind_pair", "--only marks", "No line is blamed"),
    ] {
        let mut command = sandbox.command(&format!("audit --schema lost_work.sql --no-fixes {flags}"));
        command.args(["--call", &format!("lost_work:{name} [{{{{instance}}}}]")]).arg("--json");
        command.arg(sandbox.path("a.json")).current_dir(format!("{ROOT}/tests/jobs/reports"));
        let report = sandbox.run(command, 1).stdout;
        assert_says(&report, &[expected]);
        let card: Value = serde_json::from_str(&sandbox.read("a.json")).unwrap();
        let steps = card["checks"][0]["finding"]["evidence"].as_array().unwrap();
        let blamed =
            steps.iter().find(|step| step["responsible"] == true).map(|step| &step["location"]["line"]);
        let marked = source.lines().position(|line| line.ends_with(&format!("# {name}")));
        assert_eq!(blamed, marked.map(|index| Value::from(index + 1)).as_ref(), "{report}");
        assert_eq!(report.contains("lost_work.py:"), marked.is_some(), "{report}");
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_are_explained_by_their_responsible_read() {
    let sandbox = Sandbox::new("source-reads");
    for (job, schema, expected, unrelated) in [
        ("sh new_team.sh {{instance}}", "teams", "FROM teams WHERE slug = 'sales'", "FROM channels"),
        ("sh claim.sh {{instance}}", "coupon", "used = 0 (1 in a serial run)", "hits"),
        ("sh checkout.sh {{instance}}", "shop", "stock.reserved", "takes the lock"),
        ("sh take_quota.sh", "quota", "used = 7341 (7342 in a serial run)", "work twice"),
        ("python3 jobs.py fire_triggers", "triggers", "on locks matched no row", "No lock was seen"),
    ] {
        let mut command = audit(&sandbox, job, &format!("--schema {schema}.sql"));
        command.current_dir(format!("{ROOT}/tests/jobs/reports"));
        let report = sandbox.run(command, 1).stdout;
        assert_says(&report, &[expected]);
        assert!(!Vec::from_iter(report.split_whitespace()).join(" ").contains(unrelated), "{report}");
    }
}
