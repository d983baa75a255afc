//! Finds the secrets that their name, their place or their form gives away.

use std::ops::Range;

use super::Span;
use super::names::{self, Context, is_placeholder, is_word};
use crate::pattern::pattern;

const QUOTES: [char; 3] = ['"', '\'', '`'];

pub(super) fn spans(text: &str) -> Vec<Span> {
    let names = pattern!(r"-{0,2}[A-Za-z_][A-Za-z0-9_.-]*").find_iter(text);
    let mut spans = Vec::from_iter(names.filter_map(|name| labelled(text, name.range())));
    let unlabelled = [
        // The password of a URL. It often has a raw `@`, `/` or `?`, but digits before a `/` are a port.
        (
            "password",
            pattern!(
                r#"://[^\s/:@'"]*:("#,
                r#"[0-9]*[^\s'"?,/0-9][^\s'"?,]*|[^\s/'"]+|[^\s'"0-9][^\s'"@]*"#,
                ")@"
            ),
        ),
        // The same in a URL that is cut off, in Go's form for MySQL, in `curl -u`, and in Redis's AUTH.
        ("password", pattern!(r#"://[^\s/:@'"]*:([^\s/'"@0-9][^\s/'"@]*)…"#)),
        ("password", pattern!(r#"[A-Za-z0-9_]:([^\s'"]+)@(?:tcp|unix)\("#)),
        ("password", pattern!(r#"(?:^| )(?:-u|--user)[ =]['"]?[^\s:'"]*:([^\s'"]*[^\s'"0-9][^\s'"]*)"#)),
        ("password", pattern!(r#"(?i)"auth" (?:"[^"]*" )?"([^"]+)""#)),
        // A token in place of the user.
        ("token", pattern!(r"://([A-Za-z0-9_-]{20,}):?@")),
        ("token", pattern!(r"(?:Bearer|Basic)(?: |%20)([A-Za-z0-9+/=._~-]*[A-Z0-9][A-Za-z0-9+/=._~-]{6,})")),
        // The formats that Stripe, GitHub, GitLab, Slack, AWS and Google publish, a JWT, and a private key.
        (
            "token",
            pattern!(
                r"(?-u:\b)((?:[sr]k_(?:live|test)_|whsec_|gh[opsur]_|github_pat_|glpat-|xox[abprs]-)[A-Za-z0-9_-]{8,}",
                r"|(?:AKIA|ASIA)[A-Z0-9]{16}|AIza[A-Za-z0-9_-]{20,}|eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9._-]{8,})"
            ),
        ),
        ("private_key", pattern!(r"-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)")),
    ];
    for (name, pattern) in unlabelled {
        let found = pattern.captures_iter(text).filter_map(|captures| captures.get(1));
        let secrets = found.filter(|value| !is_placeholder(value.as_str()));
        spans.extend(secrets.map(|value| Span { range: value.range(), name: name.to_owned() }));
    }
    spans
}

/// Returns the value that follows the name at `label`, if that is a secret.
fn labelled(text: &str, label: Range<usize>) -> Option<Span> {
    let (before, name) = (&text[..label.start], &text[label.clone()]);
    let separator = pattern!(
        r#"^(\\*["'`]\]?|\]|%5D)?(?:::[a-z]+ )?( *(?:=>|:=|==?|!=|<>|:|,) *| +(?:IN|in|LIKE|like) +| +)"#
    )
    .captures(&text[label.end..])?;
    let (is_quoted, operator) = (separator.get(1).is_some(), &separator[2]);
    let start = label.end + separator[0].len();
    let is_header = !is_quoted && operator.starts_with(':') && name.starts_with(char::is_uppercase);
    let is_flag = name.starts_with('-') && !before.ends_with(char::is_alphanumeric);
    let is_variable = operator == "=" && !name.contains(char::is_lowercase);
    let is_setting = is_flag || is_header || is_variable || before.ends_with(['?', '&']);
    let context = if is_setting { Context::Setting } else { Context::Data };
    if name.starts_with("--no-") || !names::can_be_secret(name, context) {
        return None;
    }
    let (range, is_bare) = value(&text[start..], name, operator);
    let range = start + range.start..start + range.end;
    let value = &text[range.clone()];
    let is_its_value = match operator.trim() {
        // A list of arguments, as a program prints it.
        "," => is_flag && is_quoted && !value.starts_with("--"),
        // A flag such as `--by-key` may take no value.
        "" if is_flag && is_word(value) => names::can_be_secret(name, Context::Data),
        "" if is_flag => !value.starts_with("--"),
        // The arguments of a Redis command. The next word of a sentence has no digits, and a time no letters.
        "" => !before.ends_with(':') && is_generated(value),
        // Without a space, the colon belongs to a name such as `token:refresh:17`.
        ":" if operator == ":" => is_quoted || is_header,
        "IN" | "in" | "LIKE" | "like" => !is_bare,
        // In `SET token = token + 1`, it is a column.
        _ => !(is_bare && operator.starts_with(' ') && is_word(value)),
    };
    (is_its_value && names::is_secret(name, context, value)).then(|| Span { range, name: name.to_owned() })
}

fn is_generated(value: &str) -> bool {
    value.len() >= super::KNOWN_LENGTH_MIN
        && value.contains(|character: char| character.is_ascii_digit())
        && value.contains(char::is_alphabetic)
        && !value.contains([':', '=', ' '])
}

/// Returns the range of the value at the start of `text`, and `true` if that has no quotes.
fn value(text: &str, name: &str, operator: &str) -> (Range<usize>, bool) {
    let line = text.lines().next().unwrap_or_default();
    let last_word = names::words(name).pop().unwrap_or_default();
    // The scheme of a header stays, so that the header keeps its shape.
    let scheme = |text: &str| match last_word == "authorization" {
        true => pattern!("^[A-Za-z][A-Za-z0-9-]{2,19} +").find(text).map_or(0, |scheme| scheme.end()),
        false => 0,
    };
    // A string can follow a letter, as in Python, or a backslash, as in nested JSON. In SQL it can be in a call or a list.
    let opening = pattern!(r#"^(?:[bE]?|([A-Za-z0-9_]* ?\())(\\*["'`])"#).captures(line);
    if let Some(opening) = opening {
        let (start, quote) = (opening[0].len(), &opening[2]);
        let mut end = start + closing_quote(&line[start..], quote);
        let next_item = |end: usize| {
            let item =
                line[end..].strip_prefix(quote)?.strip_prefix(',')?.trim_start().strip_prefix(quote)?;
            Some(line.len() - item.len() + closing_quote(item, quote))
        };
        while let Some(next) = opening.get(1).and_then(|_| next_item(end)) {
            end = next;
        }
        return (start + scheme(&line[start..end])..end, false);
    }
    if line.starts_with(['[', '{']) {
        let end = line.find([']', '}']).unwrap_or(line.len());
        return (1..end, false);
    }
    // The result of a call without a literal, or a subquery.
    if operator.starts_with(' ') && pattern!(r"^[A-Za-z0-9_]*\(").is_match(line) {
        return (0..0, true);
    }
    let start = scheme(line);
    let is_cookie_header = last_word == "cookie" && operator.starts_with(':');
    let ends_value = |character: char| {
        QUOTES.contains(&character)
            || !is_cookie_header && (character.is_whitespace() || "&;".contains(character))
    };
    let end = line[start..].find(ends_value).map_or(line.len(), |length| start + length);
    let bare = &line[start..end];
    // The brace of `${NAME}` belongs to the value, unlike that of the object around it.
    let length =
        if is_placeholder(bare) { bare } else { bare.trim_end_matches([',', ')', '}', ']', '\\']) }.len();
    (start..start + length, true)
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
