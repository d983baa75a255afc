//! One request of a job, and the identity by which it is found again in another run.

use std::collections::BTreeSet;

use fencepost_scenarios::internal::shorten;
use fencepost_scenarios::storage::Storage;
use serde::{Deserialize, Serialize};

use super::mask::{Mask, pattern};
use super::state::Place;
use super::{Timestamp, now};
use crate::wire::{self, Access, Answer, Request, Response, Role, Summary};

const REQUEST_WIDTH: usize = 400;
const NO_RESPONSE: &str = "no response; the connection is closed";

/// A kind of server that a job can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Server {
    Redis,
    Postgres,
    Mysql,
    Http,
    /// The channels of `PUBLISH`.
    RedisChannels,
    /// The channels of `NOTIFY`.
    PostgresChannels,
}

impl Server {
    pub(crate) fn is_database(self) -> bool {
        matches!(self, Server::Postgres | Server::Mysql)
    }

    /// Returns `true` if it keeps records, which the job can read and change again.
    pub(crate) fn is_store(self) -> bool {
        self == Server::Redis || self.is_database()
    }

    pub(crate) fn is_channel(self) -> bool {
        matches!(self, Server::RedisChannels | Server::PostgresChannels)
    }

    pub(crate) fn storage(self) -> Storage {
        match self {
            Server::Redis | Server::RedisChannels => Storage::Redis,
            Server::Postgres | Server::PostgresChannels => Storage::Postgres,
            Server::Mysql => Storage::Mysql,
            Server::Http => Storage::Http,
        }
    }
}

/// The place of a request among those of its instance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RequestId {
    /// The signature and, for Redis, the pattern of the key.
    #[serde(rename = "shape")]
    pub(crate) fingerprint: String,
    /// The number of earlier requests with that fingerprint.
    pub(crate) occurrence: usize,
}

/// The requests that an instance sent in one piece.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Exchange {
    pub(crate) instance: usize,
    pub(crate) server: Server,
    pub(crate) node: usize,
    /// The peer port that the server sees.
    pub(crate) session: u16,
    #[serde(rename = "stop")]
    pub(crate) id: RequestId,
    pub(crate) text: String,
    /// The whole text of each SQL statement.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) statements: Vec<String>,
    /// The text without what changes in each attempt, such as a time or a random owner.
    #[serde(rename = "attempt")]
    pub(crate) masked_text: String,
    /// The requests, if one of them runs a script.
    #[serde(skip)]
    pub(crate) scripted: Vec<Request>,
    pub(crate) access: Access,
    /// Whether it concerns only the catalogue, and no rows.
    pub(crate) is_of_catalogue: bool,
    /// Whether the isolation level that its session has last asked for keeps one snapshot for a transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) keeps_snapshot: Option<bool>,
    /// The identifiers of its SQL, or the patterns of its arguments and of those in its script.
    pub(crate) names: BTreeSet<String>,
    /// The text for a reader, in which a script is replaced by what it did.
    pub(crate) shown: String,
    /// Whether the server may make it wait for another client.
    pub(crate) may_block: bool,
    /// The requests that still lack a response.
    pub(crate) awaited: Vec<u64>,
    #[serde(skip)]
    pub(crate) arrived: Timestamp,
    pub(crate) granted: Option<Timestamp>,
    /// The time of the last response, or of the end of the connection.
    pub(crate) ended: Option<Timestamp>,
    pub(crate) response: String,
    pub(crate) summary: Summary,
    /// Whether the server ran nothing, and expects the request in another form.
    pub(crate) is_preliminary: bool,
    /// Whether the client closed the connection before the response.
    pub(crate) is_abandoned: bool,
    /// Whether the response is lost on its way to the client.
    #[serde(rename = "is_doomed")]
    pub(crate) loses_response: bool,
}

/// Splits a text into identifiers and numbers.
pub(crate) fn words_of(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

fn names_in(server: Server, request: &Request) -> Vec<String> {
    match server.is_database() {
        true => words_of(&request.signature).map(str::to_lowercase).collect(),
        false => {
            // Any argument of a read may be a key, but those of a long write are mostly its payload.
            let count = if request.access == Access::Read { usize::MAX } else { REQUEST_WIDTH };
            request.text.split([' ', ';']).take(count).map(pattern).collect()
        }
    }
}

impl Exchange {
    pub(crate) fn new(
        instance: usize,
        (server, node, session): (Server, usize, u16),
        requests: &[Request],
    ) -> Self {
        let fingerprint = |request: &Request| match server {
            Server::Redis => {
                let key = request.text.split(' ').skip(1).find(|it| *it != "<script>");
                format!("{} {}", request.signature, pattern(key.unwrap_or_default()))
            }
            Server::Http => pattern(&request.signature),
            _ => request.signature.to_lowercase(),
        };
        let text = Vec::from_iter(requests.iter().map(|it| shorten(&it.text, REQUEST_WIDTH))).join("; ");
        let has_script = requests.iter().any(|it| it.access == Access::Script);
        Exchange {
            instance,
            server,
            node,
            session,
            id: RequestId {
                fingerprint: Vec::from_iter(requests.iter().map(fingerprint)).join("; "),
                occurrence: 0,
            },
            statements: requests.iter().flat_map(|request| request.statements.clone()).collect(),
            masked_text: Mask::new().text(&text),
            scripted: if has_script { requests.to_vec() } else { Vec::new() },
            shown: if has_script {
                shorten(&wire::shown(requests.iter(), None), REQUEST_WIDTH)
            } else {
                text.clone()
            },
            text,
            access: requests.iter().map(|request| request.access).max().unwrap_or(Access::Other),
            is_of_catalogue: requests.iter().all(|request| request.role == Role::Chatter),
            names: requests.iter().flat_map(|request| names_in(server, request)).collect(),
            may_block: requests.iter().any(|it| it.role == Role::MayBlock) || server.is_database(),
            awaited: requests.iter().map(|it| it.id).collect(),
            keeps_snapshot: None,
            arrived: now(),
            granted: None,
            ended: None,
            response: String::new(),
            summary: Summary::default(),
            is_preliminary: false,
            is_abandoned: false,
            loses_response: false,
        }
    }

    pub(crate) fn receive(&mut self, response: &Response) {
        self.awaited.retain(|id| *id != response.id);
        self.response += if self.response.is_empty() { "" } else { "; " };
        self.response += &shorten(&response.text, 200);
        self.summary.merge(response.summary);
        self.is_preliminary |= response.is_preliminary;
        self.ended = self.awaited.is_empty().then(now);
    }

    pub(crate) fn has_script(&self) -> bool {
        !self.scripted.is_empty()
    }

    pub(crate) fn show_script(&mut self, commands: &[Request]) {
        self.names.extend(commands.iter().flat_map(|command| names_in(Server::Redis, command)));
        self.shown = shorten(&wire::shown(self.scripted.iter(), Some(commands)), REQUEST_WIDTH);
    }

    /// Records that the connection has ended before the response.
    pub(crate) fn break_off(&mut self) {
        self.response = NO_RESPONSE.to_owned();
        self.summary = Summary { answer: Answer::Error, ..Summary::default() };
        self.ended = Some(now());
    }

    pub(crate) fn is_held(&self) -> bool {
        self.granted.is_none() && self.ended.is_none()
    }

    pub(crate) fn is_in_flight(&self) -> bool {
        self.granted.is_some() && self.ended.is_none()
    }

    /// Returns `true` for an SQL statement that locks the rows that it reads.
    pub(crate) fn locks_rows(&self) -> bool {
        self.server.is_database()
            && ["for update", "for no key update"].iter().any(|it| self.id.fingerprint.contains(it))
    }

    /// Returns `true` if it sees the data as of its transaction's first query, as MySQL does by default.
    pub(crate) fn reads_snapshot(&self) -> bool {
        self.keeps_snapshot.unwrap_or(self.server == Server::Mysql) && !self.locks_rows()
    }

    /// Returns `true` if it only reads the tables or keys that it names, and takes no lock that could hold up a write.
    pub(crate) fn is_plain_read(&self, indirections: &BTreeSet<String>) -> bool {
        let may_lock = |name: &String| {
            ["for", "share", "get_lock"].contains(&name.as_str()) || name.contains("_advisory_")
        };
        let is_select = || self.id.fingerprint.split("; ").all(|statement| statement.starts_with("select"));
        self.access == Access::Read
            && self.names.is_disjoint(indirections)
            && (!self.server.is_database() || is_select() && !self.names.iter().any(may_lock))
    }

    /// Returns `true` if it names a table, or a key with the same pattern.
    pub(crate) fn mentions(&self, place: &Place) -> bool {
        self.server == place.server && self.names.contains(&place.bare_name())
    }

    /// Returns `true` if it names a place, or a view or routine that may lead there.
    pub(crate) fn may_reach(&self, place: &Place, indirections: &BTreeSet<String>) -> bool {
        self.mentions(place) || self.server == place.server && !self.names.is_disjoint(indirections)
    }

    pub(crate) fn is_ddl(&self) -> bool {
        let is_ddl = |statement| {
            matches!(words_of(statement).next(), Some("create" | "alter" | "drop" | "rename" | "do"))
        };
        self.server.is_database() && self.id.fingerprint.split("; ").any(is_ddl)
    }

    /// Returns `true` if the server has refused it with an error message.
    pub(crate) fn is_error(&self) -> bool {
        self.summary.answer == Answer::Error && !self.rolls_back() && self.response != NO_RESPONSE
    }

    fn rolls_back(&self) -> bool {
        self.server.is_database() && self.id.fingerprint.starts_with("rollback")
    }
}

/// Returns, for each exchange, the index of the one with which it took effect: itself, or its transaction's commit.
/// It is `None` after an error or a rollback.
pub(crate) fn commits(exchanges: &[&Exchange]) -> Vec<Option<usize>> {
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

/// Returns the earlier requests of the transaction to which one belongs, from the latest.
pub(crate) fn transaction_before(exchanges: &[Exchange], index: usize) -> impl Iterator<Item = &Exchange> {
    let Exchange { node, session, .. } = exchanges[index];
    let earlier =
        exchanges[..index].iter().rev().filter(move |sent| (sent.node, sent.session) == (node, session));
    earlier.take_while(|sent| sent.summary.is_in_transaction)
}
