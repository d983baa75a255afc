//! Tells when a worker that never exits has finished: it goes on polling, but the data has stopped changing.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::job::comparison::normaliser::Normaliser;
use crate::job::record::exchange::Exchange;
use crate::job::record::serial::ClockAdvance;
use crate::job::record::state::{Rows, State};
use crate::job::record::{Timestamp, now};

/// The interval at which the data is read.
const SAMPLING: Duration = Duration::from_millis(100);
/// The time that is added to the longest wait that the worker has shown.
const MARGIN: Duration = Duration::from_millis(500);
/// The longest interval between polls that is waited for.
const POLL_MAX: Duration = Duration::from_secs(5);

/// The changes of the data in one run.
pub(crate) struct IdleDetector {
    normaliser: Normaliser,
    /// Every state so far. A lock that each poll takes and releases adds no new one.
    states: Vec<Rows>,
    sampled: Timestamp,
    /// The time of the last new state, or at which the running instance got its turn.
    since: Timestamp,
    longest_wait: Duration,
}

impl IdleDetector {
    pub(crate) fn new(normaliser: Normaliser) -> IdleDetector {
        IdleDetector {
            normaliser,
            states: vec![Rows::default()],
            sampled: now(),
            since: now(),
            longest_wait: Duration::ZERO,
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.states.len()
    }

    pub(crate) fn is_due(&self) -> bool {
        now() > self.sampled + SAMPLING
    }

    pub(crate) fn restart(&mut self) {
        self.since = now();
    }

    /// Takes the current state, unless a table is locked, and the exchanges of the running instance.
    pub(crate) fn record(&mut self, state: Option<State>, exchanges: &[Exchange]) {
        self.sampled = now();
        let rows = state.map(|state| self.normaliser.normalise(&state, &ClockAdvance::default()));
        if let Some(rows) = rows.filter(|rows| !self.states.contains(rows)) {
            self.states.push(rows);
            self.longest_wait = self.longest_wait.max(now() - self.since);
            self.restart();
        } else if exchanges.is_empty() {
            // The process is still starting.
            self.restart();
        }
    }

    /// Returns `true` if the instance has repeated a request since the last change, or waits in a blocking one.
    fn is_polling(&self, exchanges: &[Exchange]) -> bool {
        let mut fingerprints = BTreeSet::new();
        let mut recent = exchanges.iter().filter(|exchange| exchange.granted > Some(self.since));
        recent.any(|exchange| !fingerprints.insert(&exchange.id.fingerprint))
            || exchanges.iter().any(is_blocking_read)
    }

    /// Returns the time after which an instance that has reached the `timeout` can count as finished, or `None` if it hangs.
    pub(crate) fn settling_time(&self, exchanges: &[Exchange], timeout: Duration) -> Option<Duration> {
        let sleeps = exchanges.windows(2).filter_map(|pair| pair[1].granted?.checked_sub(pair[0].ended?));
        let wait = self.longest_wait.max(sleeps.max().unwrap_or_default().min(POLL_MAX));
        (now() - self.since > timeout / 2 && self.is_polling(exchanges)).then(|| wait * 3 / 2 + MARGIN)
    }

    /// Returns `true` if a worker has finished. It is stopped between two polls, if it gets there.
    pub(crate) fn has_settled(&self, exchanges: &[Exchange], settling_time: Duration, is_busy: bool) -> bool {
        let is_at_rest = !is_busy
            && exchanges.iter().all(|exchange| exchange.ended.is_some() || is_blocking_read(exchange))
            && exchanges.last().is_some_and(|exchange| !exchange.summary.is_in_transaction);
        now() - self.since > settling_time * if is_at_rest && self.is_polling(exchanges) { 1 } else { 4 }
    }
}

fn is_blocking_read(exchange: &Exchange) -> bool {
    exchange.is_in_flight() && exchange.may_block && !exchange.server.is_database()
}
