//! Formats counts, rates with their confidence intervals, and durations, and wraps text without separating a number
//! from its unit.

use fencepost_input::quantity::{Kind, Span};

use crate::interval::Interval;
use crate::wording::unbroken;

/// Formats a number with thousands separators: `9,600`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a count with a noun that has a regular plural: `1 run`, `1,200 runs`.
pub fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(count), if count == 1 { "" } else { "s" })
}

/// Formats a count with the 95 % confidence interval of its rate: `281 (90–96 %)`, `0 (< 1.3 %)`.
pub fn rate(hits: u64, trials: u64) -> String {
    format!("{} ({})", grouped(hits), interval(hits, trials))
}

/// Formats the 95 % Wilson interval of a rate: `90–96 %`, `< 1.3 %`, `> 98.7 %`.
pub fn interval(hits: u64, trials: u64) -> String {
    let Interval { low, high } = Interval::wilson(hits, trials);
    let percent = |rate: f64| rate * 100.0;
    if trials == 0 {
        "no data".to_owned()
    } else if hits == 0 {
        // Round up, so that the printed number is still an upper bound.
        format!("< {} %", ceiling(percent(high)))
    } else if hits == trials {
        format!("> {} %", floor(percent(low)))
    } else {
        between(Interval { low, high })
    }
}

/// Formats a percentage with its confidence interval: `21 % (19–23 %)`, `none (< 1.3 %)`.
pub fn share_between(part: u64, whole: u64, interval: Interval) -> String {
    let between = match part {
        0 => format!("< {} %", ceiling(interval.high * 100.0)),
        _ => between(interval),
    };
    format!("{} ({between})", share(part, whole))
}

/// Formats an interval, with one decimal place if it lies below 10 %.
fn between(interval: Interval) -> String {
    let (low, high) = (interval.low * 100.0, interval.high * 100.0);
    if high < 10.0 { format!("{low:.1}–{high:.1} %") } else { format!("{low:.0}–{high:.0} %") }
}

/// Formats a percentage: `24 %`, `0.3 %`, `none`.
pub fn share(part: u64, whole: u64) -> String {
    let percent = part as f64 * 100.0 / whole.max(1) as f64;
    match percent {
        _ if part == 0 => "none".to_owned(),
        small if small < 0.1 => "less than 0.1 %".to_owned(),
        some if some < 10.0 => format!("{some:.1} %"),
        many => format!("{many:.0} %"),
    }
}

/// Formats a percentage, rounded up to one decimal place.
fn ceiling(percent: f64) -> String {
    decimals((percent * 10.0).ceil() / 10.0)
}

/// Formats a percentage, rounded down to one decimal place.
fn floor(percent: f64) -> String {
    decimals((percent * 10.0).floor() / 10.0)
}

/// Formats one decimal place, unless the number is whole.
fn decimals(percent: f64) -> String {
    if percent.fract() == 0.0 { format!("{percent:.0}") } else { format!("{percent:.1}") }
}

/// Formats an approximate duration: `2.3 days`, `4.1 h`, `12.0 min`, `3.2 s`.
pub fn long_time(ns: u64) -> String {
    let seconds = ns as f64 / 1e9;
    let (number, unit) = match seconds {
        s if s >= 2.0 * 86_400.0 => (s / 86_400.0, "days"),
        s if s >= 2.0 * 3_600.0 => (s / 3_600.0, "h"),
        s if s >= 120.0 => (s / 60.0, "min"),
        s => (s, "s"),
    };
    if number >= 100.0 { format!("{} {unit}", grouped(number as u64)) } else { format!("{number:.1} {unit}") }
}

/// Wraps text to `width` columns, indenting the first line with `first` and the others with `rest`.
pub fn wrapped(text: &str, width: usize, first: &str, rest: &str) -> String {
    let options = textwrap::Options::new(width.max(20)).initial_indent(first).subsequent_indent(rest);
    let options = options.break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
    // No-break spaces are needed only during wrapping.
    textwrap::fill(text, options).replace('\u{a0}', " ")
}

/// Joins text into one line, with a no-break space between each number and its unit.
pub fn with_units(text: &str) -> String {
    let mut line = String::new();
    let mut after_number = false;
    for word in text.split_ascii_whitespace() {
        let unit = word.trim_end_matches(|c: char| c.is_ascii_punctuation() && c != '%');
        let is_unit = ["ns", "us", "ms", "s", "min", "h", "%"].contains(&unit);
        if !line.is_empty() {
            line.push(if after_number && is_unit { '\u{a0}' } else { ' ' });
        }
        line += word;
        after_number = word.ends_with(|c: char| c.is_ascii_digit());
    }
    line
}

/// Formats a configured duration exactly.
pub fn exact(ns: i64) -> String {
    unbroken(&Span::exactly(ns).in_prose(Kind::Duration))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_counts_rates_and_durations() {
        assert_eq!(grouped(0), "0");
        assert_eq!(grouped(999), "999");
        assert_eq!(grouped(1_234_567), "1,234,567");
        assert_eq!(rate(0, 300), "0 (< 1.3 %)");
        assert_eq!(rate(300, 300), "300 (> 98.7 %)");
        assert_eq!(rate(281, 300), "281 (90–96 %)");
        assert_eq!(rate(2, 300), "2 (0.2–2.4 %)");
        assert_eq!(rate(0, 0), "0 (no data)");
        assert_eq!(
            [share(0, 9), share(1, 9_999), share(3, 100), share(9, 9)],
            ["none", "less than 0.1 %", "3.0 %", "100 %"]
        );
        assert_eq!(long_time(1_500_000_000), "1.5 s");
        assert_eq!(long_time(86_400_000_000_000 * 250), "250 days");
    }
}
