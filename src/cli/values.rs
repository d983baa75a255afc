//! Numbers of the command line, and what people are told who type something else.

use fencepost_scenarios::SEEDS_MAX;
use fencepost_scenarios::quantity::{self, Kind};

/// A seed: `--seed 7`.
pub(super) fn seed(text: &str) -> Result<u64, String> {
    let what = format!("a seed is a whole number from 0 to {}, such as 7", SEEDS_MAX - 1);
    number(text, &what, 0, SEEDS_MAX - 1)
}

/// How many seeds: `--seeds 300`.
pub(super) fn seeds(text: &str) -> Result<u64, String> {
    let what = format!(
        "this is how many seeds to run, counted from seed 0: 1 to {SEEDS_MAX}, such as 300, 1_000 or 1e6"
    );
    number(text, &what, 1, SEEDS_MAX)
}

/// Which finding of a run: `--finding 2`.
pub(super) fn finding(text: &str) -> Result<usize, String> {
    let what = "this is the number of a finding, counted from 1, such as 2";
    Ok(number(text, what, 1, u64::from(u32::MAX))? as usize)
}

/// How many threads: `--threads 2`.
pub(super) fn threads(text: &str) -> Result<usize, String> {
    let what = "this is how many threads run seeds, such as 2; 0 means one for each processor";
    Ok(number(text, what, 0, u64::MAX)?.try_into().unwrap_or(usize::MAX))
}

/// How many can have a semaphore at once: `--permits 3`.
pub(super) fn permits(text: &str) -> Result<usize, String> {
    let what = "this is how many can have a semaphore at once, such as 2; at least 1";
    Ok(number(text, what, 1, u64::from(u32::MAX))? as usize)
}

/// How long a lease lasts, in nanoseconds: `--ttl 10`, `--ttl 500ms`.
pub(super) fn ttl(text: &str) -> Result<i64, String> {
    let is_bare = text.ends_with(|letter: char| letter.is_ascii_digit());
    let text = if is_bare { format!("{text}s") } else { text.to_owned() };
    let span = quantity::parse(Kind::Duration, &text).ok().filter(|span| span.is_single() && span.low > 0);
    let what = "this is how long a lease lasts: seconds, or a time with its unit, such as 10, 0.5 or 500ms";
    span.map(|span| span.low).ok_or_else(|| what.to_owned())
}

/// A whole number, also as `1_000_000` or `1e6`.
fn number(text: &str, what: &str, low: u64, high: u64) -> Result<u64, String> {
    let number = whole(text.trim()).filter(|number| (low..=high).contains(number));
    number.ok_or_else(|| what.to_owned())
}

fn whole(text: &str) -> Option<u64> {
    let (digits, zeros) = match text.split_once(['e', 'E']) {
        Some((digits, zeros)) => (digits, zeros.parse::<u32>().ok()?),
        None => (text, 0),
    };
    let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
        && digits.ends_with(|c: char| c.is_ascii_digit())
        && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_');
    let number = if is_number { digits.replace('_', "").parse::<u64>().ok()? } else { return None };
    number.checked_mul(10_u64.checked_pow(zeros)?)
}

#[cfg(test)]
mod tests {
    use super::{seed, seeds, ttl};

    #[test]
    fn large_numbers_may_be_written_as_people_write_them() {
        for text in ["1000000", "1_000_000", "1e6", " 10e5 "] {
            assert_eq!(seeds(text), Ok(1_000_000), "{text}");
        }
        for text in ["", "_", "1_", "_1", "e6", "1e", "1e99", "-1", "1.5", "1,000", "0"] {
            assert!(seeds(text).is_err(), "{text}");
        }
        assert_eq!(seed("0"), Ok(0));
    }

    #[test]
    fn a_lease_lasts_some_time() {
        for (text, ns) in [("10", 10_000_000_000), ("0.5", 500_000_000), ("500ms", 500_000_000)] {
            assert_eq!(ttl(text), Ok(ns), "{text}");
        }
        for text in ["0", "-10", "NaN", "inf", "", "1s..2s", "0s", "ten"] {
            assert!(ttl(text).is_err(), "{text}");
        }
    }
}
