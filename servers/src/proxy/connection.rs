//! Forwards one TCP connection. Each direction has a reader and a writer, so that delays do not accumulate.

use std::io::{self, Read, Write};
use std::mem;
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock, PoisonError};
use std::time::Instant;

use super::tapped::{Arrival, Part, Tapped};
use super::{Peer, Route, Shared, Source, connect};
use crate::process::{background, lock};
use crate::tap::Interference;

const CHUNK_BYTES: usize = 16 << 10;
/// The number of held chunks at which the sender gets backpressure.
const QUEUED_CHUNKS: usize = 256;

pub(super) struct Connection {
    caller: TcpStream,
    server: TcpStream,
    /// The peer that has opened the connection. Until that is known, no cut or delay applies.
    source: OnceLock<Peer>,
    route: Arc<Route>,
    shared: Arc<Shared>,
    tapped: Option<Tapped>,
    /// Whether responses are discarded.
    is_muted: AtomicBool,
    /// Whether each direction is held back on this connection alone.
    is_delayed: [AtomicBool; 2],
    is_closed: AtomicBool,
}

#[derive(Clone, Copy)]
pub enum Direction {
    Request,
    Response,
}

struct Chunk {
    /// The bytes, of which there are none at the end of the stream.
    bytes: Vec<u8>,
    /// The time at which the link's delay has passed.
    due: Instant,
    /// The exchange whose requests end in this chunk.
    arrival: Option<Arrival>,
}

impl Connection {
    /// Forwards `caller` in the background, or closes it if the node is down.
    pub(super) fn open(caller: TcpStream, route: &Arc<Route>, shared: &Arc<Shared>) -> io::Result<()> {
        if !lock(&shared.state).attached.contains(&route.node) {
            return Ok(());
        }
        let server = connect(route.port)?;
        let connection = Arc::new(Self {
            caller,
            tapped: Tapped::new(route, shared, server.local_addr()?.port()),
            server,
            source: OnceLock::new(),
            route: Arc::clone(route),
            shared: Arc::clone(shared),
            is_muted: AtomicBool::new(false),
            is_delayed: Default::default(),
            is_closed: AtomicBool::new(false),
        });
        connection.identify(&[]);
        let mut state = lock(&shared.state);
        // The node may have been killed during `connect`.
        if !state.attached.contains(&route.node) {
            return Ok(());
        }
        state.connections.retain(|connection| connection.strong_count() > 0);
        state.connections.push(Arc::downgrade(&connection));
        drop(state);
        for direction in [Direction::Request, Direction::Response] {
            let (sender, receiver) = sync_channel(QUEUED_CHUNKS);
            let (reader, writer) = (Arc::clone(&connection), Arc::clone(&connection));
            background(move || {
                reader.read(direction, &sender);
                if let (Direction::Response, Some(tapped)) = (direction, &reader.tapped) {
                    tapped.disconnect();
                }
            })?;
            background(move || writer.write(direction, receiver))?;
        }
        Ok(())
    }

    pub(super) fn involves(&self, node: usize) -> bool {
        self.route.node == node || self.is_from(Peer::Node(node))
    }

    pub(super) fn is_from(&self, peer: Peer) -> bool {
        self.source.get() == Some(&peer)
    }

    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
        let _ = self.caller.shutdown(Shutdown::Both);
        let _ = self.server.shutdown(Shutdown::Both);
    }

    pub(super) fn end_delay(&self, direction: Direction) {
        self.is_delayed[direction as usize].store(false, Ordering::Relaxed);
    }

    /// Reads one direction until it ends, shows the bytes to any tap, and queues them for the writer.
    fn read(&self, direction: Direction, queue: &SyncSender<Chunk>) {
        let (mut stream, _) = direction.orient(&self.caller, &self.server);
        let (mut buffer, mut partial) = ([0; CHUNK_BYTES], Vec::new());
        loop {
            let length = match stream.read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                result => result.unwrap_or(0),
            };
            let mut bytes = buffer[..length].to_vec();
            match direction {
                Direction::Request => self.identify(&bytes),
                Direction::Response => self.rewrite(&mut bytes),
            }
            let is_open = match (&self.tapped, direction) {
                (Some(tapped), Direction::Request) => {
                    let mut parts = tapped.requests(&bytes);
                    // The start of a request waits for its end, so that the server does not run it out of turn. A
                    // client expects no response before that, however long it takes.
                    partial.append(&mut parts[0].bytes);
                    if length == 0 {
                        if !partial.is_empty() {
                            self.forward(direction, mem::take(&mut partial), None, queue);
                        }
                    } else if parts[0].requests.is_empty() && tapped.has_partial_request() {
                        continue;
                    }
                    parts[0].bytes = mem::take(&mut partial);
                    self.forward_requests(tapped, parts, queue)
                }
                (Some(tapped), Direction::Response) if !tapped.responses(&bytes) => return self.close(),
                _ => self.forward(direction, bytes, None, queue),
            };
            if !is_open || length == 0 {
                return;
            }
        }
    }

    /// Queues the parts of a chunk with their faults. Returns `false` if the connection has ended.
    fn forward_requests(&self, tapped: &Tapped, parts: Vec<Part>, queue: &SyncSender<Chunk>) -> bool {
        use Direction::{Request, Response};
        let mut arrival: Option<Arrival> = None;
        for Part { bytes, requests } in parts {
            if let Some(previous) = arrival.filter(|_| !self.is_cut(Request)) {
                tapped.tap.wait_for_part(previous.index);
            }
            arrival = tapped.arrive(requests);
            let delay = |direction| self.is_delayed[direction as usize].store(true, Ordering::Relaxed);
            match arrival.and_then(|arrival| arrival.fault) {
                Some(Interference::LoseRequest) => {
                    self.close();
                    return false;
                }
                Some(Interference::LoseResponse) => self.is_muted.store(true, Ordering::Relaxed),
                Some(Interference::HoldRequest) => {
                    [Request, Response].into_iter().for_each(|direction| self.cut(direction))
                }
                Some(Interference::HoldResponse) => self.cut(Response),
                Some(Interference::DelayRequest) => [Request, Response].into_iter().for_each(delay),
                Some(Interference::DelayResponse) => delay(Response),
                None => {}
            }
            if !self.forward(Request, bytes, arrival, queue) {
                return false;
            }
        }
        true
    }

    /// Queues bytes with the link's delay. Returns `false` if the writer has ended.
    fn forward(
        &self,
        direction: Direction,
        bytes: Vec<u8>,
        arrival: Option<Arrival>,
        queue: &SyncSender<Chunk>,
    ) -> bool {
        let mut due = Instant::now();
        if let Some(ends) = self.ends(direction) {
            let mut state = lock(&self.shared.state);
            let link = state.links.entry(ends).or_default();
            if !bytes.is_empty() {
                link.last_sent = Some(due);
            }
            due += link.delay;
        }
        queue.send(Chunk { bytes, due, arrival }).is_ok()
    }

    fn is_cut(&self, direction: Direction) -> bool {
        self.ends(direction)
            .is_some_and(|ends| lock(&self.shared.state).links.entry(ends).or_default().cuts > 0)
    }

    fn cut(&self, direction: Direction) {
        if let Some(ends) = self.ends(direction) {
            lock(&self.shared.state).links.entry(ends).or_default().cuts += 1;
        }
    }

    /// Delivers the chunks of one direction in order, each after its delay, any cut, and its turn at the tap.
    fn write(&self, direction: Direction, queue: Receiver<Chunk>) {
        let (_, mut stream) = direction.orient(&self.caller, &self.server);
        let _ = stream.set_nodelay(true);
        for chunk in queue {
            self.hold(direction, chunk.due);
            if self.is_closed.load(Ordering::Relaxed) {
                break;
            }
            if matches!(direction, Direction::Response) && self.is_muted.load(Ordering::Relaxed) {
                continue;
            }
            let observed = self.tapped.as_ref().zip(chunk.arrival);
            if let Some((tapped, Arrival { index, fault, .. })) = observed {
                tapped.tap.begin(index);
                // The link is cut once the request has passed, unless the fault is over: a request that
                // another fault held back may arrive after both have ended.
                if fault == Some(Interference::HoldResponse) && self.is_cut(Direction::Response) {
                    self.cut(direction);
                }
            }
            if stream.write_all(&chunk.bytes).is_err() {
                break;
            }
            if observed.is_some_and(|(tapped, arrival)| !tapped.end_unanswered(arrival)) {
                self.close();
            }
        }
        let _ = stream.shutdown(Shutdown::Write);
    }

    /// Blocks until `due` has passed and the link is not cut, or until the connection is closed.
    fn hold(&self, direction: Direction, due: Instant) {
        let Some(ends) = self.ends(direction) else { return };
        let Shared { state, changed } = &*self.shared;
        let is_open = || !self.is_closed.load(Ordering::Relaxed);
        let delay = due.saturating_duration_since(Instant::now());
        let (state, _) = changed
            .wait_timeout_while(lock(state), delay, |_| is_open())
            .unwrap_or_else(PoisonError::into_inner);
        let is_delayed = || self.is_delayed[direction as usize].load(Ordering::Relaxed);
        drop(changed.wait_while(state, |state| {
            is_open() && (is_delayed() || state.links.entry(ends).or_default().cuts > 0)
        }));
    }

    /// Returns the sender and the receiver of a direction, or `None` while the source is unknown.
    fn ends(&self, direction: Direction) -> Option<(Peer, Peer)> {
        Some(direction.orient(*self.source.get()?, Peer::Node(self.route.node)))
    }

    /// Determines the source, unless that is known. Of several handshakes in `request`, the earliest counts.
    ///
    /// A handshake is a short single write, which loopback does not split, so one chunk has all of it.
    fn identify(&self, request: &[u8]) {
        let source = self.source.get().copied().or_else(|| match &self.route.source {
            Source::Known(peer) => Some(*peer),
            Source::Handshake(texts) => {
                let request = String::from_utf8_lossy(request);
                let found =
                    texts.iter().enumerate().filter_map(|(node, text)| Some((request.find(text)?, node)));
                found.min().map(|(_, node)| Peer::Node(node))
            }
        });
        if let Some(source) = source {
            self.source.get_or_init(|| source);
        }
    }

    /// Applies the route's replacements. The responses concerned are short single writes, so one chunk has all of each.
    fn rewrite(&self, response: &mut Vec<u8>) {
        for (from, to) in &self.route.rewrites {
            if let Ok(text) = str::from_utf8(response) {
                *response = text.replace(from, to).into_bytes();
            }
        }
    }
}

impl Direction {
    /// Returns the sender and the receiver.
    fn orient<T>(self, caller: T, server: T) -> (T, T) {
        match self {
            Self::Request => (caller, server),
            Self::Response => (server, caller),
        }
    }
}
