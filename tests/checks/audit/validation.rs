//! Regenerates `docs/data/validation.csv`. Each test measures the rows of one library.

use std::fs;

use serde_json::Value;

use crate::support::sandbox::Sandbox;

const TABLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/data/validation.csv");

/// Measures each experiment over its number of seeds, and replaces the rows of `subject`.
fn regenerate(subject: &str, experiments: &[(&str, u32)]) {
    let sandbox = Sandbox::new(&subject.replace(' ', ""));
    for file in ["partition.toml", "delay.toml"] {
        fs::copy(format!("{}/tests/live/{file}", env!("CARGO_MANIFEST_DIR")), sandbox.path(file)).unwrap();
    }
    let mut rows = String::new();
    for (experiment, seeds) in experiments {
        let fence = if experiment.contains("--fence") { "" } else { "--fence off" };
        let line = format!("live {experiment} --library {subject} --workload ledger {fence} --seeds {seeds}");
        let document = sandbox.json(sandbox.command(&line), 0);
        let text = |pointer| document.pointer(pointer).unwrap().as_str().unwrap();
        let [client, server, lease] =
            ["/live/client", "/live/server", "/scenario/parameters/lease"].map(text);
        let [holders, debits] = [0, 1].map(|index| cells(&document["live"]["comparisons"][index]));
        rows +=
            &format!("{subject},\"{client}\",\"{server}\",{experiment},{lease},{seeds},{holders},{debits}\n");
    }
    fs::write(TABLE, replace_rows(&fs::read_to_string(TABLE).unwrap(), subject, &rows)).unwrap();
}

/// Returns `table` with `rows` in place of the rows of `subject`, or at the end if it has none.
fn replace_rows(table: &str, subject: &str, rows: &str) -> String {
    let is_old = |line: &&str| line.split(',').next() == Some(subject);
    let mut lines = Vec::from_iter(table.split_inclusive('\n'));
    let start = lines.iter().position(is_old).unwrap_or(lines.len());
    lines.retain(|line| !is_old(line));
    lines.insert(start, rows);
    lines.concat()
}

#[test]
fn a_measurement_replaces_only_its_own_rows() {
    let table = "library,runs\na,1\na,2\na --server b,3\n";
    assert_eq!(replace_rows(table, "a", "a,4\n"), "library,runs\na,4\na --server b,3\n");
    assert_eq!(replace_rows(table, "c", "c,4\n"), format!("{table}c,4\n"));
}

/// Returns the real rate, the model's rate, and whether they agree.
fn cells(comparison: &Value) -> String {
    let percent = |rate: &Value| 100.0 * rate["hits"].as_f64().unwrap() / rate["runs"].as_f64().unwrap();
    let (real, model) = (percent(&comparison["real"]), percent(&comparison["model"]));
    format!("{real:.0},{model:.0},{}", comparison["agrees"])
}

/// Pauses on both sides of the lease, so that the rate is sensitive to the timing of expiry.
const PAUSE: &str = "gc-pause --set jobs=2 --set pause=4s..16s";
const REDLOCK: &[(&str, u32)] = &[
    (PAUSE, 32),
    ("clock-step", 16),
    ("failover", 16),
    ("lost-fsync", 16),
    ("redlock-clock-jump", 16),
    ("delay.toml", 16),
];

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn redis_py() {
    let version = format!("{PAUSE} --fence version");
    let durable = "lost-fsync --set redis_persistence=always";
    let all = [
        PAUSE,
        &version,
        "clock-step",
        "failover",
        "lost-fsync",
        durable,
        "delayed-packet",
        "partition.toml",
        "delay.toml",
    ];
    regenerate(
        "redis-py",
        &all.map(|experiment| (experiment, if experiment == "lost-fsync" { 64 } else { 32 })),
    );
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn sentinel() {
    regenerate("redis-py --server sentinel", &[(PAUSE, 32), ("failover", 20), ("hasty-failover", 20)]);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn redis_cluster() {
    regenerate("redis-py --server redis-cluster", &[(PAUSE, 32), ("failover", 20)]);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn pymysql() {
    regenerate("pymysql", &[(PAUSE, 32), ("clock-step", 12), ("partition.toml", 16)]);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn pottery() {
    regenerate("pottery", REDLOCK);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn node_redlock() {
    regenerate("node-redlock", REDLOCK);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn etcd() {
    let short = "gc-pause --set jobs=2 --set pause=5.5s..7s";
    regenerate(
        "etcd-concurrency",
        &[(PAUSE, 48), (short, 80), ("failover", 12), ("partition.toml", 20), ("delay.toml", 20)],
    );
}

#[test]
#[ignore = "measures on real servers and rewrites docs/data/validation.csv"]
fn psycopg() {
    let all =
        [(PAUSE, 40), ("clock-step", 12), ("lost-fsync", 16), ("partition.toml", 16), ("delay.toml", 16)];
    regenerate("psycopg", &all);
    regenerate("psycopg --server postgres-standby", &[("failover", 20)]);
}
