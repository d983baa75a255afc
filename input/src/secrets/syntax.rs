//! Finds the secrets that the text around them gives away.
//!
//! In `"api_key": "Zq7x9Lm2"`, the label is `api_key` and the operator is `: `. `value` finds where the text after them
//! ends, and `names` decides whether that label and value make a secret.

use std::ops::Range;

use super::names::{self, Context, is_word};
use super::value::Value;
use super::{Span, forms, path};
use crate::pattern::pattern;

pub(super) fn spans(text: &str) -> Vec<Span> {
    let names = pattern!(r"-{0,2}[A-Za-z_][A-Za-z0-9_.-]*").find_iter(text);
    let labelled = names.filter_map(|name| Label::at(text, name.range())?.secret_in(text));
    labelled.chain(forms::spans(text)).chain(path::spans(text)).collect()
}

/// A name that a value may follow.
struct Label<'t> {
    /// All text before the name.
    before: &'t str,
    name: &'t str,
    /// Whether a quote or a bracket closes the name.
    is_quoted: bool,
    /// The text between the name and the value, with its spaces.
    operator: &'t str,
    value_start: usize,
}

impl<'t> Label<'t> {
    fn at(text: &'t str, name: Range<usize>) -> Option<Label<'t>> {
        let separator = pattern!(
            // The end of `"name"`, `['name']` or `[name]`, which may be escaped.
            r#"^(\\*["'`]\]?|\]|%5D)?"#,
            // A cast in PostgreSQL.
            r"(?:::[a-z]+ )?",
            r"( *(?:=>|:=|==?|!=|<>|:|,) *| +(?:IN|in|LIKE|like) +| +)"
        )
        .captures(&text[name.end..])?;
        Some(Label {
            before: &text[..name.start],
            is_quoted: separator.get(1).is_some(),
            operator: separator.get(2)?.as_str(),
            value_start: name.end + separator[0].len(),
            name: &text[name],
        })
    }

    fn secret_in(&self, text: &str) -> Option<Span> {
        let context = self.context();
        if self.name.starts_with("--no-") || !names::can_be_secret(self.name, context) {
            return None;
        }
        let Value { range, is_bare } = Value::at_start(&text[self.value_start..], self.name, self.operator);
        let range = self.value_start + range.start..self.value_start + range.end;
        let value = &text[range.clone()];
        (self.owns(value, is_bare) && names::is_secret(self.name, context, value))
            .then(|| Span { range, name: self.name.to_owned() })
    }

    fn is_header(&self) -> bool {
        !self.is_quoted && self.operator.starts_with(':') && self.name.starts_with(char::is_uppercase)
    }

    fn is_flag(&self) -> bool {
        self.name.starts_with('-') && !self.before.ends_with(char::is_alphanumeric)
    }

    fn context(&self) -> Context {
        let is_variable = self.operator == "=" && !self.name.contains(char::is_lowercase);
        let is_query_key = self.before.ends_with(['?', '&']);
        if self.is_flag() || self.is_header() || is_variable || is_query_key {
            Context::Setting
        } else {
            Context::Data
        }
    }

    /// Returns `false` if `value` only happens to follow the name.
    fn owns(&self, value: &str, is_bare: bool) -> bool {
        match self.operator.trim() {
            // A list of arguments, as a program prints it.
            "," => self.is_flag() && self.is_quoted && !value.starts_with("--"),
            // A flag such as `--by-key` may take no value.
            "" if self.is_flag() && is_word(value) => names::can_be_secret(self.name, Context::Data),
            "" if self.is_flag() => !value.starts_with("--"),
            // The arguments of a Redis command. The next word of a sentence has no digits, and a time no letters.
            "" => !self.before.ends_with(':') && is_generated(value),
            // Without a space, the colon belongs to a name such as `token:refresh:17`.
            ":" if self.operator == ":" => self.is_quoted || self.is_header(),
            "IN" | "in" | "LIKE" | "like" => !is_bare,
            // In `SET token = token + 1`, it is a column.
            _ => !(is_bare && self.operator.starts_with(' ') && is_word(value)),
        }
    }
}

fn is_generated(value: &str) -> bool {
    value.len() >= super::KNOWN_LENGTH_MIN
        && value.contains(|character: char| character.is_ascii_digit())
        && value.contains(char::is_alphabetic)
        && !value.contains([':', '=', ' '])
}
