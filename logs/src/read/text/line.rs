//! What loggers write beside a message: the time, the process and the thread.

use std::borrow::Cow;
use std::collections::BTreeSet;

use regex::Captures;

use super::frame::Frame;
use super::{Fields, Reading, UNRELATED};
use crate::options::Field;
use crate::pattern::pattern;
use crate::read::datum::{Datum, flattened, lookup};
use crate::read::json;
use crate::read::meaning::{Meaning, Part};
use crate::read::phrase::{mentions, record_suggests_operation, suggests_operation};
use crate::read::time::{Scale, stamp};

/// The names under which JSON loggers write the message.
pub(in crate::read) const MESSAGE_KEYS: [&str; 5] = ["msg", "message", "log", "MESSAGE", "textPayload"];

fn find_time(text: &str) -> Option<Captures<'_>> {
    pattern!(
        r"(?:[0-9]+[-/.][0-9A-Za-z]+[-/.][0-9]+[T :]|[0-9]{2} [A-Z][a-z]{2} [0-9]{4} |[A-Z][a-z]{2} [ 0-9]?[0-9] |(?<klog>[IWEF])[0-9]{4} )?",
        r"[0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.,][0-9]+|:[0-9]{3})?(?: [AP]M)?",
        r"(?:Z| ?[+-][0-9]{2}(?::?[0-9]{2})?| ?(?:UTC|GMT)(?:[+-][0-9:]+)?",
        r"| (?:(?:[A-Z]|[ACEMW]E|A[CKW]|NZ|SA)[SD]T|[CEMW]ET|MSK|HKT|SGT|BRT|ICT|PHT|PKT|WIB)(?-u:\b)",
        r"| (?:Africa|America|Asia|Atlantic|Australia|Canada|Etc|Europe|Indian|Pacific|US)/[A-Za-z_/-]+)?",
        r"|^[0-9]{10,19}(?:\.[0-9]+)?|^(?<float>1\.[0-9]+e\+0?9)"
    )
    .captures(text)
}

const LEVELS: [&str; 7] = ["TRACE", "DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL"];

/// One line of a log, as text or as a JSON object.
pub(super) struct Line<'t> {
    pub(super) frame: &'t Frame,
    /// The whole line, or the message of an object.
    pub(super) message: Cow<'t, str>,
    pub(super) json: Fields<'t>,
}

impl<'t> Line<'t> {
    pub(super) fn of(frame: &'t Frame) -> Self {
        let rest = &frame.text[frame.stamp_bytes..];
        let json = rest
            .starts_with('{')
            .then(|| json::record(rest.as_bytes(), 1).ok())
            .flatten()
            .unwrap_or_default();
        let message = MESSAGE_KEYS.iter().find_map(|key| Some(lookup(&json, key)?.text()?.to_owned()));
        Line { frame, message: message.map_or(Cow::Borrowed(&frame.text), Cow::Owned), json }
    }

    /// Returns the most complete of the line's timestamps, and of equal ones the program's own.
    pub(super) fn time(&self) -> Option<Datum<'_>> {
        let is_time =
            |name: &Datum<'_>| name.text().and_then(Meaning::of).is_some_and(|it| it.field == Field::Time);
        let own = self.json.iter().find(|it| is_time(&it.0)).map(|it| it.1.clone()).or_else(|| {
            let text = &self.frame.text[self.frame.stamp_bytes..];
            let first = find_time(text).filter(|it| it.get_match().start() <= 1);
            // In logfmt, other times may come before the one under its key.
            let key = || pattern!(r#"(?:^| )(?:time|ts|timestamp)="?"#).find(text);
            let found = first.or_else(|| find_time(&text[key().map_or(0, |it| it.end())..]))?;
            // zap's console encoder writes seconds with an exponent.
            if let Some(seconds) = found.name("float").and_then(|it| it.as_str().parse::<f64>().ok()) {
                return Some(Datum::Text(format!("{seconds:.6}").into()));
            }
            let time = found.get(0)?;
            // A later one belongs to the message, such as the end of a lease.
            let is_header = self.frame.time.is_none() || time.start() <= 1;
            is_header.then(|| time.as_str()[found.name("klog").map_or(0, |it| it.len())..].into())
        });
        let rank = |time: &Datum<'_>| match time.text().filter(|it| it.contains(':')).map(stamp) {
            None | Some(Some((_, Scale::Absolute))) => 0,
            Some(Some((_, Scale::Local))) => 1,
            Some(Some((_, Scale::Yearless))) => 2,
            Some(Some(_)) => 3,
            Some(None) => 4,
        };
        own.into_iter().chain(self.frame.time.as_deref().map(Datum::from)).min_by_key(rank)
    }

    /// Returns the container, process and thread that wrote the line. `header` is the text before its message.
    pub(super) fn writer<'l>(&'l self, header: &'l str) -> Fields<'l> {
        let mut fields: Fields<'l> =
            self.frame.writer.iter().map(|it| ("container".into(), it.as_str().into())).collect();
        let is_part = |name: &str| Part::of(name).is_some() || ["kubernetes", "k8s"].contains(&name);
        fields.extend(self.json.iter().filter(|it| it.0.text().is_some_and(is_part)).cloned());
        // The headers of klog and of Spring Boot.
        let known =
            pattern!(r"[IWEF][0-9]{4} [0-9:.]+ +([0-9]+) | ([0-9]+) --- (?:\[[^\]]*\] )?\[ *([^\]]+)\]");
        let (pid, thread) = match known.captures(header) {
            Some(found) => (found.get(1).or(found.get(2)), found.get(3)),
            None => (
                None,
                pattern!(r"\[ *([A-Za-z][^\]]*?) *\]")
                    .captures_iter(header)
                    .filter_map(|it| it.get(1))
                    .find(|it| !LEVELS.contains(&it.as_str())),
            ),
        };
        let found = [("pid", pid), ("thread", thread)].into_iter();
        fields.extend(found.filter_map(|(name, it)| Some((name.into(), it?.as_str().into()))));
        fields
    }

    /// Returns all fields of a JSON line, and those of its framing that it lacks.
    pub(super) fn whole(&self) -> Fields<'_> {
        let means = |name: &Datum<'_>, fields: &[Field]| {
            name.text().and_then(Meaning::of).is_some_and(|it| fields.contains(&it.field))
        };
        let has_time = self.json.iter().any(|it| means(&it.0, &[Field::Time, Field::Start, Field::End]));
        let time = self.frame.time.as_deref().filter(|_| !has_time).map(|it| ("time".into(), it.into()));
        let writer = self.frame.writer.as_deref().map(|it| ("container_id".into(), it.into()));
        self.json.iter().cloned().chain(time).chain(writer).collect()
    }

    /// Returns everything that the line says, which in JSON is more than its message.
    pub(super) fn content(&self) -> Cow<'_, str> {
        if self.json.is_empty() { Cow::Borrowed(&self.message) } else { flattened(&self.json).into() }
    }

    /// Returns `true` if the line may report that a lock changed hands.
    pub(super) fn suggests_operation(&self, is_known: impl Fn(&str) -> bool) -> bool {
        if self.json.is_empty() {
            suggests_operation(&self.message, || mentions(&self.message, &is_known))
        } else {
            record_suggests_operation(&self.json, is_known)
        }
    }

    /// Classifies a line that no reader has matched. `locks` are names of locks in other lines.
    pub(super) fn unmatched(&self, locks: &BTreeSet<String>) -> Reading<'_> {
        if self.suggests_operation(|name| locks.contains(name)) {
            Reading::Unread
        } else {
            Reading::Ignored(UNRELATED)
        }
    }
}
