//! Finds known values in a text, even if they have been escaped or cut off.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::Span;
use super::names::is_word;

/// The marks with which Fencepost and other programs show that part of a text has been left out.
const ELLIPSES: [&str; 2] = ["…", "..."];
/// The length of the shortest part of a value that is masked beside an ellipsis.
const PART_LENGTH_MIN: usize = 4;

/// The characters that join words into the name of a file or a table.
const JOINERS: [char; 4] = ['.', '_', '-', '/'];

/// Returns the occurrences in `text` of the `known` values, each of which maps to its name.
pub(super) fn spans(text: &str, known: &BTreeMap<String, String>) -> Vec<Span> {
    let mut spans = Vec::new();
    for (start, character) in text.char_indices() {
        let (before, rest) = text.split_at(start);
        let mut add = |length: Option<usize>, name: &String| {
            spans.extend(length.map(|length| Span { range: start..start + length, name: name.clone() }));
        };
        // A line of dots would otherwise cost a search at each one.
        if ELLIPSES.iter().any(|mark| before.ends_with(mark)) && !rest.starts_with("..") {
            known.iter().for_each(|(value, name)| add(ending_length(rest, value), name));
        }
        // A dump can hold thousands of values. An escape can stand for any first character.
        let first = if "%\\".contains(character) { "" } else { &rest[..character.len_utf8()] };
        let candidates = known.range::<str, _>((Bound::Included(first), Bound::Unbounded));
        for (value, name) in candidates.take_while(|(value, _)| value.starts_with(first)) {
            // A password such as `billing` must not be masked in `billing.py`, which would also give it away.
            let is_within_word = |length: &usize| {
                before.trim_end_matches(JOINERS).ends_with(char::is_alphanumeric)
                    || rest[*length..].trim_start_matches(JOINERS).starts_with(char::is_alphanumeric)
            };
            add(match_length(rest, value).filter(|length| !(is_within_word(length) && is_word(value))), name);
        }
    }
    spans
}

/// Returns the length of the longest end of `value` with which `text` starts.
fn ending_length(text: &str, value: &str) -> Option<usize> {
    let endings = value.char_indices().map(|(start, _)| &value[start..]);
    endings.filter(|ending| ending.len() >= PART_LENGTH_MIN).find_map(|ending| match_length(text, ending))
}

/// Returns the length of `value` as the start of `text` spells it, in full or up to an ellipsis.
fn match_length(text: &str, value: &str) -> Option<usize> {
    let mut rest = text;
    for (matched, character) in value.char_indices() {
        let is_cut = |mark: &&str| rest.starts_with(mark) && !value[matched..].starts_with(mark);
        if matched >= PART_LENGTH_MIN && ELLIPSES.iter().any(is_cut) {
            break;
        }
        rest = strip_spelling(rest, character, &value[matched + character.len_utf8()..])?;
    }
    Some(text.len() - rest.len())
}

/// Removes one character, as a URL, JSON, SQL or Redis spells it. `following` is the rest of the value.
fn strip_spelling<'t>(text: &'t str, character: char, following: &str) -> Option<&'t str> {
    if character.is_ascii_alphanumeric() {
        return text.strip_prefix(character);
    }
    let bytes = |prefix: &str| {
        String::from_iter(character.to_string().bytes().map(|byte| format!("{prefix}{byte:02x}")))
    };
    let mut escapes = vec![bytes("%"), bytes("\\x"), format!("\\u{:04x}", u32::from(character))];
    if !following.starts_with(character) {
        escapes.extend([format!("\\{character}"), character.to_string().repeat(2)]);
    }
    escapes.extend([character.to_string(), character.escape_default().to_string()]);
    escapes.extend((character == ' ').then(|| "+".to_owned()));
    escapes.iter().find_map(|escape| {
        let (start, rest) = text.split_at_checked(escape.len())?;
        start.eq_ignore_ascii_case(escape).then_some(rest)
    })
}
