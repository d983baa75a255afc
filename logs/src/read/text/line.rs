//! Finds what a logger writes beside a message: the time, the process and the thread.
//!
//! The input is a [`Frame`], which is one line without a collector's framing. `pattern` and `library` find
//! the lock operation in it, and call this module for the rest of the record. The text before the operation
//! is its *header*, and the text after it is its *tail*:
//!
//! ```text
//! 2025-03-04T09:00:00Z red INFO [worker-1] Obtained lock orders
//! └─────────────── header ───────────────┘          └─ tail ──┘
//! ```
//!
//! Here [`Line::time`] is `2025-03-04T09:00:00Z`, [`Line::writer`] is the thread `worker-1`, and
//! [`Line::other_fields`] keeps words such as `red`, in case they matter. In a JSON line, these come from its
//! fields.

use std::borrow::Cow;

use fencepost_input::pattern::pattern;

use super::frame::{Frame, TABLE};
use super::{Annotated, Fields, unused};
use crate::options::{Field, Options, TimeSource};
use crate::read::datum::{Annotations, Datum, flattened, leaves, lookup};
use crate::read::json;
use crate::read::meaning::{Meaning, Part, is_level, is_requested};
use crate::read::phrase::{mentions, record_suggests_operation, suggests_operation};
use crate::read::stamp::find::find;
use crate::read::stamp::{Scale, formatted, stamp};
use crate::read::time::{magnitude, repeats_an_hour};

/// The names under which JSON loggers write the message. Logback's `message` is only the template.
pub(crate) const MESSAGE_KEYS: [&str; 7] =
    ["formattedMessage", "msg", "message", "log", "MESSAGE", "textPayload", "Message"];

/// The kinds of timestamp, from the most complete to the least.
const SCALES_BY_COMPLETENESS: [Scale; 4] = [Scale::Absolute, Scale::Local, Scale::Yearless, Scale::Dateless];

/// Returns `true` if a timestamp is not the time of its line, judging by the text before it or by the name of
/// its field.
fn announces_other_time(text: &str) -> bool {
    // `held at most until `, `will be released at `, `next run: `, `expires_at`
    pattern!(r"(?i)(?:until|till|expir[a-z]*|deadline|since|will be [a-z]+|next[a-z_ ]*)[^a-z0-9]*(?:at|on|time)?[^a-z0-9]*$")
        .is_match(text)
}

/// A timestamp that was found in a text.
struct TimeInText {
    /// The byte offset at which it starts.
    offset: usize,
    text: String,
}

impl TimeInText {
    /// Returns `true` if the timestamp opens the text. One character may precede it, as in `[09:00:00] …`.
    fn is_leading(&self) -> bool {
        self.offset <= 1
    }
}

/// Returns the time at which a text was written.
fn time_in(text: &str, options: &Options) -> Option<TimeInText> {
    if let Some(format) = &options.time_format {
        return time_in_format(text, format);
    }
    let first = epoch_time_at(text, 0).or_else(|| clock_time_from(text, 0));
    if first.as_ref().is_some_and(TimeInText::is_leading) {
        return first;
    }
    // In logfmt, other times may come before the one under its key: `started=08:59:00 ts=09:00:00 msg=…`.
    let keyed = pattern!(r#"(?:^| )(?:time|ts|timestamp)="?"#).find(text).and_then(|key| {
        let offset = key.end();
        epoch_time_at(text, offset)
            .or_else(|| clock_time_from(text, offset).filter(|time| time.offset == offset))
    });
    keyed.or(first)
}

/// Returns the first timestamp in the layout of `--time-format` that may be the time of the line.
fn time_in_format(text: &str, format: &str) -> Option<TimeInText> {
    for (offset, _) in text.char_indices() {
        let (before, rest) = text.split_at(offset);
        // A timestamp starts neither within a number nor with a space.
        if before.ends_with(|c: char| c.is_ascii_digit()) || rest.starts_with(' ') {
            continue;
        }
        if let Some((_, _, length)) = formatted(rest, format)
            && !announces_other_time(before)
        {
            return Some(TimeInText { offset, text: rest[..length].to_owned() });
        }
    }
    None
}

/// Reads a time since 1970 that starts exactly at `offset`. Elsewhere in a line, such a number may be an ID.
fn epoch_time_at(text: &str, offset: usize) -> Option<TimeInText> {
    // From 10 digits for seconds to 19 for nanoseconds, as in `[1741078801.25] …`. zap's console encoder
    // writes seconds with an exponent, as in `1.74107880125e+09`.
    let number =
        pattern!(r"^\[?(?:([0-9]{10,19}(?:\.[0-9]+)?)|(1\.[0-9]+e\+0?9))").captures(&text[offset..])?;
    let text = match number.get(1) {
        Some(digits) => digits.as_str().to_owned(),
        None => format!("{:.6}", number[2].parse::<f64>().ok()?),
    };
    Some(TimeInText { offset, text })
}

/// Returns the first timestamp with a time of day, at or after `offset`, that may be the time of the line.
fn clock_time_from(text: &str, mut offset: usize) -> Option<TimeInText> {
    loop {
        let found = find(&text[offset..])?;
        let start = offset + found.span.start;
        if !announces_other_time(&text[offset..start]) {
            return Some(TimeInText { offset: start, text: found.text() });
        }
        offset += found.span.end;
    }
}

/// Parses a timestamp that is text, in the layout of `--time-format` if there is one.
fn parse_time(time: &Datum<'_>, options: &Options) -> Option<(i64, Scale)> {
    match &options.time_format {
        Some(format) => formatted(&time.plain(), format).map(|(ns, scale, _)| (ns, scale)),
        None => time.text().and_then(stamp),
    }
}

/// Ranks a timestamp by its position in [`SCALES_BY_COMPLETENESS`], so lower is better. An unreadable one
/// comes last.
fn completeness_rank(time: &Datum<'_>, options: &Options) -> usize {
    // A value without a time of day is taken for a time since 1970.
    let is_epoch = options.time_format.is_none() && !time.text().is_some_and(|text| text.contains(':'));
    let scale =
        if is_epoch { Some(Scale::Absolute) } else { parse_time(time, options).map(|(_, scale)| scale) };
    SCALES_BY_COMPLETENESS
        .iter()
        .position(|known| Some(*known) == scale)
        .unwrap_or(SCALES_BY_COMPLETENESS.len())
}

/// One line of a log, as text or as a JSON object.
pub(super) struct Line<'t> {
    pub(super) frame: &'t Frame,
    /// The whole line, or the message of an object.
    pub(super) message: Cow<'t, str>,
    /// The fields of the object. Empty for a line of text.
    pub(super) json: Fields<'t>,
    /// Whether the collector's timestamp applies even if the program's is more complete.
    pub(super) prefers_collector: bool,
}

impl<'t> Line<'t> {
    /// Parses the line as JSON if it is an object, and finds its message.
    pub(super) fn of(frame: &'t Frame) -> Self {
        let rest = &frame.text[frame.stamp_bytes..];
        let mut json = rest
            .starts_with('{')
            .then(|| json::record(rest.as_bytes(), 1).ok())
            .flatten()
            .unwrap_or_default();
        // Elasticsearch and Kibana wrap each document: `{"_index":"app","_source":{"message":"…"}}`.
        if let Some((_, Datum::Map(document))) =
            json.iter_mut().find(|(name, _)| name.text() == Some("_source"))
        {
            json = std::mem::take(document);
        }
        let message = MESSAGE_KEYS.iter().find_map(|key| Some(lookup(&json, key)?.text()?.to_owned()));
        Line {
            frame,
            message: message.map_or(Cow::Borrowed(&frame.text), Cow::Owned),
            json,
            prefers_collector: false,
        }
    }

    /// Returns the values of the line's JSON and of its framing at every depth, without the message.
    fn named_values(&self) -> impl Iterator<Item = (String, Datum<'_>)> {
        let own = leaves(&self.json).into_iter().filter(|(path, _)| !MESSAGE_KEYS.contains(&path.as_str()));
        let framing = self.frame.fields.iter().map(|(name, value)| (name.clone(), value.as_str().into()));
        own.map(|(path, value)| (path, value.clone())).chain(framing)
    }

    /// Returns the timestamp of the line, as it is written.
    ///
    /// A line may have both the program's and a collector's, as in
    /// `2025-03-04T09:00:41Z 10:00:00,000 Obtained lock x`. The more complete one wins, because hosts cannot
    /// be compared without the date and the zone. Of equal ones the program's wins, because a collector may
    /// stamp a line late.
    pub(super) fn time(&self, options: &Options) -> Option<Datum<'_>> {
        if let Some(time) = &self.frame.time
            && (self.prefers_collector || options.time_source == Some(TimeSource::Collector))
        {
            return Some(time.as_str().into());
        }
        let is_time_field = |name: &Datum<'_>| {
            name.text().and_then(Meaning::of).is_some_and(|meaning| meaning.field == Field::Time)
        };
        // In order of preference, which decides between equally complete ones.
        let mut candidates: Vec<Datum<'_>> =
            self.json.iter().filter(|(name, _)| is_time_field(name)).map(|(_, time)| time.clone()).collect();
        if candidates.is_empty() {
            // The time may be under a name that is not known, as in `{"asctime":"2025-03-04 09:00:00,120"}`.
            let is_timestamp = |(name, value): &(String, Datum<'_>)| {
                value.text().is_some_and(|text| text.contains(':'))
                    && completeness_rank(value, options) < SCALES_BY_COMPLETENESS.len()
                    && !announces_other_time(name)
            };
            candidates.extend(self.named_values().find(is_timestamp).map(|(_, time)| time));
            // If the line has a time elsewhere, one in the middle of the text is part of the message.
            let has_no_other_time = self.frame.time.is_none() && candidates.is_empty();
            if let Some(time) = time_in(self.own_text(), options)
                && (has_no_other_time || time.is_leading())
            {
                candidates.insert(0, Datum::Text(time.text.into()));
            }
        }
        if let Some(collector_time) = self.frame.time.as_deref() {
            // A log viewer has converted the times of all hosts to one zone, so the column of its export
            // comes first.
            let position = if self.frame.kind == Some(TABLE) { 0 } else { candidates.len() };
            candidates.insert(position, collector_time.into());
        }
        // Ranking parses the timestamp, which a single candidate can be spared.
        if candidates.len() == 1 {
            return candidates.pop();
        }
        candidates.into_iter().min_by_key(|time| completeness_rank(time, options))
    }

    /// Returns a number that is equal for lines whose timestamps are of one kind.
    pub(super) fn time_rank(&self, options: &Options) -> Option<usize> {
        self.time(options).map(|time| completeness_rank(&time, options))
    }

    /// Returns the message without the timestamp that a collector may have added.
    fn own_text(&self) -> &str {
        if self.json.is_empty() { &self.frame.text[self.frame.stamp_bytes..] } else { &self.message }
    }

    /// Returns the container, process and thread that wrote the line. `header` is the text before its
    /// message.
    pub(super) fn writer(&self, header: &str) -> Fields<'_> {
        let mut fields: Fields<'_> = self
            .frame
            .writer
            .iter()
            .map(|container| ("container".into(), container.as_str().into()))
            .collect();
        let identifying = self.named_values().filter(|(name, _)| Part::of(name).is_some());
        fields.extend(identifying.map(|(name, value)| (Datum::Text(name.into()), value)));
        // klog has the process ID (group 1):
        //     I0304 09:00:00.000000 7 leaderelection.go:258]
        // Spring Boot has the process ID (group 2), perhaps the application, and the thread (group 3):
        //     INFO 12221 --- [billing] [   scheduling-1]
        let known_headers =
            pattern!(r"[IWEF][0-9]{4} [0-9:.]+ +([0-9]+) | ([0-9]+) --- (?:\[[^\]]*\] )?\[ *([^\]]+)\]");
        let (pid, thread) = match known_headers.captures(header) {
            Some(found) => (
                found.get(1).or(found.get(2)).map(|pid| pid.as_str()),
                found.get(3).map(|thread| thread.as_str().to_owned()),
            ),
            // A time in brackets, as in `[Mar 4 09:00:00]`, must not pass for a thread.
            None => (None, thread(&unused::without_times(header))),
        };
        for (name, value) in [("pid", pid.map(str::to_owned)), ("thread", thread)] {
            // A named field overrides a guess from the header.
            let is_new = !fields.iter().any(|(known, _)| known.text() == Some(name));
            fields.extend(value.filter(|_| is_new).map(|value| (name.into(), Datum::Text(value.into()))));
        }
        fields
    }

    /// Returns the rest of a line whose operation stands between `header` and `tail`.
    ///
    /// The values that `--field` names become fields of the record. The others become annotations, which
    /// `unmapped` searches for a date, a zone, a refusal or a client's ID. `rest_of_name` has the words that
    /// may continue the name of the lock.
    pub(super) fn other_fields(
        &self,
        header: &str,
        tail: &str,
        rest_of_name: Option<&str>,
        options: &Options,
    ) -> Annotated<'_> {
        let header = header.strip_prefix(&self.frame.text[..self.frame.stamp_bytes]).unwrap_or(header);
        let has_no_other_time = self.frame.time.is_none() && self.json.is_empty();
        let (mut date_and_zone, mut own_time) = (Vec::new(), None);
        if let Some(found) = find(header) {
            if has_no_other_time || self.time(options).is_some_and(|time| time.plain() == found.text()) {
                // This is the record's time, so the words around it may be its date and its zone.
                date_and_zone = unused::date_and_zone(header, found);
            } else if !announces_other_time(&header[..found.span.start]) {
                // The record has another time. This one is kept to show whether the collector was late.
                own_time = Some(found.text());
            }
        }
        let words = date_and_zone
            .into_iter()
            .chain(unused::words(header, tail))
            .chain(rest_of_name.map(|words| (unused::REST_OF_NAME.to_owned(), words.to_owned())))
            .map(|(name, word)| (name, Datum::Text(word.into())));
        let all = self.named_values().chain(words).map(|(name, value)| (Datum::Text(name.into()), value));
        let (fields, unused): (Fields<'_>, Fields<'_>) =
            all.partition(|(name, _)| is_requested(&name.plain(), options));
        // `Locked 'job', lock will be held at most until 2025-03-04T02:10:00Z`
        let deadline = find(tail).map(|time| time.text());
        Annotated {
            fields,
            annotations: Some(Annotations { unused, deadline, own_time, ..Annotations::default() }),
        }
    }

    /// Returns a JSON line as a record. The framing supplies the container, and the time if the line has
    /// none.
    pub(super) fn to_record(&self) -> Annotated<'_> {
        let is_time_field = |name: &Datum<'_>| {
            let meaning = name.text().and_then(Meaning::of);
            meaning.is_some_and(|meaning| [Field::Time, Field::Start, Field::End].contains(&meaning.field))
        };
        let has_time = self.json.iter().any(|(name, _)| is_time_field(name));
        let time = self.frame.time.as_deref().filter(|_| !has_time).map(|time| ("time".into(), time.into()));
        let writer = self.frame.writer.as_deref().map(|writer| ("container_id".into(), writer.into()));
        let framing =
            self.frame.fields.iter().map(|(name, value)| (name.as_str().into(), value.as_str().into()));
        Annotated {
            fields: self.json.iter().cloned().chain(time).chain(writer).collect(),
            annotations: Some(Annotations { unused: framing.collect(), ..Annotations::default() }),
        }
    }

    /// Returns everything that the line says, which in JSON is more than its message.
    pub(super) fn content(&self) -> Cow<'_, str> {
        if self.json.is_empty() { Cow::Borrowed(&self.message) } else { flattened(&self.json).into() }
    }

    /// Returns `true` if the line may report that a lock changed hands. `is_known` accepts the names of
    /// locks.
    pub(super) fn suggests_operation(&self, is_known: impl Fn(&str) -> bool) -> bool {
        if self.json.is_empty() {
            suggests_operation(&self.message, || mentions(&self.message, &is_known))
        } else {
            record_suggests_operation(&self.json, is_known)
        }
    }

    /// Returns a number that grows with the time of the line. It counts seconds, except that a numeric
    /// timestamp keeps its own unit.
    pub(super) fn seconds(&self, options: &Options) -> Option<f64> {
        let time = self.time(options)?;
        let written = time.text().filter(|text| text.contains(':')).and_then(stamp);
        written.map(|(ns, _)| ns as f64 / 1e9).or_else(|| magnitude(&time))
    }
}

/// A detector for the end of daylight saving time in timestamps without a zone.
///
/// It follows every line, because the lock's own may be too far apart to show the change. A grant at `02:40`
/// and its release at `02:48` look 8 minutes apart, unless lines at `02:45` and then `02:13` lie between
/// them.
#[derive(Default)]
pub(super) struct LocalClock {
    previous_ns: Option<i64>,
    /// Whether some line had a time that is not a local one, which ends the search.
    has_zone: bool,
    /// The hour and the minute of the latest time, such as `09:41:`.
    minute: Option<String>,
}

impl LocalClock {
    /// Returns `false` if a line can be skipped, because the search has ended or the line is of the same minute.
    pub(super) fn may_have_moved(&self, frame: &Frame, options: &Options) -> bool {
        let time = frame.time.as_deref().filter(|_| frame.stamp_bytes == 0).unwrap_or(&frame.text);
        let is_same_minute = || self.minute.as_ref().is_some_and(|minute| time.contains(minute));
        !(self.has_zone || options.order.is_some() || is_same_minute())
    }

    /// Returns `true` if the time of a line has gone back as it does when daylight saving time ends.
    pub(super) fn goes_back(&mut self, line: &Line<'_>, options: &Options) -> bool {
        // With `--order`, the user has settled how the lines are ordered.
        if self.has_zone || options.order.is_some() {
            return false;
        }
        let Some(time) = line.time(options) else { return false };
        let Some((ns, _)) = parse_time(&time, options).filter(|(_, scale)| *scale != Scale::Absolute) else {
            self.has_zone = true;
            return false;
        };
        self.minute = Some(chrono::DateTime::from_timestamp_nanos(ns).format("%H:%M:").to_string());
        self.previous_ns.replace(ns).is_some_and(|previous_ns| repeats_an_hour(previous_ns, ns))
    }
}

/// Guesses the thread from the square brackets in a header.
fn thread(header: &str) -> Option<String> {
    // The first name that is not a level: `worker-1` in `[INFO] [worker-1]`.
    let mut names =
        pattern!(r"\[ *([A-Za-z][^\]]*?) *\]").captures_iter(header).filter_map(|found| found.get(1));
    // Otherwise a number, as log4net writes it: `12` in `INFO [12]`. A word before the bracket, as in
    // `app[12]`, rules it out.
    let number = || pattern!(r"(?:^|[ \]])\[ *([1-9][0-9]*) *\]").captures(header)?.get(1);
    names.find(|name| !is_level(name.as_str())).or_else(number).map(|thread| thread.as_str().to_owned())
}
