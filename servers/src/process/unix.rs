//! Process groups, signals, users and files on Unix.

use std::fs::{Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, SystemTime};

use rustix::process::{self, Pid, Resource, Rlimit};

use super::Signal;

pub use std::os::unix::fs::symlink;

/// The user and group ID of `nobody`.
const NOBODY: u32 = if cfg!(target_os = "macos") { u32::MAX - 1 } else { 65534 };

pub(crate) fn spawn_group(command: &mut Command) -> io::Result<Child> {
    command.process_group(0).spawn()
}

fn native(signal: Signal) -> process::Signal {
    match signal {
        Signal::Stop => process::Signal::STOP,
        Signal::Continue => process::Signal::CONT,
        Signal::Kill => process::Signal::KILL,
        Signal::Quit => process::Signal::QUIT,
        Signal::Abort => process::Signal::ABORT,
        Signal::Urgent => process::Signal::URG,
    }
}

pub fn signal_number(signal: Signal) -> i32 {
    native(signal).as_raw()
}

pub(super) fn signal_group(group: u32, signal: Signal) {
    if let Some(group) = i32::try_from(group).ok().and_then(Pid::from_raw) {
        // Fails if the group has already exited.
        let _ = process::kill_process_group(group, native(signal));
    }
}

pub fn signal_process(id: u32, signal: Signal) {
    if let Some(id) = i32::try_from(id).ok().and_then(Pid::from_raw) {
        let _ = process::kill_process(id, native(signal));
    }
}

/// Lets only the owner read, change and run a directory or a script.
pub fn make_private(path: &Path) -> io::Result<()> {
    std::fs::set_permissions(path, Permissions::from_mode(0o700))
}

/// Returns the last time at which a file was written or renamed, or its attributes were changed.
pub fn changed_at(file: &Metadata) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::new(file.ctime().unsigned_abs(), file.ctime_nsec() as u32)
}

pub fn has_other_names(file: &Metadata) -> bool {
    file.nlink() > 1
}

/// Swaps two paths in one step.
#[cfg(target_os = "linux")]
pub fn exchange(first: &Path, second: &Path) -> io::Result<()> {
    use rustix::fs::{CWD, RenameFlags, renameat_with};
    Ok(renameat_with(CWD, first, CWD, second, RenameFlags::EXCHANGE)?)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn exchange(_: &Path, _: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Runs the command as `nobody` if this process is root.
pub(crate) fn drop_root(command: &mut Command) {
    if process::geteuid().is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
}

/// Gives a file to the user that [`drop_root`] selects.
pub(crate) fn disown(path: &Path) -> io::Result<()> {
    if process::geteuid().is_root() { chown(path, Some(NOBODY), Some(NOBODY)) } else { Ok(()) }
}

/// Keeps this process's future children from dumping core. A dump holds their secrets, and an audit aborts some.
pub fn forbid_core_dumps() {
    // Lowering a limit cannot fail.
    let _ = process::setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) });
}

/// Tries to raise the limit on open files: the proxies of a few clusters exceed the usual 256 or 1024.
pub(crate) fn raise_file_limit() {
    const WANTED: u64 = 10_240;
    let Rlimit { current, maximum } = process::getrlimit(Resource::Nofile);
    let current = current.map(|current| current.max(WANTED).min(maximum.unwrap_or(u64::MAX)));
    let _ = process::setrlimit(Resource::Nofile, Rlimit { current, maximum });
}
