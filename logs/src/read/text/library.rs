//! The messages of client-go's leader election and of ShedLock.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::line::Line;
use super::{Fields, Reading, UNRELATED, monitor};
use crate::read::datum::{Datum, lookup};

/// Software whose own log shows when its clients hold a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Library {
    ClientGo,
    ShedLock,
    Redis,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// The process starts to compete, so it holds nothing from before.
    Start,
    Attempt,
    Acquire,
    Renew,
    Release,
    /// The process stops acting on every lease that it holds.
    Stop,
}

/// The text before the name of the lock, in lower case, and the text that must follow the name.
const MESSAGES: &[(Library, &str, &str, Step)] = &[
    (Library::ClientGo, "attempting to acquire leader lease", "", Step::Start),
    (Library::ClientGo, "successfully acquired lease", "", Step::Acquire),
    (Library::ClientGo, "successfully renewed lease", "", Step::Renew),
    // `OnStoppedLeading` follows. A release on shutdown is not logged.
    (Library::ClientGo, "failed to renew lease", "", Step::Release),
    (Library::ClientGo, "failed to acquire lease", "", Step::Attempt),
    (Library::ClientGo, "leaderelection lost", "", Step::Stop),
    (Library::ClientGo, "leader election lost", "", Step::Stop),
    // kube-scheduler and controller-runtime, when they shut down.
    (Library::ClientGo, "requested to terminate, exiting", "", Step::Stop),
    (Library::ClientGo, "wait completed, proceeding to shutdown the manager", "", Step::Stop),
    (Library::ShedLock, "task finished, lock '", "' ", Step::Release),
    (Library::ShedLock, "already locked '", "'", Step::Attempt),
    (Library::ShedLock, "not executing '", "'. It", Step::Attempt),
    (Library::ShedLock, "locked '", "', lock will be held", Step::Acquire),
];

/// A message that was found in a line.
struct Message<'l> {
    library: Library,
    step: Step,
    header: &'l str,
    lock: Option<&'l str>,
}

impl<'l> Message<'l> {
    fn find(text: &'l str) -> Option<Self> {
        let lower = text.to_ascii_lowercase();
        MESSAGES.iter().find_map(|&(library, before, after, step)| {
            let at = lower.find(before)?;
            let rest = &text[at + before.len()..];
            let lock =
                if library == Library::ShedLock { Some(rest.split_once(after)?.0) } else { lease(rest) };
            Some(Message { library, step, header: &text[..at], lock })
        })
    }
}

/// Finds the name of a lease: after the message up to client-go 0.34, and in the field `lock` since.
fn lease(rest: &str) -> Option<&str> {
    let keyed = ["lock=", "\"lock\":"].into_iter().find_map(|key| rest.split_once(key)).map(|it| it.1);
    let name = keyed
        .or(rest.strip_prefix(' '))?
        .trim_start_matches([' ', '"'])
        .split([' ', '"', ':', '\t'])
        .next()?;
    Some(name.trim_end_matches('.')).filter(|it| it.contains('/'))
}

impl Library {
    /// Returns the library that a line is certain to come from.
    pub(super) fn of(text: &str) -> Option<Library> {
        let is_certain = |it: &Message<'_>| {
            let is_bare =
                || it.header.is_empty() && text.len() <= "attempting to acquire leader lease...".len();
            it.step != Step::Stop && (it.lock.is_some() || is_bare())
        };
        let library = Message::find(text).filter(is_certain).map(|it| it.library);
        library.or_else(|| monitor::is_command(text).then_some(Library::Redis))
    }

    /// Returns how long after a release its message may be written. ShedLock unlocks first, and logs afterwards.
    pub(crate) fn lag_ns(self) -> i64 {
        if self == Library::ShedLock { 100_000_000 } else { 0 }
    }
}

impl fmt::Display for Library {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Library::ClientGo => "client-go leader election log",
            Library::ShedLock => "ShedLock debug log",
            Library::Redis => "Redis MONITOR output",
        })
    }
}

/// A reader of the libraries' messages.
#[derive(Default)]
pub(super) struct Messages {
    /// The leases that each writer holds.
    held: BTreeMap<String, BTreeSet<String>>,
    /// The writers that have named a lease.
    known: BTreeSet<String>,
}

impl Messages {
    pub(super) fn read<'l>(&mut self, library: Library, line: &'l Line<'_>) -> Reading<'l> {
        // The field `error` of a JSON line may hold the reason for the exit.
        let in_error =
            || Message::find(lookup(&line.json, "error")?.text()?).filter(|it| it.step == Step::Stop);
        let Some(message) = Message::find(&line.message).or_else(in_error) else {
            let is_unread = is_garbled(&line.message) || is_other_lock(library, line);
            return if is_unread { Reading::Unread } else { Reading::Ignored(UNRELATED) };
        };
        let mut fields = line.writer(message.header);
        if message.library == Library::ClientGo {
            fields.retain(|it| it.0.text() != Some("thread"));
        }
        let writer: String = fields.iter().map(|it| format!("{}/", it.1.plain())).collect();
        if fields.is_empty() {
            fields.push(("process".into(), "process".into()));
        }
        fields.extend(line.time().map(|time| ("time".into(), time)));
        let record = |f: &'static str, lock: String| -> Fields<'l> {
            fields
                .iter()
                .cloned()
                .chain([("f".into(), f.into()), ("lock".into(), Datum::Text(lock.into()))])
                .collect()
        };
        if message.step == Step::Stop {
            return match self.held.remove(&writer).filter(|it| !it.is_empty()) {
                Some(locks) => {
                    Reading::Records(locks.into_iter().map(|lock| record("released", lock)).collect())
                }
                // It led since before the log, and no line says which lease it held.
                None if line.frame.text.contains("election lost") && !self.known.contains(&writer) => {
                    Reading::Unread
                }
                None => Reading::Ignored("after the end of a hold"),
            };
        }
        let Some(lock) = message.lock.or_else(|| lookup(&line.json, "lock")?.text()) else {
            return Reading::Unread;
        };
        let held = self.held.entry(writer.clone()).or_default();
        match message.step {
            Step::Acquire | Step::Renew if message.library == Library::ClientGo => {
                held.insert(lock.to_owned())
            }
            _ => held.remove(lock),
        };
        self.known.insert(writer);
        match message.step {
            Step::Acquire => Reading::Records(vec![record("acquired", lock.to_owned())]),
            Step::Renew => Reading::Records(vec![record("renewed", lock.to_owned())]),
            Step::Release => Reading::Records(vec![record("released", lock.to_owned())]),
            _ => Reading::Ignored("not a grant or a release"),
        }
    }
}

/// Returns `true` for a line of ShedLock's executor in a wording that is not known, such as that before version 2.5.
fn is_garbled(text: &str) -> bool {
    text.contains("lock will be held") || (text.contains("LockingTaskExecutor") && text.contains("ocked "))
}

/// Returns `true` if a line may report an operation on a lock that the library does not manage.
fn is_other_lock(library: Library, line: &Line<'_>) -> bool {
    let own: &[&str] = match library {
        // A program that becomes the leader says so in its own words too.
        Library::ClientGo => &["leader", "leading", "feature gate"],
        _ => &["shedlock", "n.j.s."],
    };
    let text = line.frame.text.to_ascii_lowercase();
    // The name of a lease includes its namespace.
    let names_other = lookup(&line.json, "lock").is_some_and(|it| !it.plain().contains('/'));
    ["lock", "lease", "mutex", "leader"].iter().any(|it| text.contains(it))
        && (names_other || !own.iter().any(|it| text.contains(it)))
        && line.suggests_operation(|_| false)
}
