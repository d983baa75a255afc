//! Names the words around an operation, so that they can be compared between lines and selected with
//! `--field`.
//!
//! If the operation in `09:00:00 red [t1] Obtained lock x pod=a` is `Obtained`, the words are `word1=red`,
//! `word2=t1`, `after1=lock`, `after2=x` and `pod=a`. `line` attaches them to the record, and `unmapped`
//! examines them.

use fencepost_input::pattern::pattern;

use crate::read::meaning::is_level;
use crate::read::stamp::find::{Found, find, is_zone, may_be_date};

/// Number of words on each side of an operation that are named. It bounds the work for a long line.
const WORDS_MAX: usize = 32;

/// The name of the words that may continue the name of the lock.
pub(crate) const REST_OF_NAME: &str = "rest";

/// Returns `true` for the name of a word that stands before the message.
pub(crate) fn is_header_word(name: &str) -> bool {
    name.strip_prefix("word").is_some_and(|position| position.parse::<u8>().is_ok())
}

/// Returns `true` for the name of a word that has no key, and is known only by its position.
pub(crate) fn is_positional(name: &str) -> bool {
    is_header_word(name) || name.strip_prefix("after").is_some_and(|position| position.parse::<u8>().is_ok())
}

/// Replaces each timestamp with a space.
pub(super) fn without_times(mut text: &str) -> String {
    let mut rest = String::new();
    while let Some(Found { span, .. }) = find(text) {
        rest.extend([&text[..span.start], " "]);
        text = &text[span.end..];
    }
    rest + text
}

/// Splits a text into words, at spaces, brackets, quotes and separators.
pub(super) fn split(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    let words = text.split(|c: char| {
        c.is_whitespace()
            || matches!(c, '[' | ']' | '(' | ')' | '{' | '}' | '<' | '>' | '|' | ',' | ';' | '"' | '\'')
    });
    words.map(|word| word.trim_end_matches([':', '.'])).filter(|word| word.contains(char::is_alphanumeric))
}

/// Lists what may be the `date` and the `zone` of a time in a header, even in a layout that `stamp` cannot
/// read: `04/03/2025` and `CAT` in `04/03/2025 10:00:00 CAT INFO`.
pub(super) fn date_and_zone(header: &str, Found { span, date, zone, .. }: Found) -> Vec<(String, String)> {
    let date_after = || split(&header[span.end..]).next().filter(|word| may_be_date(word)).map(str::to_owned);
    let date = date.or_else(|| unread_date(&header[..span.start])).or_else(date_after);
    let zone = zone.or_else(|| unread_zone(&header[span.end..]));
    [("date", date), ("zone", zone)]
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect()
}

/// Lists the words before and after an operation. One such as `pod=a` has its own name, and the others are
/// `word1`, `word2`, … before it and `after1`, … after it.
pub(super) fn words(header: &str, tail: &str) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for (prefix, text) in [("word", header), ("after", tail)] {
        // Without its opening quote, `pod="a"` stays one word.
        let (text, mut position) = (without_times(text).replace("=\"", "="), 0);
        for word in split(&text).take(WORDS_MAX) {
            if let Some((name, value)) = word.split_once('=') {
                all.push((name.to_owned(), value.to_owned()));
                continue;
            }
            position += 1;
            // A number in the message counts attempts or milliseconds, but one in the header may be a process
            // ID.
            if prefix == "word" || word.parse::<f64>().is_err() {
                all.push((format!("{prefix}{position}"), word.to_owned()));
            }
        }
    }
    all
}

/// Returns the words just before a time of day, if they could be a date in some layout or language.
fn unread_date(before: &str) -> Option<String> {
    // The nearest word comes first. A date has at most three: its day, month and year.
    let words: Vec<&str> =
        split(before).rev().take(3).map(|word| word.trim_end_matches(['T', '-', '_'])).collect();
    // A date in one word: `04/03/2025`, or else `04`, `0304`, `250304` or `04.03`.
    let is_day = |word: &str| {
        may_be_date(word)
            || pattern!(r"^(?:[0-3][0-9]|(?:[0-9]{2})?[0-3][0-9][0-3][0-9]|[0-3][0-9]\.[0-3][0-9])$")
                .is_match(word)
    };
    let is_year = |word: &str| pattern!(r"^20[0-9]{2}$").is_match(word);
    // In `Mär 5`, `5 mars` and `5 mars 2026`, the month is a word.
    let is_month = |word: &str| word.chars().all(char::is_alphabetic) && !is_level(word);
    let is_number = |word: &str| word.parse::<u8>().is_ok_and(|day| day <= 31);
    let count = match words[..] {
        [year, _, _] if is_year(year) => 3,
        [last, previous, ..]
            if (is_number(last) && is_month(previous)) || (is_month(last) && is_number(previous)) =>
        {
            2
        }
        [day, ..] if is_day(day) => 1,
        _ => return None,
    };
    Some(words[..count].iter().rev().copied().collect::<Vec<_>>().join(" "))
}

/// Returns the word just after a time of day, if it could be a zone.
fn unread_zone(after: &str) -> Option<String> {
    // An HTTP method has the shape of a zone's abbreviation.
    let word =
        split(after).next().filter(|word| !is_level(word) && !["GET", "PUT", "POST"].contains(word))?;
    // `CAT`, `+05` or `+0530`
    (is_zone(word) || pattern!(r"^(?:[A-Z]{2,3}T|[+-][01][0-9](?:[034][05])?)$").is_match(word))
        .then(|| word.to_owned())
}
