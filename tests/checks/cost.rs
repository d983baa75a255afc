//! Time estimates for long batches, and limits on the thread count.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// Reads stderr up to the line that contains `until`, then kills the process.
fn stderr_until(arguments: &[&str], until: &str) -> String {
    let mut child = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(arguments)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap());
    let mut stderr = String::new();
    while !stderr.contains(until) {
        assert!(lines.read_line(&mut stderr).unwrap() > 0, "{until:?} is missing in {stderr}");
    }
    child.kill().unwrap();
    child.wait().unwrap();
    stderr
}

#[test]
fn a_huge_seed_count_gets_an_estimate_and_hints() {
    let stderr = stderr_until(&["scenario", "gc-pause", "--seeds", "99999999999"], "to shorten it");
    assert!(stderr.starts_with("gc-pause takes about "), "{stderr}");
    assert!(stderr.contains(" years: ") && stderr.contains(",999,999,"), "{stderr}");
    assert!(stderr.contains("press Ctrl-C to stop with partial results"), "{stderr}");
    assert!(stderr.contains("to shorten it: --seeds 300  or  --lock redis"), "{stderr}");
}

#[test]
fn a_huge_seed_count_in_a_file_gets_an_estimate() {
    let text =
        Command::new(env!("CARGO_BIN_EXE_fencepost")).args(["scenario", "gc-pause", "--print"]).output();
    let text = String::from_utf8(text.unwrap().stdout).unwrap();
    let seeds = text.lines().find(|line| line.starts_with("seeds = ")).unwrap();
    let text = text.replace(seeds, "seeds = 99999999999");
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("absurd.toml");
    fs::write(&file, text).unwrap();
    let stderr = stderr_until(&["scenario", file.to_str().unwrap()], "to shorten it");
    assert!(stderr.starts_with("absurd takes about "), "{stderr}");
    let stderr = stderr_until(&["suite", file.to_str().unwrap()], "takes about");
    assert!(stderr.starts_with("suite takes about "), "{stderr}");
}

#[test]
fn slow_runs_get_hints() {
    let crowd = ["scenario", "gc-pause", "--set", "clients=1000", "--set", "jobs=20"];
    let stderr = stderr_until(&crowd, "to shorten it");
    assert!(stderr.contains("--set clients=3  or  --set jobs=4  or  --lock redis"), "{stderr}");
}

#[test]
fn short_batches_print_no_estimate() {
    let arguments = ["scenario", "gc-pause", "--seeds", "3", "--lock", "redis"];
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost")).args(arguments).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn threads_are_capped_at_the_number_of_runs() {
    let ran = |threads: &str| {
        let one_run = ["scenario", "gc-pause", "--seed", "0", "--lock", "redis", "--fence", "off"];
        let one_run = [&one_run[..], &["--workload", "ledger", "--verbose", "--threads", threads]].concat();
        let output = Command::new(env!("CARGO_BIN_EXE_fencepost")).args(one_run).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    for threads in ["1", "5000", "18446744073709551615"] {
        assert!(ran(threads).contains("on 1 thread "), "{threads}");
    }
}

#[test]
fn more_threads_than_processors_are_not_started() {
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(["scenario", "gc-pause", "--lock", "redis", "--seeds", "50", "--verbose", "--threads", "5000"])
        .env("COLUMNS", "140")
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let processors = std::thread::available_parallelism().unwrap();
    assert!(text.contains(&format!(" s on {processors} thread")), "{text}");
}
