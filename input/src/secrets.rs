//! Masks the secrets in text that a report quotes: commands, requests, output and log lines.
//!
//! A secret is found in one of two ways. Its surroundings give it away, as in `?api_key=…` (`syntax`), or its value is
//! already known, from the environment or from other text (`occurrence`). `docs/secrets.md` lists the rules.

mod forms;
mod names;
mod occurrence;
mod path;
mod placeholders;
mod syntax;
#[cfg(test)]
mod tests;
mod url;
mod value;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::LazyLock;

use percent_encoding::percent_decode_str;

use names::{Context, is_word};
pub use placeholders::Placeholders;
pub use url::RawUrl;

/// The text that replaces a secret.
const MASK: &str = "***";
/// The length of the shortest value that is masked without its name. A shorter one also occurs by chance.
const KNOWN_LENGTH_MIN: usize = 6;
/// The passwords of development servers, which are also ordinary words in a report.
const STOCK_PASSWORDS: [&str; 3] = ["password", "postgres", "secret"];

/// The secrets that are known by value, and the rules that recognise others.
#[derive(Clone, Default)]
pub struct Secrets {
    /// Each value, with the name under which it was first seen.
    known: BTreeMap<String, String>,
    /// The names of the keys, locks and tables that a job has used.
    record_names: Vec<String>,
}

/// A secret in a text.
struct Span {
    range: Range<usize>,
    /// The name of its variable, flag or field.
    name: String,
}

impl Secrets {
    /// Returns the secrets in the environment of this process.
    pub fn inherited() -> &'static Secrets {
        static INHERITED: LazyLock<Secrets> = LazyLock::new(|| {
            let variables = std::env::vars_os().map(|(name, value)| {
                (name.to_string_lossy().into_owned(), value.to_string_lossy().into_owned())
            });
            let mut secrets = Secrets::default();
            secrets.learn_settings(&Vec::from_iter(variables));
            secrets
        });
        &INHERITED
    }

    /// Learns from the names and values of variables or headers.
    pub fn learn_settings(&mut self, settings: &[(String, String)]) {
        let (secret, public): (Vec<_>, Vec<_>) =
            settings.iter().partition(|(name, value)| names::is_secret(name, Context::Setting, value));
        // A development setup often names its database, its user and its password after the application.
        let public_words =
            BTreeSet::from_iter(public.iter().map(|(_, value)| value).filter(|value| is_word(value)));
        for (name, value) in secret.iter().filter(|(_, value)| !public_words.contains(value)) {
            self.insert(name, value);
            // A private key can be quoted in part, and a program can pick one key from a list.
            value.split(['\n', ',']).filter(|part| !is_word(part)).for_each(|part| self.insert(name, part));
        }
        settings.iter().for_each(|(_, value)| self.learn(value));
    }

    /// Learns the value of a column, key or field, if its name marks it as a secret.
    pub fn learn_field(&mut self, name: &str, value: &str) {
        if names::is_secret(name, Context::Data, value) && !is_word(value) {
            self.insert(name, value);
        }
    }

    /// Learns from a row that may store a setting: a name with its value in a later column, or a JSON document or a URL.
    pub fn learn_row(&mut self, cells: &[String]) {
        for (index, cell) in cells.iter().enumerate() {
            self.learn_stored(cell);
            let is_name =
                cell.len() <= 64 && cell.starts_with(char::is_alphabetic) && !cell.contains([' ', '@']);
            if !is_name || !names::can_be_secret(cell, Context::Setting) {
                continue;
            }
            for later in &cells[index + 1..] {
                let value = serde_json::from_str(later).unwrap_or_else(|_| later.clone());
                if names::is_secret(cell, Context::Setting, &value) && !is_word(&value) {
                    self.insert(cell, &value);
                }
            }
        }
    }

    /// Like [`Secrets::learn`], for one of many stored values.
    pub fn learn_stored(&mut self, value: &str) {
        // Scanning is slow, and only a document, a URL or a connection string has labels of its own.
        if value.contains(['"', '=', '@']) {
            self.learn(value);
        }
    }

    /// Learns the secrets that `text` gives away, so that they are also masked where nothing does.
    pub fn learn(&mut self, text: &str) {
        for Span { range, name } in syntax::spans(text) {
            let value = &text[range];
            // The word after `password:` may be the start of a sentence.
            if !is_word(value) {
                self.insert(&name, value.trim_end_matches('…'));
                self.insert(&name, &percent_decode_str(value).decode_utf8_lossy());
            }
        }
    }

    /// Stops masking a doubtful value, such as that of `LEADER_KEY=leader`, if it is part of one of these names.
    pub fn keep_readable(&mut self, record_names: Vec<String>) {
        self.record_names = record_names;
        std::mem::take(&mut self.known).iter().for_each(|(value, name)| self.insert(name, value));
    }

    fn insert(&mut self, name: &str, value: &str) {
        let value = value.trim();
        let is_record_name = self.record_names.iter().any(|record| record.contains(value))
            && names::may_name_a_record(name, value);
        if value.len() >= KNOWN_LENGTH_MIN && !STOCK_PASSWORDS.contains(&value) && !is_record_name {
            self.known.entry(value.to_owned()).or_insert_with(|| name.to_owned());
        }
    }

    /// Returns `true` if a column or field of this name can hold a secret.
    pub fn is_secret_field(name: &str) -> bool {
        names::can_be_secret(name, Context::Data)
    }

    /// Returns `text` with `***` in place of each secret.
    pub fn redact(&self, text: &str) -> String {
        masked(text, self.spans(text))
    }

    /// Masks only the secrets that span lines. Call it before `text` is split or cut, which would hide their labels.
    pub fn redact_multiline(text: &str) -> String {
        let mut spans = Secrets::default().spans(text);
        spans.retain(|span| text[span.range.clone()].contains('\n'));
        // Nothing can be learnt from these parts later, so copies of their values are masked now.
        let mut within = Secrets::default();
        spans.iter().for_each(|span| within.learn(&text[span.range.clone()]));
        spans.extend(occurrence::spans(text, &within.known));
        masked(text, joined(spans))
    }

    /// Redacts some values, each after the name of its column, key or field, which can be empty. If they have several
    /// secrets, those become `***#1`, `***#2` and so on, so that a reader still sees which are equal.
    pub fn redact_numbered(&self, values: Vec<(String, &mut String)>) {
        let spans_of =
            |(name, value): &(String, &mut String)| match names::is_secret(name, Context::Data, value) {
                true => vec![Span { range: 0..value.len(), name: name.clone() }],
                false => self.spans(value),
            };
        let (spans, mut numbers) = (Vec::from_iter(values.iter().map(spans_of)), BTreeMap::new());
        for ((_, value), spans) in values.iter().zip(&spans) {
            for Span { range, .. } in spans {
                let next = numbers.len() + 1;
                numbers.entry(value[range.clone()].to_owned()).or_insert(next);
            }
        }
        let mask = |secret: &str| {
            if numbers.len() > 1 { format!("{MASK}#{}", numbers[secret]) } else { MASK.to_owned() }
        };
        for ((_, value), spans) in values.into_iter().zip(spans) {
            *value = masked_with(value, spans, mask);
        }
    }

    /// Learns from all `texts`, and then redacts each, so that the order in which they appear does not matter.
    pub fn redact_all(&mut self, texts: Vec<&mut String>) {
        texts.iter().for_each(|text| self.learn(text));
        texts.into_iter().for_each(|text| *text = self.redact(text));
    }

    fn spans(&self, text: &str) -> Vec<Span> {
        let mut spans = syntax::spans(text);
        spans.extend(occurrence::spans(text, &self.known));
        joined(spans)
    }
}

/// Sorts spans, and joins those that overlap.
fn joined(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_by_key(|span| span.range.start);
    spans.dedup_by(|next, previous| {
        let overlaps = next.range.start <= previous.range.end;
        if overlaps {
            previous.range.end = previous.range.end.max(next.range.end);
        }
        overlaps
    });
    spans
}

fn masked(text: &str, spans: Vec<Span>) -> String {
    masked_with(text, spans, |_| MASK.to_owned())
}

fn masked_with(text: &str, spans: Vec<Span>, mask: impl Fn(&str) -> String) -> String {
    let (mut redacted, mut end) = (String::new(), 0);
    for Span { range, .. } in spans {
        redacted.extend([&text[end..range.start], &mask(&text[range.clone()])]);
        end = range.end;
    }
    redacted + &text[end..]
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.known.values()).finish()
    }
}
