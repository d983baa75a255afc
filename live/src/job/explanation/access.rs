//! What each request reads and writes, as far as its text shows.

mod sql;

use std::collections::{BTreeMap, BTreeSet};

use self::sql::sql_accesses;
use crate::job::comparison::profile::Profile;
use crate::job::record::exchange::{Exchange, Server};
use crate::wire::Access;

/// The name under which the definitions of all tables are read and written.
const CATALOGUE: &str = "the catalogue";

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
    /// A column, or a function of one, has a given value.
    Equal(String),
    /// A column is below a given value, or above it. The flag says whether it may also be equal.
    Below(String, bool),
    Above(String, bool),
    /// A range overlaps a given one.
    Overlaps(String),
    /// A test that is the same in each call, such as `deleted_at IS NULL`.
    Filter(String),
    Other,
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

    /// Returns `true` if the two may concern the same value.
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

/// Returns nothing for SQL that cannot be parsed. Views, routines and triggers are not followed.
pub(crate) fn accesses_of(exchange: &Exchange, profile: &Profile) -> Vec<DataAccess> {
    let access = |verb, place: &str| DataAccess { verb, place: place.to_owned(), ..DataAccess::default() };
    match exchange.server {
        _ if exchange.is_ddl() => vec![access(Verb::Change, CATALOGUE)],
        _ if exchange.is_of_catalogue => {
            Vec::from_iter(exchange.names.contains("select").then(|| access(Verb::Read, CATALOGUE)))
        }
        Server::Postgres | Server::Mysql => {
            let of = |(statement, text): (usize, &String)| {
                sql_accesses(text, exchange.server)
                    .into_iter()
                    .map(move |access| DataAccess { statement, ..access })
            };
            exchange.statements.iter().enumerate().flat_map(of).collect()
        }
        Server::Redis => {
            let may_write = profile.writes.contains(exchange) || exchange.access == Access::Store;
            let commands = exchange
                .shown
                .split("; ")
                .map(|command| command.trim_start_matches("script [").trim_end_matches(']'));
            commands.flat_map(|command| key_accesses(command, may_write)).collect()
        }
        _ => vec![access(Verb::Insert, &Vec::from_iter(exchange.text.split(' ').take(2)).join(" "))],
    }
}

fn key_accesses(command: &str, may_write: bool) -> Vec<DataAccess> {
    let mut words = command.split(' ');
    let name = words.next().unwrap_or_default().to_uppercase();
    let verb = match name.as_str() {
        "WATCH" | "EXPIRE" | "PEXPIRE" => return Vec::new(),
        "PUBLISH" | "SPUBLISH" => Verb::Insert,
        _ if !may_write || crate::wire::redis::READS.contains(&name.as_str()) => Verb::Read,
        _ => Verb::Change,
    };
    let overwritten = BTreeSet::from_iter((name.contains("SET") || name == "ZADD").then(String::new));
    let keys = words.take(if ["MGET", "DEL", "EXISTS"].contains(&name.as_str()) { usize::MAX } else { 1 });
    keys.map(|key| DataAccess {
        verb,
        place: key.to_owned(),
        overwritten: overwritten.clone(),
        ..DataAccess::default()
    })
    .collect()
}
