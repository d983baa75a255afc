//! Carries one schedule out.

use std::time::{Duration, Instant};

use fencepost_scenarios::internal::job::{Condition, Schedule};

use super::bench::Bench;
use super::exchange::{Exchange, Stop, commits};
use super::profile::Profile;
use super::record::{Fault, Record};
use super::run::{Abort, Halt, Run, Until};
use super::servers::Gap;
use super::tables::Wait;
use super::trace::Trace;

/// The instances: the one that suffers the fault, its rival, and that rival's second run.
pub(super) const A: usize = 0;
pub(super) const B: usize = 1;
const B_AGAIN: usize = 2;

/// The time for which an instance may stay blocked when no other is running, before it counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub(super) struct Manner {
    /// Whether all processes start together and stop at their first request. Their start-up then takes one turn instead
    /// of several, and uses up none of A's lease.
    pub(super) starts_together: bool,
    /// The real time that passes before the rest of a lease is skipped.
    pub(super) real_wait: Duration,
}

/// A finished run, and what was seen on the way.
pub(super) struct Trial {
    pub(super) record: Record,
    pub(super) notes: Notes,
}

#[derive(Default)]
pub(super) struct Notes {
    /// The time that was skipped.
    pub(super) gap: Option<Gap>,
    /// The reason why B could not go on while A was paused.
    pub(super) rival_wait: Option<Wait>,
    /// The time for which B was left to wait, if it never gave up.
    pub(super) waited: Option<Duration>,
    /// Whether A was delayed for so long that a lease may have expired, although the condition has no expiry.
    pub(super) has_overrun: bool,
    /// Whether an instance stayed blocked when no other was running.
    pub(super) is_stuck: bool,
    runs_twice: bool,
}

struct Script<'r, 'a> {
    run: Run<'r, 'a>,
    profile: &'r Profile,
    trace: &'r Trace,
    schedule: Schedule,
    manner: Manner,
    notes: Notes,
}

/// Returns `None` if A did not reach the request of the schedule, or if the instances could not start together.
pub(super) fn conduct<'r>(
    bench: &'r mut Bench<'_>,
    (profile, trace): (&'r Profile, &'r Trace),
    schedule: Schedule,
    manner: Manner,
) -> Result<Option<Trial>, Abort> {
    let rival = if schedule.is_swapped { 0 } else { bench.rival() };
    let mut run = Run::new(bench, Some(&profile.habits))?;
    for (program, side) in [(trace.program, 0), (rival, 1), (rival, 1)] {
        run.add(program, side);
    }
    if schedule.is_later_run {
        let earlier = run.add(trace.program, 0);
        run.complete(&[earlier])?;
    }
    let mut script = Script { run, profile, trace, schedule, manner, notes: Notes::default() };
    if !script.start()? || !script.play()? {
        return Ok(None);
    }
    let Script { run, notes, .. } = script;
    Ok(Some(Trial { record: run.finish(2 + usize::from(notes.runs_twice))?, notes }))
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
        let early =
            Vec::from_iter((0..count).filter(|it| self.manner.starts_together && !self.run.is_service(*it)));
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
        if self.schedule.condition == Condition::LostResponse {
            self.run.doom(&request.stop);
        }
        if !self.reach(&request.stop)? {
            return Ok(false);
        }
        match self.schedule.condition {
            Condition::Kill => self.run.kill(A),
            Condition::LostResponse => self.finish_alone(A, true)?,
            _ => return self.interleave(index),
        }
        self.outlast_leases()?;
        self.finish_alone(B, false).map(|()| true)
    }

    fn reach(&mut self, stop: &Stop) -> Result<bool, Abort> {
        loop {
            match self.run.advance(A, Until::Stop(stop))? {
                Halt::Blocked(_) if self.run.exchanges(A).len() <= 4 * self.trace.exchanges.len() + 20 => {}
                halt => return Ok(halt == Halt::Arrived),
            }
        }
    }

    /// The instances take turns until one has to wait for the other.
    fn lockstep(&mut self) -> Result<(), Abort> {
        let mut started = None;
        for instance in [A, B].into_iter().cycle() {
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
            Condition::Expiry => {
                let Some(expiry) = self.trace.expiry(Some(index)) else { return Ok(false) };
                self.run.wait(self.manner.real_wait);
                self.run.age(&expiry.gap)?;
                self.run.note(Fault::Expiry(expiry.length));
                self.notes.gap = Some(expiry.gap);
            }
            Condition::Session if !self.end_lock_sessions()? => return Ok(false),
            _ => {}
        }
        let mut halt =
            self.run.advance(B, self.rival_stop(index).as_ref().map_or(Until::End, Until::Stop))?;
        if self.schedule.condition == Condition::Wait {
            halt = self.let_rival_wait(halt, paused)?;
        }
        if halt == Halt::Ended && self.needs_second_rival() {
            self.notes.runs_twice = true;
            self.run.advance(B_AGAIN, Until::End)?;
        }
        if let Halt::Blocked(wait) = halt {
            self.notes.rival_wait = Some(wait);
        }
        if matches!(self.schedule.condition, Condition::Order | Condition::Wait) {
            self.note_delay(paused.elapsed());
        }
        self.run.note(Fault::Resume);
        self.run.complete(&[A, B, B_AGAIN][..2 + usize::from(self.notes.runs_twice)]).map(|()| true)
    }

    /// Returns the request before which B stops, if the two are to overlap.
    fn rival_stop(&self, index: usize) -> Option<Stop> {
        let mut others = self.profile.traces.iter().filter(|it| it.program != self.trace.program);
        let write = match others.next() {
            Some(rival) => rival.exchanges.iter().rfind(|it| self.profile.has_written(it)),
            None => self.trace.exchanges.get(index),
        };
        write.filter(|_| self.schedule.overlaps).map(|it| it.stop.clone())
    }

    fn let_rival_wait(&mut self, mut halt: Halt, paused: Instant) -> Result<Halt, Abort> {
        // Any longer, and the lease would end first.
        let limit = self
            .trace
            .shortest_lease()
            .map_or(Duration::MAX, |it| it * 2 / 3)
            .min(self.run.bench.job.max_wait);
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
        let named = self.run.bench.servers.session_locks()?;
        let sessions = Vec::from_iter(named.iter().map(|it| it.1).chain(open.map(|it| it.0.session)));
        sessions.iter().for_each(|it| self.run.bench.servers.end_sessions(Some(*it)));
        self.run.note(Fault::SessionEnd);
        Ok(!sessions.is_empty())
    }

    /// Lets any lease that A may have left behind expire.
    fn outlast_leases(&mut self) -> Result<(), Abort> {
        if let Some(expiry) = self.trace.expiry(None).filter(|it| !it.is_marker) {
            self.run.age(&expiry.gap)?;
            self.notes.gap = Some(expiry.gap);
        }
        Ok(())
    }

    /// Runs an instance that has no rival to its end. After a lost response, it may be waiting for its own lease.
    fn finish_alone(&mut self, instance: usize, may_hold_lease: bool) -> Result<(), Abort> {
        let mut blocked = None;
        while self.run.advance(instance, Until::End)? != Halt::Ended {
            if blocked.is_none() && may_hold_lease {
                self.outlast_leases()?;
            }
            // A may also be backing off before it tries again.
            let limit = if may_hold_lease { 5 * STUCK_AFTER } else { STUCK_AFTER };
            if blocked.get_or_insert_with(Instant::now).elapsed() > limit {
                self.notes.is_stuck |= !may_hold_lease;
                self.run.kill(instance);
            }
        }
        Ok(())
    }
}
