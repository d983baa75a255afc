//! Summarises the SQL that passes through a proxy, from its tokens.
//!
//! Each statement gets a text to show, a *signature* by which it is found again in another run, and a `Kind`:
//!
//! ```text
//! sent        UPDATE locks SET owner='a1' WHERE id = $1      with the parameter 7
//! text        UPDATE locks SET owner='a1' WHERE id = 7
//! signature   UPDATE locks SET owner = ? WHERE id = $1
//! ```
//!
//! A verdict rests on this summary, so it must exist for any input, including invalid SQL, extensions and a dump's commands
//! to its client. `sqlparser` refuses those. Only `job::explanation` uses that crate, because it needs a syntax tree and can
//! do without one.

mod rows;
pub mod script;
mod token;

use std::mem;

use crate::wire::{Access, Request, Role, shorten};
pub use rows::{Session, Stored, Tables};
pub use script::script;
use token::{Token, tokens};

/// The characters shown of a request or response.
pub(super) const WIDTH: usize = 400;

/// The characters shown of one literal.
const LITERAL_WIDTH: usize = 64;

/// The first words of statements that neither read nor change a lock.
const SETUP: [&str; 14] = [
    "set",
    "reset",
    "show",
    "savepoint",
    "release",
    "create",
    "alter",
    "comment",
    "grant",
    "prepare",
    "deallocate",
    "listen",
    "unlisten",
    "use",
];

/// The relations and functions with which drivers and migrations inspect a database.
const CATALOGUE: [&str; 24] = [
    "information_schema",
    "pg_attribute",
    "pg_class",
    "pg_constraint",
    "pg_database",
    "pg_enum",
    "pg_extension",
    "pg_index",
    "pg_indexes",
    "pg_namespace",
    "pg_proc",
    "pg_range",
    "pg_settings",
    "pg_tables",
    "pg_type",
    "current_database",
    "current_schema",
    "current_setting",
    "pg_backend_pid",
    "pg_is_in_recovery",
    "set_config",
    "to_regclass",
    "to_regtype",
    "version",
];

/// The same in MySQL, where they are functions.
const MYSQL_CATALOGUE: [&str; 5] = ["connection_id", "current_user", "database", "schema", "version"];

/// The keywords that look like the call of a function.
const BEFORE_PARENTHESIS: [&str; 12] =
    ["and", "any", "cast", "count", "exists", "from", "in", "join", "on", "or", "select", "where"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    Postgres,
    Mysql,
}

/// The relevance of a statement to a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A setting, DDL or a catalogue query.
    Setup,
    /// An empty statement, or a `SELECT` of constants.
    Ping,
    Begin,
    /// A commit or rollback.
    End,
    Work,
}

pub(super) struct Statement {
    /// The SQL on one line, with its parameters if they are text.
    pub(super) text: String,
    /// The SQL with `?` for each literal.
    pub(super) signature: String,
    pub(super) kind: Kind,
}

/// The part of a connection's past that decides whether its next statement is relevant.
#[derive(Default)]
pub(super) struct Activity {
    /// Whether this session has run a statement that may concern a lock.
    has_worked: bool,
    /// Whether a transaction is open that has run no such statement.
    is_in_empty_transaction: bool,
}

impl Activity {
    /// Describes statements that get one response.
    pub(super) fn request(&mut self, id: u64, batch: &[Statement]) -> Request {
        let roles: Vec<_> = batch.iter().map(|statement| self.role(statement.kind)).collect();
        let role = [Role::MayBlock, Role::Immediate].into_iter().find(|role| roles.contains(role));
        let join = |part: fn(&Statement) -> &str| batch.iter().map(part).collect::<Vec<_>>().join("; ");
        Request {
            id,
            text: condense(&join(|statement| &statement.text)),
            signature: join(|statement| &statement.signature),
            role: role.unwrap_or(Role::Chatter),
            access: batch.iter().map(Statement::access).max().unwrap_or(Access::Read),
            keys: batch.iter().filter_map(Statement::stored_table).collect(),
            statements: batch.iter().map(|statement| statement.text.clone()).collect(),
        }
    }

    fn role(&mut self, kind: Kind) -> Role {
        match kind {
            Kind::Begin => self.is_in_empty_transaction = true,
            Kind::End if !mem::take(&mut self.is_in_empty_transaction) => return Role::Immediate,
            // A ping renews a session's lock, by restarting its idle timeout.
            Kind::Ping if self.has_worked => return Role::Immediate,
            Kind::Work => {
                (self.has_worked, self.is_in_empty_transaction) = (true, false);
                return Role::MayBlock;
            }
            Kind::Setup | Kind::Ping | Kind::End => {}
        }
        Role::Chatter
    }
}

/// Shortens SQL. An ORM lists every column, and what matters most, such as `FOR UPDATE`, comes last.
pub fn condense(sql: &str) -> String {
    const LIST_WIDTH: usize = 80;
    let sql = match sql.split_once(" FROM ") {
        // A list with a call stays, because the call may take a lock.
        Some((list, rest))
            if list.starts_with("SELECT ") && list.len() > LIST_WIDTH && !list.contains('(') =>
        {
            format!("SELECT … FROM {rest}")
        }
        _ => sql.to_owned(),
    };
    match sql.char_indices().nth_back(WIDTH / 4 - 1) {
        Some((end, _)) if sql.chars().count() > WIDTH => shorten(&sql, WIDTH - WIDTH / 4) + &sql[end..],
        _ => sql,
    }
}

impl Statement {
    /// Describes a message of the protocol that has no SQL.
    pub(super) fn named(name: &str, kind: Kind) -> Self {
        Self { text: name.to_owned(), signature: name.to_owned(), kind }
    }

    fn stored_table(&self) -> Option<String> {
        let table = self.signature.split(' ').skip(1).find(|word| !word.eq_ignore_ascii_case("into"))?;
        (self.access() == Access::Store).then(|| table.trim_matches(['"', '`']).to_owned())
    }

    fn access(&self) -> Access {
        let signature = self.signature.to_lowercase();
        match signature.split(' ').next() {
            Some("listen") => Access::Subscribe,
            _ if self.kind == Kind::Ping => Access::Ping,
            _ if self.kind != Kind::Work => Access::Read,
            Some("insert" | "merge" | "replace" | "update") => Access::Store,
            // Without a table, it calls a function that may do anything.
            Some("select") if signature.contains(" from ") => Access::Read,
            _ => Access::Other,
        }
    }
}

/// Splits `sql` into statements. `parameters` has the text to show for each placeholder, where there is one.
pub(super) fn statements(dialect: Dialect, sql: &str, parameters: &[Option<String>]) -> Vec<Statement> {
    let tokens = Vec::from_iter(tokens(sql, dialect));
    let parts = tokens.split(|&(_, source)| source == ";");
    let mut statements: Vec<_> = parts.map(|part| summarise(dialect, part, parameters)).collect();
    statements.retain(|statement| !statement.text.is_empty());
    if statements.is_empty() {
        statements.push(Statement::named(";", Kind::Ping));
    }
    statements
}

/// Returns what follows the first `WHERE` of a statement, or `None` if it has none.
pub fn condition(dialect: Dialect, statement: &str) -> Option<&str> {
    let mut end = 0;
    for (token, source) in tokens(statement, dialect) {
        end += source.len();
        if token == Token::Word && source.eq_ignore_ascii_case("where") {
            return Some(&statement[end..]);
        }
    }
    None
}

/// Replaces each statement for which `edit` returns a text. That gets the statement, and its signature in lower case.
pub fn rewrite(dialect: Dialect, sql: &str, edit: impl Fn(&str, &str) -> Option<String>) -> String {
    let mut rewritten = sql.to_owned();
    for span in script(sql, dialect).into_iter().rev() {
        let statement = &sql[span.clone()];
        if let Some(text) = edit(statement, &statements(dialect, statement, &[])[0].signature.to_lowercase())
        {
            rewritten.replace_range(span, &text);
        }
    }
    rewritten
}

fn summarise(dialect: Dialect, tokens: &[(Token, &str)], parameters: &[Option<String>]) -> Statement {
    let (mut text, mut signature, mut words) = (String::new(), String::new(), Vec::new());
    let mut positions = 1..;
    for &(token, source) in tokens {
        let (shown, general) = match token {
            Token::Space if text.is_empty() || text.ends_with(' ') => continue,
            Token::Space => (" ".to_owned(), ""),
            Token::Literal => (literal(source), "?"),
            Token::Parameter => {
                let number = if source == "?" { positions.next() } else { source[1..].parse().ok() };
                let value = number.and_then(|n: usize| parameters.get(n.checked_sub(1)?));
                (value.and_then(Option::as_deref).map_or(source.to_owned(), literal), source)
            }
            Token::Word | Token::Symbol => {
                words.push(source.to_lowercase());
                (source.to_owned(), source)
            }
        };
        text += &shown;
        // Drivers put a space before a negative number, so the signature keeps none of the original spaces.
        if !general.is_empty() {
            signature.extend([general, " "]);
        }
    }
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    Statement {
        text: text.trim_end().to_owned(),
        signature: signature.trim_end().to_owned(),
        kind: if dialect == Dialect::Mysql { classify_mysql(&words) } else { classify(&words) },
    }
}

fn literal(source: &str) -> String {
    match source.strip_suffix('\'') {
        Some(open) => shorten(open, LITERAL_WIDTH) + "'",
        None if source.starts_with('$') => shorten(source, LITERAL_WIDTH),
        None => source.to_owned(),
    }
}

/// Takes the words and symbols of a statement, in lower case. A statement in doubt is work.
fn classify(words: &[&str]) -> Kind {
    let touches_locks =
        words.iter().any(|word| word.contains("advisory") || ["pg_locks", "update"].contains(word));
    // `version` is also a common name for a column.
    let inspects = words.windows(2).any(|pair| pair == ["version", "("])
        || words.iter().any(|word| *word != "version" && CATALOGUE.contains(word));
    let is_builtin = |word: &str| {
        word.starts_with("pg_")
            || CATALOGUE.contains(&word)
            || BEFORE_PARENTHESIS.contains(&word)
            || !word.contains(char::is_alphabetic)
    };
    let uses_own_object = words.windows(2).any(|pair| match pair {
        ["from" | "join", name] | [name, "("] => !is_builtin(name),
        _ => false,
    });
    match words {
        ["begin" | "start", ..] => Kind::Begin,
        ["rollback", rest @ ..] if rest.contains(&"to") => Kind::Work,
        ["commit" | "end" | "rollback" | "abort", ..] => Kind::End,
        [first, ..] if SETUP.contains(first) => Kind::Setup,
        ["select"] | ["select", "as", _] => Kind::Ping,
        ["select", ..] if inspects && !touches_locks && !uses_own_object => Kind::Setup,
        _ => Kind::Work,
    }
}

/// MySQL can take a lock in `SET @held = GET_LOCK(…)`, and its drivers read variables when they connect.
fn classify_mysql(words: &[&str]) -> Kind {
    let has = |names: &[&str]| words.iter().any(|word| names.contains(word));
    let mut calls = words.windows(2).filter(|pair| pair[1] == "(").map(|pair| pair[0]);
    let reads_nothing = !has(&["from"]) && calls.all(|name| MYSQL_CATALOGUE.contains(&name));
    match words {
        _ if has(&["get_lock", "release_lock", "release_all_locks", "is_used_lock", "is_free_lock"]) => {
            Kind::Work
        }
        ["select", ..] if reads_nothing && (has(&["@"]) || has(&MYSQL_CATALOGUE)) => Kind::Setup,
        ["select", ..] if words.windows(2).any(|pair| pair == ["from", "information_schema"]) => Kind::Setup,
        ["set", "@", ..] if has(&["from"]) => Kind::Work,
        ["do"] => Kind::Ping,
        _ => classify(words),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_does_not_begin_in_a_literal_or_a_quoted_name() {
        let sql = r#"UPDATE t SET note = 'see where 2 went', "where" = 2 WHERE fence < 3"#;
        assert_eq!(condition(Dialect::Postgres, sql), Some(" fence < 3"));
        assert_eq!(condition(Dialect::Mysql, r"UPDATE t SET `where` = 'it\'s where 2'"), None);
    }

    #[test]
    fn long_sql_keeps_its_table_and_its_end() {
        let columns = "accounts.balance, ".repeat(9) + "id";
        assert_eq!(condense(&format!("SELECT {columns} FROM t FOR UPDATE")), "SELECT … FROM t FOR UPDATE");
        let locking = format!("SELECT {columns}, pg_advisory_lock(1) FROM t");
        assert_eq!(condense(&locking), locking);
        let long = condense(&format!("UPDATE t SET a = '{}' WHERE version = 3", "é".repeat(WIDTH)));
        assert_eq!(long.chars().count(), WIDTH);
        assert!(long.starts_with("UPDATE t SET") && long.ends_with("WHERE version = 3"), "{long}");
    }
}
