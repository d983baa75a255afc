//! Finds an update that may be lost in a masked number or an encoded value, where no comparison of the data would show it.
//!
//! For example, two instances read a total, add a measured amount, and write the sum back. The total differs
//! between serial runs, so it is masked, and the data always looks right. The requests still show the pattern
//! of a lost update: A reads, B commits a write, and A overwrites. That makes a passing trial inconclusive,
//! and not a failure, because the last write may be meant to win.

use fencepost_input::pattern::pattern;

use super::lifetime::overwritten_lifetime;
use super::noise::{VARIES, is_readable};
use super::profile::Profile;
use super::selection::exact_column;
use super::verdict::Ambiguity;
use crate::record::exchange::{Exchange, commits, words_of};
use crate::record::mask::pattern;
use crate::record::state::{Cell, Place, Row};
use crate::record::{B, Ending, Record, Timestamp};

/// Returns the doubt about a masked number or an encoded value that an instance has read, and then overwritten after
/// another instance has changed it.
pub(crate) fn masked_overwrite(record: &Record, profile: &Profile) -> Option<Ambiguity> {
    let is_service = matches!(record.ending(B), Some(Ending::Responded(_)));
    let mut values = masked_values(profile).filter(|(row, _)| !(is_service && is_session(row)));
    let value =
        values.find(|(row, column)| is_overwritten(record, profile, &row.place, &column.to_lowercase()));
    let doubt = value.map(|(row, column)| Ambiguity::MaskedOverwrite {
        place: row.place.clone(),
        exact_name: exact_column(row, column),
        is_lifetime: false,
    });
    doubt.or_else(|| overwritten_lifetime(record, profile))
}

/// Returns `true` for the record of a web framework's session, in which the last request is meant to win.
///
/// It has a long random ID. Laravel's key in Redis has nothing else, but its value has the CSRF token.
fn is_session(row: &Row) -> bool {
    let name = &row.place.name;
    let has_id = row
        .all_cells()
        .map(|cell| &cell.value)
        .chain([name])
        .any(|text| pattern!(r"(?:^|[:_.\s-])[\w-]{24,128}$").is_match(text) && pattern(text) != *text);
    let is_named =
        pattern!("(?i)sess").is_match(name) || row.cells.iter().any(|cell| cell.value.contains("\"_token"));
    has_id && is_named
}

/// Returns the row and the column of each masked number or encoded value that one serial run leaves and the next
/// replaces.
fn masked_values(profile: &Profile) -> impl Iterator<Item = (&Row, &String)> {
    let (normaliser, first_run, second_run) = (&profile.normaliser, &profile.traces[0], &profile.traces[1]);
    // Each holder is meant to overwrite a lock's values, such as a process ID.
    let is_lock = |row: &Row| second_run.locks().flat_map(|lock| &lock.row).any(|own| own.place == row.place);
    let is_from_first_run = |row: &Row| first_run.changes.added().any(|added| added == row);
    let replaced = second_run.changes.removed().filter(move |row| is_from_first_run(row) && !is_lock(row));
    replaced.flat_map(move |old| {
        let new = second_run.changes.added().find(|new| (&new.place, &new.key) == (&old.place, &old.key));
        let mut masked = normaliser.selection.apply(old);
        if let Some(row) = &mut masked {
            normaliser.noise.apply(row);
        }
        old.cells.iter().filter_map(move |Cell { column, value }| {
            let without_noise = masked.as_ref()?.value(column)?;
            // The digits of times, identifiers and encoded data are no amounts.
            let without_times_and_ids = normaliser.mask.text(value);
            let hides_amount = !is_readable(value)
                || words_of(&without_times_and_ids).any(|word| {
                    word.parse::<u64>().is_ok() && words_of(without_noise).all(|kept| kept != word)
                });
            (without_noise.contains(VARIES) && hides_amount && new?.value(column) != Some(value))
                .then_some((old, column))
        })
    })
}

/// A write that has taken effect.
struct CommittedWrite<'r> {
    sent: &'r Exchange,
    /// The time at which its commit was granted.
    committed: Option<Timestamp>,
}

/// Returns `true` if an instance has written a column after reading it, and another has committed a write to
/// it in between.
fn is_overwritten(record: &Record, profile: &Profile, place: &Place, column: &str) -> bool {
    // `SELECT *` reads the column without naming it.
    let concerns = |sent: &Exchange| {
        sent.mentions(place)
            && (!place.server.is_database()
                || sent.names.contains(column)
                || sent.id.fingerprint.contains('*'))
    };
    let exchanges: Vec<_> = record.exchanges.iter().collect();
    let writes: Vec<_> = exchanges
        .iter()
        .zip(commits(&exchanges))
        .filter_map(|(&sent, commit)| Some(CommittedWrite { sent, committed: exchanges[commit?].granted }))
        .filter(|write| concerns(write.sent) && profile.has_written(write.sent))
        .collect();
    let mut overwrites =
        writes.iter().map(|write| write.sent).filter(|write| !is_increment(write, place, column));
    overwrites.any(|write| {
        let is_earlier_read = |sent: &&Exchange| {
            concerns(sent) && !profile.writes.contains(sent) && sent.granted < write.granted
        };
        let last_read = record.of(write.instance).into_iter().rfind(is_earlier_read);
        last_read.is_some_and(|read| {
            writes.iter().any(|other| {
                other.sent.instance != write.instance && (read.ended..write.ended).contains(&other.committed)
            })
        })
    })
}

/// Returns `true` if the server adds to the stored number, so that the write does not depend on a read.
fn is_increment(write: &Exchange, place: &Place, column: &str) -> bool {
    if !write.server.is_database() {
        // A pipeline or a script has several commands. Only those on this key count, and none of them may set
        // it.
        let commands = write
            .shown
            .split([';', '['])
            .map(|command| command.split_whitespace().take(2).collect::<Vec<_>>());
        let on_key =
            commands.filter(|words| words.get(1).is_some_and(|key| pattern(key) == place.bare_name()));
        let names: Vec<_> = on_key.map(|words| words[0].to_uppercase()).collect();
        let has = |parts: [&str; 2]| names.iter().any(|name| parts.iter().any(|part| name.contains(part)));
        return has(["INCR", "DECR"]) && !has(["SET", "ZADD"]);
    }
    // The column is followed by a sign, as in `total = total + 5` or `total = coalesce(total, 0) + 5`.
    let mut after_column = write.id.fingerprint.split(column).skip(1);
    after_column.any(|rest| rest.trim_start_matches([' ', '"', '`', ',', '?', ')']).starts_with(['+', '-']))
}
