//! Splits SQL into tokens. It accepts any text: an unterminated string or comment lasts to the end.

use super::Dialect;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Token {
    /// White space or a comment.
    Space,
    /// A keyword or a name, with any quotes.
    Word,
    Literal,
    Parameter,
    Symbol,
}

/// Returns each token of `sql` with its text. The texts add up to `sql`.
pub(super) fn tokens(mut sql: &str, dialect: Dialect) -> impl Iterator<Item = (Token, &str)> {
    std::iter::from_fn(move || {
        if sql.is_empty() {
            return None;
        }
        let (token, length) = next_token(sql, dialect);
        let (source, rest) = sql.split_at(length);
        sql = rest;
        Some((token, source))
    })
}

/// Returns the kind and the length in bytes of the token with which `sql` starts.
pub(super) fn next_token(sql: &str, dialect: Dialect) -> (Token, usize) {
    let run = |from: usize, goes_on: fn(char) -> bool| {
        sql[from..].find(|c| !goes_on(c)).map_or(sql.len(), |length| from + length)
    };
    let through =
        |from: usize, end: &str| sql[from..].find(end).map_or(sql.len(), |at| from + at + end.len());
    let is_word = |c: char| c.is_alphanumeric() || c == '_' || !c.is_ascii();
    let is_mysql = dialect == Dialect::Mysql;
    match sql.as_bytes() {
        [b'#', ..] if is_mysql => (Token::Space, through(1, "\n")),
        [b'\'' | b'"', ..] if is_mysql => (Token::Literal, string_end(sql, 1, true)),
        [b'`', ..] if is_mysql => (Token::Word, through(1, "`")),
        [b'?', ..] if is_mysql => (Token::Parameter, 1),
        // In MySQL, `--` begins a comment only before white space, so `1--1` is a subtraction.
        [b'-', b'-', next, ..] if is_mysql && !next.is_ascii_whitespace() => (Token::Symbol, 1),
        [b'$', ..] if is_mysql => (Token::Symbol, 1),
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
            word if ["null", "true", "false"].iter().any(|name| name.eq_ignore_ascii_case(word)) => {
                (Token::Literal, word.len())
            }
            word => (Token::Word, word.len()),
        },
    }
}

/// Returns the offset after the string whose content begins at `at`. A doubled quote does not end it.
fn string_end(sql: &str, mut at: usize, has_escapes: bool) -> usize {
    let quote = sql.as_bytes()[at - 1];
    loop {
        at += match sql.as_bytes().get(at..).unwrap_or_default() {
            [] => return sql.len(),
            [one, next, ..] if [*one, *next] == [quote; 2] => 2,
            [b'\\', ..] if has_escapes => 2,
            [byte, ..] if *byte == quote => return at + 1,
            _ => 1,
        };
    }
}
