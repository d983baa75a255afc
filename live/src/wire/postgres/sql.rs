//! Summarises SQL from its tokens, without parsing it.

use crate::wire::shorten;

/// The characters shown of one literal.
const LITERAL_WIDTH: usize = 64;

/// The first words of statements that neither read nor change a lock.
const SETUP: [&str; 13] = [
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

/// The keywords that look like the call of a function.
const BEFORE_PARENTHESIS: [&str; 12] =
    ["and", "any", "cast", "count", "exists", "from", "in", "join", "on", "or", "select", "where"];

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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Token {
    Space,
    Word,
    Literal,
    Parameter,
    Symbol,
}

/// Splits `sql` into statements. `parameters` has the text to show for `$1` and its successors, where there is one.
pub(super) fn statements(sql: &str, parameters: &[Option<String>]) -> Vec<Statement> {
    let (mut tokens, mut rest) = (Vec::new(), sql);
    while !rest.is_empty() {
        let (token, length) = next_token(rest);
        let (source, tail) = rest.split_at(length);
        tokens.push((token, source));
        rest = tail;
    }
    let parts = tokens.split(|&(_, source)| source == ";");
    let mut statements: Vec<_> = parts.map(|part| summarise(part, parameters)).collect();
    statements.retain(|statement| !statement.text.is_empty());
    if statements.is_empty() {
        statements.push(Statement { text: ";".to_owned(), signature: ";".to_owned(), kind: Kind::Ping });
    }
    statements
}

fn summarise(tokens: &[(Token, &str)], parameters: &[Option<String>]) -> Statement {
    let (mut text, mut signature, mut words) = (String::new(), String::new(), Vec::new());
    for &(token, source) in tokens {
        let (shown, general) = match token {
            Token::Space if text.is_empty() || text.ends_with(' ') => continue,
            Token::Space => (" ".to_owned(), ""),
            Token::Literal => (literal(source), "?"),
            Token::Parameter => {
                let value = source[1..].parse().ok().and_then(|n: usize| parameters.get(n.checked_sub(1)?));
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
        kind: classify(&words),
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

/// Returns the kind and the length in bytes of the token with which `sql` starts.
fn next_token(sql: &str) -> (Token, usize) {
    let run = |from: usize, goes_on: fn(char) -> bool| {
        sql[from..].find(|c| !goes_on(c)).map_or(sql.len(), |length| from + length)
    };
    let through =
        |from: usize, end: &str| sql[from..].find(end).map_or(sql.len(), |at| from + at + end.len());
    let is_word = |c: char| c.is_alphanumeric() || c == '_' || !c.is_ascii();
    match sql.as_bytes() {
        [b'-', b'-', ..] => (Token::Space, through(2, "\n")),
        [b'/', b'*', ..] => (Token::Space, through(2, "*/")),
        [byte, ..] if byte.is_ascii_whitespace() => (Token::Space, 1),
        [b'\'', ..] => (Token::Literal, string_end(sql, 1, false)),
        [b'e' | b'E', b'\'', ..] => (Token::Literal, string_end(sql, 2, true)),
        [b'"', ..] => (Token::Word, through(1, "\"")),
        [b'0'..=b'9', ..] | [b'-' | b'.', b'0'..=b'9', ..] => {
            (Token::Literal, run(1, |c| c.is_ascii_alphanumeric() || c == '.'))
        }
        [b'$', b'0'..=b'9', ..] => (Token::Parameter, run(1, |c| c.is_ascii_digit())),
        [b'$', ..] if sql[run(1, is_word)..].starts_with('$') => {
            let tag = &sql[..=run(1, is_word)];
            (Token::Literal, through(tag.len(), tag))
        }
        _ => match &sql[..run(0, is_word)] {
            "" => (Token::Symbol, 1),
            word if ["null", "true", "false"].iter().any(|it| it.eq_ignore_ascii_case(word)) => {
                (Token::Literal, word.len())
            }
            word => (Token::Word, word.len()),
        },
    }
}

fn string_end(sql: &str, mut at: usize, has_escapes: bool) -> usize {
    loop {
        at += match sql.as_bytes().get(at..).unwrap_or_default() {
            [] => return sql.len(),
            [b'\'', b'\'', ..] => 2,
            [b'\\', ..] if has_escapes => 2,
            [b'\'', ..] => return at + 1,
            _ => 1,
        };
    }
}
