//! Finds the tokens in the paths of URLs, where chat APIs and webhooks take their credentials.
//!
//! No name labels such a token, so it is known by being long and random. A file's path or a lock's name can have a
//! hash that looks the same, and must stay readable. A path therefore counts only after text that marks it as a URL's.

use super::Span;
use crate::pattern::pattern;

/// The length of the shortest token. Slack's have 24 characters, and many IDs 18 or fewer.
const LENGTH_MIN: usize = 20;
/// The fewest random characters in a token, which can also have a readable prefix.
const RANDOM_MIN: usize = 15;
/// The length from which a part between hyphens can be told from an abbreviation such as `k8s`.
const PART_LENGTH_MIN: usize = 6;
/// The most characters that random text has for each irregularity. Its average is about two.
const IRREGULARITY_SPACING_MAX: usize = 5;

pub(super) fn spans(text: &str) -> Vec<Span> {
    let paths = pattern!(
        // A host, with its scheme or without.
        r#"(?:(?i-u:https?|wss?):\\*/\\*/[^\s/'"]*|(?:^|[ '"=])(?:[a-z0-9-]+\.)+[a-z]{2,}(?::[0-9]+)?"#,
        // A method, or a flag that takes a request.
        r#"|(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|-request|-prepare)[ ='"]+"#,
        // A label or a variable, as in `with url: /` and `${CHAT_URL}/`.
        r#"|(?:(?-u:\b)ur[il]|_ur[il]|Ur[il]|UR[IL]|ENDPOINT|HOST)[\]}'":=+ ]*)"#,
        r#"(\\*/[^\s?#'"]*)"#
    );
    let mut spans = Vec::new();
    for found in paths.captures_iter(text) {
        let (Some(url), Some(path)) = (found.get(0), found.get(1)) else { continue };
        // An escape such as `%3A` is matched only to skip it.
        for run in pattern!(r"%[0-9A-Fa-f]{2}|[A-Za-z0-9_-]+").find_iter(path.as_str()) {
            let range = path.start() + run.start()..path.start() + run.end();
            if is_token(run.as_str(), &text[url.start()..range.start], &text[range.end..]) {
                // Without a prefix such as `bot`, the token must still be known where the job prints it alone.
                let parts = random_parts(run.as_str())
                    .filter(|part| part.len() >= RANDOM_MIN)
                    .map(|part| part.range());
                let parts =
                    Vec::from_iter(parts.map(|part| range.start + part.start..range.start + part.end));
                let ranges = [range].into_iter().chain(parts);
                spans.extend(ranges.map(|range| Span { range, name: "token".to_owned() }));
            }
        }
    }
    spans
}

/// Returns `true` if `run` is a token. `before` is the start of its URL, and `after` the rest of the text.
fn is_token(run: &str, before: &str, after: &str) -> bool {
    // A UUID usually identifies a record.
    if pattern!(r"[0-9A-Fa-f]{8}(?:-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}").is_match(run) {
        return pattern!(r"(?i-u)hook|token|secret|\bping\b").is_match(before);
    }
    let random: usize = random_parts(run).map(|part| part.len()).sum();
    let is_cut = after.starts_with('…') || after.starts_with("...");
    run.len() >= LENGTH_MIN && random >= RANDOM_MIN || is_cut && random > 0
}

/// Returns the parts between hyphens and underscores that are neither words nor numbers.
fn random_parts(run: &str) -> impl Iterator<Item = regex::Match<'_>> {
    pattern!("[A-Za-z0-9]+").find_iter(run).filter(|part| {
        part.len() >= PART_LENGTH_MIN
            && irregularities(part.as_str().as_bytes()) * IRREGULARITY_SPACING_MAX >= part.len()
    })
}

/// Counts what is rare in names: a change between letters and digits, a capital that starts no word, and a fourth
/// consonant in a row.
fn irregularities(part: &[u8]) -> usize {
    let is_consonant =
        |byte: &u8| byte.is_ascii_alphabetic() && !b"aeiouy".contains(&byte.to_ascii_lowercase());
    let is_irregular = |&at: &usize| {
        let (previous, current) = (part[at - 1], part[at]);
        let starts_word = current.is_ascii_uppercase()
            && part.get(at + 1..at + 3).is_some_and(|next| next.iter().all(u8::is_ascii_lowercase));
        !starts_word
            && (previous.is_ascii_digit() != current.is_ascii_digit()
                || previous.is_ascii_lowercase() && current.is_ascii_uppercase()
                || at >= 3 && part[at - 3..=at].iter().all(is_consonant))
    };
    (1..part.len()).filter(is_irregular).count()
}
