//! An HTTP endpoint that records the calls of a job, as a payment or mail service would act on them.
//!
//! Each variable of `--http` points to one. `Servers::read` adds its [`Effects`] to the state of a run, so a
//! call that is made twice counts as damage. Like a real API, the endpoint ignores a call that is safe to
//! repeat:
//!
//! ```text
//! POST /charges, twice                            two effects
//! POST /charges with one Idempotency-Key, twice   one effect, and both get the same response
//! PUT /orders/7, twice                            one effect: the last
//! GET /orders/7                                   no effect
//! ```
//!
//! Many APIs refuse a key that comes again with another body, and others ignore the new body. The endpoint does
//! the latter, because a refusal could hide a race, and records the call in [`Effects::reused_keys`].
//!
//! This file also has [`Calls`], the gate's decoder for HTTP, and [`Listening`], a small TCP server.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use fencepost_servers::process::{background, lock};
use fencepost_servers::proxy::connect;
use fencepost_servers::wire::http::{Parsed, Parser};
use fencepost_servers::wire::{Access, Answer, Decoder, Request, Response, Role, Summary, uuid};
use serde_json::Value;

use crate::settings::CannedResponse;

/// A TCP server on loopback whose connections share a state. Dropping it closes its port.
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
        // This wakes the thread in `accept`. That thread cannot close the port until the lock is released, so
        // the connection cannot reach another program.
        let _ = connect(self.port);
    }
}

/// The ends of the names that APIs give to an idempotency key, in lower case and without punctuation.
const STRICT_KEY_NAMES: [&str; 5] =
    ["idempotencykey", "idempotencekey", "idempotencytoken", "amznclienttoken", "clientrequesttoken"];
/// The same for APIs that need not refuse a key which comes again with another body.
const LENIENT_KEY_NAMES: [&str; 3] = ["paypalrequestid", "repeatabilityrequestid", "messagededuplicationid"];

/// Returns a call's idempotency key, under any usual name.
fn idempotency_key(call: &Parsed) -> Option<String> {
    key_named(call, &[&STRICT_KEY_NAMES[..], &LENIENT_KEY_NAMES].concat())
}

/// Returns the idempotency key in a call's headers, in a top-level field of its JSON, or in its query or
/// form. A nested field does not count, because it is only data to the API, as in `metadata`.
fn key_named(call: &Parsed, names: &[&str]) -> Option<String> {
    let headers = call.headers.iter().map(|(name, value)| (name.as_str(), value.clone()));
    let fields = call.body.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    let fields =
        fields.map(|(name, value)| (name.as_str(), value.as_str().map_or(value.to_string(), str::to_owned)));
    let query = call.start.split_once('?').map(|(_, query)| query);
    // A body that is not JSON may be a form.
    let form = call.body.is_null().then_some(call.text.as_str());
    let pairs = [query, form]
        .into_iter()
        .flatten()
        .flat_map(|encoded| encoded.split('&'))
        .filter_map(|pair| pair.split_once('='));
    let is_key =
        |name: &str| names.iter().any(|end| name.to_lowercase().replace(['-', '_'], "").ends_with(end));
    let mut all = headers.chain(fields).chain(pairs.map(|(name, value)| (name, value.to_owned())));
    all.find(|(name, value)| is_key(name) && !value.is_empty()).map(|(_, value)| value)
}

/// Returns what a call's body says, without the order of its fields or the random boundary between its parts.
fn parameters(call: &Parsed) -> Value {
    let boundary = call.header("content-type").and_then(|kind| kind.split_once("boundary="));
    let mut parts: Vec<&str> = match boundary {
        _ if !call.body.is_null() => return call.body.clone(),
        Some((_, boundary)) => call.text.split(boundary.trim_matches('"')).collect(),
        None => call.text.split('&').collect(),
    };
    parts.sort_unstable();
    parts.into()
}

/// Returns a random UUID of version 4.
pub(crate) fn random_uuid() -> String {
    let random = || u128::from(getrandom::u64().unwrap_or_default());
    // Validators check the version, which is 4 in the high half, and the variant, binary 10 in the low half.
    uuid((random() & !0xf000 | 0x4000) << 64 | random() >> 2 | 1 << 63)
}

/// A call that has taken effect.
pub(crate) struct Call {
    /// The method and the path, as in `POST /charges`.
    pub(crate) target: String,
    pub(crate) body: String,
}

/// An idempotency key, which holds only for one path.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ScopedKey {
    path: String,
    key: String,
}

/// The first call with an idempotency key.
struct FirstUse {
    parameters: Value,
    /// Its response, which each repetition gets too.
    response: String,
}

/// The effects of the calls so far.
#[derive(Default)]
pub(crate) struct Effects {
    pub(crate) calls: Vec<Call>,
    first_uses: BTreeMap<ScopedKey, FirstUse>,
    /// The method and the path of each call that a strict API would have refused, because its idempotency key
    /// had been used with another body.
    pub(crate) reused_keys: BTreeSet<String>,
    /// The bodies of `--http-response`.
    pub(crate) canned: Vec<CannedResponse>,
    /// Whether each `POST` and `PATCH` counts as if its body were its idempotency key. This tests such a fix.
    pub(crate) derives_keys: bool,
}

impl Effects {
    pub(crate) fn forget_calls(&mut self) {
        (self.calls, self.first_uses, self.reused_keys) = Default::default();
    }

    /// Returns the canned body with the longest path that matches a call, or else the `default`.
    fn respond(&self, call: &Parsed, default: &str) -> String {
        let canned = self.canned.iter().filter(|response| response.applies_to(&call.method, &call.start));
        let body = canned
            .max_by_key(|response| response.target.as_ref().map(|(_, path)| path.len()))
            .map_or(default, |response| &response.body);
        body.replace("{{uuid}}", &random_uuid())
    }

    /// Applies a call, and returns the body of its response.
    fn apply(&mut self, call: Parsed) -> String {
        let derived = (self.derives_keys && matches!(call.method.as_str(), "POST" | "PATCH"))
            .then(|| call.text.clone());
        let key =
            derived.or_else(|| idempotency_key(&call)).map(|key| ScopedKey { path: call.start.clone(), key });
        let target = format!("{} {}", call.method, call.start);
        if let Some(first) = key.as_ref().and_then(|key| self.first_uses.get(key)) {
            let is_strict = call.method != "GET" && key_named(&call, &STRICT_KEY_NAMES).is_some();
            if is_strict && first.parameters != parameters(&call) {
                self.reused_keys.insert(target);
            }
            return first.response.clone();
        }

        match call.method.as_str() {
            "GET" | "HEAD" | "OPTIONS" => return self.respond(&call, "{}"),
            // These are idempotent by definition, so only the last one for a path counts.
            "PUT" | "DELETE" => self.calls.retain(|earlier| earlier.target != target),
            _ => {}
        }
        self.calls.push(Call { target, body: call.text.clone() });
        let response = self.respond(&call, r#"{"id": "{{uuid}}"}"#);
        if let Some(key) = key {
            self.first_uses
                .insert(key, FirstUse { parameters: parameters(&call), response: response.clone() });
        }
        response
    }
}

/// Responds with 200 to each call on a connection, until it closes or sends something other than HTTP.
pub(crate) fn serve(mut stream: TcpStream, effects: &Mutex<Effects>) {
    let (mut parser, mut chunk, mut calls) = (Parser::default(), [0; 4096], Vec::new());
    while let Some(length) = stream.read(&mut chunk).ok().filter(|length| *length > 0) {
        if parser.parse(&chunk[..length], &mut calls).is_none() {
            return;
        }
        for call in calls.drain(..) {
            let has_body = call.method != "HEAD";
            // PHP's streams read to the end of the connection, whatever the length.
            let is_last = call.header("connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
            let body = Some(lock(effects).apply(call)).filter(|_| has_body).unwrap_or_default();
            let head = format!(
                "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}",
                body.len()
            );
            let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes());
            if is_last {
                return;
            }
        }
        if parser.take_expectation() {
            let _ = stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n");
        }
    }
}

/// The decoder that pairs the calls on one connection with their responses.
#[derive(Default)]
pub(crate) struct Calls {
    sent: Parser,
    received: Parser,
    last_id: u64,
    /// The IDs of the calls without a response. HTTP/1.1 responds in the order of the calls.
    pending: VecDeque<u64>,
}

impl Decoder for Calls {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut calls = Vec::new();
        let _ = self.sent.parse(chunk, &mut calls);
        let request = |call: Parsed| {
            self.last_id += 1;
            self.pending.push_back(self.last_id);
            let key =
                idempotency_key(&call).map(|key| format!(" (Idempotency-Key: {key})")).unwrap_or_default();
            let signature = format!("{} {}", call.method, call.start);
            let text = format!("{signature} {}{key}", call.text).trim_end().to_owned();
            Request {
                id: self.last_id,
                text,
                signature,
                role: Role::Immediate,
                access: Access::Other,
                keys: Vec::new(),
                statements: Vec::new(),
            }
        };
        calls.into_iter().map(request).collect()
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        let _ = self.received.parse(chunk, &mut responses);
        // The endpoint accepts every call.
        let summary = Summary { answer: Answer::Yes, is_row_count: true, is_in_transaction: false };
        let response = |parsed: Parsed| {
            Some(Response {
                returned: None,
                id: self.pending.pop_front()?,
                text: parsed.start,
                is_preliminary: false,
                summary,
            })
        };
        responses.into_iter().filter_map(response).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_can_be_a_field_but_a_tracing_id_is_none() {
        for (text, key) in [
            (r#"{"idempotencyKey": "a"}"#, Some("a")),
            ("n=1&idempotency_key=b", Some("b")),
            (r#"{"idempotency_key": null, "request_id": "c", "metadata": {"idempotency_key": "d"}}"#, None),
        ] {
            let call = Parsed {
                body: serde_json::from_str(text).unwrap_or_default(),
                text: text.to_owned(),
                ..Parsed::default()
            };
            assert_eq!(idempotency_key(&call).as_deref(), key);
        }
    }

    #[test]
    fn the_most_specific_canned_response_is_sent() {
        let canned =
            ["GET /orders/*/state 1", "{\"ok\": true}", "GET /orders/* 2"].map(|text| text.parse().unwrap());
        let mut effects = Effects { canned: canned.to_vec(), ..Effects::default() };
        let get = |path: &str| {
            effects.apply(Parsed { method: "GET".into(), start: path.into(), ..Parsed::default() })
        };
        assert_eq!(["/orders/7/state?a=b", "/orders/7", "/"].map(get), ["1", "2", "{\"ok\": true}"]);
    }

    #[test]
    fn a_call_counts_again_unless_it_is_idempotent() {
        #[derive(Clone, Debug, PartialEq)]
        struct AfterCall {
            effects: usize,
            response: String,
        }

        let mut effects = Effects::default();
        let mut call = |method: &str, key: Option<&str>| {
            let method = method.to_owned();
            let headers =
                key.map(|key| ("paypal-request-id".to_owned(), key.to_owned())).into_iter().collect();
            let response = effects.apply(Parsed { method, headers, start: "/a".into(), ..Parsed::default() });
            AfterCall { effects: effects.calls.len(), response }
        };
        assert_eq!(
            [call("GET", None).effects, call("POST", None).effects, call("POST", None).effects],
            [0, 1, 2]
        );
        assert_eq!([call("PUT", None).effects, call("PUT", None).effects], [3, 3]);
        let first = call("POST", Some("k"));
        assert_eq!((first.effects, call("POST", Some("k"))), (4, first.clone()));
        assert_ne!(call("POST", Some("other")).response, first.response);
    }

    #[test]
    fn a_key_that_comes_again_with_another_body_is_recorded() {
        let is_reused = |name: &str, bodies: [(&str, &str); 2]| {
            let mut effects = Effects::default();
            for (kind, text) in bodies {
                effects.apply(Parsed {
                    method: "POST".into(),
                    start: "/charges".into(),
                    body: serde_json::from_str(text).unwrap_or_default(),
                    text: text.into(),
                    headers: vec![(name.into(), "k".into()), ("content-type".into(), kind.into())],
                });
            }
            assert_eq!(effects.calls.len(), 1);
            effects.reused_keys.contains("POST /charges")
        };
        for (bodies, expected) in [
            ([("", r#"{"amount": 100}"#), ("", r#"{"amount": 250}"#)], true),
            ([("", "amount=100"), ("", "amount=250")], true),
            ([("", r#"{"a": 1, "b": 2}"#), ("", r#"{"b":2,"a":1}"#)], false),
            ([("", "a=1&b=2"), ("", "b=2&a=1")], false),
            (
                [
                    ("multipart/mixed; boundary=x1", "--x1 a --x1--"),
                    ("multipart/mixed; boundary=y2", "--y2 a --y2--"),
                ],
                false,
            ),
        ] {
            assert_eq!(is_reused("idempotency-key", bodies), expected, "{bodies:?}");
            assert!(!is_reused("paypal-request-id", bodies));
        }
    }

    #[test]
    fn a_client_that_expects_continue_gets_it_and_then_sends_a_large_body() {
        let endpoint = Listening::start(serve).unwrap();
        let body = format!("{{\"lines\": [{}0]}}", "1234567,".repeat(1 << 18));
        let mut stream = connect(endpoint.port).unwrap();
        // Parsing the body again after each chunk takes far longer.
        stream.set_read_timeout(Some(std::time::Duration::from_secs(20))).unwrap();
        let headers = format!("Expect: 100-continue\r\nConnection: close\r\nContent-Length: {}", body.len());
        write!(stream, "POST /bulk HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
        let (mut interim, mut response) = ([0; 25], String::new());
        stream.read_exact(&mut interim).unwrap();
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        stream.write_all(body.as_bytes()).unwrap();
        stream.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.1 200") && lock(&endpoint.state).calls[0].body == body);
    }
}
