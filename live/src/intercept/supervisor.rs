//! Reads the addresses of suspended calls from their callers' memory, and applies the policy.

use std::fs::{self, File};
use std::io;
use std::mem::offset_of;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, mpsc};
use std::thread;

use libc::{mmsghdr, msghdr, seccomp_notif};
use rustix::thread::{Gid, Uid, no_new_privs, set_thread_res_gid, set_thread_res_uid};

use super::seccomp::{Listener, is_native};
use super::{Address, Attempt, Interceptor, Policy, Unwatchable, Usage};
use crate::process::background;

/// The most messages that the kernel sends in one call, `UIO_MAXIOV`.
const MESSAGES_MAX: u64 = 1024;

/// Installs the filter in the interceptor's thread, starts the threads that decide its calls, and tests the result.
pub(super) fn start(interceptor: &Interceptor, policy: Arc<dyn Policy>) -> Result<(), Unwatchable> {
    let listener =
        Arc::new(interceptor.run(Listener::install)?.map_err(|error| refusal(&error, &kernel_release()))?);
    // A signal can interrupt a call that has not been received, and Python takes an interrupted `connect` for
    // one in progress. No call may therefore wait for the decision about another, which can take a name lookup.
    let (receiver, (received, calls)) = (Arc::clone(&listener), mpsc::channel());
    background(move || {
        _ = std::iter::from_fn(|| receiver.receive()).try_for_each(|call| received.send(call))
    })?;
    background(move || {
        for call in calls {
            let errno = decide(&listener, &call, &*policy);
            // Before Linux 5.5, a call cannot be continued. The probe then fails instead of hanging.
            if listener.respond(&call, errno).is_err() {
                let _ = listener.respond(&call, Some(libc::ENOSYS));
            }
        }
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

/// Returns the error with which a call is to fail, if any. A call whose address is unknown never proceeds.
fn decide(listener: &Listener, call: &seccomp_notif, policy: &dyn Policy) -> Option<i32> {
    let memory = match Memory::of(call.pid) {
        _ if !is_native(&call.data) => Err("it is a 32-bit program"),
        opened => opened.map_err(|_| "it runs as another user, or forbids debugging"),
    };
    if !listener.is_pending(call) {
        return Some(libc::ESRCH);
    }
    let Ok(memory) = memory.inspect_err(|reason| policy.record_unreadable(call.pid, reason)) else {
        return Some(libc::EPERM);
    };
    let Ok(addresses) = memory.addresses(call) else { return Some(libc::EFAULT) };
    let socket = format!("/proc/{}/fd/{}", call.pid, call.data.args[0] as u32);
    for address in addresses.iter().filter_map(|bytes| decode(bytes, call.pid)) {
        let usage = match (i64::from(call.data.nr), is_udp(&socket)) {
            (libc::SYS_bind, _) => {
                if let Ok(file) = fs::metadata(&socket) {
                    policy.record_bind(file.ino(), address);
                }
                continue;
            }
            (_, false) => Usage::Connection,
            (libc::SYS_connect, true) => Usage::DatagramPeer,
            (_, true) => Usage::Datagram,
        };
        if !policy.admits(&Attempt { caller: call.pid, address, usage }) {
            return Some(libc::ECONNREFUSED);
        }
    }
    None
}

/// Takes the path of a descriptor in `/proc`.
fn is_udp(socket: &str) -> bool {
    let mut protocol = [0; 32];
    rustix::fs::getxattr(socket, "system.sockprotoname", &mut protocol).is_ok()
        && protocol.starts_with(b"UDP")
}

/// The memory of another process.
struct Memory(File);

impl Memory {
    fn of(process: u32) -> io::Result<Memory> {
        let open = || File::open(format!("/proc/{process}/mem")).map(Memory);
        // In a container, root may not read another user's memory, but one of its threads may become that user.
        let open_as_owner = || {
            let owner = fs::metadata(format!("/proc/{process}"))?;
            let (user, group) = (Uid::from_raw(owner.uid()), Gid::from_raw(owner.gid()));
            set_thread_res_gid(group, group, group)?;
            set_thread_res_uid(user, user, user)?;
            open()
        };
        open().or_else(|error| thread::scope(|scope| scope.spawn(open_as_owner).join().unwrap_or(Err(error))))
    }

    /// Returns each `sockaddr` that a call names.
    fn addresses(&self, call: &seccomp_notif) -> io::Result<Vec<Vec<u8>>> {
        let arguments = call.data.args;
        let messages = match i64::from(call.data.nr) {
            libc::SYS_sendmsg => 1,
            libc::SYS_sendmmsg => u64::from(arguments[2] as u32).min(MESSAGES_MAX),
            libc::SYS_sendto => return Ok(vec![self.address(arguments[4], arguments[5] as u32)?]),
            _ => return Ok(vec![self.address(arguments[1], arguments[2] as u32)?]),
        };
        let address = |index: u64| {
            let header = arguments[1].wrapping_add(index * size_of::<mmsghdr>() as u64);
            let pointer = u64::from_ne_bytes(self.field(header, offset_of!(msghdr, msg_name))?);
            self.address(pointer, u32::from_ne_bytes(self.field(header, offset_of!(msghdr, msg_namelen))?))
        };
        (0..messages).map(address).collect()
    }

    fn field<const SIZE: usize>(&self, structure: u64, offset: usize) -> io::Result<[u8; SIZE]> {
        let mut bytes = [0; SIZE];
        self.0.read_exact_at(&mut bytes, structure.wrapping_add(offset as u64)).map(|()| bytes)
    }

    fn address(&self, pointer: u64, length: u32) -> io::Result<Vec<u8>> {
        let length = if pointer == 0 { 0 } else { size_of::<libc::sockaddr_storage>().min(length as usize) };
        let mut bytes = vec![0; length];
        self.0.read_exact_at(&mut bytes, pointer).map(|()| bytes)
    }
}

/// Decodes a `sockaddr`. Returns `None` for other families, such as netlink, which leads only to the kernel.
fn decode(bytes: &[u8], caller: u32) -> Option<Address> {
    let (family, rest) = bytes.split_first_chunk()?;
    let with_port = |ip: IpAddr| {
        Some(Address::Ip(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(*rest.first_chunk()?))))
    };
    match (i32::from(u16::from_ne_bytes(*family)), rest) {
        (libc::AF_INET, _) => with_port(IpAddr::from(*rest.get(2..)?.first_chunk::<4>()?)),
        // The flow label precedes the address.
        (libc::AF_INET6, _) => with_port(IpAddr::from(*rest.get(6..)?.first_chunk::<16>()?)),
        (libc::AF_UNIX, [0, name @ ..]) => {
            Some(Address::Unix(format!("@{}", String::from_utf8_lossy(name).trim_end_matches('\0'))))
        }
        // A path is resolved as the caller would resolve it, not as this process would.
        (libc::AF_UNIX, [_, ..]) => {
            let path = String::from_utf8_lossy(rest.split(|byte| *byte == 0).next()?);
            let path = path.replacen("/proc/self/", &format!("/proc/{caller}/"), 1);
            Some(Address::Unix(super::sockets::canonical(
                &Path::new(&format!("/proc/{caller}/cwd")).join(path),
            )))
        }
        _ => None,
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
