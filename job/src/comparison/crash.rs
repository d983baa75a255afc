//! Finds the errors that only concurrent runs have, for the condition `errors`.
//!
//! An instance may well fail when it loses to its rival, so a crash must be told from an orderly refusal.
//! Exiting with 1 after `SET NX` was refused is orderly. A deadlock, a duplicate key or a status of 500 that
//! no serial run has is a crash, even if the data is right.

use fencepost_servers::wire::{Access, Answer};

use super::profile::Profile;
use super::trace::Trace;
use crate::record::exchange::Exchange;
use crate::record::mask::pattern;
use crate::record::serial::{SerialRun, SerialRuns};
use crate::record::{Ending, Record};

/// An instance that has failed in a way that no serial run does.
pub(crate) struct Crash<'r> {
    pub(crate) instance: usize,
    /// The request that the server refused, if any.
    pub(crate) error: Option<&'r Exchange>,
    /// Whether it failed at a lock. The lock has then kept it out, so the schedule has still tested that
    /// lock.
    pub(crate) is_at_lock: bool,
    /// Whether the database has ended a deadlock with its `error`, and it has not tried that request again.
    pub(crate) is_deadlock: bool,
}

/// Returns the crash of an instance, or `None` if it has succeeded or only reports that it has lost to its
/// rival.
pub(crate) fn crash_of<'r>(
    record: &'r Record,
    instance: usize,
    profile: &Profile,
    serial_runs: &SerialRuns,
) -> Option<Crash<'r>> {
    let ending = record.ending(instance).filter(|ending| !ending.is_success())?;
    let exchanges = record.of(instance);
    // The serial runs of the same program show which errors and endings are normal for it.
    let own_runs = || {
        serial_runs
            .iter()
            .filter(|(order, _)| order.programs.last() == Some(&record.instances[instance].program))
    };
    let occurs_serially = |sent: &Exchange| {
        let mut serial_exchanges = own_runs().flat_map(|(_, serial)| &serial.exchanges);
        serial_exchanges.any(|other| {
            other.id.fingerprint == sent.id.fingerprint && other.summary.answer == sent.summary.answer
        })
    };
    let is_retried = |victim: &Exchange| {
        exchanges
            .iter()
            .any(|sent| sent.granted > victim.granted && sent.id.fingerprint == victim.id.fingerprint)
    };
    let deadlock = exchanges.iter().copied().find(|sent| sent.is_deadlock_victim() && !is_retried(sent));
    let error =
        deadlock.or_else(|| exchanges.iter().copied().find(|sent| sent.is_error() && !occurs_serially(sent)));
    let lock_rows = || profile.traces.iter().flat_map(Trace::locks).filter_map(|lock| lock.row.as_ref());
    let has_seen_lock = exchanges
        .iter()
        .any(|sent| profile.acquires.contains(sent) || lock_rows().any(|row| sent.mentions(&row.place)));
    // It has met a lock and never got one, or the server has refused its `SELECT ... FOR UPDATE`.
    let is_at_lock = has_seen_lock && !exchanges.iter().any(|sent| profile.acquires.has_succeeded(sent))
        || error.is_some_and(Exchange::locks_rows);
    // A write or a locking read that had no effect, such as an `UPDATE` that matched no row.
    let is_rejected = |sent: &&Exchange| {
        (profile.writes.contains(sent) || sent.locks_rows())
            && !profile.has_written(sent)
            && sent.summary.answer != Answer::Yes
    };
    // An uncaught exception exits with 1, as many refusals do, so the last line must agree too.
    let last_line = record.instances[instance].output.last().map(|line| pattern(line));
    let ends_alike = |serial: &SerialRun| {
        serial.ending.as_ref() == Some(ending)
            && (last_line.is_none() || last_line == serial.output.last().map(|line| pattern(line)))
    };
    let is_orderly = match ending {
        _ if own_runs().any(|(_, serial)| ends_alike(serial)) => true,
        // A 4xx status is a deliberate refusal.
        Ending::Responded(Some(status)) => *status < 500,
        // An exit code or an exception counts as a refusal if the requests show a reason for one.
        Ending::Exited(Some(_)) | Ending::Raised(_) => is_at_lock || exchanges.iter().any(is_rejected),
        _ => false,
    };
    // A framework may catch the error of its own cache and go on, and the job then refuses for its usual
    // reason.
    let is_handled = |error: &Exchange| {
        let mut later = exchanges.iter().filter(|sent| sent.granted > error.granted);
        later.any(|sent| {
            sent.access == Access::Read && !sent.is_of_catalogue && !sent.is_error() && profile.knows(sent)
        }) && own_runs().any(|(_, serial)| ends_alike(serial))
    };
    (error.is_some_and(|error| !is_handled(error)) || !is_orderly).then_some(Crash {
        instance,
        error,
        is_at_lock,
        is_deadlock: deadlock.is_some(),
    })
}
