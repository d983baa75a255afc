//! Decodes one client's connection for a tap.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use super::{Peer, Route, Shared, Source};
use crate::process::lock;
use crate::tap::{Interference, Observer};
use crate::wire::Decoder;

pub(super) struct Tapped {
    pub(super) tap: Arc<dyn Observer>,
    decoder: Mutex<Box<dyn Decoder>>,
    client: usize,
    node: usize,
    session: u16,
    /// Whether the server has closed the connection.
    is_disconnected: AtomicBool,
}

impl Tapped {
    /// Returns `None` unless a tap covers the route's client and node.
    pub(super) fn new(route: &Route, shared: &Shared, session: u16) -> Option<Self> {
        let Source::Known(peer @ Peer::Client(client)) = route.source else { return None };
        let tap = lock(&shared.state).taps.get(&peer)?.clone();
        let (decoder, is_disconnected) = (Mutex::new(tap.decoder(route.node)?), AtomicBool::new(false));
        Some(Self { decoder, tap, client, node: route.node, session, is_disconnected })
    }

    /// Returns the exchange whose requests end in `chunk`, and its fault. An empty chunk ends the stream.
    pub(super) fn requests(&self, chunk: &[u8]) -> Option<(usize, Option<Interference>)> {
        if chunk.is_empty() {
            self.tap.hang_up((self.node, self.session));
        }
        let requests = lock(&self.decoder).requests(chunk);
        let exchange =
            (!requests.is_empty()).then(|| self.tap.arrive((self.client, self.node, self.session), requests));
        // No response will come, so the exchange must not keep other requests from their turn.
        if self.is_disconnected.load(Ordering::SeqCst) {
            self.disconnect();
        }
        exchange
    }

    /// Returns the faults of the exchanges that `chunk` completes.
    pub(super) fn responses(&self, chunk: &[u8]) -> Vec<Interference> {
        let responses = lock(&self.decoder).responses(chunk);
        responses
            .into_iter()
            .filter_map(|response| self.tap.respond((self.node, self.session), response))
            .collect()
    }

    pub(super) fn disconnect(&self) {
        self.is_disconnected.store(true, Ordering::SeqCst);
        self.tap.disconnect((self.node, self.session));
    }
}
