//! Builds the error for a text in no known format: one of its lines, and patterns to start from.
//!
//! For `09:00:00 [a] Acquired lock orders`, it suggests
//! `\b(?<acquire>Acquired)\W+lock\W+(?<lock>[\w/.:-]*\w)`. Users paste the suggestion, so it captures a word
//! as the lock only if the message marks it as a name.

use fencepost_input::pattern::pattern;
use fencepost_input::source::Source;
use regex::Match;

use super::frame::unwrap;
use super::line::Line;
use crate::assumptions::{Assumptions, quoted};
use crate::error::Error;
use crate::read::phrase::suggests_operation;
use crate::read::{CONTINUE, STOP};

const GRANTS: [&str; 6] = ["acquired", "obtained", "locked", "granted", "got", "took"];
const RELEASES: [&str; 7] = ["releasing", "unlocking", "released", "unlocked", "freed", "dropped", "release"];
const LOCK_NOUNS: [&str; 3] = ["lock", "lease", "mutex"];
/// Words between a verb and the name of the lock.
const FILLERS: [&str; 9] = ["lock", "lease", "mutex", "the", "a", "on", "for", "distributed", "name"];
/// Words that are no name, and that may follow one.
const OTHER_WORDS: [&str; 20] = [
    "after",
    "again",
    "at",
    "by",
    "from",
    "in",
    "is",
    "not",
    "now",
    "ok",
    "on",
    "for",
    "successfully",
    "to",
    "until",
    "was",
    "with",
    "within",
    "as",
    "and",
];

/// A line of the log that the error may quote.
struct Sample {
    number: u64,
    message: String,
}

/// The first line that looks like a grant, or like a release, and a pattern that reads it.
struct Example {
    line: Sample,
    pattern: String,
}

/// Returns an error that states `problem`, and suggests patterns for the first grant and release in `source`.
pub(super) fn error(problem: &str, source: &Source<'_>) -> Error {
    let mut first_line: Option<Sample> = None;
    // Those of a grant and of a release.
    let mut examples: [Option<Example>; 2] = [None, None];
    let scan = source.open().map_err(Error::from).and_then(|input| {
        unwrap(input, &mut Assumptions::default(), &mut |number, frame| {
            let message = Line::of(frame).message;
            let sample = || Sample { number, message: message.to_string() };
            first_line.get_or_insert_with(sample);
            if suggests_operation(&message, || true) {
                let kinds = [("acquire", &GRANTS[..]), ("release", &RELEASES)];
                for (example, (group, verbs)) in examples.iter_mut().zip(kinds) {
                    if example.is_none() {
                        *example = pattern(&message, group, verbs)
                            .map(|pattern| Example { line: sample(), pattern });
                    }
                }
            }
            if examples.iter().all(Option::is_some) { STOP } else { CONTINUE }
        })
    });
    if let Err(error) = scan {
        return error;
    }
    let shown = examples.iter().flatten().map(|example| &example.line).next().or(first_line.as_ref());
    let (number, text) = shown.map_or((1, String::new()), |line| (line.number, quoted(&line.message)));
    // `09:00:00.123 [0 10.0.0.1:4000] "SET" …`
    let is_monitor = |line: &Sample| pattern!(r#"^[0-9:.]+ \[[0-9]+ [^ ]+\] "\w+""#).is_match(&line.message);
    if first_line.as_ref().is_some_and(is_monitor) {
        return Error::new(format!(
            "this looks like Redis MONITOR output, but its times are not in seconds\n\
             since 1970. Line {number} is:\n  {text}\n\
             Record it with redis-cli monitor."
        ));
    }
    let defaults = [r"(?<acquire>acquired) lock (?<lock>\S+)", r"(?<release>released) lock (?<lock>\S+)"];
    let patterns = examples
        .iter()
        .zip(defaults)
        .map(|(example, default)| example.as_ref().map_or(default, |example| &example.pattern));
    let mut flags: String = patterns.map(|pattern| format!("\n  --pattern '{pattern}'")).collect();
    if examples.iter().flatten().any(|example| !example.pattern.contains("<lock>")) {
        flags += "\nIf there are several locks, also capture their names with (?<lock>…).";
    }
    Error::new(format!(
        "{problem}. Line {number} is:\n  {text}\nName columns with --field time=COLUMN,…, or read text with patterns such as:{flags}"
    ))
}

/// Builds a pattern from a message's verb and, if the message marks one as such, the name of the lock.
/// Returns `None` if the message has none of `verbs`.
fn pattern(message: &str, group: &str, verbs: &[&str]) -> Option<String> {
    // Anything but a letter is left to a character class, so that no text of the log can end the shell's
    // quotes.
    const NAME: &str = r"(?<lock>[\w/.:-]*\w)";
    let words: Vec<Match<'_>> = pattern!(r"\w(?:[\w/.:-]*\w)?").find_iter(message).collect();
    let is_among = |list: &[&str], index: usize| {
        words.get(index).is_some_and(|word| list.contains(&&*word.as_str().to_lowercase()))
    };
    let verb = (0..words.len()).find(|index| is_among(verbs, *index))?;
    let marker = format!(r"\b(?<{group}>{})", words[verb].as_str());
    // The name precedes the verb in `Lock orders acquired`, but not in `Lock successfully acquired`.
    if verb >= 2 && is_among(&LOCK_NOUNS, verb - 2) && !is_among(&OTHER_WORDS, verb - 1) {
        return Some(format!(r"{}\W+{NAME}\W+{marker}", words[verb - 2].as_str()));
    }
    let name = (verb + 1..).find(|index| !is_among(&FILLERS, *index))?;
    let phrase = words[verb + 1..name]
        .iter()
        .fold(marker, |phrase, filler| format!(r"{phrase}\W+{}", filler.as_str()));
    // The name has a key in `Acquired lock; RedisLock [lockKey=jobs:mail]`.
    let key = pattern!(r#"(?i)\b((?:lock|mutex|lease)_?(?:key|name|id)?|key|resource)=["']?\w"#);
    if let Some(found) = key.captures(&message[words[verb].end()..]) {
        let marker = format!(r"\b(?<{group}>{})", words[verb].as_str());
        return Some(format!(r"{marker}\b.*?\b{}=\W?{NAME}", &found[1]));
    }
    // Otherwise the first word after the fillers may be the name: it is in `Acquired lock 'orders' quickly`
    // and in `Acquired lock orders in 3 ms`, but not in `Acquired lock successfully` or
    // `Acquired lock owner=7`.
    let is_name = words.get(name).is_some_and(|word| {
        let (before, after) = (&message[words[name - 1].end()..word.start()], &message[word.end()..]);
        let is_quoted = before.ends_with(['\'', '"', '[', '`']) && after.starts_with(['\'', '"', ']', '`']);
        // In `lock for job mail`, the first word is only the kind of the name.
        let ends_phrase = !after.starts_with([' ', '='])
            || name + 1 == words.len()
            || is_among(&OTHER_WORDS, name + 1)
            || after.starts_with(" (");
        let is_plain =
            [" ", ": "].contains(&before) && !after.starts_with('=') && !word.as_str().ends_with("fully");
        is_quoted || (is_plain && ends_phrase && !is_among(&OTHER_WORDS, name))
    });
    Some(if is_name { format!(r"{phrase}\W+{NAME}") } else { phrase })
}
