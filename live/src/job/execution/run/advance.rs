//! Lets one instance run until it arrives at a request, ends, or cannot go on.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{Halt, QUIET, Run, Until};
use crate::Error;
use crate::job::execution::client::ending_of;
use crate::job::execution::watch::{PROBE, Watch};
use crate::job::record::exchange::Exchange;
use crate::job::record::{Ending, Wait, now};
use crate::job::runner::Abort;
use crate::process::poll;

/// The most requests of one run.
const REQUESTS_MAX: usize = 10_000;

impl Run<'_, '_> {
    /// Grants the requests of one instance, one at a time.
    pub(crate) fn advance(&mut self, index: usize, until: Until<'_>) -> Result<Halt, Abort> {
        self.start(index)?;
        let gate = Arc::clone(&self.gate);
        let (mut step, mut watch) = (None::<usize>, Watch::new());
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
            let in_flight = Vec::from_iter(
                log.open_of(index).map(|(_, exchange)| exchange).filter(|it| it.is_in_flight()),
            );
            watch.observe(log.activity.get(&index).copied().unwrap_or_default());
            // An instance with several threads must not be stalled by one that is blocked.
            let is_free = in_flight.iter().all(|it| it.granted.is_some_and(|at| now() - at > 4 * PROBE));
            let ended = step.take_if(|it| log.exchanges[*it].ended.is_some()).map(|it| &log.exchanges[it]);
            if matches!(until, Until::Step)
                && (ended.is_some() || step.is_some() && is_free && held.is_some())
            {
                return Ok(Halt::Arrived);
            }
            if ended
                .zip(solo_behaviour)
                .is_some_and(|(it, solo_behaviour)| watch.record_attempt(it, solo_behaviour))
            {
                return Ok(Halt::Blocked(Wait::Lock));
            }
            if let Some((next, exchange)) = held.filter(|_| is_free) {
                match until {
                    Until::Next => return Ok(Halt::Arrived),
                    Until::Request(id) if *id == exchange.id => return Ok(Halt::Arrived),
                    _ => {}
                }
                let exchange = exchange.clone();
                drop(log);
                self.testbed.listen_for(&exchange)?;
                step = Some(next);
                gate.grant(next);
                self.resume(index, Some(next));
                continue;
            }
            if let Some(ending) = ending.filter(|_| held.is_none() && is_free) {
                let quiet = match ending {
                    // A service that has only accepted the job does it afterwards.
                    Ending::Responded(Some(202)) => self.testbed.quiet + QUIET,
                    Ending::Responded(Some(_)) => self.testbed.quiet,
                    _ => Duration::ZERO,
                };
                if self.ending(index).is_some() || watch.quiet_since.elapsed() >= quiet {
                    drop(log);
                    let relays = self.testbed.relays.as_ref().filter(|_| self.ending(index).is_none());
                    if relays.is_some_and(|relays| !relays.end_turn(self.instances[index].client)) {
                        gate.wait(gate.log());
                        continue;
                    }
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
            if matches!(until, Until::Sleep(time) if Instant::now() > time) && watch.asleep > 2 * PROBE {
                return Ok(Halt::Arrived);
            }
        }
    }

    fn settling_time(&self, index: usize) -> Option<Duration> {
        self.testbed.settles_after[self.instances[index].program]
    }

    /// Returns `true` if an instance is a worker that has finished. Only the time limit tells a worker from a slow job.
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
            self.testbed.settles_after[*program] = learnt;
            return Ok(learnt.is_some());
        };
        let is_busy = host.as_ref().is_some_and(|host| host.process.is_busy());
        let is_idle = self.idle_detector.has_settled(&exchanges, time, is_busy);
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
            Some(response) => response.get().map(|response| ending_of(response.as_ref())),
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
        let Some(solo_behaviour) = self.solo_behaviour.filter(|_| !is_busy) else { return Ok(None) };
        for exchange in in_flight.iter().filter(|it| it.server.is_database()) {
            if let Some(wait) = self.testbed.servers.wait_of(exchange.session)? {
                return Ok(Some(wait));
            }
        }
        // What remains is a blocking pop, a subscription, a long delay between attempts or a lock outside the servers.
        let margin = if in_flight.is_empty() { 20 * PROBE } else { 4 * PROBE };
        Ok((self.settling_time(index).is_none()
            && watch.asleep > solo_behaviour.longest_sleep * 3 / 2 + margin)
            .then_some(Wait::Lock))
    }

    fn check_limits(&mut self, index: usize) -> Result<(), Abort> {
        let problem = if self.testbed.is_stopped() {
            return Err(Error::Interrupted.into());
        } else if Instant::now() > self.deadline {
            self.testbed.servers.verify()?;
            format!("did not finish within {} s", self.testbed.job.timeout.as_secs_f64())
        } else if self.instances[index].host.as_ref().is_some_and(|it| it.is_flooding()) {
            "wrote more than 256 MiB of output".to_owned()
        } else if self.gate.log().exchanges.len() > REQUESTS_MAX {
            format!("sent more than {REQUESTS_MAX} requests")
        } else {
            return Ok(());
        };
        Err(Abort::Limit(problem, self.output(index)))
    }
}
