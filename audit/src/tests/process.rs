//! No process or directory outlives its owner. The owner is a copy of this test program.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use fencepost_servers::process::eventually;
use fencepost_servers::server::{Cluster, Config, Kind};
use rustix::process::{Signal, getpid, kill_process};

use crate::adapter::tests::{READY, setup, spawn};

const ENDING: &str = "FENCEPOST_TEST_ENDING";

/// Returns the states of the processes that work in or below `directory`, such as `T` for stopped.
fn states_in(directory: &Path) -> String {
    let state = |process: fs::DirEntry| {
        process.path().join("cwd").read_link().ok().filter(|cwd| cwd.starts_with(directory))?;
        fs::read_to_string(process.path().join("stat")).ok()?.rsplit_once(") ")?.1.chars().next()
    };
    fs::read_dir("/proc").unwrap().flatten().filter_map(state).collect()
}

/// Reruns the current test once for each way to exit, in a process that owns the result of `start`.
fn assert_nothing_remains<T>(start: impl Fn() -> T) {
    if let Ok(ending) = env::var(ENDING) {
        let _children = start();
        eprintln!("children are running");
        match ending.as_str() {
            "return" => return,
            "panic" => panic!("deliberate"),
            "exit" => std::process::exit(130),
            _ => return kill_process(getpid(), Signal::KILL).unwrap(),
        }
    }
    for ending in ["return", "panic", "exit", "signal"] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().canonicalize().unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        let mut owner = Command::new(env::current_exe().unwrap());
        owner.args(["--exact", "--include-ignored", "--nocapture", std::thread::current().name().unwrap()]);
        let output = owner.env(ENDING, ending).env("TMPDIR", &path).current_dir(&path).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains("children are running"), "{output:?}");
        eventually(ending, || states_in(&path).is_empty() && path.read_dir().unwrap().count() == 0);
    }
}

#[test]
#[ignore = "needs Linux, pgrep and setsid: .ci/run runs it"]
fn tools_running_and_stopped_grandchildren_do_not_remain() {
    assert_nothing_remains(|| {
        let ready = READY.replace('"', "\\\"");
        let script = format!("trap '' HUP; sleep 100 & setsid sh -c \"{ready}; exec sleep 100\"; wait");
        let [running, stopped] = [spawn(&script), spawn(&script)];
        running.setup(&setup()).unwrap();
        stopped.setup(&setup()).unwrap();
        stopped.pause();
        eventually("all three stop", || states_in(&env::temp_dir()).matches('T').count() == 3);
        (running, stopped)
    });
}

#[test]
#[ignore = "needs Redis and PostgreSQL: .ci/full runs it"]
fn real_servers_and_their_directories_do_not_remain() {
    assert_nothing_remains(|| {
        // The second PostgreSQL primary is a copy of the first.
        [Kind::Redlock, Kind::Postgres, Kind::PostgresStandby].map(|kind| {
            let cluster = Cluster::start(&Config::new(kind, 1)).unwrap();
            cluster.pause(0);
            cluster
        })
    });
}
