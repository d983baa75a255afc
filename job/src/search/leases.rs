//! Turns a schedule into experiments, by finding out how much time must pass at its stop.
//!
//! A lease is a time whose passing lets B, the rival, do something that it otherwise cannot. The data alone
//! does not show that: `locked_until` and an invoice's `due_at` are both times in the future. So each
//! candidate is tried, and B's progress is compared with a *baseline* in which no time passes:
//!
//! ```text
//! A is paused after SET lock a NX PX 30000.
//! no time passes   B's SET is refused.
//! 34 s pass        B's SET succeeds, and B updates a row. That is new progress, so this is a lease.
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Scope, Search};
use crate::comparison::expiry::Expiry;
use crate::comparison::footprint::{Footprint, Progress};
use crate::comparison::hold::Hold;
use crate::explanation::untested::TimeSkip;
use crate::record::Wait;
use crate::record::serial::ClockAdvance;
use crate::runner::{Abort, Experiment};
use crate::settings::{Condition, Schedule};

/// The advances that have let the rival in. Stops with the same candidate advances (the outer key) and the
/// same baseline progress (the inner key) share one search.
pub(crate) type Leases = BTreeMap<Vec<ClockAdvance>, BTreeMap<BTreeSet<Progress>, Vec<ClockAdvance>>>;

pub(super) fn advances_of(expiries: &[Expiry]) -> Vec<ClockAdvance> {
    expiries.iter().map(|expiry| expiry.clock_advance.clone()).collect()
}

impl Search<'_> {
    /// Returns the experiment of a schedule with an expiry.
    ///
    /// A long wait takes a minute, and the time after which a job gives up is in its code. It is therefore tested only
    /// on the first data, and for a fix only if that is meant for this condition.
    pub(super) fn experiment(&self, schedule: Schedule, expiry: Option<Expiry>) -> Experiment {
        let waits_long = match self.scope {
            Scope::Exhaustive | Scope::Pruned => !schedule.is_later_run,
            Scope::Fix { failed, .. } => failed == Condition::Wait,
            Scope::SerialOnly | Scope::Decisive => false,
        };
        Experiment { waits_long, ..Experiment::new(schedule, expiry) }
    }

    /// Returns the experiments of a schedule, or `None` if its stop cannot be reached.
    ///
    /// The list is empty if the condition does not arise there, as for `expiry` without a lease.
    pub(crate) fn experiments(&mut self, schedule: Schedule) -> Result<Option<Vec<Experiment>>, Abort> {
        let plain = self.experiment(schedule, None);
        let with_expiry = |expiry| Experiment { expiry, ..plain.clone() };

        match (schedule.condition, schedule.stop) {
            (Condition::Expiry, Some(stop)) => {
                let Some(leases) = self.leases(schedule, stop)? else { return Ok(None) };
                return Ok(Some(leases.into_iter().map(|lease| with_expiry(Some(lease))).collect()));
            }
            (Condition::Session, Some(stop)) => {
                let mut experiments = vec![with_expiry(None)];
                if let Some(lease) = self.lease_lost_with_session(schedule, stop)? {
                    experiments.push(with_expiry(Some(lease)));
                }
                return Ok(Some(experiments));
            }
            _ => {}
        }
        let Some(stop) = self.stop_of_crash(schedule) else { return Ok(Some(vec![with_expiry(None)])) };

        let experiment = with_expiry(self.lease_left_behind(schedule, stop)?);
        let has_expiring_lock =
            self.profile.trace(schedule).timed_holds(stop).any(|hold| hold.is_lock() && !hold.stores_time);
        // If each attempt of a waiter extends the key's lifetime, a dead holder's lock never expires. The
        // ordinary experiment misses that, because it lets the key expire before B starts.
        if schedule.condition == Condition::Kill
            && has_expiring_lock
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

    /// Returns the advances at a stop that have let a rival in at another stop with the same holds, or `None`
    /// if none has been tried.
    pub(super) fn proven_leases(&self, schedule: Schedule, stop: usize) -> Option<Vec<Expiry>> {
        let mut expiries = self.profile.trace(schedule).expiries(stop);
        let progress = self
            .footprint(Schedule { condition: Condition::Order, overlaps: false, ..schedule })?
            .progress(&self.profile.normaliser);
        let proven = self.leases.get(&advances_of(&expiries))?.get(&progress)?;
        expiries.retain(|expiry| proven.contains(&expiry.clock_advance));
        Some(expiries)
    }

    /// Returns the stop at which A holds what it leaves behind, or `None` if it does not crash in this
    /// schedule.
    pub(super) fn stop_of_crash(&self, schedule: Schedule) -> Option<usize> {
        let last = self.profile.trace(schedule).exchanges.len().saturating_sub(1);
        match schedule.condition {
            Condition::Kill => schedule.stop,
            // The request takes effect, so A holds what it would hold at the next stop.
            Condition::LostResponse => Some(last.min(schedule.stop? + 1)),
            _ => None,
        }
    }

    /// Returns the longest lease that A holds at a stop, if its database session has a timeout. One long
    /// pause then ends both the lease and the session.
    fn lease_lost_with_session(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Expiry>, Abort> {
        let trace = self.profile.trace(schedule);
        let lease = trace.expiries(stop).into_iter().rfind(|expiry| expiry.is_released);
        let Some(lease) = lease.filter(|_| self.job.is_decisive(Condition::Expiry)) else { return Ok(None) };
        let has_transaction = trace.exchanges[..stop].iter().any(|sent| sent.summary.is_in_transaction);
        Ok(self.runner.session_timer(Duration::MAX, has_transaction)?.map(|_| lease))
    }

    /// Returns the time after which the next run should be able to do the work of an instance that has
    /// crashed.
    fn lease_left_behind(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Expiry>, Abort> {
        let expiries = self.profile.trace(schedule).expiries(stop);
        if expiries.iter().any(|expiry| !expiry.is_marker)
            && !self.leases.contains_key(&advances_of(&expiries))
        {
            self.leases(schedule, stop)?;
        }
        Ok(self.known_lease(schedule, stop))
    }

    /// Returns the longest advance at a stop that has let a rival in so far, or else the shortest known
    /// lifetime of a record that the job releases.
    ///
    /// A marker such as "sent today", which even a complete run leaves behind, does not count: its expiry
    /// would make the work due again.
    pub(super) fn known_lease(&self, schedule: Schedule, stop: usize) -> Option<Expiry> {
        let mut expiries = self.profile.trace(schedule).expiries(stop);
        expiries.retain(|expiry| !expiry.is_marker);
        let proven: Vec<Duration> = self
            .leases
            .values()
            .flat_map(BTreeMap::values)
            .flatten()
            .map(|clock_advance| clock_advance.length)
            .collect();
        let lease = expiries.iter().rfind(|expiry| proven.contains(&expiry.clock_advance.length));
        lease
            .or_else(|| expiries.iter().find(|expiry| expiry.is_released && expiry.length.is_some()))
            .cloned()
    }

    /// Returns the rival's behaviour at a stop if no time passes, or `None` if the stop cannot be reached.
    fn baseline(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Footprint>, Abort> {
        let plain = Schedule { condition: Condition::Order, stop: Some(stop), overlaps: false, ..schedule };
        match self.footprint(plain) {
            Some(known) => Ok(Some(known)),
            None => Ok(self.probe(&Experiment::new(plain, None))?.map(Footprint::of)),
        }
    }

    /// Returns the expiries that let the rival get further at a stop, or `None` if the stop cannot be
    /// reached.
    fn leases(&mut self, schedule: Schedule, stop: usize) -> Result<Option<Vec<Expiry>>, Abort> {
        let Some(baseline) = self.baseline(schedule, stop)? else { return Ok(None) };
        let mut expiries = self.profile.trace(schedule).expiries(stop);
        let progress = baseline.progress(&self.profile.normaliser);
        let progress_alone =
            Footprint::alone(self.profile.rival_trace(schedule)).progress(&self.profile.normaliser);
        if progress.is_superset(&progress_alone) && (!self.job.has_rival() || self.job.is_own_rival()) {
            // Nothing has held B back. Another program, such as a sweeper, may still do more once time has
            // passed.
            return Ok(Some(Vec::new()));
        }
        let clock_advances = advances_of(&expiries);
        let is_aged = |lock: &Hold| {
            baseline.exchanges.iter().any(|sent| lock.has_time_read_by(sent, &self.profile.normaliser.mask))
        };
        let skip = match baseline.wait {
            Some(Wait::Row) => TimeSkip::BehindRow,
            _ if self.profile.trace(schedule).locks().any(|lock| lock.covers(stop) && is_aged(lock)) => {
                TimeSkip::AtStoredTime
            }
            _ => TimeSkip::AtLock,
        };
        self.time_skip = self.time_skip.max(skip);
        if self.leases.get(&clock_advances).is_none_or(|known| !known.contains_key(&progress)) {
            let paused =
                Schedule { condition: Condition::Expiry, stop: Some(stop), overlaps: false, ..schedule };
            let Some(found) = self.try_advances(paused, &expiries, progress.clone())? else {
                return Ok(None);
            };
            self.leases.entry(clock_advances.clone()).or_default().insert(progress.clone(), found);
        }
        expiries.retain(|expiry| self.leases[&clock_advances][&progress].contains(&expiry.clock_advance));
        Ok(Some(expiries))
    }

    /// Returns the advances that add to the rival's `progress`, or `None` if the stop cannot be reached.
    ///
    /// They are tried from the shortest, and only until the rival takes over, because a long advance can make
    /// the work due again and so excuse a duplicate.
    fn try_advances(
        &mut self,
        schedule: Schedule,
        expiries: &[Expiry],
        mut progress: BTreeSet<Progress>,
    ) -> Result<Option<Vec<ClockAdvance>>, Abort> {
        let experiment = |expiry: &Expiry| Experiment::new(schedule, Some(expiry.clone()));
        let mut found = Vec::new();
        // Most stored times are plain timestamps. If the longest advance changes nothing, no shorter one
        // does, so one run rules them all out. That does not hold if keys expire on the way.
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
            let known_count = progress.len();
            progress.extend(footprint.progress(&self.profile.normaliser));
            if progress.len() > known_count {
                found.push(expiry.clock_advance.clone());
                if self.has_taken_over(&footprint, schedule, expiry) {
                    break;
                }
            }
        }
        Ok(Some(found))
    }

    /// Returns `true` if the rival has got past all that A holds, so that no longer advance needs to be
    /// tried.
    ///
    /// New progress alone does not show that, because only a cache may have expired.
    fn has_taken_over(&self, footprint: &Footprint, schedule: Schedule, expiry: &Expiry) -> bool {
        let has_acquired = footprint
            .exchanges
            .iter()
            .any(|sent| sent.ended.is_some() && self.profile.acquires.has_succeeded(sent));
        let may_remain = |hold: &Hold| match hold.is_stamped {
            // A time such as `locked_at` does not say when the lease ends, so only the rival's behaviour can.
            true => hold.is_lock() && !has_acquired || expiry.is_marker && expiry.length.is_some(),
            // The hold has a known lifetime, which this advance may not have reached.
            false => {
                hold.deadlines.first() > Some(&expiry.clock_advance.length)
                    && (hold.is_released || expiry.is_marker)
            }
        };
        let mut holds = self.profile.trace(schedule).timed_holds(schedule.stop.unwrap_or_default());
        footprint.wait != Some(Wait::Lock)
            && !holds.any(|hold| (hold.to.is_some() || hold.blocks_rival) && may_remain(hold))
    }
}
