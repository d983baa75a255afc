//! An HTTP endpoint that records the calls of a job, as a payment or mail service would act on them.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use fencepost_scenarios::internal::job::CannedResponse;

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

/// The ends of the names that APIs give to an idempotency key, in lower case and without punctuation.
const KEY_NAMES: [&str; 8] = [
    "idempotencykey",
    "idempotencekey",
    "idempotencytoken",
    "paypalrequestid",
    "repeatabilityrequestid",
    "amznclienttoken",
    "clientrequesttoken",
    "messagededuplicationid",
];

/// Returns the key in a call's headers, in a top-level field of its JSON, or in its form or query.
fn idempotency_key(call: &Parsed) -> Option<String> {
    let headers = call.headers.iter().map(|(name, value)| (name.as_str(), value.clone()));
    let fields = call.body.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    let fields =
        fields.map(|(name, value)| (name.as_str(), value.as_str().map_or(value.to_string(), str::to_owned)));
    let forms =
        [call.start.split_once('?').map(|(_, query)| query), call.body.is_null().then_some(&call.text)];
    let pairs =
        forms.into_iter().flatten().flat_map(|form| form.split('&')).filter_map(|pair| pair.split_once('='));
    let is_key =
        |name: &str| KEY_NAMES.iter().any(|end| name.to_lowercase().replace(['-', '_'], "").ends_with(end));
    let mut all = headers.chain(fields).chain(pairs.map(|(name, value)| (name, value.to_owned())));
    all.find(|(name, value)| is_key(name) && !value.is_empty()).map(|(_, value)| value)
}

pub(crate) fn random_uuid() -> String {
    let random = || u128::from(getrandom::u64().unwrap_or_default());
    // Validators check the bits of version 4.
    uuid((random() & !0xf000 | 0x4000) << 64 | random() >> 2 | 1 << 63)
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
    pub(crate) canned: Vec<CannedResponse>,
    /// Whether each call counts as if it had a key that is derived from its body.
    pub(crate) derives_keys: bool,
}

impl Effects {
    pub(crate) fn forget_calls(&mut self) {
        (self.calls, self.undelivered, self.responses) = Default::default();
    }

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
        let key = derived.or_else(|| idempotency_key(&call)).map(|key| (call.start.clone(), key));
        if let Some((first, response)) = key.as_ref().and_then(|key| self.responses.get(key)) {
            let values = call.text.split(|it: char| !it.is_ascii_alphanumeric());
            self.undelivered
                .extend(values.filter(|it| it.len() >= VALUE_MIN && !first.contains(it)).map(str::to_owned));
            return response.clone();
        }
        let target = format!("{} {}", call.method, call.start);
        match call.method.as_str() {
            "GET" | "HEAD" | "OPTIONS" => return self.respond(&call, "{}"),
            // These are idempotent by definition.
            "PUT" | "DELETE" => self.calls.retain(|it| it.0 != target),
            _ => {}
        }
        self.calls.push((target, call.text.clone()));
        let response = self.respond(&call, r#"{"id": "{{uuid}}"}"#);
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
        let mut effects = Effects::default();
        let mut call = |method: &str, key: Option<&str>| {
            let (method, headers) = (
                method.to_owned(),
                Vec::from_iter(key.map(|key| ("paypal-request-id".to_owned(), key.to_owned()))),
            );
            let response = effects.apply(Parsed { method, headers, start: "/a".into(), ..Parsed::default() });
            (effects.calls.len(), response)
        };
        assert_eq!([call("GET", None).0, call("POST", None).0, call("POST", None).0], [0, 1, 2]);
        assert_eq!([call("PUT", None).0, call("PUT", None).0], [3, 3]);
        let first = call("POST", Some("k"));
        assert_eq!((first.0, call("POST", Some("k"))), (4, first.clone()));
        assert_ne!(call("POST", Some("other")).1, first.1);
    }
}
