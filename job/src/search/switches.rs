//! Chooses schedules that switch between the instances more than once, for races that a single stop cannot
//! show.
//!
//! For example, B briefly takes a lock to see whether it is free, and A asks for that lock at just that
//! moment. Both must be paused for that:
//!
//! ```text
//! order:3+turns-1       A stops before its third request, B sends one, A runs to its end, and then B.
//! order:3+turns-1-2-4   After that one request of B, A sends two and B four. Then A runs to its end.
//! order:3+lockstep      From that stop on, B and A send one request each in turn.
//! ```
//!
//! There are too many such schedules to try all. As in probabilistic concurrency testing (Burckhardt et al.,
//! 2010), a few switches are drawn at random, because most races need only a few. The seed is fixed, so that
//! an audit always tries the same ones. The single stops have already shown what B does at each, so a switch
//! is placed only after a request that touches shared data.

use std::collections::BTreeSet;

use fencepost_sim::{RngDomain, RngStream};

use super::KnownFootprint;
use crate::comparison::profile::Profile;
use crate::comparison::trace::Trace;
use crate::record::Wait;
use crate::record::exchange::Exchange;
use crate::record::state::Place;
use crate::settings::{Schedule, Switches};

/// The most schedules with one pause in each instance. A job of about ten requests gets all of its own.
const TWO_STOPS_MAX: usize = 24;
/// The most schedules with further switches, and the most that alternate from a stop.
const DEEPER_MAX: usize = 4;
/// The most requests in one of those further turns. Short turns are what instances that start together
/// produce.
const TURN_MAX: u64 = 4;

/// The requests after which a switch can matter.
pub(super) struct SharedData<'p> {
    /// The places that any request of a serial run changes, including those of locks.
    places: BTreeSet<Place>,
    effects: Vec<&'p Exchange>,
}

impl<'p> SharedData<'p> {
    pub(super) fn of(profile: &'p Profile) -> SharedData<'p> {
        let mut places = BTreeSet::new();
        for [before, after] in profile.traces.iter().flat_map(|trace| trace.observations.values()) {
            places.extend(after.rows.minus(&before.rows).places().into_iter().cloned());
        }
        SharedData { places, effects: profile.traces.iter().flat_map(Trace::effective_requests).collect() }
    }

    /// Returns `true` if a request has changed a record or a lock, as one like it does in a serial run.
    pub(super) fn is_changed_by(&self, sent: &Exchange) -> bool {
        let is_alike = |effect: &&Exchange| {
            effect.id.fingerprint == sent.id.fingerprint && effect.summary.answer == sent.summary.answer
        };
        sent.ended.is_some() && self.effects.iter().any(is_alike)
    }

    pub(super) fn is_touched_by(&self, sent: &Exchange) -> bool {
        self.is_changed_by(sent)
            || sent.names.contains("commit")
            || self.places.iter().any(|place| sent.mentions(place))
    }
}

/// Returns the schedules to try after the single stops, given the behaviour of B at each of those. A search
/// that `is_repeated` on other data gets a quarter as many, because the first has already tried the same
/// code.
pub(super) fn schedules_with_switches(
    profile: &Profile,
    footprints: &[KnownFootprint],
    is_repeated: bool,
) -> Vec<Schedule> {
    let shared = SharedData::of(profile);
    // Each schedule comes with whether B is paused just after a change, which may be a temporary one.
    let mut two_stops = Vec::new();
    for KnownFootprint { schedule, footprint } in footprints {
        let last_sent =
            schedule.stop.and_then(|stop| profile.trace(*schedule).exchanges.get(stop.checked_sub(1)?));
        let answered: Vec<_> = footprint.exchanges.iter().filter(|sent| sent.ended.is_some()).collect();
        let only_waits =
            footprint.wait == Some(Wait::Lock) && !answered.iter().any(|sent| shared.is_changed_by(sent));
        if only_waits || !last_sent.is_some_and(|sent| shared.is_touched_by(sent)) {
            continue;
        }
        // A pause after the last of B's requests is the single stop again.
        for (count, sent) in (1..=u8::MAX).zip(&answered[..answered.len().saturating_sub(1)]) {
            if shared.is_touched_by(sent) {
                let switches = Switches::Turns([count, 0, 0]);
                two_stops.push((Schedule { switches, ..*schedule }, shared.is_changed_by(sent)));
            }
        }
    }

    let [two_stops_max, deeper_max] =
        [TWO_STOPS_MAX, DEEPER_MAX].map(|most| if is_repeated { most / 4 } else { most });
    let mut random = RngStream::new(0, RngDomain::Schedule, 0);
    random.shuffle(&mut two_stops);
    let mut deeper = Vec::new();
    // With one request left, A has no turn to divide.
    let has_turns_left =
        |schedule: &&Schedule| schedule.stop < profile.trace(**schedule).exchanges.len().checked_sub(1);
    for schedule in two_stops.iter().map(|(schedule, _)| schedule).filter(has_turns_left).take(deeper_max) {
        let Switches::Turns([first, ..]) = schedule.switches else { continue };
        let [second, third] = [(); 2].map(|()| 1 + random.below(TURN_MAX) as u8);
        for switches in [Switches::Turns([first, second, third]), Switches::Lockstep] {
            let schedule = Schedule { switches, ..*schedule };
            if !deeper.contains(&schedule) {
                deeper.push(schedule);
            }
        }
    }

    two_stops.sort_by_key(|(_, follows_change)| !follows_change);
    two_stops.into_iter().map(|(schedule, _)| schedule).take(two_stops_max).chain(deeper).collect()
}
