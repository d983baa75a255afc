//! Asks a user at a terminal whether a job may connect to an address outside the audit.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use fencepost_reports::numbers::wrapped;
use fencepost_scenarios::escape;
use fencepost_scenarios::internal::job::Contact;

use crate::cli::interrupt::INTERRUPTED;

/// Returns `true` if a person can respond. Some CI runners allocate a terminal at which a question would wait for ever.
pub(super) fn can_ask() -> bool {
    io::stdin().is_terminal()
        && io::stderr().is_terminal()
        && std::env::var_os("CI").is_none_or(|ci| ci.is_empty())
}

/// Returns `true` only if the user types yes.
pub(super) fn ask(contact: &Contact, width: usize) -> bool {
    let actor = contact.actor;
    let question = format!(
        "The {actor} wants to connect to {contact}, which is outside the audit. It runs dozens of times, and whatever \
         it does there is real. If you refuse, the audit goes on without that connection."
    );
    // A closed stderr cannot be reported.
    let _ = write!(io::stderr(), "{}\nAllow it? [y/N] ", wrapped(&escape::name(&question), width, "", ""));
    read_line().is_some_and(|line| ["y", "yes"].contains(&line.trim().to_lowercase().as_str()))
}

/// Reads on another thread, because the handler of Ctrl-C does not interrupt a read.
fn read_line() -> Option<String> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(io::stdin().lines().next().and_then(Result::ok)));
    while !INTERRUPTED.load(Ordering::Relaxed) {
        match receiver.recv_timeout(Duration::from_millis(50)) {
            Err(RecvTimeoutError::Timeout) => {}
            received => return received.ok().flatten(),
        }
    }
    None
}
