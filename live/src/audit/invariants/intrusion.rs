//! Finds a request that changes another holder's lock.

use std::collections::BTreeSet;

use super::Judge;
use crate::audit::experiment::owner_check;
use crate::audit::finding::Finding;
use crate::audit::log::{A, Mark, Phase, Tenure, name};
use crate::tap::{Change, Effect, Exchange};
use crate::wire::is_row_lock;

impl Judge<'_> {
    /// Returns a finding if a request changed the lock of a holder whose lease had not ended.
    pub(super) fn intrusion(&self, change: &Change) -> Option<Finding> {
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
        let is_other_record = |other: &Change| {
            other.name != change.name && other.seen > self.log.started && !is_row_lock(&other.name)
        };
        if change.effect == Effect::Overwritten && self.lock_changes().any(is_other_record) {
            explanation += &format!(" The changed record is {}.", self.log.generic(&change.name));
        }
        Some(Finding::proven(owner_check(phase), change.seen, explanation))
    }

    /// Returns `true` if a holder kept a record that another client wrote, such as a row that also counts waiters.
    fn is_unharmed(&self, holder: &Tenure, write: &Change) -> bool {
        let mut rivals = self
            .tenures
            .iter()
            .filter(|it| it.client != holder.client && it.granted > write.seen && holder.covers(it.granted));
        // The experiment itself may take the lock from this holder, so only an early grant shows harm.
        if holder.client == A
            || self.log.marked(Mark::Kill(holder.client)).is_some_and(|it| it > holder.granted)
        {
            return !rivals.any(|it| self.profile.is_valid(write.written, it.granted));
        }
        let Some(ended) = holder.ended else { return false };
        let mut later = self
            .lock_changes()
            .filter(|it| it.seen > ended && (it.node, &it.name) == (write.node, &write.name));
        let is_release =
            |it: &Exchange| it.client == holder.client && self.log.phase(it) == Some(Phase::Release);
        let own = later.find(|change| self.log.author(change) == Some(holder.client));
        rivals.next().is_none() && own.and_then(|change| self.exchange(change)).is_some_and(is_release)
    }

    /// Returns `true` if the acquire of one client replaced what the acquire of another had just written.
    pub(super) fn overwrites_grant(&self, intruder: &Tenure, victim: &Tenure) -> bool {
        self.lock_changes()
            .filter(|it| it.effect == Effect::Overwritten && intruder.client != victim.client)
            .any(|it| {
                (self.log.author(it), it.owner) == (Some(intruder.client), Some(victim.client))
                    && (intruder.invoked..intruder.granted).contains(&it.seen)
                    && (victim.invoked..victim.granted).contains(&it.written)
            })
    }

    /// Returns `false` for a record that only a waiter or a renewal writes, since a grant excludes others without it.
    pub(super) fn is_part_of(&self, tenure: &Tenure, change: &Change) -> bool {
        let usual = &self.profile.granted_records - &self.profile.bystanders;
        let is_granted = |it: &&Change| {
            self.log.author(it) == Some(tenure.client) && (tenure.invoked..tenure.granted).contains(&it.seen)
        };
        let own =
            BTreeSet::from_iter(self.lock_changes().filter(is_granted).map(|it| self.log.pattern(&it.name)));
        // Records whose names differ from grant to grant cannot be told apart.
        usual.is_empty() || !usual.is_subset(&own) || usual.contains(&self.log.pattern(&change.name))
    }
}
