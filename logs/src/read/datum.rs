//! The values of a record, before they are interpreted.
//!
//! Every format is parsed to a [`Record`], so that the later steps need not know it: the CSV row `a,acquired`
//! below the header `host,event` gives the same record as `{"host":"a","event":"acquired"}`. Values borrow
//! from the input where they can, because a streamed check reads millions of them.

use std::borrow::Cow;
use std::fmt;

use fencepost_linear::event::Value;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

/// Named values, in input order.
pub(super) type Record<'t> = [(Datum<'t>, Datum<'t>)];

/// The facts that a reader of text has found in a line, beside the fields of its record. `unmapped` exposes
/// them.
#[derive(Clone, Default)]
pub(super) struct Annotations<'t> {
    /// The named values and the words that the reader has not used.
    pub(super) unused: Vec<(Datum<'t>, Datum<'t>)>,
    /// A time that the message names, such as the end of a lease.
    pub(super) deadline: Option<String>,
    /// The program's own timestamp, if the record's time is that of a collector.
    pub(super) own_time: Option<String>,
    /// The time for which a leader may already have been idle when it logs its end.
    pub(super) idle_ns: Option<i64>,
    /// The lease that a server has set for a grant.
    pub(super) lease_ns: Option<i64>,
    /// Whether the line of a grant may have been written before it.
    pub(super) is_request: bool,
}

/// A value of any format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Datum<'t> {
    Null,
    Bool(bool),
    Int(i64),
    /// A string, or the digits of a number that is not a 64-bit integer.
    Text(Cow<'t, str>),
    List(Vec<Datum<'t>>),
    Map(Vec<(Datum<'t>, Datum<'t>)>),
}

impl Datum<'_> {
    /// Returns a string without its surrounding spaces.
    #[inline]
    pub(super) fn text(&self) -> Option<&str> {
        if let Datum::Text(text) = self { Some(text.trim_ascii()) } else { None }
    }

    /// Returns an integer, even if it was written as a string.
    #[inline]
    pub(super) fn integer(&self) -> Option<i64> {
        if let Datum::Int(number) = self { Some(*number) } else { integer(self.text()?) }
    }

    /// Returns a string as it is, and any other value as it is printed.
    pub(super) fn plain(&self) -> Cow<'_, str> {
        self.text().map_or_else(|| self.to_value().to_string().into(), Cow::Borrowed)
    }

    /// Returns `true` if a string at any depth satisfies `test`.
    pub(super) fn has_text(&self, test: &impl Fn(&str) -> bool) -> bool {
        match self {
            Datum::List(items) => items.iter().any(|item| item.has_text(test)),
            Datum::Map(pairs) => pairs.iter().any(|(_, value)| value.has_text(test)),
            _ => self.text().is_some_and(test),
        }
    }

    /// Returns `true` for null and for a blank string.
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        matches!(self, Datum::Null) || self.text().is_some_and(str::is_empty)
    }

    /// Converts the value to the checker's own type.
    pub(super) fn to_value(&self) -> Value {
        match self {
            Datum::Null => Value::Nil,
            Datum::Bool(is_true) => Value::Bool(*is_true),
            Datum::Int(number) => Value::Int(*number),
            Datum::Text(text) => Value::text(text),
            Datum::List(items) => Value::List(items.iter().map(Datum::to_value).collect()),
            Datum::Map(pairs) => {
                // The order of a map's entries must not affect equality.
                let mut pairs: Vec<_> =
                    pairs.iter().map(|(name, value)| (name.to_value(), value.to_value())).collect();
                pairs.sort();
                Value::map(pairs)
            }
        }
    }
}

/// Lists the values of a record, for a message.
pub(super) fn summary(record: &Record<'_>) -> String {
    let values = record.iter().map(|(_, value)| value).filter(|value| !value.is_empty());
    values.map(Datum::plain).collect::<Vec<_>>().join(" ")
}

/// Joins the names and values of a record at every depth into one text, which can be searched for words.
pub(super) fn flattened(record: &Record<'_>) -> String {
    let entries = record.iter().filter(|(_, value)| !value.is_empty());
    entries.map(|(name, value)| format!("{} {} ", name.plain(), value.plain())).collect()
}

/// Lists the values of a record that are not empty, at every depth, with their paths: `{"a":{"b":1}}` has `1`
/// at `a.b`.
pub(super) fn leaves<'r>(record: &'r Record<'r>) -> Vec<(String, &'r Datum<'r>)> {
    let mut all = Vec::with_capacity(record.len());
    for (name, value) in record.iter().filter(|(_, value)| !value.is_empty()) {
        let name = name.plain();
        match value {
            Datum::Map(inner) => {
                all.extend(leaves(inner).into_iter().map(|(path, leaf)| (format!("{name}.{path}"), leaf)))
            }
            _ => all.push((name.into_owned(), value)),
        }
    }
    all
}

/// Finds the value at a path such as `lock.name`. A name may itself contain dots.
pub(super) fn lookup<'r>(record: &'r Record<'r>, path: &str) -> Option<&'r Datum<'r>> {
    record.iter().find_map(|(name, value)| match (path.strip_prefix(name.text()?)?, value) {
        ("", _) => Some(value),
        (rest, Datum::Map(entries)) => lookup(entries, rest.strip_prefix('.')?),
        _ => None,
    })
}

/// Parses `17` or `17.0`. A text with a leading zero, such as `007`, is a name rather than a number.
#[inline]
pub(super) fn integer(text: &str) -> Option<i64> {
    let is_number = matches!(text.as_bytes(), [b'1'..=b'9' | b'-', ..] | b"0" | b"0.0");
    is_number.then(|| text.strip_suffix(".0").unwrap_or(text).parse().ok())?
}

impl From<&Value> for Datum<'_> {
    fn from(value: &Value) -> Self {
        match value {
            Value::Nil => Datum::Null,
            Value::Bool(is_true) => Datum::Bool(*is_true),
            Value::Int(number) => Datum::Int(*number),
            Value::Text(text) => Datum::Text(String::from(&**text).into()),
            Value::List(items) => Datum::List(items.iter().map(Datum::from).collect()),
            Value::Map(pairs) => {
                Datum::Map(pairs.iter().map(|(name, value)| (name.into(), value.into())).collect())
            }
            Value::Lock(lock) => Datum::from(&Value::Map(lock.pairs())),
        }
    }
}

impl<'t> From<&'t str> for Datum<'t> {
    #[inline]
    fn from(text: &'t str) -> Self {
        Datum::Text(Cow::Borrowed(text))
    }
}

/// Quotes the start of the value, for a message.
impl fmt::Display for Datum<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.60}", self.to_value().to_string())
    }
}

impl<'de> Deserialize<'de> for Datum<'de> {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DatumVisitor)
    }
}

/// Builds a [`Datum`] from JSON. Unlike `serde_json::Value`, it borrows strings and keeps the order of the
/// keys.
struct DatumVisitor;

impl<'de> Visitor<'de> for DatumVisitor {
    type Value = Datum<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }
    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Datum::Null)
    }
    fn visit_bool<E>(self, is_true: bool) -> Result<Self::Value, E> {
        Ok(Datum::Bool(is_true))
    }
    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Datum::Int(number))
    }
    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(i64::try_from(number).map_or_else(|_| Datum::Text(number.to_string().into()), Datum::Int))
    }
    fn visit_f64<E>(self, number: f64) -> Result<Self::Value, E> {
        // From 2^53 on, a float may have lost digits. Its exponent keeps it from passing as an integer.
        let text =
            if number.abs() < (1_u64 << 53) as f64 { number.to_string() } else { format!("{number:e}") };
        Ok(integer(&text).map_or(Datum::Text(text.into()), Datum::Int))
    }
    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
        Ok(text.into())
    }
    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Datum::Text(text.to_owned().into()))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let mut all = Vec::new();
        while let Some(item) = items.next_element()? {
            all.push(item);
        }
        Ok(Datum::List(all))
    }
    fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<Self::Value, A::Error> {
        let mut all = Vec::new();
        while let Some(name) = pairs.next_key()? {
            if all.is_empty() {
                all = Vec::with_capacity(8);
            }
            all.push((name, pairs.next_value()?));
        }
        Ok(Datum::Map(all))
    }
}
