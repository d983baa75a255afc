//! Turns a line of text into a record with the user's `--pattern`s: regular expressions whose named groups
//! are fields.
//!
//! ```text
//! pattern  (?<acquire>Obtained) lock (?<lock>\S+)
//! line     2026-03-02T09:00:00Z INFO [worker-1] Obtained lock invoices
//! record   f=acquire lock=invoices thread=worker-1 time=2026-03-02T09:00:00Z type=ok
//! ```
//!
//! `line` supplies the time and the writer unless a group captures them, and `unmatched` classifies the lines
//! that no pattern matches. The other rules here keep a loose pattern from hiding or inventing a double
//! holder. It may match a refusal, cut the name of a lock short, or read only one of two operations on a
//! line.

use std::collections::BTreeMap;

use fencepost_input::pattern::pattern;
use regex::{Captures, Regex};

use super::frame::Frame;
use super::line::Line;
use super::request::is_request;
use super::unmatched::{Client, Unmatched, is_in_name};
use super::{Annotated, Fields, LOCKS_MAX, Locks, Reading, is_positional, unused};
use crate::assumptions::{Assumptions, quoted};
use crate::error::{Error, Result};
use crate::options::{Field, Options};
use crate::read::datum::{Datum, summary};
use crate::read::meaning::{Meaning, Part, is_known, is_requested};
use crate::read::phrase::{is_denied, suggests_operation};

/// A group whose name gives the value of a field, whatever text it matches.
struct Marker {
    group: &'static str,
    field: &'static str,
    value: &'static str,
}

const MARKERS: [Marker; 7] = [
    Marker { group: "acquire", field: "f", value: "acquire" },
    Marker { group: "renew", field: "f", value: "renew" },
    Marker { group: "release", field: "f", value: "release" },
    Marker { group: "invoke", field: "type", value: "invoke" },
    Marker { group: "ok", field: "type", value: "ok" },
    Marker { group: "fail", field: "type", value: "fail" },
    Marker { group: "info", field: "type", value: "info" },
];
/// The group with which the user declares that a line only looks like an operation.
const IGNORE: &str = "ignore";

/// The compiled patterns, in the order in which they are tried.
pub(super) struct Patterns {
    regexes: Vec<Regex>,
    /// Whether one has `^` or `$`, and so can match a message without matching the line around it.
    has_anchor: bool,
}

/// The match of a pattern in a line.
struct Matched<'l> {
    regex: &'l Regex,
    /// The text that was searched: the message, or the whole line.
    text: &'l str,
    captures: Captures<'l>,
}

/// The state that is carried from line to line while one file is read.
pub(super) struct FileState<'s> {
    /// The locks of all files, from an earlier pass.
    locks: &'s Locks,
    pub(super) unmatched: Unmatched,
    /// For each captured lock name, the part of its word that the pattern left out at its first appearance:
    /// `-1` if `job` was captured from `job-1`. Usually empty.
    name_endings: BTreeMap<String, String>,
}

impl<'s> FileState<'s> {
    pub(super) fn new(locks: &'s Locks) -> Self {
        FileState { locks, unmatched: Unmatched::default(), name_endings: BTreeMap::new() }
    }

    /// Finds a renewal of a known lock by a known client, in a line that no pattern matches. Few users write
    /// a pattern for renewals, and yet one may be all that the log shows of a second holder.
    fn find_renewal<'l>(&self, line: &'l Line<'_>) -> Option<Matched<'l>> {
        // `Renewed lock orders`, `extended the lease 'jobs/mail'`
        let regex = pattern!(
            r"(?i)(?<renew>renewed|extended|refreshed)\W+(?:the )?(?:lock|lease)\W+(?<lock>[A-Za-z0-9_/.:-]*[A-Za-z0-9_])"
        );
        let text = &*line.message;
        let captures = regex.captures(text).filter(|captures| self.locks.contains(&captures["lock"]))?;
        let writer = summary(&line.writer(&text[..captures.get_match().start()]));
        self.unmatched.writers.contains(&writer).then_some(Matched { regex, text, captures })
    }

    /// Fails if a pattern makes one lock of two by stopping within their names, as `\w+` does in `job-1` and
    /// `job-2`. A release of one would end a hold of the other.
    fn require_whole_name(&mut self, text: &str, captures: &Captures<'_>) -> Result<(), String> {
        // A pattern that goes on after the group has stated where the name ends.
        let Some(lock) = captures.name("lock").filter(|lock| lock.end() == captures.get_match().end()) else {
            return Ok(());
        };
        let (before, after) = (&text[..lock.start()], &text[lock.end()..]);
        let opening_quote = ['"', '\''].into_iter().find(|quote| before.ends_with(*quote));
        let ending = match opening_quote.and_then(|quote| after.split_once(quote)) {
            // A quoted name runs to its closing quote: ` 17` in `lock 'order 17'`.
            Some((rest_of_quotation, _)) => rest_of_quotation,
            // Any other runs to the end of its word: `-1`, `#2`, `:2` or `[2]`, but not a full stop after it.
            None => pattern!(r"^(?:[/.:#@-]?[A-Za-z0-9_]|[\[(][0-9]+[\])])*")
                .find(after)
                .map_or("", |rest_of_word| rest_of_word.as_str()),
        };
        let name = lock.as_str();
        match self.name_endings.get(name) {
            Some(first) if first != ending => Err(format!(
                "the pattern reads both {} and {} as the lock {}; capture the whole name, as in (?<lock>\\S+), or \
                 match the rest after the group if it is no part of the name",
                quoted(&format!("{name}{first}")),
                quoted(&format!("{name}{ending}")),
                quoted(name),
            )),
            None if self.name_endings.len() < LOCKS_MAX => {
                self.name_endings.insert(name.to_owned(), ending.to_owned());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Returns `true` if the text after a match names a second lock, as in
    /// `Obtained lock orders and invoices`.
    fn lists_another_lock(&self, after: &str) -> bool {
        let next = pattern!(r"^(?: and|,| &) ([A-Za-z0-9_/.:-]*[A-Za-z0-9_])").captures(after);
        next.is_some_and(|captures| self.locks.contains(&captures[1]))
    }
}

impl Patterns {
    /// Compiles the patterns. Fails if one has no named group, or a group that nothing would read.
    pub(super) fn new(options: &Options) -> Result<Self> {
        let compile = |pattern: &String| {
            let regex = Regex::new(pattern).map_err(|error| Error::new(format!("--pattern: {error}")))?;
            let is_valid = |name: &&str| {
                *name == IGNORE
                    || MARKERS.iter().any(|marker| marker.group == *name)
                    || is_known(name, options)
            };
            let problem = match regex.capture_names().flatten().find(|name| !is_valid(name)) {
                Some(name) => format!("the group `{name}` has no meaning"),
                None if regex.capture_names().flatten().count() == 0 => "it has no named group".to_owned(),
                None => return Ok(regex),
            };
            Err(Error::new(format!(
                "--pattern: {problem}; write groups as (?<lock>\\S+), and name them time, host, pid, thread, owner, lock, \
                 token, ttl or held for a field, acquire, renew or release for the operation, fail for a refusal, or ignore"
            )))
        };
        let has_anchor = |pattern: &String| {
            regex_syntax::parse(pattern).is_ok_and(|syntax| syntax.properties().look_set().contains_anchor())
        };
        Ok(Patterns {
            regexes: options.patterns.iter().map(compile).collect::<Result<_>>()?,
            has_anchor: options.patterns.iter().any(has_anchor),
        })
    }

    /// Returns `false` if no pattern matches a line. It does not parse the line's JSON.
    pub(super) fn may_match(&self, frame: &Frame) -> bool {
        let unstamped = &frame.text[frame.stamp_bytes..];
        // Without an escape, the message of an object is a part of its text.
        let hides_message = unstamped.starts_with('{') && (self.has_anchor || unstamped.contains('\\'));
        let texts = [Some(&*frame.text), self.has_anchor.then_some(unstamped), frame.raw.as_deref()];
        hides_message
            || texts.into_iter().flatten().any(|text| self.regexes.iter().any(|regex| regex.is_match(text)))
    }

    /// Finds the first pattern that matches a line.
    ///
    /// The user may have written it for the message or for what the file shows. Each pattern is therefore
    /// tried on the message, and then on the whole line without a collector's timestamp, with it, and with
    /// its framing.
    fn find<'l>(&'l self, line: &'l Line<'_>) -> Option<Matched<'l>> {
        let (message, whole) = (&*line.message, &*line.frame.text);
        // A text of the message's length is the message, and need not be searched again.
        let other_texts = [Some(&whole[line.frame.stamp_bytes..]), Some(whole), line.frame.raw.as_deref()]
            .map(|text| text.filter(|text| text.len() != message.len()));
        for regex in &self.regexes {
            for text in std::iter::once(message).chain(other_texts.into_iter().flatten()) {
                if let Some(captures) = regex.captures(text) {
                    return Some(Matched { regex, text, captures });
                }
            }
        }
        None
    }

    /// Returns `true` if a line is an operation.
    pub(super) fn matches(&self, line: &Line<'_>) -> bool {
        self.find(line).is_some_and(|matched| matched.captures.name(IGNORE).is_none())
    }

    /// Returns the lock of a line that is an operation, from a group or else from a JSON field.
    pub(super) fn lock(&self, line: &Line<'_>) -> Option<String> {
        let matched = self.find(line).filter(|matched| matched.captures.name(IGNORE).is_none())?;
        let fields = captured_fields(matched.regex, &matched.captures);
        let (_, lock) =
            fields.iter().chain(&line.json).find(|(name, _)| field_of(name) == Some(Field::Lock))?;
        Some(lock.plain().into_owned())
    }

    /// Reads the line of this number. Fails if the pattern has cut the name of its lock short.
    pub(super) fn read<'l>(
        &'l self,
        number: u64,
        line: &'l Line<'_>,
        options: &Options,
        state: &mut FileState<'_>,
        remarks: &mut Assumptions,
    ) -> Result<Reading<'l>, String> {
        let Some(Matched { regex, text, captures }) = self.find(line).or_else(|| state.find_renewal(line))
        else {
            return Ok(state.unmatched.read(number, line, state.locks, options, remarks));
        };
        if captures.name(IGNORE).is_some() {
            return Ok(Reading::Ignored("matching `ignore`"));
        }
        let mut fields = captured_fields(regex, &captures);
        let whole_match = captures.get_match();
        let (before_match, after_match) = (&text[..whole_match.start()], &text[whole_match.end()..]);
        let verb = ["acquire", "renew", "release"]
            .iter()
            .find_map(|group| captures.name(group))
            .unwrap_or(whole_match);
        let (before_verb, after_verb) = (&text[..verb.start()], &text[verb.end()..]);

        // Keep the words that no group has captured. If the pattern has matched a whole JSON line, those are
        // its fields, which are kept anyway.
        let is_plain_text = line.json.is_empty() || text.len() == line.message.len();
        let (header, tail) = if is_plain_text { (before_verb, after_verb) } else { ("", "") };
        let rest_of_name = rest_of_name(text, &captures);
        let Annotated { fields: requested_fields, mut annotations } =
            line.other_fields(header, tail, rest_of_name, options);
        if let Some(annotations) = &mut annotations {
            // A captured word, such as the owner, must not also be suggested as the name of the lock.
            annotations.unused.retain(|(name, word)| {
                !(is_positional(&name.plain()) && is_captured(&word.plain(), regex, &fields))
            });
            // `SELECT pg_advisory_lock(7)` is logged before the grant, unless the user says otherwise with
            // `(?<ok>)`.
            let has_outcome = has_field(&fields, Field::Type) || options.maps(Field::Type);
            annotations.is_request =
                !has_outcome && captures.name("acquire").is_some_and(|verb| is_request(text, verb.range()));
        }

        // Add the fields that the groups lack. A group that captures the client overrides what the header
        // suggests, but not the container.
        let names = client_names(regex, text, &captures);
        let writer = line.writer(if names.is_empty() { before_match } else { "" });
        let client = Client { writer: summary(&writer), names };
        let is_useful = |name: &Datum<'_>| match field_of(name) {
            Some(field @ (Field::Lock | Field::Owner | Field::Token | Field::Ttl)) => {
                !has_field(&fields, field)
            }
            _ => is_requested(&name.plain(), options),
        };
        let json_fields = line.json.iter().filter(|(name, _)| is_useful(name)).cloned();
        let extra: Fields<'_> = json_fields.chain(writer).chain(requested_fields).collect();
        for (name, value) in extra {
            if !fields.iter().any(|(known, _)| *known == name) {
                fields.push((name, value));
            }
        }
        // `--field start=time` refers to the column that is added here, so it does not replace it.
        let is_mapped_elsewhere = |field| options.maps(field) && !is_requested("time", options);
        let has_time = [Field::Time, Field::Start, Field::End]
            .into_iter()
            .any(|field| has_field(&fields, field) || is_mapped_elsewhere(field));
        if !has_time {
            fields.extend(line.time(options).map(|time| ("time".into(), time)));
        }
        if !has_field(&fields, Field::Type) && !options.maps(Field::Type) {
            // A pattern for `acquired lock x` also matches `not acquired lock x` and
            // `acquired lock x: false`.
            let is_denied = is_denied(before_verb, after_verb) || rest_of_name == Some("false");
            fields.push(("type".into(), if is_denied { "fail" } else { "ok" }.into()));
        }

        let lock =
            fields.iter().find(|(name, _)| field_of(name) == Some(Field::Lock)).map(|(_, lock)| lock.plain());
        state.unmatched.observe_operation(
            &lock.unwrap_or_default(),
            client,
            &fields,
            || line.seconds(options),
            remarks,
        );

        // Only one operation is read from a line, so a second one is a gap: `Dropped lock x Obtained lock y`.
        if self.has_operation(before_match)
            || self.has_operation(after_match)
            || state.lists_another_lock(after_match)
        {
            return Ok(Reading::Partial(Annotated { fields, annotations }));
        }
        state.require_whole_name(text, &captures)?;
        Ok(Reading::Records(vec![Annotated { fields, annotations }]))
    }

    /// Returns `true` if a pattern matches a part of `text` that is worded like a lock operation.
    fn has_operation(&self, text: &str) -> bool {
        self.regexes.iter().filter_map(|regex| regex.captures(text)).any(|captures| {
            captures.name(IGNORE).is_none() && suggests_operation(captures.get_match().as_str(), || true)
        })
    }
}

/// Returns the field that the name of a group or a JSON key stands for.
fn field_of(name: &Datum<'_>) -> Option<Field> {
    name.text().and_then(Meaning::of).map(|meaning| meaning.field)
}

fn has_field(fields: &Fields<'_>, field: Field) -> bool {
    fields.iter().any(|(name, _)| field_of(name) == Some(field))
}

/// Returns the whole words in which groups have captured the client, as `worker-7` for `worker-(?<pid>\d+)`.
/// `unmatched` recognises the client's other lines by them.
fn client_names(regex: &Regex, text: &str, captures: &Captures<'_>) -> Vec<String> {
    let names_client =
        |name: &&str| Part::of(name).is_some() || field_of(&(*name).into()) == Some(Field::Owner);
    let groups = regex.capture_names().flatten().filter(names_client).filter_map(|name| captures.name(name));
    let whole_word = |group: regex::Match<'_>| {
        let start = text[..group.start()].trim_end_matches(is_in_name).len();
        let end = text.len() - text[group.end()..].trim_start_matches(is_in_name).len();
        text[start..end].to_owned()
    };
    groups.map(whole_word).collect()
}

/// Returns `true` if a group has captured a word, or all of it but a prefix that the pattern spells out, as
/// `worker-(?<owner>\S+)` does with `worker-a`.
fn is_captured(word: &str, regex: &Regex, captured: &Fields<'_>) -> bool {
    let mut captured_words = captured.iter().filter_map(|(_, value)| value.text()).flat_map(unused::split);
    captured_words.any(|part| {
        word.strip_suffix(part).is_some_and(|prefix| regex.as_str().contains(&format!("{prefix}(?")))
    })
}

/// Returns the words after a match that may belong to the name of the lock.
///
/// From `Obtained lock order 17 after 3 ms`, `(?<lock>\S+)` captures only `order`, and this returns `17`.
/// Without it, the holds of `order 17` and `order 18` would seem to overlap.
fn rest_of_name<'l>(text: &'l str, captures: &Captures<'_>) -> Option<&'l str> {
    let end = captures.get_match().end();
    let rest = &text[end..];
    // The name ends where details begin: `, retrying`, ` (req-1)`, ` request=1` or ` by worker-a`.
    let details = pattern!(
        r"[,;]| [(\[{-]| [^ =]*=| (?:after|as|at|by|from|held|in|on|to|token|ttl|until|with|within) "
    )
    .find(rest);
    let rest = rest[..details.map_or(rest.len(), |details| details.start())].trim_matches([' ', '.', ':']);
    // A pattern that goes on after the group has stated where the name ends.
    let name_may_continue = captures.name("lock").is_none_or(|lock| lock.end() == end);
    (name_may_continue && !rest.is_empty()).then_some(rest)
}

/// Returns a field for each named group that took part in the match.
fn captured_fields<'l>(regex: &'l Regex, captures: &Captures<'l>) -> Fields<'l> {
    let field = |group: &'l str| {
        let text = captures.name(group)?.as_str();
        Some(match MARKERS.iter().find(|marker| marker.group == group) {
            Some(marker) => (marker.field.into(), marker.value.into()),
            None => (group.into(), text.into()),
        })
    };
    regex.capture_names().flatten().filter_map(field).collect()
}
