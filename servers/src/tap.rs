//! Records the requests of some clients, and the changes that each one makes on the server.
//!
//! Requests take turns: the tap reads the server's state, forwards one request, and reads the state again when the
//! response arrives. It thus knows who changed what, without understanding any script or statement.

mod view;

use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::process::lock;
use crate::wire::{Access, Answer, Decoder, Request, Response, Role, Snapshot, Wire};
use view::View;
pub use view::{Effect, RecordChange};

/// The time after which a request without a response loses its turn.
const TURN: Duration = Duration::from_secs(2);
/// The turn of a request that may be waiting for the next client.
const BLOCKING_TURN: Duration = Duration::from_millis(100);

/// The requests that the proxy forwards in one piece, with their responses.
#[derive(Clone, Debug)]
pub struct Exchange {
    pub client: usize,
    pub node: usize,
    /// The node from which the state of `node` is read.
    pub store: usize,
    /// The peer port that the node sees. The two identify the connection.
    pub session: u16,
    pub requests: Vec<Request>,
    pub responses: Vec<Response>,
    /// The commands that its scripts ran, if they are known.
    pub script: Option<Vec<Request>>,
    /// The time at which the requests reached the proxy.
    pub sent: Instant,
    /// The time at which the server received the requests.
    pub delivered: Option<Instant>,
    /// The time of the last response, or of the end of the connection.
    pub ended: Option<Instant>,
    /// The time at which the client closed the connection without a response.
    pub abandoned: Option<Instant>,
    pub fault: Option<Interference>,
}

/// A fault of one exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interference {
    /// The connection closes before the request arrives.
    LoseRequest,
    /// The connection closes after the server has run the request.
    LoseResponse,
    /// The link is cut before the request arrives.
    HoldRequest,
    /// The link is cut after the request arrives.
    HoldResponse,
    /// The request waits, and then its response, while the client's other connections work.
    DelayRequest,
    /// The response waits, while the client's other connections work.
    DelayResponse,
}

impl Interference {
    pub fn precedes_request(self) -> bool {
        matches!(self, Self::LoseRequest | Self::HoldRequest | Self::DelayRequest)
    }
}

/// The part of a proxy that sees each request and response, and can delay or fault them. A connection is identified
/// by its node and by the peer port that the node sees.
pub trait Observer: Send + Sync {
    /// Returns a decoder for a new connection, or `None` if the node is not observed.
    fn decoder(&self, node: usize) -> Option<Box<dyn Decoder>>;

    /// Records requests as they reach the proxy, from a client to a node through a peer port. Returns the index of
    /// their exchange, and its fault.
    fn arrive(&self, origin: (usize, usize, u16), requests: Vec<Request>) -> (usize, Option<Interference>);

    /// Returns `true` if each request of a pipeline is to be an exchange of its own.
    fn splits_pipelines(&self) -> bool {
        false
    }

    /// Waits until the server has run a part of a pipeline, so that a fault of the next part cannot overtake it.
    fn wait_for_part(&self, _index: usize) {}

    /// Waits for the turn of an exchange. The proxy must then forward it.
    fn begin(&self, index: usize);

    /// Records a response before the proxy forwards it. Returns the fault of the exchange that it completes, if any.
    fn respond(&self, connection: (usize, u16), response: Response) -> Option<Interference>;

    /// Records that a client has closed a connection. The proxy still delivers what it has sent.
    fn hang_up(&self, connection: (usize, u16));

    /// Ends the exchanges of a connection that has closed.
    fn disconnect(&self, connection: (usize, u16));
}

/// Everything that a tap has seen.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    pub exchanges: Vec<Exchange>,
    pub changes: Vec<RecordChange>,
    /// Whether a read of the state has failed, so that changes may be missing.
    pub has_gap: bool,
}

/// Chooses the fault of each new exchange.
pub(crate) type Trigger = Box<dyn FnMut(&Exchange) -> Option<Interference> + Send>;

/// The observer that makes requests take turns, and attributes each change on a server to one of them.
///
/// A *store* is a set of nodes with one state, such as an etcd cluster. Each has its own turn.
pub struct Tap {
    pub wire: Box<dyn Wire>,
    state: Mutex<State>,
    turn_ended: Condvar,
    /// One for each node. It is locked during a read, and before `state`.
    views: Vec<Mutex<View>>,
}

#[derive(Default)]
struct State {
    traffic: Traffic,
    trigger: Option<Trigger>,
    /// The current turn on each store.
    turns: BTreeMap<usize, Turn>,
}

/// An exchange's exclusive access to a store.
struct Turn {
    /// The index of the exchange.
    exchange: usize,
    /// The time at which it loses the turn, even without a response.
    ends: Instant,
}

impl Tap {
    pub(crate) fn new(wire: Box<dyn Wire>, nodes: usize) -> Self {
        let views = (0..nodes).map(|_| Mutex::default()).collect();
        Self { wire, state: Mutex::default(), turn_ended: Condvar::new(), views }
    }

    /// Returns the number of nodes that store locks.
    pub fn nodes(&self) -> usize {
        self.views.len()
    }

    /// Returns the node from which the state of `node` is read.
    pub(crate) fn store(&self, node: usize) -> usize {
        if self.wire.has_one_store() { 0 } else { node }
    }

    /// Returns one node of each store.
    pub fn stores(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes()).filter(|&node| self.store(node) == node)
    }

    pub fn set_trigger(&self, trigger: Option<Trigger>) {
        lock(&self.state).trigger = trigger;
    }

    pub fn with_traffic<T>(&self, read: impl FnOnce(&Traffic) -> T) -> T {
        read(&lock(&self.state).traffic)
    }

    /// Reads a node's state between two turns, and records what has changed without a request.
    pub fn refresh(&self, node: usize) -> Option<Snapshot> {
        let store = self.store(node);
        loop {
            drop(self.wait_for_turn(store));
            let mut view = lock(&self.views[store]);
            // Another exchange may have taken the turn before the view was locked.
            if !lock(&self.state).turns.contains_key(&store) {
                return self.observe(&mut view, store, None);
            }
        }
    }

    /// Ends an exchange: attributes the store's changes to it, and frees its turn.
    fn end(&self, index: usize) {
        let exchange = self.with_traffic(|traffic| traffic.exchanges[index].clone());
        let store = exchange.store;
        if exchange.is_significant() && exchange.delivered.is_some() {
            let mut view = lock(&self.views[store]);
            // A request that has lost its turn must not be credited with the changes of the current one.
            if lock(&self.state).turns.get(&store).is_none_or(|turn| turn.exchange == index) {
                let script = exchange.has_script().then(|| self.wire.script_commands(exchange.node));
                lock(&self.state).traffic.exchanges[index].script = script.flatten();
                self.observe(&mut view, store, Some(index));
            }
        }
        let mut state = lock(&self.state);
        state.traffic.exchanges[index].ended = Some(Instant::now());
        state.turns.retain(|_, turn| turn.exchange != index);
        self.turn_ended.notify_all();
    }

    /// Waits until no exchange has the turn on a store, and returns the locked state, so that the caller can take it.
    fn wait_for_turn(&self, store: usize) -> MutexGuard<'_, State> {
        let mut state = lock(&self.state);
        while let Some(left) =
            state.turns.get(&store).and_then(|turn| turn.ends.checked_duration_since(Instant::now()))
        {
            state = self.turn_ended.wait_timeout(state, left).unwrap_or_else(PoisonError::into_inner).0;
        }
        state.turns.remove(&store);
        state
    }

    /// Reads a store, and attributes the changes since the last read to the exchange `by`.
    fn observe(&self, view: &mut View, store: usize, by: Option<usize>) -> Option<Snapshot> {
        let started = Instant::now();
        let snapshot = self.wire.read(store);
        let traffic = &mut lock(&self.state).traffic;
        traffic.has_gap |= snapshot.is_none();
        let snapshot = snapshot?;
        // Between turns, only a request that was blocked can write.
        let mut blocked = traffic.exchanges.iter().enumerate().filter(|(_, exchange)| {
            exchange.delivered.is_some()
                && exchange.ended.is_none()
                && exchange.is_significant()
                && exchange.store == store
        });
        let by = by.or_else(|| match (blocked.next(), blocked.next()) {
            (Some((only, _)), None) => Some(only),
            _ => None,
        });
        let changes = view.update(store, &snapshot, started, by, &traffic.exchanges);
        traffic.changes.extend(changes);
        Some(snapshot)
    }
}

impl Observer for Tap {
    fn decoder(&self, node: usize) -> Option<Box<dyn Decoder>> {
        (node < self.nodes()).then(|| self.wire.decoder(node))
    }

    fn arrive(
        &self,
        (client, node, session): (usize, usize, u16),
        requests: Vec<Request>,
    ) -> (usize, Option<Interference>) {
        let state = &mut *lock(&self.state);
        let (responses, sent) = (Vec::new(), Instant::now());
        let mut exchange = Exchange {
            client,
            node,
            store: self.store(node),
            session,
            requests,
            responses,
            script: None,
            sent,
            delivered: None,
            ended: None,
            abandoned: None,
            fault: None,
        };
        let fault = state.trigger.as_mut().and_then(|trigger| trigger(&exchange));
        exchange.fault = fault;
        state.traffic.exchanges.push(exchange);
        (state.traffic.exchanges.len() - 1, fault)
    }

    fn splits_pipelines(&self) -> bool {
        lock(&self.state).trigger.is_some()
    }

    fn wait_for_part(&self, index: usize) {
        let is_running = |state: &mut State| {
            let exchange = &state.traffic.exchanges[index];
            exchange.ended.is_none() && !exchange.fault.is_some_and(Interference::precedes_request)
        };
        drop(self.turn_ended.wait_timeout_while(lock(&self.state), TURN, is_running));
    }

    fn begin(&self, index: usize) {
        let exchange = self.with_traffic(|traffic| traffic.exchanges[index].clone());
        let store = exchange.store;
        if exchange.is_significant() && exchange.ended.is_none() {
            let may_block = exchange.requests.iter().any(|request| request.role == Role::MayBlock);
            let turn = |length| Turn { exchange: index, ends: Instant::now() + length };
            // This first turn covers the read before the request. The request's own turn starts after that read.
            self.wait_for_turn(store).turns.insert(store, turn(TURN * 2));
            self.observe(&mut lock(&self.views[store]), store, None);
            if exchange.has_script() {
                self.wire.record_scripts(exchange.node);
            }
            let mut state = lock(&self.state);
            self.turn_ended.notify_all();
            // Its connection may have closed meanwhile, so that no response will end its turn.
            if state.traffic.exchanges[index].ended.is_some() {
                return state.turns.retain(|_, turn| turn.exchange != index);
            }
            state.turns.insert(store, turn(if may_block { BLOCKING_TURN } else { TURN }));
        }
        lock(&self.state).traffic.exchanges[index].delivered = Some(Instant::now());
    }

    fn respond(&self, connection: (usize, u16), response: Response) -> Option<Interference> {
        let mut state = lock(&self.state);
        let exchanges = &mut state.traffic.exchanges;
        let awaits = |exchange: &Exchange| exchange.requests.iter().any(|request| request.id == response.id);
        let index = exchanges
            .iter()
            .rposition(|exchange| (exchange.node, exchange.session) == connection && awaits(exchange))?;
        let exchange = &mut exchanges[index];
        exchange.responses.push(response);
        let (is_complete, fault) = (exchange.responses.len() == exchange.requests.len(), exchange.fault);
        drop(state);
        if !is_complete {
            return None;
        }
        self.end(index);
        fault
    }

    fn hang_up(&self, connection: (usize, u16)) {
        let exchanges = &mut lock(&self.state).traffic.exchanges;
        for exchange in
            exchanges.iter_mut().filter(|exchange| (exchange.node, exchange.session) == connection)
        {
            exchange.abandoned = exchange.ended.is_none().then(Instant::now);
        }
    }

    fn disconnect(&self, connection: (usize, u16)) {
        let is_open =
            |exchange: &Exchange| (exchange.node, exchange.session) == connection && exchange.ended.is_none();
        while let Some(index) = self.with_traffic(|traffic| traffic.exchanges.iter().position(is_open)) {
            self.end(index);
        }
    }
}

impl Exchange {
    /// Returns the requests that can read or change a lock.
    pub fn significant(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(|request| request.role != Role::Chatter)
    }

    /// Returns `true` if the server ran nothing, and expects the requests in another form.
    pub fn is_preliminary(&self) -> bool {
        let mut significant = self.significant().peekable();
        significant.peek().is_some()
            && significant.all(|request| {
                self.responses.iter().any(|response| response.id == request.id && response.is_preliminary)
            })
    }

    /// Returns `true` if the exchange concerns a lock, and the server has responded with a final error.
    pub fn has_error(&self) -> bool {
        self.is_significant()
            && self
                .responses
                .iter()
                .any(|response| response.summary.answer == Answer::Error && !response.is_preliminary)
    }

    fn has_script(&self) -> bool {
        self.significant().any(|request| request.access == Access::Script)
    }

    pub fn is_significant(&self) -> bool {
        self.significant().next().is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Barrier};
    use std::thread;

    use super::*;
    use crate::wire::redis::Resp;

    /// A server whose state is read between two meetings at a barrier.
    struct SlowServer(Arc<Barrier>);

    impl Wire for SlowServer {
        fn decoder(&self, _: usize) -> Box<dyn Decoder> {
            Box::<Resp>::default()
        }

        fn read(&self, _: usize) -> Option<Snapshot> {
            self.0.wait();
            self.0.wait();
            Some(Snapshot::new())
        }

        fn remove(&self, _: usize, _: &str) {}
    }

    #[test]
    fn a_request_whose_connection_closes_before_its_turn_does_not_stall_the_others() {
        let barrier = Arc::new(Barrier::new(2));
        let tap = Tap::new(Box::new(SlowServer(barrier.clone())), 1);
        let (index, _) = tap.arrive((0, 0, 9), Resp::default().requests(b"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"));
        thread::scope(|scope| {
            scope.spawn(|| tap.begin(index));
            barrier.wait();
            tap.disconnect((0, 9));
            barrier.wait();
        });
        assert!(lock(&tap.state).turns.is_empty());
        assert_eq!(tap.with_traffic(|traffic| traffic.exchanges[index].delivered), None);
    }
}
