//! Pairs the requests and responses of one connection to etcd's JSON gateway, which uses HTTP/1.1.

use std::collections::VecDeque;

use super::message::Message;
use super::method::{Method, failure};
use crate::wire::http::{Parsed, Parser};
use crate::wire::{Decoder, Request, Response};

pub(super) struct Connection {
    is_broken: bool,
    sent: Parser,
    received: Parser,
    last_id: u64,
    pending: VecDeque<(u64, Method)>,
}

impl Default for Connection {
    fn default() -> Self {
        // Both directions of a watch or a keep-alive can be streams.
        let (sent, received) = (Parser::of_streams(), Parser::of_streams());
        Connection { is_broken: false, sent, received, last_id: 0, pending: VecDeque::new() }
    }
}

impl Decoder for Connection {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut messages = Vec::new();
        self.is_broken = self.is_broken || self.sent.parse(chunk, &mut messages).is_none();
        let request = |Parsed { start, body, .. }| {
            let method = Method::at(&start);
            self.last_id += 1;
            self.pending.push_back((self.last_id, method.clone()));
            method.request(self.last_id, Message::Json(&body))
        };
        messages.into_iter().map(request).collect()
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut messages = Vec::new();
        self.is_broken = self.is_broken || self.received.parse(chunk, &mut messages).is_none();
        let response = |Parsed { start, body, .. }| {
            let (id, method) = self.pending.pop_front()?;
            // A stream wraps each message in `result` or `error`.
            Some(match body["message"].as_str().or(body["error"]["message"].as_str()) {
                Some(reason) => failure(id, reason),
                None if !start.starts_with('2') => failure(id, &start),
                None => method.response(id, Message::Json(body.get("result").unwrap_or(&body))),
            })
        };
        messages.into_iter().filter_map(response).collect()
    }
}
