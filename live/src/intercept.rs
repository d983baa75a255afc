//! Lets a policy decide each connection of some child processes and their descendants, in any language.
//!
//! On Linux, a seccomp filter suspends the system calls that name an address, and `supervisor` continues or fails each.
//! That guards against mistakes, not against a program that tries to evade it: another thread could change the address
//! after it has been read.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "nothing calls the policy"))]

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod seccomp;
pub(crate) mod sockets;
#[cfg_attr(
    not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))),
    path = "intercept/unsupported.rs"
)]
mod supervisor;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::{fmt, io};

use crate::process::background;

/// The address of a socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Ip(SocketAddr),
    /// The canonical path of a Unix socket, or its abstract name after `@`.
    Unix(String),
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Ip(address) => address.fmt(f),
            Address::Unix(path) => path.fmt(f),
        }
    }
}

/// The way in which a process uses an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    /// It opens a TCP connection, or uses a Unix socket.
    Connection,
    /// It sends a UDP datagram.
    Datagram,
    /// It sets the peer of a UDP socket. That sends nothing, but what it then sends is not seen.
    DatagramPeer,
}

/// A system call that would reach an address.
pub(crate) struct Attempt {
    /// The ID of the calling thread.
    pub(crate) caller: u32,
    pub(crate) address: Address,
    pub(crate) usage: Usage,
}

/// The decisions about watched processes. Each caller is suspended meanwhile.
pub(crate) trait Policy: Send + Sync {
    /// Returns `true` to let the call proceed, and `false` to fail it with `ECONNREFUSED`.
    fn admits(&self, attempt: &Attempt) -> bool;

    /// Records that a watched process is about to bind the socket with this inode.
    fn record_bind(&self, inode: u64, address: Address);

    /// Records that a call has been failed, because its address could not be read for this reason.
    fn record_unreadable(&self, caller: u32, reason: &str);
}

/// The reason why connections cannot be watched.
#[derive(Debug)]
pub(crate) struct Unwatchable {
    pub(crate) reason: String,
    /// An instruction that removes that reason, if one is known.
    pub(crate) remedy: Option<&'static str>,
}

impl From<io::Error> for Unwatchable {
    fn from(error: io::Error) -> Unwatchable {
        Unwatchable { reason: error.to_string(), remedy: None }
    }
}

type Task = Box<dyn FnOnce() + Send>;

/// A thread whose children are watched. A filter belongs to one thread, so the rest of this process is unaffected.
pub(crate) struct Interceptor {
    tasks: Sender<Task>,
}

impl Interceptor {
    /// Starts the thread, and shows by experiment that its calls and its children can be watched.
    pub(crate) fn start(policy: Arc<dyn Policy>) -> Result<Interceptor, Unwatchable> {
        let (tasks, queue) = mpsc::channel::<Task>();
        background(move || queue.into_iter().for_each(|task| task()))?;
        let interceptor = Interceptor { tasks };
        supervisor::start(&interceptor, policy)?;
        Ok(interceptor)
    }

    /// Returns a phrase such as "a snap" if a program needs privileges that the watch keeps it from gaining.
    pub(crate) fn denied_privileges(&self, program: &Path) -> Option<&'static str> {
        supervisor::denied_privileges(self, program)
    }

    /// Runs a task on the watched thread, and waits for its result.
    pub(crate) fn run<T: Send + 'static>(&self, task: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        let (sender, result) = mpsc::channel();
        // If the thread has ended, `recv` reports that.
        let _ = self.tasks.send(Box::new(move || drop(sender.send(task()))));
        result.recv().map_err(|_| io::Error::other("the thread that starts watched processes has ended"))
    }
}
