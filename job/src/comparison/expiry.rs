//! Lists the clock advances that could end a lease which A holds at a stop.
//!
//! The audit does not know which of a job's times is a lease, so it derives advances from each timed hold in
//! the trace. A key with a lifetime of 600 s gives an advance of 633 s. A column such as `locked_at` says
//! nothing about the length, so it gives a series of guesses. The search uses the shortest advance after
//! which B takes over, because a longer one could also expire unrelated data, or make the next run due.

use std::collections::BTreeSet;
use std::time::Duration;

use super::hold::Hold;
use super::trace::Trace;
use crate::record::serial::ClockAdvance;

/// The seconds that are tried for a lease whose length is in the job's code, as with
/// `locked_at < now() - interval '1 hour'`.
///
/// Each lies between common lengths, so that a lease can end before the next run is due.
const UNKNOWN_LENGTHS: [u64; 5] = [45, 400, 3_000, 5 * 3_600, 8 * 86_400];
/// The most seconds by which a guess shortens the lifetimes of keys. More would delete those that the job keeps for a
/// day or a week, which may be its data or its protection.
const KEY_SECONDS_MAX: u64 = UNKNOWN_LENGTHS[3];

/// Returns the seconds that outlast a lease of a known length.
///
/// The margin of 5% and 3 s allows for a lease that is renewed, or stored in whole seconds.
fn outlasting_seconds(length: Duration) -> u64 {
    length.as_secs() * 21 / 20 + 3
}

/// Returns the distance within which another advance counts as the same as one of so many seconds.
///
/// Two readings of one lease differ a little, and each advance costs a trial. The distance of 2% and 1 s must
/// stay below the margin in [`outlasting_seconds`], so that the advance that is kept outlasts both leases.
fn merge_distance(seconds: u64) -> Duration {
    Duration::from_secs(1 + seconds / 50)
}

/// A clock advance, and the hold that it is meant to outlast.
#[derive(Clone)]
pub(crate) struct Expiry {
    /// The name of the hold.
    pub(crate) name: String,
    /// The length of the lease, or `None` if the advance is a guess.
    pub(crate) length: Option<Duration>,
    /// Whether the job leaves that record behind even if nothing goes wrong.
    pub(crate) is_marker: bool,
    /// Whether the job takes that record back.
    pub(crate) is_released: bool,
    pub(crate) clock_advance: ClockAdvance,
}

impl Trace {
    /// Returns the possible leases that the job holds before the request `stop`.
    pub(crate) fn timed_holds(&self, stop: usize) -> impl Iterator<Item = &Hold> {
        // Between `SETNX` and `EXPIRE`, a key has no lifetime yet.
        let can_end =
            move |hold: &Hold| hold.stores_time || hold.expires_from.is_some_and(|index| index < stop);
        self.holds.iter().filter(move |hold| can_end(hold) && hold.covers(stop))
    }

    /// Returns `true` if any Redis key or field has a lifetime during the run.
    pub(crate) fn has_expiring_keys(&self) -> bool {
        self.observations.values().any(|[_, state]| !state.lifetimes.is_empty())
    }

    /// Returns the advances that outlast something that the job holds before the request `stop`, from the
    /// shortest.
    pub(crate) fn expiries(&self, stop: usize) -> Vec<Expiry> {
        // Stored times are moved back only in the places of these holds.
        let places: BTreeSet<_> = self
            .timed_holds(stop)
            .filter(|hold| hold.stores_time)
            .filter_map(|hold| hold.row.as_ref())
            .map(|row| row.place.generalised())
            .collect();
        // Of two holds with the same advance, the first gives it its name, so the likeliest lease comes
        // first.
        let mut holds: Vec<_> = self.timed_holds(stop).collect();
        holds.sort_by_key(|hold| (!hold.is_lock(), !hold.is_released, hold.to.is_none()));
        let mut expiries = Vec::<Expiry>::new();
        for hold in holds {
            let known = hold.deadlines.iter().map(|length| (Some(*length), outlasting_seconds(*length)));
            // If keys expire, the longest guess passes only for stored times. It is then worth a run only for a record
            // that the job changes again, as it does a lock or a claim.
            let is_tried = |seconds: &u64| {
                hold.is_stamped
                    && (*seconds <= KEY_SECONDS_MAX || !self.has_expiring_keys() || hold.to.is_some())
            };
            let guessed = UNKNOWN_LENGTHS.into_iter().filter(is_tried).map(|seconds| (None, seconds));
            for (length, seconds) in known.chain(guessed) {
                let spares_keys = length.is_none() && self.has_expiring_keys();
                let spared = if spares_keys { seconds.saturating_sub(KEY_SECONDS_MAX) } else { 0 };
                let clock_advance = ClockAdvance {
                    length: Duration::from_secs(seconds),
                    places: places.clone(),
                    spared: Duration::from_secs(spared),
                };
                let is_new = expiries.iter().all(|other| {
                    other.clock_advance.length.abs_diff(clock_advance.length) > merge_distance(seconds)
                });
                if is_new {
                    expiries.push(Expiry {
                        name: hold.name.clone(),
                        length,
                        is_marker: hold.to.is_none(),
                        is_released: hold.is_released,
                        clock_advance,
                    });
                }
            }
        }
        expiries.sort_by_key(|expiry| expiry.clock_advance.length);
        expiries
    }
}
