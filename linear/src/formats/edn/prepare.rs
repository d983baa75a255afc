//! A lexical pass before the EDN parser. It bounds nesting, which tags add to without any bracket, and rewrites the
//! literals that Clojure prints but the parser rejects.

use std::borrow::Cow;

use crate::formats::MAX_DEPTH;

/// A construct that waits for a value or a closing bracket.
#[derive(PartialEq)]
enum Open {
    Collection,
    Tag,
    Discard,
}

/// Returns text that is safe to parse, or `None` if it is nested too deeply.
pub(super) fn prepare(text: &str) -> Option<Cow<'_, str>> {
    let (mut open, mut rewritten) = (Vec::new(), String::new());
    let (mut at, mut copied) = (0, 0);
    while at < text.len() {
        let token = &text[at..at + token_length(&text[at..])];
        match token.as_bytes() {
            [b',' | b';', ..] => {}
            _ if token.starts_with(char::is_whitespace) => {}
            [b'{' | b'[' | b'('] | b"#{" => open.push(Open::Collection),
            b"#_" => open.push(Open::Discard),
            [b'#', rest @ ..] if !matches!(rest, [b'"', ..] | b"#Inf" | b"#-Inf" | b"#NaN") => {
                open.push(Open::Tag)
            }
            bytes => {
                if matches!(bytes, [b'}' | b']' | b')']) {
                    open.pop();
                }
                while open.pop_if(|innermost| *innermost == Open::Tag).is_some() {}
                open.pop_if(|innermost| *innermost == Open::Discard);
                if let Some(replacement) = replacement(token) {
                    rewritten.extend([&text[copied..at], &replacement]);
                    copied = at + token.len();
                }
            }
        }
        if open.len() > MAX_DEPTH {
            return None;
        }
        at += token.len();
    }
    Some(if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(rewritten + &text[copied..]) })
}

/// Returns the length of the first token. It must split the text exactly as the parser does.
fn token_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let is_delimiter =
        |c: char| matches!(c, ',' | ';' | '{' | '}' | '[' | ']' | '(' | ')') || c.is_whitespace();
    let first_length = |text: &str| text.chars().next().map_or(0, char::len_utf8);
    let string = |mut at: usize| {
        while at < bytes.len() && bytes[at] != b'"' {
            at += if bytes[at] == b'\\' { 2 } else { 1 };
        }
        bytes.len().min(at + 1)
    };
    match bytes {
        [b'"', ..] => string(1),
        [b'#', b'"', ..] => string(2),
        [b';', ..] => text.find(['\n', '\r']).unwrap_or(text.len()),
        [b'#', b'{' | b'_', ..] => 2,
        [b'\\', ..] => {
            let from = 1 + first_length(&text[1..]);
            text[from..].find(is_delimiter).map_or(text.len(), |length| from + length)
        }
        _ => text.find(|c| is_delimiter(c) || c == '"').unwrap_or(text.len()).max(first_length(text)),
    }
}

/// Rewrites `##Inf`, `#"regex"`, `1N`, `0.25M`, numbers beyond 64 bits, and escapes such as `\f` and `\u0000`.
fn replacement(token: &str) -> Option<String> {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    match token.as_bytes() {
        [b'#', ..] => Some(quoted(token)),
        [b'"', rest @ ..] if rest.contains(&b'\\') => {
            serde_json::from_str::<String>(token).ok().map(|text| quoted(&text))
        }
        // In a radix literal such as `36rN`, the letter is a digit.
        [b'0'..=b'9', ..] | [b'-' | b'+', b'0'..=b'9', ..] if !token.contains(['r', 'R']) => {
            let number = token.strip_suffix(['N', 'M']).unwrap_or(token);
            let is_big = |part: &str| {
                part.len() > 18
                    && part.bytes().skip(1).all(|byte| byte.is_ascii_digit())
                    && part.parse::<i64>().is_err()
            };
            if number.split('/').any(is_big) {
                return Some(quoted(number));
            }
            (number.len() < token.len()).then(|| format!("{number} "))
        }
        _ => None,
    }
}
