//! Pairs the commands and responses of one Redis connection.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::frame::Frame;
use crate::wire::{Decoder, Request, Response, Role};

const CHATTER: &[&str] = &[
    "AUTH", "CLIENT", "CLUSTER", "COMMAND", "CONFIG", "DISCARD", "ECHO", "FUNCTION", "HELLO", "INFO",
    "MULTI", "PING", "QUIT", "READONLY", "RESET", "ROLE", "SCRIPT", "SELECT", "UNWATCH",
];
const BLOCKING: &[&str] = &[
    "BLMOVE",
    "BLMPOP",
    "BLPOP",
    "BRPOP",
    "BRPOPLPUSH",
    "BZMPOP",
    "BZPOPMAX",
    "BZPOPMIN",
    "WAIT",
    "WAITAOF",
    "XREAD",
    "XREADGROUP",
];

#[derive(Default)]
pub(super) struct Resp {
    sent: Vec<u8>,
    received: Vec<u8>,
    last_id: u64,
    /// The requests that await a response, oldest first.
    pending: VecDeque<u64>,
    /// The commands since `MULTI`.
    transaction: Option<Vec<Request>>,
    /// Whether RESP2 arrays can be messages of a subscription.
    has_subscribed: bool,
    is_lost: bool,
}

impl Resp {
    fn next_command(&mut self) -> Option<Vec<String>> {
        if *self.sent.first()? != b'*' {
            let line: Vec<u8> =
                self.sent.drain(..=self.sent.iter().position(|&byte| byte == b'\n')?).collect();
            return Some(String::from_utf8_lossy(&line).split_whitespace().map(str::to_owned).collect());
        }
        match Frame::take(&mut self.sent).inspect_err(|_| self.is_lost = true).ok()?? {
            Frame::List(words) => Some(words.iter().map(Frame::to_string).collect()),
            _ => Some(Vec::new()),
        }
    }

    fn request(&mut self, words: &[String]) -> Option<Request> {
        let (name, arguments) = words.split_first()?;
        let name = name.to_ascii_uppercase();
        if name.ends_with("SUBSCRIBE") {
            self.has_subscribed = true;
            return None;
        }
        self.last_id += 1;
        self.pending.push_back(self.last_id);
        let mut request = describe(self.last_id, &name, arguments);
        match (name.as_str(), &mut self.transaction) {
            ("MULTI", transaction) => *transaction = Some(Vec::new()),
            ("DISCARD" | "RESET", transaction) => *transaction = None,
            ("EXEC", transaction) => {
                let queued = transaction.take().unwrap_or_default();
                request.text = format!(
                    "MULTI; {}EXEC",
                    String::from_iter(queued.iter().map(|it| it.text.clone() + "; "))
                );
                request.signature.extend(queued.iter().map(|it| format!(" {}", it.signature)));
            }
            (_, Some(queued)) => {
                queued.push(request.clone());
                request.role = Role::Chatter;
            }
            _ => {}
        }
        Some(request)
    }

    fn is_unsolicited(&self, frame: &Frame) -> bool {
        match frame {
            Frame::Push => true,
            Frame::List(items) if self.has_subscribed && items.len() >= 3 => {
                matches!(&items[0], Frame::Text(kind) if kind.ends_with("message") || kind.ends_with("subscribe"))
            }
            _ => false,
        }
    }
}

impl Decoder for Resp {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut requests = Vec::new();
        self.sent.extend(chunk.iter().filter(|_| !self.is_lost));
        while let Some(words) = self.next_command() {
            requests.extend(self.request(&words));
        }
        requests
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        self.received.extend(chunk.iter().filter(|_| !self.is_lost));
        while let Ok(Some(frame)) = Frame::take(&mut self.received).inspect_err(|_| self.is_lost = true) {
            if !self.is_unsolicited(&frame)
                && let Some(id) = self.pending.pop_front()
            {
                let is_preliminary = matches!(&frame, Frame::Error(error) if error.starts_with("NOSCRIPT"));
                let text = if is_preliminary { "NOSCRIPT".to_owned() } else { frame.to_string() };
                responses.push(Response { id, text, is_preliminary });
            }
        }
        responses
    }
}

fn describe(id: u64, name: &str, arguments: &[String]) -> Request {
    let mut signature = name.to_owned();
    let mut words = vec![name];
    match arguments {
        [script, _key_count, rest @ ..] if name.starts_with("EVAL") || name.starts_with("FCALL") => {
            let mut hasher = DefaultHasher::new();
            script.hash(&mut hasher);
            signature += &format!(" {:x}", hasher.finish());
            words.push(if name.starts_with("EVAL") { "<script>" } else { script });
            words.extend(rest.iter().map(String::as_str));
        }
        _ => words.extend(arguments.iter().map(String::as_str)),
    }
    let role = match name {
        _ if CHATTER.contains(&name) => Role::Chatter,
        _ if BLOCKING.contains(&name) => Role::MayBlock,
        _ => Role::Immediate,
    };
    Request { id, text: words.join(" "), signature, role }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode(commands: &[&str]) -> String {
        let word = |word: &str| format!("${}\r\n{word}\r\n", word.len());
        let command = |line: &&str| {
            format!("*{}\r\n{}", line.split(' ').count(), String::from_iter(line.split(' ').map(word)))
        };
        commands.iter().map(command).collect()
    }

    /// Returns each request that is not chatter with its response, which must not depend on the size of the chunks.
    fn pairs(sent: &str, received: &str) -> Vec<String> {
        let decode = |size: usize| {
            let mut decoder = Resp::default();
            let requests: Vec<_> = sent.as_bytes().chunks(size).flat_map(|it| decoder.requests(it)).collect();
            let responses: Vec<_> =
                received.as_bytes().chunks(size).flat_map(|it| decoder.responses(it)).collect();
            assert_eq!(requests.len(), responses.len());
            let pairs = requests.iter().zip(&responses).filter(|(request, _)| request.role != Role::Chatter);
            pairs
                .map(|(request, response)| format!("{} → {}", request.text, response.text))
                .collect::<Vec<_>>()
        };
        (1..20).for_each(|size| assert_eq!(decode(size), decode(4096), "chunks of {size}"));
        decode(4096)
    }

    #[test]
    fn both_protocols_have_a_null() {
        let sent = encode(&["HELLO 3", "set k v NX", "GET k", "BLPOP s 1"]);
        let expected = ["SET k v NX → nil", "GET k → v", "BLPOP s 1 → nil"];
        assert_eq!(pairs(&sent, "-ERR unknown\r\n$-1\r\n$1\r\nv\r\n*-1\r\n"), expected);
        assert_eq!(pairs(&sent, "%1\r\n$1\r\na\r\n*0\r\n_\r\n$1\r\nv\r\n_\r\n"), expected);
    }

    #[test]
    fn a_transaction_is_one_request() {
        let sent = encode(&["WATCH k", "MULTI", "SETNX k v", "EXPIRE k 1", "EXEC"]);
        let pairs = pairs(&sent, "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n_\r\n");
        assert_eq!(pairs, ["WATCH k → OK", "MULTI; SETNX k v; EXPIRE k 1; EXEC → [1, nil]"]);
    }

    #[test]
    fn messages_of_a_subscription_are_not_responses() {
        let sent = encode(&["SUBSCRIBE c"]) + "GET k\r\n";
        for kind in ['*', '>'] {
            let push = |name: &str| format!("{kind}3\r\n${}\r\n{name}\r\n$1\r\nc\r\n:1\r\n", name.len());
            assert_eq!(pairs(&sent, &(push("subscribe") + &push("message") + "$1\r\nv\r\n")), ["GET k → v"]);
        }
    }

    #[test]
    fn a_signature_tells_scripts_apart_but_not_their_arguments() {
        let sent = encode(&["EVALSHA a 1 k x", "EVALSHA a 1 k y", "EVALSHA b 1 k x"]);
        let mut decoder = Resp::default();
        let requests = decoder.requests(sent.as_bytes());
        assert!(
            requests[0].signature == requests[1].signature && requests[0].signature != requests[2].signature
        );
        let responses = decoder.responses(b"-NOSCRIPT No matching script\r\n-ERR other\r\n");
        assert_eq!(responses.iter().map(|it| it.is_preliminary).collect::<Vec<_>>(), [true, false]);
    }
}
