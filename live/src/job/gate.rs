//! Holds each request of a job at the proxy until it is granted, and records it with its response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::exchange::{Exchange, Server, Stop, is_relevant};
use super::timers::Timers;
use crate::process::lock;
use crate::tap::{Interference, Observer};
use crate::wire::redis::Monitor;
use crate::wire::{Decoder, Request, Response};

/// The number of clients, each of which has its own proxies.
pub(super) const CLIENTS: usize = 3;

/// The index of requests that pass without being recorded.
const UNGATED: usize = usize::MAX;

pub(super) struct Gate {
    /// The server behind each node of the network.
    servers: Vec<Server>,
    pub(super) timers: Arc<Timers>,
    monitor: Mutex<Monitor>,
    log: Mutex<Log>,
    changed: Condvar,
}

/// The traffic of the current run.
#[derive(Default)]
pub(super) struct Log {
    /// Whether a run is in progress. Between runs, everything passes.
    is_gating: bool,
    /// The number of exchanges in earlier runs.
    offset: usize,
    /// The exchanges in the order of their arrival.
    pub(super) exchanges: Vec<Exchange>,
    /// The indices of those that have not ended, so that a long run is not searched for each request.
    open: BTreeSet<usize>,
    /// The number of requests and responses of each instance so far.
    pub(super) activity: BTreeMap<usize, usize>,
    /// The instance to which each client's requests now belong.
    pub(super) owners: [usize; CLIENTS],
    /// The request of the first instance whose response is to be lost.
    pub(super) doomed: Option<Stop>,
    /// The servers that have had a connection.
    pub(super) contacted: BTreeSet<Server>,
    /// The connections to the database that have ended.
    pub(super) ended_sessions: BTreeSet<u16>,
}

impl Gate {
    pub(super) fn new(servers: Vec<Server>, redis_port: u16) -> Gate {
        let monitor = Mutex::new(Monitor::new(redis_port));
        Gate { servers, timers: Arc::default(), monitor, log: Mutex::default(), changed: Condvar::new() }
    }

    pub(super) fn log(&self) -> MutexGuard<'_, Log> {
        lock(&self.log)
    }

    /// Starts to hold requests.
    pub(super) fn close(&self) {
        let mut log = self.log();
        (log.is_gating, log.doomed) = (true, None);
        log.ended_sessions.clear();
    }

    /// Lets everything pass, and returns the exchanges of the run.
    pub(super) fn open(&self) -> Vec<Exchange> {
        let mut log = self.log();
        (log.is_gating, log.offset) = (false, log.offset + log.exchanges.len());
        log.open.clear();
        lock(&self.monitor).stop();
        self.changed.notify_all();
        std::mem::take(&mut log.exchanges)
    }

    pub(super) fn grant(&self, index: usize) {
        self.log().exchanges[index].granted = Some(Instant::now());
        self.changed.notify_all();
    }

    /// Waits until a request or a response arrives, or for a moment.
    pub(super) fn wait(&self, log: MutexGuard<'_, Log>) {
        drop(self.changed.wait_timeout(log, Duration::from_millis(3)));
    }
}

impl Log {
    /// Returns the exchanges of an instance that have not ended, each after its index.
    pub(super) fn open_of(&self, instance: usize) -> impl Iterator<Item = (usize, &Exchange)> {
        self.open.iter().map(|it| (*it, &self.exchanges[*it])).filter(move |it| it.1.instance == instance)
    }

    /// Changes the exchanges of a connection that have not ended.
    fn update(&mut self, connection: (usize, u16), mut change: impl FnMut(&mut Exchange)) {
        self.open.retain(|index| {
            let exchange = &mut self.exchanges[*index];
            if (exchange.node, exchange.session) == connection {
                change(exchange);
                *self.activity.entry(exchange.instance).or_default() += 1;
            }
            exchange.ended.is_none()
        });
    }
}

impl Observer for Gate {
    fn decoder(&self, node: usize) -> Option<Box<dyn Decoder>> {
        let server = self.servers[node];
        self.log().contacted.insert(server);
        Some(if server.is_database() { self.timers.watch(server.decoder()) } else { server.decoder() })
    }

    fn arrive(
        &self,
        (client, node, session): (usize, usize, u16),
        mut requests: Vec<Request>,
    ) -> (usize, Option<Interference>) {
        let server = self.servers[node];
        requests.retain(|it| is_relevant(server, it));
        let log = &mut *self.log();
        if requests.is_empty() || !log.is_gating {
            return (UNGATED, None);
        }
        let mut exchange = Exchange::new(log.owners[client], (server, node, session), &requests);
        let is_earlier =
            |it: &&Exchange| it.instance == exchange.instance && it.stop.shape == exchange.stop.shape;
        let last = log.exchanges.iter().rev().filter(|it| !it.is_preliminary).find(is_earlier);
        exchange.stop.occurrence = last.map_or(0, |it| it.stop.occurrence + 1);
        exchange.is_doomed = exchange.instance == 0 && log.doomed.as_ref() == Some(&exchange.stop);
        let fault = exchange.is_doomed.then_some(Interference::LoseResponse);
        *log.activity.entry(exchange.instance).or_default() += 1;
        log.open.insert(log.exchanges.len());
        log.exchanges.push(exchange);
        self.changed.notify_all();
        (log.offset + log.exchanges.len() - 1, fault)
    }

    fn begin(&self, index: usize) {
        let is_held = |log: &mut Log| {
            let exchange = index.checked_sub(log.offset).and_then(|index| log.exchanges.get(index));
            exchange.is_some_and(Exchange::is_held)
        };
        let log = self.changed.wait_while(self.log(), is_held).unwrap_or_else(PoisonError::into_inner);
        let runs_script =
            |at: &&usize| log.exchanges[**at].has_script() && log.exchanges[**at].is_in_flight();
        match Vec::from_iter(log.open.iter().filter(runs_script))[..] {
            [only] if log.offset + only == index => lock(&self.monitor).start(),
            // Redis does not say which of two scripts ran a command.
            [_, _, ..] => drop(lock(&self.monitor).stop()),
            _ => {}
        }
    }

    fn respond(&self, connection: (usize, u16), response: Response) -> Option<Interference> {
        let mut is_lost = false;
        self.log().update(connection, |it| {
            if it.awaited.contains(&response.id) {
                it.receive(&response);
                if it.has_script()
                    && it.ended.is_some()
                    && let Some(commands) = lock(&self.monitor).stop()
                {
                    it.show_script(&commands);
                }
                is_lost = it.is_doomed && it.ended.is_some();
            }
        });
        self.changed.notify_all();
        is_lost.then_some(Interference::LoseResponse)
    }

    fn hang_up(&self, connection: (usize, u16)) {
        self.log().update(connection, |it| it.is_abandoned = true);
    }

    fn disconnect(&self, connection: (usize, u16)) {
        let mut log = self.log();
        log.update(connection, Exchange::break_off);
        if self.servers[connection.0].is_database() {
            log.ended_sessions.insert(connection.1);
        }
        self.changed.notify_all();
    }
}
