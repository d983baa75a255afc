//! Receives the suspended calls, and applies the policy to each.

use std::fs;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, mpsc};
use std::thread;

use libc::seccomp_notif;
use rustix::thread::{Gid, Uid, no_new_privs, set_thread_res_gid, set_thread_res_uid};

use super::calls::operands_of;
use super::change::Ruling;
use super::memory::Memory;
use super::seccomp::{Listener, Response, is_native};
use super::{Attempt, Interceptor, Policy, Unwatchable, Usage};
use crate::process::{background, child_above};

/// Installs the filter in the interceptor's thread, starts the threads that decide its calls, and tests the result.
pub(super) fn start(interceptor: &Interceptor, policy: Arc<dyn Policy>) -> Result<(), Unwatchable> {
    let listener =
        Arc::new(interceptor.run(Listener::install)?.map_err(|error| refusal(&error, &kernel_release()))?);
    let start_queue = || {
        let (listener, policy, (queue, calls)) =
            (Arc::clone(&listener), Arc::clone(&policy), mpsc::channel());
        let decide_all = move || {
            for call in calls {
                // Before Linux 5.5, a call cannot be continued. The probe then fails instead of hanging.
                if listener.respond(&call, decide(&listener, &call, &*policy)).is_err() {
                    let _ = listener.respond(&call, Response::Fail(libc::ENOSYS));
                }
            }
        };
        background(decide_all).map(|()| queue)
    };
    // A signal can interrupt a call that has not been received, and Python takes an interrupted `connect` for
    // one in progress. The receiver therefore decides nothing, since that can take a name lookup or a copy.
    let (files, others) = (start_queue()?, start_queue()?);
    background(move || {
        let queue_of =
            |call: &seccomp_notif| if operands_of(call.data.nr).is_some() { &files } else { &others };
        _ = std::iter::from_fn(|| listener.receive()).try_for_each(|call| queue_of(&call).send(call));
    })?;
    // Under Yama, only an ancestor can read a process's memory, so a daemon must not be adopted by `init`.
    rustix::process::set_child_subreaper(Some(rustix::process::getpid())).map_err(io::Error::from)?;
    interceptor.run(probe)?
}

/// Shows that a suspended call can proceed, and that the memory of a child can be read.
fn probe() -> Result<(), Unwatchable> {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).map_err(|error| match error.raw_os_error() {
        Some(libc::ENOSYS) => Unwatchable {
            reason: format!("Linux {} cannot continue a suspended call", kernel_release()),
            remedy: Some("run the audit on Linux 5.5 or newer"),
        },
        _ => Unwatchable { reason: format!("a watched call fails: {error}"), remedy: None },
    })?;
    // The shell waits for a command.
    let mut child = Command::new("/bin/sh").env_clear().stdin(Stdio::piped()).spawn()?;
    let memory = Memory::of(child.id());
    child.wait()?;
    memory.map(drop).map_err(|error| Unwatchable {
        reason: format!("the memory of a child process cannot be read: {error}"),
        remedy: Some(
            "run the audit where a process may debug its children, as kernel.yama.ptrace_scope=1 allows",
        ),
    })
}

/// Returns the version that the kernel reports.
fn kernel_release() -> String {
    fs::read_to_string("/proc/sys/kernel/osrelease")
        .map_or("unknown".to_owned(), |text| text.trim().to_owned())
}

/// Explains the error with which a kernel of some `release` has refused the filter.
fn refusal(error: &io::Error, release: &str) -> Unwatchable {
    let taken = "another seccomp listener already watches this process, and Linux allows only one";
    let (reason, remedy) = match error.raw_os_error() {
        Some(libc::EBUSY) if release.to_lowercase().contains("microsoft") => (
            format!("{taken}. WSL 2 installs one for mirrored networking"),
            Some("set networkingMode=nat in .wslconfig and restart WSL"),
        ),
        Some(libc::EBUSY) => {
            (taken.to_owned(), Some("run the audit outside the sandbox or container that has installed it"))
        }
        Some(libc::EINVAL) => (
            format!("the kernel, which reports version {release}, has no seccomp listeners"),
            Some("run the audit directly on Linux 5.5 or newer, and not under an emulator such as gVisor"),
        ),
        Some(libc::ENOSYS | libc::EPERM | libc::EACCES) => (
            format!("the seccomp system call is blocked or missing: {error}"),
            Some("run the audit outside any sandbox or emulator that withholds that call"),
        ),
        _ => (format!("the seccomp filter cannot be installed: {error}"), None),
    };
    Unwatchable { reason, remedy }
}

/// Names the kind of program if it needs privileges that the watched thread's `no_new_privs` flag denies it.
pub(super) fn denied_privileges(interceptor: &Interceptor, program: &Path) -> Option<&'static str> {
    // Root has nothing to gain, and a flag that the audit has inherited is not the watch's doing.
    let user = rustix::process::geteuid();
    if user.is_root() || no_new_privs().ok()? || !interceptor.run(no_new_privs).ok()?.ok()? {
        return None;
    }
    let target = program.canonicalize().ok()?;
    let file = target.metadata().ok().filter(fs::Metadata::is_file)?;
    if file.mode() & libc::S_ISUID != 0 && file.uid() != user.as_raw() {
        Some("a setuid program")
    } else if rustix::fs::getxattr(&target, "security.capability", &mut [0; 32]).is_ok() {
        Some("a program with file capabilities")
    } else {
        // Each command of a snap is a link to snapd's launcher, which runs the privileged `snap-confine`.
        target.ends_with("bin/snap").then_some("a snap")
    }
}

/// Decides a call. One whose arguments are unknown never proceeds, unless it can change nothing.
fn decide(listener: &Listener, call: &seccomp_notif, policy: &dyn Policy) -> Response {
    let number = i64::from(call.data.nr);
    let memory = match number {
        _ if !is_native(&call.data) => Err("it is a 32-bit program"),
        libc::SYS_kill | libc::SYS_pidfd_send_signal => return decide_signal(call, policy),
        _ => match Memory::of(call.pid) {
            // A server's process is unreadable from its change of user until it runs its program.
            Err(_) if number == libc::SYS_chdir => return Response::Continue,
            opened => opened.map_err(|_| "it runs as another user, or forbids debugging"),
        },
    };
    if !listener.is_pending(call) {
        return Response::Fail(libc::ESRCH);
    }
    let Ok(memory) = memory.inspect_err(|reason| policy.record_unreadable(call.pid, reason)) else {
        return Response::Fail(libc::EPERM);
    };
    let Ok(changes) = memory.changes(call) else { return Response::Fail(libc::EFAULT) };
    match changes.iter().map(|change| policy.decide(change)).find(|ruling| *ruling != Ruling::Proceed) {
        Some(Ruling::Discard) => tempfile::tempfile()
            .and_then(|file| listener.give(call, file.as_fd()))
            .map_or(Response::Fail(libc::EACCES), Response::Return),
        Some(_) => Response::Fail(libc::EACCES),
        None if operands_of(call.data.nr).is_some() => Response::Continue,
        None => decide_addresses(&memory, call, policy),
    }
}

fn decide_addresses(memory: &Memory, call: &seccomp_notif, policy: &dyn Policy) -> Response {
    let Ok(addresses) = memory.addresses(call) else { return Response::Fail(libc::EFAULT) };
    let descriptor = format!("/proc/{}/fd/{}", call.pid, call.data.args[0] as u32);
    for address in addresses {
        let socket = as_owner(call.pid, || fs::metadata(&descriptor)).map_or(0, |socket| socket.ino());
        let usage = match (i64::from(call.data.nr), is_udp(call.pid, &descriptor)) {
            (libc::SYS_bind, _) => {
                policy.record_bind(socket, address);
                continue;
            }
            (_, false) => Usage::Connection,
            (libc::SYS_connect, true) => Usage::DatagramPeer,
            (_, true) => Usage::Datagram,
        };
        if !policy.admits(&Attempt { caller: call.pid, address, usage, socket }) {
            return Response::Fail(libc::ECONNREFUSED);
        }
    }
    Response::Continue
}

/// Refuses a signal to a process that this one has not started, as a stale PID file can name.
fn decide_signal(call: &seccomp_notif, policy: &dyn Policy) -> Response {
    let first = call.data.args[0] as i32;
    let target = if i64::from(call.data.nr) == libc::SYS_kill {
        // A negative number names a group, whose leader has that ID. -1 is every process, and so includes `init`.
        first.unsigned_abs()
    } else {
        let text = as_owner(call.pid, || fs::read_to_string(format!("/proc/{}/fdinfo/{first}", call.pid)));
        let id = |line: &str| line.strip_prefix("Pid:")?.trim().parse().ok();
        text.unwrap_or_default().lines().find_map(id).unwrap_or(0)
    };
    // The test of existence comes last, because a descendant can exit meanwhile.
    if child_above(target).is_some() || !Path::new(&format!("/proc/{target}")).exists() {
        return Response::Continue;
    }
    policy.record_signal(target);
    Response::Fail(libc::EPERM)
}

/// Takes the path of a descriptor in `/proc`.
fn is_udp(process: u32, socket: &str) -> bool {
    let read = || {
        let mut protocol = [0; 32];
        rustix::fs::getxattr(socket, "system.sockprotoname", &mut protocol)?;
        Ok(protocol.starts_with(b"UDP"))
    };
    as_owner(process, read).unwrap_or(false)
}

/// Reads something of a process. In a container, root may not do that for another user's, but one of its threads
/// may become that user.
pub(super) fn as_owner<T: Send>(process: u32, read: impl Fn() -> io::Result<T> + Sync) -> io::Result<T> {
    let read_as_owner = || {
        let owner = fs::metadata(format!("/proc/{process}"))?;
        let (user, group) = (Uid::from_raw(owner.uid()), Gid::from_raw(owner.gid()));
        set_thread_res_gid(group, group, group)?;
        set_thread_res_uid(user, user, user)?;
        read()
    };
    match read() {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            thread::scope(|scope| scope.spawn(read_as_owner).join().unwrap_or(Err(error)))
        }
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_filter_is_explained_by_its_own_cause() {
        for (errno, release, cause, remedy) in [
            (libc::EBUSY, "6.6.87.2-microsoft-standard-WSL2", "mirrored networking", "networkingMode=nat"),
            (libc::EBUSY, "6.8.0", "another seccomp listener", "outside the sandbox"),
            (libc::EINVAL, "4.4.0", "reports version 4.4.0", "gVisor"),
            (libc::EPERM, "6.8.0", "blocked", "outside any sandbox"),
        ] {
            let refusal = refusal(&io::Error::from_raw_os_error(errno), release);
            assert!(
                refusal.reason.contains(cause) && refusal.remedy.unwrap().contains(remedy),
                "{refusal:?}"
            );
        }
    }
}
