//! The advances of time that could end a lease.

use std::collections::BTreeSet;
use std::time::Duration;

use super::hold::Hold;
use super::trace::Trace;
use crate::job::record::serial::ClockAdvance;

/// The seconds that are tried for a lease whose length is in the job's code, as with `locked_at < now() - interval '1 hour'`.
/// Each lies between common lengths, so that a lease can end before the next run is due.
const UNKNOWN_LENGTHS: [u64; 5] = [45, 400, 3_000, 5 * 3_600, 8 * 86_400];

/// One advance of time.
#[derive(Clone)]
pub(crate) struct Expiry {
    /// The name of the hold that it outlasts, and its length if that is known.
    pub(crate) name: String,
    pub(crate) length: Option<Duration>,
    /// Whether the job leaves that record behind even if nothing goes wrong.
    pub(crate) is_marker: bool,
    /// Whether the job takes that record back.
    pub(crate) is_released: bool,
    pub(crate) clock_advance: ClockAdvance,
}

impl Trace {
    pub(crate) fn timed_holds(&self, stop: usize) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(move |hold| hold.is_timed() && hold.covers(stop))
    }

    pub(crate) fn has_expiring_keys(&self) -> bool {
        self.observations.values().any(|[_, state]| !state.lifetimes.is_empty())
    }

    /// Returns the advances that outlast something that the job holds before a request, from the shortest.
    pub(crate) fn expiries(&self, stop: usize) -> Vec<Expiry> {
        let stored =
            self.timed_holds(stop).filter(|hold| hold.stores_time).filter_map(|hold| hold.row.as_ref());
        let places = BTreeSet::from_iter(stored.map(|row| row.place.generalised()));
        // The longest would also delete the keys that the job keeps for a day or a week.
        let unknown = &UNKNOWN_LENGTHS[..UNKNOWN_LENGTHS.len() - usize::from(self.has_expiring_keys())];
        let mut holds = Vec::from_iter(self.timed_holds(stop));
        holds.sort_by_key(|hold| (!hold.is_lock(), !hold.is_released, hold.to.is_none()));
        let mut expiries = Vec::<Expiry>::new();
        for hold in holds {
            // A lease that is renewed, or stored in whole seconds, must be outlasted too.
            let known = hold.deadlines.iter().map(|length| (Some(*length), length.as_secs() * 21 / 20 + 3));
            for (length, seconds) in
                known.chain(unknown.iter().filter(|_| hold.is_stamped).map(|seconds| (None, *seconds)))
            {
                let clock_advance =
                    ClockAdvance { length: Duration::from_secs(seconds), places: places.clone() };
                if expiries.iter().all(|other| {
                    other.clock_advance.length.abs_diff(clock_advance.length)
                        > Duration::from_secs(1 + seconds / 50)
                }) {
                    let (name, is_marker) = (hold.name.clone(), hold.to.is_none());
                    expiries.push(Expiry {
                        name,
                        length,
                        is_marker,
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
