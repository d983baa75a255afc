//! `fencepost audit` names each planted defect, and accuses no correct client. Every check fails in one case.

use std::fs;
use std::process::Command;

use fencepost_scenarios::failure::checks::Check;
use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says};

/// The variants of `tests/audit/planted.py` with a defect or a weakness, and the checks that each must fail.
const PLANTED: &[(&str, &[&str])] = &[
    ("error-is-grant", &["exclusion"]),
    ("merged-in-trace", &["exclusion"]),
    ("reenters-after-error", &["exclusion"]),
    ("exists-set", &["acquire-owner"]),
    ("del-after-error", &["acquire-owner"]),
    ("breaks-stale-lock", &["acquire-owner"]),
    ("get-pexpire", &["renew-owner"]),
    ("plain-del", &["release-owner"]),
    ("get-del", &["release-owner"]),
    ("renewal-retakes", &["renew-lost"]),
    ("ignores-refusal", &["loss-reported"]),
    ("renews-on-minority", &["loss-reported"]),
    ("late-token", &["token-order"]),
    ("expiring-counter", &["token-order"]),
    ("quorum-of-responses", &["quorum"]),
    ("no-release", &["release"]),
    ("release-raises", &["release"]),
    ("setnx-expire", &["expiry"]),
    ("waiter-extends", &["expiry"]),
    ("stops-renewal-last", &["renewal-stops"]),
    ("busy-after-loss", &["recovery"]),
    ("registers-once", &["restart"]),
    ("busy-and-registers-once", &["recovery", "restart"]),
    ("loads-script-once", &["script-flush"]),
    ("own-key", &["own-key"]),
    ("careless", &["fencing", "late-grant", "local-deadline", "renewal-retry"]),
    ("needs-every-server", &["minority-down"]),
    ("counts-and-deletes", &["release-owner"]),
    ("late-watch", &["release-owner"]),
    ("silent-del", &["release-owner"]),
    ("resends-and-fails-open", &["exclusion"]),
    ("resends-and-stops-renewal-last", &["renewal-stops"]),
    ("piped-expire", &["expiry"]),
    ("renews-once", &["renewal"]),
    ("renewal-adds", &["expiry"]),
    ("same-deadline", &["renewal"]),
    ("renewal-outlives-release", &["renewal-stops"]),
];

/// The variants of `tests/audit/shared_client.py`, whose defects need the optional requests.
const SHARED: &[(&str, &[&str])] = &[
    ("correct", &[]),
    ("blind-extend", &["renew-owner"]),
    ("extend-retakes", &["renew-lost"]),
    ("extend-hides-refusal", &["loss-reported"]),
    ("extends-in-seconds", &["exclusion", "renewal"]),
    ("extends-latest-name", &["renewal"]),
    ("extend-stops-renewal", &["renewal"]),
    ("keeps-notes", &[]),
    ("shared-owner", &["threads"]),
    ("inner-release-stops-renewal", &["reentry"]),
    ("one-renewal-per-thread", &["names"]),
    ("loss-stops-every-renewal", &["names"]),
    ("queue-without-expiry", &["expiry"]),
    ("checks-any-name", &["loss-reported"]),
    ("one-listener", &["waiters"]),
];

/// The variants of `tests/audit/election.py`.
const ELECTIONS: &[(&str, &[&str])] = &[
    ("correct", &[]),
    ("get-set", &["one-leader"]),
    ("follower-deletes", &["one-leader", "step-down"]),
    ("plain-del", &["one-leader"]),
    ("get-del", &["one-leader"]),
    ("slow-get-del", &["one-leader"]),
    ("slow-get-clear", &["one-leader"]),
    ("keeps-roster", &[]),
    ("drains", &[]),
    ("reports-after-resigning", &["one-leader"]),
    ("stops-last", &["one-leader"]),
    ("renews-any-owner", &["step-down"]),
    ("long-timeout", &["step-down"]),
    ("no-timeout", &["step-down"]),
    ("follower-extends", &["succession"]),
    ("quits-after-loss", &["rejoin"]),
    ("follower-quits-after-error", &["rejoin"]),
];

/// Returns the checks with a status, without the cautions unless `with_cautions`.
fn named<'a>(card: &'a Value, status: &str, with_cautions: bool) -> Vec<&'a str> {
    let checks = card["checks"].as_array().unwrap().iter();
    let selected =
        checks.filter(|check| check["status"] == status && (with_cautions || check["severity"] != "caution"));
    selected.map(|check| check["name"].as_str().unwrap()).collect()
}

/// Returns the JSON of an audit, whose exit code must follow from the checks that are `expected` to fail.
#[track_caller]
fn assert_audit(sandbox: &Sandbox, command: Command, expected: &[&str]) -> Value {
    use fencepost_scenarios::failure::checks::Severity::{Availability, Safety};
    let severity = |name: &&str| Check::named(name).unwrap().severity();
    let code = match expected.iter().map(severity).min() {
        Some(Safety) => 1,
        Some(Availability) => 3,
        _ => 0,
    };
    let card = sandbox.json(command, code);
    let defects: Vec<_> = expected.iter().copied().filter(|name| severity(name) <= Availability).collect();
    assert_eq!(named(&card, "failed", false), defects, "{card:#}");
    assert!(expected.iter().all(|name| named(&card, "failed", true).contains(name)), "{card:#}");
    card
}

#[track_caller]
fn assert_planted(variant: &str, expected: &[&str]) -> Value {
    let sandbox = Sandbox::new(variant);
    assert_audit(&sandbox, planted(&sandbox, variant), expected)
}

fn planted(sandbox: &Sandbox, variant: &str) -> Command {
    fs::write(sandbox.path("planted.py"), include_str!("../../audit/planted.py")).unwrap();
    let is_redlock = variant.ends_with("redlock")
        || ["renews-on-minority", "quorum-of-responses", "needs-every-server"].contains(&variant);
    let mut command =
        sandbox.command(if is_redlock { "audit --server redlock" } else { "audit --server redis" });
    command.args(["--client", &format!("python3 planted.py {variant}")]);
    command
}

#[track_caller]
fn assert_variant(script: &str, variant: &str, expected: &[&str]) -> Value {
    let sandbox = Sandbox::new(&format!("{script}-{variant}"));
    assert_audit(&sandbox, variant_of(&sandbox, script, variant), expected)
}

fn variant_of(sandbox: &Sandbox, script: &str, variant: &str) -> Command {
    let mut command = sandbox.command("audit --server redis");
    command.env("PLANTED", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/audit"));
    command.args(["--client", &format!("python3 \"$PLANTED\"/{script}.py {variant}")]);
    command
}

#[test]
fn every_check_has_a_planted_defect_and_a_line_in_the_manual() {
    for name in Check::ALL.iter().map(|check| check.name()) {
        assert!(
            [PLANTED, SHARED, ELECTIONS].concat().iter().any(|(_, checks)| checks.contains(&name)),
            "{name}"
        );
        assert!(include_str!("../../../docs/audit.md").contains(&format!("| `{name}` |")), "{name}");
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/run runs it"]
fn real_audit_passes_a_correct_client() {
    let card = assert_planted("correct", &[]);
    assert_eq!(named(&card, "failed", true), ["fencing"]);
    let untested =
        "token-order quorum minority-down threads reentry names one-leader step-down succession rejoin";
    assert_eq!(named(&card, "not-tested", true).join(" "), untested);
    assert_eq!(card["not_tried"][0], "a manual extension");
    assert_says(&card["trace"].to_string(), &["release: script [GET {lock}; DEL {lock}]"]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/run runs it"]
fn real_audit_proves_that_get_and_del_is_not_atomic() {
    let card = assert_planted("get-del", &["release-owner"]);
    let check =
        card["checks"].as_array().unwrap().iter().find(|check| check["name"] == "release-owner").unwrap();
    let proof = check["evidence"].to_string();
    assert_says(&proof, &["GET {lock}", " before DEL {lock}", "1; deletes B's lock"]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_optional_requests_find_their_planted_defects() {
    for (variant, expected) in SHARED {
        assert_variant("shared_client", variant, expected);
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_elections_fail_the_checks_of_their_planted_defects() {
    for (variant, expected) in ELECTIONS {
        assert_variant("election", variant, expected);
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_election_fault_that_never_fires_is_no_pass() {
    let sandbox = Sandbox::new("election-missed");
    let card = sandbox.json(variant_of(&sandbox, "election", "registers-once"), 5);
    assert_eq!(named(&card, "inconclusive", false), ["step-down", "rejoin"]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_election_that_deletes_the_leaders_key_is_no_pass() {
    let sandbox = Sandbox::new("election-unseated");
    let card = sandbox.json(variant_of(&sandbox, "election", "slower-get-del"), 5);
    assert_says(&card["checks"].to_string(), &["deleted a record of the leader B"]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_election_lists_the_fault_that_it_could_not_arrange() {
    let first = |variant| assert_variant("election", variant, &[])["not_tried"][0].clone();
    assert_eq!(first("never-frees"), "a resignation that arrives after a takeover");
    assert_eq!(first("correct"), "an error response");
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_adapter_need_not_survive_an_error_response() {
    let card = assert_planted("exits-at-error-response", &[]);
    assert_says(&card["not_tried"].to_string(), &["an error response"]);
    assert_says(&card["notes"].to_string(), &["that fault was not tested"]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_wait_on_a_subscription_is_no_retry_period() {
    let behaviour = &assert_variant("shared_client", "manual", &[])["behaviour"];
    assert!(behaviour["subscribes"] == true && behaviour["retry_delay_ns"].is_null(), "{behaviour}");
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_refused_renewal_or_other_write_is_undecided_but_a_read_is_no_renewal() {
    for variant in ["renews-as-stranger", "notes-progress"] {
        let sandbox = Sandbox::new(variant);
        let card = sandbox.json(planted(&sandbox, variant), 5);
        assert_eq!(named(&card, "inconclusive", false), ["renewal"]);
    }
    for variant in ["only-reads", "reads-often"] {
        assert!(named(&assert_planted(variant, &[]), "not-tested", false).contains(&"renewal"));
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_planted_defects_fail_their_own_checks() {
    for (variant, expected) in PLANTED {
        assert_planted(variant, expected);
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_allowed_recovery_defect_neither_hides_nor_implies_a_restart_defect() {
    let sandbox = Sandbox::new("allow-recovery");
    let audit = |variant, code| {
        let mut command = planted(&sandbox, variant);
        command.args(["--allow", "recovery"]);
        sandbox.json(command, code)
    };
    assert_eq!(named(&audit("busy-and-registers-once", 3), "failed", false), ["recovery", "restart"]);
    let card = audit("busy-after-loss", 0);
    assert_eq!(named(&card, "failed", false), ["recovery"]);
    assert!(named(&card, "passed", false).contains(&"restart"), "{card:#}");
    assert_says(&card["notes"].to_string(), &["That counts under recovery"]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_unusual_but_correct_clients_are_not_accused() {
    assert!(named(&assert_planted("transactional", &[]), "passed", true).contains(&"token-order"));
    assert!(named(&assert_planted("redlock", &[]), "passed", true).contains(&"quorum"));
    assert_planted("sequential-redlock", &[]);
    assert_planted("semaphore", &[]);
    assert_planted("counts-calls", &[]);
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_redlock_tokens_must_increase_across_majorities() {
    let card = assert_planted("max-token-redlock", &["token-order"]);
    assert_says(&card["checks"].to_string(), &["successive grants reach different majorities"]);
    assert!(named(&assert_planted("stored-token-redlock", &[]), "passed", true).contains(&"token-order"));
}

#[test]
#[ignore = "depends on timing: .ci/full runs it"]
fn real_audit_without_a_server_runs_the_checks_that_need_only_the_adapter() {
    let sandbox = Sandbox::new("planted-none");
    fs::write(sandbox.path("adapter.sh"), include_str!("../../live/file_lease.sh")).unwrap();
    let audit = |defect: &str| {
        let mut command = sandbox.command("audit --server none");
        command.args(["--client", &format!("sh adapter.sh . {defect}")]);
        command
    };
    let card = assert_audit(&sandbox, audit(""), &[]);
    let passed = [
        "exclusion",
        "release-owner",
        "loss-reported",
        "token-order",
        "release",
        "expiry",
        "recovery",
        "waiters",
    ];
    assert_eq!(named(&card, "passed", false), passed);
    assert_audit(&sandbox, audit("releases-any"), &["release-owner"]);
    assert_audit(&sandbox, audit("no-lease"), &["expiry"]);
    assert_says(&sandbox.run(audit("fixed-name"), 5).stderr, &["a lock of another name"]);
    assert_says(&sandbox.run(audit("never-grants"), 5).stderr, &["could not acquire a free lock"]);
}
