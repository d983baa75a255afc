//! Runs instances of a job, and decides whose request goes next.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::bench::Bench;
use super::check::failed_check;
use super::idle::Changes;
use super::instance::Host;
use super::watch::{PROBE, Watch};
use crate::Error;
use crate::job::comparison::lens::Lens;
use crate::job::comparison::profile::Habits;
use crate::job::lab::Abort;
use crate::job::record::exchange::{Exchange, Stop};
use crate::job::record::serial::{AFTERMATH_RUNS, Gap};
use crate::job::record::state::State;
use crate::job::record::{Ending, Fault, Moment, Participant, Program, Record, Wait, now};
use crate::job::servers::gate::{CLIENTS, Gate};
use crate::process::{self, lock, poll};

/// The most requests of one run.
pub(crate) const REQUESTS_MAX: usize = 10_000;
/// The margin by which a service must stay quiet before its work in the background counts as done.
pub(crate) const QUIET: Duration = Duration::from_secs(1);

/// The time for which an instance may stay blocked when no other is running, before it counts as stuck.
pub(crate) const STUCK_AFTER: Duration = Duration::from_secs(2);

/// The point up to which an instance runs.
#[derive(Clone, Copy)]
pub(crate) enum Until<'s> {
    /// Its next request, which is held.
    Next,
    /// The response to its next request.
    Step,
    /// This request, which is held.
    Stop(&'s Stop),
    End,
}

/// The reason why an instance has stopped running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Halt {
    Arrived,
    Ended,
    /// It is waiting for another instance.
    Blocked(Wait),
    /// It never exits, and has stopped changing the data.
    Idle,
}

struct Instance {
    program: Program,
    client: usize,
    host: Option<Rc<Host>>,
    /// The place where a service's response appears.
    response: Option<Arc<Mutex<Option<Ending>>>>,
    ending: Option<(Ending, Moment)>,
}

pub(crate) struct Run<'r, 'a> {
    pub(crate) bench: &'r mut Bench<'a>,
    gate: Arc<Gate>,
    /// Without habits, no instance counts as blocked.
    habits: Option<&'r Habits>,
    instances: Vec<Instance>,
    faults: Vec<(Moment, Fault)>,
    /// The time limit, from which deliberate waits are exempt.
    deadline: Instant,
    pub(crate) longest_sleep: Duration,
    /// Whether an instance that reaches the time limit may turn out to be a worker.
    is_warm_up: bool,
    changes: Changes,
    /// The instance that is running, unless it has been found idle.
    running: Option<usize>,
    is_finished: bool,
}

impl<'r, 'a> Run<'r, 'a> {
    /// Resets the data, and starts to hold requests.
    pub(crate) fn new(
        bench: &'r mut Bench<'a>,
        habits: Option<&'r Habits>,
        is_warm_up: bool,
    ) -> Result<Self, Error> {
        bench.reset(is_warm_up)?;
        let changes = Changes::new(Lens::plain(bench.mask, bench.job));
        let (gate, deadline) = (Arc::clone(&bench.servers.gate), Instant::now() + bench.job.timeout);
        gate.close();
        let (instances, faults, longest_sleep) = Default::default();
        Ok(Run {
            bench,
            gate,
            habits,
            instances,
            faults,
            deadline,
            longest_sleep,
            is_warm_up,
            changes,
            running: None,
            is_finished: false,
        })
    }

    /// Adds an instance, and returns its index. `side` selects one of the two copies of a service.
    pub(crate) fn add(&mut self, program: Program, side: usize) -> usize {
        let is_service = self.bench.program(program).1.is_some();
        let side = if self.bench.job.has_rival() { program } else { side };
        let is_taken = self.instances.iter().any(|it| it.client == side && it.ending.is_none());
        let client = if is_taken && !is_service { CLIENTS - 1 } else { side };
        self.instances.push(Instance { program, client, host: None, response: None, ending: None });
        self.instances.len() - 1
    }

    /// Starts an instance, unless it is running.
    pub(crate) fn start(&mut self, index: usize) -> Result<(), Error> {
        let instance = &mut self.instances[index];
        if instance.host.is_some() {
            return Ok(());
        }
        self.gate.log().owners[instance.client] = index;
        let (line, request) = self.bench.program(instance.program);
        let host = match request.zip(self.bench.service(instance.client)) {
            Some((request, service)) => {
                instance.response = Some(service.trigger(request, &self.bench.job.headers)?);
                service
            }
            None => Rc::new(self.bench.spawn("the job", line, instance.client)?),
        };
        instance.host = Some(host);
        self.deadline = self.deadline.max(Instant::now() + self.bench.job.timeout);
        Ok(())
    }

    pub(crate) fn is_service(&self, index: usize) -> bool {
        self.bench.program(self.instances[index].program).1.is_some()
    }

    pub(crate) fn ending(&self, index: usize) -> Option<&Ending> {
        self.instances[index].ending.as_ref().map(|it| &it.0)
    }

    pub(crate) fn output(&self, index: usize) -> Vec<String> {
        self.instances[index].host.iter().flat_map(|it| it.output()).collect()
    }

    /// Returns the exchanges of an instance, in the order of their arrival.
    pub(crate) fn exchanges(&self, index: usize) -> Vec<Exchange> {
        self.gate.log().exchanges.iter().filter(|it| it.instance == index).cloned().collect()
    }

    /// Returns the request that an instance is about to send.
    pub(crate) fn next_request(&self, index: usize) -> Option<Exchange> {
        self.gate.log().open_of(index).find(|it| it.1.is_held()).map(|it| it.1.clone())
    }

    pub(crate) fn note(&mut self, fault: Fault) {
        self.faults.push((now(), fault));
    }

    /// Stops an instance's processes, so that neither its renewals nor its own timeouts run while its request is held.
    pub(crate) fn pause(&self, index: usize) {
        self.instances[index].host.iter().for_each(|it| it.process.pause());
    }

    /// Loses the response to a request of the first instance.
    pub(crate) fn doom(&self, stop: &Stop) {
        self.gate.log().doomed = Some(stop.clone());
    }

    pub(crate) fn age(&mut self, gap: &Gap) -> Result<(), Error> {
        Ok(self.bench.servers.age(gap, &self.bench.mask)?)
    }

    /// Kills an instance. The request that it is about to send never arrives.
    pub(crate) fn kill(&mut self, index: usize) {
        self.stop(index, Ending::Killed);
    }

    fn stop(&mut self, index: usize, ending: Ending) {
        let instance = &mut self.instances[index];
        self.bench.servers.disconnect(instance.client);
        instance.host.iter().for_each(|it| it.process.kill());
        instance.ending = Some((ending, now()));
        let mut sessions = Vec::from_iter(
            self.exchanges(index).iter().filter(|it| it.server.is_database()).map(|it| it.session),
        );
        sessions.dedup();
        sessions.into_iter().for_each(|it| self.bench.servers.end_sessions(Some(it)));
    }

    /// Lets real time pass, or less if the database ends one of the first instance's sessions.
    pub(crate) fn wait(&mut self, length: Duration) {
        let ended = || self.gate.log().ended_sessions.len();
        let (before, started) = (ended(), Instant::now());
        poll(length, || ended() > before || self.bench.is_stopped());
        self.deadline += started.elapsed();
    }

    pub(crate) fn extend_deadline(&mut self, by: Duration) {
        self.deadline += by;
    }

    /// Grants the requests of one instance, one at a time.
    pub(crate) fn advance(&mut self, index: usize, until: Until<'_>) -> Result<Halt, Abort> {
        self.start(index)?;
        let gate = Arc::clone(&self.gate);
        let (mut step, mut watch) = (None::<usize>, Watch::new());
        if self.running.replace(index) != Some(index) {
            self.changes.restart();
        }
        // A worker repeats its requests whether or not it waits for another.
        let habits = self.habits.filter(|_| self.settling_time(index).is_none());
        loop {
            // Read before the log, so that no request from before the end is missed.
            let ending = self.poll_ending(index);
            if ending.is_none() && self.is_idle(index)? {
                self.running = None;
                return Ok(Halt::Idle);
            }
            self.check_limits(index)?;
            let log = gate.log();
            let held = log.open_of(index).find(|it| it.1.is_held());
            let in_flight = Vec::from_iter(log.open_of(index).map(|it| it.1).filter(|it| it.is_in_flight()));
            watch.observe(log.activity.get(&index).copied().unwrap_or_default());
            // An instance with several threads must not be stalled by one that is blocked.
            let is_free = in_flight.iter().all(|it| it.granted.is_some_and(|at| now() - at > 4 * PROBE));
            let ended = step.take_if(|it| log.exchanges[*it].ended.is_some()).map(|it| &log.exchanges[it]);
            if matches!(until, Until::Step)
                && (ended.is_some() || step.is_some() && is_free && held.is_some())
            {
                return Ok(Halt::Arrived);
            }
            if ended.zip(habits).is_some_and(|(it, habits)| watch.record_attempt(it, habits)) {
                return Ok(Halt::Blocked(Wait::Lock));
            }
            if let Some((next, exchange)) = held.filter(|_| is_free) {
                match until {
                    Until::Next => return Ok(Halt::Arrived),
                    Until::Stop(stop) if *stop == exchange.stop => return Ok(Halt::Arrived),
                    _ => {}
                }
                let exchange = exchange.clone();
                drop(log);
                self.bench.listen_for(&exchange)?;
                step = Some(next);
                gate.grant(next);
                self.resume(index, Some(next));
                continue;
            }
            if let Some(ending) = ending.filter(|_| held.is_none() && is_free) {
                let quiet = match ending {
                    // A service that has only accepted the job does it afterwards.
                    Ending::Responded(Some(202)) => self.bench.quiet + QUIET,
                    Ending::Responded(Some(_)) => self.bench.quiet,
                    _ => Duration::ZERO,
                };
                if self.ending(index).is_some() || watch.quiet_since.elapsed() >= quiet {
                    self.instances[index].ending.get_or_insert((ending, now()));
                    return Ok(Halt::Ended);
                }
            }
            if !watch.is_due() {
                gate.wait(log);
                continue;
            }
            let in_flight = Vec::from_iter(in_flight.into_iter().cloned());
            drop(log);
            self.resume(index, None);
            if let Some(wait) = self.probe(index, &in_flight, &mut watch)? {
                return Ok(Halt::Blocked(wait));
            }
        }
    }

    fn settling_time(&self, index: usize) -> Option<Duration> {
        self.bench.settles_after[self.instances[index].program]
    }

    /// Returns `true` if an instance is a worker that has finished. Only the time limit tells a worker from a slow job.
    fn is_idle(&mut self, index: usize) -> Result<bool, Error> {
        let (settling_time, is_late) = (self.settling_time(index), Instant::now() + QUIET > self.deadline);
        if !self.changes.is_due() || self.is_service(index) || settling_time.is_none() && !self.is_warm_up {
            return Ok(false);
        }
        let (exchanges, state) = (self.exchanges(index), self.state()?);
        self.changes.record(state, &exchanges);
        let Instance { program, host, .. } = &self.instances[index];
        let Some(time) = settling_time else {
            let learnt = self.changes.settling_time(&exchanges, self.bench.job.timeout).filter(|_| is_late);
            self.bench.settles_after[*program] = learnt;
            return Ok(learnt.is_some());
        };
        let is_busy = host.as_ref().is_some_and(|host| host.process.is_busy());
        let is_idle = self.changes.has_settled(&exchanges, time, is_busy);
        self.deadline += if is_idle { 4 * time } else { Duration::ZERO };
        Ok(is_idle)
    }

    /// Continues a paused instance once it has its response, so that it finds that instead of a timeout.
    fn resume(&self, index: usize, exchange: Option<usize>) {
        if let Some(host) = self.instances[index].host.as_ref().filter(|it| it.process.is_paused()) {
            poll(4 * PROBE, || exchange.is_none_or(|it| self.gate.log().exchanges[it].ended.is_some()));
            host.process.resume();
        }
    }

    fn poll_ending(&self, index: usize) -> Option<Ending> {
        let instance = &self.instances[index];
        let current = || match &instance.response {
            Some(response) => lock(response).clone(),
            None => Some(Ending::Exited(instance.host.as_ref()?.process.reap()?.code())),
        };
        self.ending(index).cloned().or_else(current)
    }

    /// Returns the reason why an instance makes no progress, if that is another instance.
    fn probe(
        &mut self,
        index: usize,
        in_flight: &[Exchange],
        watch: &mut Watch,
    ) -> Result<Option<Wait>, Abort> {
        let is_busy = self.instances[index].host.as_ref().is_some_and(|it| it.process.is_busy());
        let is_served = in_flight.iter().any(|it| it.server.is_database() || !it.may_block);
        watch.record_probe(!is_busy && !is_served);
        self.longest_sleep = self.longest_sleep.max(watch.asleep);
        let Some(habits) = self.habits.filter(|_| !is_busy) else { return Ok(None) };
        for exchange in in_flight.iter().filter(|it| it.server.is_database()) {
            if let Some(wait) = self.bench.servers.wait_of(exchange.session)? {
                return Ok(Some(wait));
            }
        }
        // What remains is a blocking pop, a subscription, a long delay between attempts or a lock outside the servers.
        let margin = if in_flight.is_empty() { 20 * PROBE } else { 4 * PROBE };
        Ok((self.settling_time(index).is_none() && watch.asleep > habits.longest_sleep * 3 / 2 + margin)
            .then_some(Wait::Lock))
    }

    fn check_limits(&mut self, index: usize) -> Result<(), Abort> {
        let problem = if self.bench.is_stopped() {
            return Err(Error::Interrupted.into());
        } else if Instant::now() > self.deadline {
            self.bench.servers.verify()?;
            format!("did not finish within {} s", self.bench.job.timeout.as_secs_f64())
        } else if self.instances[index].host.as_ref().is_some_and(|it| it.is_flooding()) {
            "wrote more than 256 MiB of output".to_owned()
        } else if self.gate.log().exchanges.len() > REQUESTS_MAX {
            format!("sent more than {REQUESTS_MAX} requests")
        } else {
            return Ok(());
        };
        Err(Abort::Limit(problem, self.output(index)))
    }

    /// Runs the instances to their ends, each for as long as it can go on.
    pub(crate) fn complete(&mut self, instances: &[usize]) -> Result<(), Abort> {
        // A worker has finished only if no other has changed the data since it was found idle.
        let mut idle_at = BTreeMap::new();
        let is_done = |run: &Self, idle_at: &BTreeMap<_, _>, index| {
            run.ending(index).is_some() || idle_at.get(&index) == Some(&run.changes.count())
        };
        while !instances.iter().all(|index| is_done(self, &idle_at, *index)) {
            for &index in instances {
                if idle_at.get(&index) != Some(&self.changes.count())
                    && self.advance(index, Until::End)? == Halt::Idle
                {
                    idle_at.insert(index, self.changes.count());
                }
            }
        }
        idle_at.into_keys().for_each(|index| self.retire(index));
        Ok(())
    }

    /// Stops a worker that is idle.
    pub(crate) fn retire(&mut self, index: usize) {
        if self.ending(index).is_none() {
            self.stop(index, Ending::Idle);
        }
    }

    /// Runs an instance that has no rival. Kills it and returns `false` if it stays blocked for longer than `patience`.
    pub(crate) fn finish_alone(&mut self, index: usize, patience: Duration) -> Result<bool, Abort> {
        let mut blocked = None;
        while let Halt::Blocked(_) = self.advance(index, Until::End)? {
            if blocked.get_or_insert_with(Instant::now).elapsed() > patience {
                self.kill(index);
                return Ok(false);
            }
        }
        self.retire(index);
        Ok(true)
    }

    /// Lets time pass and the job run again, as it would in production. The rival, which may be a sweeper, comes first.
    pub(crate) fn aftermath(&mut self, gap: &Gap) -> Result<(), Abort> {
        self.note(Fault::Aftermath);
        // An instance that was started early and not needed still occupies a client.
        for index in 0..self.instances.len() {
            if self.ending(index).is_none() && !self.is_service(index) {
                self.kill(index);
            }
        }
        for program in [self.bench.rival(), 0].into_iter().cycle().take(AFTERMATH_RUNS as usize) {
            self.age(gap)?;
            let index = self.add(program, 1);
            self.finish_alone(index, STUCK_AFTER)?;
        }
        Ok(())
    }

    /// Reads the data, or returns `None` while the job has locked a whole table.
    pub(crate) fn state(&mut self) -> Result<Option<State>, Error> {
        Ok(self.bench.servers.read()?.ok())
    }

    /// Reads the data when no instance is running.
    pub(crate) fn settled_state(&mut self) -> Result<State, Error> {
        let mut state = self.bench.servers.read()?;
        // The server may not yet have ended the session of a process that has exited.
        for _ in 0..10 {
            if state.is_err() {
                state = self.bench.servers.read()?;
            }
        }
        Ok(state.map_err(process::Error::from)?)
    }

    /// Like [`Run::settled_state`], and also runs the user's checks.
    pub(crate) fn checked_state(&mut self) -> Result<State, Error> {
        let state = self.settled_state()?;
        Ok(State { failed_check: failed_check(self.bench)?, ..state })
    }

    /// Ends the run. Only the first `count` instances have taken part.
    pub(crate) fn finish(mut self, count: usize) -> Result<Record, Error> {
        self.is_finished = true;
        let participant = |index: usize| {
            let Instance { program, ending, .. } = &self.instances[index];
            let has_failed = matches!(ending, Some((Ending::Exited(code), _)) if *code != Some(0));
            let output = if has_failed { self.output(index) } else { Vec::new() };
            Participant { program: *program, ending: ending.clone(), output }
        };
        let instances = (0..count).map(participant).collect();
        let mut exchanges = self.clean_up();
        exchanges.retain(|it| it.instance < count && it.granted.is_some() && !it.is_preliminary);
        exchanges.sort_by_key(|it| it.granted);
        self.bench.servers.verify()?;
        Ok(Record {
            exchanges,
            instances,
            faults: std::mem::take(&mut self.faults),
            state: if count == 0 { State::default() } else { self.checked_state()? },
        })
    }

    /// Ends what is still running, before any request that is held could pass.
    fn clean_up(&mut self) -> Vec<Exchange> {
        let is_faulted = self.faults.iter().any(|it| matches!(it.1, Fault::SessionEnd))
            || self.gate.log().doomed.is_some();
        for (index, instance) in self.instances.iter_mut().enumerate() {
            let Some(host) = instance.host.take() else { continue };
            let is_sound = matches!(instance.ending, Some((Ending::Responded(Some(_)), _)))
                && !(is_faulted && index == 0);
            if !is_sound {
                self.bench.servers.disconnect(instance.client);
                host.process.kill();
                self.bench.discard_service(instance.client);
            }
        }
        self.gate.open()
    }
}

impl Drop for Run<'_, '_> {
    fn drop(&mut self) {
        if !self.is_finished {
            self.clean_up();
        }
    }
}
