//! Carries out one experiment of the search, and returns the concurrent run as a [`Trial`].
//!
//! A runs up to the schedule's stop, which is one of its requests. The condition decides the rest:
//!
//! ```text
//! order          A is paused. B runs as far as it can, and A resumes.
//! wait           As order, but B is left waiting for the lock, in case it gives up and goes ahead.
//! expiry         As order, but time is skipped before B runs, so that A's lease expires.
//! session        As order, but the sessions that hold A's locks are ended before B runs.
//! kill           A is killed. Its lease expires, and B runs.
//! lost-response  The request takes effect, but A gets no response. A ends, its lease expires, and B runs.
//! ```
//!
//! A schedule without a stop is *lockstep*: A and B take turns, request by request. One with *switches* takes
//! turns from its stop on.

use std::time::{Duration, Instant};

use super::run::{Halt, Run, STUCK_AFTER, Until};
use super::testbed::Testbed;
use crate::comparison::profile::Profile;
use crate::comparison::time_limit::SoloTiming;
use crate::comparison::trace::Trace;
use crate::record::exchange::{Exchange, RequestId, commits};
use crate::record::serial::ClockAdvance;
use crate::record::state::Row;
use crate::record::{A, B, B_AGAIN, Fault, JOB, Notes, Trial, Wait, now};
use crate::runner::{Abort, Experiment};
use crate::settings::{Condition, Schedule, Switches};

/// The time for which A may stay blocked after a lost response. It exceeds [`STUCK_AFTER`], because a client
/// may back off before it tries again.
const RETRY_TIMEOUT: Duration = STUCK_AFTER.saturating_mul(5);

/// The time for which B is left waiting if another trial has the long wait. It outlasts a timeout of 10 s.
const SHORT_WAIT: Duration = Duration::from_secs(11);
/// The number of requests from which a waiting B is delayed between its attempts, and that delay. A tight loop would
/// otherwise exceed the limit on the requests of a run.
const UNTHROTTLED_REQUESTS: usize = 4_000;
const POLL_DELAY: Duration = Duration::from_millis(100);

/// A trial in progress.
struct Script<'r, 'a> {
    run: Run<'r, 'a>,
    profile: &'r Profile,
    /// The requests that A sends when it runs alone.
    trace: &'r Trace,
    experiment: &'r Experiment,
    schedule: Schedule,
    notes: Notes,
    /// Whether B has run a second time during A's pause.
    runs_twice: bool,
}

/// Runs an experiment. Returns `None` if A did not reach the stop of the schedule.
pub(crate) fn run_trial(
    testbed: &mut Testbed<'_>,
    profile: &Profile,
    experiment: &Experiment,
) -> Result<Option<Trial>, Abort> {
    // An instance that started early would compare a stored time with a stale reading of its clock.
    let stores_times =
        profile.trace(experiment.schedule).holds.iter().any(|hold| hold.stores_time && hold.to.is_some());
    let starts_together = testbed.pace.starts_together
        && experiment.real_wait.is_zero()
        && (!stores_times || experiment.is_brief);
    let mut trial = attempt(testbed, profile, experiment, starts_together)?;
    if trial.is_none() && starts_together {
        trial = attempt(testbed, profile, experiment, false)?;
        // If this attempt has worked, the job cannot bear an early start, and later trials do without it.
        testbed.pace.starts_together = trial.is_none();
    }
    Ok(trial)
}

/// Runs an experiment once. Returns `None` if an early start failed, or if the fault could not be injected.
///
/// With `starts_together`, all processes start at once and stop at their first request. Their start-up then
/// takes one turn instead of several, and uses up none of A's lease.
fn attempt(
    testbed: &mut Testbed<'_>,
    profile: &Profile,
    experiment: &Experiment,
    starts_together: bool,
) -> Result<Option<Trial>, Abort> {
    let (schedule, trace) = (experiment.schedule, profile.trace(experiment.schedule));
    let rival = if schedule.is_swapped { JOB } else { testbed.rival() };
    let mut run = Run::new(testbed, Some(&profile.solo_behaviour), false)?;
    // These get the indices `A`, `B` and `B_AGAIN`.
    for (program, side) in [(trace.program, 0), (rival, 1), (rival, 1)] {
        run.add(program, side);
    }
    if schedule.is_later_run {
        let earlier = run.add(rival, 0);
        run.complete(&[earlier])?;
    }
    // The proxy decides the fault of a request on its arrival, which for the first one is at the start.
    let response_to_lose = schedule.stop.filter(|_| schedule.condition == Condition::LostResponse);
    if let Some(index) = response_to_lose {
        run.lose_response(&trace.exchanges[index].id);
    }
    if let Some((instance, id)) = &experiment.deferred {
        run.defer(*instance, id);
    }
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
    if let Some(program) = experiment.next_run {
        run.run_again(program)?;
    }
    if experiment.has_recovery {
        let clock_advance = notes.clock_advance.clone().unwrap_or_default();
        run.recovery(notes.recovery.insert(clock_advance))?;
    }
    Ok(Some(Trial { record: run.finish(2 + usize::from(runs_twice))?, notes }))
}

impl Script<'_, '_> {
    /// Returns `true` if a second run of B is needed to expose a lost update.
    ///
    /// A stale A writes the value that B wrote, and then fails. That looks like B alone, unless a row count
    /// proves A's write. After two runs of B, A's write sets the value back, which shows.
    fn needs_second_rival(&self) -> bool {
        let is_unproven_write =
            |exchange: &Exchange| self.profile.has_written(exchange) && !exchange.summary.is_row_count;
        matches!(self.schedule.condition, Condition::Expiry | Condition::Session)
            && !self.schedule.overlaps
            && self.trace.exchanges.iter().any(is_unproven_write)
    }

    /// Starts the processes together, and pauses each at its first request. Returns `false` if one does not
    /// get there, or abandons a request while it waits.
    fn start(&mut self) -> Result<bool, Abort> {
        let count = 2 + usize::from(self.needs_second_rival());
        let early: Vec<usize> = (0..count).filter(|&instance| !self.run.is_service(instance)).collect();
        for &instance in &early {
            self.run.start(instance)?;
        }
        for &instance in &early {
            if self.run.advance(instance, Until::Next)? != Halt::Arrived {
                return Ok(false);
            }
            self.run.pause(instance);
        }
        Ok(early
            .iter()
            .all(|&instance| self.run.exchanges(instance).iter().all(|exchange| !exchange.is_abandoned)))
    }

    /// Runs the instances as the schedule says. Returns `false` if A did not reach its stop, or had no
    /// session to end.
    fn play(&mut self) -> Result<bool, Abort> {
        let Some(index) = self.schedule.stop else { return self.lockstep([A, B]).map(|()| true) };
        let request = &self.trace.exchanges[index];
        if !self.reach(&request.id)? {
            return Ok(false);
        }
        match self.schedule.condition {
            Condition::Kill => self.run.kill(A),
            Condition::LostResponse => self.finish_after_lost_response()?,
            _ => {
                return match self.schedule.switches {
                    Switches::None => self.interleave(index),
                    Switches::Lockstep => self.lockstep([B, A]).map(|()| true),
                    Switches::Turns(turns) => self.take_turns(turns).map(|()| true),
                };
            }
        }
        if self.experiment.has_waiter {
            return self.wait_out_lease().map(|()| true);
        }
        self.outlast_leases()?;
        self.notes.is_stuck = !self.run.finish_alone(B, STUCK_AFTER)?;
        Ok(true)
    }

    /// Runs A until it is about to send a request. Returns `false` if it never does.
    fn reach(&mut self, stop: &RequestId) -> Result<bool, Abort> {
        // No other instance has run beside A yet, so it can only seem blocked, as when it polls more than
        // usual. The limit is a margin well above the number of requests that it normally sends.
        let requests_max = 4 * self.trace.exchanges.len() + 20;
        loop {
            match self.run.advance(A, Until::Request(stop))? {
                Halt::Blocked(_) if self.run.exchanges(A).len() <= requests_max => {}
                halt => return Ok(halt == Halt::Arrived),
            }
        }
    }

    /// Grants one request of each instance in turn, until one ends or has to wait. Then both run to their
    /// ends.
    fn lockstep(&mut self, instances: [usize; 2]) -> Result<(), Abort> {
        // If A has already sent requests, its lease may be running.
        let mut started = self.schedule.stop.map(|_| Instant::now());
        // Workers would take turns at polling for ever, so their turns end with the last request that has an
        // effect.
        let workers = self.profile.traces.iter().filter(|trace| trace.is_worker);
        let last_effect = workers
            .map(|trace| (0..trace.exchanges.len()).rfind(|index| trace.has_effect(*index)).unwrap_or(0))
            .max();
        // Each of the two instances gets one turn for each request up to that one.
        let turns = last_effect.map_or(usize::MAX, |index| 2 * index + 2);
        for instance in instances.into_iter().cycle().take(turns) {
            if self.run.advance(instance, Until::Step)? != Halt::Arrived {
                break;
            }
            started.get_or_insert_with(Instant::now);
        }
        self.note_turns_since(started);
        self.run.complete(&[A, B])
    }

    /// Lets B, A and B again send some requests each, or as many as they can. Then both run to their ends.
    fn take_turns(&mut self, turns: [u8; 3]) -> Result<(), Abort> {
        let (started, mut instances) = (Instant::now(), [B, A]);
        for count in turns.into_iter().take_while(|count| *count > 0) {
            for _ in 0..count {
                if self.run.advance(instances[0], Until::Step)? != Halt::Arrived {
                    break;
                }
            }
            instances.reverse();
        }
        // The other instance stays paused meanwhile, and may hold a lease.
        self.run.advance(instances[0], Until::End)?;
        self.note_turns_since(Some(started));
        instances.reverse();
        self.run.complete(&instances)
    }

    /// Notes the time by which taking turns has made the instances slower than a lone one.
    fn note_turns_since(&mut self, started: Option<Instant>) {
        let first_and_last = self.trace.exchanges.first().zip(self.trace.exchanges.last());
        let solo_time = first_and_last.and_then(|(first, last)| Some(last.granted? - first.granted?));
        let delay = started.map(|start| start.elapsed().saturating_sub(solo_time.unwrap_or_default()));
        self.note_delay(delay.unwrap_or_default());
    }

    /// Notes whether the audit has delayed A for so long that its lease may have expired in real time. Damage
    /// could then be due to that expiry, although the schedule has none.
    fn note_delay(&mut self, delay: Duration) {
        // The fraction is below 1 because A has used some of the lease itself, and above the two thirds for
        // which `wait` delays A on purpose.
        self.notes.has_overrun = self.trace.shortest_lease().is_some_and(|lease| delay > lease * 3 / 4);
    }

    /// Pauses A before the request at `index`, applies the fault, runs B as far as it gets, and resumes A.
    /// Returns `false` if A has no session to end.
    fn interleave(&mut self, index: usize) -> Result<bool, Abort> {
        let (paused, held) = (Instant::now(), self.run.next_request(A));
        self.run.pause(A);
        self.run.note(Fault::Pause(held.map(|exchange| exchange.shown).unwrap_or_default()));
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
        let instances: &[usize] = if self.runs_twice { &[A, B, B_AGAIN] } else { &[A, B] };
        self.run.complete(instances).map(|()| true)
    }

    /// Runs B during A's pause: for the time that its work takes if the pause is brief, up to its write if
    /// the two are to overlap, and otherwise as far as it gets.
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

    /// Returns the request before which B stops, if the two are to overlap. That is the write at which A is
    /// paused or, if B runs another program, its last write.
    fn rival_stop(&self, index: usize) -> Option<RequestId> {
        let mut others = self.profile.traces.iter().filter(|trace| trace.program != self.trace.program);
        let write = match others.next() {
            Some(rival) => rival.exchanges.iter().rfind(|exchange| self.profile.has_written(exchange)),
            None => self.trace.exchanges.get(index),
        };
        write.filter(|_| self.schedule.overlaps).map(|exchange| exchange.id.clone())
    }

    /// Leaves B waiting for A's lock, in case it times out and goes ahead without the lock.
    fn let_rival_wait(&mut self, mut halt: Halt, paused: Instant) -> Result<Halt, Abort> {
        // The wait must end well before A's lease does, or this would test `expiry`.
        let limit = self
            .trace
            .shortest_lease()
            .map_or(Duration::MAX, |lease| lease * 2 / 3)
            .min(self.run.testbed.job.max_wait)
            .min(if self.experiment.waits_long { Duration::MAX } else { SHORT_WAIT });
        self.run.extend_deadline(limit);
        while halt == Halt::Blocked(Wait::Lock) && paused.elapsed() < limit {
            if self.run.request_count() > UNTHROTTLED_REQUESTS {
                std::thread::sleep(POLL_DELAY);
            }
            halt = self.run.advance(B, Until::End)?;
        }
        self.notes.waited = (halt == Halt::Blocked(Wait::Lock)).then_some(limit);
        Ok(halt)
    }

    /// Ends the sessions that hold A's advisory, named or row locks. Returns `false` if there is none.
    fn end_lock_sessions(&mut self) -> Result<bool, Abort> {
        let exchanges = self.run.exchanges(A);
        let sent: Vec<&Exchange> = exchanges.iter().filter(|exchange| exchange.granted.is_some()).collect();
        let with_row_lock = sent
            .iter()
            .zip(commits(&sent))
            .filter(|(exchange, commit)| exchange.locks_rows() && commit.is_none())
            .map(|(exchange, _)| exchange.session);
        let session_locks = self.run.testbed.servers.session_locks()?;
        let sessions: Vec<u16> = session_locks.iter().map(|lock| lock.session).chain(with_row_lock).collect();
        for &session in &sessions {
            self.run.testbed.servers.end_sessions(Some(session));
        }
        self.run.note(Fault::SessionEnd);
        Ok(!sessions.is_empty())
    }

    /// Skips the time of the experiment's expiry, if it has one.
    fn outlast_leases(&mut self) -> Result<(), Abort> {
        if let Some(expiry) = &self.experiment.expiry {
            self.run.age(self.notes.clock_advance.insert(expiry.clock_advance.clone()))?;
        }
        Ok(())
    }

    /// Runs A to its end after a lost response. It may wait for its own lease, or back off before it tries
    /// again.
    fn finish_after_lost_response(&mut self) -> Result<(), Abort> {
        if let Halt::Blocked(_) = self.run.advance(A, Until::End)? {
            self.outlast_leases()?;
        }
        self.run.finish_alone(A, RETRY_TIMEOUT).map(drop)
    }

    /// Lets a dead holder's key expire in steps, between which B tries to get it. B is stuck if the key
    /// survives that, because B's own attempts keep extending it.
    fn wait_out_lease(&mut self) -> Result<(), Abort> {
        let lease = self.experiment.expiry.as_ref().and_then(|expiry| expiry.length).unwrap_or_default();
        let before = self.run.settled_state()?;
        // Each step is shorter than the lease, so that B can extend it in between. Together they are well
        // over one lease, so that a key which is left alone expires.
        let step = ClockAdvance { length: lease * 2 / 5, ..ClockAdvance::default() };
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
