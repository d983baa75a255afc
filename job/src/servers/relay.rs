//! Applies a fix's [`Patch`] to a job's requests before they reach the proxies.
//!
//! ```text
//! job --SELECT …--> relay --BEGIN, SELECT … FOR UPDATE--> proxy and gate --> server
//! ```
//!
//! The gate therefore sees what a job with changed code would send, and the same search and comparison can
//! audit it. The testbed starts one relay for each client, and gives the job their ports. `session` relays
//! one connection.

mod session;

use std::io::{self, Read};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fencepost_servers::process::lock;

use self::session::relay_session;
use super::endpoint::Listening;
use super::{DATABASE_NODE, REDIS_NODE, Servers};
use crate::record::exchange::Server;
use crate::record::patch::Patch;

/// The longest wait for the server to close the session that holds a lock. A session that is still waiting
/// for the lock may not notice that its client has left.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The time for which one instance uses a client's relay.
///
/// A connection keeps a reference for as long as it owes the server a commit or a release, so the number of
/// references shows when all of those have been sent.
#[derive(Default)]
pub(crate) struct Turn {
    /// Whether the instance has ended, which makes the owed requests due.
    is_over: AtomicBool,
    /// Whether one of its connections has taken the lock of [`Patch::SessionLock`].
    has_session_lock: AtomicBool,
    /// The connection that holds the lock of [`Patch::SideLock`].
    lock_session: Mutex<Option<TcpStream>>,
}

impl Drop for Turn {
    /// Waits for the server to end the session, so that the next instance finds the lock free.
    fn drop(&mut self) {
        if let Some(mut stream) = lock(&self.lock_session).take() {
            let closed =
                stream.shutdown(Shutdown::Write).and_then(|()| stream.set_read_timeout(Some(CLOSE_TIMEOUT)));
            let _ = closed.and_then(|()| stream.read_to_end(&mut Vec::new()));
        }
    }
}

/// The state that the connections of one client share.
pub(crate) struct Lane {
    patch: Patch,
    server: Server,
    /// The port of that client's proxy.
    port: u16,
    /// The database in which a session lock is taken.
    database: String,
    /// The current turn, or `None` between instances.
    turn: Mutex<Option<Arc<Turn>>>,
    /// The server's error for a statement of the patch.
    error: Mutex<Option<String>>,
}

/// One relay for each client, in front of the server whose requests the patch changes.
pub(crate) struct Relays {
    /// The ports that replace [`Servers::ports`].
    pub(crate) ports: Vec<Vec<u16>>,
    lanes: Vec<Arc<Lane>>,
    /// The open ports, which close when this is dropped.
    listeners: Vec<Listening<Option<Arc<Lane>>>>,
}

impl Relays {
    /// Starts the relays. Returns `None` for a patch that changes no request.
    pub(crate) fn start(patch: &Patch, servers: &Servers) -> io::Result<Option<Relays>> {
        let (server, node) = match patch {
            Patch::LateRelease { .. } => (Server::Redis, REDIS_NODE),
            Patch::Transaction { .. } | Patch::SessionLock { .. } | Patch::SideLock { .. } => {
                (servers.database, DATABASE_NODE)
            }
            Patch::Constraint { .. } | Patch::IdempotencyKey => return Ok(None),
        };
        let mut relays = Relays { ports: servers.ports.clone(), lanes: Vec::new(), listeners: Vec::new() };
        for ports in &mut relays.ports {
            let listener = Listening::start(|stream, lane: &Mutex<Option<Arc<Lane>>>| {
                let lane = lock(lane).clone();
                lane.and_then(|lane| relay_session(stream, &lane));
            })?;
            // The job gets the relay's port, and the relay forwards to the proxy's.
            let port = std::mem::replace(&mut ports[node], listener.port);
            let database = servers.database_name().to_owned();
            let lane = Arc::new(Lane {
                patch: patch.clone(),
                server,
                port,
                database,
                turn: Mutex::default(),
                error: Mutex::default(),
            });
            *lock(&listener.state) = Some(Arc::clone(&lane));
            relays.lanes.push(lane);
            relays.listeners.push(listener);
        }
        Ok(Some(relays))
    }

    /// Records that an instance starts on a client.
    pub(crate) fn begin_turn(&self, client: usize) {
        *lock(&self.lanes[client].turn) = Some(Arc::default());
    }

    /// Notifies a client's connections that its instance has ended. Returns `true` once they have sent all
    /// that they owe, so the caller polls it.
    pub(crate) fn end_turn(&self, client: usize) -> bool {
        let mut turn = lock(&self.lanes[client].turn);
        turn.iter().for_each(|turn| turn.is_over.store(true, Ordering::Relaxed));
        turn.take_if(|turn| Arc::strong_count(turn) == 1);
        turn.is_none()
    }

    /// Returns a server's error for a statement of the patch, if there was one. The fix has then not been
    /// applied.
    pub(crate) fn error(&self) -> Option<String> {
        self.lanes.iter().find_map(|lane| lock(&lane.error).clone())
    }
}
