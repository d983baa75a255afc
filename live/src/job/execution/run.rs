//! Starts and ends the instances of one run, and records it.

mod advance;
mod completion;

use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::check::failed_check;
use super::client::{ending_of, excerpt_of};
use super::idle::IdleDetector;
use super::instance::{Host, PendingResponse};
use super::testbed::Testbed;
use crate::Error;
use crate::job::comparison::normaliser::Normaliser;
use crate::job::comparison::profile::SoloBehaviour;
use crate::job::record::exchange::{Exchange, RequestId};
use crate::job::record::serial::ClockAdvance;
use crate::job::record::state::State;
use crate::job::record::{Ending, Fault, Participant, Program, Record, TimedFault, Timestamp, Wait, now};
use crate::job::servers::gate::{CLIENTS, Gate};
use crate::process::{self, poll};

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
    Request(&'s RequestId),
    /// Its first sleep after this time.
    Sleep(Instant),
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
    response: Option<PendingResponse>,
    ending: Option<(Ending, Timestamp)>,
}

pub(crate) struct Run<'r, 'a> {
    pub(crate) testbed: &'r mut Testbed<'a>,
    gate: Arc<Gate>,
    /// Without a solo behaviour, no instance counts as blocked.
    solo_behaviour: Option<&'r SoloBehaviour>,
    instances: Vec<Instance>,
    faults: Vec<TimedFault>,
    /// The time limit, from which deliberate waits are exempt.
    deadline: Instant,
    pub(crate) longest_sleep: Duration,
    /// Whether an instance that reaches the time limit may turn out to be a worker.
    is_warm_up: bool,
    idle_detector: IdleDetector,
    /// The instance that is running, unless it has been found idle.
    running: Option<usize>,
    is_finished: bool,
}

impl<'r, 'a> Run<'r, 'a> {
    /// Resets the data, and starts to hold requests.
    pub(crate) fn new(
        testbed: &'r mut Testbed<'a>,
        solo_behaviour: Option<&'r SoloBehaviour>,
        is_warm_up: bool,
    ) -> Result<Self, Error> {
        testbed.reset(is_warm_up)?;
        let idle_detector = IdleDetector::new(Normaliser::plain(testbed.mask, testbed.job));
        let (gate, deadline) = (Arc::clone(&testbed.servers.gate), Instant::now() + testbed.job.timeout);
        gate.close();
        let (instances, faults, longest_sleep) = Default::default();
        Ok(Run {
            testbed,
            gate,
            solo_behaviour,
            instances,
            faults,
            deadline,
            longest_sleep,
            is_warm_up,
            idle_detector,
            running: None,
            is_finished: false,
        })
    }

    /// Adds an instance, and returns its index. `side` selects one of the two copies of a service.
    pub(crate) fn add(&mut self, program: Program, side: usize) -> usize {
        let is_service = self.testbed.program(program).1.is_some();
        let side = if self.testbed.job.has_rival() { program } else { side };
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
        self.testbed.relays.iter().for_each(|relays| relays.begin_turn(instance.client));
        let (line, request) = self.testbed.program(instance.program);
        let host = match request.zip(self.testbed.service(instance.client)) {
            Some((request, service)) => {
                instance.response =
                    Some(service.trigger(self.testbed.request_of(instance.program, request)?)?);
                service
            }
            None => Rc::new(self.testbed.spawn("the job", &line, instance.client)?),
        };
        instance.host = Some(host);
        self.deadline = self.deadline.max(Instant::now() + self.testbed.job.timeout);
        Ok(())
    }

    pub(crate) fn is_service(&self, index: usize) -> bool {
        self.testbed.program(self.instances[index].program).1.is_some()
    }

    pub(crate) fn ending(&self, index: usize) -> Option<&Ending> {
        self.instances[index].ending.as_ref().map(|it| &it.0)
    }

    pub(crate) fn output(&self, index: usize) -> Vec<String> {
        self.instances[index].host.iter().flat_map(|it| it.output()).collect()
    }

    /// Returns the status and the start of the body with which a service has refused an instance's request.
    pub(crate) fn refusal(&self, index: usize) -> Option<String> {
        let response = self.instances[index].response.as_ref()?.get()?.as_ref();
        response
            .filter(|_| !ending_of(response).is_success())
            .map(|response| excerpt_of(response, self.testbed.secrets))
    }

    /// Returns the exchanges of an instance, in the order of their arrival.
    pub(crate) fn exchanges(&self, index: usize) -> Vec<Exchange> {
        self.gate.log().exchanges.iter().filter(|it| it.instance == index).cloned().collect()
    }

    /// Returns the request that an instance is about to send.
    pub(crate) fn next_request(&self, index: usize) -> Option<Exchange> {
        self.gate
            .log()
            .open_of(index)
            .map(|(_, exchange)| exchange)
            .find(|exchange| exchange.is_held())
            .cloned()
    }

    pub(crate) fn note(&mut self, fault: Fault) {
        self.faults.push(TimedFault { time: now(), fault });
    }

    /// Stops an instance's processes, so that neither its renewals nor its own timeouts run while its request is held.
    pub(crate) fn pause(&self, index: usize) {
        self.instances[index].host.iter().for_each(|it| it.process.pause());
    }

    /// Loses the response to a request of the first instance.
    pub(crate) fn lose_response(&self, id: &RequestId) {
        self.gate.log().response_to_lose = Some(id.clone());
    }

    pub(crate) fn age(&mut self, clock_advance: &ClockAdvance) -> Result<(), Error> {
        Ok(self.testbed.servers.age(clock_advance, &self.testbed.mask)?)
    }

    /// Kills an instance. The request that it is about to send never arrives.
    pub(crate) fn kill(&mut self, index: usize) {
        self.stop(index, Ending::Killed);
    }

    fn stop(&mut self, index: usize, ending: Ending) {
        let instance = &mut self.instances[index];
        self.testbed.servers.disconnect(instance.client);
        instance.host.iter().for_each(|it| it.process.kill());
        instance.ending = Some((ending, now()));
        let mut sessions = Vec::from_iter(
            self.exchanges(index).iter().filter(|it| it.server.is_database()).map(|it| it.session),
        );
        sessions.dedup();
        sessions.into_iter().for_each(|it| self.testbed.servers.end_sessions(Some(it)));
    }

    /// Lets real time pass, or less if the database ends one of the first instance's sessions.
    pub(crate) fn wait(&mut self, length: Duration) {
        let ended = || self.gate.log().ended_sessions.len();
        let (before, started) = (ended(), Instant::now());
        poll(length, || ended() > before || self.testbed.is_stopped());
        self.deadline += started.elapsed();
    }

    pub(crate) fn extend_deadline(&mut self, by: Duration) {
        self.deadline += by;
    }

    /// Reads the data, or returns `None` while the job has locked a whole table.
    pub(crate) fn state(&mut self) -> Result<Option<State>, Error> {
        Ok(self.testbed.servers.read()?.ok())
    }

    /// Reads the data when no instance is running.
    pub(crate) fn settled_state(&mut self) -> Result<State, Error> {
        let mut state = self.testbed.servers.read()?;
        // The server may not yet have ended the session of a process that has exited.
        for _ in 0..10 {
            if state.is_err() {
                state = self.testbed.servers.read()?;
            }
        }
        Ok(state.map_err(process::Error::from)?)
    }

    /// Like [`Run::settled_state`], and also runs the user's checks.
    pub(crate) fn checked_state(&mut self) -> Result<State, Error> {
        let state = self.settled_state()?;
        Ok(State { failed_check: failed_check(self.testbed)?, ..state })
    }

    /// Ends the run. Only the first `count` instances have taken part.
    pub(crate) fn finish(mut self, count: usize) -> Result<Record, Error> {
        self.is_finished = true;
        let participant = |index: usize| {
            let Instance { program, ending, .. } = &self.instances[index];
            let has_failed = matches!(ending, Some((Ending::Exited(code), _)) if *code != Some(0));
            let output = if has_failed { self.output(index) } else { Vec::new() };
            Participant { program: *program, ending: ending.clone(), output, refusal: self.refusal(index) }
        };
        let instances = (0..count).map(participant).collect();
        let mut exchanges = self.clean_up();
        exchanges.retain(|it| it.instance < count && it.granted.is_some() && !it.is_preliminary);
        exchanges.sort_by_key(|it| it.granted);
        self.testbed.servers.verify()?;
        Ok(Record {
            exchanges,
            instances,
            faults: std::mem::take(&mut self.faults),
            state: if count == 0 { State::default() } else { self.checked_state()? },
        })
    }

    /// Ends what is still running, before any request that is held could pass.
    fn clean_up(&mut self) -> Vec<Exchange> {
        let is_faulted = self.faults.iter().any(|timed| matches!(timed.fault, Fault::SessionEnd))
            || self.gate.log().response_to_lose.is_some();
        for (index, instance) in self.instances.iter_mut().enumerate() {
            let Some(host) = instance.host.take() else { continue };
            let is_sound = matches!(instance.ending, Some((Ending::Responded(Some(_)), _)))
                && !(is_faulted && index == 0);
            if !is_sound {
                self.testbed.servers.disconnect(instance.client);
                host.process.kill();
                self.testbed.discard_service(instance.client);
            }
        }
        self.testbed
            .relays
            .iter()
            .for_each(|relays| (0..CLIENTS).for_each(|client| _ = relays.end_turn(client)));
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
