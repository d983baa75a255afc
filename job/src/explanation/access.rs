//! Derives the data that a request reads and writes, as far as its text shows.
//!
//! `cycle` uses this to find conflicting requests, and `fix` to derive locks and constraints. For example:
//!
//! ```text
//! SELECT balance FROM accounts WHERE id = 1    Read    accounts, where id = 1
//! UPDATE accounts SET balance = 990            Change  accounts, overwriting balance
//! INCR visits                                  Change  visits, overwriting nothing
//! POST /charges                                Insert  POST /charges
//! ```
//!
//! Where the text leaves the rows or columns open, the access is taken to concern all of them.

mod sql;

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::pattern::pattern;
use fencepost_servers::wire::Access;

use self::sql::sql_accesses;
use crate::comparison::profile::Profile;
use crate::record::exchange::{Exchange, Server};

/// The name under which the definitions of all tables are read and written.
const CATALOGUE: &str = "the catalogue";

/// The kind of an access.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Verb {
    #[default]
    Read,
    /// It changes or deletes what exists.
    Change,
    /// It adds a row, makes a call or sends a message.
    Insert,
}

/// One term of a conjunction that selects rows. Its SQL names no table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Term {
    /// A column, or a function of one, has a given value. The second field is the SQL of that value.
    Equal(String, String),
    /// A column is below a given value. The flag says whether it may also be equal.
    Below(String, bool),
    /// A column is above a given value. The flag says whether it may also be equal.
    Above(String, bool),
    /// A range overlaps a given one.
    Overlaps(String),
    /// Any other comparison by order or by overlap.
    Range,
    /// A test that is the same in each call, such as `deleted_at IS NULL`.
    Filter(String),
    /// Any other test, or a join.
    Other,
}

impl Term {
    /// Returns `true` if it compares a column with a plain word, as a status is. An ID, an address or a date is none.
    pub(crate) fn is_word(&self) -> bool {
        matches!(self, Term::Equal(_, value) if pattern!("^'[A-Za-z_ -]+'$").is_match(value))
    }
}

/// One request's use of one table, key or endpoint.
#[derive(Clone, Debug, Default)]
pub(crate) struct DataAccess {
    pub(crate) verb: Verb,
    /// A table's bare name in lower case, a key, or the method and path of a call.
    pub(crate) place: String,
    /// The table as the statement spells it.
    pub(crate) table: String,
    /// The index of the statement in its exchange.
    pub(crate) statement: usize,
    /// The columns that it may concern, or `None` for all.
    pub(crate) columns: Option<BTreeSet<String>>,
    /// The columns whose new value does not depend on the stored one. A key has one column, without a name.
    pub(crate) overwritten: BTreeSet<String>,
    /// The values that all of its rows have.
    pub(crate) values: BTreeMap<String, String>,
    /// The terms of its `WHERE` clause.
    pub(crate) terms: Vec<Term>,
    /// The aggregate functions of a read, each with the SQL of its argument.
    pub(crate) aggregates: BTreeMap<String, String>,
    /// Whether a read returns true if there is no row, as `NOT EXISTS` does.
    pub(crate) is_negated: bool,
    /// The clause that would make a read lock its rows, if it can and does not.
    pub(crate) lock_clause: Option<String>,
}

impl DataAccess {
    pub(crate) fn has_column(&self, column: &str) -> bool {
        self.columns.as_ref().is_none_or(|columns| columns.contains(column))
    }

    /// Returns `true` if the two may concern the same value: they have the same place and a column in common,
    /// and do not require different values of one column, such as `id = 1` and `id = 2`.
    pub(crate) fn may_overlap(&self, other: &DataAccess) -> bool {
        self.place == other.place
            && self
                .columns
                .as_ref()
                .is_none_or(|columns| columns.iter().any(|column| other.has_column(column)))
            && self
                .values
                .iter()
                .all(|(column, value)| other.values.get(column).is_none_or(|own| own == value))
    }
}

/// Returns the accesses of one exchange. SQL that cannot be parsed has none, and views, routines and triggers
/// are not followed.
pub(crate) fn accesses_of(exchange: &Exchange, profile: &Profile) -> Vec<DataAccess> {
    let access = |verb, place: &str| DataAccess { verb, place: place.to_owned(), ..DataAccess::default() };
    match exchange.server {
        // The catalogue counts as one record, so that "create the table if it is missing" can form a cycle.
        _ if exchange.is_ddl() => vec![access(Verb::Change, CATALOGUE)],
        _ if exchange.is_of_catalogue => {
            exchange.names.contains("select").then(|| access(Verb::Read, CATALOGUE)).into_iter().collect()
        }
        Server::Postgres | Server::Mysql => {
            let accesses_in = |(statement, text): (usize, &String)| {
                sql_accesses(text, exchange.server)
                    .into_iter()
                    .map(move |access| DataAccess { statement, ..access })
            };
            exchange.statements.iter().enumerate().flat_map(accesses_in).collect()
        }
        Server::Redis => {
            let may_write = profile.writes.contains(exchange) || exchange.access == Access::Store;
            // `shown` has the commands that a script has run, as in `script [GET a; SET a 1]`.
            let commands = exchange
                .shown
                .split("; ")
                .map(|command| command.trim_start_matches("script [").trim_end_matches(']'));
            commands.flat_map(|command| key_accesses(command, may_write)).collect()
        }
        _ => {
            let method_and_path: Vec<_> = exchange.text.split(' ').take(2).collect();
            vec![access(Verb::Insert, &method_and_path.join(" "))]
        }
    }
}

/// Returns the accesses of one Redis command. Unless its exchange `may_write`, any command but a publication
/// counts as a read.
fn key_accesses(command: &str, may_write: bool) -> Vec<DataAccess> {
    let mut words = command.split(' ');
    let name = words.next().unwrap_or_default().to_uppercase();
    let verb = match name.as_str() {
        // These neither return nor change a value.
        "WATCH" | "EXPIRE" | "PEXPIRE" => return Vec::new(),
        "PUBLISH" | "SPUBLISH" => Verb::Insert,
        _ if !may_write || fencepost_servers::wire::redis::READS.contains(&name.as_str()) => Verb::Read,
        _ => Verb::Change,
    };
    // `SET`, `HSET` and `ZADD` replace a value, while commands such as `INCR` and `RPUSH` build on it.
    let overwrites = name.contains("SET") || name == "ZADD";
    let overwritten: BTreeSet<_> = overwrites.then(String::new).into_iter().collect();
    // All the arguments of these three are keys. Of other commands, only the first is taken.
    let keys = words.take(if ["MGET", "DEL", "EXISTS"].contains(&name.as_str()) { usize::MAX } else { 1 });
    keys.map(|key| DataAccess {
        verb,
        place: key.to_owned(),
        overwritten: overwritten.clone(),
        ..DataAccess::default()
    })
    .collect()
}
