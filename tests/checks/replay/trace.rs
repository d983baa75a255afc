//! `replay --trace` and `replay --perfetto`.

use crate::support::{fencepost, scratch};
use serde_json::Value;

const RUN: [&str; 6] = ["replay", "gc-pause", "--seed", "2", "--fence", "write"];

#[test]
fn a_trace_shows_packets_timers_faults_and_disks_by_their_names() {
    let ran = fencepost(&[&RUN[..], &["--trace", "-"]].concat());
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""));
    let lines: Vec<Value> = ran.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(lines.is_sorted_by_key(|line| line["at_ns"].as_u64().unwrap()));
    let has = |wanted: &[(&str, &str)]| {
        assert!(lines.iter().any(|line| wanted.iter().all(|(key, value)| line[key] == *value)), "{wanted:?}");
    };
    has(&[("kind", "packet"), ("step", "arrived"), ("from", "client-1"), ("to", "redis")]);
    has(&[("kind", "timer"), ("node", "client-1")]);
    has(&[("kind", "fault"), ("what", "stop"), ("cause", "gc")]);
    has(&[("kind", "disk"), ("step", "synced"), ("host", "ledger")]);
}

#[test]
fn tracing_to_a_file_does_not_change_the_narrative() {
    let file = std::env::temp_dir().join(format!("fencepost-trace-{}.jsonl", std::process::id()));
    let ran = fencepost(&[&RUN[..], &["--trace", file.to_str().unwrap()]].concat());
    assert_eq!((ran.code, ran.stdout), (0, fencepost(&RUN).stdout));
    let written = std::fs::read_to_string(&file).unwrap();
    std::fs::remove_file(&file).unwrap();
    assert_eq!(written, fencepost(&[&RUN[..], &["--trace", "-"]].concat()).stdout);
}

#[test]
fn a_trace_on_stdout_cannot_be_stepped_through() {
    let ran = fencepost(&[&RUN[..], &["--step", "--trace", "-"]].concat());
    assert_eq!((ran.code, ran.stdout.as_str()), (2, ""));
    assert!(ran.stderr.contains("replaces the narrative"), "{}", ran.stderr);
}

#[test]
fn perfetto_trace_has_operations_and_lock_ownership() {
    let file = scratch("perfetto").join("run.json");
    let run =
        ["replay", "gc-pause", "--lock", "redis", "--fence", "off", "--perfetto", file.to_str().unwrap()];
    assert_eq!(fencepost(&run).code, 0);
    let trace: serde_json::Value = serde_json::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
    let events = trace["traceEvents"].as_array().unwrap();
    let count = |ph: &str| events.iter().filter(|event| event["ph"] == ph).count();
    assert!(count("b") > 40 && count("b") == count("e"), "each operation begins and ends");
    for name in ["paused", "believes", "token 3", "accepts a write that corrupts data"] {
        assert!(events.iter().any(|event| event["name"] == name), "{name}");
    }
}
