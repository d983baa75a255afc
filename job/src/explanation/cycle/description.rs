//! Describes a cycle for the report, and picks the requests and the difference that go with it.
//!
//! The parent module finds the [`Race`]. This one puts it into words, such as "A read accounts.balance \[1\],
//! B changed it \[2\], and A wrote a value computed from its old read \[3\]." The numbers refer to steps of
//! the timeline, which gets them as [`Highlights`].

use std::collections::{BTreeMap, BTreeSet};

use super::{Basis, History, Operation, Race, StaleRead};
use crate::explanation::access::Verb;
use crate::record::exchange::Server;
use crate::record::state::Row;
use crate::record::{A, B};
use crate::result::fix::{Anomaly, Cycle};
use crate::result::{Difference, Harm};

/// The requests that a timeline must show, by their indices in the record. Those of the cycle have a number.
pub(crate) type Highlights = BTreeMap<usize, Option<usize>>;

/// The most writes of each instance that are highlighted for a difference. Two can show a duplicate, and all
/// those of a loop would fill the timeline.
const CAUSES_MAX: usize = 2;

fn actor(operation: &Operation<'_>) -> &'static str {
    ["A", "B", "B2"][operation.sent.instance]
}

/// Returns the table as the statement spells it, without quotes, or else the key or the endpoint.
fn place_name(Operation { access, .. }: &Operation<'_>) -> String {
    if access.table.is_empty() { access.place.clone() } else { access.table.replace(['"', '`'], "") }
}

impl History<'_> {
    /// Returns the differences, with the one that should head the report first.
    ///
    /// A race often damages a log as well as the business data, and the report should name the latter.
    /// Without a race, the order stays as it is.
    pub(crate) fn ranked_differences(&self, race: Option<Race<'_>>) -> Vec<Difference> {
        let mut differences = self.differences.clone();
        let Some(race @ Race { read, write, act, .. }) = race else { return differences };
        let lost = self.lost_value(StaleRead { read, write }, act);
        differences.sort_by_cached_key(|difference| {
            let uses = || self.operations.iter().filter(|operation| self.concerns(operation, difference));
            (
                // `false` sorts first. A repeated call or message leads, because it cannot be taken back.
                difference.is_stored() || difference.harm != Harm::Doubled,
                // Then the value that the cycle has lost.
                lost != Some(difference),
                // Then a missing refusal, or a duplicate in the data that was read stale.
                !(difference.harm == Harm::Unrefused
                    || difference.harm == Harm::Doubled && self.concerns(read, difference)),
                // Then the data that the read guards. Extra rows elsewhere say more than another value there.
                !(self.concerns(read, difference) && difference.harm != Harm::Different),
                !(difference.is_count
                    && difference.harm == Harm::Doubled
                    && self.is_done_after(read, difference)),
                !self.concerns(read, difference),
                // A row that is missing only because another took its place says less than that other.
                difference.is_count && difference.actual == "0",
                // Then any data that the job reads. A log is never read, and is written last.
                !uses().any(|operation| operation.access.verb == Verb::Read),
                difference.harm,
                uses().next().map_or(usize::MAX, |first| first.index),
            )
        });
        // The comparison has put a missing refusal at the first data that changed. The contended data is a
        // better place for it.
        for difference in differences
            .iter_mut()
            .filter(|difference| difference.harm == Harm::Unrefused && !self.concerns(write, difference))
        {
            let (place, name, storage) = (place_name(write), self.data_of(race), write.sent.server.storage());
            *difference = Difference {
                place,
                name,
                storage,
                row: String::new(),
                is_message: false,
                ..difference.clone()
            };
        }
        self.duplicates(race).into_iter().chain(differences).collect()
    }

    /// Returns `true` if the reader has written to the place of a difference after its read.
    fn is_done_after(&self, read: &Operation<'_>, difference: &Difference) -> bool {
        let mut later =
            self.writes().filter(|act| act.sent.instance == read.sent.instance && act.index > read.index);
        later.any(|act| self.concerns(act, difference))
    }

    /// Returns the number of rows with the values that a responsible check has found missing. The comparison
    /// counts only rows that are equal in every column, and so reports one of two duplicates as a single extra row.
    fn duplicates(&self, Race { anomaly, read, .. }: Race<'_>) -> Option<Difference> {
        if anomaly != Anomaly::DuplicateInsert || !matches!(self.basis, Basis::Read(_)) {
            return None;
        }
        let checked = |row: &Row| -> Option<Vec<String>> {
            let cell = |(column, value): (&String, &String)| {
                row.value(column)
                    .filter(|own| own.eq_ignore_ascii_case(value))
                    .map(|own| format!("{column} = {own}"))
            };
            read.access.values.iter().map(cell).collect()
        };
        let added = self
            .record
            .state
            .rows
            .iter()
            .filter(|(row, count)| *count > 0 && row.place.bare_name() == read.access.place);
        let matching: Vec<_> = added.filter_map(|(row, count)| Some((checked(row)?, count))).collect();
        let (cells, _) = matching.first().filter(|(cells, _)| !cells.is_empty())?;
        let has_cells = |difference: &&Difference| {
            difference.is_count
                && self.concerns(read, difference)
                && cells.iter().all(|cell| difference.row.split(", ").any(|own| own == cell))
        };
        let counted: Vec<_> = self.differences.iter().filter(has_cells).collect();
        let surplus_of = |difference: &&Difference| {
            Some(difference.actual.parse::<i64>().ok()? - difference.expected.parse::<i64>().ok()?)
        };
        let (actual, surplus): (i64, i64) = (
            matching.iter().map(|(_, count)| count).sum(),
            counted.iter().map(surplus_of).sum::<Option<_>>()?,
        );
        let first = *counted
            .first()
            .filter(|first| first.row != cells.join(", ") && (1..actual).contains(&surplus))?;
        let (row, expected) = (cells.join(", "), (actual - surplus).to_string());
        Some(Difference { row, actual: actual.to_string(), expected, harm: Harm::Doubled, ..first.clone() })
    }

    /// Returns the column that the instances contend for, or else its table or key.
    fn data_of(&self, Race { read, write, act, .. }: Race<'_>) -> String {
        if std::ptr::eq(write, act) {
            return place_name(read);
        }
        let mut shared: Vec<_> =
            write.access.columns.iter().flatten().filter(|column| read.access.has_column(column)).collect();
        // An ORM reads and writes every column, so those that were stale say more.
        if let Basis::Read(answer) = self.basis {
            let is_stale =
                |column: &&String| answer.values.iter().any(|value| value.name.eq_ignore_ascii_case(column));
            shared = shared.iter().copied().find(is_stale).map_or(shared, |column| vec![column]);
        }
        match (self.lost_value(StaleRead { read, write }, act), &shared[..]) {
            (Some(lost), _) if read.sent.server.is_database() => lost.name.clone(),
            (_, [column]) => format!("{}.{column}", place_name(write)),
            _ => place_name(write),
        }
    }

    /// Returns the first writes of A and B to the place of a difference, so that a shortened timeline still
    /// shows them.
    pub(crate) fn causes_of(&self, difference: &Difference) -> Highlights {
        let writes = |instance| {
            self.writes()
                .filter(move |write| write.sent.instance == instance && self.concerns(write, difference))
        };
        [A, B]
            .into_iter()
            .flat_map(|instance| writes(instance).take(CAUSES_MAX))
            .map(|write| (write.index, None))
            .collect()
    }

    /// Returns a race in words, and the requests that those words refer to.
    pub(crate) fn describe(&self, race: Race<'_>) -> (Cycle, Highlights) {
        let Race { anomaly, read, write, act } = race;
        // Finds the latest operation of `before`'s instance, up to `before`, on the data of `own`. In a
        // deadlock, that is the request that took the lock. Otherwise it is that instance's own check, a
        // plain read.
        let counterpart = |own: &Operation<'_>, before: &Operation<'_>| {
            let is_fit = |other: &Operation<'_>| {
                (other.access.verb == Verb::Read && !other.sent.locks_rows())
                    != (anomaly == Anomaly::Deadlock)
            };
            self.operations.iter().rfind(|other| {
                other.sent.instance == before.sent.instance
                    && other.index <= before.index
                    && !std::ptr::eq(*other, before)
                    && other.may_overlap(own)
                    && is_fit(other)
            })
        };
        // Some anomalies are symmetric, so their description cites more than three requests.
        let [first, second] = match anomaly {
            Anomaly::Deadlock => [counterpart(read, write), counterpart(write, read)],
            Anomaly::WriteSkew | Anomaly::DuplicateInsert
                if read.index < write.index && !read.waits_past(write) =>
            {
                // Two instances of one program make the same check, which need not be the other's latest read.
                let mut earlier = self
                    .operations
                    .iter()
                    .filter(|other| other.sent.instance == write.sent.instance && other.index < write.index);
                let same_check = earlier.rfind(|other| {
                    other.sent.id.fingerprint == read.sent.id.fingerprint && other.may_overlap(act)
                });
                [same_check.or_else(|| counterpart(act, write)), None]
            }
            _ => [None; 2],
        };
        // The steps are numbered from 1, in the order of the record.
        let cited = [read, write, act].into_iter().chain(first).chain(second);
        let indices: BTreeSet<_> = cited.map(|operation| operation.index).collect();
        let highlights: Highlights = indices.into_iter().zip((1..).map(Some)).collect();
        let cite = |own: Option<&Operation<'_>>| {
            own.and_then(|own| highlights[&own.index]).map(|step| format!(" [{step}]")).unwrap_or_default()
        };
        let [at_read, at_write, at_act, at_first, at_second] =
            [cite(Some(read)), cite(Some(write)), cite(Some(act)), cite(first), cite(second)];
        let (reader, writer) = (actor(read), actor(write));
        let key_prefix = |own: &Operation<'_>| {
            if own.sent.server == Server::Redis && own.access.verb != Verb::Insert { "the key " } else { "" }
        };
        let name = self.data_of(race);
        let data = format!("{}{name}", key_prefix(write));
        let target = format!("{}{}", key_prefix(act), place_name(act));
        // The opening says how the read came to miss the write.
        let start = match write.index < read.index {
            _ if std::ptr::eq(write, act) => {
                format!("{reader} read {data}{at_read} without seeing the other's changes")
            }
            _ if read.waits_past(write) => format!(
                "{reader}'s read of {data}{at_read} took its snapshot before it waited for a lock, so it missed {writer}'s new row{at_write}"
            ),
            true if read.sent.ended > write.committed => {
                format!(
                    "{writer} changed {data}{at_write}, {reader} read it from the older snapshot of its transaction{at_read}"
                )
            }
            true => format!(
                "{writer} changed {data}{at_write}, {reader} read it without seeing that change{at_read}"
            ),
            false => format!("{reader} read {data}{at_read}, {writer} changed it{at_write}"),
        };
        let story = match anomaly {
            Anomaly::LostUpdate => {
                format!("{start}, and {reader} wrote a value computed from its old read{at_act}.")
            }
            Anomaly::CheckThenAct | Anomaly::IndirectCheckThenAct => {
                let action = match (act.sent.server, act.access.verb) {
                    (Server::Http, _) => "called",
                    (Server::Redis, Verb::Insert) => "published to",
                    _ => "wrote to",
                };
                if act.index < write.index && !read.waits_past(write) {
                    format!(
                        "{reader} read {data}{at_read} and {action} {target}{at_act} before {writer} had changed {data}{at_write}."
                    )
                } else {
                    format!("{start}, and {reader}, relying on its old read, {action} {target}{at_act}.")
                }
            }
            Anomaly::LostWork if read.index < write.index => {
                format!(
                    "{reader} read {data}{at_read} before {writer} changed it{at_write}, and so left out work that a serial run does."
                )
            }
            Anomaly::LostWork => format!("{start}, and so {reader} left out work that a serial run does."),
            Anomaly::ReadSkew => {
                format!("{start}, and {reader} then read {target} with {writer}'s change in it{at_act}.")
            }
            Anomaly::DuplicateInsert | Anomaly::WriteSkew
                if write.index < read.index || read.waits_past(write) =>
            {
                format!("{start}, and {reader} then wrote another row of {target}{at_act}.")
            }
            Anomaly::DuplicateInsert => format!(
                "{reader}{at_read} and {writer}{at_first} both checked {data} before either had added its row. Then {writer} inserted one{at_write}, \
                 and {reader} {} another{at_act}.",
                if act.committed.is_some() { "inserted" } else { "tried to insert" }
            ),
            Anomaly::WriteSkew => format!(
                "{reader} read {data}{at_read} without seeing {writer}'s write{at_write}, and {writer} read {target}{at_first} without seeing \
                 {reader}'s{at_act}. They wrote different rows, so neither had to wait."
            ),
            Anomaly::Deadlock => format!(
                "{reader} waited for a lock in {}{at_read} that {writer} held{at_first}, and {writer} waited for one in {target}{at_write} that \
                 {reader} held{at_second}.",
                place_name(read)
            ),
        };
        let misses_row = write.access.verb == Verb::Insert;
        (Cycle { anomaly, story, data: name, storage: read.sent.server.storage(), misses_row }, highlights)
    }
}
