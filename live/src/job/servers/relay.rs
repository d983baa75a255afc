//! Applies a patch to a job's requests before they reach the proxies.
//!
//! The gate therefore sees what a job with changed code would send, and the same search and judge audit it.

mod session;

use std::io::{self, Read};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use self::session::relay_session;
use super::Servers;
use super::endpoint::Listening;
use crate::job::record::exchange::Server;
use crate::job::record::patch::Patch;
use crate::process::lock;

/// One instance's use of a client. A connection keeps a reference for as long as it owes a commit or a release.
#[derive(Default)]
pub(crate) struct Turn {
    is_over: AtomicBool,
    /// The connection that holds the lock of [`Patch::SessionLock`].
    lock_session: Mutex<Option<TcpStream>>,
}

impl Drop for Turn {
    /// Waits for the server to end the session, so that the next instance finds the lock free.
    fn drop(&mut self) {
        if let Some(mut stream) = lock(&self.lock_session).take() {
            let closed = stream
                .shutdown(Shutdown::Write)
                .and_then(|()| stream.set_read_timeout(Some(Duration::from_secs(1))));
            let _ = closed.and_then(|()| stream.read_to_end(&mut Vec::new()));
        }
    }
}

/// What the connections of one client share.
pub(crate) struct Lane {
    patch: Patch,
    server: Server,
    /// The port of that client's proxy.
    port: u16,
    database: String,
    turn: Mutex<Option<Arc<Turn>>>,
    /// The server's error for a statement of the patch.
    error: Mutex<Option<String>>,
}

pub(crate) struct Relays {
    /// The ports that replace [`Servers::ports`].
    pub(crate) ports: Vec<Vec<u16>>,
    lanes: Vec<Arc<Lane>>,
    listeners: Vec<Listening<Option<Arc<Lane>>>>,
}

impl Relays {
    /// Returns `None` for a patch that changes no request.
    pub(crate) fn start(patch: &Patch, servers: &Servers) -> io::Result<Option<Relays>> {
        let (server, node) = match patch {
            Patch::LateRelease { .. } => (Server::Redis, 0),
            Patch::Transaction { .. } | Patch::SessionLock { .. } => (servers.database, 1),
            Patch::Constraint { .. } | Patch::IdempotencyKey => return Ok(None),
        };
        let mut relays = Relays { ports: servers.ports.clone(), lanes: Vec::new(), listeners: Vec::new() };
        for ports in &mut relays.ports {
            let listener = Listening::start(|stream, lane: &Mutex<Option<Arc<Lane>>>| {
                let lane = lock(lane).clone();
                lane.and_then(|lane| relay_session(stream, &lane));
            })?;
            let (port, database) =
                (std::mem::replace(&mut ports[node], listener.port), servers.database_name().to_owned());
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

    pub(crate) fn begin_turn(&self, client: usize) {
        *lock(&self.lanes[client].turn) = Some(Arc::default());
    }

    /// Tells a client's connections that its instance has ended. Returns `true` once they have sent all that they owe.
    pub(crate) fn end_turn(&self, client: usize) -> bool {
        let mut turn = lock(&self.lanes[client].turn);
        turn.iter().for_each(|turn| turn.is_over.store(true, Ordering::Relaxed));
        turn.take_if(|turn| Arc::strong_count(turn) == 1);
        turn.is_none()
    }

    pub(crate) fn error(&self) -> Option<String> {
        self.lanes.iter().find_map(|lane| lock(&lane.error).clone())
    }
}
