//! Finds a request that changes another holder's lock.
//!
//! The tap attributes each change of a record to one request. If A's late `DEL` removes the key that B wrote
//! 50 ms ago, A's release fails `release-owner`. An acquire that does so fails `acquire-owner`, and a renewal
//! `renew-owner`.
//!
//! Most rules here spare a harmless write: one to a record that the lock does not need, or one after which
//! the holder still has its lock.

use std::collections::BTreeSet;

use fencepost_servers::tap::{Effect, Exchange, RecordChange};
use fencepost_servers::wire::is_row_lock;

use super::Judge;
use crate::library::experiment::owner_check;
use crate::library::finding::Finding;
use crate::library::log::{A, Mark, Phase, Tenure, name};

impl Judge<'_> {
    /// Returns a finding if a request changed the lock of a holder whose lease had not ended.
    pub(super) fn intrusion(&self, change: &RecordChange) -> Option<Finding> {
        let exchange = self.exchange(change).filter(|_| self.profile.is_lock(self.log, change))?;
        let victim = self.rival(exchange.client, change.seen, Some(change.written))?;
        let phase = self.profile.phase(self.log, exchange)?;
        let verb = match change.effect {
            _ if change.owner != Some(victim.client) || !self.is_part_of(victim, change) => return None,
            Effect::Deleted => "deletes",
            // A renewal of a row leaves its holder in place, so the harm does not show in the row.
            Effect::Overwritten if self.log.phase(exchange).is_some_and(Phase::maintains) => "changes",
            Effect::Overwritten if !self.is_unharmed(victim, change) => "overwrites",
            // Whether a waiter keeps a dead holder's lock alive is a matter of availability.
            Effect::Extended if phase != Phase::Acquire => "extends",
            Effect::Shortened if phase != Phase::Acquire => "shortens",
            _ => return None,
        };
        let [intruder, victim] = [exchange.client, victim.client].map(name);
        let mut explanation = format!("{intruder}'s {} {verb} the lock that {victim} holds.", phase.name());
        // If the lock has several records, naming this one lets its author judge whether it is a mere
        // counter.
        let is_other_record = |other: &RecordChange| {
            other.name != change.name && other.seen > self.log.started && !is_row_lock(&other.name)
        };
        if change.effect == Effect::Overwritten && self.lock_changes().any(is_other_record) {
            explanation += &format!(" The changed record is {}.", self.log.normalise(&change.name));
        }
        Some(Finding::proven(owner_check(phase), change.seen, explanation))
    }

    /// Returns `true` if a holder kept its lock although another client wrote its record, such as a row that
    /// also counts waiters.
    fn is_unharmed(&self, holder: &Tenure, write: &RecordChange) -> bool {
        let mut rivals = self.tenures.iter().filter(|rival| {
            rival.client != holder.client && rival.granted > write.seen && holder.covers(rival.granted)
        });
        // The experiment itself may take the lock from this holder, so only an early grant shows harm.
        if holder.client == A
            || self.log.marked(Mark::Kill(holder.client)).is_some_and(|killed| killed > holder.granted)
        {
            return !rivals.any(|rival| self.profile.is_valid(write.written, rival.granted));
        }
        // Any other holder must have kept the lock to the end: no rival got it, and its own release still
        // changed the record.
        let Some(ended) = holder.ended else { return false };
        let mut later = self
            .lock_changes()
            .filter(|change| change.seen > ended && (change.node, &change.name) == (write.node, &write.name));
        let is_release = |exchange: &Exchange| {
            exchange.client == holder.client && self.log.phase(exchange) == Some(Phase::Release)
        };
        let own = later.find(|change| self.log.author(change) == Some(holder.client));
        rivals.next().is_none() && own.and_then(|change| self.exchange(change)).is_some_and(is_release)
    }

    /// Returns `true` if the acquire of one client replaced what the acquire of another had just written.
    pub(super) fn overwrites_grant(&self, intruder: &Tenure, victim: &Tenure) -> bool {
        self.lock_changes()
            .filter(|change| change.effect == Effect::Overwritten && intruder.client != victim.client)
            .any(|change| {
                (self.log.author(change), change.owner) == (Some(intruder.client), Some(victim.client))
                    && (intruder.invoked..intruder.granted).contains(&change.seen)
                    && (victim.invoked..victim.granted).contains(&change.written)
            })
    }

    /// Returns `true` if the changed record belongs to a tenure's lock. One that only a waiter or a renewal
    /// writes does not, since a grant excludes others without it.
    pub(super) fn is_part_of(&self, tenure: &Tenure, change: &RecordChange) -> bool {
        let usual = &self.profile.granted_records - &self.profile.auxiliary_records;
        let is_by_acquire = |write: &&RecordChange| {
            self.log.author(write) == Some(tenure.client)
                && (tenure.invoked..tenure.granted).contains(&write.seen)
        };
        let own: BTreeSet<_> =
            self.lock_changes().filter(is_by_acquire).map(|write| self.log.pattern(&write.name)).collect();
        // If this grant has not written the usual records, their names differ from grant to grant. They
        // cannot then be told apart, so every record counts.
        usual.is_empty() || !usual.is_subset(&own) || usual.contains(&self.log.pattern(&change.name))
    }
}
