//! Child processes and temporary directories that do not outlive this process.

mod error;
mod groups;
pub mod java;
#[cfg_attr(unix, path = "process/unix.rs")]
#[cfg_attr(not(unix), path = "process/unsupported.rs")]
pub mod os;
mod tail;
mod watchdog;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{env, io, thread};

pub use error::Error;
pub use error::{Context, Result};
pub use groups::{Signal, child_above, kill_marked};
pub use tail::{Tail, printable};
pub use watchdog::Directory;
use watchdog::Watchdog;

/// The time limit for an adapter to start.
pub const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The time limit for a server to start, or for one of its tools to finish. MySQL's first start is slow on a busy machine.
const SERVER_TIMEOUT: Duration = Duration::from_secs(120);

/// A child in its own process group. Dropping it kills the child and its descendants.
pub struct Process {
    name: String,
    pub tail: Tail,
    state: Mutex<State>,
}

struct State {
    child: Child,
    /// `None` once the child is reaped, after which its ID may belong to another process.
    watchdog: Option<Watchdog>,
    /// The process groups that are stopped, with the child's first. It is empty unless the child is paused.
    stopped_groups: Vec<u32>,
    /// The processes that are known not to descend from the child.
    unrelated: BTreeSet<u32>,
}

impl Process {
    /// Starts a command, with its stderr in the tail. Without `pipes` (stdin, stdout), stdout goes there too.
    pub fn spawn(name: &str, command: Command, pipes: Option<(Stdio, Stdio)>) -> Result<Self> {
        Self::spawn_with(name, command, pipes, |mut command| os::spawn_group(&mut command))
    }

    /// Like [`Process::spawn`], with another way to call [`os::spawn_group`].
    pub(crate) fn spawn_with(
        name: &str,
        command: Command,
        pipes: Option<(Stdio, Stdio)>,
        start: impl FnOnce(Command) -> io::Result<Child>,
    ) -> Result<Self> {
        Self::try_spawn(name, command, pipes, start).context(format!("start {name}"))
    }

    fn try_spawn(
        name: &str,
        mut command: Command,
        pipes: Option<(Stdio, Stdio)>,
        start: impl FnOnce(Command) -> io::Result<Child>,
    ) -> io::Result<Self> {
        let mut watchdog = Watchdog::for_groups()?;
        let (output, stderr) = io::pipe()?;
        let tail = Tail::follow(output)?;
        let (stdin, stdout) = pipes.unwrap_or((Stdio::null(), stderr.try_clone()?.into()));
        command.stdin(stdin).stdout(stdout).stderr(stderr);
        let child = start(command)?;
        watchdog.watch(&[child.id()]);
        let state =
            State { child, watchdog: Some(watchdog), stopped_groups: Vec::new(), unrelated: BTreeSet::new() };
        Ok(Self { name: name.to_owned(), tail, state: Mutex::new(state) })
    }

    /// Stops the child and its descendants with SIGSTOP.
    pub fn pause(&self) {
        lock(&self.state).stop();
    }

    pub fn resume(&self) {
        let state = &mut *lock(&self.state);
        for group in state.stopped_groups.drain(..).rev() {
            os::signal_group(group, Signal::Continue);
        }
        if let Some(watchdog) = &mut state.watchdog {
            watchdog.watch(&[state.child.id()]);
        }
    }

    /// Returns the IDs of the child and of its descendants.
    pub fn members(&self) -> Vec<u32> {
        groups::members_of(lock(&self.state).child.id())
    }

    pub fn is_paused(&self) -> bool {
        !lock(&self.state).stopped_groups.is_empty()
    }

    /// Returns `true` if a thread of the child or of a descendant is running, or waiting for a processor or a disk.
    pub fn is_busy(&self) -> bool {
        let state = &mut *lock(&self.state);
        groups::is_any_runnable(state.child.id(), &mut state.unrelated)
    }

    /// Kills the child and its descendants, and waits until they have exited.
    pub fn kill(&self) {
        lock(&self.state).kill();
    }

    /// Returns the status if the child has exited, and then kills what it left behind.
    pub fn reap(&self) -> Option<ExitStatus> {
        let mut state = lock(&self.state);
        let status = state.child.try_wait().ok()??;
        state.kill();
        Some(status)
    }

    /// Kills the process and returns an error with the tail of its output.
    pub fn fail(&self, problem: &str) -> Error {
        self.kill();
        self.tail.wait_for_end();
        Error::Failed { problem: format!("{} {problem}", self.name), tail: self.tail.last_lines() }
    }

    /// Returns an error if the child has exited.
    pub(crate) fn verify(&self) -> Result<()> {
        self.reap().map_or(Ok(()), |status| Err(self.fail(&format!("exited unexpectedly ({status})"))))
    }

    /// Polls until `is_reached`. The `goal` completes "did not" in the error.
    pub(crate) fn wait_until(&self, goal: &str, mut is_reached: impl FnMut() -> bool) -> Result<()> {
        if poll(SERVER_TIMEOUT, || self.reap().is_some() || is_reached()) {
            self.verify()
        } else {
            Err(self.fail(&format!("did not {goal} within {} s", SERVER_TIMEOUT.as_secs())))
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

impl State {
    fn stop(&mut self) {
        let Some(watchdog) = &mut self.watchdog else { return };
        // Stopped first, so that it cannot fork while its descendants are listed.
        os::signal_group(self.child.id(), Signal::Stop);
        self.stopped_groups = groups::descending_from(self.child.id());
        watchdog.watch(&self.stopped_groups);
        for &group in &self.stopped_groups {
            os::signal_group(group, Signal::Stop);
        }
    }

    /// Stops the processes first, which lists their groups, and then kills the child's own group last.
    fn kill(&mut self) {
        self.stop();
        let Some(watchdog) = self.watchdog.take() else { return };
        let killed = std::mem::take(&mut self.stopped_groups);
        for &group in killed.iter().rev() {
            os::signal_group(group, Signal::Kill);
        }
        drop(watchdog);
        // Bounded, because a child that changed its user cannot be signalled.
        poll(Duration::from_secs(5), || {
            !matches!(self.child.try_wait(), Ok(None)) && groups::have_exited(&killed)
        });
    }
}

/// Runs a short command and returns its stdout and stderr.
pub fn run(command: Command) -> Result<String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let process = Process::spawn(&name, command, None)?;
    poll(SERVER_TIMEOUT, || process.reap().is_some());
    match process.reap() {
        Some(status) if status.success() => {
            process.tail.wait_for_end();
            Ok(process.tail.text())
        }
        Some(status) => Err(process.fail(&format!("failed ({status})"))),
        None => Err(process.fail(&format!("did not finish within {} s", SERVER_TIMEOUT.as_secs()))),
    }
}

/// Returns the absolute directories of `PATH`.
pub fn search_path() -> Vec<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).filter_map(|directory| std::path::absolute(directory).ok()).collect()
}

/// Returns the first file called `name` in `directories`, or an error that gives the `install` command.
pub fn find(name: &str, directories: &[PathBuf], install: &str) -> Result<PathBuf> {
    let found = directories.iter().map(|directory| directory.join(name)).find(|path| path.is_file());
    found.ok_or_else(|| Error::Missing { name: name.to_owned(), install: install.to_owned() })
}

/// Returns the paths in a directory, or none if it is unreadable.
pub fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Returns `true` as soon as `is_done` does, or `false` after `timeout`. The interval grows with the time waited.
pub fn poll(timeout: Duration, mut is_done: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    while !is_done() {
        if start.elapsed() > timeout {
            return false;
        }
        thread::sleep((start.elapsed() / 4).clamp(Duration::from_millis(1), Duration::from_millis(50)));
    }
    true
}

/// Locks a mutex even if it is poisoned, because clean-up also runs after a panic.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts a detached thread.
pub fn background(task: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new().spawn(task).map(drop)
}

pub fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]);
    command
}

/// Waits for a real process to reach some state in a test.
///
/// # Panics
/// Panics after 40 s.
#[track_caller]
pub fn eventually(goal: &str, mut is_reached: impl FnMut() -> bool) {
    let start = std::time::Instant::now();
    while !is_reached() {
        assert!(start.elapsed() < std::time::Duration::from_secs(40), "timed out: {goal}");
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
}
