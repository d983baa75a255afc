//! Holds each request of a job at the proxy until it is granted, and records it with its response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fencepost_logs::internal::pattern;

use super::endpoint::Calls;
use super::handshake::{HandshakeWatcher, Handshakes};
use super::timers::Timers;
use crate::job::record::exchange::{Exchange, RequestId, Server};
use crate::job::record::now;
use crate::process::lock;
use crate::tap::{Interference, Observer};
use crate::wire::redis::Monitor;
use crate::wire::{self, Access, Decoder, Request, Response, Role};

/// The number of clients, each of which has its own proxies.
pub(crate) const CLIENTS: usize = 3;

/// The index of requests that pass without being recorded.
const UNGATED: usize = usize::MAX;

pub(crate) struct Gate {
    /// The server behind each node of the network.
    servers: Vec<Server>,
    pub(crate) timers: Arc<Timers>,
    pub(crate) handshakes: Arc<Mutex<Handshakes>>,
    monitor: Mutex<Monitor>,
    log: Mutex<Log>,
    changed: Condvar,
}

/// The traffic of the current run.
#[derive(Default)]
pub(crate) struct Log {
    /// Whether a run is in progress. Between runs, everything passes.
    is_gating: bool,
    /// The number of exchanges in earlier runs.
    offset: usize,
    /// The exchanges in the order of their arrival.
    pub(crate) exchanges: Vec<Exchange>,
    /// The indices of those that have not ended, so that a long run is not searched for each request.
    open: BTreeSet<usize>,
    /// The number of requests and responses of each instance so far.
    pub(crate) activity: BTreeMap<usize, usize>,
    /// The instance to which each client's requests now belong.
    pub(crate) owners: [usize; CLIENTS],
    /// The request of the first instance whose response is to be lost.
    pub(crate) response_to_lose: Option<RequestId>,
    /// The servers that have had a connection.
    pub(crate) contacted: BTreeSet<Server>,
    /// The channels to which the job itself has listened.
    pub(crate) subscriptions: BTreeSet<String>,
    /// The value of [`Exchange::keeps_snapshot`] for each connection that has set its isolation level.
    snapshots: BTreeMap<(usize, u16), bool>,
    /// The connections to the database that have ended.
    pub(crate) ended_sessions: BTreeSet<u16>,
}

impl Gate {
    pub(crate) fn new(servers: Vec<Server>, redis_port: u16) -> Gate {
        let monitor = Mutex::new(Monitor::new(redis_port));
        Gate {
            servers,
            timers: Arc::default(),
            handshakes: Arc::default(),
            monitor,
            log: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    pub(crate) fn log(&self) -> MutexGuard<'_, Log> {
        lock(&self.log)
    }

    /// Starts to hold requests.
    pub(crate) fn close(&self) {
        let mut log = self.log();
        (log.is_gating, log.response_to_lose) = (true, None);
        log.ended_sessions.clear();
    }

    /// Lets everything pass, and returns the exchanges of the run.
    pub(crate) fn open(&self) -> Vec<Exchange> {
        let mut log = self.log();
        (log.is_gating, log.offset) = (false, log.offset + log.exchanges.len());
        log.open.clear();
        lock(&self.monitor).stop();
        self.changed.notify_all();
        std::mem::take(&mut log.exchanges)
    }

    pub(crate) fn grant(&self, index: usize) {
        self.log().exchanges[index].granted = Some(now());
        self.changed.notify_all();
    }

    /// Waits until a request or a response arrives, or for a moment.
    pub(crate) fn wait(&self, log: MutexGuard<'_, Log>) {
        drop(self.changed.wait_timeout(log, Duration::from_millis(3)));
    }
}

impl Log {
    /// Returns the exchanges of an instance that have not ended, each after its index.
    pub(crate) fn open_of(&self, instance: usize) -> impl Iterator<Item = (usize, &Exchange)> {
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

/// Returns `true` if a request can read or change data, a lock or the catalogue.
fn is_relevant(server: Server, request: &Request, is_in_transaction: bool) -> bool {
    let signature = request.signature.to_lowercase();
    // An audit of a library takes these for set-up, but a migration consists of them.
    let uses_catalogue = |statement: &str| match Vec::from_iter(statement.split(' ')).as_slice() {
        ["create" | "alter", ..] => true,
        ["commit" | "end" | "rollback", ..] => is_in_transaction,
        ["select", rest @ ..] => rest.iter().any(|word| *word == "from" || word.starts_with("to_reg")),
        ["show", rest @ ..] => {
            rest.iter().any(|word| ["from", "table", "tables", "databases"].contains(word))
        }
        _ => false,
    };
    match signature.as_str() {
        // A pool sends these at any time.
        ";" | "com_ping" | "select ?" => false,
        _ => {
            request.role != Role::Chatter || server.is_database() && signature.split("; ").any(uses_catalogue)
        }
    }
}

impl Observer for Gate {
    fn decoder(&self, node: usize) -> Option<Box<dyn Decoder>> {
        let server = self.servers[node];
        self.log().contacted.insert(server);
        let decoder = match server {
            Server::Redis => Box::<wire::redis::Resp>::default(),
            Server::Postgres => self.timers.watch(Box::<wire::postgres::Connection>::default()),
            Server::Mysql => self.timers.watch(Box::<wire::mysql::Connection>::default()),
            _ => Box::<Calls>::default(),
        };
        Some(Box::new(HandshakeWatcher {
            decoder,
            server,
            handshakes: Arc::clone(&self.handshakes),
            previous: Vec::new(),
        }))
    }

    fn arrive(
        &self,
        (client, node, session): (usize, usize, u16),
        mut requests: Vec<Request>,
    ) -> (usize, Option<Interference>) {
        let server = self.servers[node];
        let log = &mut *self.log();
        for request in requests.iter().filter(|request| request.access == Access::Subscribe) {
            log.subscriptions
                .extend(request.text.split([' ', ';']).skip(1).map(|name| name.replace('"', "")));
        }
        let setting = pattern!(
            r"(?is)\b(?:set|begin|start)\b.*isolation(?: level| to)?\W+(read|repeatable|serializable)"
        );
        for level in
            requests.iter().flat_map(|request| &request.statements).filter_map(|sql| setting.captures(sql))
        {
            log.snapshots.insert((node, session), !level[1].eq_ignore_ascii_case("read"));
        }
        let previous = log.exchanges.iter().rfind(|other| (other.node, other.session) == (node, session));
        let is_in_transaction = previous.is_some_and(|exchange| exchange.summary.is_in_transaction);
        requests.retain(|request| is_relevant(server, request, is_in_transaction));
        if requests.is_empty() || !log.is_gating {
            return (UNGATED, None);
        }
        let mut exchange = Exchange::new(log.owners[client], (server, node, session), &requests);
        let is_earlier =
            |it: &&Exchange| it.instance == exchange.instance && it.id.fingerprint == exchange.id.fingerprint;
        let last = log.exchanges.iter().rev().filter(|it| !it.is_preliminary).find(is_earlier);
        exchange.id.occurrence = last.map_or(0, |it| it.id.occurrence + 1);
        exchange.keeps_snapshot = log.snapshots.get(&(node, session)).copied();
        exchange.loses_response =
            exchange.instance == 0 && log.response_to_lose.as_ref() == Some(&exchange.id);
        let fault = exchange.loses_response.then_some(Interference::LoseResponse);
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
                is_lost = it.loses_response && it.ended.is_some();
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
        log.snapshots.remove(&connection);
        if self.servers[connection.0].is_database() {
            log.ended_sessions.insert(connection.1);
        }
        self.changed.notify_all();
    }
}
