//! Finds a renewal or extension that hides the loss of the lock from its holder.

use std::time::Instant;

use fencepost_scenarios::audit::Check;

use super::Judge;
use crate::audit::finding::Finding;
use crate::audit::log::{A, B, Phase, Tenure};
use crate::tap::{Change, Exchange};

impl Judge<'_> {
    /// Returns A's tenure and the end of a tenure of B that lies within it.
    pub(super) fn interruption(&self) -> Option<(&Tenure, Instant)> {
        let mut ends =
            self.tenures.iter().filter(|it| it.client == B).filter_map(|it| Some((it.granted, it.ended?)));
        ends.find_map(|(granted, ended)| {
            Some((
                self.tenures.iter().find(|it| it.client == A && it.covers(granted) && it.covers(ended))?,
                ended,
            ))
        })
    }

    pub(super) fn is_renewal(&self, exchange: &Exchange) -> bool {
        let phase = self.profile.phase(self.log, exchange).filter(|_| exchange.client == A);
        phase == Some(Phase::Extend) || phase == Some(Phase::Renew) && self.profile.renews
    }

    pub(super) fn retaken_lock(&self) -> Option<Finding> {
        let (tenure, since) = self.interruption()?;
        let mut writes = self.lock_changes().filter(|it| it.effect.is_write());
        // An acquire that returned at a quorum may reach its other servers only after a pause.
        let was_held = |write: &Change| {
            self.lock_changes().any(|it| it.node == write.node && it.owner == Some(A) && it.seen < since)
        };
        let is_retaken = |it: &&Change| {
            it.seen > since && tenure.covers(it.seen) && was_held(it) && self.is_part_of(tenure, it)
        };
        let retaken =
            writes.find(|it| is_retaken(it) && self.exchange(it).is_some_and(|it| self.is_renewal(it)))?;
        // A client that knows of the loss only leaves a lock behind.
        let check = self.log.calls_of(A).rfind(|it| it.phase.maintains() && tenure.covers(it.invoked));
        let phase = self.profile.phase(self.log, self.exchange(retaken)?)?.name();
        let explanation = format!(
            "B acquires and releases the lock. A's {phase} then takes it again, so A misses the loss."
        );
        check
            .is_none_or(|it| it.is_ok())
            .then(|| Finding::proven(Check::RenewLost, retaken.seen, explanation))
    }

    pub(super) fn false_extension(&self) -> Option<Finding> {
        let call = self.log.calls_of(A).rfind(|call| call.phase == Phase::Extend && call.is_ok())?;
        let since = self.log.tenure_at(A, call.invoked)?.granted;
        self.tenures.iter().find(|it| it.client == B && (since..call.invoked).contains(&it.granted))?;
        let explanation = "the late extension succeeds, although B has acquired the lock in between.";
        Some(Finding::proven(Check::LossReported, call.ended()?, explanation.to_owned()))
    }
}
