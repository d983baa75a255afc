//! Work that takes long says so before it is done, and starts no more threads than it can use.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// What is said first, on stderr, about work that is then stopped.
fn first_words(arguments: &[&str], until: &str) -> String {
    let mut child = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(arguments)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap());
    let mut words = String::new();
    while !words.contains(until) {
        assert!(lines.read_line(&mut words).unwrap() > 0, "{until:?} is missing in {words}");
    }
    child.kill().unwrap();
    child.wait().unwrap();
    words
}

#[test]
fn an_absurd_number_of_seeds_gets_a_word_and_a_way_out() {
    let words = first_words(&["scenario", "gc-pause", "--seeds", "99999999999"], "makes it smaller");
    assert!(words.starts_with("gc-pause takes about "), "{words}");
    assert!(words.contains(" years: ") && words.contains(",999,999,"), "{words}");
    assert!(words.contains("press Ctrl-C to stop and see what was finished"), "{words}");
    assert!(words.contains("what makes it smaller: --seeds 300  or  --lock redis"), "{words}");
}

#[test]
fn so_does_an_absurd_file() {
    let text =
        Command::new(env!("CARGO_BIN_EXE_fencepost")).args(["scenario", "gc-pause", "--print"]).output();
    let text = String::from_utf8(text.unwrap().stdout).unwrap();
    let seeds = text.lines().find(|line| line.starts_with("seeds = ")).unwrap();
    let text = text.replace(seeds, "seeds = 99999999999");
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("absurd.toml");
    fs::write(&file, text).unwrap();
    let words = first_words(&["scenario", file.to_str().unwrap()], "makes it smaller");
    assert!(words.starts_with("absurd takes about "), "{words}");
    let words = first_words(&["suite", file.to_str().unwrap()], "takes about");
    assert!(words.starts_with("suite takes about "), "{words}");
}

#[test]
fn runs_that_take_long_get_a_word_too() {
    let crowd = ["scenario", "gc-pause", "--set", "clients=1000", "--set", "jobs=20"];
    let words = first_words(&crowd, "makes it smaller");
    assert!(words.contains("--set clients=3  or  --set jobs=4  or  --lock redis"), "{words}");
}

#[test]
fn what_is_soon_done_says_nothing() {
    let arguments = ["scenario", "gc-pause", "--seeds", "3", "--lock", "redis"];
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost")).args(arguments).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn threads_that_would_have_nothing_to_do_are_not_started() {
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
