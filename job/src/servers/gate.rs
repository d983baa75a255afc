//! Holds each request of a job at the proxy until it is granted, and records it with its response.
//!
//! This lets `execution` choose how two instances interleave. The proxies call the [`Observer`] methods from
//! their own threads, while `execution` reads the [`Log`] and calls [`Gate::grant`]:
//!
//! ```text
//! arrive    A's SELECT reaches its proxy, and becomes exchange 0 of the log.
//! begin     The proxy blocks here. A stays stopped for as long as `execution` grants only B's requests.
//! grant(0)  `begin` returns, and the proxy forwards the SELECT.
//! respond   The response is recorded, which ends the exchange.
//! ```
//!
//! A *node* is the index of a server. A connection is a node with a *session*, the peer port that the server
//! sees.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fencepost_input::pattern::pattern;
use fencepost_servers::process::lock;
use fencepost_servers::tap::{Interference, Observer};
use fencepost_servers::wire::redis::Monitor;
use fencepost_servers::wire::{self, Access, Decoder, Request, Response, Role};

use super::endpoint::Calls;
use super::handshake::{HandshakeWatcher, Handshakes};
use super::timers::Timers;
use crate::guard::names_view;
use crate::record::exchange::{Exchange, RequestId, Server, words_of};
use crate::record::{A, now};

/// The number of clients, each of which has its own proxies. The two racing instances have one each, and the
/// third is for an instance that starts while its usual client is still in use.
pub(crate) const CLIENTS: usize = 3;

/// The index of requests that pass without being recorded. No exchange has it, so `begin` does not block.
const UNGATED: usize = usize::MAX;

/// The longest time for which [`Gate::wait`] blocks. Its caller also watches for events that the gate does
/// not signal, such as the exit of a process.
const POLL: Duration = Duration::from_millis(3);

/// The observer of all proxies of a job.
pub(crate) struct Gate {
    /// The server behind each node of the network.
    servers: Vec<Server>,
    pub(crate) timers: Arc<Timers>,
    pub(crate) handshakes: Arc<Mutex<Handshakes>>,
    /// The `MONITOR` connection that shows which commands a Redis script runs.
    monitor: Mutex<Monitor>,
    log: Mutex<Log>,
    /// Signals a change of `log`.
    changed: Condvar,
}

/// The traffic of the current run.
#[derive(Default)]
pub(crate) struct Log {
    /// Whether a run is in progress. Between runs, everything passes.
    is_gating: bool,
    /// The number of exchanges in earlier runs. The indices that the proxies get include it, so that a
    /// request that is left over from one run is not taken for a request of the next.
    offset: usize,
    /// The exchanges in the order of their arrival.
    pub(crate) exchanges: Vec<Exchange>,
    /// The indices of those that have not ended, so that a long run is not searched for each request.
    open: BTreeSet<usize>,
    /// The number of requests and responses of each instance so far. A change shows that it is making
    /// progress.
    pub(crate) activity: BTreeMap<usize, usize>,
    /// The number of all requests and responses so far, including those between runs.
    pub(crate) traffic: usize,
    /// The instance to which each client's requests now belong.
    pub(crate) owners: [usize; CLIENTS],
    /// The request of instance A whose response is to be lost.
    pub(crate) response_to_lose: Option<RequestId>,
    /// The servers that have had a connection.
    pub(crate) contacted: BTreeSet<Server>,
    /// The channels to which the job itself has listened.
    pub(crate) subscriptions: BTreeSet<String>,
    /// The identifiers in the statements that may have written, since they were last taken.
    pub(crate) names_in_writes: BTreeSet<String>,
    /// Whether any request has had a path into the job's view, which is different on each lane.
    pub(crate) has_named_view: bool,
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

    /// Begins a run: from here on, requests are held.
    pub(crate) fn close(&self) {
        let mut log = self.log();
        (log.is_gating, log.response_to_lose) = (true, None);
        log.ended_sessions.clear();
    }

    /// Ends a run: lets every request pass, and returns the run's exchanges.
    pub(crate) fn open(&self) -> Vec<Exchange> {
        let mut log = self.log();
        (log.is_gating, log.offset) = (false, log.offset + log.exchanges.len());
        log.open.clear();
        lock(&self.monitor).stop();
        self.changed.notify_all();
        std::mem::take(&mut log.exchanges)
    }

    /// Lets the exchange with this index in [`Log::exchanges`] go on to its server.
    pub(crate) fn grant(&self, index: usize) {
        self.log().exchanges[index].granted = Some(now());
        self.changed.notify_all();
    }

    /// Unlocks the log, and waits until it changes or [`POLL`] has passed.
    pub(crate) fn wait(&self, log: MutexGuard<'_, Log>) {
        drop(self.changed.wait_timeout(log, POLL));
    }
}

impl Log {
    /// Returns the exchanges of an instance that have not ended, each after its index.
    pub(crate) fn open_of(&self, instance: usize) -> impl Iterator<Item = (usize, &Exchange)> {
        let open = self.open.iter().map(|&index| (index, &self.exchanges[index]));
        open.filter(move |(_, exchange)| exchange.instance == instance)
    }

    /// Applies `change` to each open exchange of a connection, and drops those from `open` that have ended.
    fn update(&mut self, connection: (usize, u16), mut change: impl FnMut(&mut Exchange)) {
        self.traffic += 1;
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
///
/// Only those requests are held. The order of the others cannot matter, and each would add a schedule to try.
fn is_relevant(server: Server, request: &Request, is_in_transaction: bool) -> bool {
    let signature = request.signature.to_lowercase();
    // The decoders class these as chatter, which suits the audit of a library. But a migration consists of
    // them, and two instances can race between finding that a table is missing and creating it.
    let uses_catalogue = |statement: &str| match statement.split(' ').collect::<Vec<_>>().as_slice() {
        ["create" | "alter", ..] => true,
        ["commit" | "end" | "rollback", ..] => is_in_transaction,
        ["select", rest @ ..] => rest.iter().any(|word| *word == "from" || word.starts_with("to_reg")),
        ["show", rest @ ..] => {
            rest.iter().any(|word| ["from", "table", "tables", "databases"].contains(word))
        }
        _ => false,
    };
    match signature.as_str() {
        // A connection pool sends these health checks at any time, so they would differ from run to run.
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
        log.traffic += 1;
        log.has_named_view |= requests.iter().any(|request| names_view(&request.text));
        // Subscriptions and isolation levels are recorded even for requests that are not held. The comparison
        // leaves out the messages that the job itself listens to.
        for request in requests.iter().filter(|request| request.access == Access::Subscribe) {
            log.subscriptions
                .extend(request.text.split([' ', ';']).skip(1).map(|name| name.replace('"', "")));
        }
        for request in
            requests.iter().filter(|request| server.is_database() && request.access != Access::Read)
        {
            log.names_in_writes.extend(words_of(&request.signature).map(str::to_lowercase));
        }
        let isolation = pattern!(
            r"(?is)\b(?:set|begin|start)\b.*isolation(?: level| to)?\W+(read|repeatable|serializable)"
        );
        let statements = requests.iter().flat_map(|request| &request.statements);
        for level in statements.filter_map(|sql| isolation.captures(sql)) {
            // Only READ COMMITTED and READ UNCOMMITTED keep no snapshot for the whole transaction.
            log.snapshots.insert((node, session), !level[1].eq_ignore_ascii_case("read"));
        }
        let previous = log.exchanges.iter().rfind(|other| (other.node, other.session) == (node, session));
        let is_in_transaction = previous.is_some_and(|exchange| exchange.summary.is_in_transaction);
        requests.retain(|request| is_relevant(server, request, is_in_transaction));
        if requests.is_empty() || !log.is_gating {
            return (UNGATED, None);
        }
        let mut exchange = Exchange::new(log.owners[client], (server, node, session), &requests);
        // A schedule names a request by its fingerprint and occurrence. A preliminary request does not count:
        // the server ran nothing, and the client sends it again in another form.
        let is_same_request = |other: &&Exchange| {
            other.instance == exchange.instance && other.id.fingerprint == exchange.id.fingerprint
        };
        let last = log.exchanges.iter().rev().filter(|other| !other.is_preliminary).find(is_same_request);
        exchange.id.occurrence = last.map_or(0, |last| last.id.occurrence + 1);
        exchange.keeps_snapshot = log.snapshots.get(&(node, session)).copied();
        exchange.loses_response =
            exchange.instance == A && log.response_to_lose.as_ref() == Some(&exchange.id);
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
        let running_scripts: Vec<&usize> = log.open.iter().filter(runs_script).collect();
        match running_scripts[..] {
            // The monitor records the commands of this script until its response arrives.
            [only] if log.offset + only == index => lock(&self.monitor).start(),
            // Redis does not say which of two scripts ran a command, so neither gets its commands shown.
            [_, _, ..] => drop(lock(&self.monitor).stop()),
            _ => {}
        }
    }

    fn respond(&self, connection: (usize, u16), response: Response) -> Option<Interference> {
        let mut is_lost = false;
        self.log().update(connection, |exchange| {
            if exchange.awaited.contains(&response.id) {
                exchange.receive(&response);
                if exchange.has_script()
                    && exchange.ended.is_some()
                    && let Some(commands) = lock(&self.monitor).stop()
                {
                    exchange.show_script(&commands);
                }
                // The loss waits for the last response, by which all of the exchange has taken effect.
                is_lost = exchange.loses_response && exchange.ended.is_some();
            }
        });
        self.changed.notify_all();
        is_lost.then_some(Interference::LoseResponse)
    }

    fn hang_up(&self, connection: (usize, u16)) {
        self.log().update(connection, |exchange| exchange.is_abandoned = true);
    }

    fn disconnect(&self, connection: (usize, u16)) {
        let mut log = self.log();
        log.update(connection, Exchange::break_off);
        log.snapshots.remove(&connection);
        let (node, session) = connection;
        if self.servers[node].is_database() {
            log.ended_sessions.insert(session);
        }
        self.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{Ipv4Addr, TcpListener};

    use fencepost_servers::process::poll;
    use fencepost_servers::proxy::{Listener, Network, Peer, Route, Source, connect};

    use super::*;

    /// Some drivers write each message by itself. The server runs a statement at its `Execute`, and keeps its
    /// locks until the `Sync`.
    #[test]
    fn a_statement_is_held_even_if_its_sync_comes_late() {
        let (server, listener) =
            (TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap(), Listener::bind().unwrap());
        let (gate, mut network) = (Arc::new(Gate::new(vec![Server::Postgres], 0)), Network::default());
        let (peer, proxy_port, port) = (Peer::Client(0), listener.port, server.local_addr().unwrap().port());
        network.tap(peer, gate.clone());
        network
            .serve(listener, Route { source: Source::Known(peer), node: 0, port, rewrites: Vec::new() })
            .unwrap();
        network.attach(0);
        gate.close();

        let message =
            |kind: &[u8], body: &[u8]| [kind, &(body.len() as u32 + 4).to_be_bytes(), body].concat();
        let (mut client, login) = (connect(proxy_port).unwrap(), message(b"", b"\0\x03\0\0\0"));
        client.write_all(&login).unwrap();
        let (mut received, _) = server.accept().unwrap();
        received.read_exact(&mut vec![0; login.len()]).unwrap();
        let statement =
            [message(b"P", b"\0DELETE FROM tasks\0\0\0"), message(b"B", &[0; 8]), message(b"E", &[0; 5])]
                .concat();
        client.write_all(&statement).unwrap();
        received.set_read_timeout(Some(Duration::from_millis(300))).unwrap();
        assert!(received.read(&mut [0]).is_err(), "the statement has passed the gate");

        let sync = message(b"S", b"");
        client.write_all(&sync).unwrap();
        assert!(poll(Duration::from_secs(30), || gate.log().exchanges.len() == 1));
        gate.grant(0);
        let mut forwarded = vec![0; statement.len() + sync.len()];
        received.set_read_timeout(None).unwrap();
        received.read_exact(&mut forwarded).unwrap();
        assert_eq!(forwarded, [statement, sync].concat());
    }
}
