//! Decides one experiment. A failure gets the chance to repair itself, and must then repeat.

use std::time::Duration;

use fencepost_scenarios::internal::job::{Condition, Difference, Finding, Harm, Setting};

use super::{Scope, Search};
use crate::job::comparison::crash::crash_of;
use crate::job::comparison::judge;
use crate::job::comparison::participation::has_left_work;
use crate::job::comparison::time_limit::is_cut_short;
use crate::job::comparison::verdict::{Ambiguity, Caveat, Verdict};
use crate::job::explanation::tally::Outcome;
use crate::job::explanation::wording::flags_for;
use crate::job::explanation::{as_uncertain, outcome_of};
use crate::job::record::exchange::Exchange;
use crate::job::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::job::record::{A, B, Notes, Record};
use crate::job::runner::{Abort, Experiment, Purpose};

/// The longest lease that the repetition of a failure waits for, instead of skipping it.
const SHORT_LEASE: Duration = Duration::from_secs(5);
/// The longest timer of the database that it waits for.
const TIMER_MAX: Duration = Duration::from_secs(60);

/// The result of one trial, before any confirmation.
pub(super) struct JudgedTrial {
    pub(super) outcome: Outcome,
    /// Whether a fault has left work undone, which a later run may pick up.
    may_heal: bool,
}

impl Search<'_> {
    pub(crate) fn decide(&mut self, experiment: &Experiment) -> Result<Outcome, Abort> {
        let JudgedTrial { outcome, may_heal } = self.attempt(experiment)?;
        match outcome {
            _ if may_heal => self.decide_settled(experiment, outcome),
            Outcome::Failed(finding) => self.confirm(experiment, finding),
            _ => Ok(outcome),
        }
    }

    /// Judges the data after further runs. The `early` outcome stands if they have not changed the damage.
    fn decide_settled(&mut self, experiment: &Experiment, early: Outcome) -> Result<Outcome, Abort> {
        let settled = Experiment { has_recovery: true, ..experiment.clone() };
        let damage = |finding: &Finding| {
            finding.differences.iter().map(|difference| (difference.harm, difference.name.clone())).min()
        };
        match (self.attempt(&settled)?.outcome, early) {
            (Outcome::Passed(trial, _), early) => {
                let Some(key) = self.key_lost_in_recovery(&trial.notes) else {
                    return Ok(Outcome::Passed(trial, Some(Caveat::Repaired)));
                };
                let Outcome::Failed(finding) = early else { return Ok(early) };
                let flags = flags_for(Setting::Ignore, [key].into_iter());
                let reason = format!(
                    "The data was wrong, and {key} expires too soon to show whether later runs repair it. Give that key a longer \
                     lifetime, or add {flags}."
                );
                Ok(Outcome::Inconclusive(reason, Some(Box::new(as_uncertain(*finding, None)))))
            }
            (Outcome::Failed(late), Outcome::Failed(early)) if damage(&late) != damage(&early) => {
                self.confirm(&settled, late)
            }
            (Outcome::Failed(late), Outcome::Inconclusive(..))
                if matches!(damage(&late), Some((Harm::Doubled, _))) =>
            {
                self.confirm(&settled, late)
            }
            (inconclusive @ Outcome::Inconclusive(_, Some(_)), Outcome::Failed(_)) => Ok(inconclusive),
            (_, Outcome::Failed(early)) => self.confirm(experiment, early),
            (_, early) => Ok(early),
        }
    }

    /// Returns a key that is compared right after a fault, but no longer once more time has passed.
    fn key_lost_in_recovery(&self, notes: &Notes) -> Option<&String> {
        let [early, late] = [None, notes.recovery.as_ref()]
            .map(|recovery| ClockAdvance::total(notes.clock_advance.as_ref(), recovery));
        let (normaliser, mut keys) =
            (&self.profile.normaliser, self.profile.touched.iter().map(|(place, _)| place));
        keys.find(|key| normaliser.expires_within(key, &late) && !normaliser.expires_within(key, &early))
    }

    /// Adds the states of an order. Time that passes while no data has a lifetime or a lease needs no run of its own.
    pub(super) fn add_order(&mut self, order: &Order) -> Result<(), Abort> {
        let is_timeless = |(index, clock_advance): &(usize, ClockAdvance)| {
            self.serial_runs.get(&order.prefix(*index)).is_some_and(|SerialRun { state, .. }| {
                state.lifetimes.is_empty()
                    && !self.profile.has_prepared_lifetimes()
                    // Even a stream's entries that the setup has left pending grow older.
                    && clock_advance.places.iter().all(|place| place.server.is_database())
                    && state.rows.added().all(|row| !clock_advance.places.contains(&row.place.generalised()))
            })
        };
        let plain = |order: &Order| Order { clock_advance: None, ..order.clone() };
        if !order.clock_advance.as_ref().is_some_and(is_timeless)
            || !self.serial_runs.contains_key(&plain(order))
        {
            return self.runner.run_into(&mut self.serial_runs, order, Purpose::Compare);
        }
        for step in order.steps() {
            let serial = self.serial_runs[&plain(&step)].clone();
            self.serial_runs.insert(step, serial);
        }
        Ok(())
    }

    /// Runs each instance that seems to have crashed in a race of later runs as the last of three in sequence. The calibration
    /// stops at two, so it has not seen a refusal that only a third run gets.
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
            return Ok(JudgedTrial { outcome: Outcome::Unreached, may_heal: false });
        };
        let (schedule, record) = (experiment.schedule, &trial.record);
        let is_early =
            |first: &&Exchange| record.resumption().is_none_or(|resumed| first.granted < Some(resumed));
        if !record.of(B).first().is_some_and(is_early) && !schedule.condition.is_caution() {
            let reason = "B sent no request while A was paused, so something outside the servers holds it back, such as a \
                          lock file. That would not stop a second host. Put such files in $TMPDIR.";
            return Ok(JudgedTrial {
                outcome: Outcome::Inconclusive(reason.to_owned(), None),
                may_heal: false,
            });
        }
        let verdict = loop {
            match judge(self.job, &self.profile, &self.serial_runs, schedule, &trial) {
                Ok(verdict) => break verdict,
                Err(order) => self.add_order(&order)?,
            }
        };
        // Under `wait`, the job's timers are meant to fire.
        if matches!(verdict, Verdict::Serializable(_))
            && schedule.condition != Condition::Wait
            && is_cut_short(&trial, &self.profile, schedule)
        {
            if !experiment.is_brief {
                return self.attempt(&Experiment { is_brief: true, ..experiment.clone() });
            }
            let reason = "The job seems to have a time limit of its own, which ended while an instance was paused. Let it run for longer.";
            return Ok(JudgedTrial {
                outcome: Outcome::Inconclusive(reason.to_owned(), None),
                may_heal: false,
            });
        }
        if matches!(verdict, Verdict::Serializable(_)) && schedule.is_later_run {
            self.add_third_runs(record)?;
        }
        let is_undone = match &verdict {
            Verdict::Violation(differences) | Verdict::CheckFailed(differences) => {
                let is_duplicate = |difference: &Difference| {
                    difference.is_count && matches!(difference.harm, Harm::Doubled | Harm::Unrefused)
                };
                !differences.iter().any(is_duplicate)
            }
            Verdict::Inconclusive(ambiguity, _) => {
                matches!(ambiguity, Ambiguity::PossiblyBenign(_) | Ambiguity::SkippedWork)
            }
            Verdict::Serializable(_) => false,
        };
        let has_fault = !matches!(schedule.condition, Condition::Order | Condition::Wait);
        let may_heal =
            is_undone && has_fault && !trial.notes.is_stuck && has_left_work(record, &self.profile);
        if !matches!(verdict, Verdict::Serializable(_)) {
            self.suspects.insert(schedule.to_string(), record.clone());
        }
        Ok(JudgedTrial { outcome: outcome_of(verdict, trial, &self.profile, experiment), may_heal })
    }

    /// Repeats a failure, with real time for short leases and timers, and against new serial runs.
    fn confirm(&mut self, experiment: &Experiment, first: Box<Finding>) -> Result<Outcome, Abort> {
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
            return Ok(Outcome::Inconclusive(reason.to_owned(), Some(first)));
        }
        let short = expiry.and_then(|lease| lease.length).filter(|length| *length <= SHORT_LEASE);
        let real_wait = short.or(timer).map_or(Duration::ZERO, |length| length + Duration::from_millis(500));
        if matches!(self.scope, Scope::Decisive(_)) && real_wait.is_zero() {
            return Ok(Outcome::Failed(first));
        }
        // A result that cannot change the exit code is only checked for unstable data.
        let repeats = self.job.is_decisive(first.schedule.condition) || !real_wait.is_zero();
        let earlier = if repeats { std::mem::take(&mut self.serial_runs) } else { self.serial_runs.clone() };
        self.run_both()?;
        for _ in 0..2 {
            let repetition =
                repeats.then(|| self.attempt(&Experiment { real_wait, ..experiment.clone() })).transpose()?;
            let outcome = repetition.map_or_else(|| Outcome::Failed(first.clone()), |judged| judged.outcome);
            if !self.instability(&earlier)?.is_empty() {
                let unstable = self.profile.normaliser.reconcile([&earlier, &self.serial_runs]);
                if unstable.is_empty() && self.profile.has_data(&self.serial_runs) {
                    return self.decide(experiment);
                }
                let flags = flags_for(
                    Setting::Ignore,
                    unstable.iter().chain(&first.differences).map(|difference| &difference.name),
                );
                return Ok(Outcome::Inconclusive(
                    format!("Serial runs differ from earlier ones. If that is harmless, add {flags}."),
                    Some(first),
                ));
            }
            match outcome {
                Outcome::Failed(mut finding) => {
                    finding.skips_time &= short.is_none();
                    return Ok(Outcome::Failed(finding));
                }
                // The job's own timers protect it.
                Outcome::Passed(..) if !real_wait.is_zero() => return Ok(outcome),
                _ => {}
            }
        }
        Ok(Outcome::Inconclusive(
            "The data was wrong in one run, but not in two repetitions.".to_owned(),
            Some(first),
        ))
    }

    fn run_both(&mut self) -> Result<(), Abort> {
        self.runner.run_into(
            &mut self.serial_runs,
            &Order::of(&[0, usize::from(self.job.has_rival())]),
            Purpose::Compare,
        )
    }

    /// Returns the differences of new serial runs from `earlier` ones, which show that the data depends on chance or
    /// on the time. A choice among a few values, such as a delay with jitter, often comes out the same twice.
    fn instability(&mut self, earlier: &SerialRuns) -> Result<Vec<Difference>, Abort> {
        while self.profile.normaliser.disagreement([earlier, &self.serial_runs]).is_empty()
            && self.stable_runs < 2
        {
            self.stable_runs += 1;
            self.run_both()?;
        }
        Ok(self.profile.normaliser.disagreement([earlier, &self.serial_runs]))
    }
}
