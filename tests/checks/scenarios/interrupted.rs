//! Partial results after SIGINT, SIGTERM and SIGHUP.

#![cfg(unix)]
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::Value;

use crate::support::send;

struct Ran {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

/// Reads a stream into a shared buffer on a background thread.
fn read(mut stream: impl Read + Send + 'static) -> (Arc<Mutex<Vec<u8>>>, JoinHandle<()>) {
    let all = Arc::new(Mutex::new(Vec::new()));
    let shared = Arc::clone(&all);
    let reader = std::thread::spawn(move || {
        let mut some = [0; 4096];
        while let Ok(count @ 1..) = stream.read(&mut some) {
            shared.lock().unwrap().extend_from_slice(&some[..count]);
        }
    });
    (all, reader)
}

fn text(bytes: &Mutex<Vec<u8>>) -> String {
    String::from_utf8_lossy(&bytes.lock().unwrap()).into_owned()
}

/// Starts a long batch, waits until it prints `words`, and sends it `signals`.
fn interrupted(arguments: &[&str], words: &str, signals: &[&str]) -> Ran {
    interrupted_after(NEXT_RUN, arguments, words, signals)
}

/// Lets the next run begin.
const NEXT_RUN: Duration = Duration::from_millis(100);

/// Interrupts an endless batch ever later, until a seed is complete. An estimate shows only that one run has finished.
fn interrupted_after_a_seed(
    flags: &[&str],
    signals: &[&str],
    document: impl Fn(&Ran) -> String,
) -> (Ran, Value) {
    for doublings in 0..12 {
        let ran =
            interrupted_after(NEXT_RUN * (1 << doublings), &[&YEARS, flags].concat(), ESTIMATE, signals);
        assert_eq!(ran.code, Some(130), "{}", ran.stderr);
        let document: Value = serde_json::from_str(&document(&ran)).unwrap();
        if document["rows"][0]["seeds"].as_u64() > Some(0) {
            return (ran, document);
        }
    }
    panic!("no seed was kept")
}

fn interrupted_after(delay: Duration, arguments: &[&str], words: &str, signals: &[&str]) -> Ran {
    let mut child = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(arguments)
        .env("COLUMNS", "80")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let (stdout, out) = read(child.stdout.take().unwrap());
    let (stderr, err) = read(child.stderr.take().unwrap());
    while !text(&stdout).contains(words) && !text(&stderr).contains(words) {
        assert!(child.try_wait().unwrap().is_none(), "it ended by itself: {}", text(&stderr));
        std::thread::sleep(Duration::from_millis(20));
    }
    std::thread::sleep(delay);
    for signal in signals {
        send(signal, &child);
    }
    let code = child.wait().unwrap().code();
    out.join().unwrap();
    err.join().unwrap();
    let ran = Ran { code, stdout: text(&stdout), stderr: text(&stderr) };
    assert!(!ran.stderr.contains("panicked"), "{}", ran.stderr);
    ran
}

/// Creates an empty directory for one test.
fn scratch(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("interrupted").join(name);
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).unwrap();
    dir
}

/// The estimate shows that some runs have finished.
const ESTIMATE: &str = "takes about";
const YEARS: [&str; 6] = ["scenario", "gc-pause", "--seeds", "99999999999", "--threads", "2"];

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_sigterm_keeps_the_same_completed_seeds_in_every_row() {
    let dir = scratch("time-out");
    let (json, saved) = (dir.join("out.json"), dir.join("runs"));
    let keep = ["--require", "lost_debits=0", "--json", json.to_str().unwrap()];
    let keep = [&keep[..], &["--save", saved.to_str().unwrap()]].concat();
    // `timeout` sends its signal to the program and to its group.
    let (ran, document) =
        interrupted_after_a_seed(&keep, &["TERM", "TERM"], |_| fs::read_to_string(&json).unwrap());
    assert!(ran.stdout.contains("INTERRUPTED: nothing was judged"), "{}", ran.stdout);
    assert!(!ran.stdout.contains("NOT AS REQUIRED"), "{}", ran.stdout);

    assert_eq!(document["interrupted"], true);
    assert_eq!(document["exit_code"], 130);
    assert_eq!(document["expectations"]["judged"], false);
    let rows = document["rows"].as_array().unwrap();
    let seeds: Vec<u64> = rows.iter().map(|row| row["seeds"].as_u64().unwrap()).collect();
    assert!(seeds.iter().all(|count| *count == seeds[0]), "{seeds:?}");

    let saved = saved.join("gc-pause-redis-off-ledger-0/run.json");
    assert!(saved.is_file(), "the first run that failed is saved");
}

#[test]
fn sigint_keeps_partial_results() {
    let ran = interrupted(&[&YEARS[..], &["--json", "-"]].concat(), ESTIMATE, &["INT"]);
    assert_eq!(ran.code, Some(130), "{}", ran.stderr);
    let document: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(document["interrupted"], true);
}

/// Two clients poll every millisecond for days, so the second scenario's only run would outlast the test by far.
#[test]
fn one_signal_ends_a_single_long_run_and_keeps_finished_results() {
    let dir = scratch("long-run");
    let text = "format = 1\ntitle = \"t\"\ndescription = \"d\"\nlocks = [\"redis\"]\nfences = [\"off\"]\n\
                workloads = [\"ledger\"]\nseeds = 1\n[[expect]]\nlost_debits = 0\n";
    let long = "[parameters]\nlease = \"24h\"\nwork = \"20h\"\nretry = \"1ms\"\nlimit = \"240h\"\nidling = \"all\"\n";
    fs::write(dir.join("a-short.toml"), text).unwrap();
    fs::write(dir.join("b-long.toml"), [text, long].concat()).unwrap();
    for signal in ["INT", "TERM"] {
        let ran = interrupted(&["suite", dir.to_str().unwrap()], "pass  a-short", &[signal]);
        assert_eq!(ran.code, Some(130), "{}", ran.stderr);
        assert!(ran.stdout.ends_with("1 passed, 0 failed, 1 not finished\n"), "{}", ran.stdout);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn sighup_interrupts_unless_ignored() {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:")).unwrap();
    let is_ignored = u64::from_str_radix(ignored.trim(), 16).unwrap() & 1 != 0;
    let signals: &[&str] = if is_ignored { &["HUP", "TERM"] } else { &["HUP"] };
    let (_, document) = interrupted_after_a_seed(&["--json", "-"], signals, |ran| ran.stdout.clone());
    assert_eq!(document["interrupted"], true);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_partial_results_equal_a_complete_run_of_as_many_seeds() {
    let row = ["--lock", "redis", "--fence", "off", "--workload", "ledger", "--json", "-"];
    let (_, stopped) = interrupted_after_a_seed(&row, &["TERM"], |ran| ran.stdout.clone());
    let seeds = stopped["rows"][0]["seeds"].to_string();
    let whole = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(["scenario", "gc-pause", "--seeds", &seeds])
        .args(row)
        .output()
        .unwrap();
    let whole: Value = serde_json::from_slice(&whole.stdout).unwrap();
    assert_eq!(whole["interrupted"], false);
    assert_eq!(whole["rows"], stopped["rows"]);
}

#[test]
fn a_suite_prints_the_scenarios_that_were_finished() {
    let dir = scratch("suite");
    let with_seeds = |name: &str, seeds: &str| {
        let output =
            Command::new(env!("CARGO_BIN_EXE_fencepost")).args(["scenario", name, "--print"]).output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        let line = text.lines().find(|line| line.starts_with("seeds = ")).unwrap();
        text.replace(line, &format!("seeds = {seeds}"))
    };
    fs::write(dir.join("a-short.toml"), with_seeds("calm", "5")).unwrap();
    fs::write(dir.join("b-long.toml"), with_seeds("gc-pause", "99999999999")).unwrap();
    let ran = interrupted(&["suite", dir.to_str().unwrap()], "pass  a-short", &["TERM"]);
    assert_eq!(ran.code, Some(130), "{}", ran.stderr);
    assert!(ran.stdout.starts_with("pass  a-short"), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("1 passed, 0 failed, 1 not finished\n"), "{}", ran.stdout);
    assert!(ran.stderr.ends_with("interrupted: 1 of 2 scenarios were finished\n"), "{}", ran.stderr);
}
