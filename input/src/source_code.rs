//! Evaluates a duration as it stands in source code, such as `15*time.Second` or `Duration.ofMinutes(10)`.
//!
//! ```text
//! sum     = product {"+" product}
//! product = chain {("*" | "/") chain}
//! chain   = (number | string | "(" sum ")" | member) {"." member}
//! member  = name ["(" [[name "="] sum {"," [name "="] sum}] ")"]
//! ```
//!
//! One grammar serves all languages, because a member's name says what it does: `ofMinutes`, `FromMinutes` and `minutes`
//! all name a unit. Any other name is refused, so a variable is never mistaken for a value.

#[cfg(test)]
mod tests;

use crate::quantity::{self, Kind, MS, SECOND, Span};

const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// The number 1. Numbers have nine decimal places, so a number of seconds equals its time in nanoseconds.
const ONE: i64 = SECOND;
/// The most parentheses in a value, which bounds the recursion.
const PARENTHESES_MAX: usize = 32;

/// The names of the units in the singular, with their lengths in nanoseconds.
const UNITS: [(&[&str], i64); 8] = [
    (&["nanosecond", "nano"], 1),
    (&["microsecond", "micro"], 1_000),
    (&["millisecond", "milli"], MS),
    (&["second", "sec"], SECOND),
    (&["minute"], MINUTE),
    (&["hour"], HOUR),
    (&["day"], DAY),
    (&["week"], 7 * DAY),
];
/// The prefixes with which a unit's name converts a time to a number.
const CONVERSIONS: [&str; 5] = ["to", "total", "inwhole", "in", "get"];
/// The packages and types that qualify a member.
const NAMESPACES: &str = "java kotlin system util concurrent temporal time datetime duration timespan timeunit \
                          chronounit durationunit carboninterval";
/// The casts and parsers, which return their argument as far as its value goes.
const CASTS: &str = "int int32 int64 long float duration parse parseduration dateinterval";

/// The result of an expression. Numbers are multiples of [`ONE`], and times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Value {
    /// A number without a unit.
    Number(i128),
    /// A number that the code has converted from a time, with its unit.
    Count(i128, i64),
    /// A length of time.
    Time(i128),
    /// `5.minutes`, which Ruby passes to a library as a number of seconds.
    Suffixed(i128),
    /// A constant such as `time.Second` or `TimeUnit.SECONDS`.
    Unit(i64),
}

/// The reason why a text is not a duration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It does not follow the grammar.
    Malformed,
    /// It has a name whose meaning is not known, as that of a variable.
    Unknown(String),
    /// It is a number, and the setting has no unit of its own.
    NoUnit,
    /// It gives a number in this unit, in nanoseconds, to a setting that takes another.
    OtherUnit(i64),
    /// It is too long, finer than a nanosecond, or has a division whose result depends on the language.
    Inexact,
}

type Result<T> = std::result::Result<T, Refusal>;
/// An argument of a call, with its keyword if it has one.
type Argument<'t> = (Option<&'t str>, Value);

/// Evaluates a duration, a number and its `TimeUnit`, or the two ends of a range. `unit_ns` is the unit of a bare number.
pub fn duration(text: &str, unit_ns: Option<i64>) -> Result<Span> {
    if text.matches('(').count() > PARENTHESES_MAX {
        return Err(Refusal::Malformed);
    }
    let mut parser = Parser { rest: text };
    let arguments = parser.arguments()?;
    let ns = |value: Value| i64::try_from(value.time_ns(unit_ns)?).map_err(|_| Refusal::Inexact);
    match arguments[..] {
        _ if !parser.rest.trim().is_empty() => Err(Refusal::Malformed),
        [(None, value)] => ns(value).map(Span::exactly),
        [(None, count), (None, unit @ Value::Unit(_))] => ns(count.times(unit)?).map(Span::exactly),
        [(None, low @ Value::Time(_)), (None, high @ Value::Time(_))] => {
            Ok(Span { low: ns(low)?, high: ns(high)? })
        }
        _ => Err(Refusal::Malformed),
    }
}

impl Value {
    /// Returns a number in multiples of [`ONE`], or a time in nanoseconds.
    fn size(self) -> i128 {
        match self {
            Value::Number(size) | Value::Count(size, _) | Value::Time(size) | Value::Suffixed(size) => size,
            Value::Unit(ns) => ns.into(),
        }
    }

    fn is_time(self) -> bool {
        matches!(self, Value::Time(_) | Value::Suffixed(_) | Value::Unit(_))
    }

    /// Gives `size`, the result of arithmetic on `self` and `other`, the type that follows from theirs.
    fn combined(self, other: Value, size: i128) -> Value {
        match (self, other) {
            (Value::Suffixed(_), _) | (_, Value::Suffixed(_)) => Value::Suffixed(size),
            _ if self.is_time() || other.is_time() => Value::Time(size),
            _ => Value::Number(size),
        }
    }

    fn plus(self, other: Value) -> Result<Value> {
        if self.is_time() != other.is_time() {
            return Err(Refusal::Malformed);
        }
        Ok(self.combined(other, self.size().checked_add(other.size()).ok_or(Refusal::Inexact)?))
    }

    fn times(self, other: Value) -> Result<Value> {
        if self.is_time() && other.is_time() {
            return Err(Refusal::Malformed);
        }
        Ok(self.combined(other, scaled(self.size(), other.size(), ONE.into())?))
    }

    fn divided_by(self, other: Value) -> Result<Value> {
        if other.is_time() {
            return Err(Refusal::Malformed);
        }
        let quotient = scaled(self.size(), ONE.into(), other.size())?;
        // Some languages truncate the quotient of two numbers, and others do not.
        let is_certain = self.is_time() || quotient % i128::from(ONE) == 0;
        is_certain.then(|| self.combined(other, quotient)).ok_or(Refusal::Inexact)
    }

    /// Converts a time to a number of units.
    fn counted_in(self, unit_ns: i64) -> Result<Value> {
        if !self.is_time() {
            return Err(Refusal::Malformed);
        }
        Ok(Value::Count(scaled(self.size(), ONE.into(), unit_ns.into())?, unit_ns))
    }

    /// Returns the time that a setting takes this value for, if a bare number is in `unit_ns`.
    fn time_ns(self, unit_ns: Option<i64>) -> Result<i128> {
        match (self, unit_ns) {
            (Value::Count(_, own_ns), Some(unit_ns)) if own_ns != unit_ns => Err(Refusal::OtherUnit(own_ns)),
            (Value::Suffixed(_), Some(MS)) => Err(Refusal::OtherUnit(SECOND)),
            (Value::Count(count, unit_ns), _) | (Value::Number(count), Some(unit_ns)) => {
                scaled(count, unit_ns.into(), ONE.into())
            }
            (Value::Number(_), None) => Err(Refusal::NoUnit),
            (time, _) => Ok(time.size()),
        }
    }
}

/// Returns `size * factor / divisor`, if that is exact.
fn scaled(size: i128, factor: i128, divisor: i128) -> Result<i128> {
    let product = size.checked_mul(factor).filter(|product| product.checked_rem(divisor) == Some(0));
    product.map(|product| product / divisor).ok_or(Refusal::Inexact)
}

/// A recursive-descent parser that evaluates as it reads. Its methods are named after the rules of the grammar.
struct Parser<'t> {
    rest: &'t str,
}

impl<'t> Parser<'t> {
    /// Consumes `token` if it comes next.
    fn skip(&mut self, token: &str) -> bool {
        let Some(rest) = self.rest.trim_start().strip_prefix(token) else { return false };
        self.rest = rest;
        true
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        self.skip(token).then_some(()).ok_or(Refusal::Malformed)
    }

    /// Consumes a name or the digits of a number, which is empty if neither comes next.
    fn word(&mut self) -> &'t str {
        let text = self.rest.trim_start();
        let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let word;
        (word, self.rest) = text.split_at(end.unwrap_or(text.len()));
        word
    }

    fn arguments(&mut self) -> Result<Vec<Argument<'t>>> {
        let mut arguments = Vec::new();
        while arguments.is_empty() || self.skip(",") {
            let start = self.rest;
            let word = self.word();
            let keyword = self.skip("=").then_some(word);
            if keyword.is_none() {
                // The word was the start of the value.
                self.rest = start;
            }
            arguments.push((keyword, self.sum()?));
        }
        Ok(arguments)
    }

    fn sum(&mut self) -> Result<Value> {
        let mut sum = self.product()?;
        while self.skip("+") {
            sum = sum.plus(self.product()?)?;
        }
        Ok(sum)
    }

    fn product(&mut self) -> Result<Value> {
        let mut product = self.chain()?;
        loop {
            if self.skip("*") {
                product = product.times(self.chain()?)?;
            } else if self.skip("/") {
                product = product.divided_by(self.chain()?)?;
            } else {
                return Ok(product);
            }
        }
    }

    fn chain(&mut self) -> Result<Value> {
        // Casts, `new` and PHP's global namespace do not change the value.
        while ["(int)", "(long)", "new ", "\\"].iter().any(|noise| self.skip(noise)) {}
        let mut value = match self.rest.trim_start().chars().next() {
            Some('0'..='9') => Some(self.number()?),
            Some(quote @ ('"' | '\'')) => Some(self.string(quote)?),
            _ if self.skip("(") => {
                let inner = self.sum()?;
                self.expect(")")?;
                Some(inner)
            }
            _ => self.member(None)?,
        };
        while self.skip(".") || self.skip("::") {
            value = self.member(value)?;
        }
        value.ok_or(Refusal::Malformed)
    }

    /// Reads `30_000L`, `1.5` or `60e3`.
    fn number(&mut self) -> Result<Value> {
        let mut digits = self.word().to_owned();
        // In `5.minutes`, the dot starts a member and not a fraction.
        let after_dot = self.rest.strip_prefix('.').unwrap_or_default();
        if after_dot.starts_with(|next: char| next.is_ascii_digit()) {
            self.skip(".");
            digits = format!("{digits}.{}", self.word());
        }
        let digits = digits.to_lowercase().replace('_', "");
        let digits = digits.strip_suffix(['l', 'f']).unwrap_or(&digits);
        let (mantissa, exponent) = digits.split_once('e').unwrap_or((digits, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let (Ok(size), Ok(exponent)) = (format!("{whole}{fraction}").parse(), exponent.parse::<u32>()) else {
            return Err(Refusal::Malformed);
        };
        let power = |exponent: u32| 10_i128.checked_pow(exponent).ok_or(Refusal::Inexact);
        // The 9 converts to multiples of `ONE`.
        scaled(size, power(exponent.saturating_add(9))?, power(fraction.len() as u32)?).map(Value::Number)
    }

    fn string(&mut self, quote: char) -> Result<Value> {
        let (content, rest) = self.rest.trim_start()[1..].split_once(quote).ok_or(Refusal::Malformed)?;
        self.rest = rest;
        literal_ns(content).map(|ns| Value::Time(ns.into())).ok_or(Refusal::Malformed)
    }

    /// Applies the next member to `receiver`. Both that and the result are `None` for a namespace.
    fn member(&mut self, receiver: Option<Value>) -> Result<Option<Value>> {
        let name = self.word();
        let is_call = self.skip("(");
        let mut arguments = Vec::new();
        if is_call && !self.skip(")") {
            arguments = self.arguments()?;
            self.expect(")")?;
        }
        let folded = name.to_lowercase().replace('_', "");
        match receiver {
            _ if name.is_empty() => Err(Refusal::Malformed),
            None if !is_call && is_among(NAMESPACES, &folded) => Ok(None),
            None if !is_call => Ok(Some(Value::Unit(unit_ns(&folded).ok_or_else(|| unknown(name))?))),
            None => function(&folded, &arguments).ok_or_else(|| unknown(name))?.map(Some),
            Some(value) => {
                method(value, &folded, is_call, &arguments).ok_or_else(|| unknown(name))?.map(Some)
            }
        }
    }
}

fn unknown(name: &str) -> Refusal {
    Refusal::Unknown(name.to_owned())
}

/// Returns `true` if `name` is one of `names`, which are separated by spaces.
fn is_among(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

/// Returns the length of the unit with this lower-case name, in the singular or the plural.
fn unit_ns(name: &str) -> Option<i64> {
    let singular = name.strip_suffix('s').unwrap_or(name);
    UNITS.iter().find(|(names, _)| names.contains(&singular)).map(|(_, ns)| *ns)
}

/// Returns the length of the unit that `name` has after one of `prefixes`, as in `ofminutes`.
fn unit_after(prefixes: &[&str], name: &str) -> Option<i64> {
    prefixes.iter().find_map(|prefix| unit_ns(name.strip_prefix(prefix)?))
}

/// Evaluates a constructor or a static method. Returns `None` if it is not known with these arguments.
fn function(name: &str, arguments: &[Argument<'_>]) -> Option<Result<Value>> {
    let units_ns = match (name, arguments) {
        (_, [(None, value)]) if is_among(CASTS, name) => return Some(Ok(*value)),
        ("of", [(None, count), (None, unit @ Value::Unit(_))]) => return Some(count.times(*unit)),
        ("timespan", [(None, _), _, _]) => vec![HOUR, MINUTE, SECOND],
        ("timespan", [(None, _), _, _, _]) => vec![DAY, HOUR, MINUTE, SECOND],
        ("timedelta", _) => {
            arguments.iter().map(|(keyword, _)| unit_ns((*keyword)?)).collect::<Option<_>>()?
        }
        (_, [(None, _)]) => vec![unit_after(&["of", "from", ""], name)?],
        _ => return None,
    };
    let mut terms = arguments.iter().zip(units_ns).map(|((_, count), ns)| count.times(Value::Unit(ns)));
    Some(terms.try_fold(Value::Time(0), |sum, term| sum.plus(term?)))
}

/// Evaluates a method or property of a value. Returns `None` if it is not known with these arguments.
fn method(value: Value, name: &str, is_call: bool, arguments: &[Argument<'_>]) -> Option<Result<Value>> {
    Some(match (value, name, arguments) {
        (Value::Suffixed(ns) | Value::Time(ns), "tojavaduration", []) => Ok(Value::Time(ns)),
        (Value::Suffixed(_), "toi" | "tof", []) => value.counted_in(SECOND),
        (Value::Number(_) | Value::Count(..), "toi" | "toint" | "tolong", []) => Ok(value),
        (Value::Number(_), "toduration", [(None, unit @ Value::Unit(_))]) => value.times(*unit),
        (Value::Number(_), _, []) => {
            value.times(Value::Unit(unit_ns(name)?)).map(|time| Value::Suffixed(time.size()))
        }
        (Value::Unit(_), _, [(None, count)]) => {
            let unit_ns = unit_after(&["to"], name)?;
            count.times(value).and_then(|time| time.counted_in(unit_ns))
        }
        // Go's `Seconds()` is the whole time, but the property of that name in Python and C# is only one part of it.
        (_, _, []) => value.counted_in(unit_after(&CONVERSIONS, name).or(unit_ns(name).filter(|_| is_call))?),
        _ => return None,
    })
}

/// Parses what libraries read from a string: `10m`, `PT10M`, `1d`, or a `TimeSpan` such as `1.00:10:00`.
pub fn literal_ns(text: &str) -> Option<i64> {
    let parsed = |text: &str| quantity::parse(Kind::Duration, text).ok().filter(|span| span.is_single());
    let times = |count: &str, unit_ns: i64| i64::from(count.parse::<u32>().ok()?).checked_mul(unit_ns);
    match Vec::from_iter(text.split(':'))[..] {
        [hours, minutes, ref seconds @ ..] if seconds.len() <= 1 => {
            let (days, hours) = hours.split_once('.').unwrap_or(("0", hours));
            let seconds_ns = parsed(&format!("{}s", seconds.first().unwrap_or(&"0")))?.high;
            let parts = [times(days, DAY)?, times(hours, HOUR)?, times(minutes, MINUTE)?];
            parts.into_iter().try_fold(seconds_ns, i64::checked_add)
        }
        _ => {
            let iso = text.strip_suffix('d').map_or(text.to_uppercase(), |days| format!("P{days}D"));
            parsed(text).or_else(|| parsed(&iso)).map(|span| span.high)
        }
    }
}
