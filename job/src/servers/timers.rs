//! Finds the timeouts with which the database ends a stalled session of the job.
//!
//! After `SET idle_in_transaction_session_timeout = '3s'`, PostgreSQL ends a paused instance's session within
//! three seconds, which can protect the job once its lease has expired. The audit only simulates the passing
//! of time, and that fires no timer. The search therefore asks [`Timers::within`] how long it must really
//! wait before it confirms a failure.
//!
//! The settings come from everything that the job sends to the database, and from the stored defaults.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use fencepost_servers::process::lock;
use fencepost_servers::wire::{Decoder, Request, Response};
use regex::Regex;

/// A timeout that is set in a statement, a call of `set_config`, a start-up message or the catalogue. The
/// groups are its name, its number and its unit. The number is missing if the value is a bound parameter.
static SETTING: LazyLock<Regex> = LazyLock::new(|| {
    let names = "idle_in_transaction_session|idle_session|transaction|wait";
    let number = r"(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e[+-]?[0-9]+)?";
    let value = format!(r#"['"]?\s*(?:({number})\s*(?:(us|ms|s|min|h|d)\b)?|[$?])"#);
    let pattern = format!(r"(?i)\b({names})_timeout'?\s*(?:=|to\b|,|\x00)\s*{value}");
    Regex::new(&pattern).expect("the pattern is valid")
});

/// One timeout that ends a session.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Timer {
    /// The length, or `None` if it is unknown.
    length: Option<Duration>,
    /// Whether it runs only while a transaction is open.
    needs_transaction: bool,
}

/// The timers that the job has set, on any of its connections.
#[derive(Default)]
pub(crate) struct Timers(Mutex<BTreeSet<Timer>>);

impl Timers {
    /// Records the timers that a text sets.
    pub(crate) fn scan(&self, text: &str) {
        for setting in SETTING.captures_iter(text) {
            // MySQL's `wait_timeout` is in seconds, and PostgreSQL's settings are in milliseconds.
            let default_unit = if setting[1].eq_ignore_ascii_case("wait") { "s" } else { "ms" };
            let unit_ms = match setting.get(3).map_or(default_unit, |unit| unit.as_str()) {
                "us" => 0.001,
                "ms" => 1.0,
                "s" => 1_000.0,
                "min" => 60_000.0,
                "h" => 3_600_000.0,
                _ => 86_400_000.0,
            };
            // PostgreSQL accepts a fraction, as in `'20.5s'`, and rounds the result to milliseconds.
            let number = setting.get(2).and_then(|digits| digits.as_str().parse::<f64>().ok());
            let length = number.map(|number| Duration::from_millis((number * unit_ms).round() as u64));
            let needs_transaction = setting[1].to_lowercase().contains("transaction");
            // Zero turns a timeout off.
            if length != Some(Duration::ZERO) {
                lock(&self.0).insert(Timer { length, needs_transaction });
            }
        }
    }

    /// Returns the length of the longest timer that fires before a lease ends, or `None` if there is none.
    ///
    /// A longer timer cannot protect the job. One of unknown length might, so it counts as the whole lease.
    pub(crate) fn within(&self, lease: Duration, has_transaction: bool) -> Option<Duration> {
        let timers = lock(&self.0);
        let running = timers.iter().filter(|timer| has_transaction || !timer.needs_transaction);
        running.map(|timer| timer.length.unwrap_or(lease)).filter(|length| *length <= lease).max()
    }

    /// Returns a decoder that also scans what a client sends.
    pub(crate) fn watch(self: &Arc<Self>, decoder: Box<dyn Decoder>) -> Box<dyn Decoder> {
        Box::new(TimerWatcher { timers: Arc::clone(self), decoder })
    }
}

/// A decoder that scans the client's raw bytes, and so also sees the settings in a start-up message.
struct TimerWatcher {
    timers: Arc<Timers>,
    decoder: Box<dyn Decoder>,
}

impl Decoder for TimerWatcher {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        self.timers.scan(&String::from_utf8_lossy(chunk));
        self.decoder.requests(chunk)
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        self.decoder.responses(chunk)
    }

    fn has_partial_request(&self) -> bool {
        self.decoder.has_partial_request()
    }

    fn omitted_responses(&mut self, last_id: u64) -> Vec<Response> {
        self.decoder.omitted_responses(last_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_timer_that_ends_a_session_within_the_lease_counts() {
        for (text, seconds) in [
            ("SET LOCAL idle_in_transaction_session_timeout = '3s'", Some(3)),
            ("set idle_session_timeout to 5000", Some(5)),
            ("user\0app\0transaction_timeout\x002000\0", Some(2)),
            ("SELECT set_config('idle_in_transaction_session_timeout', $1, true)", Some(30)),
            ("SET SESSION wait_timeout = 20", Some(20)),
            ("SET @@SESSION.wait_timeout = 2147483", None),
            ("SET idle_in_transaction_session_timeout = 0; SET statement_timeout = 100", None),
            ("SET innodb_lock_wait_timeout = 2; SELECT @@wait_timeout AS wait_timeout", None),
        ] {
            let timers = Timers::default();
            timers.scan(text);
            assert_eq!(
                timers.within(Duration::from_secs(30), true),
                seconds.map(Duration::from_secs),
                "{text}"
            );
            let outside = timers.within(Duration::from_secs(30), false);
            assert_eq!(outside.is_some(), seconds.is_some() && !text.contains("transaction"), "{text}");
        }
    }

    #[test]
    fn a_length_can_have_a_fraction_or_an_exponent() {
        for (value, milliseconds) in [
            ("'20.5s'", 20_500),
            ("'15.0s'", 15_000),
            ("'0.25 min'", 15_000),
            ("'.5s'", 500),
            ("2500.4", 2_500),
            ("'1e4'", 10_000),
            ("'3000000us'", 3_000),
            ("\"2s\"", 2_000),
        ] {
            let timers = Timers::default();
            timers.scan(&format!("SET idle_in_transaction_session_timeout = {value}"));
            let length = timers.within(Duration::from_secs(30), true);
            assert_eq!(length, Some(Duration::from_millis(milliseconds)), "{value}");
        }
    }
}
