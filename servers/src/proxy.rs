//! Loopback TCP proxies that partition and delay the links between clients and servers.

mod connection;
mod tapped;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, Weak};
use std::time::{Duration, Instant};

use crate::process::{background, lock};
use crate::tap::Observer;
use connection::Connection;
pub use connection::Direction;

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Peer {
    /// The client with this index.
    Client(usize),
    /// The node with this index.
    Node(usize),
}

/// One direction between two peers.
#[derive(Default)]
pub(crate) struct Link {
    /// The number of partitions in force. A partition holds bytes back, as TCP's retransmission does.
    pub(crate) cuts: usize,
    pub(crate) delay: Duration,
    /// The last time at which the sender's bytes reached the proxy.
    pub(crate) last_sent: Option<Instant>,
}

/// The origin of a proxy's connections.
pub enum Source {
    Known(Peer),
    /// A node that is recognised by what it sends: the text at index `i` identifies node `i`. Servers advertise one
    /// address to all their peers, so only the handshake identifies the link.
    Handshake(Vec<String>),
}

/// The configuration of one proxy.
pub struct Route {
    pub source: Source,
    /// The node to which it forwards.
    pub node: usize,
    /// The port on which that node listens.
    pub port: u16,
    /// Replacements in the node's responses.
    pub rewrites: Vec<(String, String)>,
}

/// The proxies of a cluster. Dropping it closes them.
#[derive(Default)]
pub struct Network {
    shared: Arc<Shared>,
    ports: Vec<u16>,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Wakes the writers that hold bytes back, when a link changes or a connection closes.
    changed: Condvar,
}

#[derive(Default)]
struct State {
    links: BTreeMap<(Peer, Peer), Link>,
    /// The nodes that have bound their ports. The port of any other could belong to an unrelated program.
    attached: BTreeSet<usize>,
    connections: Vec<Weak<Connection>>,
    taps: BTreeMap<Peer, Arc<dyn Observer>>,
    is_closed: bool,
    /// A failure of a proxy, which the peers would mistake for a fault.
    error: Option<io::Error>,
}

/// A proxy's port, bound before its route is known.
pub struct Listener {
    socket: TcpListener,
    pub port: u16,
}

impl Listener {
    pub fn bind() -> io::Result<Self> {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        Ok(Self { port: socket.local_addr()?.port(), socket })
    }
}

impl Network {
    /// Accepts connections in the background, and forwards each along `route`.
    pub fn serve(&mut self, listener: Listener, route: Route) -> io::Result<()> {
        let (shared, route) = (Arc::clone(&self.shared), Arc::new(route));
        let Listener { socket, port } = listener;
        background(move || {
            for caller in socket.incoming().take_while(|_| !lock(&shared.state).is_closed) {
                if let Err(error) = caller.and_then(|caller| Connection::open(caller, &route, &shared))
                    && !is_caused_by_peer(&error)
                {
                    lock(&shared.state).error = Some(error);
                    // An error such as a lack of descriptors can persist, and the loop must not spin.
                    std::thread::sleep(Duration::from_millis(10));
                }
            }
        })?;
        self.ports.push(port);
        Ok(())
    }

    /// Reads or changes a link.
    pub(crate) fn with_link<T>(&self, from: Peer, to: Peer, access: impl FnOnce(&mut Link) -> T) -> T {
        let result = access(lock(&self.shared.state).links.entry((from, to)).or_default());
        self.shared.changed.notify_all();
        result
    }

    /// Passes the connections that `peer` opens from now on through a tap.
    pub fn tap(&self, peer: Peer, tap: Arc<dyn Observer>) {
        lock(&self.shared.state).taps.insert(peer, tap);
    }

    /// Starts forwarding connections to a node.
    pub fn attach(&self, node: usize) {
        lock(&self.shared.state).attached.insert(node);
    }

    /// Closes a node's connections and discards the bytes in flight.
    pub(crate) fn detach(&self, node: usize) {
        lock(&self.shared.state).attached.remove(&node);
        self.close(|connection| connection.involves(node));
    }

    /// Closes the connections that `peer` has opened, and discards the bytes in flight.
    pub fn reset(&self, peer: Peer) {
        self.close(|connection| connection.is_from(peer));
    }

    /// Delivers what a tap has held back on single connections of `peer`.
    pub(crate) fn end_delays(&self, peer: Peer, direction: Direction) {
        let state = lock(&self.shared.state);
        let connections = state.connections.iter().filter_map(Weak::upgrade);
        connections
            .filter(|connection| connection.is_from(peer))
            .for_each(|connection| connection.end_delay(direction));
        self.shared.changed.notify_all();
    }

    /// Returns an error if a proxy has dropped a connection by itself, for example for lack of file descriptors.
    pub fn verify(&self) -> io::Result<()> {
        lock(&self.shared.state).error.take().map_or(Ok(()), Err)
    }

    fn close(&self, is_selected: impl Fn(&Connection) -> bool) {
        let state = lock(&self.shared.state);
        for connection in state.connections.iter().filter_map(Weak::upgrade) {
            if is_selected(&connection) {
                connection.close();
            }
        }
        self.shared.changed.notify_all();
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        let mut state = lock(&self.shared.state);
        state.is_closed = true;
        state.attached.clear();
        // Wakes the threads in `accept`. They keep their ports until the lock is released.
        for &port in &self.ports {
            let _ = connect(port);
        }
        drop(state);
        self.close(|_| true);
    }
}

/// Connects to a loopback port. The timeout applies if a paused server's backlog is full.
pub fn connect(port: u16) -> io::Result<TcpStream> {
    TcpStream::connect_timeout(&(Ipv4Addr::LOCALHOST, port).into(), Duration::from_secs(1))
}

/// Returns `true` if a client or server that is down, paused or killed explains the error.
fn is_caused_by_peer(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, TimedOut};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | TimedOut)
}
