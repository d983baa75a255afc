//! One request of a job, and the identity by which it is found again in another run.

use std::time::Instant;

use fencepost_scenarios::internal::shorten;
use fencepost_scenarios::storage::Storage;

use super::endpoint;
use super::mask::{Mask, pattern};
use crate::wire::{self, Access, Answer, Decoder, Request, Response, Role, Summary};

const REQUEST_WIDTH: usize = 400;

/// A kind of server that a job can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Server {
    Redis,
    Postgres,
    Mysql,
    Http,
}

impl Server {
    pub(super) fn is_database(self) -> bool {
        matches!(self, Server::Postgres | Server::Mysql)
    }

    pub(super) fn storage(self) -> Storage {
        match self {
            Server::Redis => Storage::Redis,
            Server::Postgres => Storage::Postgres,
            Server::Mysql => Storage::Mysql,
            Server::Http => Storage::Http,
        }
    }

    pub(super) fn decoder(self) -> Box<dyn Decoder> {
        match self {
            Server::Redis => Box::<wire::redis::Resp>::default(),
            Server::Postgres => Box::<wire::postgres::Connection>::default(),
            Server::Mysql => Box::<wire::mysql::Connection>::default(),
            Server::Http => Box::<endpoint::Calls>::default(),
        }
    }
}

/// The place of a request among those of its instance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stop {
    /// The signature and, for Redis, the pattern of the key.
    pub(super) shape: String,
    /// The number of earlier requests with that shape.
    pub(super) occurrence: usize,
}

/// The requests that an instance sent in one piece.
#[derive(Clone, Debug)]
pub(super) struct Exchange {
    pub(super) instance: usize,
    pub(super) server: Server,
    pub(super) node: usize,
    /// The peer port that the server sees.
    pub(super) session: u16,
    pub(super) stop: Stop,
    pub(super) text: String,
    /// The text without what changes in each attempt, such as a time or a random owner.
    pub(super) attempt: String,
    /// The requests, if one of them runs a script.
    scripted: Vec<Request>,
    /// The text for a reader, in which a script is replaced by what it did.
    pub(super) shown: String,
    /// Whether the server may make it wait for another client.
    pub(super) may_block: bool,
    /// The requests that still lack a response.
    pub(super) awaited: Vec<u64>,
    pub(super) granted: Option<Instant>,
    /// The time of the last response, or of the end of the connection.
    pub(super) ended: Option<Instant>,
    pub(super) response: String,
    pub(super) summary: Summary,
    /// Whether the server ran nothing, and expects the request in another form.
    pub(super) is_preliminary: bool,
    /// Whether the client closed the connection before the response.
    pub(super) is_abandoned: bool,
    /// Whether the response is lost on its way to the client.
    pub(super) is_doomed: bool,
}

/// Returns `true` if a request can read or change data or a lock.
pub(super) fn is_relevant(server: Server, request: &Request) -> bool {
    let signature = request.signature.to_lowercase();
    match (server.is_database(), Vec::from_iter(signature.split(' ')).as_slice()) {
        // An audit of a library takes DDL for set-up, but a migration consists of it.
        (true, ["create" | "alter", ..]) => true,
        // A pool sends these at any time.
        (true, [";" | "com_ping"] | ["select", "?"]) => false,
        _ => request.role != Role::Chatter,
    }
}

impl Exchange {
    pub(super) fn new(
        instance: usize,
        (server, node, session): (Server, usize, u16),
        requests: &[Request],
    ) -> Self {
        let shape = |request: &Request| match server {
            Server::Redis => {
                let key = request.text.split(' ').skip(1).find(|it| *it != "<script>");
                format!("{} {}", request.signature, pattern(key.unwrap_or_default()))
            }
            Server::Http => pattern(&request.signature),
            Server::Postgres | Server::Mysql => request.signature.to_lowercase(),
        };
        let text = Vec::from_iter(requests.iter().map(|it| shorten(&it.text, REQUEST_WIDTH))).join("; ");
        let has_script = requests.iter().any(|it| it.access == Access::Script);
        Exchange {
            instance,
            server,
            node,
            session,
            stop: Stop { shape: Vec::from_iter(requests.iter().map(shape)).join("; "), occurrence: 0 },
            attempt: Mask::new().text(&text),
            scripted: if has_script { requests.to_vec() } else { Vec::new() },
            shown: if has_script {
                shorten(&wire::shown(requests.iter(), None), REQUEST_WIDTH)
            } else {
                text.clone()
            },
            text,
            may_block: requests.iter().any(|it| it.role == Role::MayBlock) || server.is_database(),
            awaited: requests.iter().map(|it| it.id).collect(),
            granted: None,
            ended: None,
            response: String::new(),
            summary: Summary::default(),
            is_preliminary: false,
            is_abandoned: false,
            is_doomed: false,
        }
    }

    pub(super) fn receive(&mut self, response: &Response) {
        self.awaited.retain(|id| *id != response.id);
        self.response += if self.response.is_empty() { "" } else { "; " };
        self.response += &shorten(&response.text, 200);
        self.summary.merge(response.summary);
        self.is_preliminary |= response.is_preliminary;
        self.ended = self.awaited.is_empty().then(Instant::now);
    }

    pub(super) fn has_script(&self) -> bool {
        !self.scripted.is_empty()
    }

    pub(super) fn show_script(&mut self, commands: &[Request]) {
        self.shown = shorten(&wire::shown(self.scripted.iter(), Some(commands)), REQUEST_WIDTH);
    }

    /// Records that the connection has ended before the response.
    pub(super) fn break_off(&mut self) {
        self.response = "no response; the connection is closed".to_owned();
        self.summary = Summary { answer: Answer::Error, ..Summary::default() };
        self.ended = Some(Instant::now());
    }

    pub(super) fn is_held(&self) -> bool {
        self.granted.is_none() && self.ended.is_none()
    }

    pub(super) fn is_in_flight(&self) -> bool {
        self.granted.is_some() && self.ended.is_none()
    }

    /// Returns `true` for an SQL statement that locks the rows that it reads.
    pub(super) fn locks_rows(&self) -> bool {
        self.server.is_database()
            && ["for update", "for no key update"].iter().any(|it| self.stop.shape.contains(it))
    }

    fn rolls_back(&self) -> bool {
        self.server.is_database() && self.stop.shape.starts_with("rollback")
    }
}

/// Returns, for each exchange, the index of the one with which it took effect: itself, or its transaction's commit.
/// It is `None` after an error or a rollback.
pub(super) fn commits(exchanges: &[&Exchange]) -> Vec<Option<usize>> {
    let (mut commits, mut open) = (vec![None; exchanges.len()], Vec::<usize>::new());
    for (index, it) in exchanges.iter().enumerate() {
        let has_failed = it.summary.answer == Answer::Error || it.ended.is_none();
        open.extend((!has_failed).then_some(index));
        if it.rolls_back() || !it.summary.is_in_transaction {
            let is_own = |other: &mut usize| {
                (exchanges[*other].node, exchanges[*other].session) == (it.node, it.session)
            };
            for other in open.extract_if(.., is_own) {
                commits[other] = (!has_failed && !it.rolls_back()).then_some(index);
            }
        }
    }
    commits
}
