//! Regenerates the tables of `docs/validation.md`, one per test.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use super::Sandbox;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/validation.md");

/// Measures each experiment over its number of seeds, and replaces the table between the markers of `subject`.
fn regenerate(subject: &str, experiments: &[(&str, u32)]) {
    let sandbox = Sandbox::new(&subject.replace(' ', ""));
    for file in ["partition.toml", "delay.toml"] {
        fs::copy(format!("{}/tests/live/{file}", env!("CARGO_MANIFEST_DIR")), sandbox.path(file)).unwrap();
    }
    let mut table =
        "| Experiment | Lease | Runs | Double holders, real / model | Lost debits, real / model |\n"
            .to_owned();
    table += "|---|---|---|---|---|\n";
    let mut versions = BTreeSet::new();
    for (experiment, seeds) in experiments {
        let fence = if experiment.contains("--fence") { "" } else { "--fence off" };
        let line = format!("live {experiment} --library {subject} --workload ledger {fence} --seeds {seeds}");
        let document = sandbox.json(sandbox.command(&line), 0);
        let text = |pointer| document.pointer(pointer).unwrap().as_str().unwrap();
        versions.insert(format!("{} on {}", text("/live/client"), text("/live/server")));
        let [holders, debits] = [0, 1].map(|index| cell(&document["live"]["comparisons"][index]));
        table += &format!(
            "| `{experiment}` | {} | {seeds} | {holders} | {debits} |\n",
            text("/scenario/parameters/lease")
        );
    }
    let (page, marker) = (fs::read_to_string(PAGE).unwrap(), format!("<!-- {subject} -->\n"));
    let [before, _, after] = page.split(&marker).collect::<Vec<_>>()[..] else {
        panic!("{marker} must occur twice")
    };
    let section =
        format!("### `--library {subject}`\n\n{}.\n\n{table}\n", Vec::from_iter(versions).join("; "));
    fs::write(PAGE, [before, &section, after].join(&marker)).unwrap();
}

fn cell(comparison: &Value) -> String {
    let percent = |rate: &Value| 100.0 * rate["hits"].as_f64().unwrap() / rate["runs"].as_f64().unwrap();
    let flag = if comparison["agrees"] == true { "" } else { " **differs**" };
    format!("{:.0} % / {:.0} %{flag}", percent(&comparison["real"]), percent(&comparison["model"]))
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
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn redis_py() {
    let cas = format!("{PAUSE} --fence cas");
    let durable = "lost-fsync --set redis_persistence=always";
    let all = [
        PAUSE,
        &cas,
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
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn sentinel() {
    regenerate("redis-py --server sentinel", &[(PAUSE, 32), ("failover", 20), ("hasty-failover", 20)]);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn redis_cluster() {
    regenerate("redis-py --server redis-cluster", &[(PAUSE, 32), ("failover", 20)]);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn pymysql() {
    regenerate("pymysql", &[(PAUSE, 32), ("clock-step", 12), ("partition.toml", 16)]);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn pottery() {
    regenerate("pottery", REDLOCK);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn node_redlock() {
    regenerate("node-redlock", REDLOCK);
}

#[test]
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn etcd() {
    let short = "gc-pause --set jobs=2 --set pause=5.5s..7s";
    regenerate(
        "etcd-concurrency",
        &[(PAUSE, 48), (short, 80), ("failover", 12), ("partition.toml", 20), ("delay.toml", 20)],
    );
}

#[test]
#[ignore = "measures on real servers and rewrites docs/validation.md"]
fn psycopg() {
    let all =
        [(PAUSE, 40), ("clock-step", 12), ("lost-fsync", 16), ("partition.toml", 16), ("delay.toml", 16)];
    regenerate("psycopg", &all);
    regenerate("psycopg --server postgres-standby", &[("failover", 20)]);
}
