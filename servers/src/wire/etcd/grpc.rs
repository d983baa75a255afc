//! Pairs the requests and responses of one gRPC connection to etcd, which uses HTTP/2 without TLS (RFC 9113).

use std::collections::{HashMap, VecDeque};
use std::mem;

use super::message::Message;
use super::method::{Method, failure};
use crate::wire::{Decoder, Request, Response};

/// The bytes with which a client opens the connection.
pub(super) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// The types of frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const CONTINUATION: u8 = 9;

// The flags of a frame.
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;

/// The bytes of a frame's length, type, flags and stream.
const FRAME_HEADER_LENGTH: usize = 9;
/// The bytes of the stream dependency and weight in a `HEADERS` frame with the flag [`PRIORITY`].
const PRIORITY_LENGTH: usize = 5;
/// The bytes of a gRPC message's compression flag and length.
const MESSAGE_HEADER_LENGTH: usize = 5;

/// A connection after its preface.
#[derive(Default)]
pub(super) struct Connection {
    /// Whether a frame could not be decoded. Nothing after it is decoded, because header compression depends on every
    /// earlier frame.
    is_broken: bool,
    sent: Direction,
    received: Direction,
    streams: HashMap<u32, Stream>,
    last_id: u64,
    /// The responses that stand for cancelled requests, to which the server sends nothing.
    cancelled: Vec<Response>,
}

/// One call. A streaming call, such as `LeaseKeepAlive`, carries several requests.
struct Stream {
    method: Method,
    /// The requests that await a response, oldest first.
    pending: VecDeque<u64>,
}

impl Connection {
    /// Forgets a stream, and returns a failure for each of its requests that has no response.
    fn close(&mut self, stream: u32, reason: &str) -> Vec<Response> {
        let pending = self.streams.remove(&stream).map(|stream| stream.pending).unwrap_or_default();
        pending.into_iter().map(|id| failure(id, reason)).collect()
    }
}

impl Decoder for Connection {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let (mut events, mut requests) = (Vec::new(), Vec::new());
        self.is_broken = self.is_broken || self.sent.decode(chunk, &mut events).is_none();
        for (number, event) in events {
            match (event, self.streams.get_mut(&number)) {
                (Event::Headers(headers), None) => {
                    let method = Method::at(headers.get(":path").map_or("", String::as_str));
                    self.streams.insert(number, Stream { method, pending: VecDeque::new() });
                }
                (Event::Message(message), Some(stream)) => {
                    self.last_id += 1;
                    stream.pending.push_back(self.last_id);
                    requests.push(stream.method.request(self.last_id, Message::Bytes(&message)));
                }
                (Event::Reset, _) => {
                    let responses = self.close(number, "cancelled by the client");
                    self.cancelled.extend(responses);
                }
                _ => {}
            }
        }
        requests
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let (mut events, mut responses) = (Vec::new(), mem::take(&mut self.cancelled));
        self.is_broken = self.is_broken || self.received.decode(chunk, &mut events).is_none();
        for (number, event) in events {
            match (event, self.streams.get_mut(&number)) {
                (Event::Message(message), Some(Stream { method, pending })) => {
                    responses
                        .extend(pending.pop_front().map(|id| method.response(id, Message::Bytes(&message))));
                }
                // The trailers end a call.
                (Event::Headers(headers), _) if headers.contains_key("grpc-status") => {
                    let reason = headers.get("grpc-message").filter(|text| !text.is_empty());
                    responses.extend(self.close(number, reason.map_or("the stream ended", String::as_str)));
                }
                (Event::Reset, _) => responses.extend(self.close(number, "cancelled by the server")),
                _ => {}
            }
        }
        responses
    }
}

enum Event {
    Headers(HashMap<String, String>),
    /// A gRPC message. Decompression is not implemented, so a compressed one is empty.
    Message(Vec<u8>),
    Reset,
}

/// The frames that one side sends.
#[derive(Default)]
struct Direction {
    frames: Vec<u8>,
    /// Its table has no size limit: the two sides agree on one, and an observer need not enforce it.
    hpack: loona_hpack::Decoder<'static>,
    header_block: Vec<u8>,
    /// The incomplete message of each stream.
    data: HashMap<u32, Vec<u8>>,
}

impl Direction {
    /// Appends the events that end in this chunk, with their streams. Returns `None` for a malformed frame.
    fn decode(&mut self, chunk: &[u8], events: &mut Vec<(u32, Event)>) -> Option<()> {
        self.frames.extend(chunk);
        while let Some(&[l0, l1, l2, kind, flags, s0, s1, s2, s3]) = self.frames.first_chunk() {
            let end = FRAME_HEADER_LENGTH + u32::from_be_bytes([0, l0, l1, l2]) as usize;
            if self.frames.len() < end {
                break;
            }
            let payload: Vec<_> = self.frames.drain(..end).skip(FRAME_HEADER_LENGTH).collect();
            // The first bit is reserved.
            let stream = u32::from_be_bytes([s0 & 0x7f, s1, s2, s3]);
            match kind {
                DATA => {
                    let data = self.data.entry(stream).or_default();
                    data.extend(without_padding(&payload, flags)?);
                    while let Some(message) = take_message(data) {
                        events.push((stream, Event::Message(message)));
                    }
                }
                HEADERS => {
                    let priority = if flags & PRIORITY == 0 { 0 } else { PRIORITY_LENGTH };
                    self.header_block = without_padding(&payload, flags)?.get(priority..)?.to_vec();
                }
                CONTINUATION => self.header_block.extend(payload),
                RST_STREAM => events.push((stream, Event::Reset)),
                _ => {}
            }
            if matches!(kind, HEADERS | CONTINUATION) && flags & END_HEADERS != 0 {
                events.push((stream, Event::Headers(self.headers()?)));
            }
            if kind == RST_STREAM || matches!(kind, DATA | HEADERS) && flags & END_STREAM != 0 {
                self.data.remove(&stream);
            }
        }
        Some(())
    }

    fn headers(&mut self) -> Option<HashMap<String, String>> {
        let fields = self.hpack.decode(&mem::take(&mut self.header_block)).ok()?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Some(fields.iter().map(|(name, value)| (text(name), text(value))).collect())
    }
}

fn without_padding(payload: &[u8], flags: u8) -> Option<&[u8]> {
    if flags & PADDED == 0 {
        return Some(payload);
    }
    let (&padding, rest) = payload.split_first()?;
    rest.get(..rest.len().checked_sub(padding.into())?)
}

/// Removes the first gRPC message from a stream's data if it is complete.
fn take_message(data: &mut Vec<u8>) -> Option<Vec<u8>> {
    let &[compression, length @ ..] = data.first_chunk::<MESSAGE_HEADER_LENGTH>()?;
    let end = MESSAGE_HEADER_LENGTH + u32::from_be_bytes(length) as usize;
    let message = data
        .get(MESSAGE_HEADER_LENGTH..end)
        .map(|body| if compression == 0 { body.to_vec() } else { Vec::new() })?;
    data.drain(..end);
    Some(message)
}
