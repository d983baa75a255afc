//! Decides one experiment, in up to three steps. The search adds the [`ScheduleOutcome`] to its condition's tally.
//!
//! 1. `attempt` runs a trial and has it judged, adding the serial runs that the comparison asks for.
//! 2. If work was left undone, `decide_after_recovery` judges the data again after further runs. A
//!    task that a queue delivers again after a kill is therefore not called lost.
//! 3. `confirm` repeats a failure, so that chance, unstable data or skipped time accuses no correct job.

use std::time::Duration;

use super::{FailedRun, Scope, Search};
use crate::comparison::crash::crash_of;
use crate::comparison::judge;
use crate::comparison::participation::{has_left_work, writes};
use crate::comparison::selection::{exact_key, exact_name_of};
use crate::comparison::time_limit::is_cut_short;
use crate::comparison::verdict::{Ambiguity, Caveat, TrialVerdict};
use crate::explanation::tally::ScheduleOutcome;
use crate::explanation::wording::flags_for;
use crate::explanation::{as_uncertain, outcome_of};
use crate::record::exchange::Exchange;
use crate::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::record::{A, B, JOB, Notes, Record};
use crate::result::{Difference, Finding, Harm};
use crate::runner::{Abort, Experiment, Purpose};
use crate::settings::{Condition, Setting};

/// The longest lease that the repetition of a failure waits out in real time. Longer ones are skipped, to
/// keep the audit short.
const SHORT_LEASE: Duration = Duration::from_secs(5);
/// The longest session timeout of the database that the repetition waits for. A longer one is inconclusive.
const TIMER_MAX: Duration = Duration::from_secs(60);
/// The time that is added to a real wait, so that a timer that is due at its end has fired.
const WAIT_MARGIN: Duration = Duration::from_millis(500);
/// The number of chances that a failure gets to occur again.
const REPETITIONS: usize = 2;
/// The number of runs that must agree with the calibration before the data counts as stable. A choice among a
/// few values, such as a delay with jitter, often comes out the same twice.
const STABLE_RUNS_MIN: usize = 2;

/// The result of one trial, before any confirmation.
pub(super) struct JudgedTrial {
    pub(super) outcome: ScheduleOutcome,
    /// Whether an instance has left work undone, which a later run may pick up.
    may_heal: bool,
}

impl Search<'_> {
    /// Runs an experiment, and returns its final outcome.
    pub(crate) fn decide(&mut self, experiment: &Experiment) -> Result<ScheduleOutcome, Abort> {
        let JudgedTrial { outcome, may_heal } = self.attempt(experiment)?;
        match outcome {
            _ if may_heal => self.decide_after_recovery(experiment, outcome),
            ScheduleOutcome::Failed(finding) => self.confirm(experiment, finding),
            _ => Ok(outcome),
        }
    }

    /// Runs the experiment again, followed by further runs of the job, and judges the data after those.
    ///
    /// The `early` outcome, from before any such runs, stands if they have not changed the damage.
    fn decide_after_recovery(
        &mut self,
        experiment: &Experiment,
        early: ScheduleOutcome,
    ) -> Result<ScheduleOutcome, Abort> {
        let settled = Experiment { has_recovery: true, ..experiment.clone() };
        // The first difference in sort order stands for a finding's damage.
        let damage = |finding: &Finding| {
            finding.differences.iter().map(|difference| (difference.harm, difference.name.clone())).min()
        };
        match (self.attempt(&settled)?.outcome, early) {
            (ScheduleOutcome::Passed(trial, _), early) => {
                // A wrong key that has merely expired is no repair.
                let Some(key) = self.key_lost_in_recovery(&trial.notes) else {
                    return Ok(ScheduleOutcome::Passed(trial, Some(Caveat::Repaired)));
                };
                let ScheduleOutcome::Failed(finding) = early else { return Ok(early) };
                let flags = flags_for(Setting::Ignore, [exact_key(key)].into_iter());
                let reason = format!(
                    "The data was wrong, and {key} expires too soon to show whether later runs repair it. Give that key a longer \
                     lifetime, or add {flags}."
                );
                Ok(ScheduleOutcome::Inconclusive(reason, Some(Box::new(as_uncertain(*finding, None)))))
            }
            (ScheduleOutcome::Failed(late), ScheduleOutcome::Failed(early))
                if damage(&late) != damage(&early) =>
            {
                self.confirm(&settled, late)
            }
            // Work that only seemed to be undone has been done twice.
            (ScheduleOutcome::Failed(late), ScheduleOutcome::Inconclusive(..))
                if matches!(damage(&late), Some((Harm::Doubled, _))) =>
            {
                self.confirm(&settled, late)
            }
            (inconclusive @ ScheduleOutcome::Inconclusive(_, Some(_)), ScheduleOutcome::Failed(_)) => {
                Ok(inconclusive)
            }
            (_, ScheduleOutcome::Failed(early)) => self.confirm(experiment, early),
            (_, early) => Ok(early),
        }
    }

    /// Returns a key that is compared right after a fault, but no longer once more time has passed.
    fn key_lost_in_recovery(&self, notes: &Notes) -> Option<&String> {
        let [early, late] = [None, notes.recovery.as_ref()]
            .map(|recovery| ClockAdvance::total(notes.clock_advance.as_ref(), recovery));
        let normaliser = &self.profile.normaliser;
        let mut keys = self.profile.touched.iter().map(|(place, _)| place);
        keys.find(|key| normaliser.expires_within(key, &late) && !normaliser.expires_within(key, &early))
    }

    /// Adds an order, and each of its prefixes, to the serial runs.
    ///
    /// Skipped time changes nothing while no data has a lifetime or a lease. Such an order needs no run if
    /// the same order without the skip is known.
    pub(super) fn add_order(&mut self, order: &Order) -> Result<(), Abort> {
        let is_skip_irrelevant = |(index, clock_advance): &(usize, ClockAdvance)| {
            self.serial_runs.get(&order.prefix(*index)).is_some_and(|SerialRun { state, .. }| {
                state.lifetimes.is_empty()
                    && !self.profile.has_prepared_lifetimes()
                    // Even a stream's entries that the setup has left pending grow older.
                    && clock_advance.places.iter().all(|place| place.server.is_database())
                    && state.rows.added().all(|row| !clock_advance.places.contains(&row.place.generalised()))
            })
        };
        let without_skip = |order: &Order| Order { clock_advance: None, ..order.clone() };
        if !order.clock_advance.as_ref().is_some_and(is_skip_irrelevant)
            || !self.serial_runs.contains_key(&without_skip(order))
        {
            return self.runner.run_into(&mut self.serial_runs, order, Purpose::Compare);
        }
        for step in order.steps() {
            let serial = self.serial_runs[&without_skip(&step)].clone();
            self.serial_runs.insert(step, serial);
        }
        Ok(())
    }

    /// Adds a serial order of three runs for each instance that seems to have crashed in a race of later
    /// runs.
    ///
    /// Such a race has three instances, and the calibration only two. Without this, a job that refuses every
    /// third call would seem to fail because of the race.
    fn add_third_runs(&mut self, record: &Record) -> Result<(), Abort> {
        for (other, last) in [(A, B), (B, A)] {
            let order = Order::of(&[B, other, last].map(|instance| record.instances[instance].program));
            if !self.serial_runs.contains_key(&order)
                && crash_of(record, last, &self.profile, &self.serial_runs).is_some()
            {
                self.add_order(&order)?;
            }
        }
        Ok(())
    }

    /// Runs an experiment, and judges its trial.
    pub(super) fn attempt(&mut self, experiment: &Experiment) -> Result<JudgedTrial, Abort> {
        self.probe(experiment)?;
        let Some(trial) = self.unjudged.remove(&experiment.key()) else {
            return Ok(JudgedTrial { outcome: ScheduleOutcome::Unreached, may_heal: false });
        };
        let (schedule, record) = (experiment.schedule, &trial.record);
        let is_during_pause =
            |first: &&Exchange| record.resumption().is_none_or(|resumed| first.granted < Some(resumed));
        // After a kill or a lost response, B runs only when A has ended, so there is no pause to check.
        if !record.of(B).first().is_some_and(is_during_pause) && !schedule.condition.is_caution() {
            let reason = "B sent no request while A was paused, so something outside the servers holds it back, such as a \
                          lock file. That would not stop a second host. Put such files in $TMPDIR.";
            return Ok(JudgedTrial {
                outcome: ScheduleOutcome::Inconclusive(reason.to_owned(), None),
                may_heal: false,
            });
        }
        // The judge runs nothing itself, and returns each serial order that it lacks.
        let verdict = loop {
            match judge(self.job, &self.profile, &self.serial_runs, schedule, &trial) {
                Ok(verdict) => break verdict,
                Err(order) => self.add_order(&order)?,
            }
        };
        // Correct data proves nothing if A ran out of time during the pause, and so never did its work.
        // Under `wait`, however, the job's timers are meant to fire.
        if matches!(verdict, TrialVerdict::Serializable(_))
            && schedule.condition != Condition::Wait
            && is_cut_short(&trial, &self.profile, schedule)
        {
            if !experiment.is_brief {
                return self.attempt(&Experiment { is_brief: true, ..experiment.clone() });
            }
            let reason = "The job seems to have a time limit of its own, which ended while an instance was paused. Let it run for longer.";
            return Ok(JudgedTrial {
                outcome: ScheduleOutcome::Inconclusive(reason.to_owned(), None),
                may_heal: false,
            });
        }
        if matches!(verdict, TrialVerdict::Serializable(_)) && schedule.is_later_run {
            self.add_third_runs(record)?;
        }
        // Later runs can finish work that is missing, but cannot take back work that was done twice.
        let is_undone = match &verdict {
            TrialVerdict::Violation(differences) | TrialVerdict::CheckFailed(differences) => {
                let is_duplicate = |difference: &Difference| {
                    difference.is_count && matches!(difference.harm, Harm::Doubled | Harm::Unrefused)
                };
                !differences.iter().any(is_duplicate)
            }
            TrialVerdict::Inconclusive(ambiguity, _) => {
                matches!(ambiguity, Ambiguity::PossiblyBenign(_) | Ambiguity::SkippedWork)
            }
            TrialVerdict::Serializable(_) => false,
        };
        let has_fault = schedule.condition.has_fault();
        // Without a fault, work can have been left to a later run only if an instance has written nothing, or
        // if records are missing and none is wrong. Later runs could also overwrite a wrong value, but that
        // is no repair.
        let has_given_up = |instance| writes(&record.of(instance), &self.profile).is_empty();
        let is_missing = |difference: &Difference| difference.is_count && difference.harm == Harm::Lost;
        let is_pending = match &verdict {
            _ if has_fault => has_left_work(record, &self.profile),
            TrialVerdict::Violation(differences) if !self.job.has_rival() => {
                [A, B].into_iter().any(has_given_up) || differences.iter().all(is_missing)
            }
            _ => false,
        };
        let may_heal = is_undone && is_pending && !trial.notes.is_stuck;
        if !matches!(verdict, TrialVerdict::Serializable(_)) {
            let run = FailedRun { experiment: experiment.clone(), record: record.clone() };
            self.suspects.insert(schedule.to_string(), run);
        }
        Ok(JudgedTrial { outcome: outcome_of(verdict, trial, &self.profile, experiment), may_heal })
    }

    /// Repeats a failure, and returns the outcome that is reported.
    ///
    /// Skipped time fires no timers, so a job that a timeout protects can fail its `first` trial. The
    /// repetition therefore waits for a short lease or a session timeout in real time. It is judged against
    /// new serial runs, which shows whether the data differs even without a race.
    fn confirm(&mut self, experiment: &Experiment, first: Box<Finding>) -> Result<ScheduleOutcome, Abort> {
        // The search will probably end here.
        self.runner.expect(&self.profile, Vec::new());
        let expiry = experiment.expiry.as_ref().filter(|_| first.schedule.condition == Condition::Expiry);
        let has_transaction =
            self.profile.trace(first.schedule).exchanges.iter().any(|sent| sent.summary.is_in_transaction);
        let timer = expiry.map(|lease| {
            self.runner.session_timer(lease.length.unwrap_or(lease.clock_advance.length), has_transaction)
        });
        let timer = timer.transpose()?.flatten();
        if timer > Some(TIMER_MAX) {
            let reason = "The data was wrong after a skipped lease, but the job sets a session timeout that may prevent that. \
                          To test it, shorten the timeout to at most 60 s.";
            return Ok(ScheduleOutcome::Inconclusive(reason.to_owned(), Some(first)));
        }
        let short_lease = expiry.and_then(|lease| lease.length).filter(|length| *length <= SHORT_LEASE);
        let real_wait = short_lease.or(timer).map_or(Duration::ZERO, |length| length + WAIT_MARGIN);
        // The test of a fix saves the repetition, unless only a real wait can show that the lease fires.
        if matches!(self.scope, Scope::Fix { .. }) && real_wait.is_zero() {
            return Ok(ScheduleOutcome::Failed(first));
        }
        // A result that cannot change the exit code is only checked for unstable data.
        let repeats = self.job.is_decisive(first.schedule.condition) || !real_wait.is_zero();
        let earlier = if repeats { std::mem::take(&mut self.serial_runs) } else { self.serial_runs.clone() };
        self.add_serial_pair()?;
        for _ in 0..REPETITIONS {
            let outcome = if repeats {
                self.attempt(&Experiment { real_wait, ..experiment.clone() })?.outcome
            } else {
                ScheduleOutcome::Failed(first.clone())
            };
            if !self.instability(&earlier)?.is_empty() {
                // Mask the values that vary. If something is left to compare, start again with those masks.
                let unstable = self.profile.normaliser.reconcile([&earlier, &self.serial_runs]);
                if unstable.is_empty() && self.profile.has_data(&self.serial_runs) {
                    return self.decide(experiment);
                }
                let flags =
                    flags_for(Setting::Ignore, unstable.iter().chain(&first.differences).map(exact_name_of));
                return Ok(ScheduleOutcome::Inconclusive(
                    format!("Serial runs differ from earlier ones. If that is harmless, add {flags}."),
                    Some(first),
                ));
            }
            match outcome {
                ScheduleOutcome::Failed(mut finding) => {
                    finding.skips_time &= short_lease.is_none();
                    return Ok(ScheduleOutcome::Failed(finding));
                }
                // The job's own timers protect it.
                ScheduleOutcome::Passed(..) if !real_wait.is_zero() => return Ok(outcome),
                _ => {}
            }
        }
        Ok(ScheduleOutcome::Inconclusive(
            "The data was wrong in one run, but not in two repetitions.".to_owned(),
            Some(first),
        ))
    }

    /// Runs the job and then the second instance, and replaces any earlier result of that order.
    fn add_serial_pair(&mut self) -> Result<(), Abort> {
        self.runner.run_into(
            &mut self.serial_runs,
            &Order::of(&[JOB, usize::from(self.job.has_rival())]),
            Purpose::Compare,
        )
    }

    /// Returns the differences between new serial runs and `earlier` ones. Any such difference shows that the
    /// data depends on chance or on the time.
    fn instability(&mut self, earlier: &SerialRuns) -> Result<Vec<Difference>, Abort> {
        while self.profile.normaliser.disagreement([earlier, &self.serial_runs]).is_empty()
            && self.stable_runs < STABLE_RUNS_MIN
        {
            self.stable_runs += 1;
            self.add_serial_pair()?;
        }
        Ok(self.profile.normaliser.disagreement([earlier, &self.serial_runs]))
    }
}
