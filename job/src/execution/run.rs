//! Starts and ends the instances of one run, and records it.
//!
//! A [`Run`] provides the steps from which `serial` and `trial` build their runs: add an instance, advance it
//! to a request, pause or kill it, skip time, and read the data. It closes the gate when it is created, so
//! that no request reaches a server until `advance` grants it. When it is finished or dropped, it ends the
//! instances that are left, and opens the gate again.

mod advance;
mod completion;
mod waits;

use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use fencepost_input::escape::shorten;
use fencepost_input::pattern::pattern;
use fencepost_servers::process::{self, poll};
use fencepost_servers::wire::http::Parsed;

use super::call;
use super::check::failed_check;
use super::client::{ending_of, excerpt_of};
use super::idle::IdleDetector;
use super::instance::{Host, PendingResponse};
use super::testbed::Testbed;
use crate::comparison::normaliser::Normaliser;
use crate::comparison::profile::SoloBehaviour;
use crate::error::Error;
use crate::guard::without_views;
use crate::record::exchange::{Exchange, RequestId, Server};
use crate::record::serial::ClockAdvance;
use crate::record::state::State;
use crate::record::{A, Ending, Fault, Participant, Program, Record, TimedFault, Timestamp, Wait, now};
use crate::servers::gate::{CLIENTS, Gate};

/// The margin by which a service must stay quiet before its work in the background counts as done.
pub(crate) const QUIET: Duration = Duration::from_secs(1);

/// The time for which an instance may stay blocked when no other is running, before it counts as stuck.
pub(crate) const STUCK_AFTER: Duration = Duration::from_secs(2);

/// The number of further readings of the data while a table stays locked after a run. The server may not yet
/// have ended the session of a process that has exited.
const LOCKED_RETRIES: usize = 10;

/// The characters of a response that are compared.
const ANSWER_WIDTH: usize = 16 << 10;

/// The point up to which an instance runs.
#[derive(Clone, Copy)]
pub(crate) enum Until<'s> {
    /// Until its next request arrives, which stays held.
    Next,
    /// Until its next request has been granted and answered.
    Step,
    /// Until this request arrives, which stays held.
    Request(&'s RequestId),
    /// Until its first sleep after this time.
    Sleep(Instant),
    End,
}

/// The reason why an instance has stopped running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Halt {
    /// It has reached the point that was asked for.
    Arrived,
    Ended,
    /// It is waiting for another instance.
    Blocked(Wait),
    /// It never exits, and has stopped changing the data.
    Idle,
}

/// A request that is held back until the other instance has ended or has to wait.
struct Deferral {
    instance: usize,
    id: RequestId,
    is_reached: bool,
}

/// One execution of a program: a process, or a request to a service.
struct Instance {
    program: Program,
    /// The set of proxies that it uses.
    client: usize,
    /// Its process, or its service, once it has started.
    host: Option<Rc<Host>>,
    /// The response to its request, if the program is a service.
    response: Option<PendingResponse>,
    /// The length of its host's output before it began, if the program is a function.
    call_output: Option<u64>,
    ending: Option<(Ending, Timestamp)>,
    /// Its response and the last lines of its own output that are no log entries, once it has succeeded.
    answer: Vec<String>,
}

/// A serial or concurrent run in progress. Its instances are named by their indices, in the order of adding.
pub(crate) struct Run<'r, 'a> {
    pub(crate) testbed: &'r mut Testbed<'a>,
    gate: Arc<Gate>,
    /// The behaviour from which a waiting instance departs. A serial run has none, and no instance of it
    /// counts as blocked.
    solo_behaviour: Option<&'r SoloBehaviour>,
    instances: Vec<Instance>,
    faults: Vec<TimedFault>,
    /// The time limit, from which deliberate waits are exempt.
    deadline: Instant,
    /// The longest time for which any instance has slept between requests.
    pub(crate) longest_sleep: Duration,
    /// Whether an instance that reaches the time limit may turn out to be a worker.
    is_warm_up: bool,
    idle_detector: IdleDetector,
    /// The instance that is running, unless it has been found idle.
    running: Option<usize>,
    deferral: Option<Deferral>,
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
        Ok(Run {
            testbed,
            gate,
            solo_behaviour,
            instances: Vec::new(),
            faults: Vec::new(),
            deadline,
            longest_sleep: Duration::ZERO,
            is_warm_up,
            idle_detector,
            running: None,
            deferral: None,
            is_finished: false,
        })
    }

    /// Adds an instance without starting it, and returns its index.
    ///
    /// `side` selects one of the first two clients, and with it one of the two copies of a service. With a
    /// rival, each program keeps to its own side instead.
    pub(crate) fn add(&mut self, program: Program, side: usize) -> usize {
        let is_service = self.testbed.is_service(program);
        let side = if self.testbed.job.has_rival() { program } else { side };
        // Two processes that run at once need different proxies. The last client is the spare for that.
        let is_taken = self.instances.iter().any(|other| other.client == side && other.ending.is_none());
        let client = if is_taken && !is_service { CLIENTS - 1 } else { side };
        self.instances.push(Instance {
            program,
            client,
            host: None,
            response: None,
            call_output: None,
            ending: None,
            answer: Vec::new(),
        });
        self.instances.len() - 1
    }

    /// Starts an instance, unless it has been started. Each gets the whole timeout from its own start.
    pub(crate) fn start(&mut self, index: usize) -> Result<(), Error> {
        let instance = &mut self.instances[index];
        if instance.host.is_some() {
            return Ok(());
        }
        self.gate.log().owners[instance.client] = index;
        if let Some(relays) = &self.testbed.relays {
            relays.begin_turn(instance.client);
        }
        let (line, request) = self.testbed.program(instance.program);
        let host = match request.zip(self.testbed.service(instance.client)) {
            Some((request, service)) => {
                instance.call_output = request.is_call().then(|| service.process.tail.total());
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
        self.testbed.is_service(self.instances[index].program)
    }

    pub(crate) fn ending(&self, index: usize) -> Option<&Ending> {
        self.instances[index].ending.as_ref().map(|(ending, _)| ending)
    }

    pub(crate) fn output(&self, index: usize) -> Vec<String> {
        let Instance { host, call_output, .. } = &self.instances[index];
        host.iter().flat_map(|host| host.output(call_output.unwrap_or(0))).collect()
    }

    /// Returns the status and the start of the body with which a service has refused an instance's request.
    pub(crate) fn refusal(&self, index: usize) -> Option<String> {
        let Instance { response, call_output, .. } = &self.instances[index];
        let response = response.as_ref()?.get()?.as_ref();
        response
            .filter(|_| !ending_of(response).is_success())
            .map(|response| excerpt_of(response, call_output.is_some(), self.testbed.secrets))
    }

    /// Records that an instance has ended by itself, unless that is known already.
    fn record_ending(&mut self, index: usize, ending: Ending) {
        if self.ending(index).is_some() {
            return;
        }
        let time = now();
        let is_log_entry = |line: &String| {
            pattern!(r"\b(?:TRACE|DEBUG|INFO|NOTICE|WARN|WARNING)\b|^\W*(?:[\d/-]{8,10}[ T])?\d\d:\d\d:\d\d|\W(?:level|severity)\W")
                .is_match(line)
        };
        let Instance { host, response, call_output, .. } = &self.instances[index];
        if let Some((host, start)) = host.as_ref().zip(*call_output).filter(|_| ending.is_answer()) {
            call::await_output(&host.process.tail, start);
        }
        let body = response.iter().filter_map(|response| response.get()?.as_ref());
        self.testbed.may_work_late |=
            body.clone().any(|parsed| call_output.is_none() || !call::is_idle(parsed));
        let body = body.map(|Parsed { start, text, .. }| format!("{start} {}", shorten(text, ANSWER_WIDTH)));
        // The output of a web service is only its log.
        let output = (response.is_none() || call_output.is_some()).then(|| self.output(index));
        let lines = output.into_iter().flatten().filter(|line| !is_log_entry(line));
        self.instances[index].answer = body.chain(lines).filter(|_| ending.is_success()).collect();
        self.instances[index].ending = Some((ending, time));
    }

    /// Returns the number of exchanges of all instances.
    pub(crate) fn request_count(&self) -> usize {
        self.gate.log().exchanges.len()
    }

    /// Returns the exchanges of an instance, in the order of their arrival.
    pub(crate) fn exchanges(&self, index: usize) -> Vec<Exchange> {
        self.gate.log().exchanges.iter().filter(|exchange| exchange.instance == index).cloned().collect()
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

    /// Adds a fault to the record. The caller injects it.
    pub(crate) fn note(&mut self, fault: Fault) {
        self.faults.push(TimedFault { time: now(), fault });
    }

    /// Stops an instance's processes, so that neither its renewals nor its own timeouts run while its request
    /// is held.
    pub(crate) fn pause(&self, index: usize) {
        if let Some(host) = &self.instances[index].host {
            host.process.pause();
        }
    }

    /// Makes the proxy close the connection instead of delivering the response to this request of A.
    pub(crate) fn lose_response(&self, id: &RequestId) {
        self.gate.log().response_to_lose = Some(id.clone());
    }

    /// Holds a request back until the other instance has done all that it can.
    pub(crate) fn defer(&mut self, instance: usize, id: &RequestId) {
        self.deferral = Some(Deferral { instance, id: id.clone(), is_reached: false });
    }

    /// Changes the data as if some time had passed.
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
        if let Some(host) = &instance.host {
            host.process.kill();
        }
        instance.ending = Some((ending, now()));
        // The database may not notice a closed connection at once, and would keep its locks until then.
        let mut sessions: Vec<u16> = self
            .exchanges(index)
            .iter()
            .filter(|exchange| exchange.server.is_database())
            .map(|exchange| exchange.session)
            .collect();
        sessions.dedup();
        for session in sessions {
            self.testbed.servers.end_sessions(Some(session));
        }
    }

    /// Lets real time pass. Returns early if a session of the database ends, as when its timeout fires.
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
        for _ in 0..LOCKED_RETRIES {
            if state.is_err() {
                state = self.testbed.servers.read()?;
            }
        }
        Ok(state.map_err(process::Error::from)?)
    }

    /// Reads the data and the leftovers when no instance is running, and runs the user's checks.
    pub(crate) fn checked_state(&mut self) -> Result<State, Error> {
        let mut state = self.settled_state()?;
        self.testbed.workspace.changes(&mut |path, line, count| {
            state.add_leftover(Server::Files, &path.to_string_lossy(), &without_views(line), count);
        });
        for line in self.instances.iter().flat_map(|instance| &instance.answer) {
            state.add_leftover(Server::Caller, "", line, 1);
        }
        Ok(State { failed_check: failed_check(self.testbed)?, ..state })
    }

    /// Ends the run, and returns the record of its first `count` instances. Later ones only prepared or
    /// repaired the data, or were not needed. With a `count` of 0, the data is not read either.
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
        exchanges.retain(|exchange| {
            exchange.instance < count && exchange.granted.is_some() && !exchange.is_preliminary
        });
        exchanges.sort_by_key(|exchange| exchange.granted);
        self.testbed.servers.verify()?;
        Ok(Record {
            exchanges,
            instances,
            faults: std::mem::take(&mut self.faults),
            state: if count == 0 { State::default() } else { self.checked_state()? },
        })
    }

    /// Ends the processes that are left, and only then opens the gate, so that no held request can still
    /// change the data. Returns all exchanges of the run.
    fn clean_up(&mut self) -> Vec<Exchange> {
        let has_broken_connection = self.faults.iter().any(|timed| matches!(timed.fault, Fault::SessionEnd))
            || self.gate.log().response_to_lose.is_some();
        for (index, instance) in self.instances.iter_mut().enumerate() {
            let Some(host) = instance.host.take() else { continue };
            // A service is kept for the next run if it has responded, unless a fault has broken its
            // connections.
            let is_reusable = instance.ending.as_ref().is_some_and(|(ending, _)| ending.is_answer())
                && !(has_broken_connection && index == A);
            if !is_reusable {
                self.testbed.servers.disconnect(instance.client);
                host.process.kill();
                self.testbed.discard_service(instance.client);
            }
        }
        if let Some(relays) = &self.testbed.relays {
            for client in 0..CLIENTS {
                relays.end_turn(client);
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
