//! Detects a client that wants TLS or compression, behind which the proxies would see no request.
//!
//! The audit's servers have no TLS, so such a job fails in a way that its own output may not explain. The
//! gate wraps each connection's decoder in a [`HandshakeWatcher`]. After the search, `attempt` reads the
//! [`Handshakes`] to name the cause, or to try again with `sslmode=disable`.
//!
//! For example, a PostgreSQL driver sends `SSLRequest`, and the server declines. A driver that then logs in
//! has only preferred TLS. One that hangs up requires it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use fencepost_servers::process::lock;
use fencepost_servers::wire::{Decoder, Request, Response, mysql};

use crate::record::exchange::Server;

/// PostgreSQL's `SSLRequest`: a length of 8, and the code 80877103.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
/// The type of PostgreSQL's `Terminate` message.
const TERMINATE: u8 = b'X';
/// The type of the record with which a TLS handshake begins.
const TLS_HANDSHAKE: u8 = 0x16;

/// A feature that a client has demanded. If there are several, the report explains the first in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UnsupportedFeature {
    Compression,
    Tls(Server),
    /// A client of MySQL has left after the greeting, which says that there is no TLS. A check of whether the
    /// port is open does that too, so this counts only if no client logs in.
    Unspoken,
}

impl UnsupportedFeature {
    /// Returns a sentence on the problem, and one on what to do.
    pub(crate) fn explain(self) -> [String; 2] {
        let advice = "Turn TLS off in the job's own settings for the audit.";
        match self {
            UnsupportedFeature::Compression => [
                "The job compresses its connection to MySQL, so the audit cannot read its requests.".to_owned(),
                "Turn the driver's compression off for the audit.".to_owned(),
            ],
            UnsupportedFeature::Tls(server) => [
                format!("The job insists on TLS for its {} connection, but the audit's servers have none.", server.storage().name()),
                advice.to_owned(),
            ],
            UnsupportedFeature::Unspoken => [
                "The job leaves MySQL without logging in, as a client does that insists on TLS. The audit's servers have none.".to_owned(),
                advice.to_owned(),
            ],
        }
    }
}

/// The results of the handshakes of all connections.
#[derive(Default)]
pub(crate) struct Handshakes {
    pub(crate) unsupported: BTreeSet<UnsupportedFeature>,
    /// The number of logins to the database.
    pub(crate) logins: usize,
}

/// A decoder that also watches how its connection begins.
pub(crate) struct HandshakeWatcher {
    pub(crate) decoder: Box<dyn Decoder>,
    pub(crate) server: Server,
    pub(crate) handshakes: Arc<Mutex<Handshakes>>,
    /// The first bytes of the client's previous chunk. It is empty at the start of the connection.
    pub(crate) previous: Vec<u8>,
}

impl HandshakeWatcher {
    /// Records what a chunk from the client shows about the handshake. An empty chunk is the end of the
    /// connection.
    fn inspect(&self, chunk: &[u8]) {
        let Handshakes { unsupported, logins } = &mut *lock(&self.handshakes);
        let demand = match (self.server, &self.previous[..], chunk) {
            // The client has left without sending anything.
            (Server::Mysql, [], []) => (*logins == 0).then_some(UnsupportedFeature::Unspoken),
            // MySQL's first packet has a header of four bytes, followed by the client's capability flags.
            (Server::Mysql, [], [_, _, _, _, login @ ..]) => {
                *logins += 1;
                unsupported.remove(&UnsupportedFeature::Unspoken);
                let has = |flag| {
                    login.first_chunk().is_some_and(|flags| u64::from(u32::from_le_bytes(*flags)) & flag != 0)
                };
                has(mysql::TLS)
                    .then_some(UnsupportedFeature::Tls(Server::Mysql))
                    .or(has(mysql::COMPRESSION).then_some(UnsupportedFeature::Compression))
            }
            // The server has declined TLS, and the client leaves or starts TLS regardless.
            (Server::Postgres, previous, [] | [TERMINATE | TLS_HANDSHAKE, ..]) if previous == SSL_REQUEST => {
                Some(UnsupportedFeature::Tls(Server::Postgres))
            }
            // A plain start-up message has a length and then protocol version 3. It withdraws an earlier
            // demand, because a driver that only prefers TLS can hang up and connect again without it.
            (Server::Postgres, previous, [_, _, _, _, 0, 3, ..])
                if previous.is_empty() || previous == SSL_REQUEST =>
            {
                *logins += 1;
                unsupported.remove(&UnsupportedFeature::Tls(Server::Postgres));
                None
            }
            // The client begins with TLS, as for a `rediss://` URL. Every TLS record has the major version 3.
            (server, [], [TLS_HANDSHAKE, 3, ..]) => Some(UnsupportedFeature::Tls(server)),
            _ => None,
        };
        unsupported.extend(demand);
    }
}

impl Decoder for HandshakeWatcher {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        self.inspect(chunk);
        self.previous = chunk.iter().take(SSL_REQUEST.len()).copied().collect();
        self.decoder.requests(chunk)
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        self.decoder.responses(chunk)
    }

    fn has_partial_request(&self) -> bool {
        self.decoder.has_partial_request()
    }

    fn omitted_responses(&mut self, last_id: u64) -> Vec<Response> {
        self.decoder.omitted_responses(last_id)
    }
}
