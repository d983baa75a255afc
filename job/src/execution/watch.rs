//! Tells an instance that waits for another from one that is merely slow.
//!
//! While A is paused, B may wait for A's lock, and the trial must then resume A. `advance` feeds a [`Watch`]
//! to notice two kinds of waiting that no server reports:
//!
//! - Polling: B repeats a request, such as a refused `SET lock NX`, more often than a lone instance does.
//! - Sleeping: B sends nothing and uses no processor for longer than a lone instance does.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use fencepost_servers::wire::Answer;

use crate::comparison::profile::SoloBehaviour;
use crate::record::exchange::Exchange;

/// The time without progress after which the reason is sought, and the interval at which that is repeated.
/// It must exceed a local request's round trip, and is paid at every stop of every trial.
pub(crate) const PROBE: Duration = Duration::from_millis(25);

/// The number of times that an attempt must get a response that no serial run has, before it counts as
/// polling. One refusal is not enough, because the instance may give up after it.
const UNKNOWN_REPEATS: usize = 2;
/// The number of repetitions beyond those of a lone instance at which any other attempt counts as polling.
/// It is a margin: a rival's data can add a pass or two to a loop that is not waiting.
const EXTRA_REPEATS: usize = 3;

/// The progress of one instance since it was last allowed to run.
pub(crate) struct Watch {
    /// The number of its requests and responses so far.
    activity: usize,
    /// The time at which that number last changed.
    pub(crate) quiet_since: Instant,
    probed: Instant,
    /// The time for which it has slept since its last activity. Waiting for a processor does not count.
    pub(crate) asleep: Duration,
    /// The number of times that each request, by its masked text, has got each class of response.
    attempts: BTreeMap<(String, Answer), usize>,
}

impl Watch {
    pub(crate) fn new() -> Watch {
        let now = Instant::now();
        Watch {
            activity: 0,
            quiet_since: now,
            probed: now,
            asleep: Duration::ZERO,
            attempts: BTreeMap::new(),
        }
    }

    /// Takes the instance's current count of requests and responses, and restarts the timers if it has
    /// changed.
    pub(crate) fn observe(&mut self, activity: usize) {
        if activity != self.activity {
            *self = Watch { activity, attempts: std::mem::take(&mut self.attempts), ..Watch::new() };
        }
    }

    /// Returns `true` if it is time for another probe.
    pub(crate) fn is_due(&self) -> bool {
        self.probed.elapsed() > PROBE
    }

    /// Records whether a probe has found the instance asleep.
    pub(crate) fn record_probe(&mut self, is_asleep: bool) {
        if is_asleep {
            // A probe is late if the audit itself was held up, and shows nothing about the time in between.
            self.asleep += self.probed.elapsed().min(2 * PROBE);
        }
        self.probed = Instant::now();
    }

    /// Counts an exchange that has ended. Returns `true` if the instance repeats it more often than a lone
    /// one does.
    pub(crate) fn record_attempt(&mut self, exchange: &Exchange, solo_behaviour: &SoloBehaviour) -> bool {
        let answer = exchange.summary.answer;
        let count = self.attempts.entry((exchange.masked_text.clone(), answer)).or_default();
        // A request that the server asked to have resent, such as an unknown `EVALSHA`, was no attempt.
        *count += usize::from(!exchange.is_preliminary);
        let solo_count = solo_behaviour.repeats.get(&(exchange.id.fingerprint.clone(), answer));
        *count >= solo_count.map_or(UNKNOWN_REPEATS, |usual| usual + EXTRA_REPEATS)
    }
}
