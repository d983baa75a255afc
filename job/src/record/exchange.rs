//! One request of a job with its response, and the identity by which it is found again in another run.
//!
//! The gate creates an [`Exchange`] when a request arrives at a proxy, and completes it as the request is
//! granted and answered. The search and the comparison then use the predicates here to tell what the request
//! does.
//!
//! Values such as IDs and times change between runs, so a request is identified by a fingerprint without
//! them:
//!
//! ```text
//! GET account:17    fingerprint "GET account:#", occurrence 0
//! GET account:42    fingerprint "GET account:#", occurrence 1
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;

use fencepost_input::escape::shorten;
use fencepost_input::pattern::pattern;
use fencepost_reports::storage::Storage;
use fencepost_servers::wire::returned::Returned;
use fencepost_servers::wire::sql::Dialect;
use fencepost_servers::wire::{self, Access, Answer, Request, Response, Role, Summary};
use serde::{Deserialize, Serialize};

use super::mask::{Mask, pattern};
use super::state::Place;
use super::{Timestamp, now};

/// The lengths, in characters, to which texts are shortened, so that a large payload does not fill the
/// record.
const REQUEST_WIDTH: usize = 400;
const RESPONSE_WIDTH: usize = 200;
/// The most words of a Redis write or an HTTP call that are taken for names. The rest is mostly payload.
const WRITE_NAMES_MAX: usize = 400;
/// The text that stands for the response if the connection ends first.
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
    /// The job's own files. Like the next, this occurs only in [`State::leftovers`](super::state::State::leftovers).
    Files,
    /// The receiver of a service's responses, or of a command's output.
    Caller,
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

    /// Returns the SQL dialect of a database.
    pub(crate) fn dialect(self) -> Dialect {
        if self == Server::Mysql { Dialect::Mysql } else { Dialect::Postgres }
    }

    pub(crate) fn storage(self) -> Storage {
        match self {
            Server::Redis | Server::RedisChannels => Storage::Redis,
            Server::Postgres | Server::PostgresChannels => Storage::Postgres,
            Server::Mysql => Storage::Mysql,
            Server::Http | Server::Files | Server::Caller => Storage::Http,
        }
    }
}

/// The identity of a request among those of its instance, which stays the same from run to run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RequestId {
    /// The signature and, for Redis, the pattern of the key.
    #[serde(rename = "shape")]
    pub(crate) fingerprint: String,
    /// The number of earlier requests with that fingerprint.
    pub(crate) occurrence: usize,
}

/// The requests that an instance sent in one piece, such as a pipeline, with their responses.
///
/// An exchange is *held* from its arrival until it is granted, and then *in flight* until it ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Exchange {
    pub(crate) instance: usize,
    pub(crate) server: Server,
    /// The proxy at which it arrived. Together with `session`, this identifies the connection.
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
    /// Whether its session's isolation level keeps one snapshot for a whole transaction, or `None` if the
    /// session has not set a level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) keeps_snapshot: Option<bool>,
    /// The identifiers of its SQL, or the patterns of its arguments and of those in its script.
    pub(crate) names: BTreeSet<String>,
    /// The text for a reader, in which a script is replaced by what it did.
    pub(crate) shown: String,
    /// Whether the server may make it wait for another client.
    pub(crate) may_block: bool,
    /// The IDs of the requests that still lack a response.
    pub(crate) awaited: Vec<u64>,
    #[serde(skip)]
    pub(crate) arrived: Timestamp,
    /// The time at which the audit let it pass to the server.
    pub(crate) granted: Option<Timestamp>,
    /// The time of the last response, or of the end of the connection.
    pub(crate) ended: Option<Timestamp>,
    pub(crate) response: String,
    pub(crate) summary: Summary,
    /// The rows of its last query. They only explain a verdict, so recordings do without them.
    #[serde(skip)]
    pub(crate) returned: Option<Arc<Returned>>,
    /// Whether the server ran nothing, and expects the request in another form, as after an `EVALSHA` of a
    /// script that it has not cached.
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

/// Returns the words of a request that may name a table or a family of keys.
fn names_in(server: Server, request: &Request) -> Vec<String> {
    if server.is_database() {
        return words_of(&request.signature).map(str::to_lowercase).collect();
    }
    // Any argument of a read may be a key.
    let count = if request.access == Access::Read { usize::MAX } else { WRITE_NAMES_MAX };
    request.text.split([' ', ';']).take(count).map(pattern).collect()
}

impl Exchange {
    /// Returns an exchange that has just arrived, and is held. The gate numbers its `occurrence`.
    pub(crate) fn new(
        instance: usize,
        (server, node, session): (Server, usize, u16),
        requests: &[Request],
    ) -> Self {
        let fingerprint = |request: &Request| match server {
            Server::Redis => {
                let key = request.text.split(' ').skip(1).find(|word| *word != "<script>");
                format!("{} {}", request.signature, pattern(key.unwrap_or_default()))
            }
            Server::Http => pattern(&request.signature),
            _ => request.signature.to_lowercase(),
        };
        let texts: Vec<_> = requests.iter().map(|request| shorten(&request.text, REQUEST_WIDTH)).collect();
        let text = texts.join("; ");
        let has_script = requests.iter().any(|request| request.access == Access::Script);
        Exchange {
            instance,
            server,
            node,
            session,
            id: RequestId {
                fingerprint: requests.iter().map(fingerprint).collect::<Vec<_>>().join("; "),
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
            may_block: requests.iter().any(|request| request.role == Role::MayBlock) || server.is_database(),
            awaited: requests.iter().map(|request| request.id).collect(),
            keeps_snapshot: None,
            arrived: now(),
            granted: None,
            ended: None,
            response: String::new(),
            summary: Summary::default(),
            returned: None,
            is_preliminary: false,
            is_abandoned: false,
            loses_response: false,
        }
    }

    /// Records the response to one of its requests. The last one ends the exchange.
    pub(crate) fn receive(&mut self, response: &Response) {
        self.awaited.retain(|id| *id != response.id);
        self.response += if self.response.is_empty() { "" } else { "; " };
        self.response += &shorten(&response.text, RESPONSE_WIDTH);
        self.summary.merge(response.summary);
        self.returned = response.returned.clone().or(self.returned.take());
        self.is_preliminary |= response.is_preliminary;
        self.ended = self.awaited.is_empty().then(now);
    }

    pub(crate) fn has_script(&self) -> bool {
        !self.scripted.is_empty()
    }

    /// Records the commands that Redis ran for its script, so that the keys which those touch count as named.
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
            && ["for update", "for no key update"].iter().any(|clause| self.id.fingerprint.contains(clause))
    }

    /// Returns `true` if it sees the data as of its transaction's first query, as MySQL does by default.
    pub(crate) fn reads_snapshot(&self) -> bool {
        self.keeps_snapshot.unwrap_or(self.server == Server::Mysql) && !self.locks_rows()
    }

    /// Returns `true` if it only reads the tables or keys that it names, and takes no lock that could hold up
    /// a write. `indirections` are the views and routines, which can reach other tables.
    pub(crate) fn is_plain_read(&self, indirections: &BTreeSet<String>) -> bool {
        // These words occur in `FOR UPDATE`, `LOCK IN SHARE MODE`, `GET_LOCK` and `pg_advisory_lock`.
        let may_lock = |name: &String| {
            ["for", "share", "get_lock"].contains(&name.as_str()) || name.contains("_advisory_")
        };
        let is_select = || self.id.fingerprint.split("; ").all(|statement| statement.starts_with("select"));
        self.access == Access::Read
            && self.names.is_disjoint(indirections)
            && (!self.server.is_database() || is_select() && !self.names.iter().any(may_lock))
    }

    /// Returns `true` if it asks Redis when a key or a field expires, which no record of the data shows.
    pub(crate) fn reads_lifetime(&self) -> bool {
        self.server == Server::Redis && pattern!(r"(?i)(?:^|; )H?P?(?:TTL|EXPIRETIME) ").is_match(&self.text)
    }

    /// Returns `true` if it names a table, or a key with the same pattern.
    pub(crate) fn mentions(&self, place: &Place) -> bool {
        self.server == place.server && self.names.contains(&place.bare_name())
    }

    /// Returns `true` if it names a place, or a view or routine that may lead there.
    pub(crate) fn may_reach(&self, place: &Place, indirections: &BTreeSet<String>) -> bool {
        self.mentions(place) || self.server == place.server && !self.names.is_disjoint(indirections)
    }

    /// Returns the part of its fingerprint that may read a place, or `None` if it at most writes there.
    pub(crate) fn read_part(&self, place: &Place) -> Option<&str> {
        let fingerprint = self.id.fingerprint.as_str();
        match self.access {
            _ if !self.mentions(place) || !place.server.is_store() => None,
            // A write reads in its conditions, its subqueries and its result.
            Access::Store if place.server.is_database() => {
                let clauses =
                    ["select ", " where "].into_iter().filter_map(|clause| fingerprint.find(clause));
                let updates = fingerprint.find(" returning ").filter(|_| fingerprint.contains("update "));
                clauses.chain(updates).min().map(|start| &fingerprint[start..])
            }
            Access::Store => None,
            _ => Some(fingerprint),
        }
    }

    /// Returns `true` if it may change the schema. A `DO` block counts, because it can run any statement.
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

    /// Returns `true` if the server has refused it to end a deadlock.
    pub(crate) fn is_deadlock_victim(&self) -> bool {
        self.is_error() && self.response.to_lowercase().contains("deadlock")
    }

    /// Returns `true` if it has asked for a row's lock with `NOWAIT` or a timeout, and found that taken.
    pub(crate) fn is_refused_row(&self) -> bool {
        let is_aborted = self.is_deadlock_victim() || self.response.contains("could not serialize");
        self.is_error() && self.locks_rows() && !is_aborted
    }

    fn rolls_back(&self) -> bool {
        self.server.is_database() && self.id.fingerprint.starts_with("rollback")
    }
}

/// Returns, for each exchange, the index of the one with which it took effect: itself, or its transaction's
/// commit. That is `None` after an error or a rollback, and in a transaction that is still open.
///
/// ```text
/// exchange   SET k   BEGIN   UPDATE   COMMIT   BEGIN   UPDATE   ROLLBACK
/// result     0       3       3        3        None    None     None
/// ```
pub(crate) fn commits(exchanges: &[&Exchange]) -> Vec<Option<usize>> {
    let mut commits = vec![None; exchanges.len()];
    // The indices of the exchanges that await the end of their transaction, on any connection.
    let mut open = Vec::<usize>::new();
    for (index, exchange) in exchanges.iter().enumerate() {
        let has_failed = exchange.summary.answer == Answer::Error || exchange.ended.is_none();
        if !has_failed {
            open.push(index);
        }
        if exchange.rolls_back() || !exchange.summary.is_in_transaction {
            let is_on_same_connection = |other: &mut usize| {
                (exchanges[*other].node, exchanges[*other].session) == (exchange.node, exchange.session)
            };
            for other in open.extract_if(.., is_on_same_connection) {
                commits[other] = (!has_failed && !exchange.rolls_back()).then_some(index);
            }
        }
    }
    commits
}

/// Returns the index of the first request of the transaction to which the one at `index` belongs.
pub(crate) fn transaction_start(exchanges: &[Exchange], index: usize) -> usize {
    let start = transaction_before(exchanges, index).last();
    start.and_then(|start| exchanges.iter().position(|sent| std::ptr::eq(sent, start))).unwrap_or(index)
}

/// Returns the earlier requests of the transaction to which the one at `index` belongs, latest first.
pub(crate) fn transaction_before(exchanges: &[Exchange], index: usize) -> impl Iterator<Item = &Exchange> {
    let Exchange { node, session, .. } = exchanges[index];
    let earlier =
        exchanges[..index].iter().rev().filter(move |sent| (sent.node, sent.session) == (node, session));
    earlier.take_while(|sent| sent.summary.is_in_transaction)
}
