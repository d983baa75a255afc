//! Finds the server-side timers that end a stalled session. Skipping time does not fire them, so they need a real wait.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use regex::Regex;

use crate::process::lock;
use crate::wire::{Decoder, Request, Response};

/// A setting in a statement, a call of `set_config`, a start-up message or the catalogue, with a literal or a parameter.
static SETTING: LazyLock<Regex> = LazyLock::new(|| {
    let names = "idle_in_transaction_session|idle_session|transaction|wait";
    let pattern =
        format!(r"(?i)\b({names})_timeout'?\s*(?:=|to\b|,|\x00)\s*'?(?:([0-9]+)\s*(ms|s|min|h|d)?|[$?])");
    Regex::new(&pattern).expect("the pattern is valid")
});

/// The timers that the job has set, each with its length if that is known, and whether it runs only in a transaction.
#[derive(Default)]
pub(crate) struct Timers(Mutex<BTreeSet<(Option<Duration>, bool)>>);

impl Timers {
    /// Notes the timers that a text sets.
    pub(crate) fn scan(&self, text: &str) {
        for setting in SETTING.captures_iter(text) {
            let default_unit = if setting[1].eq_ignore_ascii_case("wait") { "s" } else { "ms" };
            let unit_ms: u64 = match setting.get(3).map_or(default_unit, |it| it.as_str()) {
                "ms" => 1,
                "s" => 1_000,
                "min" => 60_000,
                "h" => 3_600_000,
                _ => 86_400_000,
            };
            let number = setting.get(2).and_then(|it| it.as_str().parse::<u64>().ok());
            let length = number.map(|it| Duration::from_millis(it.saturating_mul(unit_ms)));
            let needs_transaction = setting[1].to_lowercase().contains("transaction");
            lock(&self.0).extend((length != Some(Duration::ZERO)).then_some((length, needs_transaction)));
        }
    }

    /// Returns the time by which every timer has fired that fires before a lease ends, or `None` if there is none.
    pub(crate) fn within(&self, lease: Duration, has_transaction: bool) -> Option<Duration> {
        let timers = lock(&self.0);
        let running = timers.iter().filter(|it| has_transaction || !it.1);
        running.map(|it| it.0.unwrap_or(lease)).filter(|it| *it <= lease).max()
    }

    /// Returns a decoder that also scans what a client sends.
    pub(crate) fn watch(self: &Arc<Self>, decoder: Box<dyn Decoder>) -> Box<dyn Decoder> {
        Box::new(Watched(Arc::clone(self), decoder))
    }
}

struct Watched(Arc<Timers>, Box<dyn Decoder>);

impl Decoder for Watched {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        self.0.scan(&String::from_utf8_lossy(chunk));
        self.1.requests(chunk)
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        self.1.responses(chunk)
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
}
