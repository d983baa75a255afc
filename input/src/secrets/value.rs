//! Finds where the value after a label ends, in a shell command, a header, JSON, SQL or a program's output.

use std::ops::Range;

use super::names::{self, is_placeholder, template_length};
use crate::pattern::pattern;

const QUOTES: [char; 3] = ['"', '\'', '`'];

pub(super) struct Value {
    pub(super) range: Range<usize>,
    /// Whether it has neither quotes nor brackets.
    pub(super) is_bare: bool,
}

impl Value {
    /// Returns the value at the start of `text`, which follows `name` and `operator`.
    pub(super) fn at_start(text: &str, name: &str, operator: &str) -> Value {
        let line = text.lines().next().unwrap_or_default();
        let last_word = names::words(name).pop().unwrap_or_default();
        // A scheme such as `Bearer` stays, so that the header keeps its shape.
        let scheme_length = |value: &str| match last_word == "authorization" {
            true => pattern!("^[A-Za-z][A-Za-z0-9-]{2,19} +").find(value).map_or(0, |scheme| scheme.end()),
            false => 0,
        };
        if let Some(Range { start, end }) = quoted(line) {
            return Value { range: start + scheme_length(&line[start..end])..end, is_bare: false };
        }
        if line.starts_with(['[', '{']) && template_length(line).is_none() {
            return Value { range: 1..closing_bracket(text).unwrap_or(line.len()), is_bare: false };
        }
        // The result of a call without a literal, or a subquery.
        if operator.starts_with(' ') && pattern!(r"^[A-Za-z0-9_]*\(").is_match(line) {
            return Value { range: 0..0, is_bare: true };
        }
        let start = scheme_length(line);
        let is_cookie_header = last_word == "cookie" && operator.starts_with(':');
        Value { range: start..start + bare(&line[start..], is_cookie_header).len(), is_bare: true }
    }
}

/// Returns the inside of the string at the start of `line`, or of all strings in a list such as `('a', 'b')`.
fn quoted(line: &str) -> Option<Range<usize>> {
    // A string can follow a letter, as in Python, or a backslash, as in nested JSON. In SQL it can be in a call or a list.
    let opening = pattern!(r#"^(?:[bE]?|([A-Za-z0-9_]* ?\())(\\*["'`])"#).captures(line)?;
    let (start, is_list, quote) = (opening[0].len(), opening.get(1).is_some(), &opening[2]);
    let end_of_next_item = |end: usize| {
        let item = line[end..].strip_prefix(quote)?.strip_prefix(',')?.trim_start().strip_prefix(quote)?;
        Some(line.len() - item.len() + closing_quote(item, quote))
    };
    let mut end = start + closing_quote(&line[start..], quote);
    while is_list && let Some(next) = end_of_next_item(end) {
        end = next;
    }
    Some(start..end)
}

/// Returns the unquoted value at the start of `text`. That of a `Cookie` header has several pairs.
fn bare(text: &str, is_cookie_header: bool) -> &str {
    let ends_value = |character: char| {
        QUOTES.contains(&character)
            || !is_cookie_header && (character.is_whitespace() || "&;".contains(character))
    };
    let (mut end, mut template_end) = (0, 0);
    while let Some(character) = text[end..].chars().next().filter(|&next| !ends_value(next)) {
        let template = template_length(&text[end..]);
        end += template.unwrap_or(character.len_utf8());
        if template.is_some() {
            template_end = end;
        }
    }
    // The braces of `${NAME}` and `{{name}}` belong to the value, unlike that of the object around it.
    if !is_placeholder(&text[..end]) {
        end = template_end.max(text[..end].trim_end_matches([',', ')', '}', ']', '\\']).len());
    }
    &text[..end]
}

/// Returns the position of the bracket that closes the one at the start of `text`, on any line.
fn closing_bracket(text: &str) -> Option<usize> {
    let mut depth = 0;
    // Escapes and strings are matched only to skip the brackets in them.
    for token in pattern!(r#"[\[\]{}]|\\.|"(?:\\.|[^"\\\n])*"|'[^'\n]*'"#).find_iter(text) {
        match token.as_str() {
            "[" | "{" => depth += 1,
            "]" | "}" if depth == 1 => return Some(token.start()),
            "]" | "}" => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Returns the position of the quote that ends a string, or the length of a string that has been cut off.
fn closing_quote(text: &str, quote: &str) -> usize {
    let mut at = 0;
    while let Some(position) = text[at..].find(quote).map(|offset| at + offset) {
        at = position + quote.len();
        // SQL doubles a quote to escape it.
        if text[at..].starts_with(quote) {
            at += quote.len();
        } else if !text[..position].ends_with('\\') {
            return position;
        }
    }
    text.len()
}
