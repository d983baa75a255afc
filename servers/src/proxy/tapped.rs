//! Decodes one client's connection for a tap.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use super::{Peer, Route, Shared, Source};
use crate::process::lock;
use crate::tap::{Interference, Observer};
use crate::wire::{Decoder, Request, Response, Role};

/// The time for a server to run a request to which it sends no response.
const SILENT_REQUEST: Duration = Duration::from_millis(5);

/// A part of a chunk, and the requests that end in it.
pub(super) struct Part {
    pub(super) bytes: Vec<u8>,
    pub(super) requests: Vec<Request>,
}

/// An exchange that has reached the proxy.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    /// The index that the tap has given it.
    pub(super) index: usize,
    pub(super) fault: Option<Interference>,
    /// The `id` of its last request.
    last_id: u64,
}

/// A connection's decoder, and its identity at the tap.
pub(super) struct Tapped {
    pub(super) tap: Arc<dyn Observer>,
    decoder: Mutex<Box<dyn Decoder>>,
    client: usize,
    node: usize,
    /// The peer port that the node sees.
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

    /// Decodes a chunk from the client, which is empty at the end of the stream. Returns at least one part.
    pub(super) fn requests(&self, chunk: &[u8]) -> Vec<Part> {
        if chunk.is_empty() {
            self.tap.hang_up((self.node, self.session));
        }
        let mut decoder = lock(&self.decoder);
        let (mut requests, mut rest, mut parts) = (decoder.requests(chunk), chunk, Vec::new());
        let is_significant = |request: &Request| request.role != Role::Chatter;
        let boundaries = if self.tap.splits_pipelines() { decoder.boundaries() } else { &[] };
        for &(id, following) in boundaries {
            let count = requests.partition_point(|request| request.id <= id);
            // A pipeline is split only between two requests that can concern a lock.
            if is_significant(&requests[count - 1]) && requests[count..].iter().any(is_significant) {
                let bytes;
                (bytes, rest) = rest.split_at(rest.len() - following);
                parts.push(Part { bytes: bytes.to_vec(), requests: requests.drain(..count).collect() });
            }
        }
        parts.push(Part { bytes: rest.to_vec(), requests });
        parts
    }

    pub(super) fn has_partial_request(&self) -> bool {
        lock(&self.decoder).has_partial_request()
    }

    /// Shows requests to the tap. Returns `None` if there are none.
    pub(super) fn arrive(&self, requests: Vec<Request>) -> Option<Arrival> {
        let last_id = requests.last()?.id;
        let (index, fault) = self.tap.arrive((self.client, self.node, self.session), requests);
        // No response will come, so the exchange must not keep other requests from their turn.
        if self.is_disconnected.load(Ordering::SeqCst) {
            self.disconnect();
        }
        Some(Arrival { index, fault, last_id })
    }

    /// Shows a chunk from the server to the tap. Returns `false` if the connection is to be lost.
    pub(super) fn responses(&self, chunk: &[u8]) -> bool {
        let responses = lock(&self.decoder).responses(chunk);
        self.respond(responses)
    }

    /// Ends the forwarded requests that get no response. Returns `false` if the connection is to be lost.
    pub(super) fn end_unanswered(&self, arrival: Arrival) -> bool {
        let responses = lock(&self.decoder).omitted_responses(arrival.last_id);
        if !responses.is_empty() {
            thread::sleep(SILENT_REQUEST);
        }
        self.respond(responses)
    }

    /// Shows every response to the tap. Returns `false` if the connection is to be lost because of any of them.
    fn respond(&self, responses: Vec<Response>) -> bool {
        let mut is_lost = false;
        for response in responses {
            is_lost |=
                self.tap.respond((self.node, self.session), response) == Some(Interference::LoseResponse);
        }
        !is_lost
    }

    pub(super) fn disconnect(&self) {
        self.is_disconnected.store(true, Ordering::SeqCst);
        self.tap.disconnect((self.node, self.session));
    }
}
