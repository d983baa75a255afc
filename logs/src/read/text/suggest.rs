//! The error for a text in no known format: one of its lines, and a pattern to start from.

use regex::Match;

use super::frame::unwrap;
use super::line::Line;
use crate::assumptions::{Assumptions, quoted};
use crate::error::Error;
use crate::pattern::pattern;
use crate::read::phrase::suggests_operation;
use crate::read::source::Source;
use crate::read::{CONTINUE, STOP};

const GRANTS: [&str; 6] = ["acquired", "obtained", "locked", "granted", "got", "took"];
const RELEASES: [&str; 7] = ["releasing", "unlocking", "released", "unlocked", "freed", "dropped", "release"];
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

pub(super) fn error(problem: &str, source: &Source<'_>) -> Error {
    let (mut first, mut examples) = (None, [None, None]);
    let scan = source.open().map_err(Error::from).and_then(|input| {
        unwrap(input, &mut Assumptions::default(), &mut |number, frame| {
            let message = Line::of(frame).message;
            first.get_or_insert_with(|| (number, message.to_string()));
            if suggests_operation(&message, || true) {
                let kinds = [("acquire", &GRANTS[..]), ("release", &RELEASES)];
                for (example, (group, verbs)) in examples.iter_mut().zip(kinds).filter(|it| it.0.is_none()) {
                    *example = pattern(&message, group, verbs).map(|it| (number, message.to_string(), it));
                }
            }
            if examples.iter().all(Option::is_some) { STOP } else { CONTINUE }
        })
    });
    if let Err(error) = scan {
        return error;
    }
    let shown =
        examples.iter().flatten().map(|it| (it.0, &it.1)).next().or(first.as_ref().map(|it| (it.0, &it.1)));
    let (number, text) = shown.map_or((1, String::new()), |(number, text)| (number, quoted(text)));
    if first.as_ref().is_some_and(|it| pattern!(r#"^[0-9:.]+ \[[0-9]+ [^ ]+\] "\w+""#).is_match(&it.1)) {
        return Error::new(format!(
            "this looks like Redis MONITOR output, but its times are not in seconds\n\
             since 1970. Line {number} is:\n  {text}\n\
             Record it with redis-cli monitor."
        ));
    }
    let defaults = [r"(?<acquire>acquired) lock (?<lock>\S+)", r"(?<release>released) lock (?<lock>\S+)"];
    let patterns =
        examples.iter().zip(defaults).map(|(found, default)| found.as_ref().map_or(default, |it| &it.2));
    let mut flags: String = patterns.map(|it| format!("\n  --pattern '{it}'")).collect();
    if examples.iter().flatten().any(|it| !it.2.contains("<lock>")) {
        flags += "\nIf there are several locks, also capture their names with (?<lock>…).";
    }
    Error::new(format!(
        "{problem}. Line {number} is:\n  {text}\nName columns with --field time=COLUMN,…, or read text with patterns such as:{flags}"
    ))
}

/// Builds a pattern from a message's verb and, if the message marks one as such, the name of the lock.
fn pattern(message: &str, group: &str, verbs: &[&str]) -> Option<String> {
    // Anything but a letter is left to a character class, so that no text of the log can end the shell's quotes.
    const NAME: &str = r"(?<lock>[\w/.:-]*\w)";
    let words: Vec<Match<'_>> = pattern!(r"\w(?:[\w/.:-]*\w)?").find_iter(message).collect();
    let is = |list: &[&str], index: usize| {
        words.get(index).is_some_and(|it| list.contains(&&*it.as_str().to_lowercase()))
    };
    let verb = (0..words.len()).find(|it| is(verbs, *it))?;
    let marker = format!(r"\b(?<{group}>{})", words[verb].as_str());
    if verb >= 2 && is(&FILLERS[..3], verb - 2) && !is(&OTHER_WORDS, verb - 1) {
        return Some(format!(r"{}\W+{NAME}\W+{marker}", words[verb - 2].as_str()));
    }
    let name = (verb + 1..).find(|it| !is(&FILLERS, *it))?;
    let phrase = words[verb + 1..name].iter().fold(marker, |all, it| format!(r"{all}\W+{}", it.as_str()));
    let key = pattern!(r#"(?i)\b((?:lock|mutex|lease)_?(?:key|name|id)?|key|resource)=["']?\w"#);
    if let Some(found) = key.captures(&message[words[verb].end()..]) {
        let marker = format!(r"\b(?<{group}>{})", words[verb].as_str());
        return Some(format!(r"{marker}\b.*?\b{}=\W?{NAME}", &found[1]));
    }
    let is_name = words.get(name).is_some_and(|word| {
        let (before, after) = (&message[words[name - 1].end()..word.start()], &message[word.end()..]);
        let is_quoted = before.ends_with(['\'', '"', '[', '`']) && after.starts_with(['\'', '"', ']', '`']);
        // In `lock for job mail`, the first word is only the kind of the name.
        let ends_phrase = !after.starts_with([' ', '='])
            || name + 1 == words.len()
            || is(&OTHER_WORDS, name + 1)
            || after.starts_with(" (");
        let is_plain =
            [" ", ": "].contains(&before) && !after.starts_with('=') && !word.as_str().ends_with("fully");
        is_quoted || (is_plain && ends_phrase && !is(&OTHER_WORDS, name))
    });
    Some(if is_name { format!(r"{phrase}\W+{NAME}") } else { phrase })
}
