//! Carries one schedule out.

use std::time::{Duration, Instant};

use fencepost_scenarios::internal::job::{Condition, Schedule};

use super::run::{Halt, Run, STUCK_AFTER, Until};
use super::testbed::Testbed;
use crate::job::comparison::profile::Profile;
use crate::job::comparison::time_limit::SoloTiming;
use crate::job::comparison::trace::Trace;
use crate::job::record::exchange::{Exchange, RequestId, commits};
use crate::job::record::serial::ClockAdvance;
use crate::job::record::state::Row;
use crate::job::record::{A, B, B_AGAIN, Fault, Notes, Trial, Wait, now};
use crate::job::runner::{Abort, Experiment};

struct Script<'r, 'a> {
    run: Run<'r, 'a>,
    profile: &'r Profile,
    trace: &'r Trace,
    experiment: &'r Experiment,
    schedule: Schedule,
    notes: Notes,
    runs_twice: bool,
}

/// Returns `None` if A did not reach the request of the schedule.
pub(crate) fn run_trial(
    testbed: &mut Testbed<'_>,
    profile: &Profile,
    experiment: &Experiment,
) -> Result<Option<Trial>, Abort> {
    // An instance that started early would compare a stored time with a stale reading of its clock.
    let stores_times =
        profile.trace(experiment.schedule).holds.iter().any(|hold| hold.stores_time && hold.to.is_some());
    let starts_together =
        testbed.starts_together && experiment.real_wait.is_zero() && (!stores_times || experiment.is_brief);
    let mut trial = attempt(testbed, profile, experiment, starts_together)?;
    if trial.is_none() && starts_together {
        trial = attempt(testbed, profile, experiment, false)?;
        testbed.starts_together = trial.is_none();
    }
    Ok(trial)
}

/// If all processes start together and stop at their first request, their start-up takes one turn instead of several,
/// and uses up none of A's lease.
fn attempt(
    testbed: &mut Testbed<'_>,
    profile: &Profile,
    experiment: &Experiment,
    starts_together: bool,
) -> Result<Option<Trial>, Abort> {
    let (schedule, trace) = (experiment.schedule, profile.trace(experiment.schedule));
    let rival = if schedule.is_swapped { 0 } else { testbed.rival() };
    let mut run = Run::new(testbed, Some(&profile.solo_behaviour), false)?;
    for (program, side) in [(trace.program, 0), (rival, 1), (rival, 1)] {
        run.add(program, side);
    }
    if schedule.is_later_run {
        let earlier = run.add(rival, 0);
        run.complete(&[earlier])?;
    }
    // The proxy decides the fault of a request on its arrival, which for the first one is at the start.
    let response_to_lose = schedule.stop.filter(|_| schedule.condition == Condition::LostResponse);
    response_to_lose.into_iter().for_each(|index| run.lose_response(&trace.exchanges[index].id));
    let mut script =
        Script { run, profile, trace, experiment, schedule, notes: Notes::default(), runs_twice: false };
    if starts_together && !script.start()? || !script.play()? {
        return Ok(None);
    }
    let Script { mut run, mut notes, runs_twice, .. } = script;
    if response_to_lose.is_some() && !run.exchanges(A).iter().any(|exchange| exchange.loses_response) {
        return Ok(None);
    }
    notes.next_run = experiment.next_run;
    experiment.next_run.into_iter().try_for_each(|program| run.run_again(program))?;
    if experiment.has_recovery {
        run.recovery(notes.recovery.insert(notes.clock_advance.clone().unwrap_or_default()))?;
    }
    Ok(Some(Trial { record: run.finish(2 + usize::from(runs_twice))?, notes }))
}

impl Script<'_, '_> {
    /// Returns `true` if a second run of B is needed to expose a lost update. A stale A writes the value that B wrote
    /// and then fails, which looks like B alone unless a row count proves A's write.
    fn needs_second_rival(&self) -> bool {
        let is_opaque = |it: &Exchange| self.profile.has_written(it) && !it.summary.is_row_count;
        matches!(self.schedule.condition, Condition::Expiry | Condition::Session)
            && !self.schedule.overlaps
            && self.trace.exchanges.iter().any(is_opaque)
    }

    fn start(&mut self) -> Result<bool, Abort> {
        let count = 2 + usize::from(self.needs_second_rival());
        let early = Vec::from_iter((0..count).filter(|it| !self.run.is_service(*it)));
        early.iter().try_for_each(|it| self.run.start(*it))?;
        for &instance in &early {
            if self.run.advance(instance, Until::Next)? != Halt::Arrived {
                return Ok(false);
            }
            self.run.pause(instance);
        }
        Ok(early.iter().all(|it| self.run.exchanges(*it).iter().all(|it| !it.is_abandoned)))
    }

    fn play(&mut self) -> Result<bool, Abort> {
        let Some(index) = self.schedule.stop else { return self.lockstep().map(|()| true) };
        let request = &self.trace.exchanges[index];
        if !self.reach(&request.id)? {
            return Ok(false);
        }
        match self.schedule.condition {
            Condition::Kill => self.run.kill(A),
            Condition::LostResponse => self.recover()?,
            _ => return self.interleave(index),
        }
        if self.experiment.has_waiter {
            return self.wait_out_lease().map(|()| true);
        }
        self.outlast_leases()?;
        self.notes.is_stuck = !self.run.finish_alone(B, STUCK_AFTER)?;
        Ok(true)
    }

    fn reach(&mut self, stop: &RequestId) -> Result<bool, Abort> {
        loop {
            match self.run.advance(A, Until::Request(stop))? {
                Halt::Blocked(_) if self.run.exchanges(A).len() <= 4 * self.trace.exchanges.len() + 20 => {}
                halt => return Ok(halt == Halt::Arrived),
            }
        }
    }

    /// The instances take turns until one has to wait for the other.
    fn lockstep(&mut self) -> Result<(), Abort> {
        let mut started = None;
        // Workers would take turns at polling for ever.
        let workers = self.profile.traces.iter().filter(|trace| trace.is_worker);
        let last_effect = workers
            .map(|trace| (0..trace.exchanges.len()).rfind(|index| trace.has_effect(*index)).unwrap_or(0))
            .max();
        for instance in [A, B].into_iter().cycle().take(last_effect.map_or(usize::MAX, |index| 2 * index + 2))
        {
            if self.run.advance(instance, Until::Step)? != Halt::Arrived {
                break;
            }
            started.get_or_insert_with(Instant::now);
        }
        let own_time = self
            .trace
            .exchanges
            .first()
            .zip(self.trace.exchanges.last())
            .and_then(|(a, b)| Some(b.granted? - a.granted?));
        self.note_delay(
            started.map(|it| it.elapsed().saturating_sub(own_time.unwrap_or_default())).unwrap_or_default(),
        );
        self.run.complete(&[A, B])
    }

    fn note_delay(&mut self, delay: Duration) {
        self.notes.has_overrun = self.trace.shortest_lease().is_some_and(|lease| delay > lease * 3 / 4);
    }

    /// Pauses A, applies the fault, runs B as far as it gets, and resumes A.
    fn interleave(&mut self, index: usize) -> Result<bool, Abort> {
        let (paused, held) = (Instant::now(), self.run.next_request(A));
        self.run.pause(A);
        self.run.note(Fault::Pause(held.map(|it| it.shown).unwrap_or_default()));
        let condition = self.schedule.condition;
        match condition {
            Condition::Session if !self.end_lock_sessions()? => return Ok(false),
            _ if self.experiment.expiry.is_some() => {
                self.run.wait(self.experiment.real_wait);
                self.outlast_leases()?;
                self.run
                    .note(Fault::Expiry(self.experiment.expiry.as_ref().and_then(|expiry| expiry.length)));
            }
            _ => {}
        }
        let before = self.run.state()?;
        let mut halt = self.run_rival(index)?;
        if self.schedule.condition == Condition::Wait {
            halt = self.let_rival_wait(halt, paused)?;
        }
        self.notes.around_rival = before.zip(self.run.state()?).map(Into::into);
        if halt == Halt::Ended && self.needs_second_rival() {
            self.runs_twice = true;
            self.run.advance(B_AGAIN, Until::End)?;
        }
        if let Halt::Blocked(wait) = halt {
            self.notes.rival_wait = Some(wait);
        }
        if matches!(self.schedule.condition, Condition::Order | Condition::Wait) {
            self.note_delay(paused.elapsed());
        }
        self.notes.age_at_resumption = self.run.exchanges(A).first().map(|first| now() - first.arrived);
        self.run.note(Fault::Resume);
        self.run.complete(&[A, B, B_AGAIN][..2 + usize::from(self.runs_twice)]).map(|()| true)
    }

    fn run_rival(&mut self, index: usize) -> Result<Halt, Abort> {
        let timing = SoloTiming::of(self.profile.rival_trace(self.schedule), self.profile);
        match (self.rival_stop(index), timing) {
            (_, Some(timing)) if self.experiment.is_brief => {
                self.run.advance(B, Until::Next)?;
                self.run.advance(B, Until::Sleep(Instant::now() + timing.working))
            }
            (Some(stop), _) => self.run.advance(B, Until::Request(&stop)),
            (None, _) => self.run.advance(B, Until::End),
        }
    }

    /// Returns the request before which B stops, if the two are to overlap.
    fn rival_stop(&self, index: usize) -> Option<RequestId> {
        let mut others = self.profile.traces.iter().filter(|it| it.program != self.trace.program);
        let write = match others.next() {
            Some(rival) => rival.exchanges.iter().rfind(|it| self.profile.has_written(it)),
            None => self.trace.exchanges.get(index),
        };
        write.filter(|_| self.schedule.overlaps).map(|it| it.id.clone())
    }

    fn let_rival_wait(&mut self, mut halt: Halt, paused: Instant) -> Result<Halt, Abort> {
        // Any longer, and the lease would end first.
        let limit = self
            .trace
            .shortest_lease()
            .map_or(Duration::MAX, |it| it * 2 / 3)
            .min(self.run.testbed.job.max_wait);
        self.run.extend_deadline(limit);
        while halt == Halt::Blocked(Wait::Lock) && paused.elapsed() < limit {
            halt = self.run.advance(B, Until::End)?;
        }
        self.notes.waited = (halt == Halt::Blocked(Wait::Lock)).then_some(limit);
        Ok(halt)
    }

    /// Ends the sessions that hold A's advisory, named or row locks. Returns `false` if there is none.
    fn end_lock_sessions(&mut self) -> Result<bool, Abort> {
        let exchanges = self.run.exchanges(A);
        let sent = Vec::from_iter(exchanges.iter().filter(|it| it.granted.is_some()));
        let open = sent.iter().zip(commits(&sent)).filter(|(it, commit)| it.locks_rows() && commit.is_none());
        let named = self.run.testbed.servers.session_locks()?;
        let sessions =
            Vec::from_iter(named.iter().map(|lock| lock.session).chain(open.map(|it| it.0.session)));
        sessions.iter().for_each(|it| self.run.testbed.servers.end_sessions(Some(*it)));
        self.run.note(Fault::SessionEnd);
        Ok(!sessions.is_empty())
    }

    fn outlast_leases(&mut self) -> Result<(), Abort> {
        if let Some(expiry) = &self.experiment.expiry {
            self.run.age(self.notes.clock_advance.insert(expiry.clock_advance.clone()))?;
        }
        Ok(())
    }

    /// Runs A to its end after a lost response. It may wait for its own lease, or back off before it tries again.
    fn recover(&mut self) -> Result<(), Abort> {
        if let Halt::Blocked(_) = self.run.advance(A, Until::End)? {
            self.outlast_leases()?;
        }
        self.run.finish_alone(A, 5 * STUCK_AFTER).map(drop)
    }

    /// Lets a dead holder's key expire in steps, between which B tries to get it, and notes whether it has survived.
    fn wait_out_lease(&mut self) -> Result<(), Abort> {
        let lease = self.experiment.expiry.as_ref().and_then(|expiry| expiry.length).unwrap_or_default();
        let (before, step) =
            (self.run.settled_state()?, ClockAdvance { length: lease * 2 / 5, ..ClockAdvance::default() });
        for _ in 0..4 {
            if self.run.advance(B, Until::End)? != Halt::Blocked(Wait::Lock) {
                return Ok(());
            }
            self.run.age(&step)?;
        }
        let after = self.run.settled_state()?;
        let is_due = |row: &&Row| {
            row.lifetime_names().any(|name| before.lifetimes.get(&name).is_some_and(|left| *left <= lease))
        };
        let has_survived =
            before.rows.added().filter(is_due).any(|row| after.rows.added().any(|other| other == row));
        self.notes.is_stuck = has_survived && !self.run.finish_alone(B, STUCK_AFTER)?;
        Ok(())
    }
}
