//! Tells an instance that waits for another from one that is merely slow.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::job::comparison::profile::SoloBehaviour;
use crate::job::record::exchange::Exchange;
use crate::wire::Answer;

/// The time without progress after which the reason is sought, and the interval at which that is repeated.
pub(crate) const PROBE: Duration = Duration::from_millis(25);

/// The progress of one instance since it was last allowed to run.
pub(crate) struct Watch {
    activity: usize,
    pub(crate) quiet_since: Instant,
    probed: Instant,
    /// The time for which it has slept since its last activity. Waiting for a processor does not count.
    pub(crate) asleep: Duration,
    /// The number of times that each attempt has got each class of response.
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

    pub(crate) fn observe(&mut self, activity: usize) {
        if activity != self.activity {
            *self = Watch { activity, attempts: std::mem::take(&mut self.attempts), ..Watch::new() };
        }
    }

    pub(crate) fn is_due(&self) -> bool {
        self.probed.elapsed() > PROBE
    }

    pub(crate) fn record_probe(&mut self, is_asleep: bool) {
        if is_asleep {
            self.asleep += self.probed.elapsed().min(2 * PROBE);
        }
        self.probed = Instant::now();
    }

    /// Counts an exchange that has ended. Returns `true` if the instance repeats it more often than a lone one does.
    pub(crate) fn record_attempt(&mut self, exchange: &Exchange, solo_behaviour: &SoloBehaviour) -> bool {
        let answer = exchange.summary.answer;
        let count = self.attempts.entry((exchange.masked_text.clone(), answer)).or_default();
        *count += usize::from(!exchange.is_preliminary);
        *count
            >= solo_behaviour
                .repeats
                .get(&(exchange.id.fingerprint.clone(), answer))
                .map_or(2, |usual| usual + 3)
    }
}
