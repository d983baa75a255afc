//! Validates `--json` output against the schemas in `docs/schemas/`.

#[path = "../../../audit/tests/checks/audit/samples.rs"]
mod audits;

use std::fs;
use std::path::Path;
use std::process::Command;

use fencepost_job::report::JobCard;
use fencepost_job::result::fix::{Anomaly, Cycle};
use fencepost_job::result::{ConditionResult, Event, EventKind, Finding, Harm, JobAudit, Mistake, Obstacle};
use fencepost_job::settings::Condition;
use fencepost_reports::status::Status;
use serde_json::{Value, json};

use crate::support::schema::{assert_described, errors, published, scenario_schema};
use crate::support::{fencepost, scratch};

fn document() -> Value {
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(["scenario", "gc-pause", "--lock", "redis", "--lock", "none", "--seeds", "30"])
        .args(["--require", "lost_debits=0", "--json", "-"])
        .output()
        .unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn the_hunt_schema_describes_a_hunt() {
    let schema = published("hunt.schema.json");
    let ran = fencepost(&["hunt", "--lock", "none", "--seeds", "10", "--json", "-"]);
    assert_described(&schema, serde_json::from_str(&ran.stdout).unwrap(), "/findings/0/counterexample");
}

#[test]
fn the_audit_schema_describes_every_kind_of_result() {
    let schema = published("audit.schema.json");
    let (mut interrupted, mut serverless) = (audits::broken(), audits::clean());
    interrupted.interrupted = true;
    (serverless.server, serverless.behaviour) = Default::default();
    for (audit, code) in [(audits::broken(), 1), (interrupted, 130), (serverless, 0)] {
        let document: Value = serde_json::from_str(&fencepost_audit::library::report::json(&audit)).unwrap();
        assert_eq!(document["exit_code"], code);
        assert_described(&schema, document, "/trace/0");
    }
}

#[test]
fn the_job_audit_schema_describes_a_race_and_an_untested_job() {
    let results = Condition::ALL.map(|condition| ConditionResult::not_tested(condition, "It did not run."));
    let mut race = JobAudit { results: results.to_vec(), ..JobAudit::default() };
    let untested = JobAudit { obstacle: Some(Obstacle::default()), ..race.clone() };
    let (action, result) = ("SET owner a".to_owned(), "OK".to_owned());
    race.results[0].status = Status::Failed;
    race.results[0].finding = Some(Finding {
        message: String::new(),
        schedule: "order:2".parse().unwrap(),
        harm: Harm::Unrefused,
        differences: Vec::new(),
        events: vec![Event {
            is_responsible: true,
            time: Default::default(),
            instance: 0,
            action,
            result,
            kind: EventKind::Write,
            cycle_step: Some(1),
            is_key: false,
            stale_values: Vec::new(),
            location: None,
        }],
        no_line: None,
        cycle: Some(Cycle {
            misses_row: false,
            anomaly: Anomaly::LostUpdate,
            story: String::new(),
            data: "owner".to_owned(),
            storage: "redis".parse().unwrap(),
        }),
        mistake: Some(Mistake::NoLock),
        defect: None,
        is_certain: true,
        skips_time: false,
    });
    for (audit, code) in [(race, 1), (untested, 5)] {
        let card =
            JobCard { audit: &audit, command: "fencepost audit --job ./job".to_owned(), variables: &[] };
        let document: Value = serde_json::from_str(&card.json()).unwrap();
        assert_eq!(document["exit_code"], code);
        assert_described(&published("job-audit.schema.json"), document, "/checks/0");
    }
}

#[test]
fn scenario_schema_accepts_the_output_and_rejects_mutations() {
    let schema = scenario_schema();
    let all = |document: &Value| errors(&schema, document);
    let document = document();
    assert_eq!(all(&document), [""; 0]);
    assert!(!document["expectations"]["failed"].as_array().unwrap().is_empty());

    let broken = |change: &dyn Fn(&mut Value)| {
        let mut changed = document.clone();
        change(&mut changed);
        all(&changed)
    };
    let removed =
        broken(&|document| drop(document["rows"][0].as_object_mut().unwrap().remove("lost_debits")));
    assert_eq!(removed, ["/rows/0: \"lost_debits\" is a required property"]);
    assert_eq!(broken(&|document| document["schema"] = json!("fencepost.scenario/1")).len(), 1);
    assert_eq!(broken(&|document| document["rows"][0]["contract"]["tenure"] = json!("perhaps")).len(), 1);
    assert_eq!(broken(&|document| document["rows"][0]["grants"] = json!(-1)).len(), 1);
    assert_eq!(broken(&|document| document["rows"][0]["digest"] = json!("abc")).len(), 1);
    assert_eq!(broken(&|document| document["surprise"] = json!(1)).len(), 1);
}

#[test]
fn matrix_output_matches_its_schema() {
    let schema = published("review.schema.json");
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(["matrix", "--lock", "redis", "--seeds", "1", "--json", "-"])
        .output()
        .unwrap();
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_described(&schema, document, "/reviews/0");
}

fn assert_suite_is_described(arguments: &[&str]) {
    let schema = published("suite.schema.json");
    let ran = fencepost(&[&["suite", "--json", "-"], arguments].concat());
    let document: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(document["exit_code"], ran.code);
    assert!(!document["scenarios"].as_array().unwrap().is_empty());
    assert_described(&schema, document, "/scenarios/0");
}

#[test]
fn suite_output_matches_its_schema() {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("suite-schema");
    fs::create_dir_all(&dir).unwrap();
    fs::write(
        dir.join("calm.toml"),
        crate::support::fencepost(&["scenario", "calm", "--print", "--lock", "redis", "--seeds", "2"]).stdout,
    )
    .unwrap();
    fs::write(dir.join("broken.toml"), "format = 1\nlokcs = 2\n").unwrap();
    assert_suite_is_described(&[dir.to_str().unwrap()]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_built_in_suite_matches_the_schema() {
    assert_suite_is_described(&["--seeds", "1"]);
}

#[test]
fn check_output_matches_its_schema() {
    let schema = published("check.schema.json");
    let dir = scratch("check-schema");
    let acquired = |process: u8, ttl: &str| {
        let line = |kind: &str, time: u8| {
            format!(
                "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"acquire\",\"value\":{{\"token\":{process}{ttl}}},\"time\":{time}}}\n"
            )
        };
        line("invoke", 2 * process) + &line("ok", 2 * process + 1)
    };
    let lease = ",\"ttl\":\"10s\"";
    fs::write(dir.join("1-ok.jsonl"), acquired(1, "")).unwrap();
    fs::write(dir.join("2-illegal.jsonl"), acquired(1, lease) + &acquired(2, lease)).unwrap();
    fs::write(dir.join("3-unknown.jsonl"), "").unwrap();
    fs::write(dir.join("4-bad.jsonl"), "{").unwrap();
    let row =
        ["--seed", "3", "--lock", "redis", "--fence", "off", "--workload", "ledger", "--quiet", "--save"];
    fencepost(&[&["scenario", "gc-pause"], &row[..], &[dir.join("5-own").to_str().unwrap()]].concat());
    let ran = fencepost(&["check", dir.to_str().unwrap(), "--no-merge", "--json", "-"]);
    let document: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!((ran.code, &document["exit_code"]), (2, &json!(2)));
    let verdicts: Vec<&Value> =
        document["histories"].as_array().unwrap().iter().map(|history| &history["verdict"]).collect();
    assert_eq!(verdicts, ["ok", "illegal", "unknown", "bad-input", "illegal"]);
    assert_described(&schema, document, "/histories/0");
}
