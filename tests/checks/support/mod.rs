//! Helpers for running the binary.

#![allow(dead_code, reason = "each test file uses its part")]
pub mod browser;
pub mod review;
#[cfg(target_os = "linux")]
pub mod sandbox;
pub mod schema;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};

#[derive(Clone)]
pub struct Ran {
    pub code: i32,
    pub stdout: String,
    /// Without the progress messages, which depend on the speed of the machine.
    pub stderr: String,
}

impl Ran {
    #[track_caller]
    pub fn of(output: Output) -> Ran {
        let text = |bytes| String::from_utf8(bytes).expect("text");
        let code = output.status.code().expect("no signal");
        let stderr = text(output.stderr).split_inclusive('\n').filter(|line| !is_progress(line)).collect();
        let ran = Ran { code, stdout: text(output.stdout), stderr };
        assert!(!ran.stderr.contains("panicked"), "{}", ran.stderr);
        ran
    }
}

/// Recognises an estimate, its hints, a heartbeat such as `calm: 5 of 60 runs` and the notice after a signal.
fn is_progress(line: &str) -> bool {
    let words = Vec::from_iter(line.split_whitespace());
    let is_heartbeat = (0..words.len()).any(|start| match words[start..] {
        [name, _, "%" | "%,", ..] => name.ends_with(':') && start <= 1,
        [name, _, "of", _, runs, ..] => name.ends_with(':') && runs.starts_with("runs"),
        _ => false,
    });
    is_heartbeat || line.contains("; press Ctrl-C ") || line.starts_with("  to shorten it: ")
}

/// Sends a signal such as `INT`. It uses the shell, because minimal systems have no `kill` program.
#[track_caller]
pub fn send(signal: &str, child: &Child) {
    let command = format!("kill -{signal} {}", child.id());
    assert!(Command::new("sh").args(["-c", &command]).status().unwrap().success());
}

pub fn program(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencepost"));
    command.args(arguments).env("COLUMNS", "80").env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE");
    command
}

#[track_caller]
pub fn fencepost(arguments: &[&str]) -> Ran {
    Ran::of(program(arguments).output().expect("the program runs"))
}

/// Asserts exit code 2, empty stdout and each `expected` fragment in stderr. Returns stderr.
#[track_caller]
pub fn refused(arguments: &[&str], expected: &[&str]) -> String {
    let ran = fencepost(arguments);
    assert_eq!(ran.code, 2, "{arguments:?}: {}", ran.stderr);
    assert_eq!(ran.stdout, "", "{arguments:?}: nothing half-written");
    for words in expected {
        assert!(ran.stderr.contains(words), "{arguments:?}: {words:?} is missing in\n{}", ran.stderr);
    }
    ran.stderr
}

/// Creates an empty directory for one test.
pub fn scratch(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).expect("a scratch folder");
    dir
}

pub fn names_in(dir: &Path) -> Vec<String> {
    let mut names: Vec<String> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_str().unwrap().to_owned())
        .collect();
    names.sort();
    names
}

/// Prepares a shell command that finds `fencepost` on its `PATH`.
pub fn shell(line: &str) -> Command {
    let built = Path::new(env!("CARGO_BIN_EXE_fencepost")).parent().unwrap();
    let path = format!("{}:{}", built.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("sh");
    command.args(["-c", line]).env("PATH", path).env("COLUMNS", "80");
    command
}
