//! Finds an update that may be lost in a masked number, where no comparison of the data would show it.
//!
//! For example, two instances read a total, add a measured amount, and write the sum back.

use super::noise::VARIES;
use super::profile::Profile;
use crate::job::record::Record;
use crate::job::record::exchange::{Exchange, commits, words_of};
use crate::job::record::mask::pattern;
use crate::job::record::state::{Cell, Place, Row};

/// Returns the masked number that an instance has read, and then overwritten after another instance has changed it.
pub(crate) fn masked_overwrite(record: &Record, profile: &Profile) -> Option<String> {
    let mut numbers = masked_numbers(profile);
    let (row, column) =
        numbers.find(|(row, column)| is_overwritten(record, profile, &row.place, &column.to_lowercase()))?;
    Some(row.name_of(column))
}

/// Returns the cells with a masked number that one run leaves, and the next replaces.
fn masked_numbers(profile: &Profile) -> impl Iterator<Item = (&Row, &String)> {
    let (normaliser, follower) = (&profile.normaliser, &profile.traces[1]);
    let is_lock = |row: &Row| follower.locks().flat_map(|lock| &lock.row).any(|own| own.place == row.place);
    let is_left = |row: &Row| profile.traces[0].changes.added().any(|left| left == row);
    let replaced = follower.changes.removed().filter(move |row| is_left(row) && !is_lock(row));
    replaced.flat_map(move |old| {
        let new = follower.changes.added().find(|new| (&new.place, &new.key) == (&old.place, &old.key));
        let mut masked = normaliser.selection.apply(old);
        masked.iter_mut().for_each(|row| normaliser.noise.apply(row));
        old.cells.iter().filter_map(move |Cell { column, value }| {
            let (rest, text) = (masked.as_ref()?.value(column)?, normaliser.mask.text(value));
            let has_number = words_of(&text)
                .any(|word| word.parse::<u64>().is_ok() && words_of(rest).all(|kept| kept != word));
            (rest.contains(VARIES) && has_number && new?.value(column) != Some(value))
                .then_some((old, column))
        })
    })
}

fn is_overwritten(record: &Record, profile: &Profile, place: &Place, column: &str) -> bool {
    let concerns = |sent: &Exchange| {
        sent.mentions(place)
            && (!place.server.is_database()
                || sent.names.contains(column)
                || sent.id.fingerprint.contains('*'))
    };
    let all = Vec::from_iter(&record.exchanges);
    let committed =
        all.iter().zip(commits(&all)).filter_map(|(sent, commit)| Some((*sent, all[commit?].granted)));
    let writes = Vec::from_iter(committed.filter(|(sent, _)| concerns(sent) && profile.has_written(sent)));
    writes.iter().filter(|(write, _)| !is_increment(write, place, column)).any(|(write, _)| {
        let is_input = |sent: &&Exchange| {
            concerns(sent) && !profile.writes.contains(sent) && sent.granted < write.granted
        };
        record.of(write.instance).into_iter().rfind(is_input).is_some_and(|read| {
            writes.iter().any(|(other, commit)| {
                other.instance != write.instance && (read.ended..write.ended).contains(commit)
            })
        })
    })
}

/// Returns `true` if the server adds to the stored number, so that the write does not depend on a read.
fn is_increment(write: &Exchange, place: &Place, column: &str) -> bool {
    if !write.server.is_database() {
        let commands =
            write.shown.split([';', '[']).map(|command| Vec::from_iter(command.split_whitespace().take(2)));
        let own = commands.filter(|words| words.get(1).is_some_and(|key| pattern(key) == place.bare_name()));
        let names = Vec::from_iter(own.map(|words| words[0].to_uppercase()));
        let has = |parts: [&str; 2]| names.iter().any(|name| parts.iter().any(|part| name.contains(part)));
        return has(["INCR", "DECR"]) && !has(["SET", "ZADD"]);
    }
    let mut rests = write.id.fingerprint.split(column).skip(1);
    rests.any(|rest| rest.trim_start_matches([' ', '"', '`', ',', '?', ')']).starts_with(['+', '-']))
}
