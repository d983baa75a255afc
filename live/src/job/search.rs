//! Tries the conditions from the weakest, and repeats a failure before it reports it.

use std::time::Duration;

use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{
    Condition, ConditionResult, Difference, Finding, Harm, JobAudit, Mistake, Schedule,
};

use super::bench::Bench;
use super::case::{Doubt, Verdict};
use super::exchange::Exchange;
use super::judge::judge;
use super::profile::{Profile, ignore_flags};
use super::run::Abort;
use super::serial::{self, Order, States};
use super::tables::Wait;
use super::tally::{Outcome, Tally};
use super::trace::{Hold, Lifetime, Trace};
use super::trial::{B, Manner, Trial, conduct};
use super::{mistake, plan, story};
use crate::Error;

/// The longest lease that the repetition of a failure waits for, instead of skipping it.
const SHORT_LEASE: Duration = Duration::from_secs(5);
/// The longest timer of the database that it waits for.
const TIMER_MAX: Duration = Duration::from_secs(60);

pub(super) struct Search<'s, 'a> {
    pub(super) bench: &'s mut Bench<'a>,
    pub(super) profile: &'s Profile,
    pub(super) states: States,
    pub(super) progress: &'s dyn Fn(u64, u64),
    pub(super) starts_together: bool,
}

impl<'s> Search<'s, '_> {
    /// Fills in the result of each condition as soon as it is known.
    pub(super) fn run(&mut self, audit: &mut JobAudit) -> Result<(), Error> {
        let (profile, has_rival, only) = (self.profile, self.bench.job.has_rival(), audit.only);
        let plan = |condition, contended: &[Schedule]| match only {
            Some(schedule) => Vec::from_iter((schedule.condition == condition).then_some(schedule)),
            None => plan::schedules(profile, has_rival, condition, contended),
        };
        let (mut contended, mut finished, progress) = (Vec::new(), 0, self.progress);
        for (index, condition) in Condition::ALL.into_iter().enumerate() {
            let schedules = plan(condition, &contended);
            // Whatever breaks under a weak condition would break under the stronger ones too.
            let is_moot = !condition.is_caution() && audit.failure().is_some();
            if is_moot || schedules.is_empty() {
                audit.results[index] = match (is_moot, only) {
                    (_, Some(_)) => ConditionResult::not_tested(condition, "Only one schedule was run."),
                    (true, _) => {
                        ConditionResult::not_tested(condition, "A weaker condition already breaks the job.")
                    }
                    (false, _) => without_schedules(condition, profile),
                };
                continue;
            }
            let later: usize = Condition::ALL[index + 1..].iter().map(|it| plan(*it, &contended).len()).sum();
            let planned = finished + (schedules.len() + later) as u64;
            audit.results[index] =
                self.run_condition(&schedules, &mut contended, &|done| progress(finished + done, planned))?;
            finished += schedules.len() as u64;
        }
        Ok(())
    }

    /// Runs the schedules of one condition, and adds to `contended` those in which B waits for a lock.
    fn run_condition(
        &mut self,
        schedules: &[Schedule],
        contended: &mut Vec<Schedule>,
        progress: &dyn Fn(u64),
    ) -> Result<ConditionResult, Error> {
        let (mut tally, mut shut_out, mut has_takeover) = (Tally::default(), None, false);
        for (done, &schedule) in (0..).zip(schedules) {
            progress(done);
            if self.repeats(schedule, shut_out) {
                shut_out = Some(schedule);
                contended.push(schedule);
                continue;
            }
            let outcome = self.decide(schedule)?;
            if let Outcome::Passed(trial, _) = &outcome {
                let (is_shut_out, wait) = (self.is_shut_out(trial), trial.notes.rival_wait);
                has_takeover |= !is_shut_out || wait == Some(Wait::Row);
                shut_out = (is_shut_out && wait == Some(Wait::Lock)).then_some(schedule);
                contended.extend((wait == Some(Wait::Lock)).then_some(schedule));
            }
            tally.add(outcome, self.is_essential(schedule));
            if tally.is_settled() {
                break;
            }
        }
        let result = tally.result(schedules[0].condition);
        let is_idle =
            result.condition == Condition::Expiry && result.status == Status::Passed && !has_takeover;
        Ok(if is_idle { self.without_takeover() } else { result })
    }

    fn trace(&self, schedule: Schedule) -> &'s Trace {
        self.profile.trace(schedule.is_swapped, schedule.is_later_run).unwrap_or(&self.profile.traces[0])
    }

    /// Withdraws the pass of `expiry` if B never got further than it does while the lease lasts.
    fn without_takeover(&self) -> ConditionResult {
        let locks = || self.profile.traces.iter().flat_map(Trace::locks);
        let is_only_leased =
            locks().next().is_some() && locks().all(|it| matches!(it.lifetime, Lifetime::Lease(_)));
        let reason =
            "B did not take over after the skipped time, so the job has no lease that the audit can end.";
        let result = ConditionResult::not_tested(Condition::Expiry, reason);
        // Another lock may keep B out. Otherwise the end of the lease is stored in a way that the audit cannot move.
        if is_only_leased { ConditionResult { status: Status::Inconclusive, ..result } } else { result }
    }

    /// Returns `true` if B had neither got a lock nor written when A resumed.
    fn is_shut_out(&self, Trial { record, .. }: &Trial) -> bool {
        let mut early = record.of(B).into_iter().filter(|it| it.granted < record.resumption());
        let has_effect =
            |it: &&Exchange| self.profile.has_written(it) || self.profile.acquires.has_succeeded(it);
        !early.any(|it| has_effect(&it) && it.ended.is_some_and(|at| Some(at) < record.resumption()))
    }

    /// Returns `true` if B would find the same as in the schedule before, in which it was shut out.
    fn repeats(&self, schedule: Schedule, shut_out: Option<Schedule>) -> bool {
        let (trace, before) = (self.trace(schedule), schedule.stop.and_then(|it| it.checked_sub(1)));
        schedule.condition == Condition::Order
            && shut_out == Some(Schedule { stop: before, ..schedule })
            && before.is_some_and(|it| trace.observations.contains_key(&it) && !trace.has_effect(it))
    }

    /// Returns `false` for a stop before a request that a run may well lack, such as a renewal.
    fn is_essential(&self, schedule: Schedule) -> bool {
        schedule.stop.is_none_or(|stop| self.profile.has_written(&self.trace(schedule).exchanges[stop]))
    }

    fn decide(&mut self, schedule: Schedule) -> Result<Outcome, Error> {
        let mut outcome = self.attempt(schedule, Duration::ZERO)?;
        // A slow moment on the machine must not leave a doubt.
        if matches!(outcome, Outcome::Doubt(_, None) | Outcome::Unreached) {
            outcome = self.attempt(schedule, Duration::ZERO)?;
        }
        if let Outcome::Failed(finding) = outcome { self.confirm(finding) } else { Ok(outcome) }
    }

    /// Repeats a failure, with real time for short leases and timers, and against new serial runs.
    fn confirm(&mut self, first: Box<Finding>) -> Result<Outcome, Error> {
        let schedule = first.schedule;
        let expiry = schedule.stop.filter(|_| schedule.condition == Condition::Expiry);
        let expiry = expiry.and_then(|stop| self.trace(schedule).expiry(Some(stop)));
        let has_transaction = self.trace(schedule).exchanges.iter().any(|it| it.summary.is_in_transaction);
        let timer = expiry.as_ref().and_then(|it| {
            self.bench.servers.gate.timers.within(it.length.unwrap_or(it.gap.length), has_transaction)
        });
        if timer.is_some_and(|it| it > TIMER_MAX) {
            let reason = "The data was wrong after a skipped lease, but the job sets a session timeout that may prevent that. \
                          To test it, shorten the timeout to at most 60 s.";
            return Ok(Outcome::Doubt(reason.to_owned(), Some(first)));
        }
        let short = expiry.and_then(|it| it.length).filter(|it| *it <= SHORT_LEASE);
        let real_wait = short.or(timer).map_or(Duration::ZERO, |it| it + Duration::from_millis(500));
        let earlier = std::mem::take(&mut self.states);
        for _ in 0..2 {
            let outcome = self.attempt(schedule, real_wait)?;
            let unstable = self.instability(&earlier)?;
            match outcome {
                // A time that seemed fixed has moved on.
                _ if !unstable.is_empty() && self.profile.lens.relax([&earlier, &self.states]) => {
                    return self.decide(schedule);
                }
                _ if !unstable.is_empty() => {
                    let reason = format!(
                        "Serial runs differ from earlier ones. If that is harmless, add {}.",
                        ignore_flags(&unstable)
                    );
                    return Ok(Outcome::Doubt(reason, None));
                }
                Outcome::Failed(finding) => {
                    return Ok(Outcome::Failed(Box::new(Finding {
                        skips_time: finding.skips_time && short.is_none(),
                        ..*finding
                    })));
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

    /// Returns the differences of new serial runs from `earlier` ones, which show that the data depends on chance or
    /// on the time. A choice among a few values, such as a delay with jitter, often comes out the same twice.
    fn instability(&mut self, earlier: &States) -> Result<Vec<Difference>, Error> {
        let order = Order::of(&[0, self.bench.rival()]);
        for _ in 0..2 {
            if self.profile.disagreement(earlier, &self.states).is_empty()
                && let Err(Abort::Fatal(error)) = serial::run(self.bench, &order, false, &mut self.states)
            {
                return Err(error);
            }
        }
        Ok(self.profile.disagreement(earlier, &self.states))
    }

    fn attempt(&mut self, schedule: Schedule, real_wait: Duration) -> Result<Outcome, Error> {
        match self.conduct_and_judge(schedule, real_wait) {
            Ok(outcome) => Ok(outcome),
            Err(Abort::Fatal(error)) => Err(error),
            Err(Abort::Limit(problem, _)) => {
                Ok(Outcome::Doubt(format!("In the schedule {schedule}, an instance {problem}."), None))
            }
        }
    }

    fn conduct_and_judge(&mut self, schedule: Schedule, real_wait: Duration) -> Result<Outcome, Abort> {
        let (profile, trace) = (self.profile, self.trace(schedule));
        // An instance that started early would compare a stored time with a stale reading of its clock.
        let stores_times = trace.holds.iter().any(|it| !it.volatile.is_empty() && it.to.is_some());
        let starts_together = self.starts_together && real_wait.is_zero() && !stores_times;
        let mut trial =
            conduct(self.bench, (profile, trace), schedule, Manner { starts_together, real_wait })?;
        if trial.is_none() && starts_together {
            trial = conduct(
                self.bench,
                (profile, trace),
                schedule,
                Manner { starts_together: false, real_wait },
            )?;
            self.starts_together = trial.is_none();
        }
        let Some(trial) = trial else { return Ok(Outcome::Unreached) };
        let has_rival_run = trial.record.of(B).first().is_some_and(|first| {
            trial.record.resumption().is_none_or(|resumed| first.granted < Some(resumed))
        });
        if !has_rival_run && !schedule.condition.is_caution() {
            let reason = "B sent no request while A was paused, so something outside the servers holds it back, such as a \
                          lock file. That would not stop a second host. Put such files in $TMPDIR.";
            return Ok(Outcome::Doubt(reason.to_owned(), None));
        }
        let finding = |differences: Vec<Difference>| {
            Box::new(Finding {
                schedule,
                harm: if trial.notes.is_stuck {
                    Harm::Stuck
                } else {
                    differences.first().map_or(Harm::Different, |it| it.harm)
                },
                events: story::events(&trial.record, profile),
                mistake: mistake::find(&trial.record, (profile, trace), schedule, &differences),
                is_certain: true,
                skips_time: schedule.condition == Condition::Expiry,
                differences,
            })
        };
        Ok(match judge(self.bench, (profile, &mut self.states), schedule, &trial)? {
            Verdict::Serial(_) if trial.notes.is_stuck => Outcome::Failed(finding(Vec::new())),
            Verdict::Serial(caveat) => Outcome::Passed(Box::new(trial), caveat),
            _ if trial.notes.has_overrun => Outcome::Doubt(
                "The data was wrong, but the run took so long that the lease may have expired.".to_owned(),
                None,
            ),
            Verdict::Broken(differences) => Outcome::Failed(finding(differences)),
            Verdict::Doubt(doubt, differences) => {
                let (reason, finding) = (explain(doubt, &differences), finding(differences));
                let mistake = finding.mistake.filter(|it| *it == Mistake::IgnoredRowCount);
                Outcome::Doubt(reason, Some(Box::new(Finding { mistake, is_certain: false, ..*finding })))
            }
        })
    }
}

fn explain(doubt: Doubt, differences: &[Difference]) -> String {
    match doubt {
        Doubt::SkippedWork => "An instance reported success although its write had no effect or was replaced, so its work may be \
                               lost. Check the result of the write, and retry or fail. If the skip is intended, add --allow skipped-work."
            .to_owned(),
        Doubt::RepeatedWork => "Two instances did the same piece of work and left the data of one. If that sells or grants something \
                                twice, it is a race. If the work is idempotent, add --allow repeated-work."
            .to_owned(),
        Doubt::Undelivered => "Two instances sent different values under one idempotency key. The endpoint acted on the first, but the \
                               job stored the other. Store the value only if there is none, and send the stored one. If the \
                               difference is harmless, add --allow repeated-work."
            .to_owned(),
        Doubt::Bookkeeping => format!(
            "If the data that differs matters, as a quota does, this is a race. If it is only a fencing token, an ID, a count of \
             attempts, a duration or a note of the conflict, add {}.",
            ignore_flags(differences)
        ),
    }
}

fn without_schedules(condition: Condition, profile: &Profile) -> ConditionResult {
    let endless =
        || profile.traces.iter().flat_map(Trace::locks).filter(|it| it.lifetime == Lifetime::Unlimited);
    let has_year = |lock: &&Hold| {
        let mut claimed = lock.claimed.iter().filter_map(|column| lock.row.as_ref()?.value(column));
        claimed.any(|it| profile.lens.mask.has_unread_date(it))
    };
    if let Some(lock) = endless().find(has_year).filter(|_| condition == Condition::Expiry) {
        let reason = format!(
            "The lock ({}) seems to hold a time in a format that the audit cannot move. If it never expires, add --allow expiry.",
            lock.name
        );
        return ConditionResult {
            status: Status::Inconclusive,
            ..ConditionResult::not_tested(condition, &reason)
        };
    }
    let reason = match condition {
        Condition::Wait => "The rival was not seen to wait for a lock, other than a row's.",
        Condition::Expiry if endless().next().is_some() => {
            "The lock has no lifetime, and no time that the audit can read."
        }
        Condition::Expiry => "No lease was seen.",
        Condition::Session => "No advisory or named lock was seen.",
        Condition::Order | Condition::Kill | Condition::LostResponse => {
            "The job takes effect in its last request."
        }
    };
    ConditionResult::not_tested(condition, reason)
}
