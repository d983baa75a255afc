//! Parsers for the values of flags that several commands share. Their errors say what is expected.

use fencepost_input::quantity::{self, Kind};
use fencepost_scenarios::SEEDS_MAX;
use fencepost_scenarios::definition::client;

/// Parses `--seed 7`.
pub(super) fn seed(text: &str) -> Result<u64, String> {
    let hint = format!("a seed is a whole number from 0 to {}, such as 7", SEEDS_MAX - 1);
    number(text, &hint, 0, SEEDS_MAX - 1)
}

/// Parses `--seeds 300`.
pub(super) fn seeds(text: &str) -> Result<u64, String> {
    let hint = format!("expected a seed count from 1 to {SEEDS_MAX}, such as 300, 1_000 or 1e6");
    number(text, &hint, 1, SEEDS_MAX)
}

/// Parses `--finding 2`.
pub(super) fn finding(text: &str) -> Result<usize, String> {
    let hint = "expected a finding number, counted from 1";
    Ok(number(text, hint, 1, u64::from(u32::MAX))? as usize)
}

/// Parses `--threads 2`.
pub(super) fn threads(text: &str) -> Result<usize, String> {
    let hint = "expected a thread count, such as 2, or 0 for one per processor";
    Ok(number(text, hint, 0, u64::MAX)?.try_into().unwrap_or(usize::MAX))
}

/// Parses `--permits 3`.
pub(super) fn permits(text: &str) -> Result<usize, String> {
    let hint = "expected a permit count of at least 1";
    Ok(number(text, hint, 1, u64::from(u32::MAX))? as usize)
}

/// Parses `--ttl 10` or `--ttl 500ms` into nanoseconds.
pub(super) fn ttl(text: &str) -> Result<i64, String> {
    let is_bare = text.ends_with(|letter: char| letter.is_ascii_digit());
    let text = if is_bare { format!("{text}s") } else { text.to_owned() };
    let span = quantity::parse(Kind::Duration, &text).ok().filter(|span| span.is_single() && span.low > 0);
    let hint = "expected a positive duration, in seconds or with a unit, such as 10, 0.5 or 500ms";
    span.map(|span| span.low).ok_or_else(|| hint.to_owned())
}

/// Validates the argument of `--library`, which then serves as a lock name. For a library that has an adapter but no
/// model, the error points to `audit`.
pub(super) fn library(name: &str) -> Result<String, String> {
    let why = match client::library_named(name) {
        Ok(library) => return Ok(library.lock.name.to_owned()),
        Err(why) => why,
    };
    Err(match fencepost_audit::adapter::names::adapters().remove(name) {
        None => why,
        Some(adapter) if adapter.is_election => {
            format!("it is not modelled, but `fencepost audit --library {name}` tests the real election")
        }
        Some(_) => format!(
            "it is not modelled, but `audit` can test the real library and print the nearest design:\n  \
             fencepost audit --library {name} --print-design > design.toml\n  fencepost review design.toml"
        ),
    })
}

/// Parses an integer in `low..=high`, accepting forms such as `1_000_000` and `1e6`.
fn number(text: &str, hint: &str, low: u64, high: u64) -> Result<u64, String> {
    let number = parse_integer(text.trim()).filter(|number| (low..=high).contains(number));
    number.ok_or_else(|| hint.to_owned())
}

fn parse_integer(text: &str) -> Option<u64> {
    let (digits, exponent) = match text.split_once(['e', 'E']) {
        Some((digits, exponent)) => (digits, exponent.parse::<u32>().ok()?),
        None => (text, 0),
    };
    let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
        && digits.ends_with(|c: char| c.is_ascii_digit())
        && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_');
    if !is_number {
        return None;
    }
    let number: u64 = digits.replace('_', "").parse().ok()?;
    number.checked_mul(10_u64.checked_pow(exponent)?)
}

#[cfg(test)]
mod tests {
    use super::{seed, seeds, ttl};

    #[test]
    fn integers_accept_underscores_and_exponents() {
        for text in ["1000000", "1_000_000", "1e6", " 10e5 "] {
            assert_eq!(seeds(text), Ok(1_000_000), "{text}");
        }
        for text in ["", "_", "1_", "_1", "e6", "1e", "1e99", "-1", "1.5", "1,000", "0"] {
            assert!(seeds(text).is_err(), "{text}");
        }
        assert_eq!(seed("0"), Ok(0));
    }

    #[test]
    fn ttl_must_be_a_positive_duration() {
        for (text, ns) in [("10", 10_000_000_000), ("0.5", 500_000_000), ("500ms", 500_000_000)] {
            assert_eq!(ttl(text), Ok(ns), "{text}");
        }
        for text in ["0", "-10", "NaN", "inf", "", "1s..2s", "0s", "ten"] {
            assert!(ttl(text).is_err(), "{text}");
        }
    }
}
