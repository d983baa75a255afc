//! Runs a command that starts real processes, and checks that it leaves none behind.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{Ran, names_in, program, send};

/// A working directory with its own `TMPDIR`, by which leftover files and processes are recognised.
pub struct Sandbox(pub PathBuf);

impl Sandbox {
    pub fn new(name: &str) -> Sandbox {
        // Other users, such as PostgreSQL's, may be unable to reach the target directory.
        let sandbox = Sandbox(std::env::temp_dir().join(format!("live-test-{}-{name}", std::process::id())));
        fs::create_dir_all(sandbox.path("tmp")).unwrap();
        fs::set_permissions(sandbox.path("tmp"), fs::Permissions::from_mode(0o1777)).unwrap();
        sandbox
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Writes `own.toml`: two clients with one job each, a lease of 1 s, and these faults.
    pub fn write_scenario(&self, lock: &str, work: &str, faults: &str) {
        let text = format!(
            "format = 1\ntitle = 'Own'\ndescription = 'Own'\nlocks = ['{lock}']\nworkloads = ['ledger']\nfences = ['off']\n\
             parameters = {{ clients = 2, jobs = 1, lease = '1s', work = '{work}' }}\nfaults = [{faults}]"
        );
        fs::write(self.path("own.toml"), text).unwrap();
    }

    pub fn command(&self, line: &str) -> Command {
        let mut command = program(&line.split_whitespace().collect::<Vec<_>>());
        command.current_dir(&self.0).env("TMPDIR", self.path("tmp"));
        command
    }

    #[track_caller]
    pub fn run(&self, mut command: Command, code: i32) -> Ran {
        let ran = Ran::of(command.output().unwrap());
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
        self.assert_clean();
        ran
    }

    #[track_caller]
    pub fn json(&self, mut command: Command, code: i32) -> Value {
        command.args(["--json", "-"]);
        serde_json::from_str(&self.run(command, code).stdout).unwrap()
    }

    /// Sends `signal` during the second pause of a client, and returns the JSON results.
    pub fn interrupt(&self, mut command: Command, signal: &str) -> Value {
        let child =
            command.args(["--json", "-"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let saw_pauses =
            [true, false, true].map(|paused| eventually(30, || self.has_paused_process() == paused));
        send(signal, &child);
        let ran = Ran::of(child.wait_with_output().unwrap());
        assert_eq!((ran.code, saw_pauses), (130, [true; 3]), "{}", ran.stderr);
        self.assert_clean();
        serde_json::from_str(&ran.stdout).unwrap()
    }

    pub fn has_paused_process(&self) -> bool {
        let is_stopped = |process: &PathBuf| {
            fs::read_to_string(process.join("status")).is_ok_and(|status| status.contains("(stopped)"))
        };
        self.processes().iter().any(is_stopped)
    }

    /// Returns the `/proc` entries of the processes that work in the sandbox or below it.
    pub fn processes(&self) -> Vec<PathBuf> {
        let is_inside =
            |process: &Path| fs::read_link(process.join("cwd")).is_ok_and(|cwd| cwd.starts_with(&self.0));
        let processes = fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.path());
        processes.filter(|process| is_inside(process)).collect()
    }

    #[track_caller]
    pub fn assert_clean(&self) {
        assert_eq!(names_in(&self.path("tmp")), [""; 0]);
        assert!(eventually(5, || self.processes().is_empty()), "{:?}", self.processes());
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Waits until a condition holds three times in a row, since a process that is being killed is also briefly stopped.
pub fn eventually(seconds: u64, holds: impl Fn() -> bool) -> bool {
    let (started, mut streak) = (Instant::now(), 0);
    while streak < 3 {
        streak = if holds() { streak + 1 } else { 0 };
        if started.elapsed().as_secs() >= seconds {
            return false;
        }
        std::thread::sleep(Duration::from_millis(30));
    }
    true
}

/// Returns whether each row has a nonzero value at a JSON pointer.
pub fn nonzero(document: &Value, pointer: &str) -> Vec<bool> {
    document["rows"].as_array().unwrap().iter().map(|row| row.pointer(pointer).unwrap() != 0).collect()
}

#[track_caller]
pub fn assert_says(text: &str, expected: &[&str]) {
    let unwrapped = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for words in expected {
        assert!(unwrapped.contains(words), "{words:?} is missing in\n{text}");
    }
}
