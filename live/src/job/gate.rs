//! Holds each request of a job at the proxy until it is granted, and records it with its response.

use std::collections::BTreeSet;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::exchange::{Exchange, Server, Stop, is_relevant};
use super::timers::Timers;
use crate::process::lock;
use crate::tap::{Interference, Observer};
use crate::wire::{Decoder, Request, Response};

/// The number of clients, each of which has its own proxies.
pub(super) const CLIENTS: usize = 3;

/// The index of requests that pass without being recorded.
const UNGATED: usize = usize::MAX;

pub(super) struct Gate {
    /// The server behind each node of the network.
    servers: Vec<Server>,
    pub(super) timers: Arc<Timers>,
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
    pub(super) fn new(servers: Vec<Server>) -> Gate {
        Gate { servers, timers: Arc::default(), log: Mutex::default(), changed: Condvar::new() }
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
    fn open_on(&mut self, connection: (usize, u16)) -> impl Iterator<Item = &mut Exchange> {
        self.exchanges.iter_mut().filter(move |it| it.ended.is_none() && (it.node, it.session) == connection)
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
        log.exchanges.push(exchange);
        self.changed.notify_all();
        (log.offset + log.exchanges.len() - 1, fault)
    }

    fn begin(&self, index: usize) {
        let is_held = |log: &mut Log| {
            let exchange = index.checked_sub(log.offset).and_then(|index| log.exchanges.get(index));
            exchange.is_some_and(Exchange::is_held)
        };
        drop(self.changed.wait_while(self.log(), is_held).unwrap_or_else(PoisonError::into_inner));
    }

    fn respond(&self, connection: (usize, u16), response: Response) -> Option<Interference> {
        let mut log = self.log();
        let exchange = log.open_on(connection).find(|it| it.awaited.contains(&response.id))?;
        exchange.receive(response);
        self.changed.notify_all();
        (exchange.is_doomed && exchange.ended.is_some()).then_some(Interference::LoseResponse)
    }

    fn hang_up(&self, connection: (usize, u16)) {
        self.log().open_on(connection).for_each(|it| it.is_abandoned = true);
    }

    fn disconnect(&self, connection: (usize, u16)) {
        let mut log = self.log();
        log.open_on(connection).for_each(Exchange::break_off);
        if self.servers[connection.0].is_database() {
            log.ended_sessions.insert(connection.1);
        }
        self.changed.notify_all();
    }
}
