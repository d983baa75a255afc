//! Words the defects that leave the audit's data correct, and would show in production.
//!
//! - A release that frees nothing goes unnoticed, because the lock ends with a short process. In one that lives
//!   on, it stays held.
//! - An idempotency key that comes again with another body is accepted by the audit's endpoint, and refused
//!   by many real APIs.

use std::collections::BTreeSet;

use fencepost_servers::wire::{Access, Answer};

use crate::comparison::hold::Hold;
use crate::comparison::profile::Profile;
use crate::comparison::trace::Trace;
use crate::record::exchange::{Exchange, words_of};
use crate::record::serial::SerialRuns;
use crate::record::state::State;

/// The functions that release one advisory or named lock.
const UNLOCKS: [&str; 3] = ["pg_advisory_unlock", "pg_advisory_unlock_shared", "release_lock"];

/// Returns a note on each kind of defect that the serial runs have.
pub(crate) fn latent_defects(profile: &Profile, serial_runs: &SerialRuns) -> impl Iterator<Item = String> {
    let release = profile.traces.iter().find_map(|trace| {
        let of_record = |hold| futile_deletion(hold, trace, profile);
        futile_unlock(trace).or_else(|| trace.holds.iter().find_map(of_record))
    });
    release.into_iter().chain(serial_runs.values().find_map(|serial| reused_key(&serial.state)))
}

/// Returns the sentences on a call that has repeated an idempotency key with another body.
pub(crate) fn reused_key(state: &State) -> Option<String> {
    let call = state.reused_keys.first()?;
    Some(format!(
        "{call} repeats an idempotency key with a different body. APIs such as Stripe's refuse that for as long as they \
         remember the key. Send the same body in each attempt, and give different work different keys."
    ))
}

/// Returns the sentences on an unlock whose connection does not hold the lock.
fn futile_unlock(trace: &Trace) -> Option<String> {
    trace.observations.iter().find_map(|(&index, [before, _])| {
        let sent = &trace.exchanges[index];
        // An unlock before any lock is only a precaution.
        let hold = trace.holds.iter().rfind(|hold| hold.is_of_session() && hold.from < index)?;
        // The state after the request shows nothing, because the process may have ended by then.
        let has_lock = before.session_locks.iter().any(|lock| lock.session == sent.session);
        let is_futile = match sent.summary.answer {
            Answer::No => true,
            Answer::Nothing | Answer::Done => !has_lock,
            Answer::Yes | Answer::Error => false,
        };
        if !is_futile || !UNLOCKS.iter().any(|name| sent.names.contains(*name)) {
            return None;
        }
        let reason = if hold.covers(index) && !has_lock {
            format!(
                "another connection holds the lock ({}). In a process that lives on, it stays held. Take and release it on one \
                 connection",
                hold.name
            )
        } else {
            "its connection does not hold that lock. Check its name, and that it has not ended earlier".to_owned()
        };
        Some(format!("A release had no effect: {} frees nothing, because {reason}.", sent.shown))
    })
}

/// Returns the sentences on a key or a row that keeps other instances out, and that the job tries in vain to
/// remove.
fn futile_deletion(hold: &Hold, trace: &Trace, profile: &Profile) -> Option<String> {
    let row = hold.row.as_ref().filter(|_| !hold.is_released)?;
    let acquire = trace.acquire(hold);
    let is_refusal = |sent: &Exchange| sent.id == acquire.id && sent.summary.answer != acquire.summary.answer;
    let refuses_next_run = profile.traces.iter().flat_map(|other| &other.exchanges).any(is_refusal);
    let last = trace.exchanges[hold.from + 1..].iter().rfind(|sent| sent.mentions(&row.place))?;
    let is_release = if row.place.server.is_database() {
        // A sweep of old rows is meant to spare this one.
        let words: BTreeSet<&str> = words_of(&last.text).collect();
        last.id.fingerprint.starts_with("delete")
            && row.key.iter().flat_map(|cell| words_of(&cell.value)).all(|word| words.contains(word))
    } else {
        // A script that compares the owner and then deletes the key returns 0 if the owner differs.
        hold.blocks_rival
            && last.shown.contains(&hold.name)
            && (last.access == Access::Script || last.id.fingerprint.starts_with("DELEX"))
    };
    let has_failed = matches!(last.summary.answer, Answer::No | Answer::Nothing);
    (refuses_next_run && is_release && has_failed).then(|| {
        format!(
            "A release had no effect: {} leaves the lock ({}) in place, and the next run is refused. Check the owner that it \
             compares.",
            last.shown, hold.name
        )
    })
}
