//! The directory and the processes of one test.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::support::Ran;

/// The user of the servers that refuse to run as root.
const NOBODY: u32 = 65534;

/// A working directory, which is removed after its servers have stopped.
pub(super) struct Host {
    directory: PathBuf,
    servers: Vec<Process>,
    is_root: bool,
}

/// A process group that is stopped when it is dropped.
pub(super) struct Process {
    child: Child,
    stop_signal: &'static str,
}

impl Host {
    pub(super) fn new(name: &str) -> Host {
        // Other users may be unable to reach the target directory.
        let directory = std::env::temp_dir().join(format!("inspection-{}-{name}", std::process::id()));
        fs::create_dir(&directory).unwrap();
        let is_root = directory.metadata().unwrap().uid() == 0;
        if is_root {
            chown(&directory, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        Host { directory, servers: Vec::new(), is_root }
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.directory.join(name), text).unwrap();
    }

    /// Returns a command without variables such as `PGHOST`, which could name the user's own servers.
    fn shell(&self, line: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", line]).current_dir(&self.directory).env_clear().stdin(Stdio::null());
        command.env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", &self.directory);
        command
    }

    pub(super) fn try_run(&self, line: &str) -> Ran {
        Ran::of(self.shell(line).output().unwrap())
    }

    #[track_caller]
    pub(super) fn run(&self, line: &str) -> String {
        let ran = self.try_run(line);
        assert_eq!(ran.code, 0, "{line}: {}{}", ran.stdout, ran.stderr);
        ran.stdout
    }

    /// Starts a server, and waits until the command `probe` succeeds.
    pub(super) fn serve(&mut self, line: &str, probe: &str) {
        self.start_server(self.shell(line), "KILL", probe);
    }

    /// Starts PostgreSQL, which refuses to run as root and leaks shared memory after SIGKILL.
    pub(super) fn serve_postgres(&mut self, line: &str, probe: &str) {
        let mut command = self.shell(line);
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        self.start_server(command, "QUIT", probe);
    }

    fn start_server(&mut self, mut command: Command, stop_signal: &'static str, probe: &str) {
        let path = self.directory.join(format!("server-{}.log", self.servers.len()));
        let log = File::create(&path).unwrap();
        let child = command.stdout(log.try_clone().unwrap()).stderr(log).process_group(0).spawn().unwrap();
        self.servers.push(Process { child, stop_signal });
        assert!(wait_until(|| self.try_run(probe).code == 0), "{}", fs::read_to_string(path).unwrap());
    }

    /// Starts a client, sends it `input`, and waits for a line that contains `awaited`. Its input stays open.
    pub(super) fn client(&self, line: &str, input: &str, awaited: &str) -> Process {
        let mut command = self.shell(line);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).spawn().unwrap();
        let mut client = Process { child, stop_signal: "KILL" };
        writeln!(client.child.stdin.as_mut().unwrap(), "{input}").unwrap();
        let mut lines = BufReader::new(client.child.stdout.as_mut().unwrap()).lines();
        assert!(lines.any(|printed| printed.unwrap().contains(awaited)), "{line}: {input}");
        client
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.servers.clear();
        let _ = fs::remove_dir_all(&self.directory);
    }
}

impl Process {
    /// Pauses the process. Its connections stay open and silent, like those of a host that has lost power.
    pub(super) fn pause(&self) {
        assert!(self.signal("STOP"));
    }

    fn signal(&self, name: &str) -> bool {
        let line = format!("kill -{name} -{}", self.child.id());
        Command::new("sh").args(["-c", &line]).status().is_ok_and(|status| status.success())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(self.stop_signal);
        let _ = self.child.wait();
    }
}

pub(super) fn free_ports<const N: usize>() -> [u16; N] {
    let listeners = [(); N].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    listeners.map(|listener| listener.local_addr().unwrap().port())
}

/// Polls a condition, and returns `false` if it does not hold within two minutes.
pub(super) fn wait_until(mut holds: impl FnMut() -> bool) -> bool {
    let started = Instant::now();
    while !holds() {
        if started.elapsed() > Duration::from_secs(120) {
            return false;
        }
        sleep(Duration::from_millis(200));
    }
    true
}
