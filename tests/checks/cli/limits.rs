//! Large inputs: those beyond a limit are refused before any work, and a review tests a large load at a small cost.

use std::fs::{self, File};

use crate::support::{fencepost, refused, scratch};

#[test]
fn a_run_with_too_many_jobs_is_refused() {
    let advice = ["more than 60,000 jobs in one run", "set jobs=20000 or less"];
    for command in [
        &["scenario", "gc-pause"][..],
        &["scenario", "gc-pause", "--vary", "lease=5s,10s"],
        &["replay", "gc-pause", "--lock", "redis", "--seed", "0"],
        &["hunt", "--lock", "redis"],
        &["teach", "2"],
    ] {
        refused(&[command, &["--set", "clients=3", "--set", "jobs=20001"]].concat(), &advice);
    }
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_most_jobs_fit_in_2_gb() {
    // Redlock has the longest histories.
    let run = "scenario calm --lock redlock --fence off --workload ledger --seeds 2 --set jobs=20000";
    let line = format!("ulimit -v 2000000 && exec \"$0\" {run} --require jobs_unfinished=0");
    let mut shell = std::process::Command::new("sh");
    let ran =
        crate::support::Ran::of(shell.args(["-c", &line, env!("CARGO_BIN_EXE_fencepost")]).output().unwrap());
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn files_beyond_a_limit_are_refused() {
    let dir = scratch("limits");
    let sparse = |name: &str, bytes: u64| {
        let path = dir.join(name);
        File::create(&path).unwrap().set_len(bytes).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let shard = sparse("shard.json", (64 << 20) + 1);
    refused(&["merge", &shard, &shard], &["shard.json: the shards are limited to 128 MiB"]);
    let review = ["review", "--lock", "redis", "--pauses"];
    refused(
        &[&review[..], &[&sparse("gc.log", (1 << 30) + 1)]].concat(),
        &["gc.log: the logs are limited to 1 GiB"],
    );
    let line = dir.join("line.log");
    fs::write(&line, "12ms\n".to_owned() + &"1".repeat(5 << 20)).unwrap();
    refused(&[&review[..], &[line.to_str().unwrap()]].concat(), &["line.log", "4 MiB"]);
    fs::write(&line, "\n".repeat(10_000_001)).unwrap();
    refused(&[&review[..], &[line.to_str().unwrap()]].concat(), &["limited to 10,000,000 lines"]);
    fs::remove_dir_all(dir).unwrap();
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_review_of_the_largest_load_says_what_it_leaves_out() {
    let design =
        ["review", "--lock", "etcd", "--fence", "version", "--set", "jobs=100000", "--set", "clients=100"];
    let ran = fencepost(&design);
    let text = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
    assert_eq!(ran.code, 0, "{text}");
    assert!(
        text.contains("A fault with more than 32 clients, or 5 in the search. More than 20 jobs per client."),
        "{text}"
    );
}
