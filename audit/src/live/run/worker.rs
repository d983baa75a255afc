//! The application of one client: acquire, read, work, check, write, release.
//!
//! Only the lock operations run in the adapter. The worker stalls whenever its adapter is paused, and dies with
//! it, so that the two behave as one process.

mod job;
mod lock;

use std::ops::RangeInclusive;
use std::sync::MutexGuard;
use std::time::Duration;

use fencepost_checker::history::{Event, GiveUp, GiveUpReason, Hold, JobId, WorkerId};
use fencepost_sim::{RngDomain, RngStream};

use super::state::{Node, State};
use super::{Halt, Run, Step, nemesis};

struct Worker<'a> {
    run: &'a Run<'a>,
    client: usize,
    /// The client's number of deaths when this incarnation started.
    deaths: u32,
    random: RngStream,
    /// Whether the current job's write may have been applied. A restarted worker does not repeat such a job.
    has_written: bool,
}

/// A grant that the worker believes it holds.
#[derive(Clone, Copy)]
struct Held {
    hold: Hold,
    token: Option<u64>,
    job: JobId,
}

/// The result of one attempt at a job.
enum Attempt {
    Done,
    Retry,
    /// The write is indeterminate.
    Unknown,
}

/// Runs all jobs of a client, across its restarts.
pub(super) fn work(run: &Run<'_>, client: usize) -> Step {
    let config = run.config;
    let random = RngStream::new(config.seed, RngDomain::Workload, client as u32);
    let mut worker = Worker { run, client, deaths: 0, random, has_written: false };
    nemesis::await_due_faults(run)?;
    let jobs = u64::from(config.jobs);
    let first = if config.workload.shares_jobs { 1 } else { client as u64 * jobs + 1 };
    for job in (first..first + jobs).map(JobId) {
        worker.has_written = false;
        while !worker.has_written {
            match worker.run_job(job) {
                Ok(()) => break,
                Err(Halt::Killed) => {
                    worker.deaths = run.wait(|state| state.is_running(worker.node()))?.clients[client].deaths
                }
                Err(halt) => return Err(halt),
            }
        }
    }
    run.lock()?.clients[client].is_done = true;
    Ok(())
}

impl<'a> Worker<'a> {
    fn run_job(&mut self, job: JobId) -> Step {
        for _ in 0..self.run.config.attempts {
            // Wait before the first attempt too, so that other clients get a turn between jobs.
            self.back_off()?;
            let Some(held) = self.acquire(job)? else { return self.give_up(job, GiveUpReason::NoAnswer) };
            match self.perform(held)? {
                Attempt::Done => return self.release(held),
                Attempt::Unknown => return self.abandon(held),
                Attempt::Retry => self.release(held)?,
            }
        }
        self.give_up(job, GiveUpReason::Attempts)
    }

    fn give_up(&self, job: JobId, reason: GiveUpReason) -> Step {
        self.record(Event::GiveUp(GiveUp { worker: self.id(), job, reason }))
    }

    /// Locks the state as soon as the client is not paused. Fails with [`Halt::Killed`] if a fault has killed it.
    fn state(&self) -> Step<MutexGuard<'a, State>> {
        let state = self.run.wait(|state| self.is_dead(state) || state.is_running(self.node()))?;
        if self.is_dead(&state) { Err(Halt::Killed) } else { Ok(state) }
    }

    fn is_dead(&self, state: &State) -> bool {
        state.clients[self.client].deaths != self.deaths
    }

    fn record(&self, event: Event) -> Step {
        self.state().map(|mut state| state.record(event))
    }

    /// Passes a point or event, and lets the faults that it triggers begin.
    fn pass(&self, name: &str) -> Step {
        if nemesis::trigger(self.run, &mut *self.state()?, self.client, name) {
            nemesis::await_due_faults(self.run)?;
        }
        Ok(())
    }

    fn sleep(&self, duration: Duration) -> Step {
        self.run.wait_at_most(duration, |state| self.is_dead(state)).map(drop)
    }

    fn back_off(&mut self) -> Step {
        let delay = self.draw(&self.run.config.retry);
        self.sleep(delay)
    }

    fn draw(&mut self, range: &RangeInclusive<Duration>) -> Duration {
        Duration::from_nanos(
            self.random.between(range.start().as_nanos() as u64, range.end().as_nanos() as u64),
        )
    }

    fn id(&self) -> WorkerId {
        WorkerId(self.client as u32)
    }

    fn node(&self) -> Node {
        Node::Client(self.client)
    }
}
