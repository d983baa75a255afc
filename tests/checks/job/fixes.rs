//! The fixes that `fencepost audit --job` tries on an unmodified job.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::verdicts::{ROOT, audit_with_fixes};
use crate::support::sandbox::{Sandbox, assert_says};
use crate::support::schema::{assert_described, published};
use crate::support::send;

fn known_job(sandbox: &Sandbox, job: &str, flags: &str) -> Command {
    let mut command = audit_with_fixes(sandbox, job, flags);
    command.current_dir(format!("{ROOT}/tests/jobs"));
    command
}

/// Takes the status of some fixes, each with a part of its text.
#[track_caller]
fn assert_fixes(sandbox: &Sandbox, job: &str, flags: &str, expected: &[(&str, &str)]) {
    let ran = sandbox.run(known_job(sandbox, job, &format!("{flags} --max-wait 1s --json -")), 1);
    let card: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_described(&published("job-audit.schema.json"), card.clone(), "/checks/0");
    let fixes = card["fixes"].as_array().unwrap();
    for (status, text) in expected {
        assert!(
            fixes.iter().any(|fix| fix["status"] == *status && fix.to_string().contains(text)),
            "{job}, {text}: {fixes:#?}"
        );
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_jobs_get_a_constraint_only_if_it_keeps_their_serial_runs() {
    let sandbox = Sandbox::new("fix-constraints");
    for (name, expected) in [
        ("sign-up", &[("works", "duplicate key"), ("works", "pg_advisory_xact_lock")][..]),
        ("overlap", &[("works", "EXCLUDE USING gist")]),
        ("visit", &[("fails", "even without a race"), ("works", "pg_advisory_xact_lock")]),
    ] {
        assert_fixes(
            &sandbox,
            &format!("psql -qXv ON_ERROR_STOP=1 -f shell/{name}.sql"),
            "--schema shell/rooms.sql --all-fixes",
            expected,
        );
    }
}

#[test]
#[ignore = "needs Redis, PostgreSQL and MySQL: .ci/full runs it"]
fn real_jobs_get_tested_fixes_or_advice_that_is_labelled() {
    let sandbox = Sandbox::new("fix-kinds");
    for (job, flags, expected) in [
        ("python3 cases.py debit", "--schema schema.sql --server mysql", ("works", "FOR UPDATE")),
        ("python3 cases.py debit", "--schema schema.sql --no-fixes", ("untested", "accounts.balance")),
        (
            "python3 cases.py unlocked_charge",
            "--schema schema.sql --http PAYMENT_URL",
            ("untested", r#""conditional":true"#),
        ),
        ("sh shell/redeem_code.sh", "--schema shell/schema.sql", ("partial", "pg_advisory_lock")),
        ("sh shell/claim_year.sh {{instance}}", "--schema shell/rooms.sql", ("fails", "even without a race")),
        (
            "psql -qXv ON_ERROR_STOP=1 -f shell/first-run-inserts.sql -v amount=10",
            "--schema shell/shop.sql",
            ("works", "FOR UPDATE"),
        ),
        ("sh shell/with_heartbeat.sh", "", ("untested", "INCRBY")),
    ] {
        assert_fixes(&sandbox, job, flags, &[expected]);
    }
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_get_only_fixes_that_hold_when_they_are_pasted() {
    let sandbox = Sandbox::new("fix-pasted");
    for (job, schema, expected) in [
        (
            "psql -qXv ON_ERROR_STOP=1 -f reports/subscribe.sql",
            "subscriptions",
            &[("works", "(customer_id) WHERE (status = 'active')")][..],
        ),
        (
            "python3 reports/jobs.py bill_each",
            "invoices",
            &[("fails", "FOR UPDATE"), ("works", "pg_advisory_lock")],
        ),
        (
            "python3 reports/jobs.py bill_in_snapshot",
            "invoices",
            &[("works", r#"(hashtext('charges'))","COMMIT""#)],
        ),
        ("python3 reports/jobs.py bill_by_number", "invoices", &[("works", "(hashtext('charges'))")]),
        (
            "python3 reports/jobs.py bill_in_autocommit",
            "invoices",
            &[("works", r#"["BEGIN","SELECT id FROM invoices"#)],
        ),
    ] {
        assert_fixes(&sandbox, job, &format!("--schema reports/{schema}.sql"), expected);
    }
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_keep_their_verdict_if_the_search_for_a_fix_is_interrupted() {
    let sandbox = Sandbox::new("fix-signal");
    let mut child = known_job(&sandbox, "python3 cases.py early_release", "--schema schema.sql --quiet")
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut stdout, mut text) = (BufReader::new(child.stdout.take().unwrap()), String::new());
    stdout.read_line(&mut text).unwrap();
    send("INT", &child);
    stdout.read_to_string(&mut text).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_says(&text, &["loses an update", "The search was stopped"]);
    sandbox.assert_clean();
}
