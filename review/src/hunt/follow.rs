//! Follows up a near miss: a run in which the lock failed, but the data survived.
//!
//! Losing fenced data takes a failure of the lock and a client that writes at the wrong moment. Searching for one
//! after the other takes far fewer runs than waiting for both to coincide.

use fencepost_input::quantity::{MS, Span};

use super::oracle::{Observation, Stop};
use super::swarm::Swarm;
use super::trial::{HuntTrial, Knob};
use super::{Hunt, Property};

/// The variations that a run earns if its tokens did not increase, so that the fence could let a stale write pass.
const VARIATIONS_AFTER_BAD_TOKENS: usize = 48;
/// The variations that a run earns if a stale write reached the resource, or a guarantee was broken.
const VARIATIONS_AFTER_BREACH: usize = 4;

impl Hunt {
    /// Runs a numbered trial and any variations of it. Only the last run can have a violation. Returns `None` if the
    /// runs were cancelled.
    pub(crate) fn explore(&self, number: u64, stop: Stop) -> Option<Vec<(HuntTrial, Observation)>> {
        // The complement gives the variations another random stream than the one that generated the trial.
        let mut swarm = Swarm::new(self, !number);
        let (mut runs, mut trial) = (Vec::<(HuntTrial, Observation)>::new(), self.trial(number));
        // The index of the nearest miss so far, and the number of variations that it has earned.
        let (mut nearest, mut allowed) = (0, 0);
        let mut is_aimed = false;
        loop {
            let observation = self.screen(&trial, stop)?;
            let (earned, is_found) = (self.variations(&observation), !observation.violations.is_empty());
            // A tie moves to the newer run, so that variations accumulate. `allowed` is a maximum rather than
            // a sum, which bounds the runs of one trial.
            if earned >= allowed {
                (nearest, allowed) = (runs.len(), earned);
            }
            // Repeating this for an aimed run would only find the same duration again.
            let aimed = self.aimed(&trial, &observation).filter(|_| !is_aimed);
            runs.push((trial, observation));
            if is_found || runs.len() > allowed {
                return Some(runs);
            }
            is_aimed = aimed.is_some();
            let (nearest_miss, _) = &runs[nearest];
            trial = aimed.unwrap_or_else(|| swarm.variation(nearest_miss.clone()));
        }
    }

    /// Returns the trial with jobs that end just after a rival has read the data, before the holder can learn of it.
    /// Returns `None` if no rival overtook a holder, or if that would not change the trial.
    fn aimed(&self, trial: &HuntTrial, observation: &Observation) -> Option<HuntTrial> {
        let after_ns = i64::try_from(observation.overtaken_after_ns?).ok()?;
        let work = after_ns + 20 * trial[Knob::Latency].high;
        let mut aimed = trial.clone();
        self.space.set(&mut aimed, Knob::Work, Span::exactly((work / MS + 1) * MS));
        (aimed != *trial).then_some(aimed)
    }

    /// Returns `true` if the fence relies on tokens, and those of this run did not increase.
    pub(crate) fn has_bad_tokens(&self, observation: &Observation) -> bool {
        self.row().fence.promise().has_bar() && observation.breaks_tokens()
    }

    /// Returns the number of variations that a run earns, by how near it came to passing the fence.
    fn variations(&self, observation: &Observation) -> usize {
        let Some(result) = observation.result.as_ref().filter(|_| self.property == Property::Data) else {
            return 0;
        };
        let (analysis, counts) = (&result.analysis, &result.analysis.counts);
        if self.has_bad_tokens(observation) {
            VARIATIONS_AFTER_BAD_TOKENS
        } else if counts.stale_accepted + counts.stale_rejected > 0 || !analysis.contract.broken().is_empty()
        {
            VARIATIONS_AFTER_BREACH
        } else {
            // An overlap alone earns only the run that is aimed at it.
            usize::from(observation.overtaken_after_ns.is_some())
        }
    }
}
