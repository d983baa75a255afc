//! The methods of etcd's API, and short forms of their messages.

use super::message::{Field, Message};
use crate::wire::{Access, Request, Response, Role, shorten};

/// The characters shown of a key, and of an error.
const KEY_WIDTH: usize = 96;
const ERROR_WIDTH: usize = 80;

/// The methods that can concern a lock, with the end of their path on the gateway.
const METHODS: [(&str, &str, Role); 16] = [
    ("Range", "/kv/range", Role::Immediate),
    ("Put", "/kv/put", Role::Immediate),
    ("DeleteRange", "/kv/deleterange", Role::Immediate),
    ("Txn", "/kv/txn", Role::Immediate),
    ("LeaseGrant", "/lease/grant", Role::Immediate),
    ("LeaseRevoke", "/lease/revoke", Role::Immediate),
    ("LeaseKeepAlive", "/lease/keepalive", Role::Immediate),
    ("LeaseTimeToLive", "/lease/timetolive", Role::Immediate),
    ("Watch", "/watch", Role::MayBlock),
    ("Lock", "/lock/lock", Role::MayBlock),
    ("Unlock", "/lock/unlock", Role::Immediate),
    ("Campaign", "/election/campaign", Role::MayBlock),
    ("Proclaim", "/election/proclaim", Role::Immediate),
    ("Leader", "/election/leader", Role::Immediate),
    ("Observe", "/election/observe", Role::MayBlock),
    ("Resign", "/election/resign", Role::Immediate),
];

/// The operations of a transaction.
const OPERATIONS: [(&str, Field); 3] = [
    ("Range", (1, "request_range")),
    ("Put", (2, "request_put")),
    ("DeleteRange", (3, "request_delete_range")),
];

const KEY: Field = (1, "key");
const CREATE_WATCH: Field = (1, "create_request");

#[derive(Clone)]
pub(super) struct Method {
    name: String,
    role: Role,
}

impl Method {
    /// Takes a gRPC path such as `/etcdserverpb.KV/Txn`, or a gateway path such as `/v3/kv/txn`.
    pub(super) fn at(path: &str) -> Self {
        let path = path.split('?').next().unwrap_or(path);
        let last = path.rsplit('/').next().unwrap_or(path);
        // gRPC's health service also has a `Watch`.
        let is_named = |name| name == last && !path.starts_with("/grpc.");
        match METHODS.iter().find(|(name, ending, _)| is_named(*name) || path.ends_with(ending)) {
            Some(&(name, _, role)) => Self { name: name.to_owned(), role },
            None => Self { name: shorten(path, KEY_WIDTH), role: Role::Chatter },
        }
    }

    /// Describes a request by its method and its most telling field.
    pub(super) fn request(&self, id: u64, message: Message) -> Request {
        let key = |message: Message, field| shorten(&message.text(field), KEY_WIDTH);
        let subject = match self.name.as_str() {
            "Range" | "Put" | "DeleteRange" | "Unlock" => key(message, KEY),
            "Lock" | "Campaign" | "Leader" | "Observe" => key(message, (1, "name")),
            "LeaseGrant" => format!("TTL {} s", message.integer((1, "TTL"))),
            "LeaseRevoke" | "LeaseKeepAlive" | "LeaseTimeToLive" => {
                format!("{:x}", message.integer((1, "ID")))
            }
            "Watch" => message.get(CREATE_WATCH).map_or("cancel".to_owned(), |watch| key(watch, KEY)),
            "Txn" => {
                let condition = message.get((1, "compare")).map_or("", |_| "compare, then ");
                // Only the first operation of the branch for success is shown.
                let first = message.get((2, "success"));
                let operation = OPERATIONS.iter().find_map(|&(name, field)| Some((name, first?.get(field)?)));
                operation.map_or(String::new(), |(name, request)| {
                    format!("{condition}{name} {}", key(request, KEY))
                })
            }
            _ => String::new(),
        };
        // Whether a client cancels a watch or just closes its stream is a race, and neither changes a lock.
        let is_cancellation = self.name == "Watch" && message.get(CREATE_WATCH).is_none();
        let role = if is_cancellation { Role::Chatter } else { self.role };
        let text = format!("{} {subject}", self.name).trim_end().to_owned();
        let access = match self.name.as_str() {
            "Range" | "LeaseTimeToLive" | "Leader" => Access::Read,
            "Watch" | "Observe" => Access::Subscribe,
            "Put" | "LeaseKeepAlive" => Access::Store,
            _ => Access::Other,
        };
        let keys = Vec::from_iter((self.name == "Put").then(|| message.text(KEY)));
        Request { id, text, signature: self.name.clone(), role, access, keys, statements: Vec::new() }
    }

    pub(super) fn response(&self, id: u64, message: Message) -> Response {
        let text = match self.name.as_str() {
            "Range" => format!("{} found", message.integer((4, "count"))),
            "DeleteRange" => format!("{} deleted", message.integer((2, "deleted"))),
            "Txn" if message.integer((2, "succeeded")) == 0 => "comparison failed".to_owned(),
            "Txn" => "succeeded".to_owned(),
            "LeaseGrant" | "LeaseKeepAlive" | "LeaseTimeToLive" => {
                format!("lease {:x}, TTL {} s", message.integer((2, "ID")), message.integer((3, "TTL")))
            }
            "Lock" => shorten(&message.text((2, "key")), KEY_WIDTH),
            _ => "OK".to_owned(),
        };
        Response::plain(id, text)
    }
}

/// Returns the response to a request that ended without a message.
pub(super) fn failure(id: u64, reason: &str) -> Response {
    Response::plain(id, shorten(&format!("error: {reason}"), ERROR_WIDTH))
}
