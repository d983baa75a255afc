//! Finds the errors that only concurrent runs have.

use super::profile::Profile;
use super::trace::Trace;
use crate::job::record::exchange::Exchange;
use crate::job::record::mask::pattern;
use crate::job::record::serial::{SerialRun, SerialRuns};
use crate::job::record::{Ending, Record};
use crate::wire::Answer;

/// An instance that has failed in a way that no serial run does.
pub(crate) struct Crash<'r> {
    pub(crate) instance: usize,
    /// The request that the server refused, if any.
    pub(crate) error: Option<&'r Exchange>,
    /// Whether it failed at a lock. That was then tested, however rudely it turned the instance away.
    pub(crate) is_at_lock: bool,
}

/// Returns the crash of an instance. One that only reports that it has lost to its rival has none.
pub(crate) fn crash_of<'r>(
    record: &'r Record,
    instance: usize,
    profile: &Profile,
    serial_runs: &SerialRuns,
) -> Option<Crash<'r>> {
    let (ending, exchanges) =
        (record.ending(instance).filter(|ending| !ending.is_success())?, record.of(instance));
    let own_runs = || {
        serial_runs
            .iter()
            .filter(|(order, _)| order.programs.last() == Some(&record.instances[instance].program))
    };
    let is_known = |sent: &Exchange| {
        let mut all = own_runs().flat_map(|(_, serial)| &serial.exchanges);
        all.any(|other| {
            other.id.fingerprint == sent.id.fingerprint && other.summary.answer == sent.summary.answer
        })
    };
    let error = exchanges.iter().copied().find(|sent| sent.is_error() && !is_known(sent));
    let locks = || profile.traces.iter().flat_map(Trace::locks).filter_map(|lock| lock.row.as_ref());
    let has_seen_lock = exchanges
        .iter()
        .any(|sent| profile.acquires.contains(sent) || locks().any(|row| sent.mentions(&row.place)));
    let is_at_lock = has_seen_lock && !exchanges.iter().any(|sent| profile.acquires.has_succeeded(sent))
        || error.is_some_and(Exchange::locks_rows);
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
        Ending::Responded(Some(status)) => *status < 500,
        Ending::Exited(Some(_)) => is_at_lock || exchanges.iter().any(is_rejected),
        _ => false,
    };
    (error.is_some() || !is_orderly).then_some(Crash { instance, error, is_at_lock })
}
