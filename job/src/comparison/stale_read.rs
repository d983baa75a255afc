//! Finds the reads after which both instances of a trial commit, although they have got the same response.
//!
//! That leaves correct data for as long as the value decides nothing. For example, both count 0 enrolments and add one,
//! which goes wrong only at the last seat. `repetition` therefore looks for such a limit, and the audit is inconclusive
//! if the value is still changing when that search ends.

use std::collections::{BTreeMap, BTreeSet};

use super::profile::Profile;
use crate::record::exchange::{Exchange, commits};
use crate::record::{A, B, Record, Timestamp};

/// A request that has given both instances the same response.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SharedRead {
    pub(crate) fingerprint: String,
    /// Whether each instance has got that response before the other committed its write to the same place.
    pub(crate) overlaps: bool,
    /// The fingerprints of the later writes to that place. Their conditions may test the value again.
    pub(crate) later_writes: BTreeSet<String>,
}

/// One instance's last request with some text, before or with a write to the same place.
struct Read<'r> {
    sent: &'r Exchange,
    /// The time at which the first of those writes was committed.
    committed: Option<Timestamp>,
    later_writes: BTreeSet<String>,
}

/// Returns the reads of an instance by their text. An earlier one with the same text was a failed attempt.
fn reads_of<'r>(record: &'r Record, instance: usize, profile: &Profile) -> BTreeMap<&'r String, Read<'r>> {
    let exchanges = record.of(instance);
    let committed = exchanges.iter().zip(commits(&exchanges)).filter(|(sent, _)| profile.has_written(sent));
    let writes =
        Vec::from_iter(committed.filter_map(|(sent, commit)| Some((*sent, exchanges[commit?].granted))));
    let places: BTreeSet<_> = profile.traces.iter().flat_map(|trace| trace.changes.places()).collect();
    let last_by_text = BTreeMap::from_iter(
        exchanges
            .iter()
            .filter(|sent| writes.last().is_some_and(|(last, _)| sent.granted <= last.granted))
            .map(|sent| (&sent.masked_text, *sent)),
    );
    let read = |(text, sent): (&'r String, &'r Exchange)| {
        let read_places = Vec::from_iter(places.iter().filter(|place| sent.read_part(place).is_some()));
        let related = Vec::from_iter(writes.iter().filter(|(write, _)| {
            write.granted >= sent.granted && read_places.iter().any(|place| write.mentions(place))
        }));
        let later = related.iter().filter(|(write, _)| write.granted > sent.granted);
        let later_writes = later.map(|(write, _)| write.id.fingerprint.clone()).collect();
        Some((text, Read { sent, committed: related.first()?.1, later_writes }))
    };
    last_by_text.into_iter().filter(|_| record.has_succeeded(instance)).filter_map(read).collect()
}

/// Returns the reads that A and B have in common, with their responses.
pub(crate) fn shared_reads(record: &Record, profile: &Profile) -> Vec<SharedRead> {
    let [own, others] = [A, B].map(|instance| reads_of(record, instance, profile));
    let shared = |(text, Read { sent, committed, later_writes }): (&String, Read<'_>)| {
        let other = others.get(text).filter(|other| other.sent.response == sent.response)?;
        let overlaps = sent.ended < other.committed && other.sent.ended < committed;
        Some(SharedRead { fingerprint: sent.id.fingerprint.clone(), overlaps, later_writes })
    };
    own.into_iter().filter_map(shared).collect()
}
