//! The unmapped fields of a record: the columns, keys and words that hold no known field such as `time` or
//! `lock`.
//!
//! Dropping them blindly could hide a double holder. In these lines, nothing maps the date, whose day and
//! month could be either way round, or the hosts `red` and `blue`:
//!
//! ```text
//! 04/03/2025 10:00:00 red  [t2] Obtained lock x
//! 05/03/2025 10:00:05 blue [t2] Dropped lock x
//! ```
//!
//! Without them, the log shows one client that held the lock for 5 s. This module keeps what is needed to
//! notice that:
//!
//! - [`UnmappedFields`] searches one record, for `mapping` and `time`.
//! - [`DateAndZoneCandidates`] refuses a log in which an unread date or zone changes.
//! - [`CandidateIdIndex`] keeps the values that may identify a client, which `check::handovers` compares
//!   between each grant and its release.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::hash::BuildHasher;
use std::sync::Arc;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::columns::Columns;
use super::datum::{Annotations, Datum, Record, leaves};
use super::denial::denials;
use super::meaning::{is_level, simplified, split_unit};
use super::phrase::words;
use super::stamp::find::{find, is_zone, may_be_date};
use super::stamp::{Scale, stamp};
use super::text::{REST_OF_NAME, is_header_word, is_positional};
use crate::assumptions::quoted;

/// The limit on the distinct names of unmapped fields that are tracked. It bounds the memory if each line has
/// new keys.
const NAMES_MAX: usize = 1_024;

/// One value that no field has taken.
struct UnmappedField<'r> {
    /// The column, the path in nested JSON (`http.status`), or the position of a word in a line (`word1`).
    name: String,
    value: &'r Datum<'r>,
}

/// The unmapped fields of one record, and the annotations that a reader of text has attached to it.
pub(super) struct UnmappedFields<'r> {
    /// The whole record, including its mapped fields.
    pub(super) record: &'r Record<'r>,
    annotations: Option<&'r Annotations<'r>>,
    columns: &'r Columns<'r>,
    /// Built on first use, because most records never need it.
    list: OnceCell<Vec<UnmappedField<'r>>>,
}

impl<'r> UnmappedFields<'r> {
    pub(super) fn new(
        record: &'r Record<'r>,
        annotations: Option<&'r Annotations<'r>>,
        columns: &'r Columns<'r>,
    ) -> Self {
        UnmappedFields { record, annotations, columns, list: OnceCell::new() }
    }

    /// Lists the record's unmapped values at every depth, followed by the unused words of its line.
    fn list(&self) -> &[UnmappedField<'r>] {
        self.list.get_or_init(|| {
            let mut values = Vec::new();
            for entry in self.record.iter().filter(|(name, _)| !self.columns.is_mapped(&name.plain())) {
                values.extend(leaves(std::slice::from_ref(entry)));
            }
            if let Some(annotations) = self.annotations {
                values.extend(leaves(&annotations.unused));
            }
            // A nested value such as `kubernetes.pod_name` can be mapped although its parent is not.
            values.retain(|(path, _)| !self.columns.is_mapped(path));
            values.into_iter().map(|(name, value)| UnmappedField { name, value }).collect()
        })
    }

    /// Returns the value of a separate date column, as in a table with the header `date,time,host,event`.
    pub(super) fn date(&self) -> Option<String> {
        let field = self.list().iter().find(|field| is_date_name(&field.name))?;
        Some(field.value.plain().into_owned())
    }

    /// Returns the time that the message names, as in `held at most until 2025-03-04T02:10:00Z`, in
    /// nanoseconds since 1970. Returns `None` if there is none, or if it has no zone.
    pub(super) fn deadline_ns(&self) -> Option<i64> {
        let deadline = self.annotations?.deadline.as_deref()?;
        absolute_ns(&deadline.into())
    }

    /// Returns how long before this end of a hold its leader may have stopped.
    pub(super) fn idle_ns(&self) -> Option<i64> {
        self.annotations?.idle_ns
    }

    /// Returns the lease that a server has set for this grant.
    pub(super) fn lease_ns(&self) -> Option<i64> {
        self.annotations?.lease_ns
    }

    /// Returns `true` if the line of this grant may have been written before it.
    pub(super) fn is_request(&self) -> bool {
        self.annotations.is_some_and(|annotations| annotations.is_request)
    }

    /// Returns the program's own timestamp, if the record's time is that of a collector.
    pub(super) fn own_time(&self) -> Option<&str> {
        self.annotations?.own_time.as_deref().map(str::trim_ascii)
    }

    /// Returns the name and the value of another field that may be the time of the event, such as
    /// `occurred_at=2025-03-04T09:00:00Z` beside a `timestamp` that a collector has added later.
    pub(super) fn second_time(&self) -> Option<(&str, &str)> {
        /// The name must consist of these words alone, which leaves out a time such as `expires_at`.
        const EVENT_TIME_WORDS: &[&str] = &[
            "time",
            "timestamp",
            "ts",
            "at",
            "event",
            "occurred",
            "log",
            "logged",
            "app",
            "client",
            "local",
            "original",
            "source",
            "emitted",
            "ingest",
            "ingested",
            "ingestion",
            "received",
            "observed",
        ];
        let names_event_time =
            |name: &str| words(name).iter().all(|word| EVENT_TIME_WORDS.contains(&&**word));
        self.list().iter().find_map(|field| {
            let text = text_with_colon(field.value)?;
            (names_event_time(&field.name) && stamp(text).is_some()).then_some((&*field.name, text))
        })
    }

    /// Returns the first time in an unmapped field that does not depend on the writer's zone, in nanoseconds
    /// since 1970. `zones` compares it with the line's own time to estimate that zone.
    pub(super) fn other_time_ns(&self) -> Option<i64> {
        self.list().iter().find_map(|field| {
            absolute_ns(field.value).or_else(|| epoch_deadline_ns(&field.name, field.value))
        })
    }

    /// Returns the names of the fields which may say that an attempt failed, as `acquired=false` and
    /// `status=409` do.
    pub(super) fn denials(&self) -> Vec<&str> {
        let keyed = self.list().iter().map(|field| (&*field.name, field.value));
        // A text such as `acquired: false` has been split into two words, so each word is also tried as the
        // name of the next.
        let adjacent_words = self.list().windows(2).filter_map(|pair| {
            let are_in_message =
                pair.iter().all(|word| is_positional(&word.name) && !is_header_word(&word.name));
            let name = pair[0].value.text().filter(|_| are_in_message)?;
            Some((name, pair[1].value))
        });
        denials(keyed.chain(adjacent_words))
    }

    /// Returns the value of a separate zone column, as in `tz=+01:00`.
    pub(super) fn zone(&self) -> Option<&str> {
        let mut zone_fields = self.list().iter().filter(|field| is_zone_name(&field.name));
        zone_fields.find_map(|field| field.value.text().filter(|text| is_zone(text)))
    }
}

/// Returns a string if it has a colon, as every time of day does. This spares most values the timestamp
/// parser.
fn text_with_colon<'v>(value: &'v Datum<'_>) -> Option<&'v str> {
    value.text().filter(|text| text.contains(':'))
}

/// Parses a timestamp that has a date and a zone, to nanoseconds since 1970.
fn absolute_ns(value: &Datum<'_>) -> Option<i64> {
    let (ns, scale) = stamp(text_with_colon(value)?)?;
    (scale == Scale::Absolute).then_some(ns)
}

/// Reads a field such as `expires=1793693100`. Under another name, such a number is as likely an ID.
fn epoch_deadline_ns(name: &str, value: &Datum<'_>) -> Option<i64> {
    // Both ranges are the years 2001 to 2096.
    let ns = match value.integer()? {
        seconds @ 1_000_000_000..4_000_000_000 => seconds * 1_000_000_000,
        ms @ 1_000_000_000_000..4_000_000_000_000 => ms * 1_000_000,
        _ => return None,
    };
    ["expir", "until", "deadline"].iter().any(|word| simplified(name).contains(word)).then_some(ns)
}

fn is_date_name(name: &str) -> bool {
    ["date", "day", "logdate", "eventdate"].contains(&&*simplified(name))
}

fn is_zone_name(name: &str) -> bool {
    let name = simplified(name);
    ["tz", "zone", "offset", "utcoffset", "tzoffset"].contains(&&*name) || name.ends_with("timezone")
}

/// The unmapped fields that may be the date or the zone of a timestamp that lacks one.
///
/// The reader need not understand `04/03/2025` or `CAT` while every line has the same value, because each
/// reading of it then puts the events in the same order.
#[derive(Debug, Default)]
pub(crate) struct DateAndZoneCandidates {
    /// The first value of each such field, by its name.
    first_values: FxHashMap<String, String>,
}

impl DateAndZoneCandidates {
    /// Adds a record whose timestamp has the given `scale`. Fails if a possible date or zone differs from
    /// that of an earlier record. If the user has passed `--zone` (`has_zones`), only dates are compared.
    pub(super) fn require_constant(
        &mut self,
        unmapped: &UnmappedFields<'_>,
        scale: Scale,
        has_zones: bool,
    ) -> Result<(), String> {
        let uses_collector_time = unmapped.own_time().is_some();
        let lacks_date = scale == Scale::Dateless;
        for UnmappedField { name, value } in unmapped.list() {
            // The words around a program's own timestamp say nothing about a collector's.
            if uses_collector_time && is_header_word(name) {
                continue;
            }
            let value = value.plain();
            // Another field may have a whole timestamp, such as `2025-03-04 10:00:00`. Only its date must not
            // change.
            let embedded_date = lacks_date.then(|| find(&value)?.date).flatten();
            let has_embedded_date = embedded_date.is_some();
            let value = embedded_date.map_or(value, Cow::Owned);
            // The name alone is not enough: `zone=eu-west-1a` is an availability zone, and `offset=8192` a
            // position in a file. `CAT` and `+0100` have the shape of a time zone.
            let has_zone_shape = value.len() <= "+0100".len()
                && value.starts_with(|c: char| c.is_ascii_uppercase() || "+-".contains(c));
            let (kind, advice) =
                if lacks_date && (has_embedded_date || is_date_name(name) || may_be_date(&value)) {
                    ("date", "'%d/%m/%Y %T%.f' reads a date, and '%T%.f' says that there is none")
                } else if !has_zones && (is_zone(&value) || (is_zone_name(name) && has_zone_shape)) {
                    ("time zone", "'%F %T%.f %#z' reads an offset, and '%F %T%.f' says that there is none")
                } else {
                    continue;
                };
            match self.first_values.get(name) {
                Some(first) if *first != value => {
                    return Err(format!(
                        "{} may be the {kind} of this time, and another line has {}; pass --time-format, where {advice}",
                        quoted(&value),
                        quoted(first)
                    ));
                }
                None if self.first_values.len() < NAMES_MAX => {
                    self.first_values.insert(name.clone(), value.into_owned());
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// An unmapped value that could identify a client, such as the host `red` in `red [t2] Obtained lock x`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CandidateId {
    /// The field, as an index into [`CandidateIdIndex::names`].
    pub(crate) field: usize,
    /// A hash suffices, because values are only compared for equality.
    pub(crate) value_hash: u64,
}

/// The candidate client IDs of one record.
pub(crate) type CandidateIds = Arc<[CandidateId]>;

/// The candidate client IDs of all grants and releases.
#[derive(Debug, Default)]
pub(crate) struct CandidateIdIndex {
    /// The names of the unmapped fields, in order of their first appearance.
    pub(crate) names: Vec<String>,
    /// The index of each name, or `None` if a field of that name cannot identify a client.
    indices: FxHashMap<String, Option<usize>>,
    pub(crate) by_line: FxHashMap<u64, CandidateIds>,
}

impl CandidateIdIndex {
    /// Keeps the candidate client IDs of the grant or release on `line`.
    pub(super) fn add(&mut self, line: u64, unmapped: &UnmappedFields<'_>) {
        let mut ids = Vec::new();
        for UnmappedField { name, value } in unmapped.list() {
            let Some(field) = self.field_index(name) else { continue };
            // The words after a lock's name are kept whatever they look like: `order 5m` and `order 1h` may
            // be two locks.
            if name == REST_OF_NAME || may_name_client(value) {
                ids.push(CandidateId { field, value_hash: FxBuildHasher.hash_one(value.plain()) });
            }
        }
        if !ids.is_empty() {
            self.by_line.insert(line, ids.into());
        }
    }

    /// Returns the index of a field, and registers it if it is new. Returns `None` if its name shows that it
    /// identifies no client, or if there are too many names.
    fn field_index(&mut self, name: &str) -> Option<usize> {
        /// Words in the names of fields that describe the line, as in `took=2` or `level=WARN`. Such a field
        /// differs between a grant and its release in a healthy log, and would make one client look like two.
        const DESCRIPTIVE_WORDS: &[&str] = &[
            "time",
            "timestamp",
            "ts",
            "instant",
            "at",
            "date",
            "day",
            "duration",
            "elapsed",
            "latency",
            "wait",
            "waited",
            "took",
            "ttl",
            "held",
            "level",
            "levelname",
            "levelno",
            "severity",
            "priority",
            "v",
            "logger",
            "class",
            "func",
            "function",
            "method",
            "line",
            "lineno",
            "attempt",
            "attempts",
            "retry",
            "retries",
            "count",
            "seq",
            "sequence",
            "index",
            "offset",
            "status",
            "result",
            "reason",
            "err",
            "error",
        ];
        if !self.indices.contains_key(name) && self.indices.len() < NAMES_MAX {
            // A name with a unit, such as `lag_ms`, is that of a measurement.
            let is_descriptive = split_unit(name).is_some()
                || words(name).iter().any(|word| DESCRIPTIVE_WORDS.contains(&&**word));
            self.indices.insert(name.to_owned(), (!is_descriptive).then_some(self.names.len()));
            self.names.push(name.to_owned());
        }
        *self.indices.get(name)?
    }
}

/// Returns `false` for a value that describes the line instead of its writer: a quantity, a place in the
/// code, a level, an output stream, a sentence or a date.
fn may_name_client(value: &Datum<'_>) -> bool {
    let Some(text) = value.text() else { return matches!(value, Datum::Int(_)) };
    // `3ms`, `+12` and `0.5` are quantities, but a bare `4711` may be a process ID.
    let number = text.trim_start_matches(['+', '-']).trim_end_matches(['m', 'n', 'u', 'µ', 's']);
    let is_quantity = number.parse::<f64>().is_ok() && text.parse::<u64>().is_err();
    // `c.e.Cleanup` is a class, and `Locks.java:12` a line of a source file.
    let is_code_location = text.rsplit_once('.').is_some_and(|(_, suffix)| {
        suffix.starts_with(char::is_uppercase)
            || (suffix.starts_with(char::is_lowercase)
                && suffix.contains(':')
                && suffix.len() <= "java:9999".len())
    });
    !(is_quantity
        || is_code_location
        || is_level(text)
        || ["stdout", "stderr"].contains(&text)
        || text.contains(' ')
        || may_be_date(text))
}
