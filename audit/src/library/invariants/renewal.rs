//! Finds a renewal or extension that hides the loss of the lock from its holder.
//!
//! A is paused, its lease ends, and B acquires and releases the lock. If A's renewal is the same `SET` as its
//! acquire, it then recreates the key, and A never learns that B has changed the resource meanwhile. That
//! fails `renew-lost`. A manual extension that reports success after B's grant fails `loss-reported`.

use std::time::Instant;

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::{Exchange, RecordChange};

use super::Judge;
use crate::library::finding::Finding;
use crate::library::log::{A, B, Phase, Tenure};

/// A whole tenure of B within one of A.
pub(super) struct Interruption<'a> {
    /// A's tenure.
    interrupted: &'a Tenure,
    /// The end of B's tenure.
    pub(super) ended: Instant,
}

impl Judge<'_> {
    /// Returns the first tenure of B that began and ended while A believed that it held the lock.
    pub(super) fn interruption(&self) -> Option<Interruption<'_>> {
        self.tenures.iter().filter(|tenure| tenure.client == B).find_map(|rival| {
            let ended = rival.ended?;
            let interrupted = self
                .tenures
                .iter()
                .find(|tenure| tenure.client == A && tenure.covers(rival.granted) && tenure.covers(ended))?;
            Some(Interruption { interrupted, ended })
        })
    }

    /// Returns `true` if an exchange is a background renewal or a manual extension of A.
    pub(super) fn is_renewal(&self, exchange: &Exchange) -> bool {
        let phase = self.profile.phase(self.log, exchange).filter(|_| exchange.client == A);
        phase == Some(Phase::Extend) || phase == Some(Phase::Renew) && self.profile.renews
    }

    /// Returns a finding if A's renewal wrote the lock again after B had held it, and no later call told A of
    /// the loss.
    pub(super) fn retaken_lock(&self) -> Option<Finding> {
        let Interruption { interrupted: tenure, ended: since } = self.interruption()?;
        let mut writes = self.lock_changes().filter(|change| change.effect.is_write());
        // Only a server on which A had the lock counts. An acquire that returned at a quorum may reach its
        // other servers only after a pause.
        let was_held = |write: &RecordChange| {
            self.lock_changes()
                .any(|change| change.node == write.node && change.owner == Some(A) && change.seen < since)
        };
        let is_retaken = |write: &&RecordChange| {
            write.seen > since
                && tenure.covers(write.seen)
                && was_held(write)
                && self.is_part_of(tenure, write)
        };
        let retaken = writes.find(|write| {
            is_retaken(write) && self.exchange(write).is_some_and(|exchange| self.is_renewal(exchange))
        })?;
        // A client that knows of the loss only leaves a lock behind.
        let last_check =
            self.log.calls_of(A).rfind(|call| call.phase.maintains() && tenure.covers(call.invoked));
        let phase = self.profile.phase(self.log, self.exchange(retaken)?)?.name();
        let explanation = format!(
            "B acquires and releases the lock. A's {phase} then takes it again, so A misses the loss."
        );
        last_check
            .is_none_or(|call| call.is_ok())
            .then(|| Finding::proven(Check::RenewLost, retaken.seen, explanation))
    }

    /// Returns a finding if A's last successful extension came after B had acquired the lock during A's
    /// tenure.
    pub(super) fn false_extension(&self) -> Option<Finding> {
        let call = self.log.calls_of(A).rfind(|call| call.phase == Phase::Extend && call.is_ok())?;
        let since = self.log.tenure_at(A, call.invoked)?.granted;
        self.tenures
            .iter()
            .find(|rival| rival.client == B && (since..call.invoked).contains(&rival.granted))?;
        let explanation = "the late extension succeeds, although B has acquired the lock in between.";
        Some(Finding::proven(Check::LossReported, call.ended()?, explanation.to_owned()))
    }
}
