//! Lets one instance run until it arrives at a request, ends, or cannot go on.
//!
//! This is the scheduler of a run. [`Run::advance`] grants the instance's held requests one at a time, while
//! those of all other instances stay held. The hard part is to notice that the instance is waiting for one of
//! those others. There are three signs: the database reports that its session waits for a lock, it polls, or
//! it sleeps for longer than it does alone. `watch` measures the last two.

use std::sync::Arc;
use std::time::{Duration, Instant};

use fencepost_servers::process::poll;

use super::{Deferral, Halt, QUIET, Run, Until};
use crate::error::Error;
use crate::execution::call;
use crate::execution::client::ending_of;
use crate::execution::idle::SETTLING_TIMES_MAX;
use crate::execution::watch::{PROBE, Watch};
use crate::record::exchange::Exchange;
use crate::record::{Ending, Wait, now};
use crate::runner::{Abort, Breach};

/// The most requests of one run. It ends a job that loops without end before its log grows large.
const REQUESTS_MAX: usize = 10_000;
/// The time for which a response is awaited before the instance goes on without it. It must exceed the time
/// of an ordinary request, so that only one that is blocked or slow is overtaken.
const RESPONSE_GRACE: Duration = PROBE.saturating_mul(4);
/// The time without activity after which an instance is asleep, rather than between two requests.
const SLEEP_MIN: Duration = PROBE.saturating_mul(2);
/// The time by which a sleep must exceed the usual one to count as waiting, if no request is in flight.
const SLEEP_MARGIN: Duration = PROBE.saturating_mul(20);
/// That margin during a blocking request such as `BLPOP`, which is already a sign of waiting.
const BLOCKING_MARGIN: Duration = PROBE.saturating_mul(4);

impl Run<'_, '_> {
    /// Starts an instance if necessary, and grants its requests one at a time until it reaches `until` or
    /// halts for another reason.
    pub(crate) fn advance(&mut self, index: usize, until: Until<'_>) -> Result<Halt, Abort> {
        let halt = self.grant_until(index, until)?;
        // A deferred request goes on once the other instance has done all that it can.
        self.deferral
            .take_if(|deferral| deferral.is_reached && deferral.instance != index && halt != Halt::Arrived);
        Ok(halt)
    }

    /// Returns `true` if a held request must wait for the other instance.
    fn is_deferred(&mut self, held: &Exchange) -> bool {
        let is_it = |deferral: &&mut Deferral| (deferral.instance, &deferral.id) == (held.instance, &held.id);
        self.deferral.as_mut().filter(is_it).map(|deferral| deferral.is_reached = true).is_some()
    }

    /// Takes the stacks at a held request, if this run is for that. Fails if that has ended its process.
    fn sample_stacks(&mut self, held: &Exchange) -> Result<(), Abort> {
        let super::Instance { client, host, .. } = &self.instances[held.instance];
        let Some((sampler, host)) = self.testbed.sampler.as_mut().zip(host.as_ref()) else { return Ok(()) };
        let port = self.testbed.servers.ports[*client][held.node];
        match sampler.sample((held.instance, held.id.clone()), &host.process, port) {
            true => Ok(()),
            false => Err(Abort::Limit(
                Breach { problem: "was ended for its stacks".to_owned(), waits: None },
                Vec::new(),
            )),
        }
    }

    fn grant_until(&mut self, index: usize, until: Until<'_>) -> Result<Halt, Abort> {
        self.start(index)?;
        let gate = Arc::clone(&self.gate);
        // The index of the exchange that was granted last, until its end has been seen.
        let mut last_granted = None::<usize>;
        let mut watch = Watch::new();
        if self.running.replace(index) != Some(index) {
            self.idle_detector.restart();
        }
        // A worker repeats its requests whether or not it waits for another.
        let solo_behaviour = self.solo_behaviour.filter(|_| self.settling_time(index).is_none());
        loop {
            // Read before the log, so that no request from before the end is missed.
            let ending = self.poll_ending(index);
            if ending.is_none() && self.is_idle(index)? {
                self.running = None;
                return Ok(Halt::Idle);
            }
            self.check_limits(index)?;
            let log = gate.log();
            let held = log.open_of(index).find(|(_, exchange)| exchange.is_held());
            let in_flight: Vec<&Exchange> = log
                .open_of(index)
                .map(|(_, exchange)| exchange)
                .filter(|exchange| exchange.is_in_flight())
                .collect();
            watch.observe(log.activity.get(&index).copied().unwrap_or_default());
            // The next request waits for earlier responses, but not for long: an instance with several
            // threads must not be stalled by one that is blocked.
            let may_proceed = in_flight
                .iter()
                .all(|exchange| exchange.granted.is_some_and(|at| now() - at > RESPONSE_GRACE));
            let just_ended = last_granted
                .take_if(|granted| log.exchanges[*granted].ended.is_some())
                .map(|granted| &log.exchanges[granted]);
            let is_overtaken = last_granted.is_some() && may_proceed && held.is_some();
            if matches!(until, Until::Step) && (just_ended.is_some() || is_overtaken) {
                return Ok(Halt::Arrived);
            }
            let is_polling = just_ended
                .zip(solo_behaviour)
                .is_some_and(|(exchange, solo_behaviour)| watch.record_attempt(exchange, solo_behaviour));
            if is_polling {
                return Ok(Halt::Blocked(Wait::Lock));
            }

            // A request is held: stop before it, or grant it.
            if let Some((next, exchange)) = held.filter(|_| may_proceed) {
                match until {
                    Until::Next => return Ok(Halt::Arrived),
                    Until::Request(id) if *id == exchange.id => return Ok(Halt::Arrived),
                    _ => {}
                }
                let exchange = exchange.clone();
                drop(log);
                if self.is_deferred(&exchange) {
                    return Ok(Halt::Blocked(Wait::Row));
                }
                self.sample_stacks(&exchange)?;
                self.testbed.listen_for(&exchange)?;
                last_granted = Some(next);
                gate.grant(next);
                self.resume(index, Some(next));
                continue;
            }

            // The process has exited, or the service has responded and may still work in the background.
            if let Some(ending) = ending.filter(|_| held.is_none() && may_proceed) {
                let quiet = match ending {
                    // A service that has only accepted the job does it afterwards.
                    Ending::Responded(Some(202)) => self.testbed.pace.quiet + QUIET,
                    _ if ending.is_answer() => self.testbed.pace.quiet,
                    _ => Duration::ZERO,
                };
                if self.ending(index).is_some() || watch.quiet_since.elapsed() >= quiet {
                    drop(log);
                    // The relay of a fix may still owe a request, such as a delayed release.
                    let relays = self.testbed.relays.as_ref().filter(|_| self.ending(index).is_none());
                    if relays.is_some_and(|relays| !relays.end_turn(self.instances[index].client)) {
                        gate.wait(gate.log());
                        continue;
                    }
                    self.record_ending(index, ending);
                    return Ok(Halt::Ended);
                }
            }

            // Nothing can be granted. Wait, and from time to time look for the reason.
            if !watch.is_due() {
                gate.wait(log);
                continue;
            }
            let in_flight: Vec<Exchange> = in_flight.into_iter().cloned().collect();
            drop(log);
            self.resume(index, None);
            if let Some(wait) = self.probe(index, &in_flight, &mut watch)? {
                return Ok(Halt::Blocked(wait));
            }
            if matches!(until, Until::Sleep(time) if Instant::now() > time) && watch.asleep > SLEEP_MIN {
                return Ok(Halt::Arrived);
            }
        }
    }

    /// Returns the time without a change after which a worker has finished, or `None` if the instance is not
    /// known to be a worker.
    fn settling_time(&self, index: usize) -> Option<Duration> {
        self.testbed.pace.settles_after[self.instances[index].program]
    }

    /// Returns `true` if an instance is a worker that has finished.
    ///
    /// Only the time limit tells a worker from a slow job, so a warm-up decides that just before its
    /// deadline.
    fn is_idle(&mut self, index: usize) -> Result<bool, Error> {
        let (settling_time, is_late) = (self.settling_time(index), Instant::now() + QUIET > self.deadline);
        if !self.idle_detector.is_due()
            || self.is_service(index)
            || settling_time.is_none() && !self.is_warm_up
        {
            return Ok(false);
        }
        let (exchanges, state) = (self.exchanges(index), self.state()?);
        self.idle_detector.record(state, &exchanges);
        let super::Instance { program, host, .. } = &self.instances[index];
        let Some(time) = settling_time else {
            let learnt =
                self.idle_detector.settling_time(&exchanges, self.testbed.job.timeout).filter(|_| is_late);
            self.testbed.pace.settles_after[*program] = learnt;
            return Ok(learnt.is_some());
        };
        let is_busy = host.as_ref().is_some_and(|host| host.process.is_busy());
        let is_idle = self.idle_detector.has_settled(&exchanges, time, is_busy);
        if is_idle {
            // The wait for idleness is deliberate, and must not use up the time limit.
            self.deadline += SETTLING_TIMES_MAX * time;
        }
        Ok(is_idle)
    }

    /// Continues a paused instance once it has its response, so that it finds that instead of a timeout.
    fn resume(&self, index: usize, exchange: Option<usize>) {
        if let Some(host) = self.instances[index].host.as_ref().filter(|host| host.process.is_paused()) {
            poll(RESPONSE_GRACE, || {
                exchange.is_none_or(|granted| self.gate.log().exchanges[granted].ended.is_some())
            });
            host.process.resume();
        }
    }

    /// Returns the ending of an instance, or `None` if its process is running or its service has not
    /// responded.
    fn poll_ending(&self, index: usize) -> Option<Ending> {
        let instance = &self.instances[index];
        let exit = || Some(Ending::Exited(instance.host.as_ref()?.process.reap()?.code()));
        let current = || match &instance.response {
            // A function that gives no answer has ended its process.
            Some(response) if instance.call_output.is_some() => {
                response.get()?.as_ref().map(call::ending_of).or_else(exit)
            }
            Some(response) => response.get().map(|response| ending_of(response.as_ref())),
            None => exit(),
        };
        self.ending(index).cloned().or_else(current)
    }

    /// Returns the kind of lock for which an instance is waiting, or `None` if it may only be slow.
    fn probe(
        &mut self,
        index: usize,
        in_flight: &[Exchange],
        watch: &mut Watch,
    ) -> Result<Option<Wait>, Abort> {
        let is_busy = self.instances[index].host.as_ref().is_some_and(|host| host.process.is_busy());
        // The wait for a server's work is no sleep. The database is asked below whether it is one for a lock.
        let is_served = in_flight.iter().any(|exchange| exchange.server.is_database() || !exchange.may_block);
        watch.record_probe(!is_busy && !is_served);
        self.longest_sleep = self.longest_sleep.max(watch.asleep);
        let Some(solo_behaviour) = self.solo_behaviour.filter(|_| !is_busy) else { return Ok(None) };
        for exchange in in_flight.iter().filter(|exchange| exchange.server.is_database()) {
            if let Some(wait) = self.testbed.servers.wait_of(exchange.session)? {
                return Ok(Some(wait));
            }
        }
        // What remains is a blocking pop, a subscription, a long delay between attempts or a lock outside the
        // servers.
        let margin = if in_flight.is_empty() { SLEEP_MARGIN } else { BLOCKING_MARGIN };
        // The job's own sleeps vary, so the limit must lie well above the longest that it has shown.
        let sleep_limit = solo_behaviour.longest_sleep * 3 / 2 + margin;
        let is_worker = self.settling_time(index).is_some();
        Ok((!is_worker && watch.asleep > sleep_limit).then_some(Wait::Lock))
    }

    /// Aborts the run if the audit has been stopped, or if the instance has exceeded a limit.
    fn check_limits(&mut self, index: usize) -> Result<(), Abort> {
        let problem = if self.testbed.is_stopped() {
            return Err(Error::Interrupted.into());
        } else if Instant::now() > self.deadline {
            // If a server has failed, that is the error, and the job is not to blame.
            self.testbed.servers.verify()?;
            format!("did not finish within {} s", self.testbed.job.timeout.as_secs_f64())
        } else if self.instances[index].host.as_ref().is_some_and(|host| host.is_flooding()) {
            "wrote more than 256 MiB of output".to_owned()
        } else if self.gate.log().exchanges.len() > REQUESTS_MAX {
            format!("sent more than {REQUESTS_MAX} requests")
        } else {
            return Ok(());
        };
        Err(Abort::Limit(Breach { problem, waits: self.describe_waits()? }, self.output(index)))
    }
}
