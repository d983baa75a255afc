//! Finds leases by experiment: a lease is a time whose passing lets the rival do what it otherwise cannot.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_scenarios::internal::job::{Condition, Schedule};

use super::Search;
use crate::job::comparison::expiry::Expiry;
use crate::job::comparison::footprint::{Footprint, Progress};
use crate::job::comparison::hold::Hold;
use crate::job::explanation::untested::TimeSkip;
use crate::job::record::Wait;
use crate::job::record::serial::ClockAdvance;
use crate::job::runner::{Abort, Experiment};

/// The advances that have let the rival in, by those that were possible and by the rival's progress without any.
pub(crate) type Leases = BTreeMap<Vec<ClockAdvance>, BTreeMap<BTreeSet<Progress>, Vec<ClockAdvance>>>;

impl Search<'_> {
    /// Returns the experiments of a schedule, or `None` if it cannot be reached. There are none if its condition does not arise.
    pub(crate) fn experiments(&mut self, schedule: Schedule) -> Result<Option<Vec<Experiment>>, Abort> {
        let with = |expiry| Experiment::new(schedule, expiry);
        let last = self.profile.trace(schedule).exchanges.len().saturating_sub(1);
        let stop = match (schedule.condition, schedule.stop) {
            (Condition::Expiry, Some(stop)) => {
                return Ok(self
                    .leases(schedule, stop)?
                    .map(|leases| leases.into_iter().map(Some).map(with).collect()));
            }
            (Condition::Session, Some(stop)) => {
                let both = self.lease_lost_with_session(schedule, stop)?.map(Some);
                return Ok(Some([None].into_iter().chain(both).map(with).collect()));
            }
            (Condition::Kill, Some(stop)) => stop,
            (Condition::LostResponse, Some(stop)) => last.min(stop + 1),
            _ => return Ok(Some(vec![with(None)])),
        };
        let experiment = with(self.lease_left_behind(schedule, stop)?);
        let has_key =
            self.profile.trace(schedule).timed_holds(stop).any(|hold| hold.is_lock() && !hold.stores_time);
        if schedule.condition == Condition::Kill
            && has_key
            && !self.has_tried_waiter
            && self.baseline(schedule, stop)?.is_some_and(|footprint| footprint.wait == Some(Wait::Lock))
        {
            self.has_tried_waiter = true;
            let waiting = Experiment { has_waiter: true, ..experiment.clone() };
            if self.probe(&waiting)?.is_some_and(|trial| trial.notes.is_stuck) {
                return Ok(Some(vec![waiting]));
            }
        }
        Ok(Some(vec![experiment]))
    }

    /// Returns a lease that one long pause would end together with the session, because the session has a timeout.
    fn lease_lost_with_session(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Expiry>, Abort> {
        let trace = self.profile.trace(schedule);
        let lease = trace.expiries(stop).into_iter().rfind(|expiry| expiry.is_released);
        let Some(lease) = lease.filter(|_| self.job.is_decisive(Condition::Expiry)) else { return Ok(None) };
        let has_transaction = trace.exchanges[..stop].iter().any(|sent| sent.summary.is_in_transaction);
        Ok(self.runner.session_timer(Duration::MAX, has_transaction)?.map(|_| lease))
    }

    /// Returns the time after which the next run should be able to do the work of an instance that has crashed.
    /// A marker, which even a complete run leaves behind, is not waited for.
    fn lease_left_behind(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Expiry>, Abort> {
        let mut expiries = self.profile.trace(schedule).expiries(stop);
        let clock_advances = Vec::from_iter(expiries.iter().map(|expiry| expiry.clock_advance.clone()));
        expiries.retain(|expiry| !expiry.is_marker);
        if !expiries.is_empty() && !self.leases.contains_key(&clock_advances) {
            self.leases(schedule, stop)?;
        }
        let proven = Vec::from_iter(
            self.leases
                .values()
                .flat_map(BTreeMap::values)
                .flatten()
                .map(|clock_advance| clock_advance.length),
        );
        let lease = expiries.iter().rfind(|expiry| proven.contains(&expiry.clock_advance.length));
        Ok(lease
            .or_else(|| expiries.iter().find(|expiry| expiry.is_released && expiry.length.is_some()))
            .cloned())
    }

    /// Returns what the rival does at a stop if no time passes.
    fn baseline(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Footprint>, Abort> {
        let plain = Schedule { condition: Condition::Order, stop: Some(stop), overlaps: false, ..schedule };
        match self.footprint(plain) {
            Some(known) => Ok(Some(known)),
            None => Ok(self.probe(&Experiment::new(plain, None))?.map(Footprint::of)),
        }
    }

    fn leases(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Vec<Expiry>>, Abort> {
        let Some(baseline) = self.baseline(schedule, stop)? else { return Ok(None) };
        let (mut expiries, progress) =
            (self.profile.trace(schedule).expiries(stop), baseline.progress(&self.profile.normaliser));
        if progress.is_superset(
            &Footprint::alone(self.profile.rival_trace(schedule)).progress(&self.profile.normaliser),
        ) && !self.job.has_rival()
        {
            // Nothing has held the rival back.
            return Ok(Some(Vec::new()));
        }
        let clock_advances = Vec::from_iter(expiries.iter().map(|expiry| expiry.clock_advance.clone()));
        let skip = if baseline.wait == Some(Wait::Row) { TimeSkip::BehindRow } else { TimeSkip::AtLock };
        self.time_skip = self.time_skip.max(skip);
        if self.leases.get(&clock_advances).is_none_or(|known| !known.contains_key(&progress)) {
            let paused =
                Schedule { condition: Condition::Expiry, stop: Some(stop), overlaps: false, ..schedule };
            let Some(found) = self.climb(paused, &expiries, progress.clone())? else { return Ok(None) };
            self.leases.entry(clock_advances.clone()).or_default().insert(progress.clone(), found);
        }
        expiries.retain(|expiry| self.leases[&clock_advances][&progress].contains(&expiry.clock_advance));
        Ok(Some(expiries))
    }

    /// Tries the advances from the shortest, because a long one can make the work due again and so excuse a duplicate.
    fn climb(
        &mut self,
        schedule: Schedule,
        expiries: &[Expiry],
        mut progress: BTreeSet<Progress>,
    ) -> Result<Option<Vec<ClockAdvance>>, Abort> {
        let experiment = |expiry: &Expiry| Experiment::new(schedule, Some(expiry.clone()));
        let mut found = Vec::new();
        // Most stored times only say when. Unless keys vanish on the way, the longest advance rules out all the others.
        if let Some(longest) = expiries.last().filter(|_| !self.profile.trace(schedule).has_expiring_keys()) {
            let Some(footprint) = self.probe(&experiment(longest))?.map(Footprint::of) else {
                return Ok(None);
            };
            if footprint.progress(&self.profile.normaliser).is_subset(&progress) {
                return Ok(Some(found));
            }
        }
        for expiry in expiries {
            let Some(footprint) = self.probe(&experiment(expiry))?.map(Footprint::of) else {
                return Ok(None);
            };
            let count = progress.len();
            progress.extend(footprint.progress(&self.profile.normaliser));
            if progress.len() > count {
                found.push(expiry.clock_advance.clone());
                if self.has_taken_over(&footprint, schedule, expiry) {
                    break;
                }
            }
        }
        Ok(Some(found))
    }

    /// Returns `false` if something longer may still hold the rival back, as when only a cache has expired.
    fn has_taken_over(&self, footprint: &Footprint, schedule: Schedule, expiry: &Expiry) -> bool {
        let has_acquired = footprint
            .exchanges
            .iter()
            .any(|sent| sent.ended.is_some() && self.profile.acquires.has_succeeded(sent));
        let remains = |hold: &Hold| match hold.is_stamped {
            true => hold.is_lock() && !has_acquired || expiry.is_marker && expiry.length.is_some(),
            false => {
                hold.deadlines.first() > Some(&expiry.clock_advance.length)
                    && (hold.is_released || expiry.is_marker)
            }
        };
        let mut holds = self.profile.trace(schedule).timed_holds(schedule.stop.unwrap_or_default());
        footprint.wait != Some(Wait::Lock)
            && !holds.any(|hold| (hold.to.is_some() || hold.blocks_rival) && remains(hold))
    }
}
