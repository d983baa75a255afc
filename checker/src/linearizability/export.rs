//! Converts a stored history to the events of `fencepost-linear`, for any of its lock models.

use std::io::{self, BufRead, ErrorKind};

use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};
use fencepost_linear::formats::{Problem, ReadError};

use crate::history::{self, Entry, Event as Recorded, Op};
use crate::jsonl;

/// Streams the lock operations of a stored history. Each operation gets its own process, because a worker
/// can have several in flight.
///
/// # Errors
/// Fails if the header cannot be read.
pub fn lock_events<R: BufRead>(from: R) -> io::Result<impl Iterator<Item = Result<Event, ReadError>>> {
    let (_, entries) = jsonl::Reader::compact(from)
        .map_err(|error| io::Error::new(ErrorKind::InvalidData, error.to_string()))?;
    let read = |entry: Result<Entry, jsonl::ReadError>| match entry {
        Ok(entry) => event(&entry).map(Ok),
        Err(error) => {
            let problem = Problem::Unexpected(error.problem.to_string());
            Some(Err(ReadError { line: error.line, column: error.column, problem }))
        }
    };
    Ok(entries.filter_map(read))
}

fn event(entry: &Entry) -> Option<Event> {
    let (kind, op) = match &entry.event {
        Recorded::Invoke(op) => (Kind::Invoke, op),
        Recorded::Ok(op) => (Kind::Ok, op),
        Recorded::Fail(op) => (Kind::Fail, op),
        Recorded::Info(op) => (Kind::Info, op),
        _ => return None,
    };
    let f = match op.f {
        history::F::Acquire => F::Acquire,
        history::F::Renew => F::Renew,
        history::F::Release => F::Release,
        _ => return None,
    };
    Some(Event {
        process: Process::Client(op.op.0 as i64),
        kind,
        f,
        key: None,
        value: Value::Lock(lock(op)),
        error: None,
        time_ns: i64::try_from(entry.time_ns).ok(),
        // The header is the first line.
        line: entry.index + 2,
    })
}

fn lock(op: &Op) -> Lock {
    Lock {
        lock: Name::Int(op.lock.map_or(0, |lock| lock.0.into())),
        // The hold identifies the grant, and so pairs a release with its acquire.
        owner: op.hold.map(|hold| Name::Int(hold.0 as i64)),
        token: op.token.map(|token| token as i64),
        ttl_ns: op.ttl_ns.map(|ttl_ns| ttl_ns as i64),
    }
}
