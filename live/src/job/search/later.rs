//! Decides whether the instances must also race on the data that an earlier run has left.

use std::collections::BTreeSet;

use crate::job::comparison::profile::Profile;
use crate::job::comparison::trace::Trace;
use crate::job::lab::{Abort, Lab, Purpose};
use crate::job::record::serial::{Order, States};
use crate::job::record::state::{Place, Row};

/// One program on the prepared data, and after the other instance.
struct Runs<'p> {
    first: &'p Trace,
    predecessor: &'p Trace,
    later: &'p Trace,
}

fn runs_of(profile: &Profile) -> Vec<Runs<'_>> {
    let orders = || profile.traces.chunks(2);
    let pairs = orders().zip(orders().rev());
    pairs.map(|(own, other)| Runs { first: &own[0], predecessor: &other[0], later: &other[1] }).collect()
}

fn effects(trace: &Trace) -> BTreeSet<&String> {
    trace.effective_requests().map(|sent| &sent.stop.shape).collect()
}

fn removed(trace: &Trace) -> impl Iterator<Item = &Row> {
    trace.changes.iter().filter(|(_, count)| *count < 0).map(|(row, _)| row)
}

impl<'p> Runs<'p> {
    /// Returns the place of a compared record that the predecessor creates and the later run changes.
    fn inherited(&self, profile: &Profile) -> Option<&'p Place> {
        let is_inherited = |row: &&Row| {
            let locks = self.later.locks().filter_map(|lock| lock.row.as_ref());
            let mut others = removed(self.predecessor).chain(locks);
            profile.lens.selection.apply(row).is_some()
                && self.predecessor.changes.added().any(|added| added == *row)
                && others.all(|other| (&other.place, &other.key) != (&row.place, &row.key))
        };
        removed(self.later).find(is_inherited).map(|row| &row.place)
    }

    /// Returns the same, unless the same requests create and change that record, as an upsert does.
    fn created_on_demand(&self, profile: &Profile) -> Option<&'p Place> {
        self.inherited(profile).filter(|_| effects(self.first) != effects(self.later))
    }

    /// Returns `true` if a write that only the first run needs may lock the rival out of one that each run makes.
    /// For example, `INSERT … ON CONFLICT DO NOTHING` holds a lock until the commit only if it inserts.
    fn has_one_time_lock(&self, profile: &Profile) -> bool {
        let (exchanges, commits) = (&self.first.exchanges, self.first.commits());
        let [first, later] = [self.first, self.later].map(effects);
        // A function can create a row without reporting it.
        let has_unknown_creator = first == later && self.inherited(profile).is_some();
        (0..exchanges.len()).any(|index| {
            let shape = &exchanges[index].stop.shape;
            let is_one_time = exchanges[index].is_ddl() || first.contains(shape) && !later.contains(shape);
            let mut covered = exchanges[index + 1..commits[index].unwrap_or(index) + 1].iter();
            (is_one_time || has_unknown_creator) && covered.any(|sent| later.contains(&sent.stop.shape))
        })
    }
}

/// Returns `true` if later runs could race in a way that first runs cannot.
pub(crate) fn has_later_path(profile: &Profile, has_rival: bool) -> bool {
    runs_of(profile).iter().all(|runs| {
        // After another program, other requests are to be expected.
        let has_other_code = match has_rival {
            true => runs.created_on_demand(profile).is_some(),
            false => !effects(runs.later).is_subset(&effects(runs.first)),
        };
        has_other_code || runs.has_one_time_lock(profile)
    })
}

/// Returns the place of a record for which the job and its rival cannot race once it exists. One of them must run
/// first to create it, and neither changes it when it is repeated, as with two deposits that each have a reference.
pub(crate) fn unraced_place(lab: &mut dyn Lab, profile: &Profile) -> Result<Option<Place>, Abort> {
    let places = Vec::from_iter(runs_of(profile).iter().map(|runs| runs.created_on_demand(profile)));
    let [Some(place), Some(_)] = places[..] else { return Ok(None) };
    for program in [0, 1] {
        let (twice, mut states) = (Order::of(&[program, program]), States::default());
        lab.run_into(&mut states, &twice, Purpose::Compare)?;
        let changes = states[&twice].state.rows.minus(&states[&twice.prefix(1)].state.rows);
        if changes.iter().any(|(row, _)| row.place == *place) {
            return Ok(None);
        }
    }
    Ok(Some(place.clone()))
}
