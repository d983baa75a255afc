//! The system calls of seccomp's user notifications. See `seccomp_unotify(2)`.
//!
//! This is the only unsafe code of the crate. The crates that wrap these calls need libseccomp, a C library that a
//! fresh machine lacks.

#![allow(unsafe_code)]

use std::io;
use std::mem::offset_of;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};

use libc::{seccomp_data, seccomp_notif, seccomp_notif_addfd, seccomp_notif_resp, sock_filter, sock_fprog};
use rustix::event::{PollFd, PollFlags, poll};

use super::calls::{FILE_CALLS, Usage, WRITING_FLAGS};

/// The kernel's `AUDIT_ARCH_X86_64` or `AUDIT_ARCH_AARCH64`.
const ARCHITECTURE: u32 = if cfg!(target_arch = "x86_64") { 0xC000_003E } else { 0xC000_00B7 };
/// The first number of the x32 calls, which have the architecture of x86-64 but other structures.
const X32_CALLS: u32 = 0x4000_0000;
/// The kernel's `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`.
const SYNC_WAKE_UP: libc::c_ulong = 1;

/// Returns `true` if a call has the numbers and structures of this program.
pub(super) fn is_native(call: &seccomp_data) -> bool {
    call.arch == ARCHITECTURE && call.nr.cast_unsigned() < X32_CALLS
}

/// The end of a suspended call.
#[derive(Clone, Copy)]
pub(super) enum Response {
    Continue,
    /// It fails with this `errno`.
    Fail(i32),
    /// It returns this value, without having run.
    Return(i32),
}

/// Returns a BPF program that suspends each call that can name an address, change a file or send a signal, and each
/// call of another architecture.
fn filter() -> Vec<sock_filter> {
    let instruction = |code: u32, k: u32, jt, jf| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: usize| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset as u32, 0, 0);
    let finish = |action| instruction(libc::BPF_RET | libc::BPF_K, action, 0, 0);
    let finish_if = |test, value, action| [instruction(libc::BPF_JMP | test, value, 0, 1), finish(action)];
    let finish_unless =
        |value, action| [instruction(libc::BPF_JMP | libc::BPF_JEQ, value, 1, 0), finish(action)];
    let (allow, suspend) = (libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_USER_NOTIF);
    let suspend_always = |call: libc::c_long| finish_if(libc::BPF_JEQ, call as u32, suspend);
    let suspend_with_bits = |call: libc::c_long, argument: usize, bits: u32| {
        let [test, suspension] = finish_if(libc::BPF_JSET, bits, suspend);
        let lower_half = load(offset_of!(seccomp_data, args) + argument * size_of::<u64>());
        [
            instruction(libc::BPF_JMP | libc::BPF_JEQ, call as u32, 0, 4),
            lower_half,
            test,
            suspension,
            finish(allow),
        ]
    };

    let mut program = vec![load(offset_of!(seccomp_data, arch))];
    program.extend(finish_unless(ARCHITECTURE, suspend));
    program.push(load(offset_of!(seccomp_data, nr)));
    program.extend(finish_if(libc::BPF_JGE, X32_CALLS, suspend));
    for call in [libc::SYS_connect, libc::SYS_bind, libc::SYS_sendmsg, libc::SYS_sendmmsg] {
        program.extend(suspend_always(call));
    }
    for (call, operands) in FILE_CALLS {
        match operands[0].usage {
            Usage::Open(flags) => program.extend(suspend_with_bits(*call, flags, WRITING_FLAGS as u32)),
            _ => program.extend(suspend_always(*call)),
        }
    }
    // Every `send` is a `sendto` whose last argument, the length of the address, is 0. Signal 0 is only a test.
    for (call, argument) in [(libc::SYS_sendto, 5), (libc::SYS_kill, 1), (libc::SYS_pidfd_send_signal, 1)] {
        program.extend(suspend_with_bits(call, argument, u32::MAX));
    }
    // An io_uring works without system calls, and `openat2` has its flags where a filter cannot see them. Runtimes
    // fall back to ordinary calls if the kernel lacks these.
    for call in [libc::SYS_io_uring_setup, libc::SYS_openat2] {
        program.extend(finish_if(libc::BPF_JEQ, call as u32, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32));
    }
    program.push(finish(allow));
    program
}

/// The end of a filter at which suspended calls arrive. Once it is closed, they fail.
pub(super) struct Listener(OwnedFd);

impl Listener {
    /// Installs the filter in the calling thread, from which its future children inherit it.
    pub(super) fn install() -> io::Result<Listener> {
        // Without the second flag, older kernels slow every filtered process down to mitigate Spectre.
        let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
        // From Linux 5.19, a signal need not interrupt a call that has been received.
        let install = || {
            Self::install_with(flags | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
                .or_else(|_| Self::install_with(flags))
        };
        install().or_else(|_| {
            // The kernel demands this of an unprivileged user. It disables `sudo`, so it is set only if needed.
            rustix::thread::set_no_new_privs(true)?;
            install()
        })
    }

    fn install_with(flags: libc::c_ulong) -> io::Result<Listener> {
        let mut instructions = filter();
        let program = sock_fprog { len: instructions.len() as u16, filter: instructions.as_mut_ptr() };
        // SAFETY: `program` points to `len` instructions, and the kernel copies both before it returns.
        let descriptor = unsafe {
            libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
        };
        if descriptor < 0 {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: With `NEW_LISTENER`, the result is a new descriptor that nothing else owns.
        let listener = Listener(unsafe { OwnedFd::from_raw_fd(descriptor as RawFd) });
        // A signal can interrupt a call until it is received. From Linux 6.6, the receiver can wake on the
        // processor that the caller has just left, instead of waiting for another.
        // SAFETY: The request takes its flags by value.
        unsafe { libc::ioctl(listener.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS, SYNC_WAKE_UP) };
        Ok(listener)
    }

    /// Waits for the next suspended call. Returns `None` once no process has the filter.
    pub(super) fn receive(&self) -> Option<seccomp_notif> {
        loop {
            let mut events = [PollFd::new(&self.0, PollFlags::IN)];
            if poll(&mut events, None).is_ok() && !events[0].revents().contains(PollFlags::IN) {
                return None;
            }
            if events[0].revents().is_empty() {
                continue;
            }
            let data = seccomp_data { nr: 0, arch: 0, instruction_pointer: 0, args: [0; 6] };
            let mut call = seccomp_notif { id: 0, pid: 0, flags: 0, data };
            // SAFETY: The request writes one `seccomp_notif`, whose size its number encodes.
            if unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call) } == 0
            {
                return Some(call);
            }
            // The caller has been killed or interrupted since the poll.
        }
    }

    /// Returns `true` if a call is still suspended, so that what was read about its caller is not about a successor.
    pub(super) fn is_pending(&self, call: &seccomp_notif) -> bool {
        // SAFETY: The request reads one `u64`.
        unsafe {
            libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &raw const call.id) == 0
        }
    }

    /// Gives the caller a descriptor for an open file, and returns its number. That needs Linux 5.9.
    pub(super) fn give(&self, call: &seccomp_notif, file: BorrowedFd<'_>) -> io::Result<i32> {
        let srcfd = file.as_raw_fd().cast_unsigned();
        let request = seccomp_notif_addfd { id: call.id, flags: 0, srcfd, newfd: 0, newfd_flags: 0 };
        // SAFETY: The request reads one `seccomp_notif_addfd`, whose size its number encodes.
        let number =
            unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ADDFD, &raw const request) };
        if number >= 0 { Ok(number) } else { Err(io::Error::last_os_error()) }
    }

    /// Ends the suspension of a call. Fails if it is no longer suspended.
    pub(super) fn respond(&self, call: &seccomp_notif, response: Response) -> io::Result<()> {
        let (val, error, flags) = match response {
            Response::Continue => (0, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            Response::Fail(errno) => (0, -errno, 0),
            Response::Return(value) => (value.into(), 0, 0),
        };
        let response = seccomp_notif_resp { id: call.id, val, error, flags };
        // SAFETY: The request reads one `seccomp_notif_resp`, whose size its number encodes.
        let result =
            unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw const response) };
        if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }
}
