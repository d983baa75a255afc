//! Pairs the commands and responses of one Redis connection.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use redis_protocol::redis_keyslot;

use super::frame::Frame;
use crate::wire::{Access, Decoder, Request, Response, Role, Summary};

/// The commands that neither read nor change a lock.
const CHATTER: &[&str] = &[
    "ASKING",
    "AUTH",
    "CLIENT",
    "CLUSTER",
    "COMMAND",
    "CONFIG",
    "DISCARD",
    "ECHO",
    "FUNCTION",
    "HELLO",
    "INFO",
    "MULTI",
    "PING",
    "QUIT",
    "READONLY",
    "READWRITE",
    "RESET",
    "ROLE",
    "SCRIPT",
    "SELECT",
    "UNWATCH",
];
/// The commands that can wait for another client or for a replica.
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
/// The beginnings of commands whose first argument is a key. The redirection of any other shows only in its response.
const KEY_FIRST: &[&str] = &[
    "BLPOP", "BRPOP", "BZPOP", "DECR", "DEL", "EXISTS", "EXPIRE", "GET", "HDEL", "HEXISTS", "HGET", "HINCR",
    "HSET", "INCR", "LPOP", "LPUSH", "LREM", "PERSIST", "PEXPIRE", "PSETEX", "PTTL", "RPOP", "RPUSH", "SADD",
    "SET", "SREM", "TTL", "UNLINK", "WATCH", "ZADD", "ZCARD", "ZRANGE", "ZRANK", "ZREM", "ZSCORE",
];
/// The commands that change nothing.
pub const READS: &[&str] = &[
    "EXISTS",
    "EXPIRETIME",
    "GET",
    "HEXISTS",
    "HGET",
    "HGETALL",
    "HMGET",
    "LINDEX",
    "LLEN",
    "LRANGE",
    "MGET",
    "PEXPIRETIME",
    "PTTL",
    "SISMEMBER",
    "TIME",
    "TTL",
    "TYPE",
    "WATCH",
    "ZCARD",
    "ZRANGE",
    "ZRANK",
    "ZSCORE",
];
/// The commands that store a value or an expiry at the key in their first argument.
const STORES: &[&str] = &[
    "EXPIRE",
    "EXPIREAT",
    "GETEX",
    "GETSET",
    "HMSET",
    "HSET",
    "PEXPIRE",
    "PEXPIREAT",
    "PSETEX",
    "SET",
    "SETEX",
    "SETNX",
    "ZADD",
];
/// The errors after which a client sends the same command again, in another form or to another node.
const PRELIMINARY: [&str; 3] = ["NOSCRIPT", "MOVED", "ASK"];

/// The decoder of one connection, for RESP2 and RESP3. Responses arrive in the order of their requests.
#[derive(Default)]
pub struct Resp {
    /// The hash slots that the node serves, if it is a primary of a cluster.
    slots: Option<Range<u16>>,
    sent: Vec<u8>,
    received: Vec<u8>,
    last_id: u64,
    /// The requests that await a response, oldest first.
    pending: VecDeque<u64>,
    /// The requests to which the server sends no response of their own.
    unanswered: Vec<u64>,
    replies: Replies,
    boundaries: Vec<(u64, usize)>,
    /// The commands since `MULTI`.
    transaction: Option<Vec<Request>>,
    /// Whether a command since `MULTI` is for another shard, so that `EXEC` will run nothing.
    is_transaction_misdirected: bool,
    /// Whether RESP2 arrays can be messages of a subscription.
    has_subscribed: bool,
    /// Whether bytes could not be parsed. Later ones are ignored.
    is_broken: bool,
}

/// The mode that `CLIENT REPLY` sets.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Replies {
    #[default]
    On,
    Off,
    SkipNext,
}

impl Resp {
    pub(super) fn serving(slots: Option<Range<u16>>) -> Self {
        Self { slots, ..Self::default() }
    }

    /// Returns `true` if the node will respond with `MOVED`. A fault must wait for the request that follows.
    fn is_misdirected(&self, name: &str, arguments: &[String]) -> bool {
        let key = match arguments {
            [_, key_count, key, ..] if is_script(name) && key_count != "0" => key,
            [key, ..] if KEY_FIRST.iter().any(|prefix| name.starts_with(prefix)) => key,
            _ => return false,
        };
        // A binary key has been escaped, so its slot is unknown.
        let slots = self.slots.as_ref().filter(|_| !key.contains('\\'));
        slots.is_some_and(|slots| !slots.contains(&redis_keyslot(key.as_bytes())))
    }

    /// Removes the first command from `sent` if it is complete, and returns its words.
    fn next_command(&mut self) -> Option<Vec<String>> {
        // An inline command is a plain line of text.
        if *self.sent.first()? != b'*' {
            let line: Vec<u8> =
                self.sent.drain(..=self.sent.iter().position(|&byte| byte == b'\n')?).collect();
            return Some(String::from_utf8_lossy(&line).split_whitespace().map(str::to_owned).collect());
        }
        match Frame::take(&mut self.sent).inspect_err(|_| self.is_broken = true).ok()?? {
            Frame::List(words) => Some(words.iter().map(Frame::to_string).collect()),
            _ => Some(Vec::new()),
        }
    }

    /// Turns a command into a request. A command that a transaction queues is chatter, and its `EXEC` stands for it.
    fn request(&mut self, words: &[String]) -> Option<Request> {
        let (name, arguments) = words.split_first()?;
        let name = name.to_ascii_uppercase();
        self.last_id += 1;
        // A subscription has no response: it is confirmed by a message for each channel.
        let is_subscription = name.ends_with("SUBSCRIBE");
        self.has_subscribed |= is_subscription;
        match self.advance_replies(&name, arguments) && !is_subscription {
            true => self.pending.push_back(self.last_id),
            false => self.unanswered.push(self.last_id),
        }
        self.boundaries.push((self.last_id, self.sent.len()));
        let mut request = describe(self.last_id, &name, arguments);
        if self.is_misdirected(&name, arguments) {
            request.role = Role::Chatter;
            self.is_transaction_misdirected |= self.transaction.is_some();
        }
        match (name.as_str(), &mut self.transaction) {
            ("MULTI", transaction) => {
                (*transaction, self.is_transaction_misdirected) = (Some(Vec::new()), false)
            }
            ("DISCARD" | "RESET", transaction) => *transaction = None,
            ("EXEC", transaction) => {
                let queued = transaction.take().unwrap_or_default();
                if self.is_transaction_misdirected {
                    request.role = Role::Chatter;
                }
                request.text = format!(
                    "MULTI; {}EXEC",
                    String::from_iter(queued.iter().map(|command| command.text.clone() + "; "))
                );
                request.signature.extend(queued.iter().map(|command| format!(" {}", command.signature)));
                request.access = queued.iter().map(|command| command.access).max().unwrap_or(Access::Read);
                request.keys = queued.into_iter().flat_map(|command| command.keys).collect();
            }
            (_, Some(queued)) => {
                queued.push(request.clone());
                request.role = Role::Chatter;
            }
            _ => {}
        }
        Some(request)
    }

    /// Applies a command to the reply mode. Returns `true` if the server responds to that command.
    fn advance_replies(&mut self, name: &str, arguments: &[String]) -> bool {
        let mode = match (name, arguments) {
            ("CLIENT", [what, mode]) if what.eq_ignore_ascii_case("reply") => mode.to_ascii_uppercase(),
            _ => String::new(),
        };
        let is_answered;
        (self.replies, is_answered) = match (mode.as_str(), self.replies) {
            ("ON", _) => (Replies::On, true),
            (_, Replies::Off) if name == "RESET" => (Replies::On, true),
            ("OFF", _) | (_, Replies::Off) => (Replies::Off, false),
            ("SKIP", _) => (Replies::SkipNext, false),
            (_, replies) => (Replies::On, replies == Replies::On),
        };
        is_answered
    }

    /// Returns `true` if a frame responds to no request, as a message of a subscription does.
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
        self.boundaries.clear();
        self.sent.extend(chunk.iter().filter(|_| !self.is_broken));
        while let Some(words) = self.next_command() {
            requests.extend(self.request(&words));
        }
        requests
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        self.received.extend(chunk.iter().filter(|_| !self.is_broken));
        while let Ok(Some(frame)) = Frame::take(&mut self.received).inspect_err(|_| self.is_broken = true) {
            if !self.is_unsolicited(&frame)
                && let Some(id) = self.pending.pop_front()
            {
                let is_error = |code: &&str| match &frame {
                    Frame::Error(error) => error.split(' ').next() == Some(code),
                    _ => false,
                };
                let code = PRELIMINARY.into_iter().find(is_error);
                let text = code.map_or_else(|| frame.to_string(), str::to_owned);
                let summary = Summary { answer: frame.answer(), ..Summary::default() };
                responses.push(Response {
                    id,
                    text,
                    is_preliminary: code.is_some(),
                    summary,
                    returned: None,
                });
            }
        }
        responses
    }

    fn boundaries(&self) -> &[(u64, usize)] {
        &self.boundaries
    }

    fn omitted_responses(&mut self, last_id: u64) -> Vec<Response> {
        let due = self.unanswered.extract_if(.., |id| *id <= last_id);
        due.map(|id| Response::plain(id, "no response".to_owned())).collect()
    }
}

fn is_script(name: &str) -> bool {
    name.starts_with("EVAL") || name.starts_with("FCALL")
}

/// Classifies a command, whose `name` is in upper case.
pub(super) fn describe(id: u64, name: &str, arguments: &[String]) -> Request {
    let mut signature = name.to_owned();
    let mut words = vec![name];
    match arguments {
        [script, _key_count, rest @ ..] if is_script(name) => {
            // A script's hash is part of the signature, so that different scripts are different requests.
            let mut hasher = DefaultHasher::new();
            script.hash(&mut hasher);
            signature += &format!(" {:x}", hasher.finish());
            words.push(if name.starts_with("EVAL") { "<script>" } else { script });
            words.extend(rest.iter().map(String::as_str));
        }
        _ => words.extend(arguments.iter().map(String::as_str)),
    }
    let role = match name {
        _ if CHATTER.contains(&name) || name.ends_with("SUBSCRIBE") => Role::Chatter,
        _ if BLOCKING.contains(&name) => Role::MayBlock,
        _ => Role::Immediate,
    };
    let access = match name {
        "SUBSCRIBE" | "PSUBSCRIBE" | "SSUBSCRIBE" => Access::Subscribe,
        _ if is_script(name) => Access::Script,
        _ if READS.contains(&name) => Access::Read,
        _ if STORES.contains(&name) => Access::Store,
        _ => Access::Other,
    };
    let keys = match (access, arguments) {
        (Access::Store, [key, ..]) => vec![key.clone()],
        (Access::Script, [_, count, key, ..]) if count != "0" => vec![key.clone()],
        _ => Vec::new(),
    };
    Request { id, text: words.join(" "), signature, role, access, keys, statements: Vec::new() }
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
            let requests: Vec<_> =
                sent.as_bytes().chunks(size).flat_map(|chunk| decoder.requests(chunk)).collect();
            let mut responses = decoder.omitted_responses(u64::MAX);
            responses.extend(received.as_bytes().chunks(size).flat_map(|chunk| decoder.responses(chunk)));
            responses.sort_by_key(|response| response.id);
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
    fn a_suppressed_response_does_not_shift_the_others() {
        let [skip, off, on] = ["client reply skip", "CLIENT REPLY OFF", "CLIENT REPLY ON"];
        let sent = encode(&[skip, "DEL a", "DEL b", off, skip, "DEL c", "DEL d", on, "DEL e"]);
        let expected =
            ["DEL a → no response", "DEL b → 1", "DEL c → no response", "DEL d → no response", "DEL e → 0"];
        assert_eq!(pairs(&sent, ":1\r\n+OK\r\n:0\r\n"), expected);
    }

    #[test]
    fn a_command_for_another_shard_is_chatter() {
        // `foo` has the slot 12182, and `bar` 5061.
        let significant = |commands: &[&str]| {
            let requests = Resp::serving(Some(0..5461)).requests(encode(commands).as_bytes());
            Vec::from_iter(
                requests
                    .into_iter()
                    .filter(|request| request.role != Role::Chatter)
                    .map(|request| request.text),
            )
        };
        let elsewhere =
            ["CLUSTER SLOTS", "ASKING", "SET foo v NX", "EVALSHA a 1 x{foo} bar", "MULTI", "DEL foo", "EXEC"];
        assert_eq!(significant(&elsewhere), [""; 0]);
        let here = ["SET bar foo", "EVAL a 0 foo", "WAIT 1 0", "MULTI", "DEL {bar}foo", "EXEC"];
        assert_eq!(
            significant(&[&elsewhere[..], &here].concat()),
            ["SET bar foo", "EVAL <script> foo", "WAIT 1 0", "MULTI; DEL {bar}foo; EXEC"]
        );
    }

    #[test]
    fn a_redirection_is_preliminary() {
        let mut decoder = Resp::default();
        decoder.requests(encode(&["XADD k"; 3]).as_bytes());
        let responses = decoder.responses(b"-MOVED 1 127.0.0.1:1\r\n-ASK 1 127.0.0.1:1\r\n+MOVED\r\n");
        assert_eq!(
            responses.iter().map(|response| response.is_preliminary).collect::<Vec<_>>(),
            [true, true, false]
        );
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
        assert_eq!(
            responses.iter().map(|response| response.is_preliminary).collect::<Vec<_>>(),
            [true, false]
        );
    }
}
