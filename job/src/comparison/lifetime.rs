//! Finds an update that may be lost in the lifetime of a Redis key, whose length no comparison includes.
//!
//! For example, each purchase reads the `TTL` of a pass, and sets it to 30 days more. Two at once add only 30 days. A
//! job that renews a key to a fixed length, or that keeps its lifetime, is not affected, because a second run then
//! changes the lifetime by no more than the time that has passed.

use std::time::Duration;

use fencepost_servers::wire::Access;

use super::profile::Profile;
use super::selection::exact_place;
use super::trace::Trace;
use super::verdict::Ambiguity;
use crate::record::Record;
use crate::record::exchange::{Exchange, Server};
use crate::record::state::{Cell, Place, Row};

/// The time by which a lifetime can change when a client reads and sets it in whole seconds.
const ROUNDING: Duration = Duration::from_secs(1);

/// Returns the doubt about a lifetime that each run changes, and that an instance has set after a stale read of it.
pub(super) fn overwritten_lifetime(record: &Record, profile: &Profile) -> Option<Ambiguity> {
    let second_runs = profile.traces.iter().skip(1).step_by(2);
    let mut keys = second_runs.flat_map(keys_with_changed_lifetime).filter(|key| is_overwritten(record, key));
    keys.find_map(|key| {
        let place = Place { server: Server::Redis, name: key.to_owned() };
        let row = Row { place, key: Vec::new(), cells: vec![Cell::new("value", "")] };
        let Row { place, .. } = profile.normaliser.selection.apply(&row)?;
        Some(Ambiguity::MaskedOverwrite { exact_name: exact_place(&place), place, is_lifetime: true })
    })
}

/// Returns the keys whose lifetime, or that of a field, a request changes by more than the age of the data.
fn keys_with_changed_lifetime(trace: &Trace) -> impl Iterator<Item = &str> {
    trace.observations.values().flat_map(|[before, after]| {
        let changed = after.lifetimes.iter().filter(|(name, length)| {
            before
                .lifetimes
                .get(*name)
                .is_some_and(|earlier| earlier.abs_diff(**length) > after.age + ROUNDING)
        });
        changed.filter_map(|(name, _)| name.split(' ').next())
    })
}

/// Returns `true` if another instance has written a key between an instance's last read of its lifetime and that
/// instance's next write. One that has failed may have given up on the conflict.
fn is_overwritten(record: &Record, key: &str) -> bool {
    let concerns = |sent: &&Exchange| {
        sent.server == Server::Redis
            && record.has_succeeded(sent.instance)
            && sent.text.split([' ', ';']).any(|word| word == key)
    };
    let exchanges = Vec::from_iter(record.exchanges.iter().filter(concerns));
    let writes = || exchanges.iter().filter(|sent| sent.access >= Access::Other && !sent.reads_lifetime());
    (0..record.instances.len()).any(|instance| {
        let read = exchanges.iter().rfind(|sent| sent.instance == instance && sent.reads_lifetime());
        let later_writes = writes().filter(|write| read.is_some_and(|read| write.granted > read.granted));
        let (own, others): (Vec<&&Exchange>, Vec<_>) =
            later_writes.partition(|write| write.instance == instance);
        own.first().is_some_and(|own| others.iter().any(|other| other.granted < own.granted))
    })
}
