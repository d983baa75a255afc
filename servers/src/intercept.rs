//! Lets a policy decide each connection and each write of some child processes and their descendants, in any language.
//!
//! On Linux, a seccomp filter suspends the system calls that name an address, change a file or send a signal, and
//! `supervisor` continues or fails each. That guards against mistakes, not against a program that tries to evade it:
//! another thread could change the address or the path after it has been read.
//!
//! Landlock could not replace it. That needs a newer kernel, allows `chmod`, and does not tell which write it has refused.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "nothing calls the policy"))]

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod calls;
pub mod change;
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod memory;
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod seccomp;
pub mod sockets;
#[cfg_attr(
    not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))),
    path = "intercept/unsupported.rs"
)]
mod supervisor;

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::{fmt, io};

use crate::process::{self, Process, background, os};
use change::{Change, Ruling};

/// The address of a socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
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
pub enum Usage {
    /// It opens a TCP connection, or uses a Unix socket.
    Connection,
    /// It sends a UDP datagram.
    Datagram,
    /// It sets the peer of a UDP socket. That sends nothing, but what it then sends is not seen.
    DatagramPeer,
}

/// A system call that would reach an address.
pub struct Attempt {
    /// The ID of the calling thread.
    pub caller: u32,
    pub address: Address,
    pub usage: Usage,
    /// The inode of the caller's socket.
    pub socket: u64,
}

/// The decisions about watched processes. Each caller is suspended meanwhile.
pub trait Policy: Send + Sync {
    /// Returns `true` to let the call proceed, and `false` to fail it with `ECONNREFUSED`.
    fn admits(&self, attempt: &Attempt) -> bool;

    /// Decides a change to a file.
    fn decide(&self, change: &Change) -> Ruling;

    /// Records that a signal has been refused, because its `target` is not one of this process's descendants.
    fn record_signal(&self, target: u32);

    /// Records that a watched process is about to bind the socket with this inode.
    fn record_bind(&self, inode: u64, address: Address);

    /// Records that a call has been failed, because its arguments could not be read for this reason.
    fn record_unreadable(&self, caller: u32, reason: &str);
}

/// The reason why processes cannot be watched.
#[derive(Debug)]
pub struct Unwatchable {
    pub reason: String,
    /// An instruction that removes that reason, if one is known.
    pub remedy: Option<&'static str>,
}

impl From<io::Error> for Unwatchable {
    fn from(error: io::Error) -> Unwatchable {
        Unwatchable { reason: error.to_string(), remedy: None }
    }
}

type Task = Box<dyn FnOnce() + Send>;

/// A thread whose children are watched. A filter belongs to one thread, so the rest of this process is unaffected.
#[derive(Clone)]
pub struct Interceptor {
    tasks: Sender<Task>,
}

impl Interceptor {
    /// Starts the thread, and shows by experiment that its calls and its children can be watched.
    pub fn start(policy: Arc<dyn Policy>) -> Result<Interceptor, Unwatchable> {
        let (tasks, queue) = mpsc::channel::<Task>();
        background(move || queue.into_iter().for_each(|task| task()))?;
        let interceptor = Interceptor { tasks };
        supervisor::start(&interceptor, policy)?;
        Ok(interceptor)
    }

    /// Returns a phrase such as "a snap" if a program needs privileges that the watch keeps it from gaining.
    pub fn denied_privileges(&self, program: &Path) -> Option<&'static str> {
        supervisor::denied_privileges(self, program)
    }

    /// Like [`Process::spawn`], for a process that is watched if there is an interceptor.
    pub fn spawn(
        interceptor: Option<&Interceptor>,
        name: &str,
        command: Command,
        pipes: Option<(Stdio, Stdio)>,
    ) -> process::Result<Process> {
        // Only the child starts there. Its watchdog must be able to send signals when no supervisor is left.
        Process::spawn_with(name, command, pipes, |mut command| match interceptor {
            Some(interceptor) => interceptor.run(move || os::spawn_group(&mut command))?,
            None => os::spawn_group(&mut command),
        })
    }

    /// Runs a task on the watched thread, and waits for its result.
    fn run<T: Send + 'static>(&self, task: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        let (sender, result) = mpsc::channel();
        // If the thread has ended, `recv` reports that.
        let _ = self.tasks.send(Box::new(move || drop(sender.send(task()))));
        result.recv().map_err(|_| io::Error::other("the thread that starts watched processes has ended"))
    }
}
