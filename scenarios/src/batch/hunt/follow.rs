//! Follows up a near miss: a run in which the lock failed, but the data survived.
//!
//! Losing fenced data takes a failure of the lock and a client that writes at the wrong moment. Searching for one
//! after the other takes far fewer runs than waiting for both to coincide.

use fencepost_checker::analysis::Line;

use super::oracle::{Observation, Stop};
use super::swarm::Swarm;
use super::trial::Trial;
use super::{Hunt, Property};

impl Hunt {
    /// Runs a numbered trial and any variations of it. Only the last run can have a violation. Returns `None` if the
    /// runs were cancelled.
    pub(crate) fn explore(&self, number: u64, stop: Stop) -> Option<Vec<(Trial, Observation)>> {
        let mut swarm = Swarm::new(self, !number);
        let (mut runs, mut trial) = (Vec::<(Trial, Observation)>::new(), self.trial(number));
        let (mut nearest, mut allowed) = (0, 0);
        loop {
            let observation = self.observe(&trial, stop)?;
            let (earned, is_found) = (self.variations(&observation), !observation.violations.is_empty());
            if earned >= allowed {
                (nearest, allowed) = (runs.len(), earned);
            }
            runs.push((trial, observation));
            if is_found || runs.len() > allowed {
                return Some(runs);
            }
            trial = swarm.variation(runs[nearest].0.clone());
        }
    }

    /// Returns `true` if the fence relies on tokens, and those of this run did not increase.
    pub(crate) fn has_bad_tokens(&self, observation: &Observation) -> bool {
        self.row().fence.promise().has_bar()
            && observation.result.as_ref().is_some_and(|it| it.analysis.contract.tokens == Line::Broken)
    }

    /// Returns the number of variations that a run earns, by how near it came to passing the fence.
    fn variations(&self, observation: &Observation) -> usize {
        let Some(result) = observation.result.as_ref().filter(|_| self.property == Property::Data) else {
            return 0;
        };
        let (analysis, counts) = (&result.analysis, &result.analysis.counts);
        if self.has_bad_tokens(observation) {
            48
        } else if counts.stale_accepted + counts.stale_rejected > 0 || !analysis.contract.broken().is_empty()
        {
            4
        } else {
            0
        }
    }
}
