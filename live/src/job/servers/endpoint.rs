//! An HTTP endpoint that records the calls of a job, as a payment or mail service would act on them.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use crate::process::{background, lock};
use crate::proxy::connect;
use crate::wire::http::{Parsed, Parser};
use crate::wire::{Access, Answer, Decoder, Request, Response, Role, Summary, uuid};

/// The length of the shortest one-time code. A shorter value also occurs in the data by chance.
const VALUE_MIN: usize = 4;

/// A server on loopback. Dropping it closes its port.
pub(crate) struct Listening<T> {
    pub(crate) port: u16,
    pub(crate) state: Arc<Mutex<T>>,
    is_closed: Arc<Mutex<bool>>,
}

impl<T: Default + Send + 'static> Listening<T> {
    /// Calls `serve` on a new thread for each connection.
    pub(crate) fn start(serve: fn(TcpStream, &Mutex<T>)) -> io::Result<Self> {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let server =
            Listening { port: socket.local_addr()?.port(), state: Arc::default(), is_closed: Arc::default() };
        let (state, is_closed) = (Arc::clone(&server.state), Arc::clone(&server.is_closed));
        background(move || {
            for stream in socket.incoming().take_while(|_| !*lock(&is_closed)).flatten() {
                let state = Arc::clone(&state);
                let _ = background(move || serve(stream, &state));
            }
        })?;
        Ok(server)
    }
}

impl<T> Drop for Listening<T> {
    fn drop(&mut self) {
        let mut is_closed = lock(&self.is_closed);
        *is_closed = true;
        // Wakes the thread in `accept`. It keeps its port until the lock is released.
        let _ = connect(self.port);
    }
}

/// The effects of the calls so far.
#[derive(Default)]
pub(crate) struct Effects {
    /// The method and path of each call that took effect, and its body.
    pub(crate) calls: Vec<(String, String)>,
    /// The values in repeated calls that the first call with their key lacked.
    pub(crate) undelivered: Vec<String>,
    /// The body of the first call with each path and idempotency key, and the response to it.
    responses: BTreeMap<(String, String), (String, String)>,
}

impl Effects {
    /// Applies a call, and returns the body of its response.
    fn apply(&mut self, call: Parsed) -> String {
        let key = call.idempotency_key.map(|key| (call.start.clone(), key));
        if let Some((first, response)) = key.as_ref().and_then(|key| self.responses.get(key)) {
            let values = call.text.split(|it: char| !it.is_ascii_alphanumeric());
            self.undelivered
                .extend(values.filter(|it| it.len() >= VALUE_MIN && !first.contains(it)).map(str::to_owned));
            return response.clone();
        }
        let target = format!("{} {}", call.method, call.start);
        match call.method.as_str() {
            "GET" | "HEAD" | "OPTIONS" => return "{}".to_owned(),
            // These are idempotent by definition.
            "PUT" | "DELETE" => self.calls.retain(|it| it.0 != target),
            _ => {}
        }
        self.calls.push((target, call.text.clone()));
        let random = || u128::from(getrandom::u64().unwrap_or_default());
        let response = format!("{{\"id\": \"{}\"}}", uuid(random() << 64 | random()));
        self.responses.extend(key.map(|key| (key, (call.text, response.clone()))));
        response
    }
}

pub(crate) fn serve(mut stream: TcpStream, effects: &Mutex<Effects>) {
    let (mut parser, mut chunk, mut calls) = (Parser::default(), [0; 4096], Vec::new());
    while let Some(length) = stream.read(&mut chunk).ok().filter(|length| *length > 0) {
        if parser.parse(&chunk[..length], &mut calls).is_none() {
            return;
        }
        for call in calls.drain(..) {
            let has_body = call.method != "HEAD";
            let body = Some(lock(effects).apply(call)).filter(|_| has_body).unwrap_or_default();
            let head = format!(
                "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}",
                body.len()
            );
            let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes());
        }
    }
}

/// Pairs the calls on one connection with their responses.
#[derive(Default)]
pub(crate) struct Calls {
    sent: Parser,
    received: Parser,
    last_id: u64,
    pending: VecDeque<u64>,
}

impl Decoder for Calls {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut calls = Vec::new();
        let _ = self.sent.parse(chunk, &mut calls);
        let request = |call: Parsed| {
            self.last_id += 1;
            self.pending.push_back(self.last_id);
            let key = call.idempotency_key.map(|it| format!(" (Idempotency-Key: {it})")).unwrap_or_default();
            let signature = format!("{} {}", call.method, call.start);
            let text = format!("{signature} {}{key}", call.text).trim_end().to_owned();
            Request {
                id: self.last_id,
                text,
                signature,
                role: Role::Immediate,
                access: Access::Other,
                keys: Vec::new(),
            }
        };
        calls.into_iter().map(request).collect()
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        let _ = self.received.parse(chunk, &mut responses);
        // The endpoint accepts every call.
        let summary = Summary { answer: Answer::Yes, is_row_count: true, is_in_transaction: false };
        let response = |it: Parsed| {
            Some(Response { id: self.pending.pop_front()?, text: it.start, is_preliminary: false, summary })
        };
        responses.into_iter().filter_map(response).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_counts_again_unless_it_is_idempotent() {
        let mut effects = Effects::default();
        let mut call = |method: &str, key: Option<&str>| {
            let (method, idempotency_key) = (method.to_owned(), key.map(str::to_owned));
            let response =
                effects.apply(Parsed { method, idempotency_key, start: "/a".into(), ..Parsed::default() });
            (effects.calls.len(), response)
        };
        assert_eq!([call("GET", None).0, call("POST", None).0, call("POST", None).0], [0, 1, 2]);
        assert_eq!([call("PUT", None).0, call("PUT", None).0], [3, 3]);
        let first = call("POST", Some("k"));
        assert_eq!((first.0, call("POST", Some("k"))), (4, first.clone()));
        assert_ne!(call("POST", Some("other")).1, first.1);
    }
}
