//! Decides one experiment. A failure gets the chance to repair itself, and must then repeat.

use std::time::Duration;

use fencepost_scenarios::internal::job::{Condition, Difference, Finding, Harm, Setting};

use super::{Scope, Search};
use crate::job::comparison::case::{Caveat, Doubt, Verdict};
use crate::job::comparison::crash::crash_of;
use crate::job::comparison::judge;
use crate::job::comparison::part::has_left_work;
use crate::job::comparison::time_limit::is_cut_short;
use crate::job::explanation::tally::Outcome;
use crate::job::explanation::wording::flags_for;
use crate::job::explanation::{outcome_of, without_accusation};
use crate::job::lab::{Abort, Experiment, Purpose};
use crate::job::record::exchange::Exchange;
use crate::job::record::serial::{Gap, Order, Serial, States};
use crate::job::record::{A, B, Notes, Record};

/// The longest lease that the repetition of a failure waits for, instead of skipping it.
const SHORT_LEASE: Duration = Duration::from_secs(5);
/// The longest timer of the database that it waits for.
const TIMER_MAX: Duration = Duration::from_secs(60);

impl Search<'_> {
    pub(crate) fn decide(&mut self, experiment: &Experiment) -> Result<Outcome, Abort> {
        let (outcome, may_heal) = self.attempt(experiment)?;
        match outcome {
            _ if may_heal => self.decide_settled(experiment, outcome),
            Outcome::Failed(finding) => self.confirm(experiment, finding),
            _ => Ok(outcome),
        }
    }

    /// Judges the data after further runs. The `early` outcome stands if they have not changed the damage.
    fn decide_settled(&mut self, experiment: &Experiment, early: Outcome) -> Result<Outcome, Abort> {
        let settled = Experiment { has_aftermath: true, ..experiment.clone() };
        let damage = |finding: &Finding| {
            finding.differences.iter().map(|difference| (difference.harm, difference.name.clone())).min()
        };
        match (self.attempt(&settled)?.0, early) {
            (Outcome::Passed(trial, _), early) => {
                let Some(key) = self.key_lost_in_aftermath(&trial.notes) else {
                    return Ok(Outcome::Passed(trial, Some(Caveat::Repaired)));
                };
                let Outcome::Failed(finding) = early else { return Ok(early) };
                let flags = flags_for(Setting::Ignore, [key].into_iter());
                let reason = format!(
                    "The data was wrong, and {key} expires too soon to show whether later runs repair it. Give that key a longer \
                     lifetime, or add {flags}."
                );
                Ok(Outcome::Doubt(reason, Some(Box::new(without_accusation(*finding, None)))))
            }
            (Outcome::Failed(late), Outcome::Failed(early)) if damage(&late) != damage(&early) => {
                self.confirm(&settled, late)
            }
            (Outcome::Failed(late), Outcome::Doubt(..))
                if matches!(damage(&late), Some((Harm::Doubled, _))) =>
            {
                self.confirm(&settled, late)
            }
            (doubt @ Outcome::Doubt(_, Some(_)), Outcome::Failed(_)) => Ok(doubt),
            (_, Outcome::Failed(early)) => self.confirm(experiment, early),
            (_, early) => Ok(early),
        }
    }

    /// Returns a key that is compared right after a fault, but no longer once more time has passed.
    fn key_lost_in_aftermath(&self, notes: &Notes) -> Option<&String> {
        let [early, late] =
            [None, notes.aftermath.as_ref()].map(|aftermath| Gap::total(notes.gap.as_ref(), aftermath));
        let (lens, mut keys) = (&self.profile.lens, self.profile.touched.iter().map(|(place, _)| place));
        keys.find(|key| lens.expires_within(key, &late) && !lens.expires_within(key, &early))
    }

    /// Adds the states of an order. Time that passes while no data has a lifetime or a lease needs no run of its own.
    pub(super) fn add_order(&mut self, order: &Order) -> Result<(), Abort> {
        let is_timeless = |(index, gap): &(usize, Gap)| {
            self.states.get(&order.prefix(*index)).is_some_and(|Serial { state, .. }| {
                state.lifetimes.is_empty()
                    && !self.profile.has_prepared_lifetimes()
                    // Even a stream's entries that the setup has left pending grow older.
                    && gap.places.iter().all(|place| place.server.is_database())
                    && state.rows.added().all(|row| !gap.places.contains(&row.place.general()))
            })
        };
        let plain = |order: &Order| Order { gap: None, ..order.clone() };
        if !order.gap.as_ref().is_some_and(is_timeless) || !self.states.contains_key(&plain(order)) {
            return self.lab.run_into(&mut self.states, order, Purpose::Compare);
        }
        for step in order.steps() {
            let serial = self.states[&plain(&step)].clone();
            self.states.insert(step, serial);
        }
        Ok(())
    }

    /// Runs each instance that seems to have crashed in a race of later runs as the last of three in sequence. The survey
    /// stops at two, so it has not seen a refusal that only a third run gets.
    fn add_third_runs(&mut self, record: &Record) -> Result<(), Abort> {
        for (other, last) in [(A, B), (B, A)] {
            let order = Order::of(&[B, other, last].map(|instance| record.instances[instance].program));
            if !self.states.contains_key(&order)
                && crash_of(record, last, &self.profile, &self.states).is_some()
            {
                self.add_order(&order)?;
            }
        }
        Ok(())
    }

    /// Also returns whether a fault has left work undone, which a later run may pick up.
    pub(super) fn attempt(&mut self, experiment: &Experiment) -> Result<(Outcome, bool), Abort> {
        self.probe(experiment)?;
        let Some(trial) = self.spare.remove(&experiment.key()) else {
            return Ok((Outcome::Unreached, false));
        };
        let (schedule, record) = (experiment.schedule, &trial.record);
        let is_early =
            |first: &&Exchange| record.resumption().is_none_or(|resumed| first.granted < Some(resumed));
        if !record.of(B).first().is_some_and(is_early) && !schedule.condition.is_caution() {
            let reason = "B sent no request while A was paused, so something outside the servers holds it back, such as a \
                          lock file. That would not stop a second host. Put such files in $TMPDIR.";
            return Ok((Outcome::Doubt(reason.to_owned(), None), false));
        }
        let verdict = loop {
            match judge(self.job, &self.profile, &self.states, schedule, &trial) {
                Ok(verdict) => break verdict,
                Err(order) => self.add_order(&order)?,
            }
        };
        // Under `wait`, the job's timers are meant to fire.
        if matches!(verdict, Verdict::Serial(_))
            && schedule.condition != Condition::Wait
            && is_cut_short(&trial, &self.profile, schedule)
        {
            if !experiment.is_brief {
                return self.attempt(&Experiment { is_brief: true, ..experiment.clone() });
            }
            let reason = "The job seems to have a time limit of its own, which ended while an instance was paused. Let it run for longer.";
            return Ok((Outcome::Doubt(reason.to_owned(), None), false));
        }
        if matches!(verdict, Verdict::Serial(_)) && schedule.is_later_run {
            self.add_third_runs(record)?;
        }
        let is_undone = match &verdict {
            Verdict::Broken(differences) | Verdict::Refuted(differences) => {
                let is_duplicate = |difference: &Difference| {
                    difference.is_count && matches!(difference.harm, Harm::Doubled | Harm::Unrefused)
                };
                !differences.iter().any(is_duplicate)
            }
            Verdict::Doubt(doubt, _) => matches!(doubt, Doubt::Excusable(_) | Doubt::SkippedWork),
            Verdict::Serial(_) => false,
        };
        let has_fault = !matches!(schedule.condition, Condition::Order | Condition::Wait);
        let may_heal =
            is_undone && has_fault && !trial.notes.is_stuck && has_left_work(record, &self.profile);
        if !matches!(verdict, Verdict::Serial(_)) {
            self.suspects.insert(schedule.to_string(), record.clone());
        }
        Ok((outcome_of(verdict, trial, &self.profile, experiment), may_heal))
    }

    /// Repeats a failure, with real time for short leases and timers, and against new serial runs.
    fn confirm(&mut self, experiment: &Experiment, first: Box<Finding>) -> Result<Outcome, Abort> {
        let expiry = experiment.expiry.as_ref().filter(|_| first.schedule.condition == Condition::Expiry);
        let has_transaction =
            self.profile.trace(first.schedule).exchanges.iter().any(|sent| sent.summary.is_in_transaction);
        let timer = expiry
            .map(|lease| self.lab.session_timer(lease.length.unwrap_or(lease.gap.length), has_transaction));
        let timer = timer.transpose()?.flatten();
        if timer > Some(TIMER_MAX) {
            let reason = "The data was wrong after a skipped lease, but the job sets a session timeout that may prevent that. \
                          To test it, shorten the timeout to at most 60 s.";
            return Ok(Outcome::Doubt(reason.to_owned(), Some(first)));
        }
        let short = expiry.and_then(|lease| lease.length).filter(|length| *length <= SHORT_LEASE);
        let real_wait = short.or(timer).map_or(Duration::ZERO, |length| length + Duration::from_millis(500));
        if matches!(self.scope, Scope::Decisive(_)) && real_wait.is_zero() {
            return Ok(Outcome::Failed(first));
        }
        // A result that cannot change the exit code is only checked for unstable data.
        let repeats = self.job.is_decisive(first.schedule.condition) || !real_wait.is_zero();
        let earlier = if repeats { std::mem::take(&mut self.states) } else { self.states.clone() };
        self.run_both()?;
        for _ in 0..2 {
            let repetition =
                repeats.then(|| self.attempt(&Experiment { real_wait, ..experiment.clone() })).transpose()?;
            let outcome = repetition.map_or_else(|| Outcome::Failed(first.clone()), |(outcome, _)| outcome);
            if !self.instability(&earlier)?.is_empty() {
                let unstable = self.profile.lens.reconcile([&earlier, &self.states]);
                if unstable.is_empty() && self.profile.has_data(&self.states) {
                    return self.decide(experiment);
                }
                let flags = flags_for(
                    Setting::Ignore,
                    unstable.iter().chain(&first.differences).map(|difference| &difference.name),
                );
                return Ok(Outcome::Doubt(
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
        Ok(Outcome::Doubt(
            "The data was wrong in one run, but not in two repetitions.".to_owned(),
            Some(first),
        ))
    }

    fn run_both(&mut self) -> Result<(), Abort> {
        self.lab.run_into(
            &mut self.states,
            &Order::of(&[0, usize::from(self.job.has_rival())]),
            Purpose::Compare,
        )
    }

    /// Returns the differences of new serial runs from `earlier` ones, which show that the data depends on chance or
    /// on the time. A choice among a few values, such as a delay with jitter, often comes out the same twice.
    fn instability(&mut self, earlier: &States) -> Result<Vec<Difference>, Abort> {
        while self.profile.lens.disagreement([earlier, &self.states]).is_empty() && self.stable_runs < 2 {
            self.stable_runs += 1;
            self.run_both()?;
        }
        Ok(self.profile.lens.disagreement([earlier, &self.states]))
    }
}
