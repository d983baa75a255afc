//! Detects that a worker which never exits has finished: it goes on polling, but the data has stopped
//! changing.
//!
//! Only the time limit tells a worker from a slow job, so its first run lasts until then. That run yields a
//! *settling time*, a little longer than any wait that the worker has shown. In later runs, `advance` treats
//! the worker as finished once the data has been unchanged for that long. For example, a worker that polls
//! every second is stopped about two seconds after its last change.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::comparison::normaliser::Normaliser;
use crate::record::exchange::Exchange;
use crate::record::serial::ClockAdvance;
use crate::record::state::{Rows, State};
use crate::record::{Timestamp, now};

/// The interval at which the data is read.
const SAMPLING: Duration = Duration::from_millis(100);
/// The time that is added to the longest wait that the worker has shown, to allow for a slow machine.
const MARGIN: Duration = Duration::from_millis(500);
/// The longest interval between polls that is waited for. Every run of a worker pays this wait.
const POLL_MAX: Duration = Duration::from_secs(5);
/// The number of settling times after which a worker is stopped even if it is never seen between two polls.
pub(super) const SETTLING_TIMES_MAX: u32 = 4;

/// The history of the data in one run, from which a worker's idleness is judged.
pub(crate) struct IdleDetector {
    normaliser: Normaliser,
    /// Every distinct state so far. A lock that each poll takes and releases adds no new one after the first
    /// poll.
    states: Vec<Rows>,
    /// The time of the last reading.
    sampled: Timestamp,
    /// The time of the last new state, or at which the running instance got its turn.
    since: Timestamp,
    /// The longest time that has passed before a new state.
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

    /// Returns the number of distinct states so far, which grows whenever an instance makes progress.
    pub(crate) fn count(&self) -> usize {
        self.states.len()
    }

    /// Returns `true` if it is time to read the data again.
    pub(crate) fn is_due(&self) -> bool {
        now() > self.sampled + SAMPLING
    }

    pub(crate) fn restart(&mut self) {
        self.since = now();
    }

    /// Records a reading of the data, which is `None` while a table is locked. `exchanges` are those of the
    /// running instance.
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

    /// Returns `true` if the instance has repeated a request since the last change, or waits in a blocking
    /// one.
    fn is_polling(&self, exchanges: &[Exchange]) -> bool {
        let mut fingerprints = BTreeSet::new();
        let mut recent = exchanges.iter().filter(|exchange| exchange.granted > Some(self.since));
        recent.any(|exchange| !fingerprints.insert(&exchange.id.fingerprint))
            || exchanges.iter().any(is_blocking_read)
    }

    /// Returns the settling time of an instance that is about to reach the `timeout`, or `None` if it is no
    /// worker.
    ///
    /// A worker is polling, and has changed nothing for more than half of the timeout. Any other instance
    /// hangs or is slow.
    pub(crate) fn settling_time(&self, exchanges: &[Exchange], timeout: Duration) -> Option<Duration> {
        let sleeps = exchanges.windows(2).filter_map(|pair| pair[1].granted?.checked_sub(pair[0].ended?));
        let wait = self.longest_wait.max(sleeps.max().unwrap_or_default().min(POLL_MAX));
        let is_worker = now() - self.since > timeout / 2 && self.is_polling(exchanges);
        // The result must exceed the longest wait, which varies between runs.
        is_worker.then(|| wait * 3 / 2 + MARGIN)
    }

    /// Returns `true` if a worker has finished.
    ///
    /// It gets longer unless it is between two polls, because stopping it within one could leave a lock
    /// behind.
    pub(crate) fn has_settled(&self, exchanges: &[Exchange], settling_time: Duration, is_busy: bool) -> bool {
        let is_at_rest = !is_busy
            && exchanges.iter().all(|exchange| exchange.ended.is_some() || is_blocking_read(exchange))
            && exchanges.last().is_some_and(|exchange| !exchange.summary.is_in_transaction);
        let settling_times = if is_at_rest && self.is_polling(exchanges) { 1 } else { SETTLING_TIMES_MAX };
        now() - self.since > settling_time * settling_times
    }
}

/// Returns `true` for a request such as `BLPOP` that is waiting for work. A database's waits are for locks.
fn is_blocking_read(exchange: &Exchange) -> bool {
    exchange.is_in_flight() && exchange.may_block && !exchange.server.is_database()
}
