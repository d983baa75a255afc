//! Time estimates for long batches, and limits on the thread count.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{fencepost, program};

/// Returns the first line of stderr that contains `words` and the `more` lines after it, then kills the process. A slow
/// machine prints other progress messages first.
fn stderr_from(arguments: &[&str], words: &str, more: usize) -> String {
    let mut child = program(arguments).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let lines = Vec::from_iter(lines.skip_while(|line| !line.contains(words)).take(1 + more));
    child.kill().unwrap();
    child.wait().unwrap();
    lines.join("\n")
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_huge_seed_count_gets_an_estimate_and_hints() {
    let stderr = stderr_from(&["scenario", "gc-pause", "--seeds", "99999999999"], "takes about", 1);
    assert!(stderr.starts_with("gc-pause takes about "), "{stderr}");
    assert!(stderr.contains(" years: ") && stderr.contains(",999,999,"), "{stderr}");
    assert!(stderr.contains("press Ctrl-C to stop with partial results"), "{stderr}");
    assert!(stderr.contains("to shorten it: --seeds 300  or  --lock redis"), "{stderr}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_huge_seed_count_in_a_file_gets_an_estimate() {
    let text = fencepost(&["scenario", "gc-pause", "--print"]).stdout;
    let seeds = text.lines().find(|line| line.starts_with("seeds = ")).unwrap();
    let text = text.replace(seeds, "seeds = 99999999999");
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("absurd.toml");
    fs::write(&file, text).unwrap();
    let stderr = stderr_from(&["scenario", file.to_str().unwrap()], "takes about", 1);
    assert!(stderr.starts_with("absurd takes about ") && stderr.contains("to shorten it"), "{stderr}");
    let stderr = stderr_from(&["suite", file.to_str().unwrap()], "takes about", 0);
    assert!(stderr.starts_with("suite takes about "), "{stderr}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_long_runs_get_hints() {
    let crowd = ["scenario", "gc-pause", "--set", "clients=1000", "--set", "jobs=20", "--threads", "1"];
    let hints = stderr_from(&crowd, "to shorten it", 0);
    assert!(hints.contains("--set clients=3  or  --set jobs=4  or  --lock redis"), "{hints}");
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
